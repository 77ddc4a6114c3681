/* Sets a replica's columns to NULL after they were removed from the sync
 * (Side.cleared). They may be confidential, so the values are not journaled.
 * The task's thread. */
#ifndef NODE_TASK_APPLY_CLEARING_H
#define NODE_TASK_APPLY_CLEARING_H

#include "node/task/apply/state.h"

/* Clears the table at this place if that is due, and then sets *is_done. Call
 * it between transactions. It may be repeated after an error. */
int clearing_step(struct apply *a, size_t place, bool *is_done, struct err *e);
/* True if the rows that a resynchronization deletes are journaled with these
 * columns, because they are the replica's own. Under a row filter they may
 * instead be the source's, whose values must not return with an undo. */
bool clearing_spares_deleted(const Synod__Definition__Table *defined);

#endif
