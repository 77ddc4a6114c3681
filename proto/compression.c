#include "proto/compression.h"

#include <stdlib.h>

#include "base/check.h"

#include <zstd.h>
#include <zstd_errors.h>

enum {
	PLAIN_BYTES_MIN = 1024,
	SAVING_DIVISOR = 8, /* at least this part must be saved */
	/* It leaves out entropy coding, which costs a backlog more than it
	 * saves on a fast disk. */
	FASTEST_LEVEL = -1,
	ENTROPY_LEVEL = 1,
	TIGHT_LEVEL = 7,
};

static struct blob *pack_at_level(struct bytes plain, int level)
{
	if (plain.len < PLAIN_BYTES_MIN)
		return NULL;
	struct blob *frame = blob_new(plain.len - plain.len / SAVING_DIVISOR);
	const size_t len = ZSTD_compress(frame->data, frame->len, plain.data,
					 plain.len, level);

	if (ZSTD_isError(len)) {
		blob_unref(frame);
		return NULL;
	}
	frame->len = len;
	return frame;
}

/* Only entropy coding shrinks text without repeats, such as hashes. */
struct blob *compression_pack(struct bytes plain)
{
	struct blob *packed = pack_at_level(plain, FASTEST_LEVEL);

	return packed ? packed : pack_at_level(plain, ENTROPY_LEVEL);
}

struct blob *compression_pack_tight(struct bytes plain)
{
	return pack_at_level(plain, TIGHT_LEVEL);
}

size_t compression_size(struct bytes frame)
{
	const unsigned long long size =
		ZSTD_getFrameContentSize(frame.data, frame.len);

	return size <= UINT32_MAX ? (size_t)size : 0;
}

uint8_t *compression_unpack(struct bytes frame, size_t len_max, size_t *len)
{
	const size_t size = compression_size(frame);

	if (size == 0 || size > len_max)
		return NULL;
	uint8_t *plain = mem_alloc(size);
	const size_t got = ZSTD_decompress(plain, size, frame.data, frame.len);

	/* All nodes must judge a frame alike, whatever memory they have. */
	CHECK(ZSTD_getErrorCode(got) != ZSTD_error_memory_allocation);
	if (got != size) {
		free(plain);
		return NULL;
	}
	*len = size;
	return plain;
}
