/* Task: what capture and apply have in common: how they are told what to do,
 * what they may ask of the node, and how they say how they are. A task is a
 * step function: it does what is due, and says when it wants to be called
 * again. It runs on one thread (its worker's; the simulator's), which its
 * connector may block. It knows neither loop nor store nor network: only these
 * ports.
 *
 * States:
 *   STARTING ─opened─▶ RUNNING ─error─▶ RETRYING ─due─▶ STARTING
 *        └─ a person must act ─▶ BLOCKED ─due, told─▶ STARTING
 *   any ─fenced, told─▶ ENDED
 */
#ifndef NODE_TASK_TASK_H
#define NODE_TASK_TASK_H

#include "base/arena.h"
#include "base/circuit.h"
#include "base/digest.h"
#include "base/rng.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/ledger/ledger.h"
#include "cluster/core/tasks/tasks.h"
#include "connectors/interface/shape.h"
#include "connectors/interface/target.h"
#include "node/script/script.h"
#include "node/task/stores.h"

enum task_state {
	TASK_STARTING,
	TASK_RUNNING,
	TASK_RETRYING,
	TASK_BLOCKED,
	TASK_ENDED,
	TASK__STATES
};

/* What a task without progress waits for, and for how long. Static texts. */
struct task_stuck {
	const char *phase, *doing;
	uint64_t for_us;
};

/* What a task is made of. Borrowed: it outlives the task. */
struct task_spec {
	uint32_t id;
	uint64_t epoch;
	const struct catalog *catalog;
	const struct connector *connector;
	struct connector_target target;
	uint64_t start_index; /* apply: see Checkpoint */
	uint64_t hint_applied, hint_upto, safe_applied, safe_upto;
	uint64_t stuck_us; /* for so long it was stuck, before this start */
	/* The cluster was founded anew behind this entry; 0: it never was. */
	uint64_t refounded_index;
	uint64_t seed;       /* for jitter */
	const char *scratch; /* folder for files that nobody else sees */
	bool is_inline;      /* no thread of its own: a simulation */
	uint32_t level;      /* of the cluster, when it began: proto/level.h */
	/* change_writer.apart_min; 0: LIMIT_APART_BYTES. */
	size_t apart_min;
	uint32_t rules_off; /* for the simulator: reconcile/rules.h */
	/* What its expressions count into; NULL: nowhere. */
	const struct script_meters *scripts;
	/* Of a job that shows rows to a person (viewer/viewer.h), or NULL. */
	struct viewer *viewer;
};

/* An entry as an apply task reads it. */
struct task_entry {
	uint64_t index, term;
	bool is_batch;
	bool is_replay;       /* somebody has dead letters tried again */
	bool is_automatic;    /* a task did, not an operator */
	uint32_t source_id;   /* connection of the batch's task */
	uint32_t revision;    /* Batch.revision; 0: not recorded */
	struct bytes changes; /* lent until the next call of the port */
	struct bytes outcome; /* likewise */
	struct bytes origins; /* likewise; only for a target of events */
	/* Likewise Batch.schema_changes. */
	struct bytes schema_changes;
	/* Of a batch of the task's own connection: Batch.writers. */
	struct bytes writers;
	bool is_own_gap; /* likewise Batch.is_behind_gap */
	/* With this batch, the source resumes after it has gone back in time:
	 * it was restored, or is a standby that lacks changes. */
	bool is_rewind;
	bool is_after_rewind; /* it has Batch.restoring_ids */
	int64_t time_us; /* of a batch or a replay, by its proposer; or 0 */
	bool is_batch_request; /* synodctl sync batch, for the task's sync */
	/* Set by node/task/apply/read/hold_release.c, not by the port. A
	 * release stands for held entries, which are read under the release's
	 * index. */
	bool is_release;
	uint64_t held_index;    /* of such an entry, its own; otherwise 0 */
	uint32_t first_ordinal; /* its place within the release */
};

