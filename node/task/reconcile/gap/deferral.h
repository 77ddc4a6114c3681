/* Failing one-way targets that the resynchronization after a gap does not wait
 * for (docs/internals/design/gap.md). Such a target keeps its backlog, and the
 * state requests a comparison of its own, which runs when it has caught up. On
 * the capture's thread, while it has a gap. */
#ifndef NODE_TASK_RECONCILE_GAP_DEFERRAL_H
#define NODE_TASK_RECONCILE_GAP_DEFERRAL_H

#include "cluster/core/definitions/catalog.h"

struct reconcile_context;

/* Starts zeroed, and owns nothing. */
struct deferral {
	int64_t failing_us[CATALOG_CONNECTIONS + 1]; /* since; 0: it is not */
	int64_t propose_us;
};

/* The targets of the table that have been failing for too long. None if no
 * other target would gain by going ahead. */
connection_set deferral_due(struct deferral *d,
			    const struct reconcile_context *c,
			    const struct catalog_table *t);
/* True once the state has a request for each of them that covers the gap. Until
 * then it proposes the missing ones. */
bool deferral_commit(struct deferral *d, struct reconcile_context *c,
		     const struct catalog_table *t, connection_set targets);

#endif
