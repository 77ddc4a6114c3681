/* Attnum: which attribute numbers the columns of a Relation message have.
 *
 * The message has no numbers, but it lists the columns in their order, a number
 * is never reused, and the catalog keeps those of dropped columns. That decides
 * the matter unless columns have been dropped since. Then the assignment that
 * needs the fewest unseen renames and type changes is taken, if there is only
 * one. Pure; any thread. */
#ifndef CONNECTORS_POSTGRES_ATTNUM_H
#define CONNECTORS_POSTGRES_ATTNUM_H

#include "base/arena.h"
#include "connectors/postgres/pgoutput_decode.h"

/* A column that the table may have had at the time of the message. */
struct attnum_candidate {
	uint16_t number;
	/* Before the message; NULL and 0 if it did not exist yet. */
	const char *old_name;
	uint32_t old_type;
	/* In the catalog; NULL and 0 if it has been dropped. */
	const char *name;
	uint32_t type;
	bool is_generated; /* a message may omit it */
	/* It was dropped by a transaction that is older than the message's. */
	bool is_dropped_earlier;
};

struct attnum_question {
	const struct attnum_candidate *candidates; /* by number */
	size_t n_candidates;
	const struct pgoutput_column *columns;
	size_t n_columns;
};

struct attnum_answer {
	const struct attnum_candidate *candidate; /* the first that fits best */
	bool is_ambiguous;                        /* another fits as well */
};

/* Returns one answer for each column, or NULL if no assignment is possible. */
struct attnum_answer *pg_attnum_assign(const struct attnum_question *q,
				       struct arena *arena);

#endif
