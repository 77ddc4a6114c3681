#include "connectors/mysql/sql.h"

#include <string.h>

/* A number in quotes would be compared as a float, or as a label. */
const struct sql_dialect my_sql_dialect = {
	'`', " AND ", my_sql_text,
	1u << VALUE_INT64 | 1u << VALUE_UINT64 | 1u << VALUE_DECIMAL};

void my_sql_add(struct sql *s, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	sql_format(s, &my_sql_dialect, fmt, args);
	va_end(args);
}

const char *my_sql_print(struct arena *arena, const char *fmt, ...)
{
	struct sql s = {0};
	va_list args;

	va_start(args, fmt);
	sql_format(&s, &my_sql_dialect, fmt, args);
	va_end(args);
	return sql_finish(&s, arena);
}

void my_sql_name(struct sql *s, const char *name)
{
	sql_quote(s, name, '`');
}

void my_sql_table(struct sql *s, const char *database, const char *name)
{
	sql_table(s, &my_sql_dialect, database, name);
}

void my_sql_literal(struct sql *s, const char *text, size_t len)
{
	sql_reserve(s, 2 * len + 2);
	char *at = s->text + s->len;
	*at++ = '\'';
	for (size_t i = 0; i < len; i++) {
		char c = text[i];
		if (c == '\'' || c == '\\') {
			*at++ = '\\';
		} else if (c == 0) {
			*at++ = '\\';
			c = '0';
		}
		*at++ = c;
	}
	*at++ = '\'';
	*at = 0;
	s->len = (size_t)(at - s->text);
}

void my_sql_text(struct sql *s, const char *text)
{
	my_sql_literal(s, text, strlen(text));
}

void my_sql_bytes(struct sql *s, const void *bytes, size_t len)
{
	sql_put(s, "_binary", 7);
	my_sql_literal(s, bytes, len);
}

bool my_sql_parse_path(const char *text, struct arena *arena,
		       struct sql_path *out)
{
	return sql_parse_path(text, '`', arena, out);
}

static void path_part(struct sql *s, const char *part)
{
	if (strpbrk(part, ".`"))
		my_sql_name(s, part);
	else
		sql_add(s, "%s", part);
}

const char *my_sql_path(struct arena *arena, const char *database,
			const char *name)
{
	struct sql s = {0};

	if (database) {
		path_part(&s, database);
		sql_put(&s, ".", 1);
	}
	path_part(&s, name);
	return sql_finish(&s, arena);
}

void my_sql_slice(struct sql *s, const char *begin,
		  const Synod__Definition__Side *side)
{
	sql_slice(s, &my_sql_dialect, begin, side);
}
