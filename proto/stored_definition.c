#include "proto/stored_definition.h"

#include <stdlib.h>

#include "base/advice.h"
#include "proto/codec.h"
#include "proto/compression.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/unpack.h"

#define ADVICE_SHRINK                                               \
	"; remove tables, columns or scripts that are not needed, " \
	"or move some syncs to another cluster"

struct blob *stored_definition_pack(const Synod__Definition__Definition *d)
{
	struct blob *packed =
		blob_new(synod__definition__definition__get_packed_size(d));

	synod__definition__definition__pack(d, packed->data);
	struct blob *frame =
		packed->len > LIMIT_DEFINITION_BYTES
			? compression_pack_tight(blob_bytes(packed))
			: NULL;

	if (!frame)
		return packed;
	blob_unref(packed);
	return frame;
}

int stored_definition_check(const Synod__Definition__Definition *d,
			    uint32_t level, struct err *e)
{
	const size_t len = synod__definition__definition__get_packed_size(d);

	if (len <= LIMIT_DEFINITION_BYTES)
		return 0;
	if (level < LEVEL_COMPRESSION)
		return err_set(
			e, ERR_LIMIT,
			"the definition has %zu bytes, and the limit is %zu until all nodes are upgraded; "
			"finish the upgrade, or remove tables or scripts that are not needed",
			len, LIMIT_DEFINITION_BYTES);
	if (len > LIMIT_COMPILED_BYTES)
		return err_set(e, ERR_LIMIT,
			       "the compiled definition has %zu bytes, "
			       "and the limit is %zu" ADVICE_SHRINK,
			       len, LIMIT_COMPILED_BYTES);
	struct blob *stored = stored_definition_pack(d);
	const size_t stored_len = stored->len;
	const size_t max = stored_definition_bytes_max(blob_bytes(stored));

	blob_unref(stored);
	if (stored_len > max)
		return err_set(
			e, ERR_LIMIT,
			"the compiled definition has %zu bytes after compression, "
			"and the limit is %zu" ADVICE_SHRINK,
			stored_len, max);
	return 0;
}

bool stored_definition_is_compressed(struct bytes stored)
{
	return compression_size(stored) > 0;
}

size_t stored_definition_bytes_max(struct bytes stored)
{
	return stored_definition_is_compressed(stored)
		       ? LIMIT_COMPILED_STORED_BYTES
		       : LIMIT_DEFINITION_BYTES;
}

Synod__Definition__Definition *stored_definition_unpack(struct bytes stored,
							struct err *e)
{
	const ProtobufCMessageDescriptor *type =
		&synod__definition__definition__descriptor;
	size_t len = 0;

	if (!stored_definition_is_compressed(stored))
		return (void *)codec_unpack(type, stored, e);
	uint8_t *packed =
		compression_unpack(stored, LIMIT_COMPILED_BYTES, &len);

	if (!packed) {
		err_set(e, ERR_CORRUPT,
			"the definition cannot be decompressed" ADVICE_BUG);
		return NULL;
	}
	ProtobufCMessage *d =
		codec_unpack_up_to(type, (struct bytes){packed, len},
				   LIMIT_COMPILED_UNPACK_BYTES, e);

	free(packed);
	return (void *)d;
}

Synod__Definition__Definition *stored_definition_load(struct bytes stored,
						      struct arena *arena)
{
	size_t len = 0;
	uint8_t *packed =
		compression_unpack(stored, LIMIT_COMPILED_BYTES, &len);
	Synod__Definition__Definition *d =
		unpack_into(arena, &synod__definition__definition__descriptor,
			    packed ? (struct bytes){packed, len} : stored);

	free(packed);
	return d;
}
