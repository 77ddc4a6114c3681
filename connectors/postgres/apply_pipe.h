/* Pipe: rows of a group as one pipeline of statements, from `begin` to `commit`
 * or as far as the group goes, and what the server says to each. One thread. */
#ifndef CONNECTORS_POSTGRES_APPLY_PIPE_H
#define CONNECTORS_POSTGRES_APPLY_PIPE_H

#include "connectors/common/table/expected.h"
#include "connectors/postgres/apply_plan.h"

/* What was sent, in order, and so what the results are of. */
enum step {
	STEP_BEGIN,
	STEP_CHECKPOINT,
	STEP_ROW,
	STEP_SET,
	STEP_TYPES, /* of the set before it */
	STEP_GUARD,
	STEP_SUBTXN,
	STEP_END
};
struct sent {
	enum step step;
	const struct apply_row *row; /* STEP_ROW */
	const struct apply_set *set; /* STEP_SET, STEP_TYPES */
	bool is_check;               /* the STEP_ROW is an APPLY_EXPECT */
};

/* Each does what the one before it does; what that was refused for, it may be
 * spared. Only what the last one says counts. */
enum way { WAY_ROWS, WAY_SETS, WAY_COPY };

/* What of a transaction is written (apply_parts.c). */
enum share {
	SHARE_WHOLE, /* all that the group says */
	SHARE_OPEN,  /* the same without its commit */
	SHARE_FIRST, /* the first rows, without checkpoint and commit */
	SHARE_LAST,  /* behind them: the checkpoint, more rows, the commit */
};

struct writing {
	struct apply_handle *h;
	const struct apply_group *g;
	struct apply_plan plan;
	enum way way;
	enum share share;
	bool is_followed; /* another group is in the same pipeline */
	/* Adds at most one statement for each row, and one more, after BEGIN.
	 * May be NULL. */
	int (*send_guards)(struct writing *w, struct err *e);
	/* Gets the result that has set `code`. May be NULL. */
	void (*on_failure)(struct writing *w, const PGresult *r);
	void *ctx;
	/* The parameters of pg_guard_sql, which then follows the rows; or NULL.
	 */
	const struct apply_params *guard;
	/* If this is NULL, the rows' expectations are not checked. */
	struct expected_misses *misses;
	struct sent *sent;
	size_t n_sent, n_taken; /* results of the latter are here */
	bool *has_met;          /* a READ or ABSENT met a row */
	bool has_read;          /* some row has to be compared before the end */
	/* The first result that was an error. */
	int code;
	struct sent failed;
	bool is_missing;      /* it found no row to change */
	bool is_newer;        /* it found one that somebody has just changed, or
				 none where one was */
	bool is_invalid;      /* a row's own values are to blame */
	bool is_reference;    /* a foreign key stopped it */
	bool has_plan_failed; /* in an earlier attempt */
	struct err why;
	/* A row that could not be sent; behind it nothing was. */
	struct err unsent;
};

/* Plans the group for w->way, and lowers that to the simplest way that would
 * send the same. ERR_SCHEMA as of pg_apply_plan. */
int pg_pipe_plan(struct writing *w, struct err *e);
/* Send all of it, and do not wait for what the server says. An error is that of
 * the connection, here and in take. */
int pg_pipe_send(struct writing *w, struct err *e);
/* What the server says: w->code, and why. */
int pg_pipe_take(struct writing *w, struct err *e);
/* Both. */
int pg_pipe_run(struct writing *w, struct err *e);
/* In place of pg_pipe_take for a group that waits: sends COMMIT or ROLLBACK,
 * and only then reads all results. With w->code set, nothing was committed. */
int pg_pipe_finish(struct writing *w, bool commits, struct err *e);
/* Adds a statement that is prepared once for the session. */
int pg_pipe_send_prepared(struct writing *w, struct sent what, const char *sql,
			  const struct apply_params *params, struct err *e);
/* How the call ends when all is well; NULL: not at all. */
const char *pg_pipe_end(const struct writing *w);
/* As if the call had not been. */
int pg_pipe_undo(struct writing *w, struct err *e);
/* Undoes a call that has rejected rows, and with it the earlier calls unless
 * the group has may_undo_call. The call's savepoint must be the newest. */
int pg_pipe_reject(struct apply_handle *h, const struct apply_group *g,
		   struct apply_rejects *rejects, struct err *e);

#endif
