/* Witness: two rows that a copy has to have, since nothing that was written to
 * it took them away: an old one, and the newest. When one is gone, somebody
 * else has emptied the table or put an older one in its place, however many
 * rows came behind that. Keys are in the form of the target.
 *
 * Zeroed it knows nothing. Owned by the apply task. */
#ifndef NODE_TASK_APPLY_WITNESS_H
#define NODE_TASK_APPLY_WITNESS_H

#include "node/task/task.h"

struct witness {
	struct value_buf old, newest; /* empty: none */
	struct value_buf sent;        /* the newest, once it is committed */
	bool expects_rows;            /* any at all */
	/* Since whoever asks has set them to false. */
	bool is_written, is_emptied;
};

void witness_free(struct witness *w);
/* Nothing is expected of the table any more. */
void witness_forget(struct witness *w);
/* The row is about to be written, in order. */
void witness_send(struct witness *w, const struct change *c);
/* What was sent is committed; or it may not be. */
void witness_commit(struct witness *w);
void witness_undo(struct witness *w);
bool witness_expects_rows(const struct witness *w);
/* Asks the table by a reader that has read nothing of it, and takes an old row
 * where it has none. 1: one is gone; 0: no; an error. */
int witness_ask(struct witness *w, const struct connector *k,
		struct reader_handle *reader, struct err *e);

#endif
