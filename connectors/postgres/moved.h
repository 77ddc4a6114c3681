/* Moved: an UPDATE that takes a row into another partition. The server carries
 * it out, and tells it, as a DELETE and an INSERT. Taken so, what refers to the
 * row would be lost elsewhere, while it went along at the source. Nothing says
 * that the two are one: they follow each other, the key is another one, and all
 * else that the row has is the same.
 *
 * Of one capture; one thread. */
#ifndef CONNECTORS_POSTGRES_MOVED_H
#define CONNECTORS_POSTGRES_MOVED_H

#include "connectors/postgres/relation.h"
#include "proto/change.h"

struct moved {
	uint32_t relation;    /* of the last row, if it was deleted; else 0 */
	struct value_buf row; /* as it was */
	size_t from, to;      /* its change in the open transaction */
};

/* The last row message was this DELETE, whose one change stands behind `from`
 * in the transaction that is open in w. */
void pg_moved_note(struct moved *m, const struct pgoutput_message *gone,
		   size_t from, const struct change_writer *w);
/* It was another one. */
void pg_moved_forget(struct moved *m);
/* Is this INSERT the rest of it? Then out is the UPDATE; lends from both. */
bool pg_moved_join(const struct moved *m, const struct relation_use *use,
		   const struct connector_table *t,
		   const struct pgoutput_message *insert,
		   struct pgoutput_message *out);
/* Is the change of the DELETE still the last one there? */
bool pg_moved_is_last(const struct moved *m, const struct change_writer *w);
void pg_moved_free(struct moved *m);

#endif
