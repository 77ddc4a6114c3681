/* What is wrong with this node that only it can know: its disk, its
 * node file against the members in force, certificates that are not believed,
 * peers that refuse it or have no address.
 * It travels with the figures, so that every node can say it of all. A node
 * whose disk is full gives its tasks and the lead to those that have room.
 * Loop thread. */
#ifndef NODE_RUN_NODE_HEALTH_H
#define NODE_RUN_NODE_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#include "node/config/value.h"
#include "node/run/link_monitor.h"
#include "proto/limits.h"
#include "proto/peer.pb-c.h"

struct cluster_member;
struct running;

enum { FITNESS_NAMES_BYTES = LIMIT_NODES * (LIMIT_NAME_BYTES + 2) + 1 };
enum { FITNESS_REFUSAL_BYTES = 400 };

struct fitness {
	Synod__Peer__Fitness told; /* its texts are borrowed */
	char file_adds[FITNESS_NAMES_BYTES];
	char file_lacks[FITNESS_NAMES_BYTES];
	char address[CONFIG_VALUE_TEXT_MAX];
	char shunned_by[FITNESS_NAMES_BYTES]; /* does not travel */
	char unresolved[FITNESS_NAMES_BYTES]; /* nor does this */
	/* Nor this: "n1 (cluster): ...", of the first peer that refuses us. */
	char refusal[FITNESS_REFUSAL_BYTES];
	struct link_monitor links;
	uint64_t n_auth_failures; /* at the last look */
	int64_t auth_failed_us;   /* when they last grew; 0: never */
	int64_t look_us;          /* not before */
	int64_t hand_over_us;     /* likewise */
};

/* Once the node file is read. */
void fitness_open(struct running *run);
/* is_transferring: a person has asked to hand the leadership over. */
void fitness_turn(struct running *run, bool is_transferring, int64_t now_us);
/* A store refuses changes because its disk has no room, or no longer. */
void fitness_set_disk_full(struct running *run, bool is_full);
/* Ours, or what that member said last, however long ago. NULL: it never did.
 * Borrowed until the next turn. */
const Synod__Peer__Fitness *fitness_of(struct running *run,
				       const struct cluster_member *m);
/* True: the membership has another address of this member than it says of
 * itself, and that one is in recorded. Whoever lacks the member in its file
 * looks for it there, but only once a connection has ended: nothing shows until
 * then. */
bool fitness_is_misplaced(struct running *run, const struct cluster_member *m,
			  char recorded[CONFIG_VALUE_TEXT_MAX]);
/* Shall others do the work of this member? Its disk is full, and those that
 * have room are a quorum. Else nothing is gained: what they went on writing
 * would use up the reserve of a node that the cluster cannot do without. */
bool fitness_is_relieved(struct running *run, const struct cluster_member *m);

#endif
