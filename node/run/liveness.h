/* Liveness: feeds the failure detector (node/ground/failure_detector.h) with
 * what this node observes, and passes its results on: the election timeout to
 * Raft, this node's lease to the runner and to the peers, and verdicts to task
 * placement.
 *
 * Loop thread. */
#ifndef NODE_RUN_LIVENESS_H
#define NODE_RUN_LIVENESS_H

#include "node/ground/failure_detector.h"

struct cluster_member;
struct running;

/* A longer time between two iterations of the event loop is a stall. */
enum { LIVENESS_TURN_MS = 40 };

struct liveness {
	struct detector_timing timing;
	int64_t lease_us;        /* in force and announced; 0: not started */
	int64_t leader_lease_us; /* that the last known leader announced */
	int64_t contact_us;      /* the latest members_quorum_us */
	int64_t renewed_us;      /* the lease runs from here */
	int64_t awake_us;        /* when this thread was last seen to run */
	int64_t extra_us; /* how much longer than usual it planned to sleep */
	int64_t sent_us;  /* the last sign of life that it gave */
	uint64_t term, leader_id;
	bool has_sent; /* a Raft message, since the last turn */
	bool is_expired;
};

/* Call when the replica has started. */
void liveness_open(struct running *run);
/* Call in each iteration, after the replica and before the tasks. Returns the
 * microseconds until the lease ends. */
int64_t liveness_turn(struct running *run);
/* The event loop is about to sleep this much longer than usual, which is not a
 * stall. */
void liveness_sleep(struct running *run, int64_t extra_us);
/* A frame has arrived from the member. */
void liveness_hear(struct running *run, struct cluster_member *m);
/* The leader's verdict on another member. A follower hears other followers
 * rarely, so it suspects nobody before LIMIT_SILENT_MS. */
enum detector_verdict liveness_judge(struct running *run,
				     const struct cluster_member *m);
/* When that verdict may change next, or INT64_MAX. */
int64_t liveness_due_us(struct running *run, const struct cluster_member *m);
/* As detector_is_silent, now. */
bool liveness_is_silent(struct running *run, const struct cluster_member *m);

#endif
