#include "node/define/reshape.h"

#include <string.h>

#include "cluster/core/definition.h"
#include "connectors/mapping.h"
#include "node/define/altered.h"
#include "node/define/lend.h"
#include "node/define/rekey.h"
#include "proto/lookup.h"

static bool needs_approval(const struct reshaping *r)
{
	return r->v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE;
}

static bool has_rule(const Synod__Definition__Table *t,
		     const Synod__Definition__Field *f)
{
	return f->policy || f->authority_id || f->off_percent || t->n_quality;
}

/* -- another type ---------------------------------------------------------- */
static bool is_translated(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_references; j++)
			if (t->sides[i]->references[j]->field == field)
				return true;
	return false;
}

static char *native_of_field(const struct connector_column *c)
{
	return lend(c->type == VALUE_NATIVE || c->type == VALUE_ENUM ? c->native
								     : "");
}

/* The other sources keep capturing their old type. */
static void cast_others(struct reshaping *r, size_t side, size_t field,
			const struct connector_column *c)
{
	Synod__Definition__Field *f = r->t->fields[field];

	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];
		const Synod__Definition__Mapping *m = reshape_mapping(s, field);
		Synod__Definition__Mapping cast;

		synod__definition__mapping__init(&cast);
		if (!s->is_source || r->is_derived[i] ||
		    !s->columns[field][0] || (m && !m->is_cast))
			continue;
		cast.type = m ? m->type : f->type;
		cast.native = m ? m->native : f->native;
		cast.is_cast = i != side &&
			       (cast.type != (uint32_t)c->type ||
				strcmp(cast.native, native_of_field(c)) != 0);
		reshape_set_mapping(s, field, cast.is_cast ? &cast : NULL,
				    r->arena);
	}
	f->type = c->type;
	f->native = native_of_field(c);
	connection_set_pad(f, 0);
}

/* Values in the log keep their type, so the column gets a new field. */
static int retype_field(struct reshaping *r, size_t side, size_t field,
			const struct connector_column *c, struct err *e)
{
	Synod__Definition__Side *s = r->t->sides[side];
	bool is_needed = is_translated(r->t, field);

	for (size_t i = 0; i < r->t->n_sides; i++)
		is_needed |= reshape_is_needed(r->t, r->t->sides[i], field);
	if (is_needed)
		return err_set_about(
			e, ERR_SCHEMA, s->table, c->name,
			"a key, a filter or a reference uses column %.64s, so "
			"the table would have to be reloaded; approve or "
			"revert the change",
			c->name);
	const size_t next = reshape_replace_field(r->t, field, r->arena);
	Synod__Definition__Mapping *m = reshape_mapping(s, next);
	Synod__Definition__Column *record = reshape_record(s, next, r->arena);

	reshape_record_type(record, c);
	record->pending = COLUMN_PENDING(RETYPE);
	if (m && !m->is_cast) {
		m->type = c->type;
		m->native = native_of_field(c);
	} else {
		cast_others(r, side, next, c);
	}
	return 0;
}

static void mark_narrow(struct reshaping *r, size_t side, size_t field)
{
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (i == side || r->is_derived[i] || !s->columns[field][0])
			continue;
		Synod__Definition__Column *record =
			reshape_record(s, field, r->arena);

		if (record->state == COLUMN_STATE(PRESENT))
			record->state = COLUMN_STATE(NARROW);
	}
}

/* The values keep their type in the log, as when a varchar becomes longer. */
static void follow_width(struct reshaping *r, size_t side, size_t field,
			 const struct connector_column *c)
{
	Synod__Definition__Field *f = r->t->fields[field];
	bool is_echo = false;

	if (side == 0 && f->type == VALUE_ENUM && c->type == VALUE_ENUM)
		f->native = lend(c->native);
	if (r->v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW)
		return;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Column *known =
			lookup_altered(r->t->sides[i], field);

		is_echo |= known && strcmp(known->native, lend(c->native)) == 0;
	}
	Synod__Definition__Column *record =
		reshape_record(r->t->sides[side], field, r->arena);

	reshape_record_type(record, c);
	record->state = COLUMN_STATE(PRESENT);
	if (!needs_approval(r))
		mark_narrow(r, side, field);
	else if (!is_echo && !record->pending)
		record->pending = COLUMN_PENDING(RETYPE);
}

static bool is_one_dialect(const struct reshaping *r, size_t side)
{
	for (size_t i = 0; i < r->t->n_sides; i++)
		if (!r->is_derived[i] &&
		    r->v->sides[i].connector->kind !=
			    r->v->sides[side].connector->kind)
			return false;
	return true;
}

