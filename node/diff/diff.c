#include "node/diff/diff.h"

#include <stdlib.h>
#include <string.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "node/define/define.h"
#include "node/diff/answer.h"
#include "node/diff/unenforced_key.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"

enum {
	/* A row that a job is just writing gets this long to become equal. */
	DIFF_STILL_US = 200 * 1000,
	DIFF_PAGE_ROWS = 1000
};

struct diff_run {
	struct differ differ; /* first: adapt_table gets it */
	Synod__Admin__DiffRequest request;
	Synod__Definition__Definition connections; /* the cluster's */
	struct arena arena;                        /* of the request */
	struct background *worker;

	/* The worker's while it runs. */
	struct config_problems problems;
	struct define_text *text;
	struct define_plan plan;
	struct catalog *catalog; /* NULL: the file is not compiled */

	struct arena answer;
	bool has_given_page;
};

/* -- ports: no change is ever in flight ------------------------------------ */
static uint64_t nothing_decided(void *ctx)
{
	return 0;
}

static uint64_t all_arrived(void *ctx, uint32_t sync_id)
{
	return UINT64_MAX;
}

static int64_t diff_now_us(void *ctx)
{
	return thread_now_us();
}

static const struct connector *diff_connector(void *ctx, const char *type)
{
	return connectors_find(type);
}

/* -- compiling, on the worker ---------------------------------------------- */
/* The schema may be left out. */
static bool is_table_called(const char *name, const char *typed)
{
	const char *dot = strchr(name, '.');

	return strcmp(name, typed) == 0 || (dot && strcmp(dot + 1, typed) == 0);
}

static int choose_table(struct diff_run *d, struct err *e)
{
	const char *typed = d->request.table;
	const struct catalog_table *t;

	for (size_t i = 0; typed[0] && (t = catalog_at(d->catalog, i)); i++) {
		if (!is_table_called(t->table->name, typed))
			continue;
		if (d->differ.table_id)
			return err_set(
				e, ERR_INVALID,
				"several tables are named %.100s; "
				"name the sync as an argument, or use --table SCHEMA.TABLE",
				typed);
		d->differ.table_id = t->table->id;
	}
	if (typed[0] && !d->differ.table_id)
		return err_set(e, ERR_INVALID,
			       "%.200s does not include table %.100s; "
			       "correct the name, or add the table to its sync",
			       d->request.file, typed);
	return 0;
}

static int fail_as_plan(const struct define_plan *plan, struct err *e)
{
	for (size_t i = 0; i < plan->n_changes; i++)
		if (strcmp(plan->changes[i].class_name, "check failed") == 0)
			return err_set(e, ERR_NETWORK, "%s: %s",
				       plan->changes[i].what,
				       plan->changes[i].text);
	return err_set(e, ERR_INVALID,
		       "the definition cannot be compiled; "
		       "synodctl config plan -f FILE shows why");
}

/* 0 without a catalog: the file has problems. */
static int compile_file(struct diff_run *d, struct err *e)
{
	const Synod__Admin__DiffRequest *r = &d->request;
	const struct define_source source = {bytes_of_text(r->text), r->file,
					     connectors_at};
	const struct define_env env = {.connector = connectors_at,
				       .secrets = d->differ.spec.target.secrets,
				       .node = d->differ.spec.target.node,
				       .cluster = d->differ.spec.target.cluster,
				       .base_dir =
					       d->differ.spec.target.base_dir,
				       .current = &d->connections,
				       .level = LEVEL_NOW};

	d->text = define_read_diff(&d->connections, &source, &d->problems);
	if (!d->text)
		return 0;
	if (r->sync[0] && !define_choose_sync(d->text, r->sync))
		return err_set(e, ERR_INVALID,
			       "%.200s has no sync %.100s; correct the name",
			       r->file, r->sync);
	const int rc = define_plan(d->text, &env, &d->plan, &d->problems, e);

	if (rc || d->problems.n)
		return rc;
	if (!d->plan.definition)
		return fail_as_plan(&d->plan, e);
	if (catalog_count_tables(d->plan.definition) == 0)
		return err_set(e, ERR_INVALID,
			       "%.200s lists no tables; it needs a sync",
			       r->file);
	d->differ.spec.catalog = d->catalog = catalog_of(d->plan.definition);
	return choose_table(d, e);
}

/* -- comparing, on the worker ---------------------------------------------- */
/* 1: the key that is compared by is the table's own. */
static int is_key_enforced(const struct compare_side *side, struct err *e)
{
	const Synod__Definition__Table *t = side->table->table;
	struct connector_schema schema;
	struct arena arena;
	size_t n_own = 0, n_same = 0, n_keys = 0;

	if (side->connector->traits.takes_what_comes)
		return 0;
	if (side->connector->kind == NATIVE_NONE)
		return 1;
	while (n_keys < t->n_fields && t->fields[n_keys]->is_key)
		n_keys++;
	arena_init(&arena, 16384);
	const int rc = side->connector->describe(
		&side->target, side->table->side->table, &arena, &schema, e);

	for (size_t i = 0; rc == 0 && i < schema.n; i++) {
		n_own += schema.columns[i].is_key;
		for (size_t j = 0; j < n_keys && schema.columns[i].is_key; j++)
			n_same += strcmp(schema.columns[i].name,
					 side->table->side->columns[j]) == 0;
	}
	arena_free(&arena);
	return rc ? err_wrap(e, side->target.connection->name)
		  : n_own == n_keys && n_same == n_keys;
}

