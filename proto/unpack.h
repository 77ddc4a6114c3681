/* Unpack: decodes a trusted message into an arena. Pure; any thread. */
#ifndef PROTO_UNPACK_H
#define PROTO_UNPACK_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/bytes.h"

/* NULL: it is malformed. Unlike codec_unpack, it has no limit on memory. */
void *unpack_into(struct arena *arena, const ProtobufCMessageDescriptor *type,
		  struct bytes packed);
/* Returns a deep copy of the message, in canonical form. */
void *unpack_copy(struct arena *arena, const ProtobufCMessage *message);

#endif
