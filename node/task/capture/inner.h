/* Capture, between its files. */
#ifndef NODE_TASK_CAPTURE_INNER_H
#define NODE_TASK_CAPTURE_INNER_H

#include <pthread.h>
#include <stdatomic.h>

#include "connectors/interface/connector.h"
#include "node/task/capture/capture.h"
#include "node/task/capture/window.h"
#include "node/task/convert.h"
#include "node/task/reconcile/reconcile.h"
#include "node/task/translate/translate.h"
#include "proto/definition.pb-c.h"

/* A pause that the task wants and that is not in the state yet. */
struct capture_pause {
	uint32_t sync_id, table_id;
	int64_t due_us; /* proposed (again) then */
	char reason[TASK_TEXT_MAX];
	int code;
	char column[ERR_COLUMN_MAX];
	bool has_column;
};

/* The stream stands in front of a change of a table that its definition does
 * not know. */
struct capture_halt {
	bool is_on;
	uint32_t table_id; /* of the last one; 0: none */
	uint32_t asked_id; /* that one, or a later form of its table */
	int64_t until_us;
	bool lacks_nothing; /* the other sides, and yet it stopped again */
	bool is_draining; /* a missing table waits for the batches in flight */
	struct err why;
	struct capture_shape *shape; /* that the source has reported, or NULL */
	struct arena arena;          /* of that shape */
};

/* A span that the log has taken, and some target has not. */
struct capture_span {
	uint32_t table_id;
	uint64_t index;
	int64_t taken_us;
	struct value_buf to; /* the position that told it */
};

/* Tables that an ALTER may have changed: capture/altered.c. */
struct capture_altered {
	uint32_t *ids; /* for the next batch */
	size_t n;
	uint32_t told_id; /* of the last event, and when that was */
	int64_t told_us;
};

/* Notices that the state does not have yet: capture/losses.c. */
struct capture_losses {
	struct capture_loss *list; /* at most one for each table */
	size_t n, cap;
};

/* Batches that the log does not accept: capture/rejected_batches.c. */
struct capture_refused {
	unsigned n_rejected; /* by the ledger, in a row */
	bool is_reported;
	int64_t until_us; /* the report ends then if no batch is offered */
};

/* Loads of which not every row goes into the log: capture/site_load_filter.c.
 */
struct capture_sift {
	struct sieve *list; /* one a table */
	size_t n;
	uint64_t awaited; /* the state has to know this entry first; or 0 */
};

/* Whether it makes progress: capture/stall.c. */
enum stall_phase {
	STALL_OPEN,
	STALL_READ,
	STALL_SILENT,
	STALL_BACKLOG,
	STALL_LOAD,
	STALL_SCHEMA,
	STALL_COMMIT,
	STALL__N
};
struct capture_stall {
	/* Any thread reads these: when it was last well (0: it has not begun),
	 * how much longer than usual its step may take, and what it waits for.
	 */
	_Atomic int64_t well_us, grace_us;
	_Atomic enum stall_phase phase;
	bool has_failed;   /* since it was well */
	int64_t idle_us;   /* since when its polls are empty; 0: they are not */
	bool is_load_held; /* and that was reported */
	int64_t look_us;   /* at the load; not before */
};

/* What a kind with connector state asks and says: capture/connector_status.c.
 */
struct connector_status {
	uint64_t confirmed_index;
	/* What it says to stand in the way, and what the task itself said last.
	 */
	struct capture_word {
		struct err e;
		char hint[TASK_TEXT_MAX];
	} problem, own, standing, outside;
	bool has_news;
	/* By this entry the other sides had told their rows. */
	struct capture_loaded {
		uint32_t table_id;
		uint64_t index;
	} * loaded;
	size_t n_loaded;
};

