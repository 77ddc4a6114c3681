/* The check stage finds out whether the target is still as the task left it. It
 * may have been restored or replaced by a standby, a replica's table may have
 * been emptied, or a sequence may have been reset. Each table of a replica is
 * in one of these states:
 *
 *   intact ─a sign─▶ suspected ─verification differs─▶ lost ─committed─▶ intact
 *      └──────────────────── proof ─────────────────────▲
 *
 * For example, someone truncates a table of a replica. monitor_step() finds
 * that rows which must exist are gone, proposes the loss, and returns 1 until
 * the ledger has it. Writing earlier could hide the evidence from the next
 * owner. The source's capture task then sends the rows again. See
 * docs/internals/design/gap.md.
 *
 * Only the task's thread may call these functions. */
#ifndef NODE_TASK_APPLY_CHECK_CHECK_H
#define NODE_TASK_APPLY_CHECK_CHECK_H

#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

void check_stage_new(struct apply *a);
/* Compares the checkpoint of a target that was opened with apply.applied, so it
 * must run before that is updated. Returns true if the task must not resume
 * there, because the target is resynchronized instead. */
bool check_stage_open(struct apply *a, uint64_t applied);
void check_stage_free(struct apply *a);

/* -- restored.c ------------------------------------------------------------ */
/* Returns a setup with what is known of the last gap in the target's
 * capture. */
struct apply_setup restored_setup(const struct apply *a);
/* Returns the entry that reported that gap, or 0. */
uint64_t restored_gap_index(const struct apply *a);
/* Returns 1 while nothing may be written, or ERR_CLOSED to reopen. */
int restored_step(struct apply *a, struct err *e);
/* Returns ERR_CLOSED if the entry reports a new gap, or if the sync waits for a
 * decision on one. */
int restored_check_entry(struct apply *a, const struct task_entry *entry,
			 struct err *e);
/* Call it if the log no longer has what the target lacks. Returns true if the
 * target's capture resynchronizes it, and apply.upto has moved to that
 * point. */
bool restored_skip_log(struct apply *a);

/* -- monitor.c: one-way replicas ------------------------------------------- */
/* Returns 1 while nothing may be written, or ERR_CLOSED to reopen. */
int monitor_step(struct apply *a, struct err *e);
/* Returns true while the task must not report progress, because `sync wait`
 * could then overlook a loss. */
bool monitor_is_pending(const struct apply *a);
/* Forgets all observations, because others write the target in shadow mode. */
void monitor_reset(struct apply *a);
/* Call it if the log no longer has the next entry. Returns true if the replica
 * is resynchronized instead. */
bool monitor_skip_log(struct apply *a);
/* Requests a resynchronization of a table after this entry. Returns false until
 * monitor_step() has committed the request. `why` must be a literal. */
bool monitor_resynchronize(struct apply *a, size_t place, uint64_t index,
			   const char *why);
/* These record the task's own writes: rows that are about to be sent, a
 * committed group, and speculative rows that were rolled back. */
void monitor_sending(struct apply *a, const struct apply_group *g);
void monitor_written(struct apply *a, size_t n_rows);
void monitor_rolled_back(struct apply *a, const struct apply_group *g);
/* The group was rejected, so none of its rows is expected in the target. */
void monitor_rejected(struct apply *a, const struct apply_group *g);

/* -- write_count.c --------------------------------------------------------- */
/* Counts the target's writes if that is due. Errors are the target's. */
int write_count_step(struct apply *a, struct err *e);
/* Identifies the last count. It is 0 if this session has made none. */
uint64_t write_count_index(const struct apply *a);
/* Takes the counts of another session of the task, which has written only since
 * the last count. The next count does not take its writes for edits. */
void write_count_expect(struct apply *a, const struct apply_writes *writes);
/* Shortens a wait to the time at which the next step is due. */
int64_t write_count_wait_us(const struct apply *a, int64_t wait_us);

/* -- key_ranges.c ---------------------------------------------------------- */
/* Checks the sequences between two groups. Errors are the target's. */
int sequences_step(struct apply *a, struct err *e);
/* Has them checked and reported again, because status has been overwritten. */
void sequences_reset(struct apply *a);

/* -- clearing.c ------------------------------------------------------------ */
/* Returns true if a resynchronization reports a row as missing in the source,
 * and this target keeps it but must clear its excluded columns. */
bool clearing_is_kept_row(const struct apply *a,
			  const struct connector_table *t,
			  const struct change *c);
/* Turns that report into an update of no replicated column. */
void clearing_touch_row(struct apply *a, const struct connector_table *t,
			struct change *c);
/* Returns true if the rows that a resynchronization deletes are journaled with
 * these columns, because they are the replica's own. Under a row filter they
 * may instead be the source's, whose values must not return with an undo. */
bool clearing_spares_deleted(const Synod__Definition__Table *defined);

#endif
