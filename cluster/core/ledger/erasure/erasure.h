/*
 * Records which rows are erased (docs/internals/design/erasure.md). The state
 * has only keyed digests of their keys, in *tombstones*. An erasure outlasts
 * the ID of its table, and its sync.
 *
 *   erased ─a source inserts a new row with the key─▶ reused
 *
 * For example, entry 60 erases customer 7. The ledger stores a tombstone,
 * forgets the row's versions, and sends a delete to the targets. A sweep then
 * removes the row from the journals and the dead letters, and extends the purge
 * to its last entry. An update that was made before the delete arrived matches
 * the tombstone, and is not delivered. A later insert of key 7 is a new row.
 *
 * An erasure can also *keep* a row. Its changes are then delivered as usual,
 * and only its earlier versions are hidden, swept and purged.
 *
 * The functions here are deterministic, and accept any kv with a flushed state.
 */
#ifndef CLUSTER_CORE_LEDGER_ERASURE_ERASURE_H
#define CLUSTER_CORE_LEDGER_ERASURE_ERASURE_H

#include "base/arena.h"
#include "base/kv.h"
#include "cluster/core/definitions/catalog.h"
#include "proto/change.h"
#include "proto/erasure.pb-c.h"

enum {
	ERASURE_SALT_BYTES = 16,
	ERASURE_DIGEST_BYTES = 16,
	/* One command has at most this many rows and imported digests. */
	ERASURE_PAGE_ROWS = 1000,
	ERASURE_RECEIPT_BYTES = 64 << 10,
};

/* -- rows ------------------------------------------------------------------ */
/* Returns the last entry that erased rows, or 0 if nothing needs a check. */
uint64_t erasure_last_index(const struct kv *kv);
/* Returns false if the table has no erased row. */
bool erasure_affects(const struct kv *kv, uint32_t table_id);

/* Is this change of log entry `index` part of an erased row's history? That of
 * a new row which reuses the key is not. Only table_id and key must be set;
 * with its values, the row is also found if it was erased by another key.
 * The earlier versions of a kept row are hidden too, but only if c->op is set,
 * because its key is not erased. */
bool erasure_hides(const struct kv *kv, const struct change *c, uint64_t index);
/* Returns the row's erasure, or 0 if it has none or the key was reused. */
uint64_t erasure_id_of(const struct kv *kv, uint32_t table_id,
		       struct bytes key);
/* Does an erasure keep the row, and has it yet to verify all sides? */
bool erasure_is_open_for(const struct kv *kv, uint32_t table_id,
			 struct bytes key);
/* Was the row of c->key erased after entry `index`? */
bool erasure_follows(const struct kv *kv, const struct change *c,
		     uint64_t index);

/* Returns an erasure with rows that a verification found in the table after
 * entry `since`, or 0. Such rows count as differences, but are not listed. */
uint64_t erasure_unlisted(const struct kv *kv, uint32_t table_id,
			  uint64_t since);

/* Appends the command's deletes to out, in the form of Batch.changes. The
 * entry's outcome refers to them, so that it has no keys. */
void erasure_changes(const Synod__Command__Erasure *in, struct value_buf *out);

/* -- erasures: results live in the arena ----------------------------------- */
/* Returns NULL if there is no such erasure. */
Synod__Command__ErasureRecord *erasure_get(const struct kv *kv, uint64_t id,
					   struct arena *arena);
/* Returns the first erasure with a higher ID. */
Synod__Command__ErasureRecord *erasure_next(const struct kv *kv, uint64_t after,
					    struct arena *arena);
/* Erasure.receipt, lent by the kv; empty if there is none. */
struct bytes erasure_receipt(const struct kv *kv, uint64_t id);
/* Are Tidy entries needed to remove erased rows from the state? */
bool erasure_is_sweeping(const struct kv *kv);

/* Why a sweep has left an earlier version of a kept row in the state. */
enum erasure_obstacle {
	ERASURE_UNDELIVERED = 1,
	ERASURE_DEAD_LETTER = 2,
	ERASURE_OPEN_CONFLICT = 4,
};
/* Is the state known to have no earlier version of the erasure's kept rows? */
static inline bool erasure_is_settled(const Synod__Command__ErasureRecord *r)
{
	return !r->has_kept ||
	       (r->is_delivered && r->swept_index && !r->obstacles);
}
/* Can earlier versions of kept rows outlast the erasure's purge? */
static inline bool erasure_is_unfinished(const Synod__Command__ErasureRecord *r)
{
	return r->has_kept &&
	       !(erasure_is_settled(r) && (r->kept_index || r->is_idle));
}
/* Returns the next Erasure.reference, or NULL. *cursor starts as 0. */
Synod__Command__ErasureReference *erasure_next_reference(const struct kv *kv,
							 uint64_t id,
							 uint32_t *cursor,
							 struct arena *arena);

/* -- export, for Erasure.imports ------------------------------------------- */
/* The next scope with rows of erasure `id` (0: of any), with their digests in
 * memcmp order. Reused keys are left out. *cursor starts as 0. NULL: the end.
 */
Synod__Command__ErasureScope *erasure_export(const struct kv *kv, uint64_t id,
					     uint32_t *cursor,
					     struct arena *arena);
/* The same for kept rows. */
Synod__Command__ErasureScope *erasure_export_kept(const struct kv *kv,
						  uint64_t id, uint32_t *cursor,
						  struct arena *arena);
/* Are the scope's digests made from keys of this table? */
bool erasure_scope_is_of(const Synod__Command__ErasureScope *scope,
			 const struct catalog *catalog,
			 const Synod__Definition__Table *table);
/* The scope's salt must have ERASURE_SALT_BYTES. */
void erasure_digest(const Synod__Command__ErasureScope *scope, struct bytes key,
		    uint8_t out[ERASURE_DIGEST_BYTES]);

#endif