/* Flow control: capture/flow.c. */
struct capture_flow {
	struct sync_flow *syncs;
	size_t n;
	uint64_t start_index; /* the log's end when this owner began */
	/* What is logged of an unfinished transaction. This is known only once
	 * this owner has logged the end of one. */
	uint64_t open_bytes;
	bool has_ended_transaction;
	struct task_stores stores; /* when a batch was last offered */
	/* The store that had no room when bulk work last asked, when that was,
	 * and when it last had room or was not wanted. */
	enum store_kind short_store;
	int64_t asked_us, roomy_us;
	int64_t waited_us; /* when bulk work last waited for a working target */
};

enum {
	CAPTURE_SPANS = 8,
	/* A stamp further ahead of our clock is set back to it. */
	CAPTURE_AHEAD_US = 500 * 1000,
	/* A full queue is tried again after. */
	CAPTURE_BUSY_US = 5 * 1000,
	/* While batches are under way their fates come between short polls. */
	CAPTURE_POLL_MS = 10,
	/* Likewise where there is connector state: writes wait for those
	 * fates. */
	CAPTURE_ADAPTER_POLL_MS = 2,
	/* Reconciliation takes its steps between two polls. */
	CAPTURE_RECONCILE_POLL_MS = 20,
	CAPTURE_BATCH_MIN = 16 << 10,
	CAPTURE_RESTART_US_MAX = 3200 * 1000,
	CAPTURE_LOOK_US = 1000 * 1000,
	/* A full log is borne for so long with an open source; then whether
	 * there is room is looked at as often. */
	CAPTURE_FULL_US = 1000 * 1000,
};

struct capture {
	const struct task_spec *spec;
	const struct task_ports *ports;
	pthread_mutex_t lock; /* of handle: capture_wake is any thread's */
	struct capture_handle *handle;
	enum task_state state;
	struct task_retry retry;
	struct task_tables tables; /* lent to the handle while it is open */
	struct translate_capture *translate; /* NULL: it has no references */
	struct convert *convert;             /* likewise of these tables */
	struct window window;
	struct value_buf proposed; /* where the youngest batch ends */
	struct value_buf position, ledger;
	struct change_writer writer;
	size_t batch_bytes;  /* where the next one closes */
	struct blob *unsent; /* the youngest batch, when the queue was full */
	/* Its large values: those from n_brought on go in front of it. */
	struct cargo_list cargo;
	size_t n_brought;
	int64_t large_us; /* the last batch since there was a large one; or 0 */
	uint64_t last_ticket;
	bool is_torn;    /* a batch did not count: begin at the ledger's */
	unsigned n_torn; /* in a row */
	int64_t torn_due_us, look_us;
	bool is_gap;         /* the position in the ledger leads nowhere */
	size_t n_gap_tables; /* that were captured when it was found */
	/* The last word on a batch was ERR_FULL; since when none got through,
	 * 0: the last one did. */
	bool is_full;
	int64_t full_since_us;
	/* Flow control holds the batch back for this store. STORE_NONE: the
	 * node or the leader has refused it. */
	enum store_kind full_store;
	struct capture_flow flow;
	struct capture_pause *pauses;
	size_t n_pauses;
	/* The missing table for which the source was restarted, or 0. */
	uint32_t absent_id;
	uint32_t checked_writer; /* the apply task of the latest foreign echo */
	bool is_clock_off;       /* the source's times say nothing */
	int64_t clock_look_us;   /* not before */
	struct capture_stall stall;
	struct capture_halt halt;
	struct capture_span spans[CAPTURE_SPANS]; /* oldest first */
	size_t n_spans;
	struct reconcile_context *reconcile;
	struct capture_altered altered;
	struct capture_losses losses;
	struct value_buf ddl; /* Batch.schema_changes of the next batch */
	struct capture_refused refused;
	struct capture_sift sift;
	struct connector_status connector_status;
};

static inline uint32_t capture_connection(const struct capture *c)
{
	return task_connection(c->spec->id);
}

static inline int64_t capture_now(const struct capture *c)
{
	return c->ports->now_us(c->ports->ctx);
}

