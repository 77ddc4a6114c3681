/* The dry run of an apply task in shadow mode. It reads the log, applies the
 * quality rules and expressions, checks each row against the target's column
 * definitions, and reports the counts (cluster/core/delivery/dry_run.h). It
 * only ever describes the target's tables, and never opens the target for
 * writing.
 *
 *   counting ─a report is due─▶ reporting ─the state has it─▶ counting
 *
 * The task's progress, and with it the release of the log, never passes a
 * change that is not reported. For the task's thread. */
#ifndef NODE_TASK_APPLY_DRY_RUN_H
#define NODE_TASK_APPLY_DRY_RUN_H

#include "node/task/apply/context/context.h"

/* Needs the task's tables, expressions and rules. Errors are the target's. */
int dry_run_open(struct apply *a, struct err *e);
/* Discards what is not reported yet. Safe without an open one. */
void dry_run_close(struct apply *a);
/* Returns the time until the next step. */
int64_t dry_run_step(struct apply *a);
void dry_run_fate(struct apply *a, const struct task_fate *fate);

/* Reads the task's dry_run_position from the state. Returns the entry up to
 * which the state is known. */
uint64_t dry_run_read_position(const struct apply *a, uint64_t *position);

#endif
