/* Members: what is known of each member of the founding configuration.
 * loop/peers.h keeps it up to date.
 *
 * Loop thread, except what stands under the lock. */
#ifndef NODE_GROUND_MEMBERS_H
#define NODE_GROUND_MEMBERS_H

#include <pthread.h>
#include <stdbool.h>

#include "cluster/core/admission.h"
#include "cluster/core/control.h"
#include "node/ground/pulse.h"

struct ground;

struct member {
	struct admission_member facts;
	const char *name; /* the configuration's */
	char address[LIMIT_ADDRESS_BYTES + 8];
	uint64_t proposed; /* incarnation in a proposal under way; 0: none */
	uint64_t term;     /* by its last hello */
	struct pulse pulse;
	bool is_connected;
	bool is_quarantined; /* as the replica was told */
};

struct members {
	struct member list[LIMIT_NODES]; /* as in the configuration, by name */
	size_t n, self;
	int64_t news_us; /* a member was heard for the first time */
	struct control_cluster cluster;
	bool has_cluster;
	uint32_t level; /* of the cluster, see proto/level.h */

	/* For the wire's threads: incarnations that were replaced. */
	pthread_mutex_t lock;
	struct {
		uint64_t id, incarnations[CONTROL_RETIRED];
		unsigned n;
	} retired[LIMIT_NODES];
	bool has_lock;
};

void members_clear(struct members *m);
struct member *members_find(struct members *m, uint64_t id); /* or NULL */
struct member *members_self(struct members *m);
const char *members_name(struct members *m, uint64_t id); /* "-": unknown */

/* When this node surely belonged to a quorum: a follower heard its leader, a
 * leader as many of the others as it takes. 0: it has no leader. */
int64_t members_quorum_us(struct ground *ground, int64_t now_us);

#endif