static inline uint64_t capture_decided(const struct capture *c)
{
	return c->ports->decided(c->ports->ctx);
}

static inline bool capture_uses_adapter(const struct capture *c)
{
	return c->spec->connector->traits.uses_adapter;
}

/* -- capture/connector_status.c -------------------------------------------- */
struct capture_callbacks capture_callbacks(struct capture *c);
/* As task_report. It is put off while the connector says what is in its way. */
void capture_report(struct capture *c, const struct err *e, const char *hint);
/* Is reported whenever nothing else is, for as long as the task runs. */
void capture_warn(struct capture *c, const struct err *e);
/* Behind calls of the handle: tell what it has said. */
void capture_status_step(struct capture *c);
/* The handle is closed: what it said holds no more. */
void capture_status_end(struct capture *c);

/* -- capture/indirect_writes.c
 * -------------------------------------------------- */
/* Takes the apply task of an echo, or 0. */
void capture_check_writer(struct capture *c, uint32_t task_id);
/* The same for the echoes that earlier runs of the task captured. */
void capture_check_past_writers(struct capture *c);

/* -- capture/batch.c: what was read becomes a proposal --------------------- */
/* Seal what stands in writer and position behind proposed, and propose it. */
void capture_batch_propose(struct capture *c);
/* Implements reconcile_host.reposition. */
void capture_batch_reposition(void *capture, const struct value_buf *to,
			      const struct bytes *tail);
/* Again what a full queue refused. False: still full. */
bool capture_batch_send(struct capture *c);
/* Forget what was never sent. */
void capture_batch_drop_unsent(struct capture *c);

/* -- capture/clock.c: may the source's times decide? ----------------------- */
/* False: they may. Said as an event when it changes. */
bool capture_clock_is_off(struct capture *c);

/* -- capture/flow.c: how much may be logged -------------------------------- */
void capture_flow_free(struct capture_flow *f);
/* Returns the store for which the youngest batch must wait, if any. */
enum store_kind capture_flow_find_full(struct capture *c);
/* Call this next. The use of a store lags behind the proposals, so near its
 * quota the batch must wait until the earlier ones have been measured. */
bool capture_flow_may_overshoot(const struct capture *c);
/* After that, the batch was proposed. Its changes are still in the writer. */
void capture_flow_sent(struct capture *c);
void capture_flow_accepted(struct capture *c, const struct flight *f);
/* The source is about to start again, without the batches of the window. */
void capture_flow_restart(struct capture *c);
/* Implements capture_callbacks.pace. */
enum bulk_pace capture_flow_pace(void *capture, uint32_t table_id);
/* Will bulk work want to go on in a moment? */
bool capture_flow_is_waiting(const struct capture *c);
/* Between two polls: reports bulk work that waits for space. */
void capture_flow_step(struct capture *c);

/* -- capture/form.c: one table in several syncs ---------------------------- */
/* Of those that the source calls so, the next one that the error concerns;
 * behind NULL: the first, and there is one. */
const struct connector_table *
capture_form_next(const struct capture *c, const char *table,
		  const struct err *e, const struct connector_table *behind);

/* -- capture/full.c: the log takes nothing more ---------------------------- */
/* What was said to a batch: 0, it is in the log; ERR_FULL and others. */
void capture_full_note(struct capture *c, int code);
/* For so long that the source should not be held meanwhile. e says it. */
bool capture_full_is_long(const struct capture *c, struct err *e);
const char *capture_full_hint(enum store_kind kind);
/* The source is closed. True: it may be opened; else wait_us from now. */
bool capture_full_is_over(struct capture *c, int64_t *wait_us);

/* -- capture/rejected_batches.c: the log will never accept a batch
 * ------------------ */
