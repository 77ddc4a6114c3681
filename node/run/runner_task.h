/* One task that runs: its thread, what the loop leaves for it and what it
 * leaves for the loop. Between the files of the runner only. */
#ifndef NODE_RUN_RUNNER_TASK_H
#define NODE_RUN_RUNNER_TASK_H

#include "base/thread.h"
#include "base/wakeup.h"
#include "node/run/rate.h"
#include "node/run/runner.h"
#include "node/run/running.h"
#include "node/task/apply/apply.h"
#include "node/task/capture/capture.h"

enum {
	/* How long a capture may wait in its connector: what the node has for
	 * it (fates) waits as long at the most. */
	RUNNER_POLL_MS = 200,
	RUNNER_LAGS = 256
};

struct runner_fate {
	struct runner_fate *next;
	struct task_fate fate;
};

/* What the log holds for the task, copied out of one short read transaction;
 * the task's thread only. */
struct runner_window {
	uint64_t from, to; /* entries (from, to] were looked through */
	struct runner_entry *entries;
	size_t n, cap, next;
	uint8_t *block;
	size_t len, block_cap;
	struct blob *pending; /* what runner_pending_batch has lent */
	int64_t filled_us;
	/* The last call found nothing new. If the next one does not either, the
	 * task is idle, and the room may be given back. */
	bool is_spent;
	bool is_large; /* filling it read enough to check the mapped memory */
};

/* A rule of the sync's quality: rows that did not pass it. */
struct runner_rule {
	const char *name; /* lent by the catalog */
	Synod__Definition__Quality__OnFail on_fail;
	struct metric *failed;
};

/* What it metric-counts into; the pointers are set before it runs. */
struct runner_meters {
	struct metric *changes, *bytes, *retries, *letters, *gaps, *healed;
	struct metric *agreed_s, *left_out;
	struct metric *replayed, *refused; /* letters, tried again */
	struct metric *replicated_us, *netted;
	struct metric *speculated[TASK_SPECULATION__N];
	struct histogram *lag_us, *took_us;
	struct histogram *n_rows; /* of a target transaction */
	/* Steps of a change's way: capture and order, or transform and apply.
	 */
	struct histogram *first_us, *second_us;
	struct runner_rule *rules;
	size_t n_rules;
	struct meter_board board; /* for its connector */
};

/* Which decided entries matter to a task: runner_wake.c. Under runner.lock. */
struct runner_interest {
	connection_set sources; /* 0: not computed yet */
	/* Since the last runner_wake(): an entry has work for the task; one of
	 * its sources had a batch. */
	bool is_concerned, is_related;
	bool has_command;        /* an entry was not a batch */
	uint64_t proposed_index; /* committed and not decided yet; or 0 */
	bool was_awaited; /* checkpoints were, at the last runner_wake() */
	/* The entries in (skipped_from, skipped_to] have no work for it. */
	uint64_t skipped_from, skipped_to;
};

struct runner_task {
	struct runner_task *next;
	struct running *run;
	uint64_t serial; /* never used again, unlike the pointer */
	uint32_t id;
	struct goal_running is; /* loop */
	bool is_takeover;       /* loop: another node had it before */
	bool is_abandoned;      /* loop */
	/* Set under lock. Each thread of a task joins the one before it. */
	struct thread thread, thread_before;
	struct task_spec spec;
	struct task_ports ports;
	struct view *view; /* spec.catalog lives in it */
	char name[3 * LIMIT_NAME_BYTES + 8];
	struct runner_meters meters;

	/* -- the task's thread -- */
	struct runner_window window;
	struct dead_letter_writer *dead_letters; /* or NULL */
	int64_t checkpoint_us; /* when one was last considered */
	/* The last report of a comparison that waits for it: its time, and when
	 * the task first saw it. */
	int64_t compared_stamp_us, compared_us;
	uint64_t told_applied, told_upto;
	connection_set
		sources; /* whose batches it reads; 0: not computed yet */
	uint64_t barrier_index; /* the last one that a source has passed */
	uint64_t count_request; /* see task_ports */
	uint64_t bulk_index;    /* the last large batch that it has read */
	uint64_t n_rows;        /* since the last checkpoint */
	uint64_t lags[RUNNER_LAGS];
	size_t n_lags;
	uint64_t last_decided; /* when it last began to wait */
	uint64_t last_command; /* a capture task's command_index then */
	int64_t command_us;    /* when that last changed */
	uint64_t rest_total;   /* total, when it last worked */
	int64_t rest_us;       /* it rests from then on; 0: it does */
	struct runner_rollback {
		bool has_run;     /* its system has accepted it once */
		bool is_found;    /* that system is ahead of our log */
		bool has_met_gap; /* and has not started since */
		int told_code;    /* of the reported reason to wait; 0: none */
		int64_t look_us;
	} rollback;

