/* The load that relays are compared with: a table "item" of six columns, and
 * changes of it that are the same in every run, each of one row: 7 of 10
 * update, 2 insert, 1 deletes. They are written by the server itself, so that a
 * run does not measure a client. */
#ifndef BENCH_CHURN_H
#define BENCH_CHURN_H

#include <stdbool.h>
#include <stdint.h>

#include "bench/side.h"

struct churn {
	uint64_t n_changes;
	uint64_t per_transaction;
};

/* Statements that make the table, empty, and what the rest needs. */
extern const char churn_schema[];
/* Rows with the keys 1 .. n, about 150 bytes each. */
int churn_fill(struct side_link *link, uint64_t n_rows, struct err *e);
/* As many rows as the changes need to find something to update. */
uint64_t churn_rows(const struct churn *c);
/* Commits them all; n_rows as given to churn_fill. */
int churn_write(struct side_link *link, const struct churn *c, uint64_t n_rows,
		struct err *e);

/* Commits of one changed row each, with keys of 1 .. n_keys (an even number):
 * mostly updates, and some deletes. Shared, both sides write to all of them;
 * else each to its own half. */
struct strife {
	uint64_t n_changes; /* of a side */
	uint64_t n_keys;
	bool is_shared;
};
int churn_strive(struct side_link *link, const struct strife *s, int side,
		 struct err *e);

/* A row of its own, written behind all that was written before; and wait until
 * it stands on the other side. Marks count from 1 in a run. */
int churn_mark(struct side_link *from, unsigned mark, struct err *e);
int churn_wait_mark(struct side_link *to, unsigned mark, int timeout_ms,
		    struct err *e);
/* ERR_CORRUPT when the two tables are not the same, row by row. */
int churn_compare_table(struct side_link *a, struct side_link *b,
			const char *table, struct err *e);
/* The same for "item". */
int churn_compare(struct side_link *a, struct side_link *b, struct err *e);
/* How many rows one of the two has otherwise, or does not have. */
int churn_differing(struct side_link *a, struct side_link *b, uint64_t *out,
		    struct err *e);

#endif