static int adapt_table(struct differ *differ, struct describe *table,
		       struct err *e)
{
	if (keyless_is(table->table->table))
		return 0;
	for (size_t i = 0; i < table->sides.n; i++) {
		const int rc = is_key_enforced(&table->sides.list[i], e);

		table->sides.tables[i].refuses_null_keys = true;
		if (rc < 0)
			return rc;
		if (rc == 0)
			keyed_wrap(&table->sides.list[i], &table->shown,
				   differ->spec.scratch, &table->sides.arena);
	}
	return 0;
}

static int diff_step(void *ctx, int64_t *wait_us, struct err *e)
{
	struct diff_run *d = ctx;

	if (d->catalog)
		return differ_step(&d->differ, wait_us, e);
	const int rc = compile_file(d, e);

	return rc || !d->catalog ? rc : BACKGROUND_RUNNING;
}

/* -- life ------------------------------------------------------------------ */
int diff_start(const Synod__Admin__DiffRequest *request,
	       const struct task_spec *env, struct diff_run **out,
	       struct err *e)
{
	struct diff_run *d = mem_zero(1, sizeof *d);
	const Synod__Definition__Definition *current =
		env->catalog ? catalog_definition(env->catalog) : NULL;
	const struct background_spec spec = {.ports = &d->differ.ports,
					     .ctx = d,
					     .step = diff_step,
					     .interrupt = differ_interrupt};

	arena_init(&d->arena, 4096);
	arena_init(&d->answer, 65536);
	config_problems_init(&d->problems);
	d->request.text = arena_strdup(&d->arena, request->text);
	d->request.file = arena_strdup(&d->arena, request->file);
	d->request.sync = arena_strdup(&d->arena, request->sync);
	d->request.table = arena_strdup(&d->arena, request->table);
	/* The cluster's syncs have no bearing on the file. */
	synod__definition__definition__init(&d->connections);
	d->connections.next_sync_id = d->connections.next_table_id = 1;
	if (current) {
		d->connections.connections = current->connections;
		d->connections.n_connections = current->n_connections;
	}
	d->differ.spec = (struct task_spec){.target = env->target,
					    .scratch = env->scratch,
					    .level = LEVEL_NOW,
					    .scripts = env->scripts,
					    .viewer = env->viewer};
	d->differ.ports = (struct task_ports){.decided = nothing_decided,
					      .arrived = all_arrived,
					      .now_us = diff_now_us,
					      .connector = diff_connector};
	d->differ.still_us = DIFF_STILL_US;
	d->differ.paged_rows_max = request->limit ? request->limit : UINT64_MAX;
	d->differ.adapt = adapt_table;
	differ_init(&d->differ, DIFF_PAGE_ROWS);
	const int rc = background_start(&spec, &d->worker, e);

	if (rc)
		diff_free(d);
	else
		*out = d;
	return rc;
}

bool diff_cancel(struct diff_run *d)
{
	return background_cancel(d->worker);
}

void diff_free(struct diff_run *d)
{
	if (!d)
		return;
	background_stop(d->worker);
	differ_clear(&d->differ);
	catalog_free(d->catalog);
	define_plan_clear(&d->plan);
	define_text_free(d->text);
	config_problems_clear(&d->problems);
	arena_free(&d->answer);
	arena_free(&d->arena);
	free(d);
}

/* -- answers --------------------------------------------------------------- */
int diff_poll(struct diff_run *d, Synod__Admin__DiffResponse *out,
	      struct err *e)
{
	if (d->has_given_page)
		background_resume(d->worker);
	const int rc = background_poll(d->worker, e);

	d->has_given_page = rc == BACKGROUND_PAUSED;
	if (rc < 0)
		return rc;
	arena_clear(&d->answer);
	synod__admin__diff_response__init(out);
	out->table = arena_strdup(&d->answer, d->differ.table);
	out->n_read = d->differ.n_read;
	out->n_estimate = d->differ.n_estimate;
	out->is_done = rc == 0;
	if (rc == BACKGROUND_RUNNING)
		return 0;
	if (!d->catalog) {
		out->refusal = arena_alloc(&d->answer, sizeof *out->refusal);
		synod__admin__define_response__init(out->refusal);
		define_put_problems(&d->problems, out->refusal);
		return 0;
	}
	answer_rows(&d->differ, &d->answer, out);
	if (out->is_done)
		answer_tables(&d->differ, &d->plan, &d->answer, out);
	return 0;
}
