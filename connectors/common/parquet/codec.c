#include "connectors/common/parquet/codec.h"

#include <dlfcn.h>
#include <pthread.h>

#include "base/check.h"
#include "base/dynlib.h"
#include "connectors/common/parquet/format.h"

#define ZLIB_CONST
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

enum { COMPRESSION_LEVEL = 1, CONTEXTS_MAX = 4 };

/* Contexts that no thread is using. */
static _Atomic(void *) compressors[CONTEXTS_MAX], decompressors[CONTEXTS_MAX];

static void *take_context(_Atomic(void *) *pool)
{
	void *ctx = NULL;

	for (size_t i = 0; i < CONTEXTS_MAX && !ctx; i++)
		ctx = atomic_exchange(&pool[i], NULL);
	return ctx;
}

/* Returns a context for which the pool has no room, or NULL. */
static void *give_context(_Atomic(void *) *pool, void *ctx)
{
	for (size_t i = 0; i < CONTEXTS_MAX && ctx; i++)
		ctx = atomic_exchange(&pool[i], ctx);
	return ctx;
}

void parquet_reserve(struct value_buf *buf, size_t len)
{
	if (buf->cap - buf->len > len)
		return;
	buf->cap = buf->len + len + 1;
	buf->data = mem_grow(buf->data, buf->cap);
}

void parquet_compress(struct bytes plain, struct value_buf *out)
{
	const size_t cap = ZSTD_compressBound(plain.len);
	ZSTD_CCtx *ctx = take_context(compressors);

	if (!ctx)
		ctx = ZSTD_createCCtx();
	CHECK(ctx);
	parquet_reserve(out, cap);
	const size_t len =
		ZSTD_compressCCtx(ctx, out->data + out->len, cap, plain.data,
				  plain.len, COMPRESSION_LEVEL);

	CHECK(!ZSTD_isError(len));
	out->len += len;
	ZSTD_freeCCtx(give_context(compressors, ctx));
}

static bool expand_none(struct bytes packed, uint8_t *dst, size_t len)
{
	memcpy(dst, packed.data, len);
	return packed.len == len;
}

static bool expand_zstd(struct bytes packed, uint8_t *dst, size_t len)
{
	ZSTD_DCtx *ctx = take_context(decompressors);

	if (!ctx)
		ctx = ZSTD_createDCtx();
	CHECK(ctx);
	const size_t got =
		ZSTD_decompressDCtx(ctx, dst, len, packed.data, packed.len);

	ZSTD_freeDCtx(give_context(decompressors, ctx));
	return got == len;
}

/* A page may consist of several gzip members. */
static bool expand_gzip(struct bytes packed, uint8_t *dst, size_t len)
{
	enum { ANY_HEADER = 32 };
	z_stream z = {.next_in = packed.data, .avail_in = (uInt)packed.len};
	int rc;

	z.next_out = dst;
	z.avail_out = (uInt)len;
	CHECK(inflateInit2(&z, MAX_WBITS + ANY_HEADER) == Z_OK);
	do
		rc = inflate(&z, Z_FINISH);
	while (rc == Z_STREAM_END && z.avail_out && inflateReset(&z) == Z_OK);
	inflateEnd(&z);
	return rc == Z_STREAM_END && z.avail_out == 0;
}

/* Snappy is loaded at first use; base/dynlib.h has the reason. */
static __typeof__(snappy_uncompress) *uncompress_snappy;

static void find_snappy(void)
{
	void *library = dynlib_open("libsnappy.so.1");
	const void *symbol =
		library ? dlsym(library, "snappy_uncompress") : NULL;

	memcpy((void *)&uncompress_snappy, (const void *)&symbol,
	       sizeof symbol);
}

static bool has_snappy(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	CHECK(pthread_once(&once, find_snappy) == 0);
	return uncompress_snappy != NULL;
}

static bool expand_snappy(struct bytes packed, uint8_t *dst, size_t len)
{
	size_t got = len;

	return uncompress_snappy((const char *)packed.data, packed.len,
				 (char *)dst, &got) == SNAPPY_OK &&
	       got == len;
}

/* ratio_max is the most that the format can achieve. It keeps a false length
 * from allocating much memory. */
static const struct {
	const char *name;
	bool (*expand)(struct bytes packed, uint8_t *dst, size_t len);
	size_t ratio_max;
} page_codecs[] = {
	{"UNCOMPRESSED", expand_none, 1},
	{"SNAPPY", expand_snappy, 22},
	{"GZIP", expand_gzip, 1032},
	{"LZO", NULL, 0},
	{"BROTLI", NULL, 0},
	{"LZ4", NULL, 0},
	{"ZSTD", expand_zstd, 32768},
	{"LZ4_RAW", NULL, 0},
};

int parquet_decompress(uint32_t codec, struct bytes packed, size_t len,
		       struct value_buf *out, struct err *e)
{
	if (codec >= sizeof page_codecs / sizeof *page_codecs)
		return err_set(e, ERR_FORMAT,
			       "Parquet compression codec %u is unknown; "
			       "rewrite the file with zstd, snappy or gzip",
			       codec);
	if (!page_codecs[codec].expand)
		return err_set(e, ERR_FORMAT,
			       "Parquet compression codec %s is not supported; "
			       "rewrite the file with zstd, snappy or gzip",
			       page_codecs[codec].name);
	if (codec == CODEC_SNAPPY && !has_snappy())
		return err_set(
			e, ERR_FORMAT,
			"Parquet compression codec SNAPPY needs libsnappy.so.1; "
			"install libsnappy1v5 and restart the node");
	if (len <= packed.len * page_codecs[codec].ratio_max) {
		parquet_reserve(out, len);
		if (len == 0 || page_codecs[codec].expand(
					packed, out->data + out->len, len)) {
			out->len += len;
			return 0;
		}
	}
	return err_set(e, ERR_CORRUPT,
		       "a Parquet page with codec %s cannot be decompressed",
		       page_codecs[codec].name);
}
