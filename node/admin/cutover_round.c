#include "node/admin/cutover_round.h"

#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "cluster/core/tasks/task_reached.h"
#include "node/admin/admin.h"
#include "node/admin/catchup.h"
#include "node/diff/recheck.h"
#include "node/task/load_workers.h"

enum {
	/* A barrier rules out rows in flight, so they are sampled only briefly.
	 * One that changes in both rounds is in the log for the next round. */
	SAMPLING_US = 200 * 1000,
	CONFIRMATION_ROUNDS = 2,
};

enum round_phase {
	ROUND_PLANNING,
	ROUND_COMPARING,
	ROUND_RECORDING,
	ROUND_DONE
};

struct round_worker {
	struct differ differ;
	struct viewer viewer;
	struct background *thread;
};

struct cutover_round {
	struct admin *admin;
	const struct differ *model;
	bool validates_keys;
	enum round_phase phase;
	bool is_freed; /* while it was recording */
	struct err e;
	uint32_t failed_id;

	struct recheck recheck;
	struct background *planner;
	Synod__Admin__CompareRound summary;

	struct differ_plan plan;
	atomic_size_t next_place;
	struct round_worker *workers;
	size_t n_workers;
	Synod__Admin__CompareTable **results; /* one for each table */
	struct differ_report no_rows;

	/* Watermarks are numbered. The barrier under way covers `awaited`. */
	_Atomic uint64_t wanted, arrived;
	uint64_t awaited;
	struct catchup *catchup;
};

/* -- the plan, on the workers' threads ------------------------------------- */
static bool has_rows_to_compare(const struct recheck_table *t)
{
	return t->cause != RECHECK_KEYS || t->keys.len;
}

/* In replica mode, a delete can leave rows of any table without a parent. */
static bool needs_key_check(const struct cutover_round *r,
			    const struct recheck_table *t)
{
	return r->recheck.sync->is_replica_mode &&
	       (t->cause != RECHECK_KEYS ||
		(r->validates_keys && (t->keys.len || r->recheck.has_deletes)));
}

static const struct catalog_table *take_round_table(void *ctx, size_t *place)
{
	struct cutover_round *r = ctx;

	while ((*place = r->next_place++) < r->recheck.n_tables) {
		const struct recheck_table *t = &r->recheck.tables[*place];

		if (has_rows_to_compare(t) || needs_key_check(r, t))
			return t->table;
	}
	return NULL;
}

static void adjust_comparison(void *ctx, size_t place,
			      struct compare_spec *spec)
{
	const struct cutover_round *r = ctx;
	const struct recheck_table *t = &r->recheck.tables[place];

	spec->keys = value_buf_view(&t->keys);
	spec->skips_rows = !has_rows_to_compare(t);
	spec->still_us = SAMPLING_US;
	spec->n_rounds = CONFIRMATION_ROUNDS;
	spec->awaits_arrival = true;
	if (!needs_key_check(r, t))
		spec->keys_of = NULL;
}

static uint64_t take_watermark(void *ctx)
{
	return ++((struct cutover_round *)ctx)->wanted;
}

static bool has_watermark_arrived(void *ctx, uint64_t watermark)
{
	return ((struct cutover_round *)ctx)->arrived >= watermark;
}

/* -- barriers -------------------------------------------------------------- */
/* What waits for a blocked task or a paused sync is a difference. */
static bool has_target_reached(const struct cutover_round *r, uint64_t index)
{
	const Synod__Definition__Sync *sync = r->recheck.sync;
	const uint32_t id = task_apply_id(sync->id, sync->connection_ids[1]);
	struct view *view = decided_view(&r->admin->ground->machine.decided);
	const struct task *task = tasks_find(&view->tasks, id);
	const bool has_reached =
		!task || task_reached(&view->tasks, id) >= index ||
		task->state == SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED ||
		tasks_is_paused(&view->tasks, sync->id, 0);

	view_unref(view);
	return has_reached;
}

static void serve_watermarks(struct cutover_round *r, int64_t now_us)
{
	if (r->awaited > r->arrived && catchup_is_done(r->catchup) &&
	    has_target_reached(r, catchup_index(r->catchup)))
		r->arrived = r->awaited;
	if (r->awaited == r->arrived && r->wanted > r->arrived) {
		r->awaited = r->wanted;
		catchup_begin(r->catchup, r->recheck.sync->connection_ids[0]);
	}
	catchup_turn(r->catchup, now_us);
}

