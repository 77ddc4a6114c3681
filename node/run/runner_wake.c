/* Decides which tasks a decided entry wakes. Waking all of them would cost one
 * context switch for each task and commit.
 *
 *   entry                                   idle apply task   other task
 *   a batch with rows for the task          woken             woken
 *   a load, repair or gap of its sources    woken             woken
 *   any other batch of its sources          -                 woken
 *   a batch of another source               -                 -
 *   a checkpoint or a report                -                 -
 *   an entry whose result it waits for      woken             woken
 *   any other command                       woken             woken
 *
 * The sources of an apply task are the connections of its sync, and the source
 * of a capture task is its own connection. A task that is not woken skips the
 * entries on its timer. While a resynchronization or retention waits for the
 * checkpoints of all tasks, every batch wakes all of them.
 *
 * Runs on the thread that decides entries, except for runner_await() and
 * runner_progress(). */
#include "cluster/core/delivery/outcome.h"
#include "node/run/runner_task.h"

enum { SYNC_BUCKETS = 256 };

/* What a batch contains, found in one pass for all tasks. */
struct summary {
	const struct catalog *catalog;
	bool is_known;
	bool is_ordinary; /* it was parsed, and has only commits and echoes */
	bool has_sync[SYNC_BUCKETS]; /* by ID; syncs may share a bucket */
};

static void note_table(struct summary *s, uint32_t table_id)
{
	const struct catalog_table *table = catalog_table(s->catalog, table_id);

	if (table)
		s->has_sync[table->sync->id % SYNC_BUCKETS] = true;
}

static void note_outcome_change(void *ctx, struct bytes change)
{
	struct change c;

	if (change.len && change_decode(change, &c) == 0)
		note_table(ctx, c.table_id);
}

static void summarize(struct summary *s, const struct delivery_source *batch)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	int rc;

	s->is_known = true;
	/* A larger batch wakes every task of its source, which costs little for
	 * each change. */
	if (batch->changes.len + batch->outcome.len > MACHINE_HEARD_BYTES)
		return;
	outcome_images(batch->outcome, note_outcome_change, s);
	change_reader_init(&r, batch->changes);
	while ((rc = change_next_txn(&r, &txn)) > 0) {
		if (txn.kind != TXN_LOCAL && txn.kind != TXN_SEGMENT &&
		    txn.kind != TXN_ECHO)
			return;
		while (change_next(&r, &c) > 0)
			note_table(s, c.table_id);
	}
	s->is_ordinary = rc == 0;
}

static bool has_rows_for(const struct runner_task *t, const struct summary *s,
			 struct delivery_source batch)
{
	struct delivery_reader r;
	struct delivery d;

	if (!s->has_sync[task_sync(t->id) % SYNC_BUCKETS])
		return false;
	batch.connection_id = task_connection(t->id);
	int rc = delivery_begin(&r, s->catalog, &batch);

	if (rc)
		return true;
	while ((rc = delivery_next(&r, &d)) > 0)
		if (d.table->sync->id == task_sync(t->id))
			return true;
	return rc < 0;
}

static connection_set sources_of(const struct runner_task *t)
{
	const Synod__Definition__Sync *sync =
		task_kind(t->id) == TASK_APPLY
			? catalog_sync(t->spec.catalog, task_sync(t->id))
			: NULL;
	connection_set sources = catalog_bit(task_connection(t->id));

	/* Sites may have joined since the task started. */
	if (sync && sync->has_sites)
		return ~(connection_set)0;
	for (size_t i = 0; sync && i < sync->n_connection_ids; i++)
		sources |= catalog_bit(sync->connection_ids[i]);
	return sources;
}

static void hear_batch(struct runner_task *t, struct summary *s,
		       const struct delivery_source *batch)
{
	struct runner_interest *in = &t->interest;

	if (!in->sources)
		in->sources = sources_of(t);
	const bool is_related = in->sources & catalog_bit(batch->source_id);

	in->is_related |= is_related;
	if (task_kind(t->id) != TASK_APPLY || in->is_concerned ||
	    (!is_related && !batch->outcome.len))
		return;
	if (!s->is_known)
		summarize(s, batch);
	/* The batch that ends a gap may have no changes. */
	const bool may_end_gap = batch->source_id == task_connection(t->id) &&
				 !batch->changes.len;

	in->is_concerned =
		!s->is_ordinary || may_end_gap || has_rows_for(t, s, *batch);
}

void runner_hear(struct running *run, const struct delivery_source *batch)
{
	struct runner *r = &run->runner;
	struct summary s = {.catalog = run->ground->machine.control.catalog};

	pthread_mutex_lock(&r->lock);
	for (struct runner_task *t = r->list; t; t = t->next)
		if (batch)
			hear_batch(t, &s, batch);
		else
			t->interest.is_concerned = t->interest.has_command =
				true;
	pthread_mutex_unlock(&r->lock);
}

static bool are_checkpoints_awaited(struct runner_task *any)
{
	const struct tasks *tasks = &any->run->ground->machine.control.tasks;

	for (size_t i = 0; i < tasks->n; i++)
		if (tasks->list[i].code == ERR_GAP &&
		    task_kind(tasks->list[i].id) == TASK_CAPTURE)
			return true;
	return runner_is_log_pinned(any);
}

/* A task clears is_idle before it reads the decided index, which is published
 * before this runs. So it either finds the entries or gets a signal. */
static bool must_wake(const struct runner_task *t, unsigned changed,
		      bool is_awaited)
{
	const struct runner_interest *in = &t->interest;
	/* A report that removes a task's ceiling changes both. */
	const unsigned unblocks =
		CONTROL_CHANGED_LEDGER | CONTROL_CHANGED_PROGRESS;

	if (in->is_concerned)
		return true;
	if (is_awaited &&
	    (!in->was_awaited || (changed & CONTROL_CHANGED_LEDGER)))
		return true;
	return (in->is_related || (changed & unblocks) == unblocks) &&
	       !atomic_load(&t->is_idle);
}

void runner_wake(struct running *run, unsigned changed)
{
	struct runner *r = &run->runner;
	const uint64_t index = atomic_load(&run->ground->machine.decided.index);

	pthread_mutex_lock(&r->lock);
	const bool is_awaited = r->list && are_checkpoints_awaited(r->list);

	for (struct runner_task *t = r->list; t; t = t->next) {
		struct runner_interest *in = &t->interest;
		const bool has_result =
			in->proposed_index && in->proposed_index <= index;

		if (in->has_command)
			atomic_store(&t->command_index, index);
		if (has_result)
			in->proposed_index = 0;
		if (has_result || must_wake(t, changed, is_awaited))
			runner_task_wake(t);
		if (in->is_concerned || !in->skipped_to)
			in->skipped_from = index;
		in->skipped_to = index;
		in->is_concerned = in->is_related = in->has_command = false;
		in->was_awaited = is_awaited;
	}
	pthread_mutex_unlock(&r->lock);
}

void runner_await(struct runner_task *t, uint64_t index)
{
	pthread_mutex_lock(&t->run->runner.lock);
	t->interest.proposed_index = index;
	pthread_mutex_unlock(&t->run->runner.lock);
}

uint64_t runner_progress(const struct runner_task *t)
{
	const struct runner_interest *in = &t->interest;
	const bool has_skipped = atomic_load(&t->is_idle) &&
				 t->upto >= in->skipped_from &&
				 t->upto < in->skipped_to;

	return has_skipped ? in->skipped_to : t->upto;
}
