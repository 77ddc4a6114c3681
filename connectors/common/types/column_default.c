#include "connectors/common/types/column_default.h"
#include "connectors/common/value/text.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

static bool is_number(const char *s, size_t len)
{
	size_t n_digits = 0;

	for (size_t i = 0; i < len; i++) {
		if (s[i] >= '0' && s[i] <= '9')
			n_digits++;
		else if (!(i == 0 && s[i] == '-') && s[i] != '.')
			return false;
	}
	return n_digits > 0;
}

static bool is_numeric(enum value_type type)
{
	return type == VALUE_INT64 || type == VALUE_UINT64 ||
	       type == VALUE_DECIMAL || type == VALUE_F64 || type == VALUE_F32;
}

/* The length of a quoted text with its quotes; 0: it is none that every system
 * reads alike. */
static size_t quoted_length(const char *s)
{
	size_t i = 1;

	if (s[0] != '\'')
		return 0;
	for (; s[i]; i++) {
		if (s[i] == '\\')
			return 0;
		if (s[i] == '\'' && s[i + 1] != '\'')
			return i + 1;
		i += s[i] == '\'';
	}
	return 0;
}

static bool is_cast(const char *s)
{
	return s[0] == '\0' || (s[0] == ':' && s[1] == ':');
}

bool preset_literal(const struct connector_column *c, char *buf, size_t cap)
{
	const char *s = c->preset;
	size_t len = quoted_length(s);
	bool is_text = len > 0;

	/* MariaDB and MySQL print a Boolean as a number. In quotes, it suits a
	 * Boolean column as well as an integer one. */
	if (c->type == VALUE_BOOL && strlen(s) == (is_text ? len : 1) &&
	    strspn(s + is_text, "01") == 1 && len <= strlen("'0'"))
		return (size_t)snprintf(buf, cap, "'%c'", s[is_text]) < cap;
	if (is_text && is_numeric(c->type) && is_number(s + 1, len - 2)) {
		if (!is_cast(s + len))
			return false;
		snprintf(buf, cap, "%.*s", (int)(len - 2), s + 1);
		return len < cap;
	}
	if (!is_text)
		len = strcspn(s, ":");
	if (!is_cast(s + len) || len >= cap)
		return false;
	snprintf(buf, cap, "%.*s", (int)len, s);
	if (is_text)
		return c->type == VALUE_TEXT;
	if (is_numeric(c->type))
		return is_number(buf, len);
	return c->type == VALUE_BOOL &&
	       (strcmp(buf, "true") == 0 || strcmp(buf, "false") == 0);
}

static void unquote_literal(char *text)
{
	char *to = text;

	if (text[0] != '\'')
		return;
	for (const char *from = text + 1; from[1]; from++) {
		from += *from == '\'';
		*to++ = *from;
	}
	*to = '\0';
}

struct bytes preset_encode(const struct connector_column *c,
			   struct arena *arena)
{
	struct value v = {.state = VALUE_NULL};
	struct value_buf buf = {0};
	char text[256];

	if (preset_is(c)) {
		if (!preset_literal(c, text, sizeof text))
			return (struct bytes){0};
		unquote_literal(text);
		if (text_to_value(c->type, bytes_of_text(text), arena, &v,
				  NULL))
			return (struct bytes){0};
	} else if (!c->is_nullable) {
		return (struct bytes){0};
	}
	value_write(&buf, &v);
	return value_buf_end(&buf, arena);
}

bool preset_is(const struct connector_column *c)
{
	return c->preset && strncasecmp(c->preset, "null", 4) != 0;
}
