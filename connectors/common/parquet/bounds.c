#include "connectors/common/parquet/bounds.h"

#include <math.h>

enum {
	KEY_BYTES_MAX = 1024,
	OTHER_BYTES_MAX = 64,
	ICEBERG_UNITS_MAX = 16, /* characters or bytes */
	CODE_POINT_MAX = 0x10ffff,
	SURROGATES_FIRST = 0xd800,
	SURROGATES_END = 0xe000
};

void bounds_clear(struct bounds *b)
{
	value_buf_free(&b->min_bytes);
	value_buf_free(&b->max_bytes);
	*b = (struct bounds){0};
}

/* Maps the bits of a double to an integer in the same order, in which -0.0
 * precedes +0.0. It is its own inverse. */
static int64_t order_real(int64_t bits)
{
	return bits < 0 ? bits ^ INT64_MAX : bits;
}

void bounds_add_real(struct bounds *b, double d)
{
	int64_t bits;

	memcpy(&bits, &d, sizeof bits);
	if (isnan(d))
		b->n_nans++;
	else
		bounds_add_number(b, order_real(bits));
}

static size_t bound_bytes_max(const struct warehouse_column *c)
{
	return c->is_key ? KEY_BYTES_MAX : OTHER_BYTES_MAX;
}

void bounds_add_bytes(struct bounds *b, const struct warehouse_column *c,
		      struct bytes value)
{
	/* One more byte than a bound can have shows that it is truncated. */
	if (value.len > bound_bytes_max(c))
		value.len = bound_bytes_max(c) + 1;
	if (!b->has_values) {
		value_buf_set(&b->min_bytes, value);
		value_buf_set(&b->max_bytes, value);
	} else if (bytes_compare(value, value_buf_view(&b->max_bytes)) > 0) {
		value_buf_set(&b->max_bytes, value);
	} else if (bytes_compare(value, value_buf_view(&b->min_bytes)) < 0) {
		value_buf_set(&b->min_bytes, value);
	}
	b->has_values = true;
}

static bool has_byte_order(const struct warehouse_column *c)
{
	return c->type == VALUE_TEXT || c->type == VALUE_BYTES ||
	       c->type == VALUE_UUID;
}

void bounds_merge(struct bounds *b, const struct warehouse_column *c,
		  const struct bounds *other)
{
	b->n_nulls += other->n_nulls;
	b->n_nans += other->n_nans;
	if (!other->has_values)
		return;
	if (has_byte_order(c)) {
		bounds_add_bytes(b, c, value_buf_view(&other->min_bytes));
		bounds_add_bytes(b, c, value_buf_view(&other->max_bytes));
	} else {
		bounds_add_number(b, other->min);
		bounds_add_number(b, other->max);
	}
}

/* -- strings --------------------------------------------------------------- */
static bool is_inside_character(const struct warehouse_column *c, uint8_t byte)
{
	return c->type == VALUE_TEXT && (byte & 0xc0) == 0x80;
}

static struct bytes truncate_bound(const struct warehouse_column *c,
				   struct bytes value,
				   enum bounds_format format)
{
	const size_t units_max = format == BOUNDS_ICEBERG && !c->is_key
					 ? ICEBERG_UNITS_MAX
					 : SIZE_MAX;
	size_t len = 0;

	for (size_t n = 0; n < units_max && len < value.len; n++) {
		size_t next = len + 1;

		while (next < value.len &&
		       is_inside_character(c, value.data[next]))
			next++;
		if (next > bound_bytes_max(c))
			break;
		len = next;
	}
	return (struct bytes){value.data, len};
}

static void put_code_point(struct value_buf *out, uint32_t point)
{
	static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
	int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);

	put_char(out, (char)(leads[more] | point >> 6 * more));
	while (more-- > 0)
		put_char(out, (char)(0x80 | (point >> 6 * more & 63)));
}

