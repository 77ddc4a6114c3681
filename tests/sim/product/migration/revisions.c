/* The definition of a migration world. The real compiler makes the first
 * revision and all later ones, and the real schema controller decides when.
 * Only the daemon's queue and its workers are a model. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/definitions/definition.h"
#include "node/define/parse/parse.h"
#include "node/evolution/evolution.h"
#include "proto/level.h"
#include "tests/sim/product/migration/client.h"

static const char *const names[] = {"", "one", "two", "three", "broker"};

static bool is_connected(const struct migration *m, uint32_t id)
{
	return id == MIGRATION_BROKER ? migration_has(m, WITH_EVENTS)
				      : id <= m->n_sites;
}

/* A sync of the first site with the connections from `first` to `last`.
 * Verification is off, so that it cannot repair what replication gets wrong. */
static void print_sync(const struct migration *m, uint32_t first, uint32_t last,
		       FILE *out)
{
	fprintf(out, "  sync%u:\n    %s%s", first,
		m->is_two_way ? "between: [one, " : "from: one\n    to: [",
		names[first]);
	for (uint32_t id = first + 1; id <= last; id++)
		if (is_connected(m, id))
			fprintf(out, ", %s", names[id]);
	fputs("]\n    reconcile: off\n", out);
	if (migration_has(m, WITH_JOINS))
		fputs("    tables: [\"*\"]\n", out);
	else
		fprintf(out, "    tables: [%s, %s]\n", site_table_name(0),
			site_table_name(1));
	if (migration_has(m, WITH_MIRROR))
		fputs("    schema: mirror\n    schema_from: one\n    "
		      "schema_drops: allow\n",
		      out);
	else if (migration_has(m, WITH_EVOLVE))
		fputs("    schema: evolve\n", out);
	if (!m->is_two_way)
		return;
	fputs("    conflicts:\n"
	      "      fields: {counter: {merge: add-deltas}}\n",
	      out);
	if (m->deletes_win)
		fputs("      delete_vs_update: delete-wins\n", out);
}

static struct define_text *read_definition(const struct migration *m,
					   struct config_problems *problems)
{
	uint32_t last = 0;
	char *text;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	fputs("synod: 1\nconnections:\n", out);
	for (uint32_t id = 1; id <= MIGRATION_BROKER; id++) {
		fprintf(out, "  %s: {host: site%u, type: %s}\n", names[id], id,
			id == MIGRATION_BROKER          ? CLIENT_BROKER
			: migration_has(m, WITH_JOINS)  ? CLIENT_LISTING
			: migration_has(m, WITH_MIRROR) ? CLIENT_MIRROR
							: CLIENT_SQL);
		last = is_connected(m, id) ? id : last;
	}
	fputs("syncs:\n", out);
	print_sync(m, 2, last - (m->n_syncs - 1), out);
	if (m->n_syncs == 2)
		print_sync(m, last, last, out);
	fclose(out);
	struct define_text *d = define_read(bytes_of_text(text), "sim.yaml",
					    client_connector_at, problems);

	free(text);
	return d;
}

static struct define_env make_env(struct world *w,
				  const struct catalog *catalog)
{
	struct runner *planner = &w->migration->planner;

	planner->w = w;
	planner->secrets.ctx = planner;
	return (struct define_env){
		.connector = client_connector_at,
		.secrets = &planner->secrets,
		.cluster = "00000000000000000000000000000001",
		.current = catalog ? catalog_definition(catalog) : NULL,
		.level = LEVEL_NOW};
}

void revisions_declare(struct world *w)
{
	struct migration *m = w->migration;
	const struct define_env env = make_env(w, NULL);
	struct config_problems problems;
	struct define_plan plan = {0};
	struct err e = {0};

	config_problems_init(&problems);
	m->text = read_definition(m, &problems);
	if (!m->text || define_plan(m->text, &env, &plan, &problems, &e) ||
	    problems.n || plan.n_failed)
		world_bad(w, "the plan fails: %s",
			  problems.n ? problems.items[0].text : e.text);
	else
		log_revision(w, 0, plan.definition);
	for (size_t i = 0; i < plan.n_changes; i++)
		world_trace(w, "plan: %c %s %s", plan.changes[i].mark,
			    plan.changes[i].what, plan.changes[i].text);
	define_plan_clear(&plan);
	config_problems_clear(&problems);
}

/* -- following the sites --------------------------------------------------- */
struct table_check {
	const struct member *node;
	uint32_t table_id;
};

