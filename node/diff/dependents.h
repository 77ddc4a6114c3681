/* Counts the rows that a target's foreign keys would delete or change along
 * with those that Synod replaces. It only reads. Tables that it has no time or
 * no permission to count are still named.
 *
 * One thread, which it blocks in the connection. */
#ifndef NODE_DIFF_DEPENDENTS_H
#define NODE_DIFF_DEPENDENTS_H

#include "node/diff/impact.h"

struct dependent_count {
	const char *table;
	uint64_t n_deleted, n_changed;
	uint64_t bytes;  /* of their old and new versions */
	bool is_partial; /* there may be more */
	/* By ON UPDATE CASCADE. Such rows are neither counted nor journaled. */
	bool follows_updates;
};

struct dependents;

/* Borrows what the target points to. */
struct dependents *dependents_new(const struct connector_target *target);
void dependents_free(struct dependents *d);
/* Adds a table that Synod writes. Borrows the request's table. */
void dependents_add(struct dependents *d, const struct impact_request *request,
		    const struct impact_result *found);
/* Looks rows up for about this long. An error means that the foreign keys could
 * not be read. */
int dependents_count(struct dependents *d, int64_t budget_us, struct err *e);
/* The next affected table, lent; or NULL. *at starts at 0. */
const struct dependent_count *dependents_next(const struct dependents *d,
					      size_t *at);

#endif