static bool fits_field(const struct evolve_side *s,
		       const struct connector_column *c,
		       const Synod__Definition__Field *f)
{
	return !s->connector->refuses(c, (enum value_type)f->type, f->native);
}

static int follow_source_types(struct reshaping *r, size_t side,
			       const struct capture_shape *shape, struct err *e)
{
	const struct evolve_side *s = &r->v->sides[side];
	const Synod__Definition__Table *own =
		mapping_raw(r->t, s->was, r->arena);

	for (size_t i = 0, n = r->t->n_fields; i < n; i++) {
		const struct connector_column *c = evolve_column(s, i);
		const Synod__Definition__Mapping *m =
			reshape_mapping(s->was, i);
		Synod__Definition__Field *f = r->t->fields[i];

		if (!c)
			continue;
		const bool is_retyped =
			shape->links[c - s->schema.columns].is_retyped;
		const bool is_other =
			!fits_field(s, c, own->fields[i]) ||
			(is_retyped && !f->is_key && is_one_dialect(r, side) &&
			 (uint32_t)c->type != own->fields[i]->type);

		f->is_nullable |= c->is_nullable && !f->is_key;
		if (m && m->is_cast && (is_other || is_retyped) &&
		    fits_field(s, c, f))
			reshape_set_mapping(r->t->sides[side], i, NULL,
					    r->arena);
		else if (is_other && retype_field(r, side, i, c, e))
			return e->code;
		else if (!is_other && is_retyped)
			follow_width(r, side, i, c);
	}
	return 0;
}

/* A one-way target whose column cannot take the field's values, or SIZE_MAX. */
static size_t find_unfit(const struct reshaping *r, size_t field)
{
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const struct connector_column *c = evolve_column(s, field);

		if (c && !s->was->is_source &&
		    !reshape_mapping(s->was, field) &&
		    !is_translated(r->t, field) &&
		    !fits_field(s, c, r->t->fields[field]))
			return i;
	}
	return SIZE_MAX;
}

/* A new type is pending for as long as some side may still have another. */
static void confirm_type(struct reshaping *r, size_t field)
{
	const size_t unfit = find_unfit(r, field);
	bool is_even = unfit == SIZE_MAX, is_pending = false;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const Synod__Definition__Mapping *m =
			reshape_mapping(s->was, field);

		is_even &=
			!(m && m->is_cast) &&
			(s->was->is_source || r->is_derived[i] || !s->is_down);
	}
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];
		Synod__Definition__Column *record = lookup_altered(s, field);

		if (!record || record->pending != COLUMN_PENDING(RETYPE) ||
		    record->state == COLUMN_STATE(NARROW))
			continue;
		is_pending = true;
		if (is_even && !(needs_approval(r) && s->is_source))
			record->pending = COLUMN_PENDING(NONE);
	}
	if (unfit == SIZE_MAX || is_pending)
		return;
	Synod__Definition__Column *record =
		reshape_record(r->t->sides[unfit], field, r->arena);

	reshape_record_type(record, evolve_column(&r->v->sides[unfit], field));
	record->pending = COLUMN_PENDING(RETYPE);
}

/* -- one side -------------------------------------------------------------- */
static bool is_linked(const struct capture_shape *shape, const char *name)
{
	for (size_t i = 0; i < shape->schema.n; i++)
		if (shape->links[i].identity == SHAPE_KNOWN &&
		    strcmp(shape->links[i].known_as, name) == 0)
			return true;
	return !name[0];
}

/* `heir` may be the column `name`. It inherits the names under which that one
 * was excluded or masked, so that it cannot leak whatever is decided. */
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

/* Treating a rename as a drop and an addition only costs a backfill, unless a
 * rule belonged to the column or a target cannot be backfilled. */