/* Stands for revision_is_current(), which needs a round trip to the leader. */
static bool is_table_current(const void *ctx)
{
	const struct table_check *c = ctx;
	struct world *w = c->node->w;
	const struct catalog_table *active =
		w->leader ? catalog_current(world_leader(w)->control.catalog,
					    c->table_id)
			  : NULL;

	return active &&
	       definition_same(
		       &active->table->base,
		       &catalog_table(c->node->control.catalog, c->table_id)
				->table->base);
}

/* The outcome of a proposal is not awaited. If it is committed, the controller
 * sees new facts, and otherwise it has to try again. */
static enum schema_result judge_evolution(const struct evolution *v)
{
	if (v->definition)
		return RESULT_RETRY;
	return v->n_lines || v->n_ddl || v->is_another || v->is_partial
		       ? RESULT_UNCHANGED
		       : RESULT_FITS;
}

static enum schema_result run_request(const struct member *node,
				      struct evolve_request ask, struct err *e)
{
	struct world *w = node->w;
	const struct define_env env = make_env(w, node->control.catalog);
	struct evolution out;

	ask.is_current = is_table_current;
	ask.ctx = &(struct table_check){node, ask.table_id};
	ask.revision = catalog_revision(node->control.catalog);
	const int rc =
		evolution_update_table(w->migration->text, &env, &ask, &out, e);
	const enum schema_result result =
		rc ? RESULT_FAILED : judge_evolution(&out);

	if (rc == 0 && out.needs_hold)
		world_bad(w, "stall: an operator has to decide: %s",
			  out.message);
	if (rc == 0 && out.definition) {
		world_trace(w, "node %llu revises %s",
			    (unsigned long long)node->id, out.message);
		log_revision(w, ask.revision, out.definition);
		w->counts.table_versions++;
	}
	evolution_clear(&out);
	return result;
}

static struct schema_facts make_facts(const struct member *node)
{
	return (struct schema_facts){.catalog = node->control.catalog,
				     .tasks = &node->control.tasks,
				     .level = LEVEL_NOW,
				     .now_us = node->w->now_us,
				     .wall_us = world_wall(node->w),
				     .connector = client_connector_at};
}

struct schema_decision revisions_decide(const struct member *node,
					struct schema_subject *s)
{
	const struct schema_facts f = make_facts(node);
	const struct schema_decision d = schema_decide(&f, s);

	schema_note_decision(s, &d, f.now_us);
	return d;
}

bool revisions_is_due(const struct world *w, const struct schema_decision *d)
{
	return d->action != ACTION_NONE && d->due_us <= w->now_us;
}

void revisions_note(const struct world *w, struct schema_subject *s,
		    enum schema_action action, enum schema_result result)
{
	schema_note_attempt(s, (struct schema_attempt){action, result,
						       w->now_us, w->now_us});
}

/* -- reports --------------------------------------------------------------- */
static struct pending_report *find_report(const struct runner *r,
					  const struct capture_shape *shape)
{
	struct pending_report *report = &r->w->migration->reports[r->spec.id];
	const uint64_t facts[] = {shape->table_id, shape->digest, r->m->id,
				  catalog_revision(r->m->control.catalog)};
	const uint64_t digest = digest64(facts, sizeof facts);

	if (report->digest != digest)
		report->subject =
			(struct schema_subject){.kind = SUBJECT_REPORT,
						.id = shape->table_id,
						.is_awaited = true,
						.has_shape = true};
	report->digest = digest;
	return report;
}

int revisions_reshape(void *ctx, const struct capture_shape *shape,
		      struct err *e)
{
	const struct runner *r = ctx;
	struct world *w = r->w;
	struct pending_report *report = find_report(r, shape);

	if (w->now_us < report->worker_free_us ||
	    r->revision_at != r->m->revision_at ||
	    r->m->cut_until_us > w->now_us)
		return 0;
	/* The daemon stops a capture that has lost its lease. */
	if (migration_has(w->migration, WITH_MIRROR) && w->leader &&
	    !tasks_is_owner(&world_leader(w)->control.tasks, r->spec.id,
			    r->spec.epoch))
		return 0;
	const struct schema_decision d =
		revisions_decide(r->m, &report->subject);
	const bool is_offline = d.action == ACTION_RECORD_REPORT;

	if (!revisions_is_due(w, &d))
		return 0;
	/* A database does not answer, so the attempt never ends. */
	if (!is_offline && world_chance(w, 0.1)) {
		report->subject.running = 1U << d.action;
		return 0;
	}
	report->worker_free_us = w->now_us + rng_range(&w->rng, 10, 100) * 1000;
	const enum schema_result result =
		run_request(r->m,
			    (struct evolve_request){.table_id = shape->table_id,
						    .goal = EVOLVE_PROPAGATE,
						    .shape = shape,
						    .shape_at = r->spec.id,
						    .is_offline = is_offline},
			    e);

