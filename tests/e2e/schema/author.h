/* Author: an application that writes to the tables of a schema. Pure: it says
 * what its next transaction is, and knows which of its rows are there and what
 * they refer to, so every statement is one that the database takes.
 *
 * An author deletes and moves only rows that it has made; the shared ones
 * (schema.h) it updates, as all others do. So no statement of its may fail,
 * whatever others write on any side. */
#ifndef TESTS_E2E_SCHEMA_AUTHOR_H
#define TESTS_E2E_SCHEMA_AUTHOR_H

#include "base/rng.h"
#include "tests/e2e/schema/schema.h"

enum { AUTHOR_ROWS_MAX = 24 }; /* of a table */

struct author_row {
	uint64_t number; /* 0: no row */
	uint64_t refs[SCHEMA_REFS_MAX];
	uint64_t mark;
	/* Goes now: by a statement of its own, or along with another row. */
	bool is_going, is_told;
};
struct author {
	const struct schema *schema;
	enum side_kind kind;
	struct rng rng;
	unsigned depth; /* of inserts: parents of parents */
	uint64_t next;  /* number of a row, or mark, that nobody has used */
	struct author_row rows[SCHEMA_TABLES_MAX][AUTHOR_ROWS_MAX];
	uint64_t
		free_marks[SCHEMA_TABLES_MAX]; /* of a row that went; 0: none */
};

/* which: no two authors of a schema have the same, below 1000. */
void author_init(struct author *a, const struct schema *s, enum side_kind kind,
		 uint64_t seed, unsigned which);
/* The shared rows, in one transaction; the same on every side. */
void author_share(const struct schema *s, enum side_kind kind, FILE *out);
/* The next transaction, from its beginning to its commit. It has to be
 * committed before the next one is asked for. */
void author_write(struct author *a, FILE *out);
/* Its rows in a table. */
unsigned author_count(const struct author *a, unsigned table);

/* Single statements; any: what the row's values are made from. */
void author_print_begin(enum side_kind kind, FILE *out);
void author_print_insert(const struct schema *s, const struct schema_table *t,
			 const struct author_row *r, uint64_t any, FILE *out);

#endif
