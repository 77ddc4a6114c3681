/* Key set: how the keys of a key index (key_index.h) are stored. Keys that end
 * in an integer and differ only in its lowest bits share a record with a
 * bitmap, so a sequence costs one write for 64 rows. Any other key has its own
 * record.
 *
 * Pure; readers take any kv. */
#ifndef CLUSTER_CORE_DELIVERY_KEY_SET_H
#define CLUSTER_CORE_DELIVERY_KEY_SET_H

#include "cluster/core/delivery/key_index.h"

enum { KEY_SET_BITMAP_BYTES = 16, KEY_SET_CACHED_RECORDS = 4 };

struct key_set_record {
	struct value_buf base; /* its key, without the bits that vary */
	uint8_t bitmap[KEY_SET_BITMAP_BYTES];
	bool is_shared, is_stored, is_dirty;
};

/* Keys that are known to be in their sets, so that most updates need no lookup.
 * It outlives an entry, and must see every removal from a current generation.
 * The caller frees it, also when the state is replaced. */
struct key_set_cache *key_set_cache_new(void);

/* Recently used records, so that interleaved runs of inserts and deletes each
 * write theirs once. Zero it, use it, key_set_flush. */
struct key_set_cursor {
	struct key_set_record records[KEY_SET_CACHED_RECORDS];
	size_t n_evicted;
	struct key_set_cache *cache; /* may be NULL if keys are only added */
};

/* Adds a key to the current generation or removes it, and adjusts the counts of
 * x. False: nothing has changed. */
bool key_set_change(const struct kv *kv, struct key_index *x,
		    struct key_set_cursor *c, struct bytes key, bool is_member);
/* Before x is stored or its generation changes. Empties the cursor. */
void key_set_flush(const struct kv *kv, struct key_index *x,
		   struct key_set_cursor *c);
bool key_set_has(const struct kv *kv, const struct key_index *x,
		 struct bytes key);

/* Makes a walk cover this generation and the later ones. */
void key_set_seek(struct key_index_walk *w, uint64_t generation);
/* Passes the keys of the next record to take. Returns how many; 0: the end. */
size_t key_set_next(const struct kv *kv, struct key_index_walk *w,
		    void (*take)(void *ctx, struct bytes key), void *ctx);
/* Deletes one record of a generation before bound. Returns its size, or 0. */
uint64_t key_set_purge(const struct kv *kv, uint32_t table_id, uint64_t bound);
/* An estimate of what a record takes in the store. */
uint64_t key_set_record_bytes(struct bytes name, struct bytes value);

#endif
