#include "node/run/schema/migration_pass.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/digest.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/security/scrub.h"
#include "connectors/common/constraint/key_ranges.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/define/common/table_pair.h"
#include "node/define/resolve/resolve.h"
#include "node/evolution/controller/controller.h"
#include "node/run/running.h"
#include "node/run/schema/migration_record.h"
#include "node/task/viewer/reason.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/rebuilt.h"

enum {
	EARLY_ROUNDS_MAX = 8,
	RETRY_MAX_US = 512 * 1000 * 1000,
	RETRY_LOCKED_MAX_US = 16 * 1000 * 1000,
};

/* -- the tables ------------------------------------------------------------ */
static bool is_being_read(const struct capture_figures *f, uint32_t table_id)
{
	for (size_t i = 0; i < CAPTURE_LOADING_MAX; i++)
		if ((i < f->n_tables_loading &&
		     f->loading[i].table_id == table_id) ||
		    (i < f->n_tables_healing && f->healing[i] == table_id))
			return true;
	return capture_tables_has(&f->more_loading, table_id) ||
	       capture_tables_has(&f->more_healing, table_id);
}

/* Has a schema change stopped the table's capture or delivery? */
static bool is_stopped(const struct tasks *tasks, uint32_t task_id,
		       uint32_t table_id, const struct tasks_pause *pause)
{
	const struct hold *h = holds_find(tasks, task_id, table_id);

	return pause ? evolve_stops_capture(pause)
		     : h && h->code == ERR_SCHEMA && !h->awaited_id &&
			       hold_last(h)->is_held;
}

/* After a key change, a hold can last for good under an earlier ID. */
static bool is_any_id_stopped(const struct tasks *tasks, uint32_t task_id,
			      const Synod__Definition__Table *t,
			      const struct tasks_pause *pause)
{
	for (size_t i = 0; i < t->n_predecessor_ids; i++)
		if (is_stopped(tasks, task_id, t->predecessor_ids[i], pause))
			return true;
	return is_stopped(tasks, task_id, t->id, pause);
}

/* A bidirectional side follows its columns in place, and a hold ends when it
 * has. After a key change, either direction can be held for good. */
static bool is_stopped_two_way(const struct migration_pass *p,
			       const Synod__Definition__Table *t,
			       const struct tasks_pause *pause)
{
	for (size_t i = 0; (pause || t->n_predecessor_ids) && i < t->n_sides;
	     i++)
		if (is_any_id_stopped(&p->view->tasks,
				      task_apply_id(p->sync->id,
						    t->sides[i]->connection_id),
				      t, pause))
			return true;
	return false;
}

/* Such changes go by the table's name, so they would reach its new copy. */
static bool holds_former_table(const struct migration_pass *p)
{
	const struct tasks *tasks = &p->view->tasks;

	for (size_t i = 0; i < tasks->n_holds; i++) {
		const struct hold *h = &tasks->holds[i];

		if (h->task_id == p->task_id &&
		    !catalog_current(p->view->catalog, h->table_id) &&
		    holds_targets(tasks, h->table_id))
			return true;
	}
	return false;
}

static void list_tables(struct migration_pass *p, uint32_t source_id)
{
	const struct tasks *tasks = &p->view->tasks;
	const struct task *capture =
		tasks_find(tasks, task_capture_id(source_id));
	const uint32_t target_id = task_connection(p->task_id);
	struct runner_figures f = {0};
	const bool is_captured =
		capture && figures_of(p->run, capture, &f) && !f.is_starting;

	p->request.x.tables = p->tables =
		arena_zero(&p->arena, p->sync->n_tables + 1, sizeof *p->tables);
	for (size_t i = 0; i < p->sync->n_tables; i++) {
		const Synod__Definition__Table *t = p->sync->tables[i];
		const Synod__Definition__Side *source =
						      lookup_side(t, source_id),
					      *target =
						      lookup_side(t, target_id);
		const struct tasks_pause *pause =
			tasks_pause_of(tasks, p->sync->id, t->id);

		if (!source || !target)
			continue;
		struct table_pair pair = table_pair_of(
			t, source, target,
			catalog_connection(p->view->catalog, target_id),
			&p->arena);

		pair.is_used_elsewhere = lookup_is_table_used(
			catalog_definition(p->view->catalog), p->sync,
			target_id, target->table);
		pair.is_dropped =
			pause &&
			(p->request.may_rebuild ? evolve_stops_capture(pause)
						: evolve_is_away(pause)) &&
			(pause->blind & catalog_bit(source_id));
		if (pair.is_dropped)
			pair.is_ready = schema_is_drop_final(
				pause, clock_wall_us(&p->run->ground->clock));
		else
			pair.is_ready &= is_captured && !pause &&
					 !is_being_read(&f.capture, t->id) &&
					 !(holds_targets(tasks, t->id) &
					   catalog_bit(target_id));
		pair.is_ready &= !pair.replaces || !holds_former_table(p);
		pair.is_waiting |=
			is_any_id_stopped(tasks, p->task_id, t, pause);
		if (p->sync->is_two_way)
			pair.is_waiting = is_stopped_two_way(p, t, pause);
		p->n_reshaping += reshaping_has_migration(p->sync, t);
		p->tables[p->request.x.n_tables++] = pair;
	}
}

