/* The target stage owns the session with the target. It opens and closes it,
 * converts rows to the target's form, and tracks the target's health, its
 * foreign keys and what it has made durable. It does not read the log.
 *
 *   closed ─prepare─▶ prepared ─open─▶ open ─detach, close─▶ closed
 *
 * For example, a write times out. target_note_failure() keeps the error,
 * target_stage_close() ends the session, and breaker_failed() schedules a
 * retry. target_stage_open() then returns the checkpoint, which shows whether
 * that write was committed after all.
 *
 * Only the task's thread may call these functions, unless one says
 * otherwise. */
#ifndef NODE_TASK_APPLY_TARGET_TARGET_H
#define NODE_TASK_APPLY_TARGET_TARGET_H

#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

void target_stage_new(struct apply *a);
void target_stage_free(struct apply *a);

/* -- session.c ------------------------------------------------------------- */
/* Compiles the expressions and quality rules of apply.tables. A dry run needs
 * no more than this. */
int target_compile(struct apply *a, struct err *e);
/* Prepares apply.tables for writing, and fills in *setup, except for the fields
 * is_behind_gap and writer. */
int target_prepare(struct apply *a, struct apply_setup *setup, struct err *e);
/* Fills in the same fields for a prepared target, except for the callbacks. */
void target_describe(const struct apply *a, struct apply_setup *setup);
/* Implements apply_setup.report_loss. */
bool target_report_loss(void *apply, uint32_t table_id, const char *text);
/* See apply_setup.is_replica_mode. */
bool target_is_replica_mode(const struct apply *a);
/* Connects, fences out former owners, and returns the checkpoint in
 * *applied. */
int target_stage_open(struct apply *a, const struct apply_setup *setup,
		      uint64_t *applied, struct err *e);
/* Clears apply.handle, so that no thread can use it any more, and returns
 * it. */
struct apply_handle *target_detach(struct apply *a);
/* Closes the detached handle, which may be NULL, and frees what was
 * prepared. */
void target_stage_close(struct apply *a, struct apply_handle *h);
/* Makes a call that blocks in the connector return. Any thread may call it. */
void target_interrupt(struct apply *a);

/* Returns the hint that status shows with this error, or NULL. */
const char *target_hint(const struct err *e);
/* Remembers the error that ends the session. If it is a lock on a table, status
 * continues to show it in the next session until rows are written. */
void target_note_failure(struct apply *a, const struct err *e);
/* Has status continue to show that error, with this code, whatever it is. */
void target_keep_failure(struct apply *a, int code);
/* Reports the status of a session that has just become ready. */
void target_report_open(struct apply *a);
/* Returns true while status shows such an error, or a slow statement. */
bool target_has_warning(const struct apply *a);
void target_clear_warning(struct apply *a);

/* -- breaker.c ------------------------------------------------------------- */
/* Replicates the breaker after each step. Returns wait_us, or less while there
 * is a change to propose. */
int64_t breaker_step(struct apply *a, int64_t wait_us);
/* Returns the time until a closed target may be opened again. */
int64_t breaker_retry_us(const struct apply *a);
/* Returns how long a target that is open but too slow is left alone. */
int64_t breaker_rest_us(struct apply *a);
/* Returns true if no failure has been counted since the last success. */
bool breaker_is_healthy(const struct apply *a);
/* These surround each write, which counts as one failure for each `slow`
 * interval that it lasts. */
void breaker_call_begin(struct apply *a);
void breaker_call_end(struct apply *a);
/* Counts an attempt that closed the target. Returns the task's next state. */
enum task_state breaker_failed(struct apply *a, int code, const char *reason);
/* Records that a target which retries by itself is held up. That counts as a
 * failure each time that a retry or a probe would be due. */
void breaker_hindered(struct apply *a, const struct err *e);
/* These record a committed group, an open target that has everything, and a
 * committed report of a dry run. */
void breaker_written(struct apply *a);
void breaker_idle(struct apply *a);
void breaker_dry_run_succeeded(struct apply *a);
/* The target is so far behind that `breaker.fallback` is in effect. */
void breaker_set_fallback(struct apply *a, bool is_in_effect);
bool breaker_is_fallback(const struct apply *a);
/* Implements apply_is_overdue(). Any thread may call it. */
bool breaker_is_overdue(struct apply *a, const struct task_breaker *known,
			Synod__Command__Circuit *out);

/* -- durability.c ---------------------------------------------------------- */
/* Returns the checkpoint of an API that was opened and reported `applied`. */
uint64_t durability_open_adapter(struct apply *a, uint64_t applied);
/* Records that the API has written a group. */
void durability_adapter_wrote(struct apply *a);
/* Returns true if this node's state may still lack what the API last wrote. */
bool durability_is_state_stale(const struct apply *a);
/* Returns true if an earlier session may have written rows of the next group
 * without moving the checkpoint. */
bool durability_is_uncertain(const struct apply *a);
/* Takes the checkpoint of a target that was opened. Returns the entry up to
 * which nothing after that checkpoint is known to concern it. */
uint64_t durability_open(struct apply *a, uint64_t applied);
/* Calls apply.durability.flush. No transaction may be open. */
int durability_flush(struct apply *a, struct err *e);
/* Implements apply_safe(). */
void durability_position(const struct apply *a, uint64_t *applied,
			 uint64_t *upto);

