/* One request to node/evolution/evolution.h: it copies the active definition,
 * runs on a worker, and then proposes the result from the event loop. */
#ifndef NODE_RUN_SCHEMA_EVOLVE_WORK_H
#define NODE_RUN_SCHEMA_EVOLVE_WORK_H

#include "cluster/core/control/control.h"
#include "node/evolution/evolution.h"
#include "node/ground/submissions.h"
#include "node/ground/worker.h"

struct running;

struct evolve_work {
	struct job job; /* first; its run is set. EVOLVE_JOIN: on the definer,
			 * since it may ask other nodes */
	struct running *run;
	struct evolve_request ask;
	char column[ERR_COLUMN_MAX];
	/* The state when the work was created. */
	struct view *view;
	uint32_t base_revision, level;
	const Synod__Definition__Definition
		*current;   /* of `view` or `lender` */
	struct arena arena; /* for a private copy of `current` */
	char cluster[2 * CONTROL_ID_BYTES + 1];
	char *text; /* in force, as written */
	/* The result. */
	struct evolution evolution;
	int code;
	struct err e;
	/* Of a join or a rebuild: its definition before any merge with other
	 * revisions, and the base revision of the last proposal. */
	const Synod__Definition__Definition *unmerged;
	uint32_t proposed_revision;
	struct evolve_work *earlier; /* owned; see evolve_work_extend */
	/* The work whose result is `current`, or NULL. A work is only freed
	 * after those that have borrowed from it. */
	struct evolve_work *lender;
	size_t n_borrowers;
	/* Called just before evolve_work_finish frees the work. e is NULL if
	 * the result was committed or nothing had to change. */
	void (*ended)(struct evolve_work *w, const struct err *e);
	void *owner; /* for `ended` */
};
/* Starts from the active definition, or returns NULL if there is none. Call it
 * on the event loop. */
struct evolve_work *evolve_work_new(struct running *run,
				    const struct evolve_request *ask);
void evolve_work_free(struct evolve_work *w);
/* Has it made a definition that others' results can join in one revision? */
bool evolve_work_is_combinable(const struct evolve_work *w);
/* Runs w on the definition that the combinable `earlier` has made. True: that
 * is combinable too, and w owns `earlier` and stands for both. Otherwise w's
 * definition must not be proposed. On a worker. */
bool evolve_work_extend(struct evolve_work *w, struct evolve_work *earlier);
/* Proposes the result, like submissions_propose. ERR_CHANGED means that another
 * revision is active, and the work must be repeated. Event loop only. */
struct evolve_revision {
	const char *author;
	struct submission submission;
};
int evolve_work_propose(struct evolve_work *w, const struct evolve_revision *r,
			struct err *e);
/* Both take ownership of w, whose `ended` must be set. Starting runs it on the
 * worker and then finishes it. Finishing proposes the result and emits its
 * events. Event loop only. */
void evolve_work_start(struct evolve_work *w, struct worker *worker);
void evolve_work_finish(struct evolve_work *w);
/* Tell operators what was done. */
void evolve_work_say(const struct evolve_work *w);
/* "stock/items: + colour text; rome: ALTER TABLE ..." */
void evolve_work_text(const struct evolve_work *w, char *buf, size_t cap);

/* -- revision_check.c ------------------------------------------------------ */
/* Is the table unchanged in the cluster's active definition? This node may be
 * behind, so it first waits for an entry of its own to commit. Returns false if
 * that takes too long. Workers only. */
bool revision_is_current(struct running *run,
			 const Synod__Definition__Table *t);

#endif
