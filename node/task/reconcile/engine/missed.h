/* Missed changes: the one-way targets that a resynchronization cannot make
 * equal to their source, and the notices that say so
 * (cluster/core/alerts/loss.h). The capture's thread. */
#ifndef NODE_TASK_RECONCILE_ENGINE_MISSED_H
#define NODE_TASK_RECONCILE_ENGINE_MISSED_H

#include "connectors/common/table/recovery.h"
#include "node/task/reconcile/engine/engine.h"

/* This describes the missed changes of one request. */
struct missed {
	uint64_t index;     /* the changes were missed before this entry */
	const char *cause;  /* completes "deletes may be missing ..." */
	int64_t propose_us; /* 0 to begin with */
};

/* The targets of the job's request that may still lack changes after it. */
connection_set missed_targets(const struct reconcile_job *j,
			      const struct missed *m);
/* Proposes their notices. True: the state has them all. */
bool missed_raise(struct reconcile_job *j, struct missed *m);
/* Proposes one notice with this text for all targets of the table. Returns true
 * once the state has it. */
bool missed_raise_text(struct reconcile_context *c, struct missed *m,
		       uint32_t table_id, const char *text);

#endif
