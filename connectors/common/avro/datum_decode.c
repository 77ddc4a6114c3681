#include "connectors/common/avro/datum.h"

#include "connectors/common/event/put.h"
#include "connectors/common/value/text.h"

enum {
	/* Items can take no bytes at all, so a small datum could be expanded
	 * without end. The JSON has at most this much plus the growth. */
	OUTPUT_BYTES = 1 << 20,
	GROWTH_MAX = 128,
	/* Printing a decimal takes quadratic time. */
	DECIMAL_BYTES_MAX = 1024,
};

struct decoder {
	struct bytes rest;
	struct value_buf *b;
	size_t len_max;
	int depth;
	const char *why;
	struct bytes failed_field; /* the innermost one */
};

static bool decode(struct decoder *d, const struct avro_type *t);

static bool fail(struct decoder *d, const char *why)
{
	d->why = why;
	return false;
}

static bool take(struct decoder *d, uint64_t len, struct bytes *out)
{
	if (len > d->rest.len)
		return fail(d, "the data ends too early");
	*out = (struct bytes){d->rest.data, len};
	d->rest = (struct bytes){d->rest.data + len, d->rest.len - len};
	return true;
}

static bool take_long(struct decoder *d, int64_t *out)
{
	struct bytes byte;
	uint64_t n = 0;

	for (int shift = 0; take(d, 1, &byte); shift += 7) {
		if (shift == 63 && byte.data[0] > 1)
			return fail(d, "a number has more than 64 bits");
		n |= (uint64_t)(byte.data[0] & 0x7f) << shift;
		if (byte.data[0] < 0x80) {
			*out = (int64_t)(n >> 1 ^ -(n & 1));
			return true;
		}
	}
	return false;
}

/* A negative length becomes one that no datum has. */
static bool take_sized(struct decoder *d, struct bytes *out)
{
	int64_t len;

	return take_long(d, &len) && take(d, (uint64_t)len, out);
}

static uint64_t read_little_endian(const uint8_t *data, size_t len)
{
	uint64_t n = 0;

	while (len--)
		n = n << 8 | data[len];
	return n;
}

/* -- numbers --------------------------------------------------------------- */
/* Nanoseconds are dropped, as in all messages. */
static bool decode_time(struct decoder *d, const struct avro_type *t, int64_t n)
{
	int64_t us = put_floor(n, 1000);

	if (t->unit_ns > 1 && __builtin_mul_overflow(n, t->unit_ns / 1000, &us))
		return fail(d, "a time is out of range");
	if (us < INT64_MIN + PUT_DAY_US ||
	    (t->logical == LOGICAL_TIME && (us < 0 || us > PUT_DAY_US)))
		return fail(d, "a time is out of range");
	put_char(d->b, '"');
	if (t->logical == LOGICAL_DATE)
		put_date(d->b, n);
	else if (t->logical == LOGICAL_TIME)
		put_time(d->b, us, -1);
	else
		put_datetime(d->b, us, -1);
	put_raw(d->b, t->logical == LOGICAL_TIMESTAMP ? "Z\"" : "\"");
	return true;
}

static bool decode_integer(struct decoder *d, const struct avro_type *t)
{
	int64_t n;

	if (!take_long(d, &n))
		return false;
	if (t->base == TYPE_INT && n != (int32_t)n)
		return fail(d, "an int has more than 32 bits");
	if (t->logical != LOGICAL_NONE)
		return decode_time(d, t, n);
	put_i64(d->b, n);
	return true;
}

static bool decode_real(struct decoder *d, bool is_float)
{
	struct bytes raw;
	union {
		uint64_t u64;
		uint32_t u32;
		double f64;
		float f32;
	} n;

	if (!take(d, is_float ? 4 : 8, &raw))
		return false;
	if (is_float)
		n.u32 = (uint32_t)read_little_endian(raw.data, raw.len);
	else
		n.u64 = read_little_endian(raw.data, raw.len);
	put_real(d->b, is_float ? (double)n.f32 : n.f64, is_float);
	return true;
}

/* -- bytes ----------------------------------------------------------------- */
static bool decode_decimal(struct decoder *d, struct bytes unscaled,
			   int64_t scale)
{
	if (!unscaled.len || unscaled.len > DECIMAL_BYTES_MAX ||
	    scale > TEXT_DECIMAL_SCALE || scale < -TEXT_DECIMAL_SCALE)
		return fail(d, "a decimal is empty or has too many digits");
	put_decimal_text(d->b, unscaled, (int)scale);
	return true;
}

static bool decode_big_decimal(struct decoder *d, struct bytes raw)
{
	struct decoder inner = {.rest = raw};
	struct bytes unscaled;
	int64_t scale;

	if (!take_sized(&inner, &unscaled) || !take_long(&inner, &scale))
		return fail(d, inner.why);
	return decode_decimal(d, unscaled, scale);
}

static void put_duration(struct value_buf *b, struct bytes raw)
{
	const uint64_t ms = read_little_endian(raw.data + 8, 4);

	put_raw(b, "\"P");
	put_u64(b, read_little_endian(raw.data, 4));
	put_char(b, 'M');
	put_u64(b, read_little_endian(raw.data + 4, 4));
	put_raw(b, "DT");
	put_u64(b, ms / 1000);
	put_char(b, '.');
	put_padded(b, ms % 1000, 3);
	put_raw(b, "S\"");
}

