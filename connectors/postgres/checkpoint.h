/* Checkpoint: our one table in a database. Each apply task has a row: which
 * epoch may write, and up to which entry of the log it has. The row moves in
 * the same transaction as the data, first, so it is fence, progress and, seen
 * by a capture, the sign of our own writes. One thread. */
#ifndef CONNECTORS_POSTGRES_CHECKPOINT_H
#define CONNECTORS_POSTGRES_CHECKPOINT_H

#include "connectors/interface/apply.h"
#include "connectors/postgres/session.h"

#define CHECKPOINT_TABLE "checkpoint"
/* In place of a cluster: see pg_checkpoint_signal_open. */
#define CHECKPOINT_OPENED "synod:opened"

/* Create schema and table where they are missing. ERR_PERMISSION says what has
 * to be run. */
int pg_checkpoint_ensure(struct session *s, const struct options *o,
			 struct err *e);
/* Give it a column for marks (proto/omitted.h) where it has none. *out: it has
 * one. That it may not be altered, or not now, is no error. */
int pg_checkpoint_take_marks(struct session *s, const struct options *o,
			     bool *out, struct err *e);
/* What a superuser has to run for it, in an arena. */
const char *pg_checkpoint_repair(const struct options *o, struct arena *arena);
int pg_checkpoint_exists(struct session *s, const struct options *o, bool *out,
			 struct err *e);
/* May our role read and write it? */
int pg_checkpoint_is_ours(struct session *s, const struct options *o, bool *out,
			  struct err *e);

/* Deletes the row of a task, where there is one. */
int pg_checkpoint_forget(struct session *s, const struct options *o,
			 const char *cluster, uint32_t task_id, struct err *e);

/* -- of an apply task: connectors/common/fence/fence.h
 * ---------------------------- */
/* What its sessions have to be called, for a newer owner to find them. */
enum { CHECKPOINT_NAME_BYTES = 64 };
void pg_checkpoint_name(const struct apply_handle *h,
			char buf[CHECKPOINT_NAME_BYTES]);
/* As fence_take. */
int pg_checkpoint_take(struct apply_handle *h, uint64_t *applied_index,
		       struct err *e);
/* After that: ends the sessions of former owners that have locked rows but not
 * the checkpoint, as those of parallel apply do. They cannot commit, so it is
 * no error if the server does not allow it. */
int pg_checkpoint_end_writers(struct apply_handle *h, struct err *e);
/* After pg_guard_open: makes the capture of a bidirectional side look for
 * rewritten tables before it reads the session's first echo. The signal is a
 * row that is inserted and deleted in one transaction. */
int pg_checkpoint_signal_open(struct apply_handle *h, struct err *e);
/* Once has_marks is known: the one statement that moves it, into
 * checkpoint_sql. It divides by zero unless the row moves. */
void pg_checkpoint_prepare(struct apply_handle *h);
/* That statement into the pipeline of a group; *n_sent counts what is sent. */
int pg_checkpoint_send_move(struct apply_handle *h, const struct apply_group *g,
			    unsigned *n_sent, struct err *e);
/* The same outside of a pipeline, for a task without marks. ERR_FENCED. */
int pg_checkpoint_move(struct apply_handle *h, uint64_t from_index,
		       uint64_t to_index, struct err *e);

/* Appends the cluster's checkpoints, as proto/echo_history.h lists them. A
 * database without a bidirectional sync has none that matter. */
int pg_checkpoint_list(struct session *s, const struct options *o,
		       const char *cluster, struct value_buf *out,
		       struct err *e);

#endif