enum task_count_kind {
	TASK_COUNT_CAPTURED, /* changes of a batch that the log accepted */
	TASK_COUNT_APPLIED,  /* rows of a target transaction */
	TASK_COUNT_RETRY,
	TASK_COUNT_LETTER,
	TASK_COUNT_REPLAYED,   /* rows of letters that are written now */
	TASK_COUNT_REFUSED,    /* likewise, and refused again */
	TASK_COUNT_GAP,        /* the source lost our place */
	TASK_COUNT_HEALED,     /* rows re-read after a lost position */
	TASK_COUNT_AGREED,     /* tables that agree behind it: all there are */
	TASK_COUNT_LEFT_OUT,   /* changes that `where` keeps from the others */
	TASK_COUNT_NETTED,     /* changes that a net batch merged into others */
	TASK_COUNT_SPECULATED, /* a speculative transaction has ended */
	TASK_COUNT_FAILED, /* a row did not pass a rule; again at each attempt
			    */
};
/* How a speculative target transaction ended. */
enum task_speculation {
	TASK_SPECULATION_COMMITTED,
	TASK_SPECULATION_MISMATCH, /* the log or the ledger decided otherwise */
	TASK_SPECULATION_TIMEOUT,  /* the entry was not decided in time */
	TASK_SPECULATION_FAILED,   /* in the target */
	TASK_SPECULATION__N
};
struct task_count {
	enum task_count_kind kind;
	uint64_t n, bytes;
	bool has_changes; /* applied: some rows are not of a load */
	int64_t lag_us;   /* source commit to here, of the newest; 0: unknown */
	int64_t stamp_us; /* source commit of the newest */
	/* Captured: from the proposal until the ledger had it. Applied: of the
	 * target transaction. */
	int64_t took_us;
	int64_t converted_us; /* of that: rules and transforms of the rows */
	uint64_t index;
	const Synod__Definition__Quality *rule; /* failed: which */
	enum task_speculation speculation;
};

/* A dead letter whose row waits for others (ERR_NOTFOUND, ERR_EXISTS; ERR_BUSY
 * and ERR_REFERRED: they refer to it) or for a column that holds its values
 * (ERR_UNFIT), or was refused and has been changed since. */
struct task_waiting {
	uint64_t id;
	bool lacks_value; /* another row had one that it wants */
	bool is_unfit;    /* a column did not hold one of its own */
	bool is_referred; /* it was tried again, and others still refer to it */
	bool is_early;    /* it is tried again, and not yet */
	struct bytes changes; /* what its chain comes to, as by ledger_replay */
	/* `index` is this letter's log entry. For ERR_RULE, it may be that of
	 * one queued behind it, and `rule` is a digest of the error text. */
	uint64_t rule, index;
};

/* A row that another side of a capture's connection cannot write, for it lacks
 * what the row refers to, or another row has a value that it wants; and that
 * has waited for a while. */
struct task_stranded {
	uint64_t id; /* of the dead letter */
	uint32_t table_id;
	struct bytes key;
};

struct history_log;
struct sync_progress; /* peer_progress.h */