static struct migration_end
find_end(struct running *run, const struct view *view, uint32_t connection_id)
{
	const Synod__Definition__Connection *k =
		catalog_connection(view->catalog, connection_id);
	const struct connector *connector =
		tracking_connector(k ? connectors_find(k->type) : NULL, k);

	return (struct migration_end){
		.connector =
			connector && connector->alter.read ? connector : NULL,
		.target = {.connection = k,
			   .cluster = run->runner.cluster,
			   .secrets = &run->runner.secrets_port,
			   .base_dir = ground_base_dir(run->ground),
			   .node = &run->runner.node}};
}

static enum diff_mode choose_mode(const Synod__Definition__Sync *sync)
{
	if (sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE)
		return DIFF_COMPLETE;
	return sync->mirrored_id        ? DIFF_MIRROR
	       : mirror_origin_id(sync) ? DIFF_EVOLVE
					: DIFF_RELAX;
}

static bool is_target_idle(const struct migration_pass *p)
{
	struct runner_figures f;

	return !p->sync->is_two_way && runner_figures(p->run, p->task_id, &f) &&
	       !f.has_streamed;
}

struct migration_pass *migration_pass_new(struct running *run, uint32_t task_id,
					  uint32_t source_id)
{
	struct migration_pass *p = mem_zero(1, sizeof *p);

	arena_init(&p->arena, 16384);
	p->run = run;
	p->task_id = task_id;
	p->attempts = map_new();
	p->index = run->ground->machine.decided.index;
	p->view = decided_view(&run->ground->machine.decided);
	p->sync = catalog_sync(p->view->catalog, task_sync(task_id));
	p->source = find_end(run, p->view, source_id);
	p->target = find_end(run, p->view, task_connection(task_id));
	if (!p->sync || !p->source.connector || !p->target.connector ||
	    !tasks_find(&p->view->tasks, task_id)) {
		migration_pass_free(p);
		return NULL;
	}
	const bool has_copies = run->ground->members.level >= LEVEL_DEPLOYS &&
				rebuilt_is_possible(p->sync) &&
				p->target.connector->kind != NATIVE_SQLITE;

	p->request = (struct diff_request){
		.x = {.source = &p->source.model,
		      .target = &p->target.model,
		      .takes_schemas = p->sync->takes_schemas,
		      .is_evolving = choose_mode(p->sync) > DIFF_COMPLETE &&
				     !p->sync->is_two_way},
		.mode = choose_mode(p->sync),
		.allows_drops = p->sync->allows_drops,
		.allows_code = p->sync->mirrors_code,
		.is_idle = is_target_idle(p),
		.has_level_deploys =
			run->ground->members.level >= LEVEL_DEPLOYS,
		.may_rebuild = has_copies && !p->sync->is_two_way,
		.may_rebuild_waiting = has_copies,
		.first_key =
			p->sync->is_two_way
				? numbers_first_key(task_connection(task_id))
				: 0};
	list_tables(p, source_id);
	return p;
}

void migration_pass_free(struct migration_pass *p)
{
	if (!p)
		return;
	view_unref(p->view);
	map_free(p->attempts);
	arena_free(&p->arena);
	free(p);
}

struct state_reading {
	struct migration_pass *p;
	Synod__Command__Migration *record;
};

static void read_state(const struct kv *kv, void *arg)
{
	struct state_reading *r = arg;

	r->record = migration_read(kv, r->p->task_id);
	r->p->keeps_triggered =
		r->record &&
		ledger_unreviewed_delivery(kv, r->p->sync,
					   r->record->untriggered_index);
	for (size_t i = 0; i < r->p->request.x.n_tables; i++) {
		struct table_pair *t = &r->p->tables[i];
		const struct resync_replica copy = {
			.table_id = t->id,
			.connection_id = task_connection(r->p->task_id)};

		t->is_ready &=
			t->is_dropped || (!backfill_is_running(kv, t->id) &&
					  !resync_replica_requested(kv, copy));
	}
}

Synod__Command__Migration *migration_pass_read_state(struct migration_pass *p)
{
	const struct history_log *log = &p->run->runner.history;
	struct state_reading r = {p, NULL};

	log->state(log->ctx, read_state, &r);
	if (r.record && r.record->baseline.len)
		p->request.baseline = (struct bytes){
			arena_copy(&p->arena, r.record->baseline.data,
				   r.record->baseline.len),
			r.record->baseline.len};
	return r.record;
}