	revisions_note(w, &report->subject, d.action, RESULT_RETRY);
	return result == RESULT_FAILED ? e->code : 0;
}

/* -- tables ---------------------------------------------------------------- */
/* Returns the subject whose action comes first, or NULL if none is due. */
static struct schema_subject *choose_table(struct world *w,
					   struct schema_decision *out)
{
	struct migration *m = w->migration;
	const struct member *leader = world_leader(w);
	struct schema_subject *first = NULL;

	for (uint32_t id = 1; id <= m->n_syncs * SITE_TABLES; id++) {
		struct schema_subject *s = &m->subjects[id];

		if (m->subjects_owner != leader)
			*s = (struct schema_subject){.kind = SUBJECT_TABLE,
						     .id = id};
		const struct schema_decision d = revisions_decide(leader, s);

		if (revisions_is_due(w, &d) &&
		    (!first || schema_goes_first(&d, out))) {
			first = s;
			*out = d;
		}
	}
	m->subjects_owner = leader;
	return first;
}

static enum schema_result run_action(struct world *w, uint32_t table_id,
				     enum schema_action action)
{
	const struct member *leader = world_leader(w);
	const uint32_t sync_id =
		catalog_table(leader->control.catalog, table_id)->sync->id;
	const struct tasks_pause *pause =
		tasks_pause_of(&leader->control.tasks, sync_id, table_id);
	struct err e = {0};

	if (action == ACTION_RESUME) {
		people_pause(w, sync_id, table_id, false);
		return RESULT_CHANGED;
	}
	CHECK(action == ACTION_FOLLOW_SIDES);
	const enum schema_result result = run_request(
		leader,
		(struct evolve_request){.table_id = table_id,
					.goal = EVOLVE_FOLLOW,
					.blind = pause ? pause->blind : 0},
		&e);

	if (result == RESULT_FAILED)
		world_trace(w, "table ID %u: %s", table_id, e.text);
	return result;
}

/* A proposed revision ends the turn, because it outdates all other results. */
void revisions_follow(struct world *w)
{
	enum schema_result result = RESULT_NONE;

	if (!w->leader || !world_leader(w)->control.catalog)
		return;
	while (result != RESULT_RETRY) {
		struct schema_decision d = {0};
		struct schema_subject *s = choose_table(w, &d);

		if (!s)
			return;
		world_trace(w, "table ID %u is %s", s->id,
			    schema_state_name(d.state));
		result = run_action(w, s->id, d.action);
		revisions_note(w, s, d.action, result);
	}
}

/* -- the sync -------------------------------------------------------------- */
static enum schema_result update_tables(const struct member *leader)
{
	struct world *w = leader->w;
	const struct schema_facts f = make_facts(leader);
	const struct define_env env = make_env(w, f.catalog);
	const Synod__Definition__Sync *sync = catalog_sync(f.catalog, 1);
	const struct evolve_request ask = schema_request_tables(&f, sync);
	struct evolution out;
	struct err e = {0};
	const int rc =
		evolution_add_tables(w->migration->text, &env, &ask, &out, &e);
	const enum schema_result result = rc ? RESULT_FAILED
					  : out.definition || out.is_unfinished
						  ? RESULT_RETRY
						  : RESULT_CHANGED;

	world_trace(w, "the leader updates the tables: %s",
		    rc ? e.text : out.message);
	if (rc == 0 && out.definition) {
		if (sync->n_tables == w->migration->n_listed)
			world_bad(w, "restless: no table is new, but %s",
				  out.message);
		log_revision(w, catalog_revision(f.catalog), out.definition);
		w->counts.tables_joined += out.n_joined;
	}
	evolution_clear(&out);
	return result;
}

void revisions_join(struct world *w)
{
	struct migration *m = w->migration;
	const struct member *leader = world_leader(w);

	if (!w->leader || !leader->control.catalog)
		return;
	if (m->sync_owner != leader)
		m->sync =
			(struct schema_subject){.kind = SUBJECT_SYNC, .id = 1};
	m->sync_owner = leader;
	const struct schema_decision d = revisions_decide(leader, &m->sync);

	if (!revisions_is_due(w, &d))
		return;
	CHECK(d.action == ACTION_UPDATE_TABLES);
	m->n_sync_updates++;
	revisions_note(w, &m->sync, d.action, update_tables(leader));
}
