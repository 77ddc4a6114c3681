/* Apply: writes to one connection what the log holds for it, in the log's
 * order: reads decided entries behind the target's checkpoint, gathers whole
 * source transactions (LIMIT_APPLY_GROUP_ROWS, of a load LIMIT_APPLY_LOAD_ROWS,
 * LIMIT_APPLY_GROUP_BYTES, LIMIT_APPLY_GROUP_MS as far as that is known, as
 * much as is there) into one target transaction, and moves the checkpoint with
 * it. Nothing is kept in memory that the log or the target does not have.
 *
 * A row that the target refuses becomes a dead letter: proposed first, and when
 * the ledger has it, the group is written without it. Later rows of a parked
 * key are added to its chain the same way. A row of the load that differs
 * becomes a Difference likewise. */
#ifndef NODE_TASK_APPLY_APPLY_H
#define NODE_TASK_APPLY_APPLY_H

#include "node/task/task.h"

struct apply;

struct apply *apply_new(const struct task_spec *spec,
			const struct task_ports *ports);
void apply_free(struct apply *a);
/* Do what is due; may block in the connector's calls, but never waits for
 * something new: wait_ms is for symmetry. Returns the microseconds until the
 * next call at the latest; 0: at once. */
int64_t apply_step(struct apply *a, int wait_ms);
void apply_fate(struct apply *a, const struct task_fate *fate);
enum task_state apply_state(const struct apply *a);
/* It has sent rows whose entry is not decided yet, and cannot settle now. */
bool apply_is_speculating(const struct apply *a);
/* A group is unconfirmed, so it cannot settle before a later step. */
bool apply_is_pipelining(const struct apply *a);
/* The target keeps what was applied so far, whatever happens to it. False: that
 * is not certain now. On the task's thread, in front of telling its progress.
 */
bool apply_settle(struct apply *a);
/* Checkpoint.safe_applied and safe_upto. */
void apply_safe(const struct apply *a, uint64_t *applied, uint64_t *upto);
/* The target's checkpoint, and up to where the log was looked through; those in
 * front of a table that waits for its refill. */
void apply_progress(const struct apply *a, uint64_t *applied, uint64_t *upto);
/* Somebody waits to hear that it got so far; 0: nobody does. */
uint64_t apply_awaited(const struct apply *a);
/* Before a step: the last decided entry, even if the ports do not let the task
 * read that far. The task has work until it gets there. */
void apply_note_log_end(struct apply *a, uint64_t index);
/* Any thread. True: it has had work for LIMIT_STUCK_MS and made no progress. */
bool apply_is_stuck(struct apply *a, struct task_stuck *out);
/* Is a replay to this side of each change, or of the row's last state? A target
 * of events that can be read back has rows, and no changes. */
bool apply_replays_history(const struct connector *k,
			   const Synod__Definition__Side *side);
/* Any thread: make a step that blocks in the connector return: a stop. */
void apply_wake(struct apply *a);
/* Has it handed a group over, and waits for what comes of it? Any thread. */
bool apply_is_awaiting(struct apply *a);

#endif
