/* Split: the scheduling rule of parallel apply. A group is cut between log
 * entries into parts, which are written at the same time and committed in
 * order. A row is late if it must wait until the previous part has committed:
 * it conflicts with a row of an earlier part, or with a late row before it in
 * its own part. All other rows are early.
 *
 *   part 0  all rows ──── commit
 *   part 1  early rows ─┄┄┄┄┄┄┄┄ late rows, commit
 *   part 2  early rows ─┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄ late rows, commit
 *
 * Pure; any thread. It knows rows only by what they claim. */
#ifndef CONNECTORS_POSTGRES_SPLIT_H
#define CONNECTORS_POSTGRES_SPLIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"

enum {
	SPLIT_PARTS_MAX = 16,
	/* A group of fewer rows is neither split nor timed. */
	SPLIT_ROWS_MIN = 32,
};

/* Two rows conflict if they claim the same name, and at least one of them does
 * so exclusively. Names that are equal by accident only make a row late. */
struct split_claim {
	uint64_t name;
	bool is_exclusive;
};

struct split_row {
	uint64_t index; /* of its log entry; the rows need not be sorted by it
			 */
	bool is_end;    /* the group may be cut after this index */
	bool must_wait; /* it is late in every part but the first */
	const struct split_claim *claims;
	size_t n_claims;
	/* Set by split_plan. */
	size_t part;
	bool is_late;
};

struct split {
	size_t n_parts;                 /* none is empty; 1: there is no cut */
	uint64_t ends[SPLIT_PARTS_MAX]; /* the last index of each but the last
					 */
	size_t n_early[SPLIT_PARTS_MAX], n_late[SPLIT_PARTS_MAX];
	size_t n_critical; /* rows on the longest path to the last commit */
};

/* Cuts the n > 0 rows into at most parts_max parts of similar size. Scratch
 * memory comes from the arena. */
struct split split_plan(struct split_row *rows, size_t n, size_t parts_max,
			struct arena *arena);
/* Is it enough faster than writing the n rows on one session? */
bool split_pays(const struct split *s, size_t n);

/* -- how many parts -------------------------------------------------------- */
/* The sessions of an apply task if the definition does not say. */
size_t split_default_sessions(size_t n_cpus);

/* What is known of the target's speed. Zeroed: nothing. */
struct split_pace {
	int64_t row_ns[2]; /* of the last two groups */
};
/* One session took this long for n rows, not counting round trips. */
void split_pace_note(struct split_pace *p, size_t n, int64_t took_us);
/* The number of parts in which n independent rows are written soonest, given
 * that each further commit costs a round trip; 1 if little would be gained. */
size_t split_pace_parts(const struct split_pace *p, size_t n, size_t parts_max,
			int64_t round_trip_us);

#endif
