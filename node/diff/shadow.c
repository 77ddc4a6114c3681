#include "node/diff/shadow.h"

#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/write_gate.h"
#include "node/diff/answer.h"
#include "node/task/background.h"
#include "node/task/viewer/reason.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/keyless.h"

enum { SHADOW_PAGE_ROWS = 1000 };

/* A table and one of its targets. */
struct shadow_pair {
	const struct catalog_table *table;
	const Synod__Definition__Side *target;
};

struct shadow_report {
	struct shadow_job job;
	struct background *worker;
	struct arena arena; /* of the pairs and their results */
	struct shadow_pair *pairs;
	Synod__Admin__DiffTable **results; /* one for each pair */
	size_t n_pairs;

	/* The worker's while it runs. */
	size_t n_done;
	pthread_mutex_t lock; /* of `current` */
	struct shadow_table *current;
	struct shadow_page page;
	const char *_Atomic table;

	bool has_given_page;
};

bool shadow_report_covers(const Synod__Definition__Sync *sync,
			  const Synod__Definition__Table *table)
{
	return sync_is_shadow(sync) || flag_has_any(table);
}

static void add_pairs(struct shadow_report *r, const struct catalog_table *t)
{
	for (size_t i = 1; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];

		if (!side->is_target)
			continue;
		Synod__Admin__DiffTable *out = answer_table(
			t->sync->name, t->table->name, "", &r->arena);

		out->shadow = arena_alloc(&r->arena, sizeof *out->shadow);
		synod__admin__shadow_table__init(out->shadow);
		out->shadow->target = command_text(catalog_name(
			r->job.spec.catalog, side->connection_id, ""));
		r->results[r->n_pairs] = out;
		r->pairs[r->n_pairs++] = (struct shadow_pair){t, side};
	}
}

static void list_pairs(struct shadow_report *r)
{
	const struct catalog *catalog = r->job.spec.catalog;
	const Synod__Definition__Sync *sync =
		catalog_sync(catalog, r->job.sync_id);
	const size_t n_max = sync->n_tables * sync->n_connection_ids;

	r->pairs = arena_zero(&r->arena, n_max, sizeof *r->pairs);
	r->results = arena_zero(&r->arena, n_max, sizeof(void *));
	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Table *t = sync->tables[i];

		if (shadow_report_covers(sync, t) &&
		    (!r->job.table_id || r->job.table_id == t->id))
			add_pairs(r, catalog_table(catalog, t->id));
	}
}

/* -- on the worker --------------------------------------------------------- */
static void set_current(struct shadow_report *r, struct shadow_table *t)
{
	struct shadow_table *old = r->current;

	thread_lock(&r->lock);
	r->current = t;
	thread_unlock(&r->lock);
	shadow_table_free(old);
}

static void interrupt_report(void *ctx)
{
	struct shadow_report *r = ctx;

	thread_lock(&r->lock);
	if (r->current)
		shadow_table_interrupt(r->current);
	thread_unlock(&r->lock);
}

/* A denial reads "CONNECTION: STATEMENT: REASON"; the statement is left out. */
static char *failure_of(struct shadow_report *r, int rc, const struct err *e)
{
	char text[2 * ERR_TEXT_MAX] = "";
	const char *reason = "";

	if (rc != ERR_PERMISSION)
		return arena_strdup(&r->arena, e->text);
	for (const char *at = e->text; (at = strstr(at, ": ")); at++)
		reason = at;
	phrase_add(
		text, sizeof text,
		"%.*s%s; check that the account can log in and has SELECT on the table",
		(int)strcspn(e->text, ":"), e->text, reason);
	return arena_strdup(&r->arena, text);
}

static int step_report(void *ctx, int64_t *wait_us, struct err *e)
{
	struct shadow_report *r = ctx;
	int rc = 0;

	if (r->n_done == r->n_pairs)
		return 0;
	const struct shadow_pair *pair = &r->pairs[r->n_done];
	Synod__Admin__DiffTable *result = r->results[r->n_done];

	r->table = pair->table->table->name;
	if (r->current) {
		rc = shadow_table_step(r->current, &r->page, wait_us, e);
	} else {
		struct shadow_table *t =
			shadow_table_new(&r->job, pair->table, pair->target);

		rc = shadow_table_open(t, result, e);
		set_current(r, t);
		rc = rc ? rc : 1;
	}
	if (rc < 0)
		reason_withhold(r->job.spec.viewer, pair->table, e);
	if (rc < 0 && rc != ERR_PERMISSION && !differ_is_error_of_table(rc))
		return rc;
	if (rc < 0) {
		result->state->failure = failure_of(r, rc, e);
		result->state->result =
			SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__FAILED;
	}
	if (rc <= 0) {
		set_current(r, NULL);
		r->n_done++;
	}
	return r->page.n >= SHADOW_PAGE_ROWS ||
			       r->page.arena.used_bytes >= LIMIT_TAIL_BYTES
		       ? BACKGROUND_PAUSED
		       : BACKGROUND_RUNNING;
}

