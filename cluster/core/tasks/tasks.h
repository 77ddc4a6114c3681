/* Tasks: who owns which piece of connector work, and under which epoch; what
 * the owners report; which nodes are drained or cannot reach a connection;
 * which syncs are paused. Part of the control state: changed by committed
 * entries only, the same on every node.
 *
 * A capture task exists for every connection that is a source, or a target with
 * connector state; an apply task for every target of every sync; their ids:
 * proto/ids.h. Apply tasks of a paused sync have an owner and do not run.
 *
 * Keys: "t" u32 task, "h" u64 node u32 connection (Reach), "n" u64 node
 * (Drain), "z" u32 sync u32 table (Pause), values: tasks.c, tasks_obstacle.c.
 * Kept in memory between entries, written through at once. Pure. */
#ifndef CLUSTER_CORE_TASKS_TASKS_H
#define CLUSTER_CORE_TASKS_TASKS_H

#include "base/err.h"
#include "base/kv.h"
#include "cluster/core/definitions/catalog.h"
#include "proto/command.pb-c.h"
#include "proto/limits.h"

/* LIMIT_TASKS of proto/limits.h. */
enum { TASK_TEXT_MAX = 256 };

/* The type of the event that a node commits before it runs tasks. */
#define TASKS_NODE_READY "node_ready"

/* "capture", "apply". */
const char *task_kind_name(enum task_kind kind);

/* "berlin/capture", "stock/paris/apply"; a question mark for what the catalog
 * does not know. At most cap bytes with the NUL; returns buf. */
char *task_name(const struct catalog *catalog, uint32_t id, char *buf,
		size_t cap);

/* The circuit breaker of an apply task. It outlives owners. Times are of the
 * wall clock. */
struct task_breaker {
	uint64_t version; /* the entry that changed it last; 0: none did */
	bool is_open;
	bool is_fallback;              /* net batches, for it is far behind */
	uint32_t n_failures, n_probes; /* as in struct circuit */
	int64_t since_us;              /* when it last opened or closed */
	int64_t probe_us;
	uint64_t n_opened;
};

struct task {
	uint32_t id;
	uint64_t node_id; /* 0: nobody */
	uint64_t epoch;   /* 0: never assigned */
	int64_t assigned_us;
	uint64_t detect_us, elect_us; /* before the assignment */
	/* Apply: where its owner began last, in this epoch; 0: not yet. */
	uint64_t begun_index;
	/* As its owner last reported under this epoch. */
	Synod__Command__TaskReport__State state;
	int32_t code;
	char text[TASK_TEXT_MAX], hint[TASK_TEXT_MAX];
	int64_t reported_us;
	uint64_t first_change_us; /* likewise, once: see TaskReport */
	/* Apply: its hint; see Checkpoint in proto/command.proto. */
	uint64_t applied, upto, lag_p50_us, lag_p99_us, n_rows;
	uint64_t safe_applied, safe_upto;
	int64_t checkpoint_us;
	uint64_t born_index; /* an apply task begins behind this entry */
	/* Not 0: a node has started, or the task was created, at this entry,
	 * and the task has not reported since that it runs. Until it does, an
	 * apply task reads no later entry, so a later checkpoint in its target
	 * cannot come from this log (docs/internals/design/rollback.md). */
	uint64_t ceiling;
	uint64_t pinned_id; /* the node where a person wants it; 0: any */
	struct task_breaker breaker;
};

struct tasks_reach {
	uint64_t node_id;
	uint32_t connection_id;
	bool is_reachable;
	int64_t time_us;
};

struct tasks_pause {
	uint32_t sync_id, table_id; /* table 0: the whole sync */
	char reason[TASK_TEXT_MAX];
	int64_t time_us;
	/* Connections that cannot be captured: what they do meanwhile is found
	 * by comparing. The others of a two-way table are listened to. */
	connection_set blind;
	/* What the task met that asked for it: ERR_SCHEMA, a person or the
	 * other sides have to follow; ERR_PERMISSION, a right is missing. 0:
	 * not said. */
	int32_t code;
	uint32_t connection_id;
	char column[ERR_COLUMN_MAX]; /* "": not one alone */
	bool has_column; /* it still exists; false: it is gone, or not said */
	bool is_for_rebuild; /* it does not end because the table fits */
};

