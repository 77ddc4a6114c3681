/* Keeps the history in the state within its share of the quota: outcomes that
 * all targets have passed, the repair journal and closed conflicts. Quotas
 * differ between nodes, so the ledger cannot decide this by itself. For the
 * event loop. */
#ifndef NODE_LOOP_STATE_RETENTION_H
#define NODE_LOOP_STATE_RETENTION_H

#include <stdint.h>

struct node;

struct state_retention {
	int64_t next_us;
	int64_t next_report_us; /* of deleted conflicts */
};

/* low_index is the entry that the slowest apply task has passed. */
void state_retention_turn(struct node *n, uint64_t low_index, int64_t now_us);

#endif
