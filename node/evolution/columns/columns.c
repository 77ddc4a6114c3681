/* Runs the steps that follow a table's columns (see columns.h). */
#include "node/evolution/columns/columns.h"

#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/security/scrub.h"
#include "connectors/common/table/reshape.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "proto/level.h"
#include "proto/lookup.h"

bool reshaping_has_rule(const Synod__Definition__Table *t,
			const Synod__Definition__Field *f)
{
	return f->policy || f->authority_id || f->off_percent || t->n_quality;
}

/* -- one side -------------------------------------------------------------- */
bool reshaping_is_linked(const struct capture_shape *shape, const char *name)
{
	for (size_t i = 0; i < shape->schema.n; i++)
		if (shape->links[i].identity == SHAPE_KNOWN &&
		    strcmp(shape->links[i].known_as, name) == 0)
			return true;
	return !name[0];
}

/*
 * `heir` may be the column `name` after a rename. It inherits the names under
 * which that one was excluded or masked, so that it cannot leak whatever is
 * decided.
 */
static void inherit_guards(struct reshaping *r, size_t side, const char *name,
			   Synod__Definition__Column *heir)
{
	const Synod__Definition__Side *was = r->v->was->sides[side];

	if (reshaping_is_guarded(r, side, name))
		reshape_add_former(heir, name, r->arena);
	for (size_t i = 0; i < was->n_altered; i++) {
		const Synod__Definition__Column *old = was->altered[i];

		if (strcmp(old->name, name) != 0)
			continue;
		if (old->state == COLUMN_STATE(REJECTED))
			heir->state = old->state;
		for (size_t j = 0; j < old->n_formers; j++)
			if (reshaping_is_guarded(r, side, old->formers[j]))
				reshape_add_former(heir, old->formers[j],
						   r->arena);
	}
}

/* Would a mirror repeat this side's drop of a column without approval? The
 * other sides may have values in it that only they hold. */
static bool may_drop_writes(const struct reshaping *r, size_t side)
{
	const Synod__Definition__Sync *sync = r->v->sync;

	return r->v->env->level >= LEVEL_DEPLOYS && sync->is_two_way &&
	       sync->allows_drops &&
	       sync->mirrored_id == r->t->sides[side]->connection_id;
}

/* Treating a rename as a drop and an addition only costs a backfill, unless a
 * rule belonged to the column, a target cannot be backfilled, or the drop would
 * lose another side's writes. */
static void doubt_column(struct reshaping *r, size_t side,
			 const struct capture_shape *shape,
			 Synod__Definition__Column *record)
{
	const Synod__Definition__Table *t = r->v->was;
	const Synod__Definition__Side *was = t->sides[side];
	bool matters = false;

	for (size_t i = 0; i < was->n_ignored; i++)
		if (!reshaping_is_linked(shape, was->ignored[i]))
			inherit_guards(r, side, was->ignored[i], record);
	for (size_t i = 0; i < was->n_columns; i++) {
		const Synod__Definition__Field *f = t->fields[i];

		if (reshaping_is_linked(shape, was->columns[i]))
			continue;
		inherit_guards(r, side, was->columns[i], record);
		matters |= reshaping_has_rule(t, f) || lookup_rowless(t) ||
			   may_drop_writes(r, side);
	}
	if (!matters && record->n_formers == 0)
		return;
	record->pending = COLUMN_PENDING(ADD_OR_RENAME);
	r->v->out->needs_hold = true;
}

/* A synced column that takes the name of an excluded or masked one must not
 * continue in clear text. It is paired again under that name. */
static void guard_renamed(struct reshaping *r, size_t side, size_t field)
{
	Synod__Definition__Side *s = r->t->sides[side];
	const Synod__Definition__Side *was = r->v->was->sides[side];
	const struct connector_column *c =
		evolve_column(&r->v->sides[side], field);
	const Synod__Definition__Column *record = lookup_altered(s, field);

	if (!c || !record || strcmp(was->columns[field], c->name) == 0 ||
	    !reshaping_is_guarded(r, side, c->name) ||
	    reshape_was_called(lookup_altered(was, field), c->name) ||
	    reshape_is_needed(r->t, s, field))
		return;
	for (size_t i = 0; i < record->n_formers; i++)
		if (reshaping_is_guarded(r, side, record->formers[i]))
			return;
	reshape_rename(s, field, was->columns[field], r->arena);
	reshape_drop(s, field, r->arena);
	lookup_altered(s, field)->n_formers = 0;
	reshape_ignore(s, c->name, r->arena);
	reshape_record_type(reshape_record_ignored(s, c->name, r->arena), c);
}

