/* Sets: the rows of a group, sorted. A set has rows of one table, one operation
 * and one choice of fields, each key once, and is written by one statement.
 * Written one after the other the sets leave the tables as the rows in order
 * do, if both succeed; when a set fails, the rows in order are what counts.
 *
 * What makes that true:
 *   - Several changes of a row become one (its net change) where that is the
 *     same; else they stand in different sets, in order.
 *   - Rows of different keys may change places only where nothing but their
 *     values comes of them: not where triggers or rules of the application
 *     look on, not where a deletion spreads, and not where two encodings of a
 *     key may be the same key to the server. A MOVE and a TRUNCATE stay where
 *     they are.
 * Foreign keys and unique columns are respected as far as they are known, so
 * that a set seldom fails.
 *
 * Pure; one thread; all of it lives in the caller's arena. */
#ifndef CONNECTORS_POSTGRES_SETS_H
#define CONNECTORS_POSTGRES_SETS_H

#include "connectors/postgres/apply.h"
#include "proto/limits.h"

enum {
	/* A set of fewer rows is written row by row: measured, see
	 * docs/internals/design/libpq.md. */
	APPLY_SET_ROWS_MIN = 16,
	/* One statement. Beyond: another set. Each set is sorted by itself, so
	 * the larger it is, the more of its rows share a page. */
	APPLY_SET_ROWS_MAX = LIMIT_APPLY_GROUP_ROWS,
	/* Sets that a row is compared with to find its own. Beyond: a new one.
	 */
	APPLY_SETS_BACK = 16,
	/* Rows that were read go by COPY from so many on: it needs two round
	 * trips of its own. */
	APPLY_COPY_ROWS_MIN = 200,
};
/* Encoded changes of one statement. Beyond: another set. */
#define APPLY_SET_BYTES ((size_t)1 << 20)

struct sets_row {
	const struct apply_row *row; /* of the group, or several in one */
	struct sets_row *next;
	size_t set, floor; /* where it stands; not before this one */
	bool is_gone;      /* another one has taken its place */
};

struct apply_set {
	struct apply_target *target;
	enum apply_op op;
	const uint8_t *fields; /* which are written: one byte a field */
	struct sets_row *first, *last;
	size_t n, n_bytes; /* without those that are gone */
	bool is_fixed;     /* nothing passes it */
	bool may_be_bound; /* some row: each is asked for by itself */
	bool may_copy;     /* then it is as large as it likes */
};

struct sets {
	struct apply_set *sets;
	size_t n;
	/* Rows of sets that are worth a statement. 0: write the rows in order.
	 */
	size_t n_in_sets;
};

/* Is the set written by one statement? */
bool pg_apply_set_pays(const struct apply_set *s);
/* And is that a COPY? */
bool pg_apply_set_copies(const struct apply_set *s);
/* ERR_SCHEMA: a row of a table that the setup does not have. */
int pg_sets_make(struct apply_handle *h, const struct apply_group *g,
		 struct sets *out, struct err *e);
/* What may be done with rows of the target, from its schema. */
void pg_apply_sets_target(struct apply_target *t);

#endif
