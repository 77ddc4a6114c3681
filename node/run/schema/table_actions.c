/* The leader's actions for tables and syncs. They run on the planning
 * thread. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "node/run/schema/evolve_work.h"
#include "node/run/schema/internal.h"
#include "proto/codec.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

enum {
	BATCH_TABLES_MAX = 16,
	/* After fruitless polls. It bounds the load on the databases if many
	 * tables have a column that only one side has. */
	POLL_REST_US = 2 * 1000 * 1000,
};

/* -- FOLLOW_SIDES, CHECK_SIDES --------------------------------------------- */
struct table_batch_item {
	struct queue_entry *entry;
	enum schema_action action;
	struct evolve_work *work; /* NULL: it is part of the revision */
};

struct table_batch {
	struct job job; /* first */
	struct running *run;
	struct table_batch_item items[BATCH_TABLES_MAX];
	size_t n, n_tried;
	bool has_poll;
	struct evolve_work *revision; /* or NULL */
};

static void free_batch(struct job *job)
{
	struct table_batch *b = (struct table_batch *)job;

	for (size_t i = 0; i < b->n; i++)
		evolve_work_free(b->items[i].work);
	evolve_work_free(b->revision);
	free(b);
}

static bool has_definition(const struct evolve_work *w)
{
	return w->evolution.definition && !w->code;
}

/* A revision restarts tasks and outdates all other results. So the tables of a
 * migration share one, and the batch ends when that can take no more. */
static void run_batch(struct job *job)
{
	struct table_batch *b = (struct table_batch *)job;

	while (b->n_tried < b->n) {
		struct table_batch_item *item = &b->items[b->n_tried++];

		if (!b->revision)
			item->work->job.run(&item->work->job);
		else if (!evolve_work_extend(item->work, b->revision))
			continue;
		if (!has_definition(item->work))
			continue;
		b->revision = item->work;
		item->work = NULL;
		if (!evolve_work_is_combinable(b->revision))
			return;
	}
}

/* The missing column is back, and no revision says that all sides did the same.
 * It may have lost its values, which only an operator knows. */
static bool is_column_replaced(struct running *run, uint32_t table_id)
{
	const struct catalog_table *t =
		catalog_table(runner_catalog(run), table_id);
	const struct tasks_pause *p =
		t ? tasks_pause_of(&run->runner.view->tasks, t->sync->id,
				   table_id)
		  : NULL;

	if (!p || p->code != ERR_SCHEMA || !p->column[0])
		return false;
	const Synod__Definition__Side *side = catalog_side(t, p->connection_id);
	bool is_live = false, was_followed = false;

	for (size_t i = 0; side && i < t->table->n_fields; i++) {
		const Synod__Definition__Field *f = t->table->fields[i];

		is_live |= strcmp(side->columns[i], p->column) == 0;
		was_followed |= (f->is_retired ||
				 (f->is_key && t->table->n_predecessor_ids)) &&
				strcmp(f->name, p->column) == 0;
	}
	return is_live && !was_followed;
}

/* A side that could not be captured by the new key has to migrate first. */
static bool awaits_key(const struct evolve_work *w)
{
	const Synod__Definition__Table *t =
		lookup_any_table(w->current, w->ask.table_id);

	for (size_t i = 0; t && i < t->n_sides; i++)
		if (t->sides[i]->has_old_key &&
		    (w->ask.blind & catalog_bit(t->sides[i]->connection_id)))
			return true;
	return false;
}

static enum schema_result judge_work(const struct evolve_work *w)
{
	const struct evolution *v = &w->evolution;

	if (w->code)
		return evolve_is_transient(w->code) || w->code == ERR_PERMISSION
			       ? RESULT_RETRY
			       : RESULT_FAILED;
	if (v->definition) /* it did not fit into the batch's revision */
		return RESULT_CONTINUE;
	if (v->is_partial || v->is_blocked)
		return RESULT_RETRY;
	if (v->n_lines || v->n_ddl || v->is_another || awaits_key(w) ||
	    is_column_replaced(w->run, w->ask.table_id))
		return RESULT_UNCHANGED;
	return RESULT_FITS;
}

static void end_batch(struct table_batch *b, enum schema_result of_revision)
{
	struct schema_queue *q = b->run->schema_queue;

	for (size_t i = 0; q && i < b->n; i++) {
		const struct table_batch_item *item = &b->items[i];

		queue_end(q, item->entry, item->action,
			  i >= b->n_tried ? RESULT_NONE
			  : item->work    ? judge_work(item->work)
					  : of_revision);
	}
	if (q)
		q->is_planning = false;
	free_batch(&b->job);
}

