/* A copy job moves the rows of one table through two SQL sessions, and verifies
 * them. table_copy.c runs the jobs that it and its helpers have planned.
 *
 * A function that takes a struct err fails for one table alone. The others
 * return an exit code, as in replicate.h. One thread. */
#ifndef NODE_CTL_REPLICATE_COPY_JOB_H
#define NODE_CTL_REPLICATE_COPY_JOB_H

#include "node/ctl/replicate/copy_column.h"
#include "node/ctl/replicate/table_copy.h"

/* Does not depend on the order of the rows. */
struct copy_digest {
	uint64_t n_rows, sum;
};

struct copy_job {
	const char *name; /* for people */
	/* On each side, what follows FROM to select the rows. */
	const char *rows[REPLICATE_SIDES];
	const char *into; /* the target's quoted table */
	/* The statements that empty it; NULL: DELETE FROM its `rows`. */
	const char *clear_sql;
	/* Why the target must only be compared, not written; or NULL. */
	const char *read_only_reason;
	struct copy_column *columns;
	size_t n_columns;
	struct copy_digest digest; /* of what was copied */
	struct copy_job *next;
};

struct copier {
	struct replicate *r;
	struct sql_client sessions[REPLICATE_SIDES];
	enum native_kind dialects[REPLICATE_SIDES];
	size_t statement_bytes_max; /* in the target */
	struct copy_job *verified;  /* the jobs that have succeeded */
	struct copied_tables results;
	bool is_comparing; /* no row is written */
};

/* An INSERT has about this size, unless one row is larger. */
enum { COPY_BATCH_BYTES = 512 * 1024, COPY_PROGRESS_MS = 10000 };

/* As writer_text, in the dialect of one side. */
#define COPY_SQL(c, side, ...) \
	writer_text(&(c)->r->sides[side].writer, __VA_ARGS__)

/* A copier without sessions. */
struct copier copier_of(struct replicate *r);
static inline bool copier_is_within(const struct copier *c,
				    enum native_kind dialect)
{
	return c->dialects[REPLICATE_SOURCE] == dialect &&
	       c->dialects[REPLICATE_TARGET] == dialect;
}
/* Opens both sessions. The caller closes the copier, also after a failure. */
int copier_open(struct copier *c);
void copier_close(struct copier *c);
/* The result lives in the command's arena. */
int copier_query(struct copier *c, size_t side, const char *sql,
		 struct sql_result *out, struct err *e);
/* Adds an entry to the results. After a failure, which `outcome` describes, it
 * rolls back by opening new sessions. */
int copier_report(struct copier *c, const char *name, uint64_t n_rows,
		  const struct err *outcome);
/* For a table that the check for an empty target has not covered: may its rows
 * be replaced? That is so if `rows` (what follows FROM) were empty when this
 * was first asked, which the state file remembers. */
bool copier_claim(struct copier *c, const char *name, const char *rows);
#define COPY_UNCLAIMED "the target had rows of its own, which were kept"

/* A job without columns, for quoted tables. It lives in the command's arena. */
struct copy_job *copy_job_new(struct copier *c, const char *name,
			      const char *source, const char *target);
/* Returns the new column, which is valid until the next one is added. */
struct copy_column *copy_job_add(struct copier *c, struct copy_job *job,
				 const struct connector_column *source,
				 const struct connector_column *target);
/* Replaces the target's rows, and commits if they equal the source's. */
int copy_job_run(struct copier *c, struct copy_job *job, struct err *e);
/* ERR_CHANGED: the source no longer has the rows that were copied. */
int copy_job_recheck(struct copier *c, const struct copy_job *job,
		     struct err *e);

#endif
