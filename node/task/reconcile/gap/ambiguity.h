/* Keeps the resynchronization after a gap from choosing a winner where an
 * operator is to do so (cluster/core/delivery/gap_decision.h). The ledger
 * recognizes a rewound source by itself, but it cannot read positions, so a
 * capture has to find out that two sides have gaps. On the capture's thread. */
#ifndef NODE_TASK_RECONCILE_GAP_AMBIGUITY_H
#define NODE_TASK_RECONCILE_GAP_AMBIGUITY_H

#include "cluster/core/delivery/gap_decision.h"
#include "node/task/reconcile/engine/context.h"

/* This belongs to one request, and owns nothing. */
struct ambiguity {
	const struct catalog_table *table;
	struct barrier barrier;
	uint64_t barrier_index; /* 0 until the first difference */
	bool is_ruled_out;
	int64_t ask_us;
};

/* Returns the state of the sync's decision. */
enum gap_decision_state ambiguity_state(const struct reconcile_context *c,
					uint32_t sync_id);
/* `without` are the sides that the request leaves out. */
void ambiguity_init(struct ambiguity *a, const struct catalog_table *table,
		    connection_set without);
/* Call it before differing rows are sent. Returns true if no other side has a
 * gap too, or if the operator has decided. Otherwise it has the sync paused, or
 * is still finding out. */
bool ambiguity_rule_out(struct ambiguity *a, struct reconcile_context *c);

#endif