static void on_batch_revised(struct evolve_work *w, const struct err *e)
{
	if (e)
		log_event(LOG_INFO, "table_not_followed", "why=%s",
			  LOG_Q(err_sentence(e->code)));
	end_batch(w->owner, e ? RESULT_RETRY : RESULT_CHANGED);
}

static void on_batch_done(struct job *job)
{
	struct table_batch *b = (struct table_batch *)job;
	struct evolve_work *revision = b->revision;

	if (!revision) {
		if (b->has_poll && b->run->schema_queue)
			b->run->schema_queue->next_poll_us =
				ground_now_us(b->run->ground) + POLL_REST_US;
		end_batch(b, RESULT_NONE);
		return;
	}
	b->revision = NULL;
	revision->ended = on_batch_revised;
	revision->owner = b;
	evolve_work_finish(revision);
}

static void add_to_batch(struct schema_queue *q, struct table_batch *b,
			 struct queue_entry *entry)
{
	const enum schema_action action = entry->decision.action;
	const bool is_check = action == ACTION_CHECK_SIDES;
	const struct evolve_request ask = {.table_id = entry->subject.id,
					   .goal = is_check ? EVOLVE_APPROVE
							    : EVOLVE_FOLLOW,
					   .is_look = is_check};

	b->has_poll |= entry->decision.is_poll;
	b->items[b->n++] = (struct table_batch_item){
		entry, action, evolve_work_new(q->run, &ask)};
	queue_begin(q, entry);
}

/* NULL: no table is due. */
static struct queue_entry *find_next_table(const struct schema_queue *q)
{
	struct queue_entry *next = NULL;

	for (struct queue_entry *entry = q->entries; entry; entry = entry->next)
		if ((entry->decision.action == ACTION_FOLLOW_SIDES ||
		     entry->decision.action == ACTION_CHECK_SIDES) &&
		    queue_is_due(q, entry) &&
		    (!next ||
		     schema_goes_first(&entry->decision, &next->decision)))
			next = entry;
	return next;
}

static void start_batch(struct schema_queue *q, struct queue_entry *first)
{
	struct table_batch *b = mem_zero(1, sizeof *b);

	b->job = (struct job){
		.run = run_batch, .done = on_batch_done, .drop = free_batch};
	b->run = q->run;
	for (struct queue_entry *entry = first;
	     entry && b->n < BATCH_TABLES_MAX; entry = find_next_table(q))
		add_to_batch(q, b, entry);
	worker_give(&q->run->ground->definer, &b->job);
}

/* -- RESUME ---------------------------------------------------------------- */
static void on_resumed(void *room, void *ctx, int code, uint64_t index)
{
	struct schema_queue *q = ((struct running *)room)->schema_queue;

	if (!q)
		return;
	if (code)
		log_event(
			LOG_WARN, "table_not_resumed",
			"why=%s next=\"a paused table could not be resumed automatically; "
			"if synodctl status still lists it, run synodctl sync resume\"",
			LOG_Q(err_sentence(code)));
	q->is_planning = false;
	queue_end(q, ctx, ACTION_RESUME, code ? RESULT_FAILED : RESULT_CHANGED);
}

static void start_resume(struct schema_queue *q, struct queue_entry *entry)
{
	struct running *run = q->run;
	Synod__Command__Pause body;
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	struct err e = {0};

	synod__command__pause__init(&body);
	body.table_id = entry->subject.id;
	body.sync_id =
		catalog_table(runner_catalog(run), body.table_id)->sync->id;
	body.time_us = clock_wall_us(&run->ground->clock);
	codec_wrap(&command.base, &body.base);
	queue_begin(q, entry);
	if (submissions_propose(run->ground, &command,
				(struct submission){on_resumed, run, entry},
				&e))
		on_resumed(run, entry, e.code, 0);
}

/* -- PAUSE ----------------------------------------------------------------- */
static void on_paused(void *room, void *ctx, int code, uint64_t index)
{
	struct schema_queue *q = ((struct running *)room)->schema_queue;

	if (!q)
		return;
	q->is_planning = false;
	queue_end(q, ctx, ACTION_PAUSE, code ? RESULT_RETRY : RESULT_CHANGED);
}

