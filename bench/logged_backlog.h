/* A backlog that waits in Synod's change log instead of the source, for
 * `synod-bench drain --in-log`. The source is PostgreSQL. One thread, the main
 * one. */
#ifndef BENCH_LOGGED_BACKLOG_H
#define BENCH_LOGGED_BACKLOG_H

#include "bench/contest.h"

/* Pauses the sync. Its changes are still captured. */
int logged_backlog_begin(struct heat *h, struct err *e);
/* Commits the mark, waits until the log has it, and restarts the nodes. For
 * RELAY_COLD, their logs leave the page cache meanwhile. */
int logged_backlog_end(struct heat *h, unsigned mark, struct reading *out,
		       struct err *e);
int logged_backlog_release(struct heat *h, struct err *e);

#endif