/* Removes the last character or byte, and returns its number. */
static uint32_t pop_unit(const struct warehouse_column *c, struct value_buf *b)
{
	uint32_t point = 0;
	unsigned more = 0;

	for (; more < 3 && b->len > 1 &&
	       is_inside_character(c, b->data[b->len - 1]);
	     more++)
		point |= (b->data[--b->len] & 63U) << 6 * more;
	return point | (b->data[--b->len] & (more ? 63U >> more : 255U))
			       << 6 * more;
}

/* Makes a prefix greater than all that begins with it. If it consists of the
 * highest characters or bytes, there is no such bound. */
static void increment_bound(const struct warehouse_column *c,
			    struct value_buf *b)
{
	while (b->len > 0) {
		const uint32_t next = pop_unit(c, b) + 1;

		if (c->type != VALUE_TEXT && next <= UINT8_MAX) {
			put_char(b, (char)next);
			return;
		}
		if (c->type == VALUE_TEXT && next <= CODE_POINT_MAX) {
			put_code_point(b, next == SURROGATES_FIRST
						  ? SURROGATES_END
						  : next);
			return;
		}
	}
	value_buf_free(b);
}

/* Returns whether out is the whole value. Its data is never NULL. */
static bool put_prefix(const struct warehouse_column *c,
		       const struct value_buf *value, enum bounds_format format,
		       struct value_buf *out)
{
	put_grow(out, 0);
	put_bytes(out, truncate_bound(c, value_buf_view(value), format));
	return out->len == value->len;
}

/* -- numbers --------------------------------------------------------------- */
/* If zero is not NULL, it replaces a zero of either sign. */
static void put_real_bound(struct value_buf *out, parquet_number n,
			   size_t width, const double *zero)
{
	const int64_t bits = order_real((int64_t)n);
	double d;

	memcpy(&d, &bits, sizeof d);
	if (zero && d == 0)
		d = *zero;
	const float f = (float)d;

	value_buf_put(out, width == sizeof f ? (const void *)&f : &d, width);
}

static void put_number_bound(struct value_buf *out, parquet_number n,
			     struct parquet_type type)
{
	if (type.physical == PHYSICAL_FIXED)
		parquet_put_big_endian(out, n, type.width);
	else
		value_buf_put(out, &n, type.width ? type.width : 1);
}

static void put_shortest(struct value_buf *out, parquet_number n)
{
	size_t len = 1;

	for (parquet_number rest = n < 0 ? ~n : n; rest > INT8_MAX; rest >>= 8)
		len++;
	parquet_put_big_endian(out, n, len);
}

struct encoded_bounds bounds_encode(const struct bounds *b,
				    const struct warehouse_column *c,
				    struct parquet_type type,
				    enum bounds_format format)
{
	static const double zeros[] = {-0.0, 0.0};
	const bool is_parquet = format == BOUNDS_PARQUET;
	struct encoded_bounds out = {.is_lower_exact = true,
				     .is_upper_exact = true};

	/* Parquet does not count NaNs. Engines that order NaN above all numbers
	 * would skip a row group by bounds that leave it out. */
	if (!b->has_values || (is_parquet && b->n_nans))
		return out;
	if (has_byte_order(c)) {
		out.is_lower_exact =
			put_prefix(c, &b->min_bytes, format, &out.lower);
		out.is_upper_exact =
			put_prefix(c, &b->max_bytes, format, &out.upper);
		if (!out.is_upper_exact)
			increment_bound(c, &out.upper);
	} else if (c->type == VALUE_F32 || c->type == VALUE_F64) {
		put_real_bound(&out.lower, b->min, type.width,
			       is_parquet ? &zeros[0] : NULL);
		put_real_bound(&out.upper, b->max, type.width,
			       is_parquet ? &zeros[1] : NULL);
	} else if (c->type == VALUE_DECIMAL && !is_parquet) {
		put_shortest(&out.lower, b->min);
		put_shortest(&out.upper, b->max);
	} else {
		put_number_bound(&out.lower, b->min, type);
		put_number_bound(&out.upper, b->max, type);
	}
	return out;
}
