/* Writers: whose changes of the target the log has. Each row of PostgreSQL
 * names the transaction that wrote it (xmin). Known are
 *   - who began before the horizon: that was over when a transaction of ours
 *     took its snapshot, and the capture has given that one since;
 *   - our own transactions, and those that the capture gave.
 * Whoever else wrote a row has changed it and is not in the log yet. What is in
 * doubt counts as known. But the stream does not tell the ids of
 * subtransactions: ours are noted, and what somebody else wrote behind a
 * savepoint may count as new until a transaction of ours comes back.
 *
 * A row that is so old that its id looks like one to come is asked for as a
 * frozen one (2): apply_sql.c.
 *
 * Ids are those of txid_current(), 64 bits; the stream and the rows have the
 * lower 32. Pure; one thread. */
#ifndef CONNECTORS_POSTGRES_WRITERS_H
#define CONNECTORS_POSTGRES_WRITERS_H

#include "connectors/postgres/sql.h"
#include "proto/value.h"

enum { WRITERS_OWN = 64, WRITERS_KNOWN = 512 };

struct writers_own {
	uint64_t id, horizon; /* of its snapshot */
};

struct writers {
	uint64_t horizon;
	uint64_t known[WRITERS_KNOWN]; /* ascending, from the horizon on */
	size_t n;
	struct writers_own own[WRITERS_OWN]; /* not yet given by the capture */
	size_t n_own;
};

/* Nobody from there on is known. */
void pg_writers_begin(struct writers *w, uint64_t horizon);
/* A transaction of ours was committed. */
void pg_writers_add_own(struct writers *w, const struct writers_own *own);
/* Adds the ID of one of our subtransactions, unless it cannot be a child of
 * `parent`: a row that we left unchanged keeps an older ID. */
void pg_writers_add_subtxn(struct writers *w, uint64_t parent, uint32_t id);
/* What the capture gave: ids as the stream has them, varints. */
void pg_writers_learn(struct writers *w, struct bytes ids);
/* Returns true if such IDs include one of our transactions that was not learned
 * yet. */
bool pg_writers_have_own(const struct writers *w, struct bytes ids);
bool pg_writers_know(const struct writers *w, uint32_t id);
/* For PostgreSQL: the horizon; and the beginning of an array, "{1,2,". */
void pg_writers_print(const struct writers *w, char horizon[16],
		      struct sql *known);

#endif
