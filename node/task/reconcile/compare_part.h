/* Where sides hold parts (Side.holds), each is compared with what it should
 * have: it differs if it lacks a row of its own, or has one that is not. Pure.
 */
#ifndef NODE_TASK_RECONCILE_COMPARE_PART_H
#define NODE_TASK_RECONCILE_COMPARE_PART_H

#include "node/task/reconcile/compare.h"
#include "node/task/reconcile/compare_row.h"

/* For compare_cell.foreign. */
connection_set compare_foreign(const struct compare_side *side,
			       const struct reader_row *row);
/* The cells of one row, as they were read, become what they are for the first
 * side: equal where each is as it should be. Once only. */
void compare_parts(struct compare_cell *cells, const struct compare_side *sides,
		   size_t n);
/* Has that side the row, although it is not its own? Before compare_parts. */
bool compare_is_stray(const struct compare_cell *cell,
		      const struct compare_side *side);

#endif
