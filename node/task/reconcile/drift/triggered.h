/* A capture skips Synod's own transactions, and with them what the
 * application's triggers change there. The other sides of a mirror lack those
 * triggers, so the migrated side compares the tables afterward, and wins
 * (docs/internals/design/review.md). Pure. */
#ifndef NODE_TASK_RECONCILE_DRIFT_TRIGGERED_H
#define NODE_TASK_RECONCILE_DRIFT_TRIGGERED_H

#include "node/task/reconcile/engine/context.h"

struct triggered {
	uint64_t sent;   /* the last delivery that it covers; 0: none is due */
	bool *is_listed; /* owned; one for each table of the capture */
	bool is_partial; /* it leaves some out, and stays due */
};

/* Which tables of the sync have to be compared now. */
struct triggered triggered_find(const struct kv *kv,
				const struct reconcile_context *c,
				const Synod__Definition__Sync *sync);

#endif
