/* Compares each side that has a row filter (Side.holds) with the rows that it
 * should have. It differs if it lacks a matching row or has one that does not
 * match. Data that `flags` assign to another writer is not compared. The code
 * is pure. */
#ifndef NODE_TASK_RECONCILE_COMPARE_COMPARE_PART_H
#define NODE_TASK_RECONCILE_COMPARE_COMPARE_PART_H

#include "node/task/reconcile/compare/compare.h"
#include "node/task/reconcile/compare/compare_row.h"

/* Computes compare_cell.foreign for a row. */
connection_set compare_foreign(const struct compare_side *side,
			       const struct reader_row *row);
/* Normalizes one row's cells, so that they equal the first side's wherever a
 * side is correct for its filter. Call this only once for a row. */
void compare_parts(struct compare_cell *cells, const struct compare_side *sides,
		   size_t n);
/* Returns true if the side has a row outside its filter. Call this before
 * compare_parts(), which rewrites the cells. */
bool compare_is_stray(const struct compare_cell *cell,
		      const struct compare_side *side);

/* -- flags: compare_side.scope; `first` is the first side ------------------ */
/* Does the row of this key take part? */
bool compare_scope_has_key(const struct compare_side *first, struct bytes key);
/* Can the scope include a row and leave some of its fields out? */
bool compare_scope_has_fields(const struct compare_side *first);
/* Sets the n values that do not count to NULL. */
void compare_scope_mask(const struct compare_side *first, struct bytes key,
			struct value *values, size_t n);

#endif
