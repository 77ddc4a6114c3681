/* The escape sequences of JSON strings (RFC 8259, section 7). Pure; any
 * thread. */
#ifndef BASE_JSON_ESCAPE_H
#define BASE_JSON_ESCAPE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* All styles mean the same. They exist because some output is compared byte by
 * byte, with that of another program or of an earlier release. */
enum json_style {
	JSON_STYLE_SHORT,   /* \n and \u001f, as MySQL writes them */
	JSON_STYLE_JACKSON, /* \n and \u001F, as Debezium writes them */
	JSON_STYLE_NUMERIC, /* \u000a and \u001f */
	JSON_STYLE__N
};

enum { JSON_ESCAPE_MAX = 7 }; /* with the NUL */

static inline bool json_needs_escape(uint32_t c)
{
	return c < ' ' || c == '"' || c == '\\';
}

/* Returns how many of the first bytes need no escape. It tests eight at a time,
 * because documents consist mostly of such runs. */
static inline size_t json_plain_len(const uint8_t *text, size_t len)
{
	const uint64_t ones = UINT64_MAX / 0xff;
	size_t n = 0;

	for (uint64_t w; len - n >= sizeof w; n += sizeof w) {
		memcpy(&w, text + n, sizeof w);
		/* An ASCII byte borrows if it is below what is subtracted. */
		const uint64_t borrows = (w - ones * ' ') |
					 ((w ^ ones * '"') - ones) |
					 ((w ^ ones * '\\') - ones);

		if (borrows & ~w & ones * 0x80)
			break;
	}
	while (n < len && !json_needs_escape(text[n]))
		n++;
	return n;
}

/* Writes the escape of a UTF-16 code unit and a NUL; returns its length. */
static inline size_t json_escape(uint16_t unit, enum json_style style,
				 char out[JSON_ESCAPE_MAX])
{
	static const char from[] = "\"\\\b\t\n\f\r", to[] = "\"\\btnfr";
	const char *hex = style == JSON_STYLE_JACKSON ? "0123456789ABCDEF"
						      : "0123456789abcdef";
	const size_t n_short =
		style == JSON_STYLE_NUMERIC ? 2 : sizeof from - 1;
	const char *at = unit < 0x80 ? memchr(from, unit, n_short) : NULL;
	size_t len = 0;

	out[len++] = '\\';
	if (at) {
		out[len++] = to[at - from];
	} else {
		out[len++] = 'u';
		for (int shift = 12; shift >= 0; shift -= 4)
			out[len++] = hex[unit >> shift & 15];
	}
	out[len] = '\0';
	return len;
}

#endif
