/* Key ranges that cover a set of inserted rows. A plain INSERT is up to twice
 * as fast as an upsert, but fails where a load has already brought a row. One
 * index probe for each range shows that none of the rows exists.
 *
 * A range fixes the first columns of the key and bounds the next one. For the
 * key (invoice, line) and the rows (7, 1) to (7, 9) and (8, 1) to (8, 5):
 *
 *   invoice = 7 and line between 1 and 9
 *   invoice = 8 and line between 1 and 5
 *
 * If invoices had too few lines to pay for a probe each, the one range would be
 * "invoice between 7 and 8". Pure; any thread. */
#ifndef CONNECTORS_POSTGRES_APPLY_RANGES_H
#define CONNECTORS_POSTGRES_APPLY_RANGES_H

#include "connectors/postgres/apply.h"

enum { RANGE_COLUMNS_MAX = 4 };

/* The leading integer columns of a table's key, in the order of its index. */
struct range_key {
	size_t fields[RANGE_COLUMNS_MAX];
	size_t n;
};

struct apply_ranges {
	struct range_key key; /* the fixed columns, and then the bounded one */
	/* key.n + 1 numbers for each range: the fixed values, the minimum and
	 * the maximum. */
	int64_t *bounds;
	size_t n;
};

/* It has no fields if the table's key allows no ranges. */
struct range_key pg_ranges_find_key(const struct apply_target *t);
/* Has the source inserted this row, with an integer in each of the fields? */
bool pg_ranges_may_cover(const struct range_key *key,
			 const struct apply_row *row);
/* For rows that pg_ranges_may_cover accepts. They need not be sorted, but then
 * get wider ranges. */
const struct apply_ranges *pg_ranges_cover(struct range_key key,
					   const struct apply_row *const *rows,
					   size_t n, struct arena *arena);
/* Appends a query that returns a row if the table has one in any range. It has
 * key.n + 1 parameters after the first n_before, which pg_ranges_bind adds. */
void pg_ranges_sql(const struct apply_ranges *r, const struct apply_target *t,
		   size_t n_before, struct sql *out);
void pg_ranges_bind(const struct apply_ranges *r, struct arena *arena,
		    struct apply_params *params);

#endif
