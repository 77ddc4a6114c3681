/* Counts of what a cluster's nodes do during a run. Unlike times, they repeat
 * on a busy machine.
 *
 * Messages and log writes come from the nodes' metrics. The rest comes from
 * perf_event_open(2) on kernel tracepoints, which needs root and slows system
 * calls slightly. Main thread only. */
#ifndef BENCH_COUNTS_H
#define BENCH_COUNTS_H

#include "base/err.h"
#include "bench/fleet.h"

enum count_kind {
	COUNT_SYSCALLS,
	/* One thread wakes another, through a futex or an eventfd. */
	COUNT_WAKEUPS,
	/* A thread blocks. Preemptions are left out: they do not repeat. */
	COUNT_SWITCHES,
	COUNT_MESSAGES, /* between nodes */
	/* Durable log writes, and calls of fsync and fdatasync. */
	COUNT_FSYNCS,
	COUNT__N
};

struct counts;

/* Starts counting on all nodes, including threads that they start later. If the
 * tracepoints are unavailable, it says why on stderr and still succeeds. */
int counts_start(struct counts **out, struct fleet *f, struct err *e);
/* The totals since the start; NAN for what needs unavailable tracepoints. */
int counts_read(struct counts *c, double out[COUNT__N], struct err *e);
void counts_free(struct counts *c); /* NULL is allowed */

#endif
