/* An apply task writes the changes of one sync to one target, in log order. It
 * groups whole source transactions into one target transaction, which also
 * moves the checkpoint. It keeps nothing in memory that it cannot recover from
 * the log and that checkpoint.
 *
 * The work is divided into stages. Each has a folder, one public header and
 * private state, and may call only those listed above it. They share context/,
 * which has the log positions and the rows of the current transaction.
 *
 *   target/    the session, its circuit breaker, and the target's form of a row
 *   read/      the log without held, erased and switched-off changes
 *   check/     detects a restored target or a damaged replica
 *   dlq/       dead letters and their replay
 *   refill/    defers the deletes of a table that is emptied and reloaded
 *   journal/   records the rows that a write is about to overwrite
 *   gather/    chooses the rows of the next transaction
 *   conflict/  protects the local writes of a bidirectional target
 *   write/     sends the rows, and handles the answer
 *
 * The files in this folder are the driver. Each step runs through these phases
 * until one of them has written or has to wait:
 *
 *   closed:  OPEN
 *   shadow:  DRY_RUN
 *   open:    ANNOUNCE ─▶ CHECK ─▶ DLQ ◀─▶ GATHER ─speculation─▶ COMMIT
 *                                  ▼
 *                      SPAN ◀── REPLAY ─▶ WRITE ─▶ COMMIT, ASYNC or PIPELINE
 *
 * The next step begins at ANNOUNCE again, because the target may have changed
 * meanwhile. Only a group in flight resumes in COMMIT, ASYNC or PIPELINE. An
 * error in any phase closes the target.
 *
 * For example, entries 41 and 42 have the rows A, B and C, and B is invalid:
 *
 *   step 1  OPEN      raises the epoch in the target, and reads checkpoint 40
 *   step 2  ANNOUNCE  proposes the start of the session, which becomes entry 43
 *   step 3  GATHER    reads A, B and C into the group
 *           WRITE     B is rejected, so the target rolls back; B is proposed as
 *                     a dead letter, which becomes entry 44
 *   step 4  DLQ       the ledger has entry 44, so B is excluded
 *           WRITE     commits A, C and checkpoint 42
 *
 * If the node dies after step 3, the next owner also starts at 40. Either the
 * dead letter precedes its announcement, and it excludes B, or the ledger
 * ignores the dead letter, and B is rejected again. If the reply to step 4 is
 * lost, OPEN reads 42. In each case, every row is written or queued once.
 *
 * Only the task's thread may call these functions, unless one says
 * otherwise. */
#ifndef NODE_TASK_APPLY_APPLY_H
#define NODE_TASK_APPLY_APPLY_H

#include "node/task/task.h"

struct apply;

/* Borrows spec and ports until apply_free(), which accepts NULL. */
struct apply *apply_new(const struct task_spec *spec,
			const struct task_ports *ports);
void apply_free(struct apply *a);
/* Does what is due, and returns the microseconds until the next call at the
 * latest. It may block in the connector, but never waits for new entries, and
 * so ignores wait_ms. */
int64_t apply_step(struct apply *a, int wait_ms);
/* Delivers the result of a proposal. */
void apply_fate(struct apply *a, const struct task_fate *fate);
/* Sets the last decided entry before a step, even if the ports do not let the
 * task read that far. The task has work until it gets there. */
void apply_note_log_end(struct apply *a, uint64_t index);

enum task_state apply_state(const struct apply *a);
/* These return true while a speculative or an unconfirmed group keeps the task
 * from settling. */
bool apply_is_speculating(const struct apply *a);
bool apply_is_pipelining(const struct apply *a);
/* Makes what was applied durable in the target. Call it before reporting
 * progress. Returns false if that is not possible now. */
bool apply_settle(struct apply *a);
/* Returns the checkpoint, and the entry up to which nothing else concerns the
 * target. Neither passes the deferred deletes of a refill. */
void apply_progress(const struct apply *a, uint64_t *applied, uint64_t *upto);
/* Returns Checkpoint.safe_applied and safe_upto. */
void apply_safe(const struct apply *a, uint64_t *applied, uint64_t *upto);
/* Returns an entry whose progress report the cluster waits for, or 0. */
uint64_t apply_awaited(const struct apply *a);

/* -- for any thread -------------------------------------------------------- */
/* Makes a step that blocks in the connector return, so that the task can
 * stop. */
void apply_wake(struct apply *a);
/* Returns true if the task waits for an asynchronous write. */
bool apply_is_awaiting(struct apply *a);
/* Returns true if it has had work for LIMIT_STUCK_MS without progress. */
bool apply_is_stuck(struct apply *a, struct task_stuck *out);
/* A write that does not return cannot report itself, so the node asks. Returns
 * true with the command that opens the `known` breaker. Its reason is
 * static. */
bool apply_is_overdue(struct apply *a, const struct task_breaker *known,
		      Synod__Command__Circuit *out);

#endif