	/* -- written by the task's thread, read by the loop -- */
	_Atomic int64_t step_us;  /* when its step began; 0: it is in none */
	_Atomic int64_t moved_us; /* base/progress.h */

	/* An apply task has processed every decided entry and waits for nothing
	 * but new rows. Written by its thread. */
	atomic_bool is_idle;

	/* -- any thread -- */
	struct wakeup wakeup;
	atomic_bool is_stopping;
	/* After this entry, only batches have concerned it. */
	_Atomic uint64_t command_index;
	/* Late steps wait for the checkpoint that passes this entry. */
	_Atomic uint64_t awaited_index;

	/* -- under lock -- */
	pthread_mutex_t lock;
	struct capture *capture; /* one of the two, until the thread ends */
	struct apply *apply;
	struct runner_fate *fates, **fates_tail;
	bool is_over;
	/* The newest catalog that is as good as ours for this task: how far it
	 * may read is known by it. */
	struct view_catalog *good;
	/* Other sites have come or gone since spec.catalog (goal.company); and
	 * it has asked about other connections since. Then it starts anew. */
	bool is_outdated, is_curious;
	/* What it said last, and whether the cluster knows. */
	enum task_state state;
	int code;
	char text[TASK_TEXT_MAX], hint[TASK_TEXT_MAX];
	char table[ERR_TABLE_MAX]; /* that it is about; "": none */
	bool is_source_ahead;      /* err_subject.is_ahead of a gap */
	bool is_news;
	struct capture_figures figures;
	bool has_begun;    /* the capture, when it told them */
	bool has_streamed; /* see runner_figures */
	uint64_t total;    /* changes or rows */
	uint64_t lag_p50_us, lag_p99_us;
	uint64_t applied, upto;              /* as by apply_progress */
	int64_t started_us, first_change_us; /* 0: none yet */
	int64_t running_us; /* when it last entered TASK_RUNNING; 0: never */

	struct runner_interest interest;

	/* -- loop -- */
	int64_t report_due_us; /* not before */
	int64_t failing_us;    /* cannot reach its connection since; 0: can */
	int64_t reach_due_us;
	bool is_first_told;
	int64_t told_us; /* the last report; 0: none, or it is told again */
	enum task_state told_state; /* to the log of the process */
	int told_code;
	uint64_t told_ceiling; /* that its last report is to remove */
	uint64_t seen_total;
	int64_t seen_us;
	double per_second;
	struct rate loading, healing;
};

/* -- runner_task.c: its life ----------------------------------------------- */
/* Prepare and start. Loop. The caller links it. */
int runner_task_start(struct running *run, struct runner_task *t,
		      struct err *e);
/* Tell it to stop; to be repeated, for one call of the connector may follow the
 * other. Loop. */
void runner_task_stop(struct runner_task *t);
/* What its capture says of itself, for everybody. The task's thread. */
void runner_task_note_figures(struct runner_task *t);
/* Something for it: decided entries, or a fate. Any thread. */
void runner_task_wake(struct runner_task *t);
/* It asks about other connections. True: it is outdated, and has not to rely on
 * what it knows of them. Any thread. */
bool runner_task_asks(struct runner_task *t);
/* The port is_captured. */
bool runner_is_captured(void *ctx);
/* Takes the fate. */
void runner_task_fate(struct runner_task *t, const struct task_fate *fate);
/* Its thread has left everything but the struct. Any thread. */
bool runner_task_is_over(struct runner_task *t);
/* Says so to the loop. Its thread, last of all. */
void runner_task_ended(struct runner_task *t);
/* Joins its last thread, which has ended or never began. */
void runner_task_free(struct runner_task *t);

/* -- runner_wake.c: which entries wake it ---------------------------------- */
/* Wakes the task when this entry, which it proposed, has been decided. */
void runner_await(struct runner_task *t, uint64_t index);
/* The index up to which an apply task has nothing left to write. This includes
 * entries that it was not woken for. The caller holds runner.lock and the
 * task's lock. */
uint64_t runner_progress(const struct runner_task *t);

/* -- runner_ports.c: what it may ask --------------------------------------- */
struct task_ports runner_ports(struct runner_task *t);
/* A look at the state, which no image replaces meanwhile. Returns up to where
 * it has all entries at least. */
uint64_t runner_state(void *ctx, void (*read)(const struct kv *kv, void *arg),
		      void *arg);
/* Propose from the task's thread: the port, and for the runner itself. With
 * ticket 0 the task is not told the result. */
int runner_offer(struct runner_task *t, struct blob *command, uint64_t ticket);
/* Likewise from any thread, for the task of this serial; 0: for none. */
int runner_post(struct running *run, struct blob *command, uint64_t serial,
		uint64_t ticket);

/* -- runner_connector_state.c ---------------------------------------------- */
struct connector_state_reader runner_state_reader(struct running *run);
void runner_knock(void *ctx, uint32_t connection_id, const char *table,
		  struct bytes id);
