/* The keys under KEY_DELIVERY, of key indexes, backlogs and sync holds. Their
 * values are described in docs/internals/format-state.md. Pure. */
#ifndef CLUSTER_CORE_DELIVERY_DELIVERY_KEY_H
#define CLUSTER_CORE_DELIVERY_DELIVERY_KEY_H

#include "cluster/core/control/key.h"

enum delivery_record {
	DELIVERY_INDEX = 'i',    /* table, 0 */
	DELIVERY_REMOVAL = 'r',  /* table, entry */
	DELIVERY_GARBAGE = 'g',  /* table, 0 */
	DELIVERY_OFFSET = 'o',   /* 0, entry */
	DELIVERY_BACKLOG = 'b',  /* apply task, 0 */
	DELIVERY_SKIP = 's',     /* table, connection */
	DELIVERY_ACTIVITY = 'a', /* table, 0 */
	DELIVERY_PATCH = 'f',    /* table, connection */
	DELIVERY_PAGES = 'p',    /* apply task, 0 */
	DELIVERY_QUEUE = 'w',    /* apply task, entry, and more */
	/* Those of sync_hold.h. */
	DELIVERY_SYNC_HOLD = 'h',   /* sync, 0 */
	DELIVERY_OPEN_SOURCE = 't', /* connection, 0 */
};

struct delivery_key {
	enum delivery_record record;
	uint32_t id;
	uint64_t number;
};

static inline struct key delivery_key(enum delivery_record record, uint32_t id,
				      uint64_t number)
{
	struct key k = {{KEY_DELIVERY, (uint8_t)record}, 2};

	key_u32(&k, id);
	key_u64(&k, number);
	return k;
}

/* Moves *at to the next record of its kind. */
static inline bool delivery_key_next(const struct kv *kv,
				     struct delivery_key *at,
				     struct bytes *value)
{
	struct key k = delivery_key(at->record, at->id, at->number);

	if (!key_seek(kv, &k, true, k.len, value) || k.data[1] != at->record)
		return false;
	at->id = key_get_u32(key_bytes(&k), 2);
	at->number = get_u64_be(k.data + 6);
	return true;
}

static inline void delivery_key_del(const struct kv *kv, struct delivery_key at)
{
	key_del(kv, delivery_key(at.record, at.id, at.number));
}

/* Of a record whose value is one number; 0: there is none. */
static inline uint64_t delivery_key_get(const struct kv *kv, struct key k)
{
	struct bytes v;

	return key_get(kv, k, &v) ? get_u64(v.data) : 0;
}

static inline void delivery_key_put(const struct kv *kv, struct key k,
				    uint64_t number)
{
	uint8_t v[sizeof number];

	put_u64(v, number);
	key_put(kv, k, (struct bytes){v, sizeof v});
}

#endif
