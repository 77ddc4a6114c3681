/* Runner: makes what runs on this node what shall run (desired_tasks.h). Each
 * task has a thread of its own, which its connector may block; the loop starts
 * it, tells it to stop, and hears when it has ended. What tasks propose goes
 * through a bounded queue into the loop and on to the replica; fates come back
 * the same way. What they count goes into the metrics, what they report and how
 * far they are is proposed, not more often than it is worth.
 *
 * A node without a leader for LIMIT_LEASE_MS runs nothing: somebody else may
 * have been given its tasks, and it would be the last to know. Epochs keep that
 * safe in any case; this keeps it short. One that was away begins only when it
 * knows what the cluster decided meanwhile (gate).
 *
 * Loop thread, except where it says otherwise. */
#ifndef NODE_RUN_RUNNER_H
#define NODE_RUN_RUNNER_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/mailbox.h"
#include "connectors/interface/capture.h"
#include "node/define/define.h"
#include "node/run/desired_tasks.h"
#include "node/run/secret_store.h"
#include "node/task/apply/apply.h"
#include "node/task/history/log.h"
#include "proto/command.pb-c.h"

enum { NOTE_TASK_PROPOSAL = 500, NOTE_TASK_ENDED };
enum { RUNNER_HANDED = 64 };

struct delivery_source;
struct running;
struct runner_task;
struct runner_proposal;

struct runner {
	struct view *view; /* as of the last look; NULL before the first */
	/* What shall run by it, at this level; NULL: not worked out yet. */
	struct goal *goals;
	size_t n_goals;
	uint32_t goals_level;
	struct secrets secrets;
	struct secret_store secret_store;
	struct connector_secrets secrets_port;
	struct connector_node node; /* for each connector_target; any thread */
	struct history_log history; /* any thread */
	char cluster[33];           /* hex */

	/* Held to change the list, and by other threads that walk it. */
	pthread_mutex_t lock;
	struct runner_task *list;
	uint64_t next_serial;
	/* Tasks read log and state; an install of an image writes. */
	pthread_rwlock_t stores;

	/* Proposals that wait for a leader or for room, in order. */
	struct runner_proposal *queue, **queue_tail;
	_Atomic size_t queue_bytes; /* with those in the mailbox */
	_Atomic size_t cargo_bytes; /* likewise, of large values */
	size_t n_cargo;             /* in the queue */
	atomic_bool is_full;        /* the node refuses batches */
	/* Those without a fate: by place, which is in their tag. */
	struct runner_flight *flights;
	size_t n_flights, free_flight;

	atomic_bool has_news; /* a task has something to report */
	/* Until when a task that opens its database has the place; 0: free. */
	_Atomic int64_t opening_us[LIMIT_TASKS_OPENING];
	/* When a task was last handed on, by the remainder of its id. */
	int64_t handed_us[RUNNER_HANDED];
	/* Likewise how far one had come when it ended here. */
	struct runner_left {
		uint32_t id;
		uint64_t epoch, applied, upto;
	} ended[RUNNER_HANDED];
	int64_t calm_us;   /* memory is given back then; 0: it was */
	int64_t look_us;   /* not before, unless something changed */
	int64_t quorum_us; /* see members_quorum_us: the lease runs from there
			    */
	/* Until then the tasks here are nobody else's; any thread reads it. */
	_Atomic int64_t owned_us;
	/* What a node that was away believes to own may be long another one's:
	 * it starts nothing before it has decided an entry of its own that the
	 * cluster committed since. */
	enum { GATE_CLOSED, GATE_ASKED, GATE_WAITS, GATE_OPEN } gate;
	uint64_t gate_index, gate_ticket;
	uint64_t gate_first_ticket; /* the first since it was last closed */
	int64_t gate_asked_us;
	bool is_open;
};

/* For runner.history. */
struct history_log runner_history(struct running *run);
int runner_open(struct running *run, struct err *e);
/* Tells every task to stop and waits for each, up to LIMIT_TASK_STOP_MS in
 * all. False: one did not end; what it uses must stay. */
bool runner_stop(struct running *run);
/* Behind runner_stop, when the state thread has ended: it wakes tasks. */
void runner_close(struct running *run);

/* Look at everything; changed: bits of enum control_change. Returns the
 * microseconds until it wants to look again. */
int64_t runner_turn(struct running *run, unsigned changed);
/* Of each command that is decided: the batch that it is, or NULL. Then, for all
 * of them: tell the tasks that they concern. State thread, or the event loop
 * in its place. */
void runner_hear(struct running *run, const struct delivery_source *batch);
void runner_wake(struct running *run, unsigned changed);
/* A note of kind NOTE_TASK_*; takes it. */
void runner_note(struct running *run, struct note *note);
void runner_drop_note(struct note *note);
/* The fate of a proposal with NODE_TAG_TASK. */
void runner_fate(struct running *run, uint64_t tag, int code, uint64_t index);

/* Propose the command that has this body; its fate is of no interest. 0, or as
 * replica_propose. */
int runner_tell(struct running *run, const ProtobufCMessage *body);
/* The same for an event of this node. */
void runner_say(struct running *run, const char *type, const char *text);
/* This node has logged in there: if the cluster believes that it cannot, say
 * so. Its tasks have gone elsewhere, and would not. */
void runner_reached(struct running *run, uint32_t connection_id);

/* Nobody of ours reads log or state between the two. */
void runner_pause(struct running *run);
void runner_resume(struct running *run);

/* What a task of this node says of itself, for status. False: it does not run
 * here, or has just been told to stop. */
struct runner_figures {
	uint64_t epoch;
	double per_second;
	double load_per_second, heal_per_second; /* rows; 0: not known yet */
	uint64_t lag_p50_us, lag_p99_us;
	uint64_t applied, upto; /* apply: now, not as of its checkpoint */
	uint64_t n_rows;   /* that it has captured or written since its start */
	bool has_streamed; /* some of those were not of a load */
	bool is_starting;  /* a capture: what it has to load is not known yet */
	struct capture_figures capture;
	/* Its for_us is 0 unless it is. The texts last for the loop's turn. */
	struct task_stuck stuck;
};
bool runner_figures(struct running *run, uint32_t task_id,
		    struct runner_figures *out);
/* What is declared, as decided; never NULL, borrowed until the next turn. */
const struct catalog *runner_catalog(struct running *run);
/* Is a task blocked because its system is ahead of the change log? */
bool runner_is_rolled_back(const struct running *run);
/* Threads that have not ended. */
size_t runner_count(const struct runner *r);

#endif
