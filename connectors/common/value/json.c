#include "connectors/common/value/json.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/value/json_walk.h"

enum { EXPONENT_DIGITS_MAX = 12, NUMBER_BYTES_MAX = 400, DOUBLE_DIGITS = 17 };

/* -- strings --------------------------------------------------------------- */
void json_quote(struct value_buf *buf, struct bytes text, enum json_style style)
{
	value_buf_put(buf, "\"", 1);
	for (size_t at = 0; at < text.len; at++) {
		const size_t n = json_plain_len(text.data + at, text.len - at);
		char escape[JSON_ESCAPE_MAX];

		value_buf_put(buf, text.data + at, n);
		at += n;
		if (at < text.len)
			value_buf_put(
				buf, escape,
				json_escape(text.data[at], style, escape));
	}
	value_buf_put(buf, "\"", 1);
}

/* The four hexadecimal digits after \u. */
static bool read_unit(struct text_scan *s, uint32_t *out)
{
	char digits[5] = "";

	if (s->left < 4)
		return false;
	memcpy(digits, s->at, 4);
	s->at += 4;
	s->left -= 4;
	*out = (uint32_t)strtoul(digits, NULL, 16);
	return strspn(digits, "0123456789abcdefABCDEF") == 4;
}

static void put_utf8(struct value_buf *buf, uint32_t u)
{
	static const uint8_t heads[] = {0, 0, 0xc0, 0xe0, 0xf0};
	const size_t n = u < 0x80 ? 1 : u < 0x800 ? 2 : u < 0x10000 ? 3 : 4;
	uint8_t b[4];

	for (size_t i = n; i-- > 1; u >>= 6)
		b[i] = (uint8_t)(0x80 | (u & 0x3f));
	b[0] = (uint8_t)(heads[n] | u);
	value_buf_put(buf, b, n);
}

/* After a backslash. */
static bool read_escape(struct text_scan *s, struct value_buf *buf)
{
	static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
	uint32_t u, low;

	for (size_t i = 0; from[i]; i++) {
		if (text_scan_is(s, from[i])) {
			value_buf_put(buf, &to[i], 1);
			return true;
		}
	}
	if (!text_scan_is(s, 'u') || !read_unit(s, &u))
		return false;
	if (u >= 0xd800 && u < 0xdc00) {
		if (!text_scan_is(s, '\\') || !text_scan_is(s, 'u') ||
		    !read_unit(s, &low) || low < 0xdc00 || low > 0xdfff)
			return false;
		u = 0x10000 + ((u - 0xd800) << 10) + (low - 0xdc00);
	} else if (u >= 0xdc00 && u < 0xe000) {
		return false;
	}
	put_utf8(buf, u);
	return true;
}

bool json_unquote(struct bytes quoted, struct value_buf *buf)
{
	struct text_scan s = text_scan(quoted);
	bool is_good = text_scan_is(&s, '"');

	while (is_good) {
		const size_t n = json_plain_len(s.at, s.left);

		value_buf_put(buf, s.at, n);
		s.at += n;
		s.left -= n;
		if (text_scan_is(&s, '"'))
			return true;
		is_good = text_scan_is(&s, '\\') && read_escape(&s, buf);
	}
	return false;
}

/* -- canonical numbers ----------------------------------------------------- */
/* Significant digits and an exponent: 0.0120e3 becomes 12e0. The number is
 * well-formed. False: its exponent is too long. */
static bool put_number(struct value_buf *buf, struct bytes number)
{
	struct text_scan s = text_scan(number);
	const bool is_negative = text_scan_is(&s, '-');
	const struct bytes whole = text_scan_digits(&s);
	const struct bytes fraction = text_scan_is(&s, '.')
					      ? text_scan_digits(&s)
					      : (struct bytes){0};
	int64_t exponent = 0;

	if (text_scan_is(&s, 'e') || text_scan_is(&s, 'E')) {
		const bool is_below = text_scan_is(&s, '-');

		(void)text_scan_is(&s, '+');
		if (!text_scan_number(&s, 1, EXPONENT_DIGITS_MAX, &exponent))
			return false;
		exponent = is_below ? -exponent : exponent;
	}
	struct value_buf all = {0};
	size_t from = 0;
	value_buf_put(&all, whole.data, whole.len);
	value_buf_put(&all, fraction.data, fraction.len);
	exponent -= (int64_t)fraction.len;
	for (; all.len && all.data[all.len - 1] == '0'; exponent++)
		all.len--;
	while (from < all.len && all.data[from] == '0')
		from++;
	if (from == all.len) {
		value_buf_put(buf, "0", 1);
	} else {
		char tail[32];
		const int n =
			snprintf(tail, sizeof tail, "e%" PRId64, exponent);

		value_buf_put(buf, "-", is_negative);
		value_buf_put(buf, all.data + from, all.len - from);
		value_buf_put(buf, tail, (size_t)n);
	}
	value_buf_free(&all);
	return true;
}

/* Is the number, of this canonical form, an integer of 64 bits or a double? */
static bool is_double(struct bytes number, struct bytes canonical)
{
	char text[NUMBER_BYTES_MAX], *end;
	struct value_buf again = {0};

	if (number.len >= sizeof text)
		return false;
	memcpy(text, number.data, number.len);
	text[number.len] = 0;
	errno = 0;
	if (text[0] == '-')
		(void)strtoll(text, &end, 10);
	else
		(void)strtoull(text, &end, 10);
	if (!*end && errno == 0)
		return true;
	const double d = strtod(text, NULL);
	if (!isfinite(d))
		return false;
	for (int i = 1; i <= DOUBLE_DIGITS; i++) {
		(void)snprintf(text, sizeof text, "%.*g", i, d);
		if (strtod(text, NULL) == d)
			break;
	}
	const bool is_same =
		put_number(&again, bytes_of_text(text)) &&
		bytes_compare(value_buf_view(&again), canonical) == 0;
	value_buf_free(&again);
	return is_same;
}