/* What the node does for a task. Called on the task's thread. */
struct task_ports {
	void *ctx;
	/* For node/task/history/. Any thread. NULL: there is none. */
	const struct history_log *history;
	/* Propose a command (sealed; borrowed). 0: accepted, the fate comes as
	 * task_fate with this ticket, or never. ERR_BUSY, ERR_FULL: later. */
	int (*propose)(void *ctx, struct blob *command, uint64_t ticket);
	/* A large value for the log (proto/cargo.h), in front of what the task
	 * proposes behind it; takes a reference of its content. 0: it is on
	 * its way, and whether it got there shows when the command that names
	 * it counts. ERR_BUSY, ERR_FULL: later. */
	int (*bring)(void *ctx, const struct cargo_item *item);
	/* The content that a change of a decided entry names, into out.
	 * ERR_NOTFOUND: nobody was to read it any more. */
	int (*fetch)(void *ctx, const struct cargo *name, uint8_t *out,
		     struct err *e);
	/* Entries up to this index are committed and decided by the ledger. */
	uint64_t (*decided)(void *ctx);
	/* The first entry behind `after`, up to decided, that may concern a
	 * target: every batch that counts, also an empty one (it may end a cut
	 * transaction), and what else has an outcome. 1: here it is; 0: none,
	 * and *upto is how far was looked; ERR_NOTFOUND: the log no longer
	 * reaches back to there. */
	int (*next_entry)(void *ctx, uint64_t after, struct task_entry *out,
			  uint64_t *upto, struct err *e);
	/* For a task that has read the log up to `after`: a small batch that
	 * this node has received and that is likely to be the task's next
	 * entry. It may never be committed, and has no outcome yet. Lent until
	 * the next call of this port or of next_entry. False: there is none,
	 * and the task is woken for the next one. NULL: there never is. */
	bool (*pending_batch)(void *ctx, uint64_t after,
			      struct task_entry *out);
	/* The position that the ledger has for a capture task, appended to
	 * buf, and the entry as of which that is: decided by now, even if
	 * `decided` does not say so yet. */
	uint64_t (*position)(void *ctx, uint32_t task_id,
			     struct value_buf *buf);
	/* What the dead letters say of this row at its place; see ledger.h.
	 * As of decided, or later. */
	enum ledger_parking (*parking)(void *ctx, const struct ledger_place *p);
	/* At a place of PARKING_REPLAY: what is written there, appended to
	 * changes as by ledger_replay. */
	void (*replay)(void *ctx, const struct ledger_place *p,
		       struct value_buf *changes);
	/* Some of the task's letters that wait so, from this id on. Returns
	 * where to go on; 0: that was the end. NULL: nobody can tell. */
	uint64_t (*waiting)(void *ctx, uint64_t from_id,
			    void (*take)(void *arg,
					 const struct task_waiting *w),
			    void *arg);
	/* Such rows, from this id on, until take gives false. NULL: nobody can
	 * tell. */
	void (*stranded)(void *ctx, uint64_t from_id,
			 bool (*take)(void *arg, const struct task_stranded *s),
			 void *arg);
	/* As ledger_overtaken, of a state that may be a moment old: the entry
	 * up to which it knows all. NULL: nobody can tell. */
	uint64_t (*overtaken)(void *ctx, const struct ledger_place *places,
			      size_t n, bool *out);
	/* What the captures of the task's own connection told in the entries
	 * (after, upto], in order: Batch.changes, lent for the call. NULL:
	 * nobody can tell. */
	void (*told)(void *ctx, uint64_t after, uint64_t upto,
		     void (*take)(void *arg, struct bytes changes), void *arg);
	/* The decided entry of this index, if it is a batch that counted; lent
	 * for the call. ERR_NOTFOUND: the log no longer has it. NULL: nobody
	 * can tell. */
	int (*batch)(void *ctx, uint64_t index,
		     void (*take)(void *arg, const Synod__Command__Batch *b),
		     void *arg);
	/* Is this checkpoint of the task's target one that no owner can have
	 * reached with our log? NULL: nobody can tell. */
	bool (*is_foreign)(void *ctx, uint64_t checkpoint);
	/* An apply task's target had all up to here, as its capture has told.
	 * NULL: nobody can tell. */
	uint64_t (*seen)(void *ctx);
	/* Retention wants to forget, and may not. NULL: nobody can tell. */
	bool (*is_log_pinned)(void *ctx);
	/* Both, or NULL: then there is no flow control. The second reads the
	 * state, and tells how far the targets of a sync are. */
	struct task_stores (*stores)(void *ctx);
	void (*progress)(void *ctx, uint32_t sync_id,
			 struct sync_progress *out);
	/* The state, lent for the call. It may be a moment old: the entry up to
	 * which it knows all. Any thread. NULL: nobody can tell. */
	uint64_t (*state)(void *ctx,
			  void (*read)(const struct kv *kv, void *arg),
			  void *arg);
	/* The last decided entry that erased rows, or 0. It waits until `state`
	 * has that entry. NULL: no row is ever erased. */
	uint64_t (*erased_index)(void *ctx);
	/* The sides of the sync whose captures run, and have no gap. There with
	 * `state`. */
	connection_set (*heard)(void *ctx, uint32_t sync_id);
	/* task_has_gap by the newest catalog, whose sites may differ from the
	 * task's. NULL: they never do. */
	bool (*has_gap)(void *ctx, uint32_t table_id, connection_set sources);
	/* Does the capture of the task's own connection run without a problem?
	 * NULL: nobody can tell. */
	bool (*is_captured)(void *ctx);
	/* The last entry that next_entry has passed and that asks this task to
	 * count its target's writes, or 0. NULL: none ever does. */
	uint64_t (*count_request)(void *ctx);
	/* Has the node heard a quorum so lately that nobody else has the task?
	 * NULL: nobody can tell. */
	bool (*has_lease)(void *ctx);
	/* An apply task's circuit breaker, as it was decided last. NULL: it is
	 * not replicated. */
	struct task_breaker (*breaker)(void *ctx);
	/* The tasks with their holds, as of `decided` or later, lent for the
	 * call. Any thread. NULL: nothing is ever held. */
	void (*tasks)(void *ctx,
		      void (*read)(const struct tasks *tasks, void *arg),
		      void *arg);
	/* Is the sync (or this table of it) paused? Table 0: the sync alone. */
	bool (*is_paused)(void *ctx, uint32_t sync_id, uint32_t table_id);
	/* Is this table paused by itself, and what the task's connection does
	 * with it meanwhile not told? */
	bool (*is_blind)(void *ctx, uint32_t table_id);
	/* May this table be loaded? Not while it is paused, nor while an apply
	 * task of its sync still has entries to write from before the table was
	 * declared. */
	bool (*may_load)(void *ctx, uint32_t table_id);
	/* The state, its problem and its hint changed. */
	void (*report)(void *ctx, enum task_state state, const struct err *e,
		       const char *hint);
	/* An event for operators; it may be lost. about: what it concerns
	 * beside the task's connection; NULL: nothing more. */
	void (*event)(void *ctx, const char *type, const char *text,
		      const struct err_subject *about);
	/* The kind of system of another connection; NULL: unknown. Any thread.
	 */
	const struct connector *(*connector)(void *ctx, const char *type);
	/* Up to here every apply task of the sync has looked through the log,
	 * as far as the cluster knows. Any thread. */
	uint64_t (*arrived)(void *ctx, uint32_t sync_id);
	/* The same of one apply task; 0: it does not run. NULL: nobody can
	 * tell. */
	uint64_t (*reached)(void *ctx, uint32_t task_id);
	/* The same of one that runs on this node, as of now. NULL: nobody can
	 * tell. */
	uint64_t (*beside)(void *ctx, uint32_t task_id);
	/* Does an apply task of the sync run, and say that something is in its
	 * way? */
	bool (*is_hindered)(void *ctx, uint32_t sync_id);
	/* A capture stopped in front of a change of this table that its
	 * definition does not know (column: it may have become wider); asked
	 * again while it waits. 0: the other sides are getting it, and the task
	 * is told to stop when another definition is in force; 1: nothing
	 * stands in the way any more, open the source anew; an error: it stays
	 * as it is, and a person decides. NULL: nobody can do it. */
	int (*evolve)(void *ctx, uint32_t table_id, const char *column,
		      struct err *e);
	/* Requests a revision with the shape that a capture has reported. It is
	 * called repeatedly until that revision stops the task. An error: the
	 * table cannot be captured in this shape. May be NULL. */
	int (*reshape)(void *ctx, const struct capture_shape *shape,
		       struct err *e);
	/* The target has rejected a row of the entries up to this index. Blocks
	 * until the source's schema changes before them have been made there,
	 * for a few seconds at most. True: the target may have been altered
	 * since *generation, which is updated. NULL: Synod alters no target. */
	bool (*await_schema)(void *ctx, uint64_t index, uint64_t *generation);
	/* Something worth counting; see task_count. */
	void (*count)(void *ctx, const struct task_count *c);
	int64_t (*now_us)(void *ctx); /* monotonic; any thread */
	int64_t (*wall_us)(void *ctx);
	/* This host's clock minus that of most nodes. NULL: it is right. */
	int64_t (*clock_ahead_us)(void *ctx);
};

