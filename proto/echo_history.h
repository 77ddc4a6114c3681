/* Recovers the echoes that a lost replication position has hidden.
 *
 * A checkpoint says how far a target was written, but not which rows earlier
 * transactions skipped (omitted.h). The apply task therefore repeats each mark
 * in its later checkpoints until the ledger has seen it. Such a record has the
 * form of a skipped row of table 0, which the ledger ignores. Its key is the
 * checkpoint before the transaction, as a varint, followed by the mark.
 *
 * A blind write replaces a row without knowing whether an application has just
 * changed it. If a gap hides its echo, it may also hide that change. The newest
 * blind write to each table is repeated in the same way, as a skipped row of
 * table UINT32_MAX whose key is two varints: the table and the checkpoint.
 * A skipped row can be noted in this form too, if its record has no room.
 *
 * Pure; any thread. */
#ifndef PROTO_ECHO_HISTORY_H
#define PROTO_ECHO_HISTORY_H

#include "proto/change.h"

/* Appends the record of a transaction that began at checkpoint `from`. */
void echo_history_add(struct value_buf *history, uint64_t from,
		      struct bytes mark);
/* Keeps the newest records that fit in `bytes_max`, of the transactions that
 * ended in the range (seen, applied]. The rows of those that do not fit are
 * appended to `lost` as blind writes. */
void echo_history_trim(struct value_buf *history, uint64_t seen,
		       uint64_t applied, size_t bytes_max,
		       struct value_buf *lost);

/* Appends the records among the rows of a mark. */
void echo_history_load(struct value_buf *history, struct bytes rows);

struct blind_write {
	uint32_t table_id;
	uint64_t index;
};
void blind_write_add(struct value_buf *mark, struct blind_write write);
/* Appends one for each row that a mark names as skipped. */
void blind_write_add_skipped(struct value_buf *out, struct bytes mark);
/* Advances the rows of a mark past the next one. False: there is none. */
bool blind_write_next(struct bytes *rows, struct blind_write *out);

/* Appends a checkpoint, as a database stores it, to a list (omitted.h). */
void echo_history_add_checkpoint(struct value_buf *list, uint32_t task_id,
				 uint64_t applied, struct bytes mark);
/* Writes the echoes and marks that led to each checkpoint of such a list. */
void echo_history_replay(struct bytes list, struct change_writer *w);

#endif
