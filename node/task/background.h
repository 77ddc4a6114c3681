/* Background: a worker that runs a step function that may block in a database
 * on a thread of its own, so that its owner never waits for that database.
 *
 * The function's context belongs to the worker while background_poll returns
 * BACKGROUND_RUNNING, and to the owner otherwise. The simulator has no threads:
 * there each background_poll runs one step. One owner thread calls everything.
 */
#ifndef NODE_TASK_BACKGROUND_H
#define NODE_TASK_BACKGROUND_H

#include "node/task/task.h"

/* Results of a step and of background_poll, besides 0 (finished) and errors,
 * which also end the work. */
enum { BACKGROUND_RUNNING = 1, BACKGROUND_PAUSED = 2 };

struct background_spec {
	const struct task_ports *ports; /* for now_us */
	bool is_inline;
	void *ctx;
	/* After BACKGROUND_RUNNING it is called again in *wait_us; after
	 * BACKGROUND_PAUSED, which hands a result over, on background_resume.
	 */
	int (*step)(void *ctx, int64_t *wait_us, struct err *e);
	/* Makes a blocked step return; called on the owner's thread. May be
	 * NULL. */
	void (*interrupt)(void *ctx);
};

struct background;

/* Copies the spec. ERR_SYSTEM: no thread could be started. */
int background_start(const struct background_spec *spec,
		     struct background **out, struct err *e);
/* The result of the last step. e is set if that is an error. */
int background_poll(struct background *w, struct err *e);
void background_resume(struct background *w);
/* Asks it to stop, without waiting. True: background_stop will not block. */
bool background_cancel(struct background *w);
/* Interrupts it, waits for its thread and frees it. NULL is allowed. */
void background_stop(struct background *w);

#endif
