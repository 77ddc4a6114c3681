/* Inline versions of the most frequent steps of value.h, for the loops that
 * every node runs for every change. They accept and produce exactly the same
 * encodings. This is a separate header so that changing it rebuilds little.
 *
 * Pure; any thread. */
#ifndef PROTO_VALUE_SCAN_H
#define PROTO_VALUE_SCAN_H

#include "proto/decimal.h"
#include "proto/value.h"

/* The tag byte of a set value is VALUE_TAG_SET plus its type. */
enum { VALUE_TAG_ODD = 3, VALUE_TAG_SET = 16 };

/* Sets of types, by the encoding of their body. Any bytes are a valid string.
 */
enum {
	VALUE_ZIGZAG_TYPES = 1 << VALUE_INT64 | 1 << VALUE_DATE |
			     1 << VALUE_TIME | 1 << VALUE_DATETIME |
			     1 << VALUE_TIMESTAMP,
	VALUE_STRING_TYPES = 1 << VALUE_TEXT | 1 << VALUE_BYTES |
			     1 << VALUE_JSON | 1 << VALUE_ENUM |
			     1 << VALUE_NATIVE,
};

/* The bit of the tag's type in these sets; 0 if the tag has no field type. */
static inline unsigned value_tag_bit(uint8_t tag)
{
	const unsigned type = (unsigned)tag - VALUE_TAG_SET;

	return type < VALUE__N ? 1U << type : 0;
}

/* Like value_scan_varint(), one byte at a time. */
const uint8_t *value_scan_bytewise(const uint8_t *at, const uint8_t *end,
				   uint64_t *out);

/* Returns the end of the varint at `at`, or NULL if there is no canonical one.
 */
static inline const uint8_t *
value_scan_varint(const uint8_t *at, const uint8_t *end, uint64_t *out)
{
	if (at < end && *at < 0x80) {
		*out = *at;
		return at + 1;
	}
	if (end - at < 8)
		return value_scan_bytewise(at, end, out);
	/* Compilers turn this expression, but not a loop, into one load. */
	uint64_t n = (uint64_t)at[0] | (uint64_t)at[1] << 8 |
		     (uint64_t)at[2] << 16 | (uint64_t)at[3] << 24 |
		     (uint64_t)at[4] << 32 | (uint64_t)at[5] << 40 |
		     (uint64_t)at[6] << 48 | (uint64_t)at[7] << 56;
	const uint64_t stops = ~n & 0x8080808080808080U;

	if (!stops)
		return value_scan_bytewise(at, end, out);
	at += __builtin_ctzll(stops) / 8;
	if (*at == 0)
		return NULL;
	/* Drop the bytes after the last one, then close the gaps pairwise. */
	n &= stops ^ (stops - 1);
	n = (n & 0x007f007f007f007fU) | (n & 0x7f007f007f007f00U) >> 1;
	n = (n & 0x00003fff00003fffU) | (n & 0x3fff00003fff0000U) >> 2;
	*out = (n & 0x000000000fffffffU) | (n & 0x0fffffff00000000U) >> 4;
	return at + 1;
}

/* value_reader() */
static inline struct value_reader value_scan_begin(struct bytes b)
{
	return (struct value_reader){b.data, b.len ? b.data + b.len : b.data,
				     false};
}

/* value_read_varint() */
static inline uint64_t value_take_varint(struct value_reader *r)
{
	if (!r->is_bad && r->at != r->end && *r->at < 0x80)
		return *r->at++;
	return value_read_varint(r);
}

/* value_read_bytes() */
static inline struct bytes value_take_bytes(struct value_reader *r)
{
	const uint64_t len = value_take_varint(r);

	if (len == 0)
		return (struct bytes){0};
	if (len > (size_t)(r->end - r->at)) {
		r->is_bad = true;
		return (struct bytes){0};
	}
	r->at += len;
	return (struct bytes){r->at - len, (size_t)len};
}

/* value_buf_varint() */
static inline void value_add_varint(struct value_buf *buf, uint64_t n)
{
	if (n < 0x80 && buf->len < buf->cap)
		buf->data[buf->len++] = (uint8_t)n;
	else
		value_buf_varint(buf, n);
}

/* Like value_scan(), for a value of any type. */
const uint8_t *value_scan_any(const uint8_t *at, const uint8_t *end);

/* Validates the value at `at` like value_read(), without decoding it. Returns
 * its end, or NULL if it is invalid. */
static inline const uint8_t *value_scan(const uint8_t *at, const uint8_t *end)
{
	enum { SIZED_TYPES = VALUE_STRING_TYPES | 1 << VALUE_DECIMAL };
	uint64_t n = 0;

	if (at == end)
		return NULL;
	if (*at <= VALUE_NULL)
		return at + 1;
	const unsigned bit = value_tag_bit(*at);

	if (!(bit & (VALUE_ZIGZAG_TYPES | SIZED_TYPES)))
		return value_scan_any(at, end);
	at = value_scan_varint(at + 1, end, &n);
	if (!at || bit & VALUE_ZIGZAG_TYPES)
		return at;
	if (n > (size_t)(end - at) ||
	    (bit == 1U << VALUE_DECIMAL &&
	     !decimal_is_canonical((struct bytes){at, (size_t)n})))
		return NULL;
	return at + n;
}

/* Returns the encoding of the next value. It is empty if the reader is bad. */
static inline struct bytes value_take_encoded(struct value_reader *r)
{
	const uint8_t *from = r->at;
	const uint8_t *to = r->is_bad ? NULL : value_scan(from, r->end);

	if (!to) {
		r->is_bad = true;
		return (struct bytes){0};
	}
	r->at = to;
	return (struct bytes){from, (size_t)(to - from)};
}

/* value_is_told() of an encoded value. */
static inline bool value_encoded_is_told(struct bytes encoded)
{
	return encoded.len && encoded.data[0] >= VALUE_NULL;
}

#endif
