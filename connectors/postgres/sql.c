#include "connectors/postgres/sql.h"

#include <string.h>

const struct sql_dialect pg_sql_dialect = {'"', " and ", pg_sql_text, 0};

void pg_sql_add(struct sql *s, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	sql_format(s, &pg_sql_dialect, fmt, args);
	va_end(args);
}

const char *pg_sql_print(struct arena *arena, const char *fmt, ...)
{
	struct sql s = {0};
	va_list args;

	va_start(args, fmt);
	sql_format(&s, &pg_sql_dialect, fmt, args);
	va_end(args);
	return sql_finish(&s, arena);
}

void pg_sql_name(struct sql *s, const char *name)
{
	sql_quote(s, name, '"');
}

void pg_sql_text(struct sql *s, const char *text)
{
	sql_quote(s, text, '\'');
}

void pg_sql_table(struct sql *s, const char *schema, const char *name)
{
	sql_table(s, &pg_sql_dialect, schema, name);
}

bool pg_sql_parse_path(const char *text, struct arena *arena,
		       struct sql_path *out)
{
	return sql_parse_path(text, '"', arena, out);
}

static void path_part(struct sql *s, const char *part)
{
	size_t plain = strspn(part, "abcdefghijklmnopqrstuvwxyz0123456789_");

	if (part[plain] == 0 && plain && (part[0] < '0' || part[0] > '9'))
		sql_add(s, "%s", part);
	else
		pg_sql_name(s, part);
}

const char *pg_sql_path(struct arena *arena, const char *schema,
			const char *name)
{
	struct sql s = {0};

	path_part(&s, schema);
	sql_put(&s, ".", 1);
	path_part(&s, name);
	return sql_finish(&s, arena);
}

void pg_sql_slice(struct sql *s, const char *begin,
		  const Synod__Definition__Side *side)
{
	sql_slice(s, &pg_sql_dialect, begin, side);
}

const char *pg_sql_canonical_path(const char *text, struct arena *arena)
{
	struct sql_path path;

	return text[0] && pg_sql_parse_path(text, arena, &path) && path.schema
		       ? pg_sql_path(arena, path.schema, path.name)
		       : text;
}
