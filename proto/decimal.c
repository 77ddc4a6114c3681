#include "proto/decimal.h"

#include <string.h>

static bool text_is(struct bytes b, const char *word)
{
	return b.len == strlen(word) && memcmp(b.data, word, b.len) == 0;
}

/* A canonical text in its parts. */
struct parts {
	int rank; /* -1 -Infinity, 0 a number, 1 Infinity, 2 NaN */
	bool is_negative;
	struct bytes whole, fraction;
};

static size_t digits_of(struct bytes b, size_t from)
{
	size_t n = 0;

	while (from + n < b.len && b.data[from + n] >= '0' &&
	       b.data[from + n] <= '9')
		n++;
	return n;
}

static bool is_all_zero(struct bytes b)
{
	for (size_t i = 0; i < b.len; i++)
		if (b.data[i] != '0')
			return false;
	return true;
}

/* Inlined, so that a mere check does not build the parts. */
static inline __attribute__((always_inline)) bool
split_decimal(struct bytes b, struct parts *out)
{
	struct parts p = {0};
	size_t at = 0;

	if (b.len && b.data[0] == '-') {
		p.is_negative = true;
		at++;
	}
	p.whole = (struct bytes){b.data + at, digits_of(b, at)};
	at += p.whole.len;
	if (p.whole.len == 0 || (p.whole.len > 1 && p.whole.data[0] == '0'))
		return false;
	if (at < b.len && b.data[at] == '.') {
		at++;
		p.fraction = (struct bytes){b.data + at, digits_of(b, at)};
		if (p.fraction.len == 0)
			return false;
		at += p.fraction.len;
	}
	if (at != b.len)
		return false;
	if (p.is_negative && is_all_zero(p.whole) && is_all_zero(p.fraction))
		return false;
	*out = p;
	return true;
}

static bool parse_decimal(struct bytes b, struct parts *out)
{
	if (b.len == 0)
		return false;
	if (b.data[b.len - 1] <= '9') /* none of the words */
		return split_decimal(b, out);
	if (text_is(b, "NaN"))
		*out = (struct parts){.rank = 2};
	else if (text_is(b, "Infinity"))
		*out = (struct parts){.rank = 1};
	else if (text_is(b, "-Infinity"))
		*out = (struct parts){.rank = -1};
	else
		return false;
	return true;
}

bool decimal_is_canonical(struct bytes text)
{
	struct parts p;

	if (text.len && text.data[text.len - 1] <= '9')
		return split_decimal(text, &p);
	return parse_decimal(text, &p);
}

/* Digits behind the point; missing ones are zeros. */
static int compare_fractions(struct bytes a, struct bytes b)
{
	size_t n = a.len > b.len ? a.len : b.len;

	for (size_t i = 0; i < n; i++) {
		int x = i < a.len ? a.data[i] : '0';
		int y = i < b.len ? b.data[i] : '0';
		if (x != y)
			return x < y ? -1 : 1;
	}
	return 0;
}

static int compare_sizes(const struct parts *a, const struct parts *b)
{
	if (a->whole.len != b->whole.len)
		return a->whole.len < b->whole.len ? -1 : 1;
	int order = memcmp(a->whole.data, b->whole.data, a->whole.len);
	if (order)
		return order < 0 ? -1 : 1;
	return compare_fractions(a->fraction, b->fraction);
}

int decimal_compare(struct bytes a, struct bytes b)
{
	struct parts x = {0}, y = {0};

	/* What is not canonical counts as 0: an order, whatever comes in. */
	(void)parse_decimal(a, &x);
	(void)parse_decimal(b, &y);
	if (x.rank != y.rank)
		return x.rank < y.rank ? -1 : 1;
	if (x.rank)
		return 0;
	if (x.is_negative != y.is_negative)
		return x.is_negative ? -1 : 1;
	return x.is_negative ? compare_sizes(&y, &x) : compare_sizes(&x, &y);
}

/* -- sums ------------------------------------------------------------------ */
/* Digits from the lowest place of the longer scale on. */
static int digit(const struct parts *p, size_t scale, size_t i)
{
	if (i < scale) {
		size_t at = scale - 1 - i;
		return at < p->fraction.len ? p->fraction.data[at] - '0' : 0;
	}
	i -= scale;
	return i < p->whole.len ? p->whole.data[p->whole.len - 1 - i] - '0' : 0;
}

size_t decimal_sum_max(struct bytes a, struct bytes b)
{
	return a.len + b.len + 4; /* sign, point, a carry, a leading zero */
}

/* The digits of |a| + |b|, or of |a| - |b| where a is not smaller, the highest
 * first, with the point. */
static size_t put_digits(const struct parts *a, const struct parts *b,
			 int sign_of_b, uint8_t *out)
{
	size_t scale = a->fraction.len > b->fraction.len ? a->fraction.len
							 : b->fraction.len;
	size_t whole =
		a->whole.len > b->whole.len ? a->whole.len : b->whole.len;
	size_t n = scale + whole + 1, len = n + (scale > 0), at = len;
	int carry = 0;

	for (size_t i = 0; i < n; i++) {
		int d = digit(a, scale, i) + sign_of_b * digit(b, scale, i) +
			carry;
		carry = d < 0 ? -1 : d / 10;
		out[--at] = (uint8_t)('0' + (d + 10) % 10);
		if (scale && i + 1 == scale)
			out[--at] = '.';
	}
	return len;
}

static size_t strip_zeros(uint8_t *out, size_t len)
{
	size_t skip = 0;

	while (skip + 1 < len && out[skip] == '0' && out[skip + 1] != '.')
		skip++;
	memmove(out, out + skip, len - skip);
	return len - skip;
}

static bool is_zero(const uint8_t *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (text[i] != '0' && text[i] != '.')
			return false;
	return true;
}

size_t decimal_sum(struct bytes a, struct bytes b, bool is_minus, uint8_t *out)
{
	struct parts x, y;

	if (!parse_decimal(a, &x) || !parse_decimal(b, &y) || x.rank || y.rank)
		return 0;
	y.is_negative ^= is_minus;
	bool is_larger = compare_sizes(&x, &y) >= 0;
	const struct parts *large = is_larger ? &x : &y;
	const struct parts *small = is_larger ? &y : &x;
	int sign = x.is_negative == y.is_negative ? 1 : -1;
	size_t len = put_digits(large, small, sign, out + 1);
	len = strip_zeros(out + 1, len);
	if (large->is_negative && !is_zero(out + 1, len)) {
		out[0] = '-';
		return len + 1;
	}
	memmove(out, out + 1, len);
	return len;
}
