/* A sync hold keeps all targets of a one-way sync at one log entry while a job
 * reads them (docs/internals/design/wait.md). Capture continues. Unlike the
 * hold of a table (hold.h), it reorders nothing: for the sync's apply tasks,
 * the log just ends at that entry.
 *
 *   none ─HOLD─▶ requested ─no source transaction is open─▶ in effect
 *     ▲              │                                          │
 *     └──────────────┴─RELEASE, EXPIRE, or the sync is resumed──┘
 *
 * For example, entry 40 has the first segment of a transaction, 41 is HOLD and
 * 42 has the last segment. The hold takes effect at 42. No task can be beyond
 * that entry, because a task reads an entry only after it was decided.
 *
 * The holds are part of struct tasks, and are written through to the state. The
 * code is deterministic, and the readers work on any copy of the tasks. */
#ifndef CLUSTER_CORE_DELIVERY_SYNC_HOLD_H
#define CLUSTER_CORE_DELIVERY_SYNC_HOLD_H

#include "cluster/core/tasks/tasks.h"
#include "proto/sync_hold.h"

struct sync_hold {
	uint32_t sync_id;
	uint64_t holder;
	uint64_t index; /* the last entry that is written; 0 while requested */
	int64_t renewed_us;
	char author[LIMIT_NAME_BYTES + 1];
};

/* Returns NULL if the sync has no hold. */
const struct sync_hold *sync_hold_find(const struct tasks *t, uint32_t sync_id);
/* Returns the last entry that the sync's apply tasks may read, or
 * UINT64_MAX. */
uint64_t sync_hold_limit(const struct tasks *t, uint32_t sync_id);
/* Returns the connections that the sync captures. */
connection_set sync_hold_sources(const struct catalog *catalog,
				 const Synod__Definition__Sync *sync);

/* -- for tasks.c ----------------------------------------------------------- */
void sync_holds_load(struct tasks *t, const struct kv *kv);
/* Forgets the syncs and sources that the catalog lacks, or all if it is
 * NULL. */
void sync_holds_follow(struct tasks *t, const struct kv *kv,
		       const struct catalog *catalog);

/* -- for the state machine ------------------------------------------------- */
struct control_turn;

void sync_hold_take(struct control_turn *t, const Synod__Command__SyncWait *in);
/* Call it for each batch that the ledger has accepted. */
void sync_hold_take_batch(struct control_turn *t,
			  const Synod__Command__Batch *in);
/* Resuming a sync ends its hold, whoever has it. */
void sync_hold_take_resume(struct control_turn *t,
			   const Synod__Command__Pause *in);

#endif
