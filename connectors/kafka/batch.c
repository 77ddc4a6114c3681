#define ZLIB_CONST
#include "connectors/kafka/batch.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/dynlib.h"
#include "base/log.h"
#include "connectors/kafka/protocol.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

/* Offsets in the header of a batch. */
enum {
	AT_LENGTH = 8,
	AT_LEADER_EPOCH = 12,
	AT_MAGIC = 16,
	AT_CRC = 17,
	AT_ATTRIBUTES = 21,
	AT_LAST_OFFSET = 23,
	AT_FIRST_TIME = 27,
	AT_MAX_TIME = 35,
	AT_PRODUCER_ID = 43,
	AT_EPOCH = 51,
	AT_SEQUENCE = 53,
	AT_COUNT = 57,
	HEADER_BYTES = 61
};

enum {
	MAGIC = 2,
	TRANSACTIONAL = 0x10,
	/* The most that the lengths and deltas of a record, and the two
	 * lengths of each of its headers, can take. */
	RECORD_OVERHEAD = 36,
	RECORD_HEADER_OVERHEAD = 10,
	GZIP_WINDOW_BITS = 15 + 16,
	GZIP_MEMORY_LEVEL = 8,
};

/* -- CRC-32C, eight bytes at a time ---------------------------------------- */
static uint32_t crc_tables[8][256];

static void fill_crc_tables(void)
{
	for (size_t t = 0; t < 8; t++)
		for (uint32_t byte = 0; byte < 256; byte++) {
			uint32_t crc = t ? crc_tables[t - 1][byte] : byte;

			for (int bit = 0; bit < 8; bit++)
				crc = crc >> 1 ^ (crc & 1 ? 0x82f63b78 : 0);
			crc_tables[t][byte] = crc;
		}
}

#ifdef __x86_64__
__attribute__((target("sse4.2"))) static uint32_t
crc_of_blocks(uint64_t crc, const uint8_t *at, size_t n_blocks)
{
	for (uint64_t block; n_blocks; n_blocks--, at += sizeof block) {
		memcpy(&block, at, sizeof block);
		crc = __builtin_ia32_crc32di(crc, block);
	}
	return (uint32_t)crc;
}
#endif

static uint32_t crc32c(const uint8_t *at, size_t len)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	uint32_t crc = UINT32_MAX;

	CHECK(pthread_once(&once, fill_crc_tables) == 0);
#ifdef __x86_64__
	/* The last block uses the tables, so that every machine tests them. */
	if (len >= 8 && __builtin_cpu_supports("sse4.2")) {
		const size_t n_blocks = len / 8 - 1;

		crc = crc_of_blocks(crc, at, n_blocks);
		at += n_blocks * 8;
		len -= n_blocks * 8;
	}
#endif
	for (; len >= 8; len -= 8, at += 8)
		crc = crc_tables[7][(crc & 0xff) ^ at[0]] ^
		      crc_tables[6][(crc >> 8 & 0xff) ^ at[1]] ^
		      crc_tables[5][(crc >> 16 & 0xff) ^ at[2]] ^
		      crc_tables[4][crc >> 24 ^ at[3]] ^ crc_tables[3][at[4]] ^
		      crc_tables[2][at[5]] ^ crc_tables[1][at[6]] ^
		      crc_tables[0][at[7]];
	for (; len; len--, at++)
		crc = crc >> 8 ^ crc_tables[0][(crc & 0xff) ^ *at];
	return ~crc;
}

/* -- records --------------------------------------------------------------- */
size_t kafka_message_bytes(const struct event_message *m)
{
	size_t n = HEADER_BYTES + RECORD_OVERHEAD + m->key.len + m->value.len;

	for (size_t i = 0; i < m->n_headers; i++)
		n += RECORD_HEADER_OVERHEAD + strlen(m->headers[i].name) +
		     m->headers[i].value.len;
	return n;
}

static int64_t zigzag_bytes(int64_t n)
{
	const uint64_t bits = (uint64_t)(n < 0 ? ~n : n) << 1;

	return (70 - __builtin_clzll(bits | 1)) / 7;
}

static int64_t field_bytes(struct bytes field)
{
	return zigzag_bytes((int64_t)field.len) + (int64_t)field.len;
}

static void put_field(struct value_buf *buf, struct bytes field)
{
	value_buf_zigzag(buf, field.data ? (int64_t)field.len : -1);
	value_buf_put(buf, field.data, field.len);
}

void kafka_batch_add(struct kafka_batch *b, const struct event_message *m,
		     int64_t time_ms)
{
	static const uint8_t zeros[HEADER_BYTES];
	struct value_buf *buf = &b->data;

	if (b->n_records == 0) {
		value_buf_put(buf, zeros, HEADER_BYTES);
		b->first_ms = b->max_ms = time_ms;
	}
	int64_t len = 1 + zigzag_bytes(time_ms - b->first_ms) +
		      zigzag_bytes(b->n_records) + field_bytes(m->key) +
		      field_bytes(m->value) +
		      zigzag_bytes((int64_t)m->n_headers);

	for (size_t i = 0; i < m->n_headers; i++)
		len += field_bytes(bytes_of_text(m->headers[i].name)) +
		       field_bytes(m->headers[i].value);
	value_buf_zigzag(buf, len);
	value_buf_put(buf, zeros, 1); /* attributes */
	value_buf_zigzag(buf, time_ms - b->first_ms);
	value_buf_zigzag(buf, b->n_records++);
	put_field(buf, m->key);
	put_field(buf, m->value);
	value_buf_zigzag(buf, (int64_t)m->n_headers);
	for (size_t i = 0; i < m->n_headers; i++) {
		put_field(buf, bytes_of_text(m->headers[i].name));
		put_field(buf, m->headers[i].value);
	}
	if (time_ms > b->max_ms)
		b->max_ms = time_ms;
}

