#include "node/diff/link_job.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "node/diff/differ.h"
#include "node/diff/link_inner.h"
#include "node/task/viewer/reason.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

struct link_job {
	struct link_work w;
	struct background *worker;
	bool has_given_page, is_proposing;
	char progress[96];

	/* Of a preview. */
	struct connector_node node;
	Synod__Definition__Definition connections;
	struct config_problems problems;
	struct define_text *text;
	struct define_plan plan;
	struct catalog *catalog;
	Synod__Admin__DefineResponse refusal;

	size_t table, side; /* the next ones to report */
	struct link_report *report;
	const struct catalog_table *reported;
	struct link_change change;
};

static bool is_same_table(const char *name, const char *typed)
{
	const char *dot = strrchr(name, '.');

	return strcasecmp(name, typed) == 0 ||
	       (dot && strcasecmp(dot + 1, typed) == 0);
}

bool link_is_named(const struct link_work *w, const struct catalog_table *t,
		   const char *name)
{
	const char *sync = w->request->sync;
	bool is_named = !name[0] || is_same_table(t->table->name, name);

	for (size_t i = 0; i < t->table->n_sides; i++)
		is_named |= is_same_table(t->table->sides[i]->table, name);
	return is_named && t->is_current && !keyless_is(t->table) &&
	       (!sync[0] || strcmp(t->sync->name, sync) == 0);
}

struct letter_query {
	const struct connector_table *table;
	struct bytes key;
	struct ledger_letter letter;
};

static void read_first_letter(const struct kv *kv, void *arg)
{
	struct letter_query *q = arg;
	const uint64_t id = ledger_parked(kv, q->table->side->connection_id,
					  q->table->table->id, q->key);

	if (!id || !ledger_next_letter(kv, id, &q->letter) ||
	    q->letter.id != id)
		q->letter.id = 0;
	q->letter.key = q->letter.change = (struct bytes){0};
}

struct ledger_letter link_find_letter(const struct link_reader *side,
				      struct bytes key)
{
	const struct task_ports *ports = side->all->ports;
	struct letter_query q = {.table = &side->table, .key = key};

	if (ports->state && key.len)
		ports->state(ports->ctx, read_first_letter, &q);
	return q.letter;
}

/* -- a definition that is not applied -------------------------------------- */
static int fail_as_planned(const struct define_plan *plan, struct err *e)
{
	for (size_t i = 0; i < plan->n_changes; i++)
		if (strcmp(plan->changes[i].class_name, "check failed") == 0)
			return err_set(e, ERR_SCHEMA, "%s: %s",
				       plan->changes[i].what,
				       plan->changes[i].text);
	return err_set(e, ERR_INVALID,
		       "the definition cannot be compiled; "
		       "synodctl config plan -f FILE shows why");
}

/* The cluster's connections keep their IDs, and so their ID maps. Returns 0 if
 * the file has problems. */
static int compile_preview(struct link_job *j, struct err *e)
{
	struct task_spec *spec = &j->w.spec;
	const Synod__Definition__Definition *current =
		spec->catalog ? catalog_definition(spec->catalog) : NULL;
	const struct define_env env = {.connector = connectors_at,
				       .secrets = spec->target.secrets,
				       .node = &j->node,
				       .cluster = spec->target.cluster,
				       .base_dir = spec->target.base_dir,
				       .current = &j->connections,
				       .level = spec->level};

	/* A hint for the connection's owner would be a log entry. */
	j->node = *spec->target.node;
	j->node.knock = NULL;
	spec->target.node = &j->node;
	j->w.ports.state = NULL;
	synod__definition__definition__init(&j->connections);
	j->connections.next_sync_id = j->connections.next_table_id = 1;
	if (current) {
		j->connections.connections = current->connections;
		j->connections.n_connections = current->n_connections;
	}
	j->text = define_read_for(
		&j->connections, bytes_of_text(j->w.request->text),
		j->w.request->file, connectors_at, &j->problems);
	if (!j->text)
		return 0;
	const int rc = define_plan(j->text, &env, &j->plan, &j->problems, e);

	if (rc || j->problems.n)
		return rc;
	if (!j->plan.definition)
		return fail_as_planned(&j->plan, e);
	spec->catalog = j->catalog = catalog_of(j->plan.definition);
	return BACKGROUND_RUNNING;
}

/* -- the report ------------------------------------------------------------ */
/* Compares the first source with side j->side, if that has records. */
static void begin_report(struct link_job *j, const struct catalog_table *t)
{
	struct link_work *w = &j->w;
	const Synod__Definition__Side *sides[2] = {NULL,
						   t->table->sides[j->side]};
	const struct connector *k =
		task_connector(&w->spec, &w->ports, sides[1]->connection_id);

	for (size_t i = 0; i < t->table->n_sides && !sides[0]; i++)
		if (t->table->sides[i]->is_source)
			sides[0] = t->table->sides[i];
	if (!sides[0] || sides[0] == sides[1] || !sides[1]->is_target || !k ||
	    !k->read.open)
		return;
	Synod__Admin__LinkCounts *counts =
		arena_alloc(&w->arena, sizeof *counts);

	synod__admin__link_counts__init(counts);
	counts->sync = t->sync->name;
	counts->table = t->table->name;
	counts->side = command_text(
		catalog_name(w->spec.catalog, sides[0]->connection_id, ""));
	counts->other_side = command_text(
		catalog_name(w->spec.catalog, sides[1]->connection_id, ""));
	w->result.counts = mem_grow(w->result.counts,
				    (w->result.n_counts + 1) * sizeof(void *));
	w->result.counts[w->result.n_counts++] = counts;
	j->reported = t;
	j->report = link_report_new(w, t, sides, counts);
}