static void doubt_column(struct reshaping *r, size_t side,
			 const struct capture_shape *shape,
			 Synod__Definition__Column *record)
{
	const Synod__Definition__Table *t = r->v->was;
	const Synod__Definition__Side *was = t->sides[side];
	bool matters = false;

	for (size_t i = 0; i < was->n_ignored; i++)
		if (!is_linked(shape, was->ignored[i]))
			inherit_guards(r, side, was->ignored[i], record);
	for (size_t i = 0; i < was->n_columns; i++) {
		const Synod__Definition__Field *f = t->fields[i];

		if (is_linked(shape, was->columns[i]))
			continue;
		inherit_guards(r, side, was->columns[i], record);
		matters |= has_rule(t, f) || lookup_rowless(t);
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

static int follow_side(struct reshaping *r, size_t side,
		       const struct capture_shape *shape, struct err *e)
{
	Synod__Definition__Side *s = r->t->sides[side];
	struct reshaping_pending pending;

	rekey_begin(r, side, shape);
	int rc = reshape_follow(r->t, s, shape, r->arena, e);

	r->shapes[side] =
		rc ? NULL : arena_copy(r->arena, shape, sizeof *shape);
	if (rc || !s->is_source)
		return rc;
	for (size_t i = 0; i < shape->schema.n; i++) {
		Synod__Definition__Column *record =
			reshape_find_ignored(s, shape->schema.columns[i].name);

		if (!record || shape->links[i].identity == SHAPE_KNOWN)
			continue;
		if (shape->links[i].identity == SHAPE_UNKNOWN)
			doubt_column(r, side, shape, record);
		if (needs_approval(r))
			record->pending = COLUMN_PENDING(ADD);
	}
	for (size_t i = 0; i < r->v->was->n_fields; i++)
		guard_renamed(r, side, i);
	rc = follow_source_types(r, side, shape, e);
	r->v->out->needs_hold |=
		needs_approval(r) &&
		reshaping_find_pending(r->t, r->v->was, &pending);
	return rc;
}

static bool is_blind(const struct reshaping *r, size_t side)
{
	return r->v->ask->blind & catalog_bit(r->t->sides[side]->connection_id);
}

/* A source that captures the table is never taken from its catalog, which may
 * be ahead of its stream. No other side's trouble may fail a report. */
static int follow_sides(struct reshaping *r, struct err *e)
{
	const struct evolve_ask *ask = r->v->ask;

	for (size_t i = 0; ask->shape && i < r->t->n_sides; i++) {
		struct capture_shape shape = *ask->shape;

		shape.schema = r->v->sides[i].schema;
		if (r->t->sides[i]->connection_id == ask->shape_at &&
		    follow_side(r, i, &shape, e))
			return e->code;
	}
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
		d->native = lend(c->declared ? c->declared : c->native);
		d->is_nullable = s->was->origin && c->is_nullable;
		if (!s->was->origin)
			continue;
		d->preset = lend(c->preset);
		d->place = (uint32_t)(c - s->schema.columns);
	}
}

/* -- an operator's decision ------------------------------------------------ */
static bool is_field_pending(const Synod__Definition__Side *s, size_t field,
			     Synod__Definition__Column__Pending pending)
{
	const Synod__Definition__Column *record = lookup_altered(s, field);

	return record && record->pending == pending;
}

/* Whether the other sides can do without their columns of this field. */
static bool is_replaceable(const struct reshaping *r, size_t field)
{
	const Synod__Definition__Field *f = r->t->fields[field];
	const Synod__Definition__Policy *rule =
		r->t->policy ? r->t->policy : r->v->sync->policy;

	if (!r->v->text_table || !define_takes_others(r->v->text_table) ||
	    has_rule(r->t, f) || lookup_is_mapped(r->t, field) ||
	    is_translated(r->t, field) ||
	    (rule && lookup_rule_field(r->t, rule->by) == field))
		return false;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const struct evolve_side *s = &r->v->sides[i];
		const struct connector_column *c = evolve_column(s, field);

		if (!s->was->columns[field][0])
			continue;
		if (!c || (!c->is_nullable && !c->preset) ||
		    reshape_is_needed(r->t, s->was, field) ||
		    reshaping_is_guarded(r, i, c->name))
			return false;
	}
	return true;
}

/* An approval gives the other sides a column of the new name. Where that would
 * lose a rule or break their inserts, the different names simply stay. */
static void approve_rename(struct reshaping *r, size_t field)
{
	bool is_renamed = false;

	if (!is_replaceable(r, field))
		return;
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (!s->is_source ||
		    !is_field_pending(s, field, COLUMN_PENDING(RENAME)))
			continue;
		Synod__Definition__Column *record =
			reshape_record_ignored(s, s->columns[field], r->arena);

		reshape_record_type(record,
				    evolve_column(&r->v->sides[i], field));
		record->pending = COLUMN_PENDING(ADD);
		is_renamed = true;
	}
	if (!is_renamed)
		return;
	/* The old name stays with the other sides' columns. */
	for (size_t i = 0; i < r->t->n_sides; i++)
		reshape_record(r->t->sides[i], field, r->arena)->n_formers = 0;
	reshape_retire(r->t, field, r->arena);
}

static void approve_field(struct reshaping *r, size_t field)
{
	bool is_dropped = false, is_needed = false;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		is_dropped |= is_field_pending(s, field, COLUMN_PENDING(DROP));
		is_needed |= reshape_is_needed(r->t, s, field);
		if (needs_approval(r) && s->is_source &&
		    is_field_pending(s, field, COLUMN_PENDING(RETYPE)))
			mark_narrow(r, i, field);
	}
	if (is_dropped && !is_needed)
		reshape_retire(r->t, field, r->arena);
	else
		approve_rename(r, field);
}