/* What the node tells a task, between steps, on the task's thread. */
struct task_fate {
	uint64_t ticket;
	int code; /* 0: committed at index; then see the ledger */
	uint64_t index;
};

/* -- what both kinds do with an error -------------------------------------- */
struct task_retry {
	struct rng rng;
	struct circuit circuit;
	struct circuit_policy policy;
	bool is_tuned; /* by `retry`, which then slows a blocked task, too */
};
enum {
	TASK_RETRY_MS_MIN = 50,
	TASK_RETRY_MS_MAX = 15000,
	TASK_RETRY_MS_FAILOVER = 1000,
	TASK_RETRY_MS_ODD = 1000, /* a bug, a broken system: not at once */
	TASK_BLOCKED_MS = 5000,   /* a person must act: looked again */
	TASK_IDLE_MS = 1000,
	/* Client libraries keep the room of the largest row that they had. A
	 * task that has moved so much at once and has nothing to do any more
	 * for so long opens its connection anew. */
	TASK_LARGE_BYTES = 8 << 20,
	TASK_LARGE_MS = 30000,
	TASK_LOAD_CHUNK = 1000, /* rows; when the definition has no other */
};
void task_retry_init(struct task_retry *r, uint64_t seed);
/* Shortens the backoff if the task's connection lists several hosts, because a
 * standby may be promoted at any moment. */
