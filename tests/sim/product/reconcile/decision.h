/* --ask: the syncs have `recovery: ask`, and an operator names a random winner.
 * Beside the clauses of oracle.h, it checks:
 *
 *   unasked  without a decision, a restored source sends no compared rows, and
 *            none reach a side that is losing its position too;
 *   early    nothing that was logged during a wait is written before its end.
 */
#ifndef TESTS_SIM_PRODUCT_RECONCILE_DECISION_H
#define TESTS_SIM_PRODUCT_RECONCILE_DECISION_H

#include "tests/sim/product/reconcile/server.h"

enum { DECISION_SYNCS = 2 };

struct decision_watch {
	/* For each sync: the entry at which its wait began, or 0. */
	uint64_t waits_from[DECISION_SYNCS + 1];
	bool is_decided;
	connection_set winners; /* they may override the others without a gap */
};

/* Decides for the syncs that are waiting. */
void decision_make(struct world *w);
/* The node has just decided this entry. */
void decision_decided(const struct member *m, uint64_t index);
/* An apply task is about to commit these rows. */
void decision_applied(const struct server *s, const struct apply_group *g);

#endif
