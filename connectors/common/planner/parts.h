/* Parts: the scheduling rule of parallel apply. A group is cut between log
 * entries into parts, which are written at the same time and committed in
 * order. A row is late if it must wait until the previous part has committed,
 * because it depends on a row of an earlier part, or on a late row of its own.
 * All other rows are early.
 *
 *   part 0  all rows ──── commit
 *   part 1  early rows ─┄┄┄┄┄┄┄┄ late rows, commit
 *   part 2  early rows ─┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄ late rows, commit
 *
 * Pure; one thread. */
#ifndef CONNECTORS_COMMON_PLANNER_PARTS_H
#define CONNECTORS_COMMON_PLANNER_PARTS_H

#include "connectors/common/planner/dependencies.h"
#include "connectors/interface/apply.h"

enum { PARTS_MAX = 16 };

struct plan_parts {
	size_t n;               /* none is empty; 1: there is no cut */
	size_t ends[PARTS_MAX]; /* the row after the last one of each */
	size_t n_late[PARTS_MAX];
	bool *is_late;     /* one for each row */
	size_t n_critical; /* rows on the longest path to the last commit */
};

/* Builds the dependencies of the group's rows for parts_cut. 1: done, and the
 * caller clears them; 0: some row rules out any cut; or an error as of
 * plan_find_table. */
int parts_prepare(const struct model *m, const struct apply_group *g,
		  struct dependencies *out, struct err *e);

/* Cuts the rows into at most n_max parts of similar size, where their
 * transactions end. With `rows` NULL, it cuts anywhere, which shows whether
 * more such places would help. */
struct plan_parts parts_cut(const struct dependencies *d,
			    const struct apply_row *rows, size_t n_max,
			    struct arena *arena);

#endif
