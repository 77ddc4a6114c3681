/* What the replicated task table says about the progress of other tasks: the
 * answers of the ports of the same names (task.h). Pure; any thread. */
#ifndef NODE_TASK_PEER_PROGRESS_H
#define NODE_TASK_PEER_PROGRESS_H

#include "cluster/core/tasks/tasks.h"

/* Also true for a connection that has no capture. */
bool peers_is_captured(const struct tasks *tasks, uint32_t connection_id);
connection_set peers_heard_from(const struct tasks *tasks,
				const Synod__Definition__Sync *sync);
/* Both consider only the apply tasks that matter to the task self_id. */
uint64_t peers_arrived(const struct tasks *tasks, const struct catalog *catalog,
		       uint32_t self_id, uint32_t sync_id);
bool peers_is_hindered(const struct tasks *tasks, const struct catalog *catalog,
		       uint32_t self_id, uint32_t sync_id);

/* How far the targets of a sync have taken the changes of one source. A
 * position is UINT64_MAX if no target counts for it. */
struct sync_progress {
	uint64_t written;  /* by all targets */
	uint64_t retained; /* later entries must stay in the log */
	uint64_t echoed;   /* rows of later entries stay in the state */
	/* Written, and in a bidirectional sync echoed, by the targets that are
	 * working. If none is, all count. */
	uint64_t paced;
	uint64_t retained_bytes; /* of the log after `retained`, of all syncs */
	bool has_stopped, are_all_stopped; /* paused or failing */
	bool owes_echo; /* the source has yet to report a write to it */
};

struct progress_query {
	const struct tasks *tasks;
	const struct catalog *catalog;
	uint32_t source_id, sync_id;
	struct sync_progress *out;
};

/* A callback of task_ports.state, whose argument is a progress_query. */
void peers_read_progress(const struct kv *kv, void *arg);

struct task_ports;
/* The targets for which the table is held or still catching up. The positions
 * above do not apply to the table there. */
connection_set peers_holding(const struct task_ports *ports, uint32_t table_id);
/* Those of them that are sides of a bidirectional table, were skipped at the
 * backlog limit, and have not been sent all rows that they missed. */
connection_set peers_awaiting_rows(const struct task_ports *ports,
				   uint32_t table_id);
/* The targets that are skipped at their backlog limit. Each is compared with
 * its source when it returns, so nothing needs to wait for it. */
connection_set peers_skipped(const struct task_ports *ports,
			     const struct catalog_table *table);
/* The targets of a one-way table that an error keeps from writing it. */
connection_set peers_failing(const struct task_ports *ports,
			     const struct catalog_table *table);
/* Is the sync paused until an operator decides its recovery? */
bool peers_await_decision(const struct task_ports *ports, uint32_t sync_id);
/* Has the table arrived up to this entry at all targets but the skipped and the
 * ignored ones? */
bool peers_have_table(const struct task_ports *ports,
		      const struct catalog_table *table, connection_set ignored,
		      uint64_t index);

#endif
