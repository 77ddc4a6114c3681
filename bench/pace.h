/* Pace: a thread inserts numbered rows into one database at a steady rate; the
 * caller looks for them in another one, and notes how long each took from the
 * answer to its commit until it was seen. One owner. */
#ifndef BENCH_PACE_H
#define BENCH_PACE_H

#include <stdatomic.h>

#include "bench/latency.h"
#include "bench/side.h"

struct pace {
	struct side_link *from, *to; /* borrowed */
	/* Borrowed: "INSERT INTO t VALUES (" 7 ", 'a')". */
	const char *insert, *rest;
	const char *highest; /* the query that gives the highest key at to */
	/* In its place, where the target is no database; or NULL. */
	int (*look)(void *ctx, int64_t *highest, struct err *e);
	void *ctx;
	uint64_t first_id, n;
	uint64_t rate;              /* rows a second */
	unsigned look_us;           /* between two looks; 0: at once */
	const atomic_bool *is_over; /* NULL, or true: write no more */
};

enum { PACE_LATE_MS = 30000 };

/* Until all that was written has been seen. ERR_TIMEOUT: not within
 * PACE_LATE_MS of the last one's time. n_written is set in any case. */
int pace_run(const struct pace *p, struct latency *out, uint64_t *n_written,
	     struct err *e);

#endif
