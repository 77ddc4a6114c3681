/* Lets a comparison tolerate only what `lossy: allow` explains. It rounds each
 * side's value as the least precise column does, so 12.345 equals 12.35 but not
 * 99. Values that no side can alter are compared exactly.
 *
 * Digests cannot express a tolerance, so this needs the one exact way in which
 * the table's sides round a field. If there are several, or a side is not an
 * SQL database, the field is left to compare_digest(), which checks for NULL.
 *
 * The result depends on the columns' current types. Digests that must stay
 * valid, as in an inventory or the repair journal, are made without it.
 *
 * One thread at a time. */
#ifndef NODE_TASK_RECONCILE_COMPARE_ROUNDING_H
#define NODE_TASK_RECONCILE_COMPARE_ROUNDING_H

#include "base/err.h"

struct compare_sides;
struct reader_row;
struct rounding;

/* Borrows the sides. Returns NULL if there is nothing to round; the other
 * functions accept that. */
struct rounding *rounding_new(const struct compare_sides *sides);
void rounding_free(struct rounding *r);
/* Reads the column types from the databases, unless it has done so before. */
int rounding_prepare(struct rounding *r, struct err *e);
/* Replaces the row's values by ones that are only good for digests, and valid
 * until the next call. Call it after canonical_row(). */
void rounding_apply(struct rounding *r, struct reader_row *row);

#endif