static void reject_column(struct reshaping *r, Synod__Definition__Column *c)
{
	const size_t field = c->field - 1;

	if (!c->field) {
		c->state = COLUMN_STATE(REJECTED);
		c->pending = COLUMN_PENDING(NONE);
		return;
	}
	for (size_t i = 0; i < r->t->n_sides; i++) {
		Synod__Definition__Side *s = r->t->sides[i];

		if (s->is_source && s->columns[field][0])
			reshape_record_ignored(s, s->columns[field], r->arena)
				->state = COLUMN_STATE(REJECTED);
	}
	reshape_retire(r->t, field, r->arena);
}

static int reject_added(struct reshaping *r, struct err *e)
{
	size_t n = 0;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		for (size_t j = s->n_altered; j-- > 0;) {
			Synod__Definition__Column *c = s->altered[j];

			if (c->pending != COLUMN_PENDING(ADD) &&
			    (c->pending != COLUMN_PENDING(ADD_OR_RENAME) ||
			     !s->is_source))
				continue;
			reject_column(r, c);
			n++;
		}
	}
	return n ? 0 : evolve_refuse_rejection(e);
}

static void clear_pending(Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++)
			t->sides[i]->altered[j]->pending = COLUMN_PENDING(NONE);
}

/* -- references to a renamed column ---------------------------------------- */
static void rename_referenced(struct reshaping *r, size_t side,
			      Synod__Definition__Field *f)
{
	const struct capture_shape *shape = r->shapes[side];

	for (size_t i = 0; i < shape->schema.n; i++) {
		const char *name = shape->schema.columns[i].name;

		if (shape->links[i].identity != SHAPE_KNOWN ||
		    strcmp(shape->links[i].known_as, f->name) != 0 ||
		    strcmp(name, f->name) == 0)
			continue;
		f->aliases = arena_widen(r->arena, f->aliases, f->n_aliases, 1,
					 sizeof(char *));
		f->aliases[f->n_aliases++] = f->name;
		f->name = arena_strdup(r->arena, name);
		return;
	}
}

static void follow_references(struct reshaping *r,
			      const Synod__Definition__Table *child)
{
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *parent = r->t->sides[i];
		const Synod__Definition__Side *s =
			lookup_side(child, parent->connection_id);

		for (size_t j = 0; s && r->shapes[i] && j < s->n_references;
		     j++) {
			if (strcmp(s->references[j]->table, parent->table) != 0)
				continue;
			rename_referenced(r, i, s->references[j]->id);
			rename_referenced(r, i, s->references[j]->by);
		}
	}
}

/* -- the whole ------------------------------------------------------------- */
static int decide_columns(struct reshaping *r, struct err *e)
{
	const enum evolve_goal goal = r->v->ask->goal;

	for (size_t i = 0; i < r->t->n_fields; i++)
		confirm_type(r, i);
	reshaping_list_pending(r);
	if (goal == EVOLVE_REJECT && reject_added(r, e))
		return e->code;
	reshaping_derive(r);
	reshape_settle_fields(r->t, r->arena);
	reshaping_pair(r);
	for (size_t i = 0; goal == EVOLVE_APPROVE && i < r->t->n_fields; i++) {
		if (find_unfit(r, i) != SIZE_MAX)
			return 1;
		approve_field(r, i);
	}
	if (goal == EVOLVE_APPROVE) {
		r->obstacle.code = 0;
		reshaping_pair(r);
	}
	reshaping_derive(r);
	if (reshaping_alter(r, e))
		return e->code;
	if (goal == EVOLVE_APPROVE)
		clear_pending(r->t);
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
	struct arena *arena = &v->out->arena;
	struct reshaping r = {
		.v = v,
		.arena = arena,
		.t = reshape_copy(v->was, arena),
		.shapes = arena_zero(arena, v->was->n_sides, sizeof(void *))};

	/* Without the text, new columns wait and all else is followed. */
	(void)evolve_find_text(v, &r.obstacle);
	int rc = reshaping_look(&r, e);

	if (rc == 0)
		rc = follow_sides(&r, e);
	if (rc == 0)
		rc = decide_columns(&r, e);
	if (rc)
		return rc;
	reshaping_write_message(&r);
	rc = rekey_finish(&r, e);
	if (rc)
		return rc;
	if (v->ask->is_look || definition_same(&v->was->base, &r.t->base))
		return 0;
	for (size_t i = 0; i < r.t->n_sides; i++)
		reshaping_record_ids(&r, i);
	rc = evolve_settle(v, r.t, e);
	const Synod__Definition__Definition *d = v->out->definition;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++)
			follow_references(&r, d->syncs[i]->tables[j]);
	return rc;
}
