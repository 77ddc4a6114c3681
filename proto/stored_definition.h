/* The form of a definition in the log, in the state and in support bundles: the
 * packed message, or from LEVEL_COMPRESSION a Zstandard frame that contains it.
 * Only a message above LIMIT_DEFINITION_BYTES is compressed. No message begins
 * like a frame, whose first byte would make `scripts` a number.
 *
 * Pure; any thread. */
#ifndef PROTO_STORED_DEFINITION_H
#define PROTO_STORED_DEFINITION_H

#include "base/arena.h"
#include "base/bytes.h"
#include "base/err.h"
#include "proto/definition_types.h"

/* Returns the stored form, whatever its size. The caller owns the blob. */
struct blob *stored_definition_pack(const Synod__Definition__Definition *d);
/* Can a cluster at this level store it? 0 or ERR_LIMIT. */
int stored_definition_check(const Synod__Definition__Definition *d,
			    uint32_t level, struct err *e);

bool stored_definition_is_compressed(struct bytes stored);
/* The limit for the size of this stored form. */
size_t stored_definition_bytes_max(struct bytes stored);
/* Returns NULL and ERR_CORRUPT if this is no definition, or if it needs too
 * much memory. Free it with synod__definition__definition__free_unpacked. */
Synod__Definition__Definition *stored_definition_unpack(struct bytes stored,
							struct err *e);

/* The same for a definition that was accepted before. An arena needs less
 * memory and time for a large one. */
Synod__Definition__Definition *stored_definition_load(struct bytes stored,
						      struct arena *arena);

#endif