static bool decode_binary(struct decoder *d, const struct avro_type *t,
			  struct bytes raw)
{
	if (t->logical == LOGICAL_DECIMAL)
		return decode_decimal(d, raw, t->scale);
	if (t->logical == LOGICAL_BIG_DECIMAL)
		return decode_big_decimal(d, raw);
	if (t->logical == LOGICAL_DURATION) {
		put_duration(d->b, raw);
	} else if (t->logical == LOGICAL_UUID) {
		put_char(d->b, '"');
		text_write_uuid(d->b, raw.data);
		put_char(d->b, '"');
	} else {
		put_base64(d->b, raw);
	}
	return true;
}

static bool decode_string(struct decoder *d)
{
	struct bytes text;

	return take_sized(d, &text) && (put_string(d->b, text) ||
					fail(d, "a string is not valid UTF-8"));
}

/* -- complex types --------------------------------------------------------- */
static bool decode_item(struct decoder *d, const struct avro_type *t)
{
	if (t->base == TYPE_MAP) {
		if (!decode_string(d))
			return false;
		put_char(d->b, ':');
	}
	return decode(d, t->members->type);
}

/* After a negative count, a block has its size in bytes. */
static bool decode_blocks(struct decoder *d, const struct avro_type *t)
{
	const char *separator = "";
	int64_t n, size;

	put_char(d->b, t->base == TYPE_MAP ? '{' : '[');
	do {
		if (!take_long(d, &n) || (n < 0 && !take_long(d, &size)))
			return false;
		for (uint64_t left = n < 0 ? -(uint64_t)n : (uint64_t)n; left;
		     left--) {
			put_raw(d->b, separator);
			separator = ",";
			if (!decode_item(d, t))
				return false;
		}
	} while (n);
	put_char(d->b, t->base == TYPE_MAP ? '}' : ']');
	return true;
}

static bool decode_record(struct decoder *d, const struct avro_type *t)
{
	put_char(d->b, '{');
	for (size_t i = 0; i < t->n_members; i++) {
		put_raw(d->b, i ? "," : "");
		put_bytes(d->b, t->members[i].label);
		put_char(d->b, ':');
		if (decode(d, t->members[i].type))
			continue;
		if (!d->failed_field.len)
			d->failed_field = t->members[i].label;
		return false;
	}
	put_char(d->b, '}');
	return true;
}

static bool decode_choice(struct decoder *d, const struct avro_type *t)
{
	int64_t index;

	if (!take_long(d, &index))
		return false;
	if ((uint64_t)index >= t->n_members)
		return fail(d,
			    "the index of a union or an enum is out of range");
	if (t->base == TYPE_UNION)
		return decode(d, t->members[index].type);
	put_bytes(d->b, t->members[index].label);
	return true;
}

static bool decode_value(struct decoder *d, const struct avro_type *t)
{
	struct bytes raw;

	switch (t->base) {
	case TYPE_NULL:
		put_raw(d->b, "null");
		return true;
	case TYPE_BOOLEAN:
		if (!take(d, 1, &raw))
			return false;
		put_raw(d->b, raw.data[0] ? "true" : "false");
		return raw.data[0] <= 1 || fail(d, "a boolean is not 0 or 1");
	case TYPE_INT:
	case TYPE_LONG:
		return decode_integer(d, t);
	case TYPE_FLOAT:
	case TYPE_DOUBLE:
		return decode_real(d, t->base == TYPE_FLOAT);
	case TYPE_BYTES:
		return take_sized(d, &raw) && decode_binary(d, t, raw);
	case TYPE_FIXED:
		return take(d, t->size, &raw) && decode_binary(d, t, raw);
	case TYPE_STRING:
		return decode_string(d);
	case TYPE_ARRAY:
	case TYPE_MAP:
		return decode_blocks(d, t);
	case TYPE_RECORD:
		return decode_record(d, t);
	default:
		return decode_choice(d, t);
	}
}

static bool decode(struct decoder *d, const struct avro_type *t)
{
	if (d->depth == TYPE_DEPTH_MAX)
		return fail(d, "values are nested too deeply");
	if (d->b->len > d->len_max)
		return fail(d, "the data is too large when decoded");
	d->depth++;
	const bool is_good = decode_value(d, t);

	d->depth--;
	return is_good;
}

int64_t datum_schema_id(struct bytes data)
{
	int64_t id = 0;

	if (data.len < DATUM_HEADER_BYTES)
		return -1;
	for (size_t i = 0; i < DATUM_HEADER_BYTES; i++)
		id = id << 8 | data.data[i];
	return id <= INT32_MAX ? id : -1;
}

int datum_decode(const struct avro_type *t, struct bytes datum,
		 struct value_buf *out, struct err *e)
{
	struct decoder d = {.rest = datum,
			    .b = out,
			    .len_max = out->len + OUTPUT_BYTES +
				       GROWTH_MAX * datum.len,
			    .why = "more data follows the value"};

	if (t->base == TYPE_BYTES ? decode_binary(&d, t, datum)
				  : decode(&d, t) && d.rest.len == 0)
		return 0;
	if (!d.failed_field.len)
		return err_set(e, ERR_DATA, "%s", d.why);
	return err_set(e, ERR_DATA, "field %.*s: %s",
		       d.failed_field.len < 80 ? (int)d.failed_field.len : 80,
		       d.failed_field.data, d.why);
}
