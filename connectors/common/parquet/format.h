/* The enumerations of parquet.thrift, and the types that the writer and the
 * reader share. Private to this module. */
#ifndef CONNECTORS_COMMON_PARQUET_FORMAT_H
#define CONNECTORS_COMMON_PARQUET_FORMAT_H

#include "connectors/common/event/put.h"

#define PARQUET_MAGIC "PAR1"
enum { PARQUET_MAGIC_BYTES = 4 };

enum physical {
	PHYSICAL_BOOLEAN,
	PHYSICAL_INT32,
	PHYSICAL_INT64,
	PHYSICAL_INT96,
	PHYSICAL_FLOAT,
	PHYSICAL_DOUBLE,
	PHYSICAL_BYTE_ARRAY,
	PHYSICAL_FIXED,
	PHYSICAL__N
};
enum converted {
	CONVERTED_NONE = -1,
	CONVERTED_UTF8,
	CONVERTED_DECIMAL = 5,
	CONVERTED_DATE,
	CONVERTED_TIME_MILLIS,
	CONVERTED_TIME_MICROS,
	CONVERTED_TIMESTAMP_MILLIS,
	CONVERTED_TIMESTAMP_MICROS,
	CONVERTED_UINT_8,
	CONVERTED_UINT_64 = 14
};
enum logical {
	LOGICAL_NONE,
	LOGICAL_STRING,
	LOGICAL_DECIMAL = 5,
	LOGICAL_DATE,
	LOGICAL_TIME,
	LOGICAL_TIMESTAMP,
	LOGICAL_INTEGER = 10,
	LOGICAL_UUID = 14
};
enum time_unit { UNIT_MILLIS = 1, UNIT_MICROS, UNIT_NANOS };
enum repetition {
	REPETITION_REQUIRED,
	REPETITION_OPTIONAL,
	REPETITION_REPEATED
};
enum page_type { PAGE_DATA, PAGE_INDEX, PAGE_DICTIONARY, PAGE_DATA_V2 };
enum encoding {
	ENCODING_PLAIN,
	ENCODING_PLAIN_DICTIONARY = 2,
	ENCODING_RLE,
	ENCODING_DELTA_BINARY_PACKED = 5,
	ENCODING_DELTA_LENGTH_BYTE_ARRAY,
	ENCODING_DELTA_BYTE_ARRAY,
	ENCODING_RLE_DICTIONARY,
	ENCODING_BYTE_STREAM_SPLIT
};
enum codec { CODEC_NONE, CODEC_SNAPPY, CODEC_GZIP, CODEC_ZSTD = 6 };

/* Holds any number of any column, including an unscaled decimal. */
typedef __int128 parquet_number;
typedef unsigned __int128 parquet_bits;

struct parquet_type {
	enum physical physical;
	size_t width; /* of a value in bytes; 0: BOOLEAN or BYTE_ARRAY */
};

/* Numbers are copied to and from pages as they are in memory. */
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
	       "Parquet is little-endian");

static inline void parquet_put_u32(struct value_buf *out, size_t n)
{
	const uint32_t bits = (uint32_t)n;

	memcpy(put_room(out, sizeof bits), &bits, sizeof bits);
}

static inline uint32_t parquet_get_u32(const uint8_t *at)
{
	uint32_t n;

	memcpy(&n, at, sizeof n);
	return n;
}

/* The lowest len bytes of n, with the highest byte first. */
static inline void parquet_put_big_endian(struct value_buf *out,
					  parquet_number n, size_t len)
{
	uint8_t *to = put_room(out, len);

	for (parquet_bits bits = (parquet_bits)n; len-- > 0; bits >>= 8)
		to[len] = (uint8_t)bits;
}

#endif
