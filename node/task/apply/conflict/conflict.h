/* The conflict stage protects the writes that applications make to a
 * bidirectional target. The ledger resolves conflicts, but only among changes
 * that it knows. This stage omits rows of which the target has a newer version,
 * and reports rows that the target's capture may have missed before they are
 * overwritten (docs/internals/design/versions.md).
 *
 *   unchecked ─▶ reported ─▶ filtered ─▶ written ─▶ barrier ─▶ committed
 *                               ▲─ a newer row ─┴──────┘
 *
 * For example, entry 41 updates row 7, which an application has just changed in
 * the target. The target answers APPLY_NEWER. omit_retry() excludes the row,
 * and echo_mark() stores its key with the checkpoint. The capture reports both
 * the local change and that mark, and the ledger sends the winning version. The
 * application never sees its change undone in between.
 *
 * Only the task's thread may call these functions. Errors are the target's. */
#ifndef NODE_TASK_APPLY_CONFLICT_CONFLICT_H
#define NODE_TASK_APPLY_CONFLICT_CONFLICT_H

#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

void conflict_stage_new(struct apply *a);
/* Closes its readers. Call it before the target is closed. */
void conflict_stage_close(struct apply *a);
void conflict_stage_free(struct apply *a);
/* Excludes the rows of which the log has a newer change from the target. */
void conflict_omit_known(struct apply *a);
/* Handles the rows that the target has called newer or unexpected. Returns true
 * if the group is to be written again. It may remove those rows from the
 * rejects. */
bool conflict_retry(struct apply *a, struct apply_rejects *rejects);

/* -- echo.c ---------------------------------------------------------------- */
/* Starts the wait of echo_await_capture(). Call it before the target is opened,
 * because opening it already causes an echo. */
void echo_expect_capture(struct apply *a);
/* Continues the history that the opened target has at this checkpoint. */
int echo_open(struct apply *a, uint64_t applied, struct err *e);
/* Returns 1 while the task waits for the target's capture: before a retry of
 * conflict_retry(), or until the log has the changes from before this session.
 * An application would otherwise compute its next write from the older version
 * that has overwritten one of them. */
int echo_await_capture(struct apply *a, struct err *e);
/* Returns false while a bidirectional target has no replication position. */
bool echo_can_be_captured(struct apply *a);
/* Returns the mark to store with the group's checkpoint. It is valid until the
 * next call. */
struct bytes echo_mark(struct apply *a);

/* -- guard.c --------------------------------------------------------------- */
/* Returns true if nothing but guards would protect the target's own writes from
 * this group. */
bool guard_is_needed(const struct apply *a);
/* Sets apply_row.expected in the group's rows for the next attempt. */
void guard_expect(struct apply *a);

/* -- overwrite.c ----------------------------------------------------------- */
/* Reads and reports the rows that may hold uncaptured writes. Returns 0 when
 * the group may be written, and 1 if not in this step. */
int overwrite_step(struct apply *a, struct err *e);
/* Returns true if overwrite_step() would read the target for this group. */
bool overwrite_has_risk(struct apply *a);
/* Returns true if a TRUNCATE in the group must wait for an echo. */
bool overwrite_awaits_echo(struct apply *a);
/* Has the rows that the target called newer or unexpected read before the next
 * attempt. */
void overwrite_suspect(struct apply *a, const struct apply_rejects *rejects);
/* A report waits for the echo of its change. If a gap may have swallowed that
 * echo, this writes an empty transaction to cause another. */
int overwrite_repeat_echo(struct apply *a, struct err *e);

/* -- overwrite_backfill.c -------------------------------------------------- */
/* These are for an API, which offers records to the repair journal instead of
 * being read (apply.poll). May the row replace a value that a backfill has yet
 * to read? Does the offer show that it does? */
bool overwrite_may_replace_unread(struct apply *a, const struct apply_row *row);
bool overwrite_replaces_unread(struct apply *a, const struct apply_row *row,
			       struct bytes offer);

/* -- overwrite_read.c ------------------------------------------------------ */
/* Closes the readers of overwrite_step() if it has not needed them lately. */
void overwrite_close_idle_readers(struct apply *a);

/* -- omit.c ---------------------------------------------------------------- */
/* Clears apply_row.is_there where a missing row would not prove a local delete.
 * The rows are those about to be written, in order. */
void omit_expect(const struct apply *a, struct apply_row *rows, size_t n);
/* Returns true if the row was omitted lately, or was called newer and has not
 * been sent again since. */
bool omit_is_remembered(const struct apply *a, const struct apply_row *row);

/* -- commit_barrier.c ------------------------------------------------------ */
/* Returns true if the group's commit must wait for the target's capture. */
bool commit_barrier_is_needed(const struct apply *a);
/* Starts that wait for a group whose write began at from_us. */
void commit_barrier_begin(struct apply *a, int64_t from_us);
/* Returns 1 after the commit. Returns 0 with a positive *wait_us while it
 * waits, and with a *wait_us of 0 if the group must be written again. */
int commit_barrier_step(struct apply *a, int64_t *wait_us, struct err *e);

#endif
