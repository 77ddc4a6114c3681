/* Dry-run results: what an apply task would have written where the write gate
 * (write_gate.h) is closed, and a sample of the rows that would have been
 * refused. The task reports them for consecutive ranges of the log, and a range
 * counts only if it follows the last one, so no change is counted twice.
 *
 * Keys and values (level 4):
 *   "%" u32 table, u32 connection   a packed synod.command.DryRun.Table
 *   "%" u32 0, u32 apply task       u64 the index up to which it has reported,
 *                                   u8 enum dry_run_shortfall
 *
 * Pure; readers take any kv. */
#ifndef CLUSTER_CORE_DELIVERY_DRY_RUN_H
#define CLUSTER_CORE_DELIVERY_DRY_RUN_H

#include "cluster/core/definitions/catalog.h"
#include "proto/command.pb-c.h"

/* The totals of a table on one target since the sync last entered shadow mode,
 * with its newest LIMIT_DRY_RUN_REFUSALS refusals, oldest first and one for
 * each key. NULL: nothing was counted. Free it with dry_run_free. */
Synod__Command__DryRun__Table *
dry_run_read(const struct kv *kv, uint32_t table_id, uint32_t connection_id);
void dry_run_free(Synod__Command__DryRun__Table *t); /* NULL is allowed */

/* The index up to which the task has reported; 0: it never has. Once this has
 * reached the start of a shadow period, the target durably has every entry
 * before that period, except for its shortfalls, and the task writes nothing
 * more to it. */
uint64_t dry_run_position(const struct kv *kv, uint32_t task_id);

/* Why a target may lack changes from before the switch to shadow mode. The next
 * cut-over clears them, because it resynchronizes the target. */
enum dry_run_shortfall {
	DRY_RUN_LETTERS = 1, /* dead letters were discarded, or were left */
	DRY_RUN_RESYNC = 2,  /* the switch canceled a resynchronization */
};
unsigned dry_run_shortfalls(const struct kv *kv, uint32_t task_id);
/* Is a resynchronization of any of the sync's tables due on this target? */
bool dry_run_awaits_resync(const struct kv *kv,
			   const Synod__Definition__Sync *sync,
			   uint32_t connection_id);

/* -- for the state machine ------------------------------------------------- */
struct control_turn;

void dry_run_take(struct control_turn *t, const Synod__Command__DryRun *in);
/* An operator has discarded a dead letter of this one-way apply task. */
void dry_run_note_discard(const struct kv *kv, uint32_t task_id);
/* Another catalog is in force. Deletes the results of tables and tasks that are
 * gone, and of syncs that have just entered shadow mode. Must be called before
 * resync_replica_follow, which cancels the resynchronizations that it records.
 */
void dry_run_follow(const struct control_turn *t, const struct catalog *before);
/* Deletes the refusals from before that time, and keeps the counts. False:
 * there were none. */
bool dry_run_expire(const struct kv *kv, uint32_t table_id,
		    uint32_t connection_id, int64_t before_us);

#endif