/* -- comparing ------------------------------------------------------------- */
static char **list_sentences(struct recheck *k, bool of_caveats, size_t *n)
{
	const struct name_list all = recheck_explain(k, of_caveats);
	char **list = arena_zero(&k->arena, all.n + 1, sizeof *list);

	for (*n = 0; *n < all.n; ++*n)
		list[*n] = command_text(all.names[*n]);
	return list;
}

static void summarize_plan(struct cutover_round *r)
{
	struct recheck *k = &r->recheck;
	Synod__Admin__CompareRound *s = &r->summary;

	synod__admin__compare_round__init(s);
	s->index = k->index;
	s->is_partial = k->read_index < k->index;
	s->n_keys = k->n_keys;
	s->notes = list_sentences(k, false, &s->n_notes);
	s->caveats = list_sentences(k, true, &s->n_caveats);
}

static int start_workers(struct cutover_round *r)
{
	const size_t n = load_workers_of(r->recheck.sync);
	int rc = 0;

	r->workers = mem_zero(n, sizeof *r->workers);
	while (rc == 0 && r->n_workers < n) {
		struct round_worker *w = &r->workers[r->n_workers++];
		const struct background_spec spec = {.ports = &r->model->ports,
						     .ctx = &w->differ,
						     .step = differ_step,
						     .interrupt =
							     differ_interrupt};

		w->viewer = (struct viewer){.catalog = r->model->spec.catalog};
		w->differ.spec = r->model->spec;
		w->differ.spec.viewer = &w->viewer;
		w->differ.ports = r->model->ports;
		w->differ.plan = &r->plan;
		differ_init(&w->differ, 0);
		rc = background_start(&spec, &w->thread, &r->e);
	}
	return rc;
}

/* Returns as background_poll. */
static int poll_workers(struct cutover_round *r)
{
	int result = 0;

	for (size_t i = 0; i < r->n_workers; i++) {
		const int rc = background_poll(r->workers[i].thread, &r->e);

		if (rc < 0) {
			r->failed_id = r->workers[i].differ.failed_id;
			return rc;
		}
		result |= rc;
	}
	return result;
}

/* -- the result ------------------------------------------------------------ */
/* The rows of a table that was not read in full are not counted again. */
static void put_known_rows(struct cutover_round *r, size_t place)
{
	struct recheck *k = &r->recheck;
	const struct recheck_table *t = &k->tables[place];
	Synod__Admin__CompareSide *side = arena_alloc(&k->arena, sizeof *side);
	Synod__Admin__CompareTable *out = r->results[place];

	if (!out) {
		out = r->results[place] = arena_alloc(&k->arena, sizeof *out);
		synod__admin__compare_table__init(out);
		out->name = t->table->table->name;
	}
	synod__admin__compare_side__init(side);
	side->n_rows = t->n_rows > 0 ? (uint64_t)t->n_rows : 0;
	out->sides = arena_alloc(&k->arena, sizeof(void *));
	out->sides[0] = side;
	out->n_sides = 1;
}

static void collect_results(struct cutover_round *r)
{
	struct recheck *k = &r->recheck;

	r->results = arena_zero(&k->arena, k->n_tables + 1, sizeof(void *));
	for (size_t i = 0; i < r->n_workers; i++) {
		const struct differ *d = &r->workers[i].differ;

		for (size_t j = 0; j < d->n_results; j++)
			r->results[((struct differ_result *)d->results[j])
					   ->place] = d->results[j];
	}
	for (size_t i = 0; i < k->n_tables; i++)
		if (k->tables[i].cause == RECHECK_KEYS)
			put_known_rows(r, i);
}

/* Without the record, the next round only has more to compare. */
static void on_round_recorded(void *room, void *ctx, int code, uint64_t index)
{
	struct cutover_round *r = ctx;

	r->phase = ROUND_DONE;
	if (r->is_freed)
		free(r);
}

/* Keys that differ are compared again, because their table keeps its record. */
static void record_results(struct cutover_round *r)
{
	struct recheck *k = &r->recheck;
	Synod__Command__Continuity body = SYNOD__COMMAND__CONTINUITY__INIT;
	bool has_compared = false;

	body.comparisons =
		arena_zero(&k->arena, k->n_tables + 1, sizeof(void *));
	for (size_t i = 0; i < k->n_tables; i++) {
		const Synod__Admin__CompareTable *t = r->results[i];
		const bool is_whole = k->tables[i].cause != RECHECK_KEYS;
		const bool is_equal = !t->n_differing && !t->violation[0];
		Synod__Command__Continuity__Comparison c =
			SYNOD__COMMAND__CONTINUITY__COMPARISON__INIT;

		if (t->problem[0] || (!is_equal && !is_whole))
			continue;
		c.table_id = k->tables[i].table->table->id;
		if (is_equal)
			c.index = is_whole ? k->index : k->read_index;
		c.n_rows = t->sides[0]->n_rows;
		body.comparisons[body.n_comparisons++] =
			arena_copy(&k->arena, &c, sizeof c);
		has_compared |= has_rows_to_compare(&k->tables[i]);
	}
	r->phase = ROUND_RECORDING;
	if (!has_compared ||
	    admin_propose(r->admin, &body.base,
			  (struct submission){on_round_recorded, r->admin, r},
			  &(struct err){0}))
		r->phase = ROUND_DONE;
}

