/* How far tasks are and how fast is known to the node that runs them.
 * It tells the others once a second, and sooner that a table is loaded, in a
 * frame of its own, so that any node can answer for all; its node_health.h goes
 * along. No decision of the log depends on them: what is lost is not missed,
 * and what is old, or of an earlier owner, is not shown. Loop thread. */
#ifndef NODE_RUN_TASK_PROGRESS_H
#define NODE_RUN_TASK_PROGRESS_H

#include <stdatomic.h>

#include "cluster/core/tasks/tasks.h"
#include "node/run/runner.h"
#include "proto/peer.pb-c.h"

struct blob;

enum {
	FIGURES_EVERY_US = 1000 * 1000,
	/* Between two of them in any case. */
	FIGURES_NEWS_US = 100 * 1000,
	/* A node that said nothing for so long is not asked for it. */
	FIGURES_OLD_US = 5 * FIGURES_EVERY_US
};

/* What a peer said last. */
struct figures_peer {
	uint64_t peer; /* 0: free */
	int64_t heard_us;
	int64_t clock_ahead_us;   /* its clock minus ours, as estimated */
	int64_t clock_reading_us; /* that, less the delay of its last frame */
	Synod__Peer__Figures *said;
};

struct figures_stuck {
	uint32_t task_id;
	int64_t since_us, heard_us; /* as its owner told last; 0: none did */
	/* Since when the owner of this epoch has not told of it; 0: it has. */
	int64_t missed_us;
	uint64_t missed_epoch;
};

struct figures {
	struct figures_peer list[LIMIT_NODES];
	int64_t due_us;
	atomic_bool has_news; /* set by tasks */
	/* Our clock minus that of most nodes; tasks read it, too. */
	_Atomic int64_t clock_ahead_us;
	bool is_clock_off;           /* it was said */
	struct figures_stuck *stuck; /* at most one a task */
	size_t n_stuck;
	int64_t stuck_due_us;
	uint64_t transfer_term, transfer_to; /* for the next frame only */
};

/* It is no member any more, or has another data directory. */
void figures_forget(struct running *run, uint64_t peer);
void figures_clear(struct figures *f);
/* -- clock_skew.c: what time the others have ---------------------------- */
/* Updates the peer's clock offset from p->said, which has just arrived. */
void figures_clock_take(struct running *run, struct figures_peer *p);
/* Compare; say it once when ours is too far from theirs. */
void figures_clock_turn(struct running *run, int64_t now_us);
/* Finds the wall-clock time that a majority of the voters has reached. Returns
 * false, and leaves *out alone, if too few of them have been heard lately. */
bool figures_majority_time(struct running *run, int64_t *out);

/* -- task_stall.c: tasks that make no progress -------------------------- */
/* Of a task of this node, under its lock. for_us 0: it is not stuck. */
struct task_stuck figures_stuck_judge(struct runner_task *t, int64_t now_us);
/* Note it of one task as its owner tells; of all, when it is time. */
void figures_stuck_note(struct running *run, const struct task *t);
void figures_stuck_turn(struct running *run, int64_t now_us);
/* For how long it has made no progress by now; 0: it is not stuck. */
uint64_t figures_stuck_us(struct running *run, uint32_t task_id);

/* -- task_progress.c
 * ------------------------------------------------------------- */
/* Tell the others, when it is time. */
void figures_turn(struct running *run, int64_t now_us);
/* Asks the leader of the current term, once, to transfer leadership to that
 * member; 0: to any. There is no answer. */
void figures_ask_transfer(struct running *run, uint64_t to);
/* Takes such a request for the current term. False: there is none. */
bool figures_take_transfer(struct running *run, uint64_t *to);
/* A frame of a peer: true if it is one of these. */
bool figures_take(struct running *run, uint64_t peer, const struct blob *frame);
/* What a peer said of itself last, however long ago. NULL: nothing. */
const Synod__Peer__Fitness *figures_fitness(struct running *run, uint64_t peer);
/* Of a task as its owner has or tells them. False: not known. */
bool figures_of(struct running *run, const struct task *t,
		struct runner_figures *out);
/* A capture that the log calls running: is what it has to load not known yet?
 * Its report comes through the log, and may be here before its figures. */
bool figures_is_starting(struct running *run, const struct task *t);

/* Fills *out, which borrows by_purpose, an array of REQUEST__N counts. */
struct capture_requests;
void figures_pack_usage(const struct capture_requests *r, uint64_t *by_purpose,
			Synod__Supply__ApiUsage *out);

#endif
