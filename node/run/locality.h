/* Locality: where the members are. It publishes this node's labels with its
 * figures, gives the placement each member's zone and round trips, and on the
 * leader tracks which members have been steady and moves the leadership to the
 * zone of the sources. See docs/internals/design/placement.md. Loop thread. */
#ifndef NODE_RUN_LOCALITY_H
#define NODE_RUN_LOCALITY_H

#include "cluster/core/tasks/placement.h"
#include "node/config/config.h"
#include "proto/limits.h"

struct cluster_member;
struct running;

enum { LOCALITY_LABELS_MAX = 16 };

struct locality {
	char labels[LOCALITY_LABELS_MAX]
		   [2 * LIMIT_NAME_BYTES + 2]; /* "zone=a" */
	char *label_list[LOCALITY_LABELS_MAX];
	/* Members that were up and caught up at every look since then. */
	struct locality_steady {
		uint64_t id; /* 0: free */
		int64_t since_us;
	} steady[LIMIT_NODES];
	uint64_t term, commit_index;  /* at the last look */
	int64_t look_us, transfer_us; /* not before */
};

/* After fitness_open, and at each reload. It copies the labels. */
void locality_set_labels(struct running *run, const struct node_config *cfg);
/* is_transferring: an operator has asked for a leadership transfer. */
void locality_turn(struct running *run, bool is_transferring, int64_t now_us);
/* An operator has chosen the leader of the current term, so it stays. */
void locality_keep_leader(struct running *run);
/* As the member last reported it; "" if it has none or has not reported.
 * Borrowed until the next turn. */
const char *locality_zone(struct running *run, uint64_t id);
/* Has this node led for a while, with that member up and caught up? */
bool locality_is_steady(const struct running *run, uint64_t id);
/* Adds zone, round trips and is_recent; borrowed until the next turn. It adds
 * nothing until all members support zones. */
void locality_describe(struct running *run, const struct cluster_member *m,
		       struct placement_node *node);

#endif
