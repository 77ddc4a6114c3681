/* The connector's half of a guarded write (apply_row.expected). A connector
 * locks and reads each guarded row, and passes it to expected_check(). If any
 * row differs, it rolls back and returns the result of expected_reject().
 * docs/internals/design/guarded-writes.md gives the reasons.
 *
 * Pure; one thread. */
#ifndef CONNECTORS_COMMON_TABLE_EXPECTED_H
#define CONNECTORS_COMMON_TABLE_EXPECTED_H

#include "connectors/interface/apply.h"

/* The rows of one call that were not as expected. Zero is an empty list. */
struct expected_misses {
	struct map *set;
};

/* `found` has a value for each of the table's fields, or is NULL if the target
 * has no such row. The notation of a value does not count. */
bool expected_matches(const struct apply_expected *expected,
		      const Synod__Definition__Table *table,
		      const struct value *found);

/* The row is a guarded one of the group, or a planner's copy of it. */
void expected_check(struct expected_misses *misses, const struct apply_row *row,
		    const struct value *found);
static inline bool expected_has_misses(const struct expected_misses *misses)
{
	return misses->set != NULL;
}
/* Replaces the rejects with the misses, which must not be empty. Clears the
 * misses, and returns ERR_DATA. */
int expected_reject(struct expected_misses *misses, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e);
void expected_clear(struct expected_misses *misses);

#endif
