/* Compression of data in log entries. The format is one Zstandard frame that
 * states the size of its content. Pure; any thread. */
#ifndef PROTO_COMPRESSION_H
#define PROTO_COMPRESSION_H

#include "base/bytes.h"

/* Returns the frame, or NULL if it would save too little. Small inputs are not
 * even tried, so that they cost no time. */
struct blob *compression_pack(struct bytes plain);
/* The same with a frame that is about a fifth smaller, in five times the time.
 */
struct blob *compression_pack_tight(struct bytes plain);
/* Returns the size of the content, or 0 if this is no such frame. */
size_t compression_size(struct bytes frame);
/* Returns the content, which the caller frees, and sets *len. Returns NULL if
 * the frame is invalid or has more than len_max bytes. */
uint8_t *compression_unpack(struct bytes frame, size_t len_max, size_t *len);

#endif