/* -- fk_graph.c ------------------------------------------------------------ */
/* Tables are identified by their place in apply.tables. */
struct fk_graph {
	struct fk_edge {
		size_t child, parent;
		bool cascades; /* it has an ON DELETE action */
	} * edges;
	size_t n_edges, cap;
	/* For each table: a table that the sync does not write refers to it. */
	bool *has_local_children;
	/* For each table: its deletes change a table that a sync writes. */
	bool *cascades_deletes;
	int64_t read_us; /* 0 if it was never read */
};

/* Replaces *k by the foreign keys of the task's first n tables. */
int fk_graph_read(struct fk_graph *k, struct apply *a, size_t n, struct err *e);
void fk_graph_free(struct fk_graph *k);
/* These spread flags, one for each table, to all ancestors or descendants. */
void fk_graph_mark_ancestors(const struct fk_graph *k, bool *is_reached);
void fk_graph_mark_descendants(const struct fk_graph *k, bool *is_reached);
/* Returns the session's cache, in which local children also count for all
 * ancestors. It is empty until fk_graph_refresh() has filled it. */
const struct fk_graph *fk_graph_cached(const struct apply *a);
/* Refreshes the cache if it is no longer fresh, or if is_urgent. */
int fk_graph_refresh(struct apply *a, bool is_urgent, struct err *e);
bool fk_graph_is_fresh(const struct apply *a);
/* Asks the target whether any table refers to that of the row. Returns true
 * after an error. */
bool target_is_referenced(const struct apply *a, const struct apply_row *row);

/* -- version.c ------------------------------------------------------------- */
/* Decodes like apply_row_decode(), for the table and revision that the caller
 * has set in the row. Returns ERR_BUSY while the state is older than the
 * catalog. */
int version_row(struct apply *a, const struct change *change,
		struct apply_row *row, struct err *e);
/* Returns true if the target rejects an earlier version of the table that is in
 * the group but accepts the newest, which those rows get from now on. Otherwise
 * each row has its own version again. */
bool version_try_newest(struct apply *a, uint32_t table_id);
/* Returns the last result of that function. */
bool version_uses_newest(const struct apply *a, uint32_t table_id);

/* -- event.c: errors are those of apply_row_decode() ----------------------- */
/* Adds the old values and the origin, which may be NULL, and appends the row to
 * the group. A MOVE becomes two rows. */
int event_push(struct apply *a, const struct change_origin *origin,
	       struct apply_row *row, struct err *e);
/* Appends to `out` what the row's dead letter stores besides the change. */
void event_save_origin(const struct apply_row *row, struct value_buf *out);
/* Restores that in the row of a replayed dead letter. */
int event_load_origin(struct apply *a, struct bytes origin,
		      struct apply_row *row, struct err *e);

/* -- transform.c ----------------------------------------------------------- */
bool transform_has_rules(const struct apply *a);
/* Applies the quality rules to n rows of apply.sent. Returns ERR_DATA with the
 * rows that become dead letters, or without any if the task must stop. */
int transform_check_rules(struct apply *a, size_t n,
			  struct apply_rejects *rejects, struct err *e);
/* Converts these rows to the target's form. Returns ERR_DATA with the rows that
 * cannot be converted. */
int transform_rows(struct apply *a, size_t n, struct apply_rejects *rejects,
		   struct err *e);
/* Converts the existing rows that the target has reported to the log's form. */
void transform_rejects(struct apply *a, struct apply_rejects *rejects);

/* -- extra_columns.c ------------------------------------------------------- */
/* Returns the tables with the columns that only the target has. The result is
 * apply.tables.list itself if there are none. */
const struct connector_table *target_wide_tables(const struct apply *a);
/* Returns the rows with those columns. They are valid until the next call. */
const struct apply_row *
target_widen_rows(struct apply *a, const struct apply_row *rows, size_t n);
/* Calls apply.submit. Neither the rows nor the rejects have those columns. */
int target_write(struct apply *a, const struct apply_group *g,
		 struct apply_rejects *rejects, struct err *e);
/* Submits a speculative or pipelined group. Returns APPLY_PENDING,
 * APPLY_DECLINED or an error. */
int target_send(struct apply *a, const struct apply_group *g,
		enum submit_mode mode, struct err *e);
/* These remove all of those columns, or only the cleared ones, from rejects of
 * that write which arrive later. */
void target_narrow_rejects(struct apply *a, struct apply_rejects *rejects);
void target_narrow_cleared(struct apply *a, struct apply_rejects *rejects);

/* -- heartbeat.c ----------------------------------------------------------- */
/* Sends a heartbeat if one is due. Errors are those of apply.submit. */
int heartbeat_step(struct apply *a, struct err *e);
/* Shortens a wait so that the next heartbeat is on time. */
int64_t heartbeat_wait_us(const struct apply *a, int64_t wait_us);

/* -- notice.c -------------------------------------------------------------- */
/* Says that the next write may lose rows of the table that nothing keeps. The
 * text must be shorter than TASK_TEXT_MAX. */
__attribute__((format(printf, 3, 4))) void
notice_raise(struct apply *a, uint32_t table_id, const char *format, ...);
/* Proposes those notices. Returns true once the state has all of them, and the
 * rows may be written. */
bool notice_commit(struct apply *a);

/* -- open_txn.c ------------------------------------------------------------ */
/* Keeps the uncommitted pieces of a large transaction from timing out. Call it
 * at least once a second while the next piece waits. Errors are the target's.
 */
int target_keep_open(struct apply *a, struct err *e);
/* Does the same while dead letters are pending. If none has been committed for
 * too long, it rolls back, and the transaction starts again after them. */
int target_await_dead_letters(struct apply *a, struct err *e);
/* Ends the open transaction, if any, of a target with traits.undoes_calls. */
int target_roll_back(struct apply *a, struct err *e);

#endif
