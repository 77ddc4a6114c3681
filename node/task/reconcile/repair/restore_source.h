/* Writes restored rows to the source of a one-way table, as an application
 * would, so that its capture carries them to all targets in order with every
 * other change.
 *
 * No checkpoint fences these writes. Instead each is conditional: the rows are
 * written, which locks them, and before the commit another session reads their
 * last committed versions. A row that is not the expected one is left out.
 *
 * One thread, which it may block; restore_source_interrupt is any thread's. */
#ifndef NODE_TASK_RECONCILE_REPAIR_RESTORE_SOURCE_H
#define NODE_TASK_RECONCILE_REPAIR_RESTORE_SOURCE_H

#include "connectors/interface/read.h"
#include "node/task/reconcile/repair/repair_rows.h"

struct restore_source;

/* Writes nothing. Borrows the spec and the side. ERR_REFUSED: Synod cannot
 * write this kind of source; ERR_PERMISSION: its account may not. */
int restore_source_open(const struct repair_spec *spec,
			const struct compare_side *side,
			struct restore_source **out, struct err *e);
void restore_source_close(struct restore_source *s); /* NULL is allowed */
void restore_source_interrupt(struct restore_source *s);

/* writes[i] belongs to keys[i]. Those with REPAIR_PENDING are written in one
 * transaction, and get another outcome. reader: a session of the same table.
 * After an error they may or may not have been written. */
int restore_source_write(struct restore_source *s, struct reader_handle *reader,
			 const struct repair_key *keys,
			 const struct repair_result *writes, struct err *e);

/* Has the row the values of this image, which may lack later columns? NULL
 * values: there is no row. Unless is_exact, 1.50 is 1.5
 * (connectors/common/value/canonical.h).
 */
bool restore_source_matches(const Synod__Definition__Table *t,
			    const struct reader_row *row, struct bytes image,
			    bool is_exact);

#endif