/* -- the round ------------------------------------------------------------- */
int cutover_round_start(struct admin *admin, const struct differ *model,
			const struct comparison_wish *wish,
			struct cutover_round **out, struct err *e)
{
	struct cutover_round *r = *out = mem_zero(1, sizeof *r);
	const struct background_spec spec = {.ports = &model->ports,
					     .ctx = &r->recheck,
					     .step = recheck_step};

	r->admin = admin;
	r->model = model;
	r->validates_keys = wish->round->validates_keys;
	r->catchup = catchup_new(admin);
	r->plan = (struct differ_plan){r, take_round_table, adjust_comparison,
				       take_watermark, has_watermark_arrived};
	r->recheck = (struct recheck){
		.spec = &model->spec,
		.ports = &model->ports,
		.sync = catalog_sync(model->spec.catalog, wish->sync->id),
		.index = model->ports.decided(model->ports.ctx),
		.is_full = wish->round->is_full};
	if (!r->recheck.sync)
		return err_set(e, ERR_CHANGED, "sync %s has just been removed",
			       wish->sync->name);
	recheck_init(&r->recheck);
	return background_start(&spec, &r->planner, e);
}

void cutover_round_turn(struct cutover_round *r, int64_t now_us)
{
	int rc = 0;

	if (r->phase == ROUND_PLANNING &&
	    (rc = background_poll(r->planner, &r->e)) == 0) {
		summarize_plan(r);
		r->phase = ROUND_COMPARING;
		rc = start_workers(r);
	}
	if (rc == 0 && r->phase == ROUND_COMPARING) {
		serve_watermarks(r, now_us);
		rc = poll_workers(r);
	}
	if (rc < 0) {
		r->phase = ROUND_DONE;
	} else if (rc == 0 && r->phase == ROUND_COMPARING) {
		collect_results(r);
		record_results(r);
	}
}

void cutover_round_look(struct cutover_round *r, struct comparison_state *out)
{
	const struct task_ports *ports = &r->model->ports;

	cutover_round_turn(r, ports->now_us(ports->ctx));
	const int64_t changed_us = r->summary.index ? r->recheck.changed_us : 0;
	const int64_t quiet_us = ports->wall_us(ports->ctx) - changed_us;

	r->summary.quiet_us =
		changed_us && quiet_us > 0 ? (uint64_t)quiet_us : 0;
	out->round = r->summary.index ? &r->summary : NULL;
	out->sync_id = r->recheck.sync->id;
	out->table = "";
	for (size_t i = 0; i < r->n_workers; i++) {
		const struct differ *d = &r->workers[i].differ;

		out->table = d->table[0] ? d->table : out->table;
		out->n_read += d->n_read_all;
		out->n_estimate += d->n_estimate_all;
	}
	out->is_done = r->phase == ROUND_DONE;
	out->e = r->e;
	out->connection_id = r->failed_id;
	out->tables = r->results;
	out->n_tables = r->results ? r->recheck.n_tables : 0;
	out->is_of_all_tables = true;
	out->report = &r->no_rows;
}

bool cutover_round_cancel(struct cutover_round *r)
{
	bool has_stopped = !r->planner || background_cancel(r->planner);

	if (r->phase != ROUND_RECORDING)
		r->phase = ROUND_DONE;
	for (size_t i = 0; i < r->n_workers; i++)
		if (r->workers[i].thread)
			has_stopped &= background_cancel(r->workers[i].thread);
	return has_stopped;
}

void cutover_round_free(struct cutover_round *r)
{
	if (!r)
		return;
	background_stop(r->planner);
	for (size_t i = 0; i < r->n_workers; i++) {
		background_stop(r->workers[i].thread);
		differ_clear(&r->workers[i].differ);
		viewer_clear(&r->workers[i].viewer);
	}
	free(r->workers);
	if (r->recheck.sync)
		recheck_clear(&r->recheck);
	catchup_free(r->catchup);
	if (r->phase == ROUND_RECORDING)
		r->is_freed = true;
	else
		free(r);
}
