/*
 * The target interface. An apply task opens a target, and submits groups of
 * rows to it in log order. A simple target implements open, submit, interrupt
 * and close. The rows are in apply_row.h, and optional abilities in
 * apply_abilities.h. docs/internals/design/targets.md gives the reasons.
 *
 * A group takes the target's checkpoint from from_index to to_index. By default
 * submit commits it before it returns. The other modes leave it in flight:
 *
 *   submit ─▶ APPLY_DONE                                      (committed)
 *   submit ─▶ APPLY_PENDING ─▶ poll ... poll ─▶ APPLY_DONE    (committed)
 *   submit ─▶ open transaction ─▶ commit or abort
 *
 * Invariants:
 *  1. A target with traits.has_transactions writes all rows of a group or none.
 *  2. With traits.stores_checkpoint, the checkpoint commits with the rows, and
 *     only if it is at from_index and has the handle's epoch. Otherwise the
 *     result is ERR_FENCED.
 *  3. ERR_DATA names at least one row in `rejects`. The exception is the last
 *     call of a large transaction, whose commit may fail without naming a row.
 *  4. After any other error, the task closes the handle. It opens a new one,
 *     and learns from the checkpoint whether the group was committed.
 *
 * For example, a target is at checkpoint 40, and gets rows A, B and C with
 * to_index 45. It rejects B, rolls back and returns ERR_DATA. The task stores B
 * as a dead letter and submits A and C with the same indexes. The connection
 * breaks during that commit. The next open returns 45, so the task goes on.
 *
 * All calls are made on the thread that opened the handle, except interrupt.
 */
#ifndef CONNECTORS_INTERFACE_APPLY_H
#define CONNECTORS_INTERFACE_APPLY_H

#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/apply_row.h"

struct apply_setup {
	struct connector_target target;
	const struct connector_table *tables; /* that the task writes */
	size_t n_tables;
	uint32_t task_id;
	uint64_t epoch; /* is higher for each new owner of the task */
	/* The checkpoint has been at least here, unless the target was
	 * restored. */
	uint64_t known_index;
	/* The cluster can read marks (apply_local_changes.has_marks). */
	bool may_mark;
	/* The target's own capture has lost its position, so the target may
	 * receive rows whose keys it generated itself. */
	bool is_behind_gap;
	/* If not 0, capture_past.writer. The log lacks the changes of later
	 * writers. */
	uint64_t writer;
	/* The tables are written as an application would write them: without a
	 * checkpoint or fencing, so that a capture would report the rows. open
	 * then writes nothing. If the account may not write, it fails with
	 * ERR_PERMISSION and names the grant. This needs apply_sql.open_reader
	 * or apply_load. */
	bool is_application;
	/* With traits.has_replica_mode: the rows include the effects of the
	 * source's foreign keys and triggers. The target acts as if it had no
	 * foreign keys, and skips triggers if it can. */
	bool is_replica_mode;

	/* The connector may call these during its own calls. Each may be
	 * NULL. */
	void *ctx;
	/* Reports that a statement takes long. The table may be NULL. */
	void (*is_slow)(void *ctx, const char *table);
	/* Proposes a notice that the write may lose data of the table, unless
	 * text is NULL. Returns true once the cluster has stored a notice, and
	 * the write may commit. */
	bool (*report_loss)(void *ctx, uint32_t table_id, const char *text);
	/* Sets, for each field of the row, the log index at which the sync last
	 * took it over from another writer, or 0. What the connector wrote
	 * before then may have been replaced. */
	void (*find_cut_overs)(void *ctx, const struct apply_row *row,
			       uint64_t *indexes);
};

