/* Load: writers of a test, each a thread with a link of its own to one side,
 * that change rows at random and remember what the database confirmed: every
 * write stores its uid, and the writer notes the uid that it found, so that
 * which write knew of which can be told without Synod.
 *
 * The table that they write:
 *   id bigint primary key, uid text, saw text, n bigint, note text
 * Every write makes all columns but the key what no other write makes them:
 * there is nothing that could be merged of two. */
#ifndef TESTS_E2E_LOAD_H
#define TESTS_E2E_LOAD_H

#include "tests/e2e/links.h"

/* Creates the table, empty. */
void load_create_table(const struct side *s, const char *table);
/* Columns of more types, which CHURN changes when the plan says so; and all of
 * a row as every system prints it. */
void load_add_types(const struct side *s, const char *table);
#define LOAD_TYPED                                                         \
	"id,uid,saw,n,note,amount,day,seen,CASE WHEN is_on THEN 1 ELSE 0 " \
	"END,token"

/* Rows 1 to n of "item", the same wherever they are put. */
void load_put_rows(const struct side *s, unsigned n);

/* A table "ballast", and one round of rows for it that no other round has: they
 * fill a log, which does not compress. */
/* A row has so many random bytes, as hexadecimal digits. */
enum { LOAD_BALLAST_ROWS = 60, LOAD_BALLAST_BYTES = 50000 };
#define LOAD_BALLAST "SELECT id,length(body) FROM ballast ORDER BY id"
void load_create_ballast(const struct side *s);
void load_add_ballast(const struct side *s, int round);

enum load_kind {
	LOAD_CHURN,    /* insert, update, delete, change of key, 1-100 rows */
	LOAD_REGISTER, /* updates of rows that exist: one a transaction */
	LOAD_APPEND,   /* inserts of new rows: one a transaction */
};

struct load_spec {
	const struct side *side;
	const char *table;
	enum load_kind kind;
	const char *prefix; /* of its uids: one of its own for each writer */
	unsigned n_keys;    /* keys are 1..n_keys (APPEND: from first_key) */
	int64_t first_key;
	bool is_typed;
	unsigned per_second; /* transactions; 0: as fast as it can */
	uint64_t seed;
};

struct load;
struct load *load_start(const struct load_spec *plan);
/* Confirmed transactions so far. Any thread. */
uint64_t load_confirmed(struct load *l);
/* Until each has confirmed so many, however long that takes; the test fails
 * when one of them stands still. */
void load_await(struct load *const *list, size_t n, uint64_t wanted);
/* Ask all to stop, then wait. */
void load_stop(struct load **list, size_t n);
/* Two writers on each of at most three sides, like this one but for prefix and
 * seed, until each has confirmed so many. They are put into list, stopped. */
void load_run(const struct side *const *sides, size_t n_sides,
	      struct load_spec spec, uint64_t wanted, struct load **list);
void load_free(struct load **list, size_t n);

/* What a writer confirmed, in its order. */
struct load_write {
	int64_t key;
	char uid[24];    /* empty: the row is gone, deleted or to another key */
	char saw[24];    /* empty: there was no row */
	bool is_unknown; /* the link broke at the commit */
	/* By the wall clock: it was committed between the two. */
	int64_t from_us, to_us;
};
const struct load_write *load_writes(const struct load *l, size_t *n);

#endif
