/* The verification state of a sync's tables, for the overview and the metrics.
 */
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/control/control.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/admin/overview/overview.h"
#include "node/define/define.h"
#include "proto/batching.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/lookup.h"

#define OBSTACLE(name) SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__##name
#define RESULT(name) SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__##name

struct reading {
	struct overview_builder *o;
	const Synod__Definition__Sync *sync;
	struct verification_settings settings;
	Synod__Admin__SyncVerification *out;
};

static Synod__Admin__TableVerification *add_entry(struct reading *r, char *name)
{
	Synod__Admin__TableVerification *v = overview_list(r->o, 0, sizeof *v);

	synod__admin__table_verification__init(v);
	v->table = name;
	r->out->tables[r->out->n_tables++] = v;
	return v;
}

static void fill_unread(struct overview_builder *o,
			const Synod__Definition__Table *t,
			connection_set left_out,
			Synod__Admin__TableVerification *v)
{
	v->unread = overview_list(o, t->n_sides, sizeof v->unread[0]);
	v->is_unread_write_only = true;
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Connection *c = catalog_connection(
			o->view->catalog, t->sides[i]->connection_id);

		if (!c || !(left_out & catalog_bit(c->id)))
			continue;
		const struct connector *k = connectors_find(c->type);

		v->unread[v->n_unread++] = c->name;
		v->is_unread_write_only &=
			k && k->traits.wants_events && !k->read.open;
	}
}

static void fill_result(const struct verification_table *t,
			Synod__Admin__TableVerification *v)
{
	if (t->problem.obstacle && t->problem.is_total)
		v->result = RESULT(FAILED);
	else if (t->result.begun_index)
		v->result = RESULT(COMPLETE);
	v->verified_us = t->result.begun_index ? t->result.updated_us : 0;
	v->n_rows = t->result.n_rows;
	v->n_missing = t->result.n_differing[VERIFICATION_MISSING];
	v->n_extra = t->result.n_differing[VERIFICATION_EXTRA];
	v->n_changed = t->result.n_differing[VERIFICATION_CHANGED];
	v->n_moving = t->result.n_moving;
	v->is_running = t->run.begun_index != 0;
	v->n_read = t->run.n_rows;
	v->n_estimate = t->run.n_estimate;
	v->is_requested = verification_is_requested(t);
	v->answered_index = t->answered_index;
	v->n_verified_total = t->n_rows_verified;
	v->n_repaired_total = t->n_rows_repaired;
}

static void fill_obstacle(const struct reading *r,
			  const Synod__Definition__Table *table,
			  const struct verification_problem *problem,
			  Synod__Admin__TableVerification *v)
{
	struct overview_builder *o = r->o;
	const char *pause = overview_pause(o, r->sync->id, table->id);
	const char *what = pause ? "table" : "sync";

	pause = pause ? pause : overview_pause(o, r->sync->id, 0);
	if (problem->obstacle && problem->obstacle != VERIFICATION_PAUSED)
		v->failure = arena_strdup(o->arena, problem->reason);
	if (o->admin->ground->members.level < LEVEL_RECONCILE) {
		v->obstacle = OBSTACLE(OLD_LEVEL);
		v->obstacle_text = command_text(
			"requires cluster feature version 4; "
			"use `sync compare` until all nodes are upgraded");
	} else if (pause) {
		v->obstacle = OBSTACLE(PAUSED);
		v->obstacle_text =
			overview_text(o, "the %s is paused%s%s", what,
				      pause[0] ? ": " : "", pause);
	} else if (r->settings.is_off) {
		v->obstacle = OBSTACLE(OFF);
		v->obstacle_text =
			command_text(sync_is_shadow(r->sync)
					     ? "the sync is in shadow mode"
					     : "the sync has `reconcile: off`");
	} else if (problem->is_total &&
		   problem->obstacle == VERIFICATION_UNREADABLE) {
		v->obstacle = OBSTACLE(WRITE_ONLY);
	} else if (overview_is_loading(o, table)) {
		v->obstacle = OBSTACLE(LOADING);
		v->obstacle_text = command_text("the table is being loaded");
	}
}

static void fill_hold(const struct reading *r, const struct kv *kv,
		      const Synod__Definition__Table *table,
		      Synod__Admin__TableVerification *v)
{
	const struct catalog_table *t =
		catalog_table(r->o->view->catalog, table->id);
	const enum repair_hold hold = t ? repair_hold(kv, t) : REPAIR_NOT_HELD;

	if (hold)
		v->failure = overview_text(
			r->o, "%s%snot repaired automatically: %s", v->failure,
			v->failure[0] ? "; " : "", repair_hold_text(hold));
}

/* An outdated result must not count as equal. A mere suspicion leaves it. */
static void note_outdated(const struct verification_table *t,
			  Synod__Admin__TableVerification *v)
{
	if (v->obstacle != OBSTACLE(CLEAR) || v->result != RESULT(COMPLETE) ||
	    t->stale_index <= t->answered_index || t->suspected_us)
		return;
	v->obstacle = OBSTACLE(LOADING);
	v->obstacle_text = command_text(
		"the last result is outdated, and a new verification is due");
}

