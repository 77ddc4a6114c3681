/* Store: the tables of the mock, each record with all its versions. It knows no
 * path and no form of an answer, so that any dialect can stand on it. It counts
 * what Synod does, and has each change told by hooks.h.
 *
 * With the mock's lock held. Pointers stay good until the mock is closed. */
#ifndef BENCH_API_STORE_H
#define BENCH_API_STORE_H

#include "bench/api/mock.h"

#include <jansson.h>

struct store_version {
	struct store_version *older;
	struct store_record *record;
	json_t *fields;
	int64_t sequence;   /* counts the changes of the whole store */
	int64_t at_ms;      /* by the mock's clock */
	int64_t updated_ms; /* the same in its steps */
	bool is_deleted;
};

struct store_record {
	struct store_table *table;
	char id[MOCK_ID_MAX];
	int64_t number; /* its place in the table, from 1 */
	struct store_version *now;
	/* For each field the sequence of a foreign edit that Synod has not been
	 * shown. */
	json_t *unseen;
};

struct store_table {
	struct store_table *next;
	char *name;
	struct store_record **records; /* also the deleted ones */
	size_t n;
	json_t *numbers; /* by id */
	json_t *once;    /* ids by Idempotency-Key */
};

struct store {
	struct store_table *tables;
	int64_t sequence;
	json_t *overwritten;
};

void store_clear(struct store *s);
int64_t store_now_ms(const struct mock *m);
/* Makes it where there is none. */
struct store_table *store_table(struct mock *m, const char *name);
/* NULL: there is none, or it is deleted. */
struct store_record *store_get(const struct store_table *t, const char *id);
/* Likewise the first whose field is this plain text. */
struct store_record *store_find(const struct store_table *t, const char *field,
				const char *text);
/* As a list shows it, which may be late. NULL: not yet. */
const struct store_version *store_listed(const struct mock *m,
					 const struct store_record *r);

/* A record without a version, for store_write. id NULL: the next number. A
 * deleted one of that id is used again. */
struct store_record *store_add(struct store_table *t, const char *id);
/* Lays the fields over those that it has; Synod's meet faults_bend first. */
void store_write(struct mock *m, struct store_record *r, json_t *fields,
		 bool is_foreign);
void store_delete(struct mock *m, struct store_record *r, bool is_foreign);
/* This version stands in the answer. It counts as seen if that is Synod's and
 * will arrive. */
void store_show(const struct exchange *x, const struct store_version *v);
/* For each field what it was in front of its last change. The caller's. */
json_t *store_before(const struct store_record *r);

/* Texts for the caller to free: a text without its quotes and NULL for null;
 * and JSON. */
char *store_plain(const json_t *value);
char *store_dump(const json_t *value);

#endif