static int step_tables(struct link_job *j, struct err *e)
{
	struct link_work *w = &j->w;
	const struct catalog_table *t;

	while (!j->report && w->spec.catalog &&
	       (t = catalog_at(w->spec.catalog, j->table))) {
		if (link_is_named(w, t, w->request->table))
			begin_report(j, t);
		j->side = (j->side + 1) % t->table->n_sides;
		j->table += j->side == 0;
	}
	if (!w->result.n_counts)
		return err_set(
			e, ERR_NOTFOUND,
			"found no table with a key and a readable target; "
			"check the names of the sync and the table");
	if (!j->report)
		return 0;
	const int rc = link_report_step(j->report, e);

	if (rc < 0)
		reason_withhold(w->spec.viewer, j->reported, e);
	if (rc < 0 && rc != ERR_PERMISSION && !differ_is_error_of_table(rc))
		return rc;
	if (rc < 0)
		w->result.counts[w->result.n_counts - 1]->failure =
			arena_strdup(&w->arena, e->text);
	if (rc <= 0) {
		link_report_free(j->report);
		j->report = NULL;
	}
	return w->page.used_bytes >= LIMIT_FRAME_FILL_BYTES
		       ? BACKGROUND_PAUSED
		       : BACKGROUND_RUNNING;
}

static bool lacks_preview(const struct link_job *j)
{
	return link_job_action(j) ==
		       SYNOD__ADMIN__LINK_REQUEST__ACTION__PREVIEW &&
	       !j->catalog;
}

static int step_link_job(void *ctx, int64_t *wait_us, struct err *e)
{
	struct link_job *j = ctx;

	if (link_job_action(j) >= SYNOD__ADMIN__LINK_REQUEST__ACTION__SET)
		return link_change_step(&j->change, wait_us, e);
	return lacks_preview(j) ? compile_preview(j, e) : step_tables(j, e);
}

/* -- on the owner's thread ------------------------------------------------- */
static void interrupt_link_job(void *ctx)
{
	link_readers_stop(&((struct link_job *)ctx)->w.readers);
}

int link_job_start(const Synod__Admin__LinkRequest *request,
		   const struct task_spec *spec, const struct task_ports *ports,
		   struct link_job **out, struct err *e)
{
	struct link_job *j = mem_zero(1, sizeof *j);
	struct link_work *w = &j->w;
	const struct background_spec worker = {.ports = &w->ports,
					       .ctx = j,
					       .step = step_link_job,
					       .interrupt = interrupt_link_job};
	uint8_t *packed = mem_alloc(
		synod__admin__link_request__get_packed_size(request) + 1);
	const size_t len = synod__admin__link_request__pack(request, packed);

	w->request = synod__admin__link_request__unpack(NULL, len, packed);
	free(packed);
	CHECK(w->request);
	w->spec = *spec;
	w->ports = *ports;
	w->phase = "records read";
	link_readers_init(&w->readers, &w->spec, &w->ports);
	arena_init(&w->arena, 65536);
	arena_init(&w->page, 65536);
	synod__admin__link_response__init(&w->result);
	config_problems_init(&j->problems);
	j->change = (struct link_change){.w = w, .claims = map_new()};
	const int rc = background_start(&worker, &j->worker, e);

	if (rc)
		link_job_free(j);
	else
		*out = j;
	return rc;
}

Synod__Admin__LinkRequest__Action link_job_action(const struct link_job *j)
{
	return j->w.request->action;
}

static void resume_link_job(struct link_job *j)
{
	arena_clear(&j->w.page);
	j->w.result.n_lines = 0;
	j->w.command = NULL;
	j->has_given_page = j->is_proposing = false;
	background_resume(j->worker);
}

int link_job_poll(struct link_job *j, struct link_news *out, struct err *e)
{
	if (j->has_given_page)
		resume_link_job(j);
	const int rc = background_poll(j->worker, e);

	*out = (struct link_news){0};
	synod__admin__link_response__init(&out->body);
	if (rc < 0)
		return rc;
	if (rc == 0) {
		out->body = j->w.result;
		out->body.is_done = true;
	} else if (rc == BACKGROUND_PAUSED && !j->is_proposing) {
		out->body.lines = j->w.result.lines;
		out->body.n_lines = j->w.result.n_lines;
		out->command = j->w.command;
		j->is_proposing = out->command != NULL;
		j->has_given_page = !j->is_proposing;
	}
	if (rc == 0 && lacks_preview(j)) {
		synod__admin__define_response__init(&j->refusal);
		define_put_problems(&j->problems, &j->refusal);
		out->refusal = &j->refusal.base;
	}
	(void)snprintf(j->progress, sizeof j->progress, "%s: %" PRIu64,
		       atomic_load(&j->w.phase), atomic_load(&j->w.n_done));
	out->body.progress = j->progress;
	out->body.n_steps = j->w.n_steps;
	return 0;
}

void link_job_decided(struct link_job *j, int code, uint64_t index)
{
	j->w.fate = (struct task_fate){.code = code, .index = index};
	resume_link_job(j);
}

bool link_job_cancel(struct link_job *j)
{
	return background_cancel(j->worker);
}

void link_job_free(struct link_job *j)
{
	if (!j)
		return;
	background_stop(j->worker);
	link_report_free(j->report);
	link_change_clear(&j->change);
	link_readers_clear(&j->w.readers);
	catalog_free(j->catalog);
	define_plan_clear(&j->plan);
	define_text_free(j->text);
	config_problems_clear(&j->problems);
	synod__admin__link_request__free_unpacked(j->w.request, NULL);
	free(j->w.result.lines);
	free(j->w.result.counts);
	arena_free(&j->w.page);
	arena_free(&j->w.arena);
	free(j);
}
