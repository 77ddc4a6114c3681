/* Members: what is known of each member in force, of those who are on their way
 * in or out, and of non-members. loop/peers.h and loop/peer_list.h keep it up
 * to date.
 *
 * The list changes between two turns of the loop: keep an id, never a pointer
 * or a place in it.
 *
 * Loop thread, except what stands under the lock. */
#ifndef NODE_GROUND_MEMBERS_H
#define NODE_GROUND_MEMBERS_H

#include <pthread.h>
#include <stdbool.h>

#include "cluster/core/control/control.h"
#include "cluster/core/members/admission.h"
#include "cluster/core/members/membership.h"
#include "cluster/wire/wire.h"
#include "node/ground/failure_detector.h"

struct ground;

enum { MEMBERS_NONMEMBERS = LIMIT_PEERS - LIMIT_NODES };

struct cluster_member {
	struct admission_member facts;
	const char *name;      /* that of peer */
	struct wire_peer peer; /* where it is dialed; no host: nobody knows */
	char address[LIMIT_ADDRESS_BYTES + 10]; /* the same, for people */
	enum membership_role
		role;       /* in Raft's configuration; GONE: not in it */
	uint64_t proposed;  /* incarnation in a proposal under way; 0: none */
	uint64_t term;      /* by its last hello */
	int64_t reached_us; /* last connected, or first dialed at this address
			     */
	struct detector detector;
	bool is_connected;
	bool is_quarantined;                  /* as the replica was told */
	bool takes_us_as_nonmember;           /* by its last hello */
	bool takes_us_as_member;              /* likewise */
	uint8_t cluster_id[CONTROL_ID_BYTES]; /* where facts.has_cluster */
};

struct members {
	/* By name: this node, Raft's configuration, and whom a change is about.
	 * While the configuration lacks this node, those of its file, too. */
	struct cluster_member list[LIMIT_NODES];
	size_t n, self;
	/* Others with whom hellos are exchanged, and nothing else: newcomers,
	 * those who were removed, members that this node has yet to learn of.
	 */
	struct cluster_member nonmembers[MEMBERS_NONMEMBERS];
	size_t n_nonmembers;
	struct membership membership; /* as it is durable in the state */
	int64_t news_us;    /* a member was heard for the first time */
	int64_t removed_us; /* this node heard that it was; 0: it is not */
	struct control_cluster cluster;
	bool has_cluster;
	uint32_t level;       /* of the cluster, see proto/level.h */
	uint32_t heard_level; /* the same, the highest that a hello has told */

	/* What the state has on record. The wire's threads read it, too. */
	pthread_mutex_t lock;
	struct control_member records[CONTROL_MEMBERS];
	size_t n_records;
	bool has_lock;
};

void members_clear(struct members *m);
struct cluster_member *members_find(struct members *m,
				    uint64_t id); /* or NULL */
/* Likewise, among the non-members as well. */
struct cluster_member *members_find_peer(struct members *m, uint64_t id);
struct cluster_member *members_self(struct members *m);
const char *members_name(struct members *m, uint64_t id); /* "-": unknown */
/* Is it being removed? */
bool members_is_leaving(const struct members *m, uint64_t id);
/* Is it new, and still without its place? */
bool members_is_learning(const struct members *m,
			 const struct cluster_member *member);

/* When this node surely belonged to a quorum: a follower heard its leader, a
 * leader as many of the other voters as it takes. 0: it has no leader. */
int64_t members_quorum_us(struct ground *ground, int64_t now_us);

#endif
