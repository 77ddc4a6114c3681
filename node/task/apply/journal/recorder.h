/* The recorder puts the rows that an apply task is about to overwrite or
 * delete, and that Synod may not have written, into the repair journal. The
 * task writes a group only after the journal has them
 * (docs/internals/design/overwrites.md). It runs on the task's thread.
 *
 *   recorder.c  the steps, and the commands for the change log
 *   scope.c     which writes are checked, and the action that they belong to
 *   survey.c    the target's tables and foreign keys
 *   collector.c makes journal rows of what a cascade walk finds
 *   census.c    the source's rows of a table without a key
 *
 * Every function does nothing for a target that cannot be read back. */
#ifndef NODE_TASK_APPLY_JOURNAL_RECORDER_H
#define NODE_TASK_APPLY_JOURNAL_RECORDER_H

#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

/* The target was opened, or is about to be closed. */
void recorder_open(struct apply *a);
void recorder_close(struct apply *a);
void recorder_free(struct apply *a);
void recorder_fate(struct apply *a, const struct task_fate *fate);

/* Continues the work in progress. 0: there is none left; 1: the task must not
 * go on, and should call again after *wait_us. ERR_LIMIT: the journal is full,
 * and an operator must decide. */
int recorder_step(struct apply *a, int64_t *wait_us, struct err *e);
/* Starts on the first n rows of apply.sent, unless it has checked them already.
 * Returns as recorder_step. */
int recorder_check(struct apply *a, size_t n, struct err *e);
/* An API is not read by the recorder. Its connector reads each record before
 * the write anyway, and offers those that it replaces (apply.poll). These two
 * collect the offers and journal them. recorder_send returns as recorder_step,
 * and may be called again after ERR_LIMIT. */
int recorder_take(struct apply *a, const struct apply_rejects *offers,
		  struct err *e);
int recorder_send(struct apply *a, struct err *e);

/* Call it for each entry of the log before its changes are read. */
void recorder_see_entry(struct apply *a, const struct task_entry *entry);
/* A delivery becomes a row of the group. */
void recorder_see(struct apply *a, const struct delivery *d);
/* Would the target be read before this row is written? */
bool recorder_covers(const struct apply *a, const struct apply_row *row);
/* Does that depend on a table that is locked, and may turn out to be empty? */
bool recorder_is_undecided(const struct apply *a, const struct apply_row *row);

#endif