/* -- groups ---------------------------------------------------------------- */
/* A task uses a mode other than the first only if the connector offers it. */
enum submit_mode {
	/* Writes and commits the group. A target that writes in the background
	 * copies it and returns APPLY_PENDING. */
	SUBMIT_COMMIT,
	/* Writes the group and keeps its rows locked until commit. Another
	 * submit rolls it back. apply_local_changes.is_captured offers this. */
	SUBMIT_PREPARE,
	/* Sends rows whose log entry is not committed yet, and returns
	 * APPLY_PENDING without waiting or retrying. Only commit, abort or
	 * close may follow. If none does within a fraction of a second, the
	 * target must roll back by itself. A rollback must leave no effect. */
	SUBMIT_SPECULATE,
	/* Sends the group with its commit, and returns APPLY_PENDING without
	 * waiting. It may follow one pending group, and then commits only if
	 * that one has. Until both are polled, only such a submit, poll or
	 * close may follow. */
	SUBMIT_PIPELINE,
};

/* Its pointers are valid during submit. */
struct apply_group {
	enum submit_mode mode;
	const struct apply_row *rows; /* in log order */
	size_t n;
	const struct apply_ddl *ddl; /* for a target of events, in log order */
	size_t n_ddl;
	uint64_t from_index, to_index;
	/* A target without transactions gets one false flag for each row, and
	 * others get NULL. Before it returns ERR_DATA, it sets the flags of the
	 * rows that it has written, which are not submitted again. It must not
	 * write a row after an unwritten one with the same key. */
	bool *is_written;

	/* A large transaction is submitted in several calls with the same
	 * indexes. After a call with goes_on, the transaction stays open for
	 * one with has_begun. A call without has_begun rolls it back first. An
	 * error undoes all calls, except as may_undo_call allows. */
	bool has_begun, goes_on;
	/* With traits.undoes_calls, the target may answer rejected rows by
	 * undoing only this call (apply_rejects.is_still_open). */
	bool may_undo_call;
	/* The commit of an earlier attempt failed without naming a row. Each
	 * call must now reject its rows whose parents are missing. */
	bool is_checked;

	/* For a target with apply_local_changes. The mark is stored with the
	 * checkpoint, and may be empty. With writes_over, no row is rejected as
	 * APPLY_NEWER. */
	struct bytes mark;
	bool writes_over;

	/* If not NULL, a TRUNCATE may spare the rows for whose keys this
	 * returns true, because a later change writes them again. */
	bool (*is_refilled)(const void *ctx, const struct apply_row *truncate,
			    struct bytes key);
	const void *refill_ctx;
};

static inline bool apply_is_one_call(const struct apply_group *g)
{
	return !g->has_begun && !g->goes_on;
}

/* Does the transaction stay open until commit or abort is called? */
static inline bool apply_awaits_commit(const struct apply_group *g)
{
	return g->mode == SUBMIT_PREPARE || g->mode == SUBMIT_SPECULATE;
}

/* Returns how long the server may be silent while it writes the group. A
 * TRUNCATE or the commit of a large transaction gets longer, because another
 * attempt would take just as long. */
int64_t apply_group_silent_ms(const struct apply_group *g);

/* -- results --------------------------------------------------------------- */
/* submit, poll, commit and abort return one of these, or a negative error code
 * (connector.h). */
enum apply_result {
	/* The call has done all that it was asked to. */
	APPLY_DONE,
	/* The group is in flight. After poll, a code in `e` says what blocks
	 * it. */
	APPLY_PENDING,
	/* It is in flight, and has advanced since the last poll. */
	APPLY_PROGRESSING,
	/* A speculative or pipelined group is not written, nor is one that
	 * followed it. The task submits it again with SUBMIT_COMMIT, which
	 * finds out whether anything is wrong with it. */
	APPLY_DECLINED,
};

enum apply_verdict {
	/* The row becomes a dead letter. */
	APPLY_REFUSED,
	/* The target has other values than a CHANGE_READ, or has the row of a
	 * CHANGE_ABSENT. */
	APPLY_DIFFERS,
	/* An application has changed the row, and the log lacks that change. */
	APPLY_NEWER,
	/* The target's row differs from apply_row.expected. */
	APPLY_UNEXPECTED
};

