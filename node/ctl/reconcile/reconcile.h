/* What the `reconcile` commands share with each other and with `status`, `sync
 * show` and `doctor`: the verification state of tables, which is part of the
 * overview, and the recorded differences, which are read in pages. */
#ifndef NODE_CTL_RECONCILE_RECONCILE_H
#define NODE_CTL_RECONCILE_RECONCILE_H

#include "node/ctl/health.h"
#include "node/ctl/overview.h"
#include "node/ctl/result.h"
#include "node/ctl/stop.h"
#include "proto/parity.h"

/* -- scope.c: the tables that a command is about ----------------- */
struct reconcile_table {
	const Synod__Admin__SyncInfo *sync;
	const Synod__Admin__TableVerification *state;
};

struct reconcile_tables {
	struct reconcile_table *list; /* malloc'ed; borrows from an overview */
	size_t n;
};

/* Appends the tables of a sync, in the order of the definition. */
void reconcile_add_tables(struct reconcile_tables *t,
			  const Synod__Admin__SyncInfo *sync);
/* Those that need attention most come first. */
void reconcile_sort(struct reconcile_tables *t);

/* The tables that the first argument and --table select. */
struct reconcile_scope {
	struct overview overview;
	struct reconcile_tables tables;
};

/* Asks all endpoints. 0, or the exit code: no such sync or table, or the
 * cluster is too old to verify. Clear it in any case. */
int reconcile_scope_read(struct ctl *c, struct reconcile_scope *s);
/* The same from s->overview, which the caller has filled. */
int reconcile_scope_select(struct ctl *c, struct reconcile_scope *s);
void reconcile_scope_clear(struct reconcile_scope *s);

/* Sends a request that is safe to repeat, and repeats it at the next endpoint
 * while a fail-over may be the reason that it fails. Returns the code of the
 * answer; clear that in any case. */
int reconcile_ask(struct ctl *c, struct stop *stop,
		  const Synod__Admin__ReconcileRequest *body,
		  struct link_answer *out);

/* -- run.c ------------------------------------------------------- */
/* Waits for the verification that the entry `request` asked for, or with 0 asks
 * for one, and then reads the scope again. 0, or the exit code. */
int reconcile_verify(struct ctl *c, struct stop *stop,
		     struct reconcile_scope *s, uint64_t request);
/* The monotonic clock, for deadlines. */
int64_t reconcile_steady_ms(void);

/* -- status.c ---------------------------------------------------- */
/* The state to show. request: the log index of the request that the command
 * waited for, or 0. Only an answer to it counts as a result then. */
enum parity_state reconcile_state(const Synod__Admin__TableVerification *v,
				  uint64_t request);
/* A list aside with a row a table. */
void reconcile_put_tables(struct output *o, const char *key,
			  const struct reconcile_tables *t, uint64_t request);
/* For `status`: a short list aside. On a terminal it has only the tables that
 * need attention most, a count of the others, and an empty line. */
void reconcile_put_summary(struct output *o,
			   const Synod__Admin__OverviewResponse *all);

/* -- health.c ---------------------------------------------------- */
/* One problem for all differences of a sync; after health_about. */
void reconcile_judge(struct health *h, const Synod__Admin__SyncInfo *sync);
/* For `doctor`: "items: equal, verified 3h5m ago; ...". "": nothing is known.
 * Returns whether rows differ. */
bool reconcile_describe(const Synod__Admin__SyncInfo *sync, int64_t now_us,
			char *buf, size_t cap);
/* Fails the command because the table violates a foreign key. */
int reconcile_fail_violation(struct ctl *c, const char *table,
			     const char *text);
/* Appends "240 equal, 2 pending". */
void reconcile_count_states(const struct reconcile_table *list, size_t n,
			    char *buf, size_t cap);

/* -- rows.c ------------------------------------------------------ */
struct reconcile_row {
	const char *sync, *table; /* sync may be NULL */
	/* Its key, its kind and the sides that have it or lack it. */
	const Synod__Admin__Difference *recorded;
	/* Its fields; may be the same message, or NULL. */
	const Synod__Admin__Difference *current;
	const char *note; /* may be NULL */
};

/* output_begin with the columns of differences. */
void reconcile_begin_rows(struct output *o);
/* Likewise for a shadow report, which says since when the source has a value.
 */
void reconcile_begin_shadow_rows(struct output *o);
/* One line for each side that lacks the row and each value that differs. */
void reconcile_put_row(struct output *o, const struct reconcile_row *row);

/* -- report.c ---------------------------------------------------- */
struct reconcile_report {
	uint64_t limit;   /* rows to show */
	uint64_t request; /* as for reconcile_state */
	/* Out: */
	uint64_t n_shown, n_differing;
	struct err e; /* why rows or their values are not shown; code 0: none */
	char hint[LINK_HINT_MAX];
};

/* Writes the tables as a list aside, and their differences as rows. */
void reconcile_report(struct ctl *c, struct stop *stop,
		      const struct reconcile_tables *tables,
		      struct reconcile_report *r);
/* In CSV, a line for a table that was not verified: an export without one would
 * say that it is equal. */
void reconcile_put_unverified(struct output *o, const char *sync,
			      const Synod__Admin__TableVerification *v,
			      uint64_t request);
/* A note for each table that was not verified completely. Returns how many
 * there are. */
size_t reconcile_note_unverified(struct ctl *c,
				 const struct reconcile_tables *t,
				 uint64_t request);

extern const struct result_member reconcile_report_summary[];

extern const struct shape shape_difference, shape_shadow_difference,
	shape_sync_verification, shape_table_verification;

#endif