/* -- canonical documents --------------------------------------------------- */
struct canonical {
	struct arena *arena;
	struct value_buf out;
	bool has_duplicate, has_nul;
	bool wants_doubles, has_non_double;
};

struct json_pair {
	struct bytes name; /* decoded */
	struct bytes value;
};

static bool put_value(struct canonical *c, struct bytes value);

static bool decode_string(struct canonical *c, struct bytes quoted,
			  struct bytes *out)
{
	struct value_buf buf = {0};
	const bool is_good = json_unquote(quoted, &buf);

	c->has_nul |= buf.len && memchr(buf.data, 0, buf.len);
	*out = value_buf_end(&buf, c->arena);
	return is_good;
}

/* With its length first, so that it cannot be taken for anything else. */
static void put_string(struct canonical *c, struct bytes text)
{
	char head[32];
	const int n = snprintf(head, sizeof head, "%zu\"", text.len);

	value_buf_put(&c->out, head, (size_t)n);
	value_buf_put(&c->out, text.data, text.len);
}

/* By name, then by their place in the document. */
static int compare_members(const void *a, const void *b)
{
	const struct json_pair *x = a, *y = b;
	const int order = bytes_compare(x->name, y->name);

	return order ? order : x->value.data < y->value.data ? -1 : 1;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most JSON_DEPTH_MAX deep. */
static bool put_object(struct canonical *c, struct bytes object)
{
	struct json_pair *list = NULL;
	size_t n = 0, cap = 0;
	bool is_good = true;

	for (struct json_walk w = json_walk(object);
	     is_good && json_walk_next(&w); n++) {
		list = mem_room(list, n, &cap, sizeof *list);
		list[n].value = w.value;
		is_good = decode_string(c, w.name, &list[n].name);
	}
	if (n)
		qsort(list, n, sizeof *list, compare_members);
	value_buf_put(&c->out, "{", 1);
	for (size_t i = 0; is_good && i < n; i++) {
		const size_t begin = c->out.len;

		put_string(c, list[i].name);
		value_buf_put(&c->out, ":", 1);
		is_good = put_value(c, list[i].value);
		value_buf_put(&c->out, ",", 1);
		if (i + 1 < n &&
		    bytes_compare(list[i].name, list[i + 1].name) == 0) {
			c->has_duplicate = true;
			c->out.len = begin;
		}
	}
	value_buf_put(&c->out, "}", 1);
	free(list);
	return is_good;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most JSON_DEPTH_MAX deep. */
static bool put_array(struct canonical *c, struct bytes array)
{
	value_buf_put(&c->out, "[", 1);
	for (struct json_walk w = json_walk(array); json_walk_next(&w);) {
		if (!put_value(c, w.value))
			return false;
		value_buf_put(&c->out, ",", 1);
	}
	value_buf_put(&c->out, "]", 1);
	return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most JSON_DEPTH_MAX deep. */
static bool put_value(struct canonical *c, struct bytes value)
{
	const size_t begin = c->out.len;
	struct bytes text;

	switch (value.data[0]) {
	case '{':
		return put_object(c, value);
	case '[':
		return put_array(c, value);
	case '"':
		if (!decode_string(c, value, &text))
			return false;
		put_string(c, text);
		return true;
	case 't':
	case 'f':
	case 'n':
		value_buf_put(&c->out, value.data, 1);
		return true;
	default:
		if (!put_number(&c->out, value))
			return false;
		text = (struct bytes){c->out.data + begin, c->out.len - begin};
		c->has_non_double |=
			c->wants_doubles && !is_double(value, text);
		return true;
	}
}

static bool put_document(struct canonical *c, struct bytes text)
{
	struct bytes value;

	return json_walk_whole(text, &value) && put_value(c, value);
}

bool json_canonical(struct bytes text, struct arena *arena, struct bytes *out)
{
	struct canonical c = {.arena = arena};

	if (!put_document(&c, text)) {
		value_buf_free(&c.out);
		return false;
	}
	*out = value_buf_end(&c.out, arena);
	return true;
}

/* NULL, or what a system that keeps only the meaning would change. */
static const char *find_change(struct bytes text, bool wants_doubles)
{
	struct arena arena;
	struct canonical c = {.arena = &arena, .wants_doubles = wants_doubles};

	arena_init(&arena, 4096);
	const bool is_good = put_document(&c, text);
	value_buf_free(&c.out);
	arena_free(&arena);
	if (!is_good)
		return "it is not valid JSON";
	if (c.has_duplicate)
		return "an object has a duplicate key";
	if (c.has_non_double)
		return "a number cannot be represented as a double";
	return c.has_nul && !wants_doubles ? "a string contains \\u0000" : NULL;
}

bool json_is_unchanged(struct bytes text, const char **why)
{
	*why = find_change(text, false);
	return !*why;
}

bool json_is_unchanged_in_doubles(struct bytes text, const char **why)
{
	*why = find_change(text, true);
	return !*why;
}
