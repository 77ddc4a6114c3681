#include "proto/unpack.h"

static void *allocate(void *arena, size_t size)
{
	return arena_alloc(arena, size);
}

static void keep_allocated(void *arena, void *p)
{
}

void *unpack_into(struct arena *arena, const ProtobufCMessageDescriptor *type,
		  struct bytes packed)
{
	ProtobufCAllocator allocator = {allocate, keep_allocated, arena};

	return protobuf_c_message_unpack(type, &allocator, packed.len,
					 packed.data);
}