/* -- on the owner's thread ------------------------------------------------- */
int shadow_report_start(const struct shadow_job *job,
			struct shadow_report **out, struct err *e)
{
	if (!catalog_sync(job->spec.catalog, job->sync_id))
		return err_set(
			e, ERR_CHANGED,
			"the sync has just been removed; see synodctl sync list");
	struct shadow_report *r = mem_zero(1, sizeof *r);
	const struct background_spec spec = {.ports = &r->job.ports,
					     .ctx = r,
					     .step = step_report,
					     .interrupt = interrupt_report};

	r->job = *job;
	r->table = "";
	r->page.n_left = job->limit ? job->limit : UINT64_MAX;
	arena_init(&r->arena, 16384);
	arena_init(&r->page.arena, 65536);
	CHECK(pthread_mutex_init(&r->lock, NULL) == 0);
	list_pairs(r);
	const int rc = background_start(&spec, &r->worker, e);

	if (rc)
		shadow_report_free(r);
	else
		*out = r;
	return rc;
}

int shadow_report_poll(struct shadow_report *r, Synod__Admin__DiffResponse *out,
		       struct err *e)
{
	if (r->has_given_page) {
		arena_clear(&r->page.arena);
		r->page.n = 0;
		background_resume(r->worker);
	}
	const int rc = background_poll(r->worker, e);

	r->has_given_page = rc == BACKGROUND_PAUSED;
	if (rc < 0)
		return rc;
	synod__admin__diff_response__init(out);
	out->table = command_text(r->table);
	out->n_read = r->page.n_read;
	out->n_estimate = r->page.n_estimate;
	out->is_done = rc == 0;
	if (rc == BACKGROUND_RUNNING)
		return 0;
	out->rows = r->page.rows;
	out->n_rows = r->page.n;
	out->tables = r->results;
	out->n_tables = out->is_done ? r->n_pairs : 0;
	for (size_t i = 0; i < out->n_tables; i++)
		answer_skipped(r->job.spec.catalog, r->pairs[i].table->table,
			       &r->arena, r->results[i]);
	return 0;
}

static Synod__Admin__ShadowRefusal *
answer_refusal(struct shadow_report *r, const struct kv *kv,
	       const struct catalog_table *t,
	       const Synod__Command__DryRun__Refusal *from)
{
	Synod__Admin__ShadowRefusal *out = arena_alloc(&r->arena, sizeof *out);
	const struct bytes key = {from->key.data, from->key.len};
	struct describe d = {
		.table = t,
		.shown = viewer_row(r->job.spec.viewer, kv, t, key, 1)};

	synod__admin__shadow_refusal__init(out);
	if (!keyless_is(t->table))
		out->key = describe_key(&d, key, &r->arena);
	out->reason =
		arena_strdup(&r->arena, ROW_REASON(r->job.spec.viewer, &d.shown,
						   from->reason));
	out->time_us = from->time_us;
	return out;
}

void shadow_report_read_dry_run(const struct kv *kv, void *report)
{
	struct shadow_report *r = report;

	for (size_t i = 0; i < r->n_pairs; i++) {
		const struct shadow_pair *p = &r->pairs[i];
		Synod__Admin__ShadowTable *out = r->results[i]->shadow;
		Synod__Command__DryRun__Table *t = dry_run_read(
			kv, p->table->table->id, p->target->connection_id);

		if (!t)
			continue;
		out->n_would_write =
			t->n_written + t->n_deleted + t->n_truncated;
		out->n_would_refuse = t->n_refused;
		out->n_refusals = t->n_refusals;
		out->refusals =
			arena_zero(&r->arena, t->n_refusals, sizeof(void *));
		for (size_t k = 0; k < t->n_refusals; k++)
			out->refusals[k] =
				answer_refusal(r, kv, p->table, t->refusals[k]);
		dry_run_free(t);
	}
}

bool shadow_report_cancel(struct shadow_report *r)
{
	return background_cancel(r->worker);
}

void shadow_report_free(struct shadow_report *r)
{
	if (!r)
		return;
	background_stop(r->worker);
	shadow_table_free(r->current);
	pthread_mutex_destroy(&r->lock);
	free(r->page.rows);
	arena_free(&r->page.arena);
	arena_free(&r->arena);
	free(r);
}
