/* What others need of the engine's cause for incremental snapshots. */
#ifndef NODE_TASK_RECONCILE_SNAPSHOT_CAUSE_SNAPSHOT_H
#define NODE_TASK_RECONCILE_SNAPSHOT_CAUSE_SNAPSHOT_H

#include "node/task/reconcile/engine/engine.h"

/* If the batch of the last poll has rows of a snapshot, sets their table,
 * target and cursor in it, and returns true. The batch borrows them from j,
 * which may be NULL. */
bool snapshot_name_batch(const struct reconcile_job *j,
			 Synod__Command__Batch *batch);

#endif