/* Is the oldest batch of the window such a batch? Then e says why. */
bool capture_refused_find(struct capture *c, struct err *e);
extern const char capture_refused_hint[];
/* A batch was accepted: withdraws the report. */
void capture_refused_end(struct capture *c);
/* Between two polls. */
void capture_refused_step(struct capture *c);

/* -- capture/stall.c: whether it makes progress ---------------------------- */
/* Before and after each step. */
void capture_stall_begin(struct capture *c, int wait_ms);
void capture_stall_end(struct capture *c);
/* The ledger has taken a batch. */
void capture_stall_taken(struct capture *c);
/* A poll brought nothing, and nothing is under way. */
void capture_stall_idle(struct capture *c);
/* Between two polls: reports a load that waits for the application. */
void capture_stall_step(struct capture *c);

/* -- capture/halt.c: a table has something new ----------------------------- */
/* Behind ERR_SCHEMA. True: the stream waits for the other sides to get it;
 * false: the table pauses. */
bool capture_halt_begin(struct capture *c, const struct err *e);
/* True: it waits. False: it is over, the source is to be opened anew; a table
 * that did not get on is left out then. */
bool capture_halt_waits(struct capture *c);
/* It went on. */
void capture_halt_forget(struct capture *c);
/* capture_callbacks.reshaped. NULL forgets the shape. */
void capture_halt_note(void *ctx, const struct capture_shape *shape);

/* -- capture/site_load_filter.c: loads of sites that join, and for them
 * ---------------- */
/* The source has started; it is closed. */
void capture_sift_begin(struct capture *c);
void capture_sift_end(struct capture *c);
/* False: no poll yet, the state is a moment behind. */
bool capture_sift_is_ready(struct capture *c);
/* Behind a poll, when its changes have the form of the log. */
void capture_sift(struct capture *c);

/* -- capture/survivors.c: rows that share a mirror's new key --------------- */
/* Call this after a poll, before its changes are converted. After an error, the
 * caller must restart the source. */
int capture_keep_survivors(struct capture *c, struct err *e);

/* -- capture/altered.c: an ALTER, where a target keeps no rows ------------- */
/* As capture_callbacks.altered. */
void capture_altered_note(struct capture *c, uint32_t table_id);
/* After a poll: the tables that refer to a row whose key has changed. */
void capture_altered_references(struct capture *c);
/* The source begins anew, and finds again what the log does not have. */
void capture_altered_end(struct capture *c);

/* -- capture/losses.c: changes that the source has lost -------------------- */
/* Implements capture_callbacks.report_loss. */
void capture_losses_note(void *capture, uint32_t table_id, const char *text);
/* Proposes the notices that are due. Returns true if all are stored. */
bool capture_losses_step(struct capture *c);

/* -- capture/ddl.c: capture_callbacks.schema_change
 * ----------------------------- */
void capture_ddl_note(void *ctx, uint32_t table_id, struct bytes packed);

/* -- capture/span.c: rows that targets read from the source ---------------- */
/* The ledger has taken this batch. */
void capture_spans_taken(struct capture *c, const struct flight *f);
/* Between two polls: tell the source what has arrived, or that a target cannot
 * read it. */
int capture_spans_step(struct capture *c, struct err *e);

/* -- capture/pause.c: tables that cannot go on ----------------------------- */
/* Leave the table that an ERR_SCHEMA is about out and have it paused. False: it
 * is about none. The caller must restart the source, because a table that has
 * just vanished is left to that start. */
bool capture_pause_named(struct capture *c, const struct err *e);
void capture_pause_table(struct capture *c, const struct connector_table *table,
			 const struct err *e);
/* After a start: forgets that a table had vanished if the source has it again.
 */
void capture_pause_note_start(struct capture *c);
void capture_pause_all(struct capture *c, const struct err *e);
/* Propose what is due; true when none is wanted any more. */
bool capture_pause_step(struct capture *c);
/* Words for the way out of a gap, in buf. */
const char *capture_pause_hint(const struct capture *c, char *buf, size_t cap);

#endif
