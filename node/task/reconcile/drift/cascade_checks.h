/* What a capture remembers of one sync between two rounds of cascade checks. It
 * is loaded from the replicated state, and saved there with the command Review.
 * A save can be lost, and the task's next owner then repeats some work. On the
 * capture's thread. */
#ifndef NODE_TASK_RECONCILE_DRIFT_CASCADE_CHECKS_H
#define NODE_TASK_RECONCILE_DRIFT_CASCADE_CHECKS_H

#include "node/task/reconcile/drift/cascade_progress.h"
#include "node/task/reconcile/engine/context.h"

struct cascade_checks {
	struct cascade_checks *next;
	struct reconcile_context *context;
	const Synod__Definition__Sync *sync;
	struct cascade_progress all; /* with all sides */
	/* The progress of rounds that had to leave sites out. It is not saved,
	 * because they are repeated when the sites return. */
	struct cascade_progress partial;
	connection_set partial_sides; /* 0: there is none */
	uint64_t saved_index;         /* all.index at the last save */
	int64_t saved_us;
};

/* The state of the sync when a round begins. */
struct cascade_outlook {
	struct ledger_review review; /* what a check would cover */
	struct ledger_review done;   /* what the ledger has as checked */
	connection_set heeded, sides;
	/* Nothing up to these entries is in flight to `sides`, or to `heeded`.
	 */
	uint64_t settled, settled_by_all;
	uint64_t last_delivery;
	bool has_dead_letters;
	uint64_t seen[CATALOG_CONNECTIONS + 1]; /* ledger_seen of `heeded` */
};

/* Returns the sync's element of the list. The first call loads it, and restores
 * the rest in the context's budget. NULL: the state is too old for that. */
struct cascade_checks *cascade_checks_of(struct cascade_checks **list,
					 struct reconcile_context *c,
					 const Synod__Definition__Sync *sync);
void cascade_checks_free(struct cascade_checks *list);

/* Returns the connections that a round must leave out because they are not
 * captured. A site with a hub cannot leave any out, and gets the empty set. */
connection_set cascade_checks_absent(const struct cascade_checks *k);
void cascade_checks_look(const struct cascade_checks *k, const struct kv *kv,
			 connection_set heeded, connection_set sides,
			 struct cascade_outlook *out);
/* Completes an outlook that was read as of this entry. While no check is due,
 * it moves the progress past the settled entries, and saves that now and then,
 * so that the next check does not need entries that retention has removed. */
void cascade_checks_settle(struct cascade_checks *k, uint64_t index,
			   struct cascade_outlook *now);
/* Are there risks that this progress does not cover? */
bool cascade_checks_are_due(const struct cascade_progress *p,
			    const struct cascade_outlook *now);
void cascade_checks_cover(struct cascade_progress *p,
			  const struct cascade_outlook *now);
/* The entries up to the lower of these two need no further check. */
void cascade_checks_advance(struct cascade_progress *p,
			    const struct cascade_outlook *now, uint64_t settled,
			    uint64_t traced);

/* Returns the progress from which a round with these sides continues. */
struct cascade_progress *cascade_checks_with(struct cascade_checks *k,
					     connection_set sides);
/* Copies the progress of a round. If partial_sides is 0, it holds for all sides
 * and is saved. */
void cascade_checks_keep(struct cascade_checks *k,
			 const struct cascade_progress *p,
			 connection_set partial_sides);
/* sent is Review.sent, or 0. */
void cascade_checks_save(struct cascade_checks *k, uint64_t sent);

#endif
