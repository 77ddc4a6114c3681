#include "connectors/json.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct reader {
	const uint8_t *at, *end;
	struct arena *arena;
	bool is_twice, has_nul;
	bool wants_doubles, has_other; /* numbers that are none */
};

/* What was read, as its canonical text. */
struct piece {
	struct bytes text;
	struct piece *next;
	struct bytes name; /* of an object's value, decoded */
	size_t place;
};

static void skip_blanks(struct reader *r)
{
	while (r->at < r->end && (*r->at == ' ' || *r->at == '\t' ||
				  *r->at == '\n' || *r->at == '\r'))
		r->at++;
}

static bool take_char(struct reader *r, char c)
{
	if (r->at >= r->end || *r->at != (uint8_t)c)
		return false;
	r->at++;
	return true;
}

static struct bytes finish_text(struct reader *r, struct value_buf *buf)
{
	static const uint8_t none[] = "";
	const uint8_t *data = buf->len ? buf->data : none;
	struct bytes b = {arena_copy(r->arena, data, buf->len), buf->len};

	value_buf_free(buf);
	return b;
}

/* -- texts ----------------------------------------------------------------- */
static bool read_hex(struct reader *r, uint32_t *out)
{
	uint32_t u = 0;

	if (r->end - r->at < 4)
		return false;
	for (int i = 0; i < 4; i++) {
		uint8_t c = *r->at++;
		uint32_t digit = c >= '0' && c <= '9'   ? c - (uint32_t)'0'
				 : c >= 'a' && c <= 'f' ? c - (uint32_t)'a' + 10
				 : c >= 'A' && c <= 'F' ? c - (uint32_t)'A' + 10
							: 16;
		if (digit > 15)
			return false;
		u = u << 4 | digit;
	}
	*out = u;
	return true;
}

static void put_utf8(struct value_buf *buf, uint32_t u)
{
	uint8_t b[4];
	size_t n = u < 0x80 ? 1 : u < 0x800 ? 2 : u < 0x10000 ? 3 : 4;

	for (size_t i = n; i-- > 1; u >>= 6)
		b[i] = (uint8_t)(0x80 | (u & 0x3f));
	static const uint8_t heads[] = {0, 0, 0xc0, 0xe0, 0xf0};
	b[0] = (uint8_t)(heads[n] | u);
	value_buf_put(buf, b, n);
}

/* Behind a backslash. */
static bool read_escape(struct reader *r, struct value_buf *buf)
{
	static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
	uint32_t u, low;

	if (r->at >= r->end)
		return false;
	char c = (char)*r->at++;
	const char *known = c ? strchr(from, c) : NULL;
	if (known) {
		value_buf_put(buf, &to[known - from], 1);
		return true;
	}
	if (c != 'u' || !read_hex(r, &u))
		return false;
	if (u >= 0xd800 && u < 0xdc00) {
		if (!take_char(r, '\\') || !take_char(r, 'u') ||
		    !read_hex(r, &low) || low < 0xdc00 || low > 0xdfff)
			return false;
		u = 0x10000 + ((u - 0xd800) << 10) + (low - 0xdc00);
	} else if (u >= 0xdc00 && u < 0xe000) {
		return false;
	}
	r->has_nul |= u == 0;
	put_utf8(buf, u);
	return true;
}

static bool unquote_text(struct reader *r, struct value_buf *buf)
{
	bool is_good = take_char(r, '"');

	while (is_good) {
		const uint8_t *from = r->at;
		while (r->at < r->end && *r->at != '"' && *r->at != '\\' &&
		       *r->at >= 0x20)
			r->at++;
		value_buf_put(buf, from, (size_t)(r->at - from));
		if (take_char(r, '"'))
			return true;
		is_good = take_char(r, '\\') && read_escape(r, buf);
	}
	return false;
}

bool json_unquote(struct bytes quoted, struct value_buf *buf)
{
	struct reader r = {.at = quoted.data, .end = quoted.data + quoted.len};

	return unquote_text(&r, buf);
}

static bool read_json_text(struct reader *r, struct bytes *out)
{
	struct value_buf buf = {0};

	if (unquote_text(r, &buf)) {
		*out = finish_text(r, &buf);
		return true;
	}
	value_buf_free(&buf);
	return false;
}

/* -- numbers --------------------------------------------------------------- */
static struct bytes read_digits(struct reader *r)
{
	struct bytes b = {r->at, 0};

	while (r->at < r->end && *r->at >= '0' && *r->at <= '9') {
		r->at++;
		b.len++;
	}
	return b;
}

