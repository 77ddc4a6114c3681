/* An operator's decision on a gap that has no certain winner, in a sync with
 * `recovery: ask` (docs/internals/design/gap.md). The sync is paused until the
 * decision, so its changes wait in the log and nothing is overwritten.
 *
 *   NONE ─ambiguous gap─▶ WAITING ─a bidirectional winner─▶ SENDING
 *    ▲                     │  ▲                               │ │
 *    │   merge, or one-way │  └──────────another gap──────────┘ │ all sent
 *    │                     ▼                                    │
 *    └──a plain gap──── DECIDED ◀───────────────────────────────┘
 *
 * A one-way sync that does not ask goes to DECIDED at once when its source is
 * rewound, so that a restarted apply task knows what kind of gap it follows.
 *
 * For example, berlin is restored from a backup. Entry 40 leaves the gap and
 * pauses the sync, and berlin's capture reports the differing rows in entry 42.
 * An operator resumes the sync in entry 90 and names paris. The capture of
 * paris sends those rows, and says so in entry 97. Only then does berlin's own
 * resynchronization begin, which finds the sides equal.
 *
 * Deterministic. The readers take any kv and any copy of the tasks. */
#ifndef CLUSTER_CORE_DELIVERY_GAP_DECISION_H
#define CLUSTER_CORE_DELIVERY_GAP_DECISION_H

#include "cluster/core/tasks/tasks.h"

enum gap_decision_state {
	GAP_DECISION_NONE,
	GAP_DECISION_WAITING,
	GAP_DECISION_SENDING,
	GAP_DECISION_DECIDED,
	GAP_DECISION__N
};

struct gap_decision {
	enum gap_decision_state state;
	uint64_t id; /* the entry at which the wait began */
	/* The first side counts the differing rows. The second is the last
	 * other one that has had a gap, if there is any. */
	struct {
		uint32_t connection_id;
		bool is_rewound;
	} sides[2];
	bool is_counted;
	uint32_t winner_id; /* 0 while it waits, or if the sides are merged */
};

struct gap_decision gap_decision_of(const struct kv *kv, uint32_t sync_id);
/* Returns true in the state WAITING. */
bool gap_decision_is_awaited(const struct tasks *tasks, uint32_t sync_id);

/* Returns true if the batch leaves a gap, and its source may lack changes that
 * its replicas have. */
bool gap_decision_is_rewind(const Synod__Command__Batch *batch);

struct control_turn;

/* Pauses the syncs for which an accepted batch leaves an ambiguous gap. */
void gap_decision_take_batch(struct control_turn *t,
			     const Synod__Command__Batch *in);
/* Sees a Pause of a whole sync first, and takes the decision that it carries.
 * Returns false if the command was refused or must have no effect. */
bool gap_decision_take_pause(struct control_turn *t,
			     const Synod__Command__Pause *in);
void gap_decision_take(struct control_turn *t,
		       const Synod__Command__Recovery *in);
/* Forgets removed syncs, and stops waiting for a removed winner. */
void gap_decision_follow(struct control_turn *t);

#endif