struct tasks {
	struct task *list; /* by id */
	size_t n, cap;
	struct tasks_reach *reach; /* only what is not reachable */
	size_t n_reach;
	uint64_t drained[LIMIT_NODES];
	size_t n_drained;
	struct tasks_pause *pauses;
	size_t n_pauses;
	struct hold *holds; /* by task and table: delivery/hold.h */
	size_t n_holds;
	struct sync_hold *sync_holds; /* in no order: delivery/sync_hold.h */
	size_t n_sync_holds;
	/* The last batch of these sources ends within a transaction. A change
	 * of this alone makes no new view, so only the state machine reads it.
	 */
	connection_set open_sources;
};

void tasks_load(struct tasks *t, const struct kv *kv);
void tasks_clear(struct tasks *t);
/* A deep copy, for other threads. */
void tasks_copy(struct tasks *out, const struct tasks *t);
/* Is this table of the sync in force; table 0: the sync? */
bool tasks_may_pause(const struct catalog *catalog, uint32_t sync_id,
		     uint32_t table_id);
const struct task *tasks_find(const struct tasks *t, uint32_t id); /* or NULL */
/* Was the task assigned, and is this the epoch of its owner? */
bool tasks_is_owner(const struct tasks *t, uint32_t id, uint64_t epoch);
bool tasks_is_drained(const struct tasks *t, uint64_t node_id);
bool tasks_is_reachable(const struct tasks *t, uint64_t node_id,
			uint32_t connection_id);
/* The sync or this table of it. */
bool tasks_is_paused(const struct tasks *t, uint32_t sync_id,
		     uint32_t table_id);

/* This table by itself, whatever its sync is; NULL: it is not. */
const struct tasks_pause *tasks_pause_of(const struct tasks *t,
					 uint32_t sync_id, uint32_t table_id);

/* Of an apply task: it will not read the log up to here again. */
uint64_t task_low_index(const struct task *task);
/* The lowest of these: nothing up to it is wanted any more, neither entry nor
 * outcome. UINT64_MAX: there is no apply task. */
uint64_t tasks_low_index(const struct tasks *t);

/* The definition changed: tasks come and go. index: of that entry. */
void tasks_follow(struct tasks *t, const struct kv *kv,
		  const struct catalog *catalog, uint64_t index);
/* The log begins anew behind index: nobody owns a task, and none has done
 * anything. */
void tasks_begin_anew(struct tasks *t, const struct kv *kv, uint64_t index);
/* Sets the ceiling to index for the tasks that have none and were created at
 * born_from or later. */
void tasks_set_ceilings(struct tasks *t, const struct kv *kv, uint64_t index,
			uint64_t born_from);
/* The connection is declared otherwise now: every node may try it again. */
void tasks_forget_reach(struct tasks *t, const struct kv *kv,
			uint32_t connection_id);
/* Behind an assignment that was taken: all other tasks of its connection that
 * are elsewhere go to that node, under the same epoch. */
void tasks_take_along(struct tasks *t, const struct kv *kv, uint64_t index,
		      const Synod__Command__Assign *c);
/* Pins the task to a node, or to none (0). With a catalog in which its
 * connection has connector state, all tasks of that connection. */
void tasks_pin(struct tasks *t, const struct kv *kv,
	       const struct catalog *catalog, uint32_t task_id,
	       uint64_t node_id);
/* Of a task that exists. */
void tasks_set_breaker(struct tasks *t, const struct kv *kv, uint32_t task_id,
		       const struct task_breaker *breaker);
/* One command; false: refused, nothing changed. */
bool tasks_take_assign(struct tasks *t, const struct kv *kv, uint64_t index,
		       const Synod__Command__Assign *c);
bool tasks_take_checkpoint(struct tasks *t, const struct kv *kv, uint64_t index,
			   const Synod__Command__Checkpoint *c);
bool tasks_take_report(struct tasks *t, const struct kv *kv,
		       const Synod__Command__TaskReport *c);
/* It is no member any more: not drained, not short of any connection, and no
 * task is pinned to it. */
void tasks_forget_node(struct tasks *t, const struct kv *kv, uint64_t node_id);
bool tasks_take_reach(struct tasks *t, const struct kv *kv,
		      const Synod__Command__Reach *c);
bool tasks_take_drain(struct tasks *t, const struct kv *kv,
		      const Synod__Command__Drain *c);
bool tasks_take_pause(struct tasks *t, const struct kv *kv,
		      const Synod__Command__Pause *c);

#endif