void task_retry_expect_failover(struct task_retry *r,
				const struct task_spec *spec);
/* Applies the `retry` and `breaker` of a sync. */
void task_retry_tune(struct task_retry *r, const Synod__Definition__Sync *sync);
void task_retry_succeeded(struct task_retry *r);
/* The state that follows from an error, and when to try again. */
enum task_state task_retry_failed(struct task_retry *r, int code,
				  int64_t now_us);
/* RETRYING or BLOCKED: what is said of a task that this holds up, while its
 * handle stays open. */
enum task_state task_state_hindered(int code);
/* Identifies a row within a task. The table ID must not be the seed of the
 * hash: with small seeds, short keys of different tables often collide. */
static inline uint64_t task_row_digest(uint32_t table_id, struct bytes key)
{
	return digest64(key.data, key.len) +
	       table_id * UINT64_C(0x9e3779b97f4a7c15);
}

static inline struct task_stores task_stores(const struct task_ports *ports)
{
	return ports->stores ? ports->stores(ports->ctx)
			     : (struct task_stores){0};
}

/* Has a capture read all rows of the table? As of this entry. */
bool task_has_loaded(const struct task_spec *spec,
		     const struct task_ports *ports, uint32_t connection_id,
		     uint32_t table_id, uint64_t *index);
/* Has this side of the table still to heal it, as the ledger knows? */
bool task_owes(const struct task_spec *spec, const struct task_ports *ports,
	       uint32_t table_id, const Synod__Definition__Side *side);
/* Is one of these sources still resynchronizing the table? Table 0: any table,
 * which costs no more. For apply tasks. */
bool task_has_gap(const struct task_spec *spec, const struct task_ports *ports,
		  uint32_t table_id, connection_set sources);
/* Has the side still to load or to resynchronize the table? */
bool task_has_to_load(const struct task_spec *spec,
		      const struct task_ports *ports, uint32_t table_id,
		      const Synod__Definition__Side *side);
/* So long a command may wait for large values that go in front of it, beside
 * what it waits for anyway. */
int64_t task_cargo_us(size_t bytes);
/* For the writers of the task; 0: the cluster takes no values apart. */
size_t task_apart_min(const struct task_spec *spec);
/* A hint is a command with a remark (base/shell.h), or words alone. */
#define TASK_HINT_PLAN "synodctl config export | synodctl config plan -f -  # "
#define TASK_HINT_RESUME \
	"synodctl sync resume NAME --table TABLE  # resynchronizes the table"
