/* Who is woken when something was decided. A site's apply task is not for what
 * brings it nothing: one change would cost a hundred threads a turn. It looks
 * through all that by itself, within seconds.
 *
 * State thread. */
#include "cluster/core/outcome.h"
#include "node/run/runner_task.h"

/* A larger entry is not looked into here, once for each task. */
enum { LOOK_BYTES = 4096 };

static bool is_choosy(const struct runner_task *t)
{
	return task_kind(t->id) == TASK_APPLY &&
	       t->spec.target.connection->list[0];
}

static bool is_for(const struct runner_task *t, const struct catalog *catalog,
		   struct delivery_source entry)
{
	struct delivery_reader r;
	struct delivery d;

	entry.connection_id = task_connection(t->id);
	if (entry.changes.len + entry.outcome.len > LOOK_BYTES ||
	    entry.source_id == entry.connection_id ||
	    delivery_begin(&r, catalog, &entry))
		return true;
	while (delivery_next(&r, &d) > 0)
		if (d.table->sync->id == task_sync(t->id))
			return true;
	return false;
}

/* The batch behind one that was for it may end the transaction. */
static void hear_batch(struct runner_task *t, const struct catalog *catalog,
		       const struct delivery_source *batch)
{
	const connection_set source = catalog_bit(batch->source_id);
	bool is_fed = is_for(t, catalog, *batch);

	t->is_concerned |= is_fed || (t->fed_by & source);
	t->fed_by = is_fed ? t->fed_by | source : t->fed_by & ~source;
}

void runner_hear(struct running *run, const struct delivery_source *batch)
{
	struct runner *r = &run->runner;

	pthread_mutex_lock(&r->lock);
	for (struct runner_task *t = r->list; t; t = t->next)
		if (batch && is_choosy(t))
			hear_batch(t, run->ground->machine.control.catalog,
				   batch);
		else
			t->is_concerned = true;
	pthread_mutex_unlock(&r->lock);
}

void runner_wake(struct running *run, unsigned changed)
{
	struct runner *r = &run->runner;

	if (!(changed & (CONTROL_CHANGED_LEDGER | CONTROL_CHANGED_DEFINITION)))
		return;
	pthread_mutex_lock(&r->lock);
	for (struct runner_task *t = r->list; t; t = t->next) {
		if (t->is_concerned || !is_choosy(t))
			runner_task_wake(t);
		t->is_concerned = false;
	}
	pthread_mutex_unlock(&r->lock);
}
