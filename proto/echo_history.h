/* Recovers the echoes that a lost replication position has hidden.
 *
 * A checkpoint says how far a target was written, but not which rows earlier
 * transactions skipped (omitted.h). The apply task therefore repeats each mark
 * in its later checkpoints until the ledger has seen it. Such a record has the
 * form of a skipped row of table 0, which the ledger ignores. Its key is the
 * checkpoint before the transaction, as a varint, followed by the mark.
 *
 * Pure; any thread. */
#ifndef PROTO_ECHO_HISTORY_H
#define PROTO_ECHO_HISTORY_H

#include "proto/change.h"

/* Appends the record of a transaction that began at checkpoint `from`. */
void echo_history_add(struct value_buf *history, uint64_t from,
		      struct bytes mark);
/* Keeps the newest records that fit in `bytes_max`, of the transactions that
 * ended in the range (seen, applied]. */
void echo_history_trim(struct value_buf *history, uint64_t seen,
		       uint64_t applied, size_t bytes_max);

/* Appends a checkpoint, as a database stores it, to a list. */
void echo_history_add_checkpoint(struct value_buf *list, uint32_t task_id,
				 uint64_t applied, struct bytes mark);
/* Writes the echoes and marks that led to each checkpoint of such a list. */
void echo_history_replay(struct bytes list, struct change_writer *w);

#endif
