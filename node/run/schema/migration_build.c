/* Runs the late steps of a pass. The first indexes of created tables are built
 * by several workers, then their statistics, and then their foreign keys,
 * whose validation needs a good plan.
 *
 * In PostgreSQL, only the long statements of a step run in parallel. The brief
 * ones before and after them need locks that a long one holds, so they run
 * between the stages. */
#include <stdlib.h>

#include "base/check.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "node/run/schema/fenced_job.h"
#include "node/run/schema/migration_record.h"
#include "node/task/load_workers.h"
#include "proto/definition.pb-c.h"

struct build_item {
	const struct diff_step *step; /* NULL: it gathers statistics */
	uint32_t table_id;
	struct ddl_change change;
	size_t first_long, end_long; /* of its statements */
	bool is_shared;              /* others of its table may run meanwhile */
	bool has_begun, is_running, is_skipped;
	struct err e;
};

struct build_stage {
	struct migration_pass *p;
	struct build_item *items;
	size_t n, first_waiting;
	pthread_mutex_t lock;
};

struct build_worker {
	struct job job; /* first */
	struct build_stage *stage;
	struct thread thread;
};

static void run_statements(const struct migration_pass *p,
			   struct build_item *item, size_t first, size_t end)
{
	struct ddl_change part = item->change;

	if (item->e.code || item->is_skipped || first == end)
		return;
	item->is_skipped = !migration_may_go_on(p);
	part.statements += first;
	part.n = end - first;
	if (!item->is_skipped)
		(void)writer_run(p->target.connector, &p->target.target, &part,
				 &item->e);
}

/* -- the workers ----------------------------------------------------------- */
/* The items of a table are adjacent. */
static bool is_table_busy(const struct build_stage *s, size_t place)
{
	const struct build_item *item = &s->items[place];

	while (place-- > 0 && s->items[place].table_id == item->table_id)
		if (s->items[place].is_running &&
		    !(item->is_shared && s->items[place].is_shared))
			return true;
	return false;
}

/* NULL: the workers that are busy will take whatever is left. */
static struct build_item *take_item(struct build_stage *s,
				    struct build_item *finished)
{
	struct build_item *item = NULL;

	thread_lock(&s->lock);
	if (finished)
		finished->is_running = false;
	while (s->first_waiting < s->n && s->items[s->first_waiting].has_begun)
		s->first_waiting++;
	for (size_t i = s->first_waiting; !item && i < s->n; i++)
		if (!s->items[i].has_begun && !is_table_busy(s, i))
			item = &s->items[i];
	if (item)
		item->has_begun = item->is_running = true;
	thread_unlock(&s->lock);
	return item;
}

static void build_items(struct job *job)
{
	struct build_stage *s = ((struct build_worker *)job)->stage;

	for (struct build_item *item = NULL; (item = take_item(s, item));) {
		run_statements(s->p, item, item->first_long, item->end_long);
		s->p->n_built += item->step != NULL;
	}
}

static void *run_build_worker(void *ctx)
{
	struct build_worker *w = ctx;
	const struct migration_pass *p = w->stage->p;

	fenced_job_run(p->view, p->sync->id, build_items, &w->job);
	return NULL;
}

/* The calling thread is one of the workers. */
static void run_in_parallel(struct build_stage *s)
{
	const size_t n = s->p->target.connector->kind == NATIVE_SQLITE
				 ? 1
				 : load_workers_of(s->p->sync);
	struct build_worker *workers = mem_zero(n, sizeof *workers);

	for (size_t i = 0; i < n; i++)
		workers[i].stage = s;
	for (size_t i = 1; i < n && i < s->n; i++)
		(void)thread_start(&workers[i].thread, "builder",
				   run_build_worker, &workers[i],
				   &(struct err){0});
	build_items(&workers[0].job);
	for (size_t i = 1; i < n; i++)
		thread_join(&workers[i].thread);
	free(workers);
}

