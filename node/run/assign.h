/* Assign: the leader gives tasks to nodes: asks the placement (cluster/core) at
 * each change of tasks or of the nodes' health and once a second, and proposes
 * what it says. A node that leaves does the same for its own tasks, so that
 * they run elsewhere before it is gone. Loop thread. */
#ifndef NODE_RUN_ASSIGN_H
#define NODE_RUN_ASSIGN_H

#include <stddef.h>
#include <stdint.h>

#include "cluster/core/tasks/placement.h"
#include "proto/limits.h"

struct cluster_member;
struct running;
struct metric;

/* An Assign without a fate. */
struct assign_move {
	uint32_t task_id;
	uint64_t expected_epoch;
	uint64_t lost_id; /* the node that had it and is lost; 0: another reason
			   */
	const char *reason;
	bool is_used;
};

/* A node that was lost, until its tasks are elsewhere. */
struct assign_loss {
	uint64_t node_id;
	int64_t decided_us;
	uint64_t detect_us, elect_us;
	size_t n_open, n_moved; /* its tasks */
	bool is_used;
};

struct assigner {
	struct assign_move moves[LIMIT_TASKS];
	size_t n_used;
	struct assign_loss losses[LIMIT_NODES];
	int64_t last_assigned_us; /* wall clock */
	int64_t look_us;          /* not before, unless something changed */
	int64_t turn_us;          /* the last turn */
};

void assign_open(struct running *run);
/* changed: bits of enum control_change. Returns the microseconds until it wants
 * to look again. */
int64_t assign_turn(struct running *run, unsigned changed);
/* The nodes' health may have changed, or who leads. */
void assign_hurry(struct running *run);
/* The fate of a proposal with NODE_TAG_ASSIGN. */
void assign_fate(struct running *run, uint64_t tag, int code);
/* Is it connected, and was it heard within LIMIT_SILENT_MS? One that does not
 * run yet says nothing, and need not. This node itself always is. */
bool assign_is_heard(struct running *run, const struct cluster_member *m);
/* What the placement is asked with; nodes: room for LIMIT_NODES. */
struct placement_input assign_input(struct running *run,
				    struct placement_node *nodes);
/* Leaving: are tasks of this node on their way to others, or is it worth
 * waiting for them? */
bool assign_is_leaving(struct running *run);

#endif