/* task_ports.beside */
uint64_t runner_beside(void *ctx, uint32_t task_id);
/* Does an apply task wait for this capture to write its rows? Then a full log
 * gets room only by the capture's batches. The task's thread. */
bool runner_is_awaited(struct runner_task *t);

/* -- runner_log.c: what it reads of the log; task_ports -------------------- */
uint64_t runner_decided(void *ctx);
/* Returns the entry at which the task's sync is held, or UINT64_MAX. */
uint64_t runner_hold_limit(const struct runner_task *t);
int runner_next_entry(void *ctx, uint64_t after, struct task_entry *out,
		      uint64_t *upto, struct err *e);
bool runner_pending_batch(void *ctx, uint64_t after, struct task_entry *out);
int runner_batch(void *ctx, uint64_t index,
		 void (*take)(void *arg, const Synod__Command__Batch *b),
		 void *arg);
/* Is the decided entry known to neither have nor release any rows? */
bool runner_has_no_rows(struct runner_task *t, uint64_t index);
void runner_window_free(struct runner_window *w);

/* -- runner_report.c: what the cluster hears of it ------------------------- */
/* On its thread, between two steps: how far it is. Returns the microseconds
 * until it has to be called again for a comparison; INT64_MAX: none waits. */
int64_t runner_checkpoint(struct runner_task *t);
/* The port of that name; ctx: the task. */
bool runner_is_log_pinned(void *ctx);
/* On the loop: reports, reach, figures. */
void runner_report(struct running *run, struct runner_task *t, int64_t now_us);

/* -- runner_rollback.c: systems that are ahead of our log ------------------ */
/* task.ceiling as it was decided last. Any thread. */
uint64_t runner_ceiling(struct runner_task *t);
/* task_ports.is_foreign */
bool runner_is_foreign(void *ctx, uint64_t checkpoint);
/* On its thread, before a step. 0: it may take the step; above: microseconds to
 * wait instead; -1: it has to end. */
int64_t runner_rollback_wait(struct runner_task *t, enum task_state state);
/* On its thread, after a step. True: its system is ahead of our log.
 * That is reported, and the task stays idle. */
bool runner_rollback_found(struct runner_task *t, enum task_state state);

/* -- runner_propose.c: through the loop ------------------------------------ */
struct runner_proposal {
	struct note note; /* NOTE_TASK_PROPOSAL; next links the queue, too */
	uint64_t serial, ticket;
	struct blob *command;
	int64_t deadline_us; /* when it stops waiting; 0: not seen yet */
	/* A large value, piece by piece: then command is its content, or the
	 * part of it that begins at `base`. */
	bool is_cargo;
	struct runner_cargo {
		uint8_t digest[FINGERPRINT_BYTES];
		size_t size, base;
		size_t at;       /* where the next piece begins */
		size_t again_at; /* the first one that got lost; or SIZE_MAX */
		unsigned n_flying;
		bool was_said;
	} cargo;
};
/* Without a task: its fate is of no interest. */
struct runner_flight {
	uint64_t serial, ticket; /* serial 0: nobody listens */
	size_t next_free;
	uint32_t life;
	bool is_used;
};
void runner_propose_turn(struct running *run);
/* The command that has this body goes into the replica; its fate goes to the
 * task with that serial, or see below. */
int runner_propose(struct running *run, const ProtobufCMessage *body,
		   uint64_t serial, uint64_t ticket);
void runner_propose_close(struct runner *r);
void runner_take_proposal(struct running *run, struct runner_proposal *p);
/* The proposal that opens the gate; its fate goes to runner_gate_fate. */
#define RUNNER_GATE UINT64_MAX
void runner_gate_fate(struct runner *r, uint64_t ticket, int code,
		      uint64_t index);
struct runner_task *runner_find(struct runner *r, uint64_t serial);
/* By the id of its task; not one that was abandoned. */
struct runner_task *runner_find_id(struct runner *r, uint32_t id);

/* -- runner_large_values.c: large values; task_ports
 * -------------------------------- Each goes in front of what its task proposes
 * behind it, two pieces at a time: what others propose comes in between. */
int runner_bring(void *ctx, const struct cargo_item *item);
int runner_fetch(void *ctx, const struct cargo *name, uint8_t *out,
		 struct err *e);
struct cargo_store runner_cargo_store(struct running *run);
/* Loop: the next piece, if it is time. True: all of it is in the log, or
 * nobody waits for it any more. */
bool runner_cargo_step(struct running *run, struct runner_proposal *p);
/* Serial of its pieces; the ticket says which one it was. */
#define RUNNER_CARGO (UINT64_MAX - 1)
void runner_cargo_fate(struct running *run, uint64_t ticket, int code);

/* -- runner_own_batches.c: what else the task's own connection did; task_ports
 * ---- */
void runner_told(void *ctx, uint64_t after, uint64_t upto,
		 void (*take)(void *arg, struct bytes changes), void *arg);

#endif