static void run_items(struct migration_pass *p, struct build_item *items,
		      size_t n)
{
	struct build_stage s = {.p = p, .items = items, .n = n};

	CHECK(pthread_mutex_init(&s.lock, NULL) == 0);
	for (size_t i = 0; i < n; i++)
		run_statements(p, &items[i], 0, items[i].first_long);
	run_in_parallel(&s);
	for (size_t i = 0; i < n; i++) {
		struct build_item *item = &items[i];

		run_statements(p, item, item->end_long, item->change.n);
		if (item->step && !item->is_skipped)
			migration_note_result(p, item->step, &item->e);
	}
	pthread_mutex_destroy(&s.lock);
}

/* -- the stages ------------------------------------------------------------ */
static struct build_item make_item(const struct migration_pass *p,
				   const struct diff_step *s)
{
	struct build_item item = {
		.step = s, .table_id = s->table_id, .change = s->change};

	/* In other products, a brief statement sets up the step's session. */
	const bool is_postgres = p->target.connector->kind == NATIVE_POSTGRES;

	for (size_t i = s->change.n; i-- > 0;) {
		if (is_postgres &&
		    s->change.statements[i].mode == STATEMENT_BRIEF)
			continue;
		item.first_long = i;
		item.end_long = item.end_long ? item.end_long : i + 1;
	}
	item.is_shared = s->stage == STAGE_INDEXES && p->request.is_idle &&
			 is_postgres && item.end_long - item.first_long == 1;
	return item;
}

static void run_stage(struct migration_pass *p, enum diff_stage stage)
{
	struct build_item *items = mem_zero(p->diff.n_steps + 1, sizeof *items);
	size_t n = 0;

	for (size_t i = 0; i < p->diff.n_steps; i++) {
		const struct diff_step *s = &p->diff.steps[i];

		if (s->stage == stage && migration_is_step_due(p, s))
			items[n++] = make_item(p, s);
	}
	run_items(p, items, n);
	free(items);
}

static bool has_staged_step(const struct migration_pass *p, uint32_t table_id)
{
	for (size_t i = 0; i < p->diff.n_steps; i++)
		if (p->diff.steps[i].table_id == table_id &&
		    p->diff.steps[i].stage != STAGE_NONE)
			return true;
	return false;
}

/* InnoDB gathers them while it builds an index. A failure leaves them to
 * autovacuum. */
static void gather_statistics(struct migration_pass *p)
{
	const struct ddl_writer w = {.dialect = NATIVE_POSTGRES,
				     .arena = &p->arena};
	struct build_item *items =
		mem_zero(p->request.x.n_tables + 1, sizeof *items);
	size_t n = 0;

	for (size_t i = 0; i < p->request.x.n_tables; i++) {
		const struct table_pair *t = &p->tables[i];

		if (p->target.connector->kind != NATIVE_POSTGRES ||
		    !has_staged_step(p, t->id))
			continue;
		const struct connector_statement analyze = {
			.sql = writer_text(&w, "ANALYZE (SKIP_LOCKED) %s",
					   writer_path(&w, t->target)),
			.mode = STATEMENT_ONLINE};

		items[n++] = (struct build_item){
			.table_id = t->id,
			.change = {.statements = arena_copy(&p->arena, &analyze,
							    sizeof analyze),
				   .n = 1},
			.end_long = 1};
	}
	run_items(p, items, n);
	free(items);
}

/* The stages take the place of their first step. */
void migration_pass_build(struct migration_pass *p)
{
	bool has_run_stages = false;

	for (size_t i = 0; i < p->diff.n_steps; i++) {
		const struct diff_step *s = &p->diff.steps[i];

		if (s->stage == STAGE_NONE && !s->is_early) {
			migration_run_step(p, s);
			p->n_built++;
		} else if (s->stage != STAGE_NONE && !has_run_stages) {
			has_run_stages = true;
			run_stage(p, STAGE_INDEXES);
			gather_statistics(p);
			run_stage(p, STAGE_FOREIGN_KEYS);
		}
	}
}