int migration_pass_read(struct migration_pass *p, struct migration_end *end,
			struct schema_query query)
{
	for (size_t i = 0; i < p->request.x.n_tables; i++)
		name_list_add(&query.tables,
			      end == &p->source ? p->tables[i].source
						: p->tables[i].target,
			      &p->arena);
	query.wants_others = true;
	query.wants_composites =
		p->request.has_level_deploys && !query.wants_everything &&
		p->source.connector->kind == p->target.connector->kind;
	query.wants_code = query.wants_partitions =
		query.wants_composites && p->request.mode == DIFF_MIRROR;
	end->model = (struct schema_model){.arena = &p->arena};
	const int rc = end->connector->alter.read(&end->target, &query,
						  &end->model, &p->e);

	return rc < 0 ? err_wrap(&p->e, end->target.connection->name) : rc;
}

/* -- steps ----------------------------------------------------------------- */
void migration_copy_attempts(struct map *to, const struct map *from)
{
	struct bytes key = bytes_of_text(""), value;

	while (map_seek(from, key, true, &key, &value))
		map_put(to, key, value);
}

static const char *text_of_step(const struct diff_step *s)
{
	if (s->change.obstacle)
		return s->change.obstacle;
	return s->change.n ? s->change.statements[s->change.n - 1].sql
			   : s->change.column.native;
}

struct migration_attempt migration_find_attempt(const struct migration_pass *p,
						const struct diff_step *s,
						uint64_t *key)
{
	struct migration_attempt a = {0};
	struct bytes value;

	*key = digest64_seed(s->object, strlen(s->object), p->inputs.version);
	*key = digest64_seed(text_of_step(s), strlen(text_of_step(s)), *key);
	if (map_get(p->attempts,
		    (struct bytes){(const uint8_t *)key, sizeof *key}, &value))
		memcpy(&a, value.data, sizeof a);
	return a;
}

bool migration_is_due(const struct migration_attempt *a)
{
	return a->n_succeeded < MIGRATION_SUCCESSES_MAX &&
	       a->due_us <= connector_now_us();
}

/* Without the lease, another node may own the target by now. */
bool migration_may_go_on(const struct migration_pass *p)
{
	return !p->is_outdated &&
	       clock_mono_us(&p->run->ground->clock) <= p->run->runner.owned_us;
}

bool migration_is_step_due(const struct migration_pass *p,
			   const struct diff_step *s)
{
	uint64_t key = 0;
	const struct migration_attempt a = migration_find_attempt(p, s, &key);

	return migration_is_due(&a);
}

void migration_note_result(struct migration_pass *p, const struct diff_step *s,
			   const struct err *e)
{
	uint64_t key = 0;
	struct migration_attempt a = migration_find_attempt(p, s, &key);

	a.code = e->code;
	if (a.code) {
		const int64_t max_us =
			a.code == ERR_BUSY ? RETRY_LOCKED_MAX_US : RETRY_MAX_US;

		a.due_us =
			connector_now_us() +
			backoff_delay(MIGRATION_RETRY_US, max_us, a.n_failed);
		a.n_failed++;
		(void)snprintf(a.why, sizeof a.why, "%.250s",
			       reason_public(p->view->catalog,
					     task_connection(p->task_id), e,
					     (char[ERR_TEXT_MAX]){0}));
	} else {
		a = (struct migration_attempt){.n_succeeded =
						       a.n_succeeded + 1};
		p->first_done = p->n_done++ ? p->first_done : s;
	}
	log_event(LOG_INFO, "schema_step",
		  "connection=%s step=%s object=%s result=%s",
		  LOG_Q(p->target.target.connection->name), s->verb,
		  LOG_Q(s->object),
		  LOG_Q(a.code ? SCRUB(p->view->catalog, e) : "done"));
	map_put(p->attempts, (struct bytes){(const uint8_t *)&key, sizeof key},
		(struct bytes){(const uint8_t *)&a, sizeof a});
}

void migration_run_step(struct migration_pass *p, const struct diff_step *s)
{
	struct err e = {0};

	if (!migration_is_step_due(p, s) || !migration_may_go_on(p))
		return;
	e.code = writer_run(p->target.connector, &p->target.target, &s->change,
			    &e);
	migration_note_result(p, s, &e);
}

/* True: some step has succeeded. */
static bool run_early_steps(struct migration_pass *p)
{
	const size_t n_done = p->n_done;

	for (size_t i = 0; i < p->diff.n_steps; i++)
		if (p->diff.steps[i].is_early)
			migration_run_step(p, &p->diff.steps[i]);
	return p->n_done > n_done;
}

