/* Scribe: an application, a thread, that inserts, updates and deletes rows of
 *   book (id bigint primary key, n bigint)
 * until it is stopped or its server goes, and notes what it did. Most of its
 * keys are its own; the last SCRIBE_KEYS of the table are everybody's. */
#ifndef TESTS_E2E_SCRIBE_H
#define TESTS_E2E_SCRIBE_H

#include "tests/e2e/links.h"

enum {
	SCRIBE_KEYS = 100,
	SCRIBE_SIDES = 2,
	SCRIBE_ROWS = (SCRIBE_SIDES + 1) * SCRIBE_KEYS
};

struct scribe_spec {
	const struct side *side; /* copied */
	unsigned nth;            /* its keys begin at nth * SCRIBE_KEYS */
	/* Not 0: each transaction sets n of this row to its own number, from 1
	 * on. So that row tells how many of them a side has. */
	int64_t tally_id;
	uint64_t seed;
};
struct scribe_write {
	unsigned id;
	int64_t n; /* 0: it was deleted */
};

struct scribe;
struct scribe *scribe_start(const struct scribe_spec *plan);
/* Until it has made so many more transactions. */
void scribe_await(struct scribe *s, size_t n);
/* Its transactions, lent until scribe_free. Where its server went, nobody knows
 * whether the last one counts. */
const struct scribe_write *scribe_stop(struct scribe *s, size_t *n);
void scribe_free(struct scribe *s);

#endif
