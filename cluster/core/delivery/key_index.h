/* Key index: the keys of a table whose target cannot be read back, so that a
 * resynchronization can find its deletes (docs/internals/design/key-index.md).
 * It may list a key that is gone, which costs a repeated delete. A complete
 * index never lacks one.
 *
 *   NONE ─new table, REBUILD─▶ BUILDING ─load, scan, TRUNCATE─▶ COMPLETE
 *   any ─DROP─▶ DROPPED ─REBUILD─▶ BUILDING        any ─DISABLE─▶ NONE
 *
 * Level 5. Pure; readers take any kv. */
#ifndef CLUSTER_CORE_DELIVERY_KEY_INDEX_H
#define CLUSTER_CORE_DELIVERY_KEY_INDEX_H

#include "cluster/core/ledger/ledger.h"

struct control_turn;

/* One entry removes at most so many records that are no longer needed. */
enum { KEY_INDEX_STEP_RECORDS = 4096 };

enum key_index_state {
	KEY_INDEX_NONE,
	KEY_INDEX_BUILDING,
	KEY_INDEX_COMPLETE,
	KEY_INDEX_DROPPED,
	KEY_INDEX__N
};

struct key_index {
	uint32_t table_id;
	enum key_index_state state;
	uint64_t version; /* the entry that last set the state or the cursor */
	uint64_t generation; /* the entry that last emptied it */
	uint64_t covered; /* it saw every key go that went after this entry */
	uint64_t n_keys;
	uint64_t bytes;          /* an estimate, including removed keys */
	uint64_t node_id, quota; /* DROPPED: as in the command */
	struct bytes cursor;     /* BUILDING: of the key scan; lent by the kv */
};

/* -- readers --------------------------------------------------------------- */
struct key_index key_index_of(const struct kv *kv, uint32_t table_id);
/* The index of the next table after x->table_id that has one. */
bool key_index_next(const struct kv *kv, struct key_index *x);
bool key_index_has(const struct kv *kv, const struct key_index *x,
		   struct bytes key);
/* Are there records for key_index_tidy to remove? */
bool key_index_has_garbage(const struct kv *kv);

/* A walk over the keys that may span several reads of the state. Set the first
 * two fields, and zero the others. It must start again if the state's keys are
 * hashed meanwhile (key_hasher.h). */
struct key_index_walk {
	uint32_t table_id;
	/* Not 0: it also gives the keys that were removed after this entry,
	 * some of them repeatedly. */
	uint64_t since;
	uint8_t at[LIMIT_KEY_BYTES];
	size_t len;
	bool is_in_removals;
};
/* Passes about max keys to take. False: those were the last. */
bool key_index_walk(const struct kv *kv, struct key_index_walk *w, size_t max,
		    void (*take)(void *ctx, struct bytes key), void *ctx);

/* -- the state machine ----------------------------------------------------- */
/* For a batch that the ledger has accepted. */
void key_index_take_batch(struct control_turn *t,
			  const Synod__Command__Batch *in);
void key_index_take(struct control_turn *t, const Synod__Command__KeyIndex *in);
/* Removes an erased row's key from the current generation. */
void key_index_erase(struct control_turn *t, uint32_t table_id,
		     struct bytes key);
/* Removes the erased keys from the list of those that an entry removed. */
void key_index_erase_removals(const struct kv *kv, uint32_t table_id,
			      uint64_t index);
/* This entry has put another definition in force. */
void key_index_follow(struct control_turn *t);
/* After a restore of the cluster, targets may have keys that no index lists. */
void key_index_take_over(struct control_turn *t);
/* Removes some records that no target needs, and sets control.has_left_keys. */
void key_index_tidy(struct control_turn *t);

#endif
