/* Barrier: waits until no change is in flight that any source had committed
 * when the wait began. The protocol is described in
 * cluster/core/ledger/resync/verify/barrier.h.
 *
 * For example, a wait for a one-way table begins at entry 40, which becomes its
 * token. The source's capture catches up with its database in entries 41 and
 * 42, and answers in entry 43. The barrier has passed once every target has
 * reached 43.
 *
 * A job waits with struct barrier. Every capture answers, for its own jobs and
 * those of other captures, with struct barrier_answer. All calls are on the
 * capture's thread, except barrier_has_passed. */
#ifndef NODE_TASK_RECONCILE_ENGINE_BARRIER_H
#define NODE_TASK_RECONCILE_ENGINE_BARRIER_H

#include <stdatomic.h>

#include "node/task/task.h"

struct reconcile_context;

/* -- waiting --------------------------------------------------------------- */
struct barrier {
	const struct catalog_table *table;
	connection_set sides;
	_Atomic uint64_t wanted, passed; /* log indexes */

	/* These describe the wait in progress. Without one, goal is 0. */
	uint64_t goal, token;
	/* A second pass waits for what the ledger sent during the first. */
	bool is_second;
	connection_set behind; /* the sides that it waits for */
	int64_t begun_us, ask_us, look_us;
};

/* No other thread may use it during this call. */
void barrier_init(struct barrier *b, const struct catalog_table *table,
		  connection_set sides);
/* index: what was decided when the wait began. The first call with it starts
 * the wait. Any thread. */
bool barrier_has_passed(struct barrier *b, uint64_t index);
/* Advances the wait between two polls. Returns how long it has lasted, or 0 if
 * there is none. */
int64_t barrier_step(struct barrier *b, struct reconcile_context *c);

/* -- answering ------------------------------------------------------------- */
enum barrier_phase { BARRIER_IDLE, BARRIER_READS, BARRIER_COMMITS };

struct barrier_answer {
	enum barrier_phase phase;
	uint64_t wanted, token; /* the highest known; the one at hand */
	uint64_t looked_index;  /* up to which the state was known */
	uint64_t ticket;        /* of the last batch before the barrier */
	int64_t begun_us, begun_wall_us, look_us, repeat_us;
};

/* Answers barriers between two polls. An error is the source's. */
int barrier_answer_step(struct reconcile_context *c, struct err *e);

#endif