/* Digits without zeros at either end, and where the point is: 0.0120e3 is
 * 12e0. */
static void put_json_number(struct value_buf *buf, bool is_negative,
			    const struct bytes parts[2], int64_t exponent)
{
	struct value_buf all = {0};
	char line[32];
	size_t from = 0;

	value_buf_put(&all, parts[0].data, parts[0].len);
	value_buf_put(&all, parts[1].data, parts[1].len);
	exponent -= (int64_t)parts[1].len;
	while (all.len && all.data[all.len - 1] == '0') {
		all.len--;
		exponent++;
	}
	while (from < all.len && all.data[from] == '0')
		from++;
	if (from == all.len) {
		value_buf_put(buf, "0", 1);
	} else {
		if (is_negative)
			value_buf_put(buf, "-", 1);
		value_buf_put(buf, all.data + from, all.len - from);
		int n = snprintf(line, sizeof line, "e%" PRId64, exponent);
		value_buf_put(buf, line, (size_t)n);
	}
	value_buf_free(&all);
}

static bool read_json_number(struct reader *r, struct value_buf *out);

/* Is the number, of this canonical form, an integer of 64 bits or a double? */
static bool is_double(struct bytes number, struct bytes canonical)
{
	char text[400], *end;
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
	double d = strtod(text, NULL);
	for (int i = 1; i <= 17 && isfinite(d); i++) {
		snprintf(text, sizeof text, "%.*g", i, d);
		if (strtod(text, NULL) == d)
			break;
	}
	struct reader r = {.at = (const uint8_t *)text,
			   .end = (const uint8_t *)text + strlen(text)};
	bool is_same = isfinite(d) && read_json_number(&r, &again) &&
		       again.len == canonical.len &&
		       memcmp(again.data, canonical.data, again.len) == 0;
	value_buf_free(&again);
	return is_same;
}

static bool read_json_number(struct reader *r, struct value_buf *out)
{
	const uint8_t *from = r->at;
	size_t len = out->len;
	bool is_negative = take_char(r, '-');
	struct bytes parts[2] = {read_digits(r), {r->at, 0}};
	int64_t exponent = 0;

	if (parts[0].len == 0 || (parts[0].len > 1 && parts[0].data[0] == '0'))
		return false;
	if (take_char(r, '.')) {
		parts[1] = read_digits(r);
		if (parts[1].len == 0)
			return false;
	}
	if (r->at < r->end && (*r->at == 'e' || *r->at == 'E')) {
		r->at++;
		bool is_below = take_char(r, '-');
		if (!is_below)
			take_char(r, '+');
		struct bytes e = read_digits(r);
		if (e.len == 0 || e.len > 12)
			return false;
		for (size_t i = 0; i < e.len; i++)
			exponent = exponent * 10 + (e.data[i] - '0');
		if (is_below)
			exponent = -exponent;
	}
	put_json_number(out, is_negative, parts, exponent);
	if (r->wants_doubles &&
	    !is_double((struct bytes){from, (size_t)(r->at - from)},
		       (struct bytes){out->data + len, out->len - len}))
		r->has_other = true;
	return true;
}

/* -- objects and lists ----------------------------------------------------- */
static bool read_json_value(struct reader *r, int depth, struct bytes *out);

/* The text in quotes again, so that it cannot be taken for anything else. */
static void put_json_text(struct value_buf *buf, struct bytes text)
{
	char line[32];
	int n = snprintf(line, sizeof line, "%zu\"", text.len);

	value_buf_put(buf, line, (size_t)n);
	value_buf_put(buf, text.data, text.len);
}

static int compare_pieces(const void *a, const void *b)
{
	const struct piece *x = *(const struct piece *const *)a;
	const struct piece *y = *(const struct piece *const *)b;
	int order = bytes_compare(x->name, y->name);

	return order ? order : x->place < y->place ? -1 : 1;
}

static void put_object(struct reader *r, struct piece *last, size_t n,
		       struct value_buf *buf)
{
	struct piece **list = mem_alloc((n + 1) * sizeof *list);
	size_t i = 0;

	for (struct piece *p = last; p; p = p->next)
		list[i++] = p;
	qsort(list, n, sizeof *list, compare_pieces);
	value_buf_put(buf, "{", 1);
	for (i = 0; i < n; i++) {
		if (i + 1 < n &&
		    bytes_compare(list[i]->name, list[i + 1]->name) == 0) {
			r->is_twice = true;
			continue;
		}
		put_json_text(buf, list[i]->name);
		value_buf_put(buf, ":", 1);
		value_buf_put(buf, list[i]->text.data, list[i]->text.len);
		value_buf_put(buf, ",", 1);
	}
	value_buf_put(buf, "}", 1);
	free(list);
}

