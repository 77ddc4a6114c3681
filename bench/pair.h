/* Two throw-away PostgreSQL servers with the same large table, `item`, and the
 * differences that synod-bench reconcile plants in the second. The main thread
 * only. */
#ifndef BENCH_PAIR_H
#define BENCH_PAIR_H

#include <stdbool.h>

#include "bench/pg_server.h"
#include "bench/side.h"

enum { PAIR_PLANTED = 1000, PAIR_ROWS_MIN = 5000 };

struct pair {
	struct pg_server *servers[2];
	struct side sides[2]; /* "a" and "b" */
	uint64_t n_rows;
	int64_t planted[PAIR_PLANTED]; /* keys, after pair_plant */
};

/* Starts both servers and fills their tables. Close it in any case. */
int pair_open(struct pair *p, uint64_t n_rows, struct err *e);
void pair_close(struct pair *p);
/* A fifth each: rows that are missing, are extra, differ in one field, have
 * swapped values with a neighbour, and have an empty text in place of NULL. */
int pair_plant(struct pair *p, struct err *e);
/* ERR_CORRUPT if the servers' own MD5 sums of the tables differ. */
int pair_check_equal(struct pair *p, struct err *e);
double pair_cpu_s(const struct pair *p); /* of both servers so far */

#endif
