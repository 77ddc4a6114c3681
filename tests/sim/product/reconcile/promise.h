/* Directed scenarios (--promise NAME). Each checks one promise that the random
 * faults test too rarely, or that a later verification and repair would hide.
 * Their tables have no constraints. See docs/internals/testing.md. One thread.
 */
#ifndef TESTS_SIM_PRODUCT_RECONCILE_PROMISE_H
#define TESTS_SIM_PRODUCT_RECONCILE_PROMISE_H

#include "tests/sim/product/world.h"

enum promise {
	PROMISE_NONE,
	/* A resynchronization after a lost position leaves no difference for a
	 * verification to find, even if a target lags. */
	PROMISE_LAGGING,
	/* An emptied replica is whole when it is declared resynchronized. */
	PROMISE_REFILLED,
	/* Rows that alternate between two values are not reported. */
	PROMISE_ALTERNATING,
	/* A repair writes the rows of its plan, and no row that was written
	 * since, whether that write is in flight or in no stream. */
	PROMISE_PLANNED,
	/* What is switched off is left alone, and caught up later: flags.h. */
	PROMISE_FLAGS,
	/* Changes between shadow and live mode, with constraints: modes.h. */
	PROMISE_SWITCHED,
	/* Incremental snapshots finish under faults, beside resynchronizations,
	 * and send no row twice. */
	PROMISE_SNAPSHOT,
	PROMISE__N
};
const char *promise_name(enum promise promise);

/* Adapts what the seed has chosen to the scenario. */
void promise_prepare(struct world *w);
/* Runs the scenario, after the initial load. */
void promise_run(struct world *w);
/* The first node has just decided this entry. */
void promise_decided(struct world *w, uint64_t index);

#endif