static void put_list(struct piece *last, size_t n, struct value_buf *buf)
{
	struct piece **list = mem_alloc((n + 1) * sizeof *list);
	size_t i = n;

	for (struct piece *p = last; p; p = p->next)
		list[--i] = p;
	value_buf_put(buf, "[", 1);
	for (i = 0; i < n; i++) {
		value_buf_put(buf, list[i]->text.data, list[i]->text.len);
		value_buf_put(buf, ",", 1);
	}
	value_buf_put(buf, "]", 1);
	free(list);
}

/* Between the brackets; they open with { or [. */
static bool read_many(struct reader *r, bool is_object, int depth,
		      struct value_buf *buf)
{
	struct piece *last = NULL;
	size_t n = 0;
	char close = is_object ? '}' : ']';

	r->at++;
	skip_blanks(r);
	for (bool is_first = true; !take_char(r, close); is_first = false) {
		struct piece *p = arena_alloc(r->arena, sizeof *p);
		*p = (struct piece){.next = last, .place = n};
		if (!is_first && !take_char(r, ','))
			return false;
		skip_blanks(r);
		if (is_object) {
			if (!read_json_text(r, &p->name))
				return false;
			skip_blanks(r);
			if (!take_char(r, ':'))
				return false;
		}
		if (!read_json_value(r, depth + 1, &p->text))
			return false;
		last = p;
		n++;
	}
	if (is_object)
		put_object(r, last, n, buf);
	else
		put_list(last, n, buf);
	return true;
}

static bool read_word(struct reader *r, struct value_buf *buf)
{
	static const char *const words[] = {"true", "false", "null"};

	for (size_t i = 0; i < 3; i++) {
		size_t len = strlen(words[i]);
		if ((size_t)(r->end - r->at) >= len &&
		    memcmp(r->at, words[i], len) == 0) {
			r->at += len;
			value_buf_put(buf, words[i], 1);
			return true;
		}
	}
	return false;
}

static bool read_json_value(struct reader *r, int depth, struct bytes *out)
{
	struct value_buf buf = {0};
	struct bytes text;
	bool is_good = false;

	skip_blanks(r);
	if (r->at < r->end && depth < JSON_DEPTH_MAX) {
		switch (*r->at) {
		case '{':
		case '[':
			is_good = read_many(r, *r->at == '{', depth, &buf);
			break;
		case '"':
			is_good = read_json_text(r, &text);
			if (is_good)
				put_json_text(&buf, text);
			break;
		case 't':
		case 'f':
		case 'n':
			is_good = read_word(r, &buf);
			break;
		default:
			is_good = read_json_number(r, &buf);
		}
	}
	skip_blanks(r);
	if (is_good)
		*out = finish_text(r, &buf);
	else
		value_buf_free(&buf);
	return is_good;
}

static bool read_document(struct reader *r, struct bytes text,
			  struct bytes *out)
{
	r->at = text.data;
	r->end = text.len ? text.data + text.len : text.data;
	return read_json_value(r, 0, out) && r->at == r->end;
}

bool json_canonical(struct bytes text, struct arena *arena, struct bytes *out)
{
	struct reader r = {.arena = arena};
	struct bytes b;

	if (!read_document(&r, text, &b))
		return false;
	*out = b;
	return true;
}

static bool read_alone(struct reader *r, struct bytes text)
{
	struct arena arena;
	struct bytes b;

	arena_init(&arena, 4096);
	r->arena = &arena;
	bool is_good = read_document(r, text, &b);
	arena_free(&arena);
	return is_good;
}

bool json_is_unchanged(struct bytes text, const char **why)
{
	struct reader r = {0};

	*why = !read_alone(&r, text) ? "it is no JSON text"
	       : r.is_twice          ? "a name stands twice in an object"
	       : r.has_nul           ? "a text has \\u0000"
				     : NULL;
	return !*why;
}

bool json_is_unchanged_in_doubles(struct bytes text, const char **why)
{
	struct reader r = {.wants_doubles = true};

	*why = !read_alone(&r, text) ? "it is no JSON text"
	       : r.is_twice          ? "a name stands twice in an object"
	       : r.has_other         ? "a number is no double"
				     : NULL;
	return !*why;
}
