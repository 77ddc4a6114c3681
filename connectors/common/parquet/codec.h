/* Compression of pages. Any thread. The process keeps a few zstd contexts, so
 * that hundreds of open files do not need one each. */
#ifndef CONNECTORS_COMMON_PARQUET_CODEC_H
#define CONNECTORS_COMMON_PARQUET_CODEC_H

#include "proto/value.h"

/* Appends plain to out as one zstd frame. */
void parquet_compress(struct bytes plain, struct value_buf *out);
/* Appends exactly len bytes to out. Fails with ERR_CORRUPT, or with ERR_FORMAT
 * if the codec is not supported. */
int parquet_decompress(uint32_t codec, struct bytes packed, size_t len,
		       struct value_buf *out, struct err *e);
/* Makes room for len more bytes, without the spare room of put_room. */
void parquet_reserve(struct value_buf *buf, size_t len);

#endif
