#include "connectors/mysql/token.h"

#include <string.h>
#include <strings.h>

static bool is_letter(uint8_t c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
	       (c >= '0' && c <= '9') || c == '_' || c == '$' || c >= 0x80;
}

static bool is_blank(uint8_t c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

bool my_token_begins(struct bytes b, const char *with)
{
	size_t len = strlen(with);

	return b.len >= len && memcmp(b.data, with, len) == 0;
}

static void skip_bytes(struct bytes *at, size_t len)
{
	if (len > at->len)
		len = at->len;
	at->data += len;
	at->len -= len;
}

/* Two dashes need a space or a control character after them. */
static bool is_line_comment(struct bytes at)
{
	return my_token_begins(at, "#") ||
	       (my_token_begins(at, "--") &&
		(at.len == 2 || at.data[2] <= ' ' || at.data[2] == 0x7f));
}

static void skip_line(struct bytes *at)
{
	while (at->len && *at->data != '\n')
		skip_bytes(at, 1);
}

static void skip_comment(struct bytes *at)
{
	skip_bytes(at, 2);
	while (at->len && !my_token_begins(*at, "*/"))
		skip_bytes(at, 1);
	skip_bytes(at, 2);
}

/* What a version comment holds is executed: only its marks are passed over. */
static bool skip_version(struct bytes *at)
{
	if (my_token_begins(*at, "/*!"))
		skip_bytes(at, 3);
	else if (my_token_begins(*at, "/*M!"))
		skip_bytes(at, 4);
	else
		return false;
	while (at->len && *at->data >= '0' && *at->data <= '9')
		skip_bytes(at, 1);
	return true;
}

void my_token_skip_blanks(struct bytes *at)
{
	for (;;) {
		if (at->len && is_blank(*at->data))
			skip_bytes(at, 1);
		else if (is_line_comment(*at))
			skip_line(at);
		else if (skip_version(at))
			continue;
		else if (my_token_begins(*at, "/*"))
			skip_comment(at);
		else if (my_token_begins(*at, "*/"))
			skip_bytes(at, 2);
		else
			return;
	}
}

static struct bytes take_quoted(struct bytes *at, uint8_t quote)
{
	skip_bytes(at, 1);
	struct bytes text = {at->data, 0};
	while (at->len) {
		if (*at->data == '\\' && quote != '`') {
			skip_bytes(at, 2);
		} else if (*at->data != quote) {
			skip_bytes(at, 1);
		} else if (at->len > 1 && at->data[1] == quote) {
			skip_bytes(at, 2);
		} else {
			break;
		}
	}
	text.len = (size_t)(at->data - text.data);
	skip_bytes(at, 1);
	return text;
}

bool my_token_next(struct bytes *at, struct token *out)
{
	my_token_skip_blanks(at);
	if (!at->len)
		return false;
	uint8_t c = *at->data;
	*out = (struct token){.text = {at->data, 1}};
	if (c == '`' || c == '"' || c == '\'') {
		out->text = take_quoted(at, c);
		out->quote = c;
		out->is_quoted = out->is_word = c != '\'';
	} else if (is_letter(c)) {
		while (at->len && is_letter(*at->data))
			skip_bytes(at, 1);
		out->text.len = (size_t)(at->data - out->text.data);
		out->is_word = true;
	} else {
		skip_bytes(at, 1);
	}
	return true;
}

bool my_token_reads_as(struct bytes text, const char *word)
{
	return text.len == strlen(word) &&
	       strncasecmp((const char *)text.data, word, text.len) == 0;
}

bool my_token_is(const struct token *t, const char *word)
{
	return t->is_word && !t->is_quoted && my_token_reads_as(t->text, word);
}

bool my_token_accept(struct bytes *at, const char *word)
{
	struct bytes behind = *at;
	struct token t;

	if (!my_token_next(&behind, &t) || !my_token_is(&t, word))
		return false;
	*at = behind;
	return true;
}

bool my_token_accept_if(struct bytes *at)
{
	if (!my_token_accept(at, "if"))
		return false;
	my_token_accept(at, "not");
	return my_token_accept(at, "exists");
}
