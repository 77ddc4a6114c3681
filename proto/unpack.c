#include "proto/unpack.h"

#include "base/check.h"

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

void *unpack_copy(struct arena *arena, const ProtobufCMessage *message)
{
	struct blob *packed =
		blob_new(protobuf_c_message_get_packed_size(message));

	protobuf_c_message_pack(message, packed->data);
	void *copy =
		unpack_into(arena, message->descriptor, blob_bytes(packed));

	blob_unref(packed);
	CHECK(copy);
	return copy;
}
