/* Checkpoint: our one table in a database. Each apply task has a row: which
 * epoch may write, up to which entry of the log it has, and the server's id of
 * its owner's connection. The row moves in the same transaction as the data,
 * first, so it is fence, progress and, seen by a capture, the sign of our own
 * writes. One thread. */
#ifndef CONNECTORS_MYSQL_CHECKPOINT_H
#define CONNECTORS_MYSQL_CHECKPOINT_H

#include "connectors/common/fence/fence.h"
#include "connectors/interface/apply.h"
#include "connectors/mysql/session.h"
#include "connectors/mysql/sql.h"

/* In the database that my_options_schema names. Its columns, in this order:
 * cluster (char(32) ascii), task, epoch, applied_index, session (bigint
 * unsigned), mark (blob). */
#define MY_CHECKPOINT_TABLE "_synod_checkpoint"
/* Beside it: connectors/common/sql/dead_letter_table.h. */
#define MY_DEAD_LETTERS_TABLE "_synod_dead_letters"

/* Later in a transaction the mark may be set to a list of rows that a write
 * left unchanged, so that the binlog has them: this varint, which is no entry
 * of the log, then for each row a varint length and a CHANGE_PATCH with its key
 * and counters. The transaction's own mark is restored afterwards. */
enum { MY_CHECKPOINT_UNCHANGED = 0 };

/* Create the table where it is missing. ERR_PERMISSION says what has to be run.
 */
int my_checkpoint_ensure(struct my_session *s, const struct my_options *o,
			 struct err *e);
/* Give it the column for marks (proto/omitted.h) where an older one has none.
 * *out: it has one. That it may not be altered, or not now, is no error. */
int my_checkpoint_take_marks(struct my_session *s, const struct my_options *o,
			     bool *out, struct err *e);
/* What an administrator has to run for it, in an arena. */
const char *my_checkpoint_repair(const struct my_options *o,
				 struct arena *arena);
int my_checkpoint_exists(struct my_session *s, const struct my_options *o,
			 bool *out, struct err *e);
/* Is there another table of ours in the connection's own database? */
int my_checkpoint_has_former(struct my_session *s, const struct my_options *o,
			     bool *out, struct err *e);

/* The fence: our epoch into the task's row, which is made when it is not there,
 * or brought from the connection's own database where the table has left that.
 * Ends what an older owner has open. ERR_FENCED: a newer epoch is there. */
int my_checkpoint_take(struct my_session *s, const struct my_options *o,
		       const struct fence_owner *t, uint64_t *applied,
		       struct err *e);
/* Appends the statement that moves it behind the group. It matches no row when
 * the row is not ours, or stands elsewhere: fence_refuse_move. */
void my_checkpoint_move(struct sql *sql, const struct my_options *o,
			const struct fence_owner *t,
			const struct apply_group *g, bool has_marks);
/* Appends a statement that changes the row, and restores it if repeated. */
void my_checkpoint_flip(struct sql *sql, const struct my_options *o,
			const struct fence_owner *t);
/* Within a transaction that has moved it. Empty: NULL. */
int my_checkpoint_set_mark(struct my_session *s, const struct my_options *o,
			   const struct fence_owner *t, struct bytes mark,
			   struct err *e);
int my_checkpoint_forget(struct my_session *s, const struct my_options *o,
			 const struct fence_owner *t, struct err *e);

/* Appends the cluster's checkpoints, as proto/echo_history.h lists them. A
 * database without a bidirectional sync has none that matter. */
int my_checkpoint_list(struct my_session *s, const struct my_options *o,
		       const char *cluster, struct value_buf *out,
		       struct err *e);

#endif
