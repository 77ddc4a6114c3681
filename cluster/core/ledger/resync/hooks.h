/* The rest of the ledger calls these hooks while it processes a change. Most
 * take the ledger's private types, so they cannot be part of resync.h. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_HOOKS_H
#define CLUSTER_CORE_LEDGER_RESYNC_HOOKS_H

#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/gap/rewound.h"
#include "cluster/core/ledger/resync/gap/stale.h"
#include "cluster/core/ledger/resync/gap/uncaptured.h"
#include "cluster/core/ledger/resync/gap/undelivered.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/resync/takeover/provenance.h"
#include "cluster/core/ledger/resync/verify/record.h"

/* -- drift/cascade.c ------------------------------------------------------- */
/* Notes a change that a side has captured. */
void cascade_note_change(struct ledger_turn *t, const struct ledger_claim *c);
/* Notes that the row's winning version is sent to these sides. */
void cascade_note_delivery(struct ledger_turn *t, const struct ledger_row *r,
			   connection_set mask, bool is_read);
/* Notes that a row leaves only these sides, which may keep its children. */
void cascade_note_departure(struct ledger_turn *t, connection_set mask);
/* Notes that a row of the turn's table is sent out of order. */
void cascade_note_reorder(struct ledger_turn *t);
/* Notes that a dead letter is replayed. While it waited, a cascade may have
 * removed its row at the source, and may already have been reviewed. */
void cascade_note_replay(struct ledger_turn *t);
/* Notes that the connection has lost its replication position. */
void cascade_note_gap(const struct ledger_world *w, uint32_t connection_id);
/* Returns true if a concurrent delete can have cascaded to the connection's
 * version of a row that was logged at this index. */
bool cascade_may_have_deleted(const struct ledger_turn *t,
			      uint32_t connection_id, uint64_t index);
/* Deletes the records of removed tables and tasks. */
void cascade_forget(const struct ledger_world *w);

/* -- drift/replica.c ------------------------------------------------------- */
/* Requests a comparison of the replicas that keep rows of an accepted batch's
 * altered_ids. A bidirectional table with references is verified instead. */
void resync_replica_take_altered(const struct ledger_world *w,
				 const Synod__Command__Batch *in);

/* -- gap/difference_queue.c ------------------------------------------------ */
/* Resolves the differences that waited for this echo of the task. */
void difference_settle(struct ledger_turn *t, uint32_t task_id, uint64_t seen);
/* Resolves the rows that the echoed transaction overwrote. Call it before the
 * echo counts, because those rows were written without that transaction. */
void difference_settle_overwritten(struct ledger_turn *t, uint32_t task_id,
				   uint64_t applied);
/* Marks the connection's waiting reports of overwritten rows after it has lost
 * its position, so that they are journaled when they are resolved. */
void difference_note_gap(struct ledger_turn *t, uint32_t connection_id);
/* A capture that lags delivers changes from before a waiting report's read.
 * Advances the report's read index past such a change, so that the report can
 * still reveal uncaptured increments. Call it before the change is resolved. */
void difference_note_change(struct ledger_turn *t, const struct ledger_row *r,
			    const struct ledger_claim *c);
void difference_forget(struct ledger *l, const struct kv *kv, uint32_t task_id);
void difference_images(struct bytes record, image_visit visit, void *ctx);

/* -- gap/failover.c -------------------------------------------------------- */
/* Takes a change of a TXN_LOST transaction. */
void failover_take_lost(struct ledger_turn *t, uint32_t source_id,
			const struct change *c);

/* -- gap/inventory.c ------------------------------------------------------- */
/* Records that this side no longer needs the table's inventory. */
void ledger_inventory_end(const struct ledger_world *w, uint32_t table_id,
			  uint32_t connection_id);

/* -- repair/write.c -------------------------------------------------------- */
/* Sends an undo's write again, if that is what the letter's row r waits with.
 * Its winning version is the other sides' row, which would cancel the undo.
 * Returns false for any other row, or if it has changed since. */
bool repair_write_replay(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_letter *letter);

/* -- takeover/takeover.c --------------------------------------------------- */
/* Stores what a batch has changed in x, and ends the takeover if it is done. */
void takeover_save(const struct ledger_world *w, struct takeover_state *x);

#endif
