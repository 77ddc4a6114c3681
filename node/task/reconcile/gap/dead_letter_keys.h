/* The keys of a one-way table's dead letters during a resynchronization. Their
 * rows must be looked up even if no comparison finds them: the source may have
 * deleted a row that a target never accepted, and a replay would bring it back.
 * On the capture task's thread. */
#ifndef NODE_TASK_RECONCILE_GAP_DEAD_LETTER_KEYS_H
#define NODE_TASK_RECONCILE_GAP_DEAD_LETTER_KEYS_H

#include "node/task/reconcile/engine/engine.h"

/* Zero it for each request. */
struct parked_keys {
	struct map *keys; /* not yet looked up */
	uint64_t next_id; /* earlier dead letters have been seen */
	bool is_complete;
};

/* Adds the new dead letters of the request's table. They are remembered because
 * one may be replayed after the comparison has passed its key. */
void parked_collect(struct parked_keys *p, const struct reconcile_job *j);
/* Only cause.may_finish may call this. Returns true once the source has
 * accepted all keys. */
bool parked_look_up(struct parked_keys *p, struct reconcile_job *j);
void parked_clear(struct parked_keys *p);

#endif