static void start_pause(struct schema_queue *q, struct queue_entry *entry)
{
	struct running *run = q->run;
	const struct catalog_table *t =
		catalog_table(runner_catalog(run), entry->subject.id);
	Synod__Command__Pause body;
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	char reason[TASK_TEXT_MAX];
	struct err e = {0};

	synod__command__pause__init(&body);
	body.table_id = t->table->id;
	body.sync_id = t->sync->id;
	body.connection_id = t->table->sides[rebuilt_place(t->sync, t->table)]
				     ->connection_id;
	body.is_paused = true;
	body.code = ERR_SCHEMA;
	body.is_for_rebuild = true;
	(void)snprintf(
		reason, sizeof reason,
		"schema: %.63s: the table cannot follow the migration in place, and has to be rebuilt",
		catalog_name(runner_catalog(run), body.connection_id, "?"));
	body.reason = reason;
	body.time_us = clock_wall_us(&run->ground->clock);
	codec_wrap(&command.base, &body.base);
	queue_begin(q, entry);
	if (submissions_propose(run->ground, &command,
				(struct submission){on_paused, run, entry}, &e))
		on_paused(run, entry, e.code, 0);
}

/* -- REBUILD --------------------------------------------------------------- */
static void on_rebuilt(struct evolve_work *w, const struct err *e)
{
	struct schema_queue *q = w->run->schema_queue;

	if (!q)
		return;
	if (e)
		log_event(LOG_INFO, "table_not_followed", "why=%s",
			  LOG_Q(e->text));
	q->is_planning = false;
	queue_end(q, w->owner, ACTION_REBUILD,
		  e ? RESULT_RETRY : RESULT_CHANGED);
}

static void start_rebuild(struct schema_queue *q, struct queue_entry *entry)
{
	const struct schema_facts f = queue_facts(q);
	const struct evolve_request ask =
		schema_request_rebuild(&f, entry->subject.id);
	struct evolve_work *w = evolve_work_new(q->run, &ask);

	queue_begin(q, entry);
	w->ended = on_rebuilt;
	w->owner = entry;
	evolve_work_start(w, &q->run->ground->definer);
}

/* -- UPDATE_TABLES --------------------------------------------------------- */
static void on_tables_updated(struct evolve_work *w, const struct err *e)
{
	struct schema_queue *q = w->run->schema_queue;
	enum schema_result result = RESULT_CHANGED;

	if (!q)
		return;
	/* A migration that creates a table often alters others too. */
	if (e)
		result = e->code == ERR_CHANGED || e->code == ERR_BUSY
				 ? RESULT_RETRY
				 : RESULT_FAILED;
	else if (w->evolution.is_unfinished)
		result = w->evolution.definition ? RESULT_CONTINUE
						 : RESULT_RETRY;
	const struct queue_entry *entry = w->owner;

	if (result == RESULT_FAILED ||
	    (e && entry->subject.result == RESULT_RETRY &&
	     entry->subject.n_results >= SCHEMA_RETRIES_MAX))
		log_event(
			LOG_WARN, "tables_not_joined",
			"why=%s next=\"new tables were not added to their sync; "
			"Synod retries, so fix the cause if this recurs\"",
			LOG_Q(e->text));
	q->is_planning = false;
	queue_end(q, w->owner, ACTION_UPDATE_TABLES, result);
}

static void start_update(struct schema_queue *q, struct queue_entry *entry)
{
	const struct schema_facts f = queue_facts(q);
	const struct evolve_request ask = schema_request_tables(
		&f, catalog_sync(f.catalog, entry->subject.id));
	struct evolve_work *w = evolve_work_new(q->run, &ask);

	queue_begin(q, entry);
	w->ended = on_tables_updated;
	w->owner = entry;
	evolve_work_start(w, &q->run->ground->definer);
}

void table_start(struct schema_queue *q, struct queue_entry *entry)
{
	CHECK(!q->is_planning);
	q->is_planning = true;
	if (entry->decision.action == ACTION_UPDATE_TABLES)
		start_update(q, entry);
	else if (entry->decision.action == ACTION_RESUME)
		start_resume(q, entry);
	else if (entry->decision.action == ACTION_PAUSE)
		start_pause(q, entry);
	else if (entry->decision.action == ACTION_REBUILD)
		start_rebuild(q, entry);
	else
		start_batch(q, entry);
}
