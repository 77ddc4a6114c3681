/* Placement: which node shall own which task. A pure function of the tasks, of
 * what the leader knows of the nodes, and of the time; asked by the leader at
 * each change and once in a while. Its answers are proposals (Assign).
 *
 * - Sticky: a task stays where it is while that node is well. A change of
 *   leader moves nothing.
 * - Tasks of a lost node, of a drained one, of one that cannot reach the
 *   connection, and those of nobody are given away at once, each to the node
 *   that is well, not drained, reaches the connection, and has the fewest.
 * - A node whose disk is full gives away what another one surely reaches, and
 *   gets only what no other one does.
 * - Balance: one task at a time, only when a node has two more than another,
 *   and not within PLACEMENT_CALM_US of the last assignment.
 * - A task that need not move goes only to a node that has been up and caught
 *   up for PLACEMENT_CALM_US.
 * - A task that a person has pinned is never moved for balance. It leaves its
 *   node for the other reasons, and returns when they are over and it is calm.
 * - Tasks of one connection may share a node; a tie is broken towards the node
 *   that has another task of the connection (its pages are warm), then by the
 *   lowest id.
 * - The tasks of a connection with connector state go where its capture goes,
 * by the
 *   entry that moves that one (tasks_take_along); a new one joins it. They
 *   count as so many, and are moved for balance only where that is more even.
 * - When no node reaches a connection the task stays with its owner, who
 *   retries.
 * - Distance comes before the count (proximity.h). A task on a far node moves
 *   to a near one when it is calm and that node is steady. Balance moves tasks
 *   only to near nodes.
 * - Of nodes with equally many tasks, the one whose zone has fewer is chosen,
 *   also for balance. */
#ifndef CLUSTER_CORE_TASKS_PLACEMENT_H
#define CLUSTER_CORE_TASKS_PLACEMENT_H

#include "cluster/core/tasks/tasks.h"

enum {
	PLACEMENT_CALM_US = 10 * 1000 * 1000,
	/* An unreachable connection is tried again after. */
	PLACEMENT_REACH_US = 60 * 1000 * 1000
};

struct placement_node {
	uint64_t id;
	bool is_well;     /* the leader hears it (itself: always) */
	bool has_log;     /* voter or standby: spares run nothing */
	bool is_full;     /* its disk, while others have room */
	bool is_leaving;  /* it is being removed: as if it were drained */
	bool is_recent;   /* it has not been well and caught up for long */
	const char *zone; /* NULL or "": none */
	/* Indexed by connection ID; 0: not measured. */
	const uint32_t *round_trips_us;
	size_t n_round_trips;
};

struct placement_input {
	const struct tasks *tasks;
	/* NULL: no connection has connector state */
	const struct catalog *catalog;
	const struct placement_node *nodes; /* by id */
	size_t n_nodes;
	int64_t now_wall_us;
	int64_t last_assigned_us; /* wall clock; 0: never */
};

struct placement_move {
	uint32_t task_id;
	uint64_t node_id, expected_epoch;
	const char *reason; /* literal: new, node_lost, drain, ... */
};

/* Returns how many; at most one a task. */
size_t placement_moves(const struct placement_input *in,
		       struct placement_move *out);
/* The voter that should lead instead of leader_id, or 0. There is one only if
 * every source is near one zone: changes then reach the leader without crossing
 * zones. voters has a flag for each node. */
uint64_t placement_leader(const struct placement_input *in, const bool *voters,
			  uint64_t leader_id);
/* May this task be moved to that node on request? NULL, or why not. */
const char *placement_refuse_move(const struct placement_input *in,
				  uint32_t task_id, uint64_t node_id);

#endif
