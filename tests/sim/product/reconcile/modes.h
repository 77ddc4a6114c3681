/* The scenario `--promise switched`: a one-way sync changes between shadow and
 * live mode at random, under writers, outages and lost positions. An old job
 * writes each target once the cluster says that it may. The oracle demands:
 *
 *   shadow   no row of an entry in a shadow period is written;
 *   drained  a target that is declared stopped has all entries before that;
 *   stopped  from then on nothing in it changes, not even the checkpoint;
 *   counted  the dry run's counts are those of the log, exactly;
 *   unequal  live at the end, the sides are equal. Only worlds with a unique
 *            column have an automatic repair that could hide a difference.
 *
 * One thread. */
#ifndef TESTS_SIM_PRODUCT_RECONCILE_MODES_H
#define TESTS_SIM_PRODUCT_RECONCILE_MODES_H

#include "tests/sim/product/reconcile/server.h"

enum { MODES_SWITCHES = 64 };

struct modes {
	bool starts_in_shadow;
	/* Revisions that changed the mode; the first one began shadow mode. */
	uint64_t switches[MODES_SWITCHES];
	size_t n_switches;
	bool is_job_allowed;
	bool is_stopped[WORLD_DBS + 1];
	struct contents stopped[WORLD_DBS + 1]; /* as the old job left it */
};

void modes_prepare(struct world *w);
/* Adapts the first definition. */
void modes_declare(struct world *w, Synod__Definition__Sync *sync);
void modes_run(struct world *w);
/* The node is the first that has decided this entry. */
void modes_decided(const struct member *m, uint64_t index);
/* An apply task is about to commit these rows. */
void modes_applied(const struct server *s, const struct apply_group *g);
bool modes_is_in_shadow(const struct modes *m);

#endif
