/* Counts the writes to a target's tables (apply.monitor.count_writes).
 *
 * The server's statistics count the rows that anyone inserts, updates or
 * deletes, even in a transaction that is rolled back. Our share is summed from
 * the results of our statements. Rows that no result shows, such as those of a
 * cascade, therefore count as another client's. */
#ifndef CONNECTORS_POSTGRES_APPLY_COUNT_H
#define CONNECTORS_POSTGRES_APPLY_COUNT_H

#include "connectors/postgres/apply_pipe.h"

/* Adds the rows that a successful statement has written. */
void pg_count_result(struct apply_handle *h, const struct sent *s, PGresult *r);
int pg_count_writes(struct apply_handle *h, struct apply_writes *out,
		    struct err *e);

#endif