#define APPLY_REMOVAL_WAITS \
	"the row no longer belongs on this side and is deleted once no other row references it"

/* Why a row was not written. */
struct apply_reject {
	size_t row; /* its place in the group */
	enum apply_verdict verdict;
	/* ERR_NOTFOUND  its parent row is missing
	 * ERR_EXISTS    another row has one of its unique values
	 * ERR_BUSY      it cannot be deleted, because other rows reference it
	 * ERR_RULE      together with the other rows that have this code, it
	 *               violates a constraint on several rows
	 * ERR_DATA      any other reason */
	int code;
	char text[CONNECTOR_TEXT_MAX];
	/* An encoded change, or empty. With ERR_EXISTS it is the other row.
	 * With ERR_BUSY or APPLY_DIFFERS it is the target's version. */
	struct value_buf existing;
	/* With APPLY_DIFFERS: the row was just linked to an existing record. */
	bool is_link;
	/* The connector rejected the row by the schema that it read when it was
	 * opened, which may have changed since. */
	bool is_remembered;
};

/* It is empty when a call begins, and the caller clears it afterward. */
struct apply_rejects {
	struct apply_reject *list;
	size_t n;
	/* The transaction is open, and has exactly the rows of the earlier
	 * calls. The caller continues it or aborts it. */
	bool is_still_open;
};

/* The list takes over reject->existing. */
void apply_rejects_add(struct apply_rejects *r,
		       const struct apply_reject *reject);
void apply_rejects_clear(struct apply_rejects *r);
/* Sorts the list by the places of the rows. */
void apply_rejects_sort(struct apply_rejects *r);
/* Returns ERR_DATA with a summary of the list, which must not be empty. */
int apply_rejects_fail(const struct apply_rejects *r, struct err *e);

/* -- the interface --------------------------------------------------------- */
struct connector_apply {
	/* Connects. With traits.stores_checkpoint, it also stores the epoch,
	 * which waits for or ends the transaction of an earlier owner, and sets
	 * *applied_index to the checkpoint. */
	int (*open)(const struct apply_setup *setup, struct apply_handle **out,
		    uint64_t *applied_index, struct err *e);
	/* Writes a group as its mode says. A target that writes in the
	 * background skips the rows up to its checkpoint, so from_index may be
	 * lower there. */
	int (*submit)(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e);
	/* Waits for the result of the oldest pending group. It is required if
	 * submit commits a group after it has returned.
	 *
	 * A pipelined group is awaited to its end, and has no rejects. For a
	 * group in the background, the call returns after wait_ms at the
	 * latest, and is_written stands for the group's. While that group is in
	 * flight, `rejects` lists the records that it is about to replace
	 * (APPLY_DIFFERS), for the repair journal. They are not replaced before
	 * the next poll, and only poll or close may be called. */
	int (*poll)(struct apply_handle *h, int wait_ms, bool *is_written,
		    struct apply_rejects *rejects, struct err *e);
	/* Commits a prepared or speculative group. It is required for those
	 * modes, and never returns ERR_DATA. */
	int (*commit)(struct apply_handle *h, struct err *e);
	/* Rolls back the open transaction, if there is one. It is required for
	 * speculation, traits.undoes_calls and apply_sql.open_reader. */
	int (*abort)(struct apply_handle *h, struct err *e);
	/* Makes a blocked call return ERR_CLOSED. Any thread may call it. */
	void (*interrupt)(struct apply_handle *h);
	/* Rolls back what is open, and frees the handle, which may be NULL. */
	void (*close)(struct apply_handle *h);

	bool can_speculate, can_pipeline; /* it offers these modes */

	struct apply_durability durability;
	struct apply_pacing pacing;
	struct apply_maintenance maintenance;
	struct apply_events events;
	struct apply_references references;
	struct apply_monitor monitor;
	struct apply_local_changes local_changes;
	struct apply_spans spans;
	struct apply_load load;
	struct apply_sql sql;
};

#endif
