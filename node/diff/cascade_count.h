/* Counts the rows that a target's foreign keys would delete or change along
 * with those that Synod replaces. It only reads. Tables that it has no time or
 * no permission to count are still named.
 *
 * It belongs to one thread, which it blocks in the connection. */
#ifndef NODE_DIFF_CASCADE_COUNT_H
#define NODE_DIFF_CASCADE_COUNT_H

#include "node/diff/impact.h"

struct cascade_total {
	const char *table;
	uint64_t n_deleted, n_changed;
	uint64_t bytes;  /* of their old and new versions */
	bool is_partial; /* there may be more */
	/* By ON UPDATE CASCADE. Such rows are neither counted nor journaled. */
	bool follows_updates;
};

struct cascade_count;

/* Borrows what the target points to. */
struct cascade_count *cascade_count_new(const struct connector_target *target);
void cascade_count_free(struct cascade_count *c);
/* Adds a table that Synod writes. Borrows the request's table. */
void cascade_count_add(struct cascade_count *c,
		       const struct impact_request *request,
		       const struct impact_result *found);
/* Looks rows up for about this long. It may be called once. An error means that
 * the foreign keys could not be read. */
int cascade_count_run(struct cascade_count *c, int64_t budget_us,
		      struct err *e);
/* Returns the next affected table, or NULL. *at starts at 0. */
const struct cascade_total *cascade_count_next(const struct cascade_count *c,
					       size_t *at);

#endif
