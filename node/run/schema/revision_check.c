/* Lets a worker find out whether this node's definition is outdated, before it
 * runs DDL that would then do harm. */
#include "cluster/core/definitions/definition.h"
#include "node/run/schema/evolve_work.h"
#include "node/run/schema/internal.h"
#include "proto/codec.h"

enum { COMMIT_TIMEOUT_US = 2 * 1000 * 1000 };

static bool is_active(struct running *run, const Synod__Definition__Table *t)
{
	struct view *view = decided_view(&run->ground->machine.decided);
	const struct catalog_table *active =
		view ? catalog_current(view->catalog, t->id) : NULL;
	const bool is_same =
		active && definition_same(&active->table->base, &t->base);

	view_unref(view);
	return is_same;
}

bool revision_is_current(struct running *run, const Synod__Definition__Table *t)
{
	struct schema_queue *q = run->schema_queue;
	const int64_t deadline_us = thread_now_us() + COMMIT_TIMEOUT_US;

	/* The event loop has stopped, so nothing can commit. */
	if (worker_is_closing(&run->ground->definer))
		return false;
	pthread_mutex_lock(&q->lock);
	const uint64_t check = ++q->checks.n_asked;

	queue_wake(q);
	while (q->checks.n_committed < check && thread_now_us() < deadline_us)
		(void)thread_wait_until(&q->answered, &q->lock, deadline_us);
	pthread_mutex_unlock(&q->lock);
	/* A late commit proves nothing: the node may have been frozen since. */
	return thread_now_us() < deadline_us && is_active(run, t);
}

static void on_check_decided(void *room, void *ctx, int code, uint64_t index)
{
	struct schema_queue *q = ((struct running *)room)->schema_queue;

	if (!q)
		return;
	pthread_mutex_lock(&q->lock);
	q->checks.is_proposing = false;
	if (code == 0)
		q->checks.n_committed = q->checks.n_proposed;
	pthread_cond_broadcast(&q->answered);
	pthread_mutex_unlock(&q->lock);
	q->due_us = 0;
}

/* Any entry would do. An empty Tidy is harmless at every feature version. */
void revision_check_turn(struct schema_queue *q)
{
	struct revision_checks *c = &q->checks;
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	Synod__Command__Tidy tidy = SYNOD__COMMAND__TIDY__INIT;
	struct err e = {0};

	pthread_mutex_lock(&q->lock);
	const uint64_t n_asked = c->n_asked;

	pthread_mutex_unlock(&q->lock);
	if (c->is_proposing || c->n_proposed == n_asked)
		return;
	c->n_proposed = n_asked;
	c->is_proposing = true;
	codec_wrap(&command.base, &tidy.base);
	if (submissions_propose(
		    q->run->ground, &command,
		    (struct submission){on_check_decided, q->run, NULL}, &e))
		c->is_proposing = false;
}