static struct bytes name_step(struct migration_pass *p,
			      const struct diff_step *s)
{
	return bytes_of_text(
		schema_text(&p->arena, "%s\n%s", s->object, text_of_step(s)));
}

bool migration_pass_intersect(struct migration_pass *p,
			      const struct migration_pass *earlier)
{
	struct diff_step *common =
		arena_zero(&p->arena, p->diff.n_steps, sizeof *common);
	struct map *known = map_new();
	struct bytes value = bytes_of_text("");
	size_t n = 0;

	for (size_t i = 0; i < earlier->diff.n_steps; i++)
		if (!earlier->diff.steps[i].is_early)
			map_put(known, name_step(p, &earlier->diff.steps[i]),
				value);
	for (size_t i = 0; i < p->diff.n_steps; i++)
		if (map_get(known, name_step(p, &p->diff.steps[i]), &value))
			common[n++] = p->diff.steps[i];
	map_free(known);
	if (n) {
		p->diff.steps = common;
		p->diff.n_steps = n;
	}
	return n > 0;
}

/* -- the comparison -------------------------------------------------------- */
/* No capture reports what becomes of a table after it has stopped, so a sync
 * that can rebuild it asks the catalog. */
static void confirm_drops(struct migration_pass *p)
{
	for (size_t i = 0; p->request.may_rebuild && i < p->request.x.n_tables;
	     i++) {
		struct table_pair *t = &p->tables[i];

		if (t->is_dropped &&
		    schema_find(schema_span(&p->source.model, t->source),
				OBJECT_TABLE, NULL))
			t->is_dropped = t->is_ready = false;
	}
}

static int compare_schemas(struct migration_pass *p)
{
	Synod__Command__Migration *r = &p->record;

	confirm_drops(p);
	for (int round = 0;; round++) {
		if (migration_pass_read(p, &p->target,
					(struct schema_query){0}))
			return p->e.code;
		diff_plan(&p->request, &p->arena, &p->diff);
		p->request.baseline = p->diff.baseline;
		r->resync_ids =
			arena_widen(&p->arena, r->resync_ids, r->n_resync_ids,
				    p->diff.resync.n + 1, sizeof(uint32_t));
		for (size_t i = 0; i < p->diff.resync.n; i++)
			r->resync_ids[r->n_resync_ids++] =
				p->diff.resync.ids[i];
		if (round == EARLY_ROUNDS_MAX || !run_early_steps(p))
			break;
	}
	migration_record_make(p);
	return 0;
}

/* 1: nothing has changed since the last pass. */
static int read_source(struct migration_pass *p)
{
	uint64_t tables = catalog_revision(p->view->catalog);

	if (p->request.mode == DIFF_COMPLETE &&
	    !diff_lacks_indexes(&p->request))
		return 1;
	for (size_t i = 0; i < p->request.x.n_tables; i++)
		tables = digest64_seed(
			&tables, sizeof tables,
			4 * (uint64_t)p->tables[i].is_waiting +
				2 * (uint64_t)p->tables[i].is_dropped +
				p->tables[i].is_ready);
	const int rc = migration_pass_read(
		p, &p->source,
		(struct schema_query){.version = tables == p->inputs.tables
							 ? p->inputs.version
							 : 0,
				      .stamp = p->inputs.stamp});

	if (rc == 0)
		p->inputs = (struct migration_inputs){
			.version = p->source.model.version, .tables = tables};
	if (rc >= 0)
		p->inputs.stamp = p->source.model.stamp;
	return rc;
}

void migration_pass_inspect(struct migration_pass *p)
{
	Synod__Command__Migration *stored = migration_pass_read_state(p);
	int rc = read_source(p);

	synod__command__migration__init(&p->record);
	p->record.task_id = p->task_id;
	p->record.notes =
		arena_zero(&p->arena, MIGRATION_NOTES_MAX, sizeof(void *));
	/* The notes of an earlier `schema` setting are cleared. */
	p->is_unchanged =
		rc == 1 && !(p->request.mode == DIFF_COMPLETE && stored &&
			     (stored->n_notes || stored->n_waiting) &&
			     !diff_lacks_indexes(&p->request));
	if (rc == 0)
		rc = compare_schemas(p);
	p->record.baseline = codec_lend(p->request.baseline);
	if (stored)
		migration_record_keep_triggered(p, stored);
	if (rc < 0 && rc != ERR_BUSY)
		migration_record_note(
			p, false,
			schema_text(
				&p->arena,
				"the schemas cannot be compared from the node that writes it: %s",
				p->e.text));
	p->is_record_new =
		!p->is_unchanged && rc != ERR_BUSY &&
		(!stored || !definition_same(&stored->base, &p->record.base));
	p->record.epoch = tasks_find(&p->view->tasks, p->task_id)->epoch;
	migration_record_free(stored);
}
