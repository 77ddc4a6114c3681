/* The load of a table without a key (connectors/stream/keyless.h). */
#ifndef CONNECTORS_POSTGRES_CAPTURE_KEYLESS_H
#define CONNECTORS_POSTGRES_CAPTURE_KEYLESS_H

#include "connectors/postgres/capture.h"

/* change_add, of the transaction at hand, unless the load of a table without a
 * key drops or defers the change. */
int pg_capture_add(struct capture_handle *h, struct change_writer *w,
		   const struct change_row *row, struct err *e);
/* One step of such a load, between transactions. */
int pg_capture_keyless_step(struct capture_handle *h, struct position_table *at,
			    const struct load_room *room, struct err *e);
/* Does the snapshot see every transaction that the stream has brought? */
bool pg_capture_sees_stream(struct load *l, const struct history_snapshot *s);
/* Before each poll: bounds load.writers. */
int pg_capture_prune_writers(struct capture_handle *h, struct err *e);

#endif