/* The entries are in the order of the sync's tables. */
static void fill_lacks(const struct reading *r, const struct kv *kv,
		       uint32_t target_id)
{
	Synod__Command__Migration *m =
		migration_read(kv, task_apply_id(r->sync->id, target_id));

	for (size_t i = 0; m && i < m->n_lacks; i++)
		for (size_t j = 0; j < r->sync->n_tables; j++)
			if (r->sync->tables[j]->id == m->lacks[i]->table_id)
				r->out->tables[j]->lacking = overview_text(
					r->o, "%s lacks %s",
					catalog_name(r->o->view->catalog,
						     target_id, ""),
					m->lacks[i]->object);
	migration_record_free(m);
}

/* A scheduled run waits for the window. */
static int64_t find_start_us(const struct reading *r,
			     const struct verification_table *t, int64_t due_us)
{
	const Synod__Definition__Batching *window = &r->settings.window;

	return verification_is_requested(t) || batching_is_open(window, due_us)
		       ? due_us
		       : batching_next_us(window, due_us);
}

/* A run that the end of the window has interrupted is due as well. */
static void note_window(const struct reading *r, int64_t now_us,
			Synod__Admin__TableVerification *v)
{
	if (v->obstacle == OBSTACLE(CLEAR) && !v->is_requested &&
	    !batching_is_open(&r->settings.window, now_us))
		v->obstacle_text = overview_text(
			r->o, "waiting for reconcile.window, %s UTC",
			r->out->window);
}

static void read_verifications(const struct kv *kv, void *ctx)
{
	struct reading *r = ctx;
	const int64_t now_us = clock_wall_us(&r->o->admin->ground->clock);
	struct control_summary summary;

	control_summary(kv, &summary);
	r->out->state_index = summary.applied_index;
	for (size_t i = 0; i < r->sync->n_tables; i++) {
		const Synod__Definition__Table *table = r->sync->tables[i];
		Synod__Admin__TableVerification *v = add_entry(r, table->name);
		struct verification_table t;

		if (flag_is_table_off(table)) {
			v->obstacle = OBSTACLE(LOCAL);
			v->obstacle_text = command_text(
				"its flag is off, so the old job writes it");
			continue;
		}
		verification_table_read(kv, table->id, &t);
		fill_result(&t, v);
		if (r->sync->is_replica_mode)
			v->violation = arena_strdup(r->o->arena, t.violation);
		fill_obstacle(r, table, &t.problem, v);
		fill_hold(r, kv, table, v);
		note_outdated(&t, v);
		if (t.problem.obstacle && !t.problem.is_total)
			fill_unread(r->o, table, t.problem.left_out, v);
		const int64_t due_us = verification_due_us(&t, &r->settings);

		if (v->obstacle == OBSTACLE(CLEAR) && !v->is_running &&
		    due_us != INT64_MAX)
			v->next_us = find_start_us(
				r, &t, due_us > now_us ? due_us : now_us);
		if (due_us <= now_us)
			note_window(r, now_us, v);
	}
	for (size_t i = 0;
	     r->sync->mirrored_id && i < r->sync->n_connection_ids; i++)
		fill_lacks(r, kv, r->sync->connection_ids[i]);
}

static void add_not_synced(struct reading *r,
			   const Synod__Definition__LeftOut *l)
{
	if (lookup_table_named(r->sync, l->table))
		return;
	Synod__Admin__TableVerification *v = add_entry(r, l->table);

	v->obstacle =
		define_is_local_table(l) ? OBSTACLE(LOCAL) : OBSTACLE(LEFT_OUT);
	v->obstacle_text = overview_text(r->o, "excluded: %s", l->why);
}

Synod__Admin__SyncVerification *
overview_verification(struct overview_builder *o,
		      const Synod__Definition__Sync *sync)
{
	struct reading r = {o, sync, verification_settings_of(sync),
			    overview_list(o, 0, sizeof *r.out)};
	char window[BATCHING_WINDOW_TEXT];

	synod__admin__sync_verification__init(r.out);
	r.out->every_us =
		r.settings.is_off ? 0 : r.settings.every_s * UINT64_C(1000000);
	r.out->repair =
		command_text(r.settings.is_repair_refused     ? "never"
			     : r.settings.is_repair_automatic ? "auto"
							      : "propose");
	r.out->share_percent = r.settings.share_percent;
	r.out->is_adaptive = r.settings.is_adaptive;
	r.out->window = overview_text(
		o, "%s", batching_window_text(&r.settings.window, window));
	r.out->tables = overview_list(o, sync->n_tables + sync->n_left_out,
				      sizeof r.out->tables[0]);
	state_read(o->admin->ground->state, read_verifications, &r);
	for (size_t i = 0; i < sync->n_left_out; i++)
		add_not_synced(&r, sync->left_out[i]);
	return r.out;
}