/*
 * The file's entry for this name belongs to a renamed column, so the column
 * that has taken the name stays out until the file is updated.
 */
static void report_reused_names(struct reshaping *r, size_t side)
{
	const Synod__Definition__Side *s = r->t->sides[side];

	for (size_t i = 0; i < s->n_altered; i++) {
		Synod__Definition__Column *c = s->altered[i];

		if (reshaping_former_owner(s, c) &&
		    reshaping_is_guarded(r, side, c->name) &&
		    !lookup_is_ignored(r->v->was->sides[side], c->name))
			c->pending = COLUMN_PENDING(ADD);
	}
}

static int follow_side(struct reshaping *r, size_t side,
		       const struct capture_shape *shape, struct err *e)
{
	Synod__Definition__Side *s = r->t->sides[side];
	struct reshaping_pending pending;

	rekey_begin(r, side, shape);
	if (s->is_source && reshaping_drop_filters(r, side, shape, e))
		return e->code;
	int rc = reshape_follow(r->t, s, shape, r->arena, e);

	r->shapes[side] =
		rc ? NULL : arena_copy(r->arena, shape, sizeof *shape);
	if (rc == 0)
		reshaping_keep_withdrawn(r, side);
	if (rc || !s->is_source)
		return rc;
	for (size_t i = 0; i < shape->schema.n; i++) {
		Synod__Definition__Column *record =
			reshape_find_ignored(s, shape->schema.columns[i].name);

		if (!record || shape->links[i].identity == SHAPE_KNOWN)
			continue;
		if (shape->links[i].identity == SHAPE_UNKNOWN)
			doubt_column(r, side, shape, record);
		if (reshaping_needs_approval(r))
			record->pending = COLUMN_PENDING(ADD);
	}
	for (size_t i = 0; i < r->v->was->n_fields; i++)
		guard_renamed(r, side, i);
	report_reused_names(r, side);
	rc = reshaping_follow_types(r, side, shape, e);
	r->v->out->needs_hold |=
		reshaping_needs_approval(r) &&
		reshaping_find_pending(r->t, r->v->was, &pending);
	return rc;
}

static int follow_report(struct reshaping *r, size_t side, struct err *e)
{
	struct capture_shape shape = *r->v->ask->shape;

	shape.schema = r->v->sides[side].schema;
	reshaping_link_repeated(r, side, &shape);
	const size_t assumed = reshaping_assume_rename(r, side, &shape);
	const int rc = follow_side(r, side, &shape, e);

	if (rc == 0 && assumed != SIZE_MAX) {
		Synod__Definition__Column *record =
			reshape_record(r->t->sides[side], assumed, r->arena);

		record->pending = COLUMN_PENDING(ADD_OR_RENAME);
		record->has_uncaptured = false;
		r->v->out->needs_hold = true;
	}
	return rc;
}

static bool is_blind(const struct reshaping *r, size_t side)
{
	return r->v->ask->blind & catalog_bit(r->t->sides[side]->connection_id);
}

/*
 * Follows the reported shape, and then the catalogs of the other sides. The
 * catalog of a source that captures the table is never used, because it may be
 * ahead of the stream. A problem on another side must not fail a report.
 */
static int follow_sides(struct reshaping *r, struct err *e)
{
	const struct evolve_request *ask = r->v->ask;

	for (size_t i = 0; ask->shape && i < r->t->n_sides; i++)
		if (r->t->sides[i]->connection_id == ask->shape_at &&
		    follow_report(r, i, e))
			return e->code;
	if (reshaping_migrate(r, e))
		return e->code;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (s->is_source && (ask->shape || !is_blind(r, i)))
			continue;
		const Synod__Definition__Side *before =
			reshape_copy(r->t, r->arena)->sides[i];
		const struct capture_shape *shape = reshaping_live_shape(r, i);
		struct err why = {0};

		if (shape && follow_side(r, i, shape, &why) == 0)
			continue;
		if (shape && s->is_source)
			return err_copy(e, &why);
		if (shape)
			*s = *before;
		r->v->sides[i].is_down = true;
		r->v->sides[i].schema.n = 0;
	}
	return 0;
}

