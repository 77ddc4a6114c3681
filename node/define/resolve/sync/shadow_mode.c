/* Resolves `mode: shadow`: which targets support it, and how a table catches up
 * when the sync goes live. */
#include "cluster/core/delivery/write_gate.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/export.h"
#include "connectors/interface/features.h"
#include "node/define/resolve/internal.h"
#include "proto/lookup.h"
#include "proto/resend.h"

static const char *setting_of(enum feature f)
{
	return f == FEATURE_FLAGS ? "flags" : "mode: shadow";
}

bool mode_check_targets(struct compile *c, const struct define_sync *s,
			enum feature f)
{
	for (size_t i = !s->is_two_way; i < s->n_members; i++) {
		const struct compile_connection *k =
			compile_connection(c, s->members[i].text);

		if (!k || !k->connector)
			continue;
		const char *why = feature_obstacle(k->connector, f);

		if (why) {
			config_problem_add(
				c->problems, s->members[i].node->place,
				PROBLEM_CONFLICT,
				"'%.64s' is of type %s, which does not support '%s' because %s",
				k->definition->name, k->connector->type,
				setting_of(f), why);
			config_problem_note(c->problems,
					    "move it to a sync of its own");
			return false;
		}
		if (c->env->level < feature_cut_over_level(k->connector, f)) {
			config_problem_add(
				c->problems,
				(f == FEATURE_FLAGS ? s->flags_key
						    : s->mode_key)
					->place,
				PROBLEM_CONFLICT,
				"'%s' requires all nodes to be upgraded; "
				"finish the upgrade first (synodctl node list -o wide)",
				setting_of(f));
			return false;
		}
	}
	return true;
}

bool mode_is_still_writing(const struct define_env *env,
			   const Synod__Definition__Sync *was)
{
	for (size_t i = 0; i < env->n_draining; i++)
		if (env->draining_ids[i] == was->id)
			return true;
	return !sync_is_shadow(was);
}

void resolve_shadow_mode(struct compile *c, const struct define_sync *s,
			 Synod__Definition__Sync *out)
{
	if (!define_is_shadow(s) || c->text->is_diff)
		return;
	const Synod__Definition__Sync *old =
		lookup_sync_named(c->env->current, s->name);

	(void)mode_check_targets(c, s,
				 s->is_two_way ? FEATURE_BIDIRECTIONAL_SHADOW
					       : FEATURE_SHADOW);
	/* A change in flight could overwrite a newer one unnoticed. */
	if (s->is_two_way && old && mode_is_still_writing(c->env, old))
		define_report_conflict(
			c->problems, s->mode_key,
			"a bidirectional sync can only start in shadow mode",
			"to go back, stop the applications' writes, wait until the sync has no lag, "
			"and remove it; "
			"then apply this file");
	if (!out->gate) {
		out->gate = arena_alloc(c->arena, sizeof *out->gate);
		synod__definition__write_gate__init(out->gate);
	}
	out->gate->is_shadow = true;
}

static void check_target_tables(struct compile *c, const struct sync_work *w,
				const Synod__Definition__Table *t)
{
	const enum feature f =
		sync_is_shadow(w->out) ? FEATURE_SHADOW : FEATURE_FLAGS;

	for (size_t i = !w->text->is_two_way; i < t->n_sides; i++) {
		const struct compile_connection *k =
			compile_connection(c, w->text->members[i].text);
		const char *why = feature_cut_over_obstacle(
			k->connector, k->definition, t->sides[i]);

		if (why)
			config_problem_add(
				c->problems, w->text->members[i].node->place,
				PROBLEM_CONFLICT,
				"table '%.64s' of '%.64s' does not support '%s' because %s",
				t->sides[i]->table, k->definition->name,
				setting_of(f), why);
	}
}

/* Such a target adopts a row when it is sent, and a comparison does not send
 * equal rows. Later comparisons and truncations would overlook them. */
static bool has_adopting_target(struct compile *c, const struct define_sync *s)
{
	for (size_t i = 1; i < s->n_members; i++)
		if (compile_connection(c, s->members[i].text)
			    ->connector->read.include_foreign)
			return true;
	return false;
}

void mode_catch_up(struct compile *c, const struct sync_work *w,
		   Synod__Definition__Table *t)
{
	const struct compile_connection *k =
		compile_connection(c, w->text->members[0].text);
	const Synod__Definition__Table *was =
		w->old ? lookup_table(w->old, t->id) : NULL;

	if (sync_is_shadow(w->out) || flag_has_any(t))
		check_target_tables(c, w, t);
	if (!was || !k || !k->connector || sync_is_shadow(w->out) ||
	    w->out->initial->is_off ||
	    !(sync_is_shadow(w->old) || flag_gains(was, t)))
		return;
	if (!k->connector->traits.gives_what_fits) {
		if (has_adopting_target(c, w->text) && !flag_is_table_off(t))
			resend_request_reload(t->sides[0], c->env->level);
		return;
	}
	const struct connector_exports *x = k->connector->capture.exports;

	if (x && x->is_on(k->definition))
		resend_request_reload(t->sides[0], c->env->level);
	else
		line_warn(
			c->plan, of_sync(w->text->name), t->name,
			"its source cannot be compared, "
			"so rows that were not written until now are not caught up; "
			"send them again if the old job has not copied them");
}