/* -- compression: each codec returns the length, or 0 if it failed --------- */
static size_t compress_gzip(struct bytes src, uint8_t *dst, size_t cap)
{
	z_stream z = {.next_in = src.data, .avail_in = (uInt)src.len};

	z.next_out = dst;
	z.avail_out = (uInt)cap;
	CHECK(deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED,
			   GZIP_WINDOW_BITS, GZIP_MEMORY_LEVEL,
			   Z_DEFAULT_STRATEGY) == Z_OK);
	const int rc = deflate(&z, Z_FINISH);

	deflateEnd(&z);
	return rc == Z_STREAM_END ? z.total_out : 0;
}

/* Loaded at first use: Snappy brings in the system's libstdc++, which would
 * keep a DuckDB library that needs a newer one from loading. */
static __typeof__(snappy_compress) *snappy;

static void load_snappy(void)
{
	void *library = dynlib_open("libsnappy.so.1");
	const void *symbol = library ? dlsym(library, "snappy_compress") : NULL;

	memcpy((void *)&snappy, (const void *)&symbol, sizeof symbol);
	if (!snappy)
		log_event(LOG_WARN, "snappy_missing",
			  "next=\"install libsnappy1v5; until a restart, "
			  "messages are not compressed\"");
}

static size_t compress_snappy(struct bytes src, uint8_t *dst, size_t cap)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	CHECK(pthread_once(&once, load_snappy) == 0);
	return snappy && snappy((const char *)src.data, src.len, (char *)dst,
				&cap) == SNAPPY_OK
		       ? cap
		       : 0;
}

/* Kafka cannot read blocks that depend on each other. */
static size_t compress_lz4(struct bytes src, uint8_t *dst, size_t cap)
{
	const LZ4F_preferences_t how = {.frameInfo.blockMode =
						LZ4F_blockIndependent};
	const size_t len =
		LZ4F_compressFrame(dst, cap, src.data, src.len, &how);

	return LZ4F_isError(len) ? 0 : len;
}

static size_t compress_zstd(struct bytes src, uint8_t *dst, size_t cap)
{
	const size_t len =
		ZSTD_compress(dst, cap, src.data, src.len, ZSTD_CLEVEL_DEFAULT);

	return ZSTD_isError(len) ? 0 : len;
}

static bool compress_records(struct value_buf *data, enum kafka_codec codec)
{
	static size_t (*const codecs[KAFKA_CODEC__N])(struct bytes, uint8_t *,
						      size_t) = {
		[KAFKA_GZIP] = compress_gzip,
		[KAFKA_SNAPPY] = compress_snappy,
		[KAFKA_LZ4] = compress_lz4,
		[KAFKA_ZSTD] = compress_zstd};
	const struct bytes records = {data->data + HEADER_BYTES,
				      data->len - HEADER_BYTES};
	/* Snappy has the worst case of the four. */
	const size_t cap = 32 + records.len + records.len / 6;
	uint8_t *compressed = mem_alloc(cap);
	const size_t len = codecs[codec](records, compressed, cap);
	const bool is_smaller = len && len < records.len;

	if (is_smaller) {
		data->len = HEADER_BYTES;
		value_buf_put(data, compressed, len);
	}
	free(compressed);
	return is_smaller;
}

void kafka_batch_finish(struct kafka_batch *b, const struct kafka_identity *id,
			int32_t sequence, enum kafka_codec codec)
{
	CHECK(b->n_records > 0);
	if (codec != KAFKA_UNCOMPRESSED && !compress_records(&b->data, codec))
		codec = KAFKA_UNCOMPRESSED;
	uint8_t *h = b->data.data;

	kafka_set_int(h + AT_LENGTH, KAFKA_INT32,
		      (int64_t)b->data.len - AT_LEADER_EPOCH);
	kafka_set_int(h + AT_LEADER_EPOCH, KAFKA_INT32, -1);
	h[AT_MAGIC] = MAGIC;
	kafka_set_int(h + AT_ATTRIBUTES, KAFKA_INT16,
		      codec | (id->is_transactional ? TRANSACTIONAL : 0));
	kafka_set_int(h + AT_LAST_OFFSET, KAFKA_INT32, b->n_records - 1);
	kafka_set_int(h + AT_FIRST_TIME, KAFKA_INT64, b->first_ms);
	kafka_set_int(h + AT_MAX_TIME, KAFKA_INT64, b->max_ms);
	kafka_set_int(h + AT_PRODUCER_ID, KAFKA_INT64, id->producer_id);
	kafka_set_int(h + AT_EPOCH, KAFKA_INT16, id->epoch);
	kafka_set_int(h + AT_SEQUENCE, KAFKA_INT32, sequence);
	kafka_set_int(h + AT_COUNT, KAFKA_INT32, b->n_records);
	kafka_set_int(h + AT_CRC, KAFKA_INT32,
		      crc32c(h + AT_ATTRIBUTES, b->data.len - AT_ATTRIBUTES));
}

size_t kafka_compressed_bytes(const struct event_message *m,
			      enum kafka_codec codec)
{
	struct kafka_batch b = {0};

	kafka_batch_add(&b, m, 0);
	kafka_batch_finish(&b, &(struct kafka_identity){0}, 0, codec);
	const size_t n = b.data.len;

	value_buf_free(&b.data);
	return n;
}
