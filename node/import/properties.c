/* Java properties, as java.util.Properties.load() reads them. */
#include <stdio.h>
#include <string.h>

#include "node/import/translation.h"

enum { ESCAPE_DIGITS = 4 };

static const char blanks[] = " \t\f";

static const char *after_line_break(const char *at)
{
	at += *at == '\r';
	return at + (*at == '\n');
}

/* Copies one line and those that continue it, and returns what follows. */
static const char *join_lines(const char *at, char *line)
{
	while (*at && *at != '\r' && *at != '\n') {
		if (*at == '\\' && (at[1] == '\r' || at[1] == '\n')) {
			at = after_line_break(at + 1);
			at += strspn(at, blanks);
			continue;
		}
		if (*at == '\\' && at[1])
			*line++ = *at++;
		*line++ = *at++;
	}
	*line = 0;
	return at;
}

/* Rewrites the text as a JSON string, so that jansson decodes \u escapes and
 * their surrogate pairs. NULL: one of them is malformed. */
static const char *unescape(struct import_translation *t, const char *text,
			    size_t len)
{
	const size_t cap = len * sizeof "\\u0000" + sizeof "\"\"";
	char *quoted = arena_alloc(t->arena, cap);
	size_t n = 0;

	quoted[n++] = '"';
	for (size_t i = 0; i < len; i++) {
		const bool is_escape = text[i] == '\\' && i + 1 < len;
		const unsigned char c = (unsigned char)text[i += is_escape];

		if (is_escape && strchr("tnrfu", c))
			quoted[n++] = '\\';
		if (c < ' ' || c == '"' || c == '\\')
			n += (size_t)snprintf(quoted + n, cap - n, "\\u%0*x",
					      ESCAPE_DIGITS, c);
		else
			quoted[n++] = (char)c;
	}
	quoted[n++] = '"';
	json_t *string = json_loadb(quoted, n, JSON_DECODE_ANY, NULL);
	const char *out =
		string ? arena_strdup(t->arena, json_string_value(string))
		       : NULL;

	json_decref(string);
	return out;
}

static int add_line(struct import_translation *t, const char *line,
		    bool is_worker, struct err *e)
{
	size_t len = 0;

	while (line[len] && !strchr("=: \t\f", line[len]))
		len += line[len] == '\\' && line[len + 1] ? 2 : 1;
	const char *rest = line + len + strspn(line + len, blanks);

	rest += *rest == '=' || *rest == ':';
	const char *key = unescape(t, line, len);
	const char *value = unescape(t, rest, strlen(rest));

	if (!key || !value)
		return err_set(e, ERR_INVALID,
			       "'%.100s' has a malformed \\u escape; "
			       "write a backslash as \\\\",
			       key ? key : "a key");
	return import_add(t, key, value, is_worker, e);
}

int import_read_properties(struct import_translation *t, const char *text,
			   bool is_worker, struct err *e)
{
	char *line = arena_alloc(t->arena, strlen(text) + 1);

	while (*(text += strspn(text, " \t\f\r\n"))) {
		if (*text == '#' || *text == '!') {
			text += strcspn(text, "\r\n");
			continue;
		}
		text = join_lines(text, line);
		const int rc = add_line(t, line, is_worker, e);

		if (rc)
			return rc;
	}
	return 0;
}