/* Events describe the columns as the source declares them. */
static void redeclare_side(struct reshaping *r, size_t side)
{
	const struct evolve_side *s = &r->v->sides[side];

	if (s->was->connection_id != r->v->ask->shape_at && !is_blind(r, side))
		return;
	for (size_t i = 0; i < s->was->n_declared; i++) {
		const struct connector_column *c = evolve_column(s, i);
		Synod__Definition__Declared *d = s->was->declared[i];

		if (!c)
			continue;
		d->native = lend(declared_type(c));
		d->is_nullable = s->was->origin && c->is_nullable;
		if (!s->was->origin)
			continue;
		d->preset = lend(c->preset);
		d->place = (uint32_t)(c - s->schema.columns);
	}
}

/* -- running the steps ----------------------------------------------------- */
static int decide_columns(struct reshaping *r, struct err *e)
{
	const enum evolve_goal goal = r->v->ask->goal;

	for (size_t i = 0; i < r->t->n_fields; i++)
		reshaping_confirm_type(r, i);
	reshaping_list_pending(r);
	if (goal == EVOLVE_REJECT && reshaping_reject_added(r, e))
		return e->code;
	reshaping_derive(r);
	reshape_settle_fields(r->t, r->arena);
	reshaping_note_withdrawn(r);
	reshaping_pair(r);
	for (size_t i = 0; goal == EVOLVE_APPROVE && i < r->t->n_fields; i++) {
		if (reshaping_find_unfit(r, i) != SIZE_MAX)
			return 1;
		reshaping_approve_field(r, i);
	}
	if (goal == EVOLVE_APPROVE) {
		r->obstacle.code = 0;
		reshaping_pair(r);
	}
	reshaping_derive(r);
	if (reshaping_alter(r, e))
		return e->code;
	if (goal == EVOLVE_APPROVE)
		reshaping_clear_pending(r->t);
	reshape_settle(r->t, r->arena);
	reshaping_take_rules(r);
	for (size_t i = 0; i < r->t->n_sides; i++)
		redeclare_side(r, i);
	if (!altered_can_backfill(r->v->env, r->t))
		altered_compare_instead(r->v->was, r->t, r->v->sync);
	return 0;
}

int reshaping_run(struct evolve *v, struct err *e)
{
	CHECK(v->env->level >= LEVEL_COMPLETE_LOG);
	CHECK(!v->ask->is_halted);
	struct arena *arena = &v->out->arena;
	struct reshaping r = {
		.v = v,
		.arena = arena,
		.t = reshape_copy(v->was, arena),
		.shapes = arena_zero(arena, v->was->n_sides, sizeof(void *))};

	/*
	 * Without the definition file, new columns remain pending, but all
	 * other changes are followed.
	 */
	(void)evolve_find_text(v, &r.obstacle);
	int rc = reshaping_inspect(&r, e);

	if (rc == 0)
		rc = follow_sides(&r, e);
	if (rc == 0)
		rc = decide_columns(&r, e);
	if (rc)
		return rc;
	if (r.refusal.code && r.refusal.code != ERR_BUSY)
		log_event(LOG_WARN, "schema_not_evolved",
			  "table=%u name=%s why=%s next=\"Synod retries; "
			  "to see the statement: synodctl schema show %u\"",
			  v->was->id, LOG_Q(v->was->name),
			  LOG_Q(SCRUB(NULL, &r.refusal)), v->was->id);
	reshaping_write_message(&r);
	rc = rekey_finish(&r, e);
	if (rc)
		return rc;
	if (v->ask->is_look || definition_same(&v->was->base, &r.t->base))
		return 0;
	for (size_t i = 0; i < r.t->n_sides; i++)
		reshaping_record_ids(&r, i);
	rc = evolve_make_definition(v, r.t, e);
	const Synod__Definition__Definition *d = v->out->definition;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++)
			reshaping_follow_references(&r, d->syncs[i]->tables[j]);
	return rc;
}
