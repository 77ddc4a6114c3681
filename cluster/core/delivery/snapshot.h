/* Incremental snapshots: an operator's request to send rows of one-way tables
 * to one target again, and how far each table is. The capture task of the
 * table's source does the work (node/task/reconcile/snapshot/cause_snapshot.c).
 *
 *   RUNNING ─▶ FINISHED, CANCELLED or FAILED
 *
 * Key: "$", u64 ID, u32 place of the table in its request. The value has the
 * members of struct snapshot in their order, from table_id on.
 *
 * Pure; any thread; holds no state. */
#ifndef CLUSTER_CORE_DELIVERY_SNAPSHOT_H
#define CLUSTER_CORE_DELIVERY_SNAPSHOT_H

#include "cluster/core/definitions/catalog.h"
#include "proto/command.pb-c.h"

enum {
	/* Tables. A request beyond the first limit is refused; beyond the
	 * second, a request removes the oldest records. */
	SNAPSHOT_RUNNING_MAX = 1000,
	SNAPSHOT_ENDED_MAX = 200,
};

enum snapshot_state {
	SNAPSHOT_RUNNING,
	SNAPSHOT_FINISHED, /* all of its rows are in the log */
	SNAPSHOT_CANCELLED,
	SNAPSHOT_FAILED,
	SNAPSHOT__N
};

/* One table of a request. The bytes are lent by the kv. */
struct snapshot {
	uint64_t id; /* the index of the entry that requested it */
	uint32_t place;
	uint32_t table_id, target_id;
	enum snapshot_state state;
	uint64_t n_rows, n_scanned, n_estimate; /* as in SnapshotProgress */
	uint64_t rows_index; /* the last entry that has rows of it */
	int64_t started_us, ended_us;
	struct bytes author, where, problem; /* texts without a NUL */
	struct bytes filter, cursor;
};

struct control_turn;

/* False: there is no such record. */
bool snapshot_find(const struct kv *kv, uint64_t id, uint32_t place,
		   struct snapshot *out);
/* Replaces *s with the record after it, or a zeroed one with the first. */
bool snapshot_next(const struct kv *kv, struct snapshot *s);
/* Why the definition allows no snapshot of the table for this target, with the
 * next step; NULL: it does. t may be NULL. */
const char *snapshot_refusal(const struct catalog_table *t, uint32_t target_id);

void snapshot_take(struct control_turn *t, const Synod__Command__Snapshot *in);
/* Of a batch that the ledger has accepted. */
void snapshot_take_batch(struct control_turn *t,
			 const Synod__Command__Batch *in);
/* Another revision is in force: the snapshots that it does not allow fail. */
void snapshot_follow(struct control_turn *t, int64_t time_us);

#endif