/* The generic next step for the code of e. NULL: there is none, or the message
 * has its own. */
const char *task_hint(const struct err *e);
/* Does it concern the table alone that it names, if it names one? */
bool task_is_of_table(int code);
/* Have a table paused: p says which, why, and of which connection it cannot be
 * captured, if so. */
void task_propose_pause(const struct task_spec *spec,
			const struct task_ports *ports,
			Synod__Command__Pause *p, uint64_t ticket);
const char *task_state_name(enum task_state state);

/* -- what both kinds ask of their ports ------------------------------------ */
/* As ports.propose, of the command that has this body. */
int task_propose(const struct task_ports *ports, const ProtobufCMessage *body,
		 uint64_t ticket);
/* The task runs; e is what stands in its way, or NULL. */
void task_report(const struct task_ports *ports, const struct err *e,
		 const char *hint);
/* As ports.event, if there is that port; the text is cut at TASK_TEXT_MAX. */
__attribute__((format(printf, 4, 5))) void
task_event(const struct task_ports *ports, const char *type,
	   const struct err_subject *about, const char *fmt, ...);
void task_count(const struct task_ports *ports, enum task_count_kind kind,
		uint64_t n);
/* As ports.position, of the capture of this connection. */
uint64_t task_position(const struct task_ports *ports, uint32_t connection_id,
		       struct value_buf *out);
/* The kind of system of a connection; NULL: one of the two is unknown. */
const struct connector *task_connector(const struct task_spec *spec,
				       const struct task_ports *ports,
				       uint32_t connection_id);

/* -- task_hint.c ----------------------------------------------------------- */
/* Put names where the hint of a task says NAME or TABLE: of its connection, its
 * sync, and the table that its problem is about, as the system calls it; "":
 * the sync's first, for all of them are meant. Cut where it does not fit. */
void task_hint_name(char hint[TASK_TEXT_MAX], const struct catalog *catalog,
		    uint32_t task_id, const char *table);
/* The table that the task's connection calls so; NULL: none. */
const struct catalog_table *task_table_called(const struct catalog *catalog,
					      uint32_t task_id,
					      const char *table);

/* -- the tables that a task works on ----------------------------------------
 * From the catalog. Capture: tables in force that have the connection as a
 * source, without those that are paused one by one (a paused sync goes on being
 * captured: its source must not wait). Apply: those of the sync that have it as
 * a target, earlier ones too: the log may still hold rows of them. */
struct task_tables {
	struct connector_table *list;
	size_t n;
	struct arena arena;   /* tables as their side has them */
	bool is_load_put_off; /* a table waits for ports.may_load */
	uint32_t *left_out;   /* ids: paused by the task itself */
	size_t n_left_out;
	uint32_t *paused; /* capture: ids of those that are not in the list */
	const char **paused_names;
	size_t n_paused;
	/* Apply: those left out that are in force stand behind the n others. */
	size_t n_behind;
};
void task_tables_read(struct task_tables *t, const struct task_spec *spec,
		      const struct task_ports *ports);
void task_tables_free(struct task_tables *t);
/* May one be loaded now that had to wait? */
bool task_tables_may_load_more(const struct task_tables *t,
			       const struct task_ports *ports);
/* Would they be others if they were read now? */
bool task_tables_is_stale(const struct task_tables *t,
			  const struct task_spec *spec,
			  const struct task_ports *ports);
/* Without this one from now on; until it is let in again. */
void task_tables_leave_out(struct task_tables *t, uint32_t table_id);
void task_tables_let_in(struct task_tables *t, uint32_t table_id);
/* The table that the error is about; NULL: none of them. */
const struct connector_table *task_tables_about(const struct task_tables *t,
						const struct err *e);
const struct connector_table *task_tables_find(const struct task_tables *t,
					       uint32_t table_id);
/* The same of those that stand behind the others. */
const struct connector_table *task_tables_behind(const struct task_tables *t,
						 uint32_t table_id);

#endif
