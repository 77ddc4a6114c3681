/* Dependencies between rows that wait to be written, by the target's foreign
 * keys. A row is ready if each of its parents is in the target, or is itself
 * among the ready rows. apply.references.list_dependencies fills in the
 * dependencies, and the write planner (connectors/common/planner/) implements
 * these functions.
 *
 * A reference is matched to its parent by a *name*: a digest of the table, the
 * columns and the values. A collision only causes a row to be tried too early.
 *
 * One thread; no I/O except through struct row_deps_target. It copies the
 * names, keeps nothing of the rows, and borrows the keys. */
#ifndef CONNECTORS_INTERFACE_ROW_DEPS_H
#define CONNECTORS_INTERFACE_ROW_DEPS_H

#include "proto/definition_types.h"
#include "proto/value.h"

struct apply_group;   /* interface/apply.h */
struct apply_rejects; /* interface/apply.h */
struct apply_row;     /* interface/apply_row.h */

enum { ROW_DEPS_COLUMNS = 16 };

/* A foreign key of a table that is written to; or, without a parent, columns of
 * it that no two rows have alike. */
struct row_deps_key {
	uint32_t child_id;  /* of the definition */
	uint32_t parent_id; /* 0: rows of it do not come this way */
	const char *parent; /* as the system calls it; or NULL */
	size_t n;           /* columns; more are no key to us */
	const char *columns[ROW_DEPS_COLUMNS]; /* of the parent, or its own */
	uint32_t fields[ROW_DEPS_COLUMNS];     /* of the child, that refer */
	uint32_t parent_fields[ROW_DEPS_COLUMNS];
	bool is_partial; /* as of a reference */
};

/* What these fields have, as a name; 0: some is NULL, or not told. */
uint64_t row_deps_digest(const struct row_deps_key *key, const uint32_t *fields,
			 const struct value *values, uint32_t n);

/* What a row refers to, by the fields of the key. */
struct row_deps_parent {
	const struct apply_row *row;
	bool is_there;
};
struct row_deps_target {
	void *ctx;
	const struct row_deps_key *keys;
	size_t n_keys;
	/* Sets is_there. */
	int (*find)(void *ctx, const struct row_deps_key *key,
		    struct row_deps_parent *list, size_t n, struct err *e);
	/* Has the system the row, by its key? 1: yes; 0: no. */
	int (*there)(void *ctx, const struct apply_row *row, struct err *e);
	/* Who has the values of the row in the columns of a key without a
	 * parent: that row, as a change, appended to out. Perhaps it is the
	 * row itself. */
	int (*rival)(void *ctx, const struct row_deps_key *key,
		     const struct apply_row *row, struct value_buf *out,
		     struct err *e);
	/* Which of the rows that are unfit fit by now, as the tables are
	 * declared: sets is_fit, one a row. NULL: all do. */
	int (*fit)(void *ctx, const struct apply_row *rows, size_t n,
		   bool *is_fit, struct err *e);
	size_t find_max; /* parents of one call of find; 0: any */
	/* The system accepts an update that keeps a dangling reference, and
	 * `find` can search the child's own table. */
	bool keeps_orphans;
};
/* Appends a row that the system has, as `rival` gives it. */
void row_deps_append_row(const Synod__Definition__Table *t,
			 struct value *values, struct value_buf *out);
/* The row of another key that has a value which must be unique, and which this
 * row wants; *key, if asked for: which value. Nothing: there is none. */
int row_deps_find_duplicate(const struct row_deps_target *ask,
			    const struct apply_row *row, struct value_buf *out,
			    const struct row_deps_key **key, struct err *e);

struct row_deps *row_deps_new(void);
void row_deps_free(struct row_deps *r); /* NULL is allowed */
/* Rows that want to be written. Their places count on from those before. An
 * error is that of the question. */
int row_deps_add_rows(struct row_deps *r, const struct row_deps_target *ask,
		      const struct apply_row *rows, size_t n, struct err *e);
size_t row_deps_count(const struct row_deps *r); /* rows so far */
/* One more row, by hand; what it brings; what it needs and is not there. */
size_t row_deps_add_row(struct row_deps *r);
void row_deps_provide(struct row_deps *r, size_t row, uint64_t name);
void row_deps_require(struct row_deps *r, size_t row, uint64_t name,
		      const struct row_deps_key *key);

/* The places of those that can be written, into out, which has room for all:
 * each behind what it refers to; what refers to each other side by side. How
 * many. */
size_t row_deps_ready(struct row_deps *r, size_t *out);
/* After that: does the row refer to anything that is not there yet? */
bool row_deps_has_needs(const struct row_deps *r, size_t row);
/* After that: also sets is_wanted (one per row) of the rows that the wanted
 * ones need. Only rows that can be written may be wanted. */
void row_deps_add_needed(const struct row_deps *r, bool *is_wanted);
/* Behind that: by which key does a row wait that cannot? NULL: it can be
 * written. */
const struct row_deps_key *row_deps_blocker(const struct row_deps *r,
					    size_t row);
/* Does it wait for itself, and not behind an earlier change of its row? */
bool row_deps_is_first(const struct row_deps *r, size_t row);
/* "it refers to id = 7 of public.customer, which is not there" */
void row_deps_text(const struct row_deps_key *key, const struct apply_row *row,
		   char *out, size_t cap);

/* Rejects the rows whose parent is neither in the target nor in the group. If
 * there are none, `order` gets the places of all rows, parents first; it may be
 * NULL. */
int row_deps_reject_orphans(const struct row_deps_target *ask,
			    const struct apply_group *g, size_t *order,
			    struct apply_rejects *rejects, struct err *e);

#endif
