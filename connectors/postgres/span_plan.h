/* Span plan: how a table is divided for its initial load, from its size and a
 * sample of its rows. All figures are estimates, which affect only speed. One
 * thread. */
#ifndef CONNECTORS_POSTGRES_SPAN_PLAN_H
#define CONNECTORS_POSTGRES_SPAN_PLAN_H

#include "connectors/postgres/fetch.h"

struct span_plan {
	int64_t at_ms;
	uint64_t bytes;
	uint64_t n_rows_left; /* that are in no span yet */
	uint64_t n_rows_taken;
	uint32_t n_span_rows;
	uint32_t n_chunk_rows; /* of the first chunk, if it uses the log */
	bool is_one_span;
	bool is_dense; /* see fetch_from */
};

/* False if the server does not answer. */
bool pg_span_plan(const struct fetch *f, struct session *s,
		  struct span_plan *out);
/* Accounts for one span, and returns its estimated number of rows. */
uint32_t pg_span_plan_take(struct span_plan *p);
/* The total size of the tables that have at least bytes_min and are not locked
 * exclusively; 0 on failure. */
uint64_t pg_span_plan_total(struct session *s, const uint32_t *oids, size_t n,
			    uint64_t bytes_min);

#endif
