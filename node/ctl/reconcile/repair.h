/* What `repair run`, `repair undo`, `repair journal` and `restore`
 * share. */
#ifndef NODE_CTL_RECONCILE_REPAIR_H
#define NODE_CTL_RECONCILE_REPAIR_H

#include "node/ctl/reconcile/reconcile.h"

enum {
	LETTERS_POLL_MS = 250,
	/* How long dead letters that wait for other rows may make no progress.
	 */
	LETTERS_PATIENCE_MS = 10 * 1000
};

/* -- journal.c --------------------------------------------------- */
/* 0: c->response->repair is the answer; otherwise the exit code. */
int repair_ask(struct ctl *c, const Synod__Admin__RepairRequest *body);
/* A list aside with that one repair. */
void repair_put_info(struct output *o, const char *key,
		     const Synod__Admin__RepairInfo *info);
/* Writes rows of a repair, after repair_begin_rows, and counts them in *n. body
 * has the id and the filter. 0, or the exit code. */
void repair_begin_rows(struct output *o);
void repair_begin_rows_aside(struct output *o, const char *key);
int repair_put_rows(struct ctl *c, Synod__Admin__RepairRequest body,
		    uint64_t limit, uint64_t *n);
/* Likewise, and finds out why an undo did not restore them. */
struct repair_listed {
	uint64_t n;
	bool has_later_change, has_trigger_change;
};
int repair_list_rows(struct ctl *c, Synod__Admin__RepairRequest body,
		     uint64_t limit, struct repair_listed *out);

/* -- repair.c: each int is 0 or the exit code -------------------- */
struct repair {
	struct ctl *c;
	struct stop stop;
	Synod__Admin__RepairRequest body;
	Synod__Admin__RepairPlanLine total; /* of the plan */
	const char *kind;                   /* "repair", "restore", "undo" */
	bool is_restore;                    /* or the undo of one */
	uint64_t id;
	uint64_t seen_index; /* a node that is not there yet knows nothing */
	Synod__Admin__Response
		*plan; /* of a restore: the answer with its lines */
	struct reconcile_scope scope; /* likewise: the verification after it */
	struct link_answer progress;  /* the last one */
	char hint[LINK_HINT_MAX];
};

int repair_run(struct ctl *c, const char *kind, int (*run)(struct repair *r));
/* A list aside; adds the lines to r->total. */
void repair_put_plan(struct repair *r,
		     const Synod__Admin__RepairResponse *plan);
uint64_t repair_planned_rows(const struct repair *r);
void repair_describe_plan(const struct repair *r, char *buf, size_t cap);
void repair_take_id(struct repair *r, uint64_t id);
/* Ctrl-C ends the program while it asks. */
int repair_confirm_and_start(struct repair *r,
			     Synod__Admin__RepairRequest__Action action);
/* 0: it has ended, and repair_progress says how. */
int repair_await(struct repair *r);
/* NULL: the last poll failed. */
const Synod__Admin__RepairInfo *repair_progress(const struct repair *r);
/* 0: no table has failed. */
int repair_report_outcome(struct repair *r);
/* Rows may differ there, and the repair has not seen them. */
bool repair_is_unverified(const Synod__Admin__TableVerification *v);
int repair_fail_unverified(struct ctl *c,
			   const Synod__Admin__TableVerification *v);

/* -- settle.c -------------------------------------------------------------- */
/* Waits for the automatic replay of dead letters in the tables that differ in
 * s, and verifies again. 0, or the exit code. */
int repair_settle(struct repair *r, struct reconcile_scope *s);

/* -- restore.c: the end of a restore or of an undo, likewise --------------- */
/* Waits for the verification that follows a restore, and for dead letters that
 * are about to be replayed, and reports the outcome. r->body selects the rows
 * that were not written. */
int restore_conclude(struct repair *r);
/* By that verification, of the tables of r->plan. */
int restore_judge(struct repair *r);

extern const struct shape shape_repair, shape_repair_plan, shape_repaired_row;

#endif
