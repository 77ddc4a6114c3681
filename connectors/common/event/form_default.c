/* Defaults as Debezium understands them. They stand in the schema of a key, so
 * its partition depends on them. */
#include <strings.h>

#include "connectors/common/event/cell.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/text.h"

/* What stands for a default that a function gives. */
static const char *const stand_ins[VALUE__N] = {
	[VALUE_BOOL] = "false",
	[VALUE_INT64] = "0",
	[VALUE_DECIMAL] = "0.0",
	[VALUE_F32] = "0",
	[VALUE_F64] = "0",
	[VALUE_TEXT] = "",
	[VALUE_DATE] = "1970-01-01",
	[VALUE_TIME] = "00:00",
	[VALUE_DATETIME] = "1970-01-01",
	[VALUE_TIMESTAMP] = "1970-01-01",
	[VALUE_UUID] = "00000000-0000-0000-0000-000000000000",
	[VALUE_JSON] = "{}",
	[VALUE_BIT] = "0",
	[VALUE_NATIVE] = "",
};

static bool begins(const char *text, const char *with)
{
	return strncasecmp(text, with, strlen(with)) == 0;
}

static bool is_call(const char *text)
{
	text += text[0] == '(';
	size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz"
				  "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.");
	return len && text[len] == '(';
}

static bool is_clock(const char *text)
{
	return begins(text, "current_time") || begins(text, "current_date") ||
	       begins(text, "localtime");
}

/* What stands in the quotes that begin here. */
static const char *read_quoted(const char *at, bool keeps_twice,
			       struct arena *arena)
{
	char *text = arena_zero(arena, strlen(at), 1), *to = text;

	for (at++; *at && (*at != '\'' || at[1] == '\''); *to++ = *at++) {
		if (*at != '\'')
			continue;
		if (keeps_twice)
			*to++ = *at;
		at++;
	}
	return text;
}

/* Each of these gives the text of the value, or NULL. Of enums and of MariaDB,
 * Debezium does not know that a quote is written twice within quotes. */
static const char *of_postgres(const struct event_form *f, struct arena *arena)
{
	const char *text = f->origin.preset, *quote = strchr(text, '\'');

	if (f->type == VALUE_BYTES ||
	    (f->type == VALUE_NATIVE && !native_is(&f->native, "xml")))
		return NULL;
	if (is_call(text) || is_clock(text))
		return stand_ins[f->type];
	if (!quote)
		return begins(text, "null") ? NULL : text;
	return read_quoted(quote, f->type == VALUE_ENUM, arena);
}

static const char *of_mariadb(const struct event_form *f, struct arena *arena)
{
	const char *text = f->origin.preset;

	if (f->way >= WAY_POINT || (f->type == VALUE_BYTES && text[0] != '\''))
		return NULL;
	if (f->way >= WAY_DATE && f->way != WAY_TIME && strstr(text, "-00"))
		return f->origin.is_nullable ? NULL : stand_ins[f->type];
	if (is_clock(text) && f->way != WAY_TEXT)
		return stand_ins[f->type];
	text += begins(text, "b'");
	size_t len = strlen(text);
	if (len > 1 && text[0] == '\'' && text[len - 1] == '\'')
		return arena_text(arena, text + 1, len - 2);
	return strchr(text, '(') ? NULL : text;
}

void form_put_preset(struct value_buf *b, const struct event_form *f,
		     struct arena *arena)
{
	struct pen pen = {.b = b, .arena = arena};
	struct event_form bare = *f;
	const size_t from = b->len;
	const char *text = NULL;

	if (!f->origin.preset || f->is_array || f->type >= VALUE__N ||
	    strcmp(f->schema_type, "struct") == 0)
		return;
	if (f->native.kind == NATIVE_POSTGRES)
		text = of_postgres(f, arena);
	else if (f->native.kind == NATIVE_MARIADB)
		text = of_mariadb(f, arena);
	enum value_type type = f->type == VALUE_BOOL && f->way == WAY_INTEGER
				       ? VALUE_INT64
				       : f->type;
	if (!text)
		return;
	bare.is_padded = false;
	struct value v = {VALUE_SET, type, .bytes = bytes_of_text(text)};
	if ((type != VALUE_BYTES &&
	     text_to_value(type, v.bytes, arena, &v, NULL)) ||
	    cell_put_set(&pen, &bare, &v) != CELL_TOLD)
		b->len = from;
}
