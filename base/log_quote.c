/* The logfmt quoting of base/log.h. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/json_escape.h"
#include "base/log.h"
#include "base/log_text.h"

/* What may come behind the last piece: the mark of a cut, a quote, a NUL. */
static const char cut_mark[] = "...";
enum { QUOTE_TAIL = sizeof cut_mark + 1 };

static bool is_continuation(uint8_t c)
{
	return (c & 0xc0) == 0x80;
}

/* Length of the UTF-8 character at s, 0 when it is none (overlong forms and
 * surrogates included). A NUL ends s, so no byte behind it is read. */
static unsigned character_len(const uint8_t *s)
{
	if (s[0] < 0x80)
		return 1;
	if (s[0] < 0xc2 || s[0] > 0xf4 || !is_continuation(s[1]))
		return 0;
	if (s[0] < 0xe0)
		return 2;
	if ((s[0] == 0xe0 && s[1] < 0xa0) || (s[0] == 0xed && s[1] > 0x9f) ||
	    !is_continuation(s[2]))
		return 0;
	if (s[0] < 0xf0)
		return 3;
	if ((s[0] == 0xf0 && s[1] < 0x90) || (s[0] == 0xf4 && s[1] > 0x8f) ||
	    !is_continuation(s[3]))
		return 0;
	return 4;
}

static bool is_plain_byte(uint8_t c)
{
	return c > ' ' && c < 0x7f && c != '"' && c != '=' && c != '\\';
}

static bool needs_quotes(const char *text)
{
	if (!text[0])
		return true;
	for (const char *p = text; *p; p++)
		if (!is_plain_byte((uint8_t)*p))
			return true;
	return strlen(text) >= LOG_QUOTE_MAX;
}

unsigned log_quote_piece(const char *text, char piece[LOG_PIECE_MAX])
{
	const uint8_t first = (uint8_t)text[0];
	unsigned len = character_len((const uint8_t *)text);

	if (len == 0) { /* not UTF-8: readers would choke on the raw byte */
		snprintf(piece, LOG_PIECE_MAX, "\\ufffd");
		return 1;
	}
	if (json_needs_escape(first) || first == 0x7f)
		json_escape(first, JSON_STYLE_SHORT, piece);
	else
		snprintf(piece, LOG_PIECE_MAX, "%.*s", (int)len, text);
	return len;
}

const char *log_quote(const char *text, char buf[LOG_QUOTE_MAX])
{
	if (!text)
		text = "";
	if (!needs_quotes(text)) {
		snprintf(buf, LOG_QUOTE_MAX, "%s", text);
		return buf;
	}
	const char *p = text;
	size_t len = 0;
	buf[len++] = '"';
	while (*p) {
		char piece[LOG_PIECE_MAX];
		unsigned covered = log_quote_piece(p, piece);
		size_t piece_len = strlen(piece);
		if (len + piece_len + QUOTE_TAIL > LOG_QUOTE_MAX)
			break;
		memcpy(buf + len, piece, piece_len + 1);
		len += piece_len;
		p += covered;
	}
	int n = snprintf(buf + len, LOG_QUOTE_MAX - len, "%s\"",
			 *p ? cut_mark : "");
	CHECK(n > 0 && (size_t)n < LOG_QUOTE_MAX - len);
	return buf;
}
