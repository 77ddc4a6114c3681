/* Index reader: presents a table's key index
 * (cluster/core/delivery/key_index.h) as one side of a comparison. Its rows
 * have no values, so each differs from the source's. The reader runs on the
 * comparison's thread. */
#ifndef NODE_TASK_RECONCILE_COMPARE_INDEX_READER_H
#define NODE_TASK_RECONCILE_COMPARE_INDEX_READER_H

#include "node/task/reconcile/compare/compare.h"
#include "node/task/task.h"

/* Replaces the side's connector and table with copies in the arena. since: as
 * in key_index_walk. Borrows the ports. */
void index_reader_attach(struct compare_side *side,
			 const struct task_ports *ports, uint64_t since,
			 struct arena *arena);

#endif
