/* Pace: into how many parts parallel apply cuts a group, judging by the speed
 * of the target. Pure; any thread. */
#ifndef CONNECTORS_POSTGRES_PACE_H
#define CONNECTORS_POSTGRES_PACE_H

#include "connectors/common/planner/parts.h"

/* A group of fewer rows is neither cut nor timed. */
enum { PACE_ROWS_MIN = 32 };

/* The sessions of an apply task if the definition does not say. */
size_t pace_default_sessions(size_t n_cpus);

/* What is known of the target's speed. Zeroed: nothing. */
struct pg_pace {
	int64_t row_ns[2]; /* of the last two groups */
};
/* One session took this long for n rows, not counting round trips. */
void pace_note(struct pg_pace *p, size_t n, int64_t took_us);
/* False: splitting n rows is not even considered. */
bool pace_is_large(const struct pg_pace *p, size_t n);
/* The number of parts in which n independent rows are written soonest, given
 * that each part costs a round trip; 1 if little would be gained over
 * pipelining, which costs none. */
size_t pace_count_parts(const struct pg_pace *p, size_t n, size_t parts_max,
			int64_t round_trip_us);
/* Are the parts enough faster than writing their rows on one session? */
bool pace_is_faster(const struct plan_parts *parts);

#endif
