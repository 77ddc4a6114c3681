/* Sides that have no stream to report their shape: one-way targets, and sources
 * that do not capture the table. Their catalogs are read instead. */
#include <string.h>

#include "base/check.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/types/column_default.h"
#include "connectors/interface/connector.h"
#include "node/evolution/columns/columns.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

/* Only the catalog has the type of a column that was never synced. */
static bool has_unrecorded(const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < s->n_ignored; i++) {
		const Synod__Definition__Column *record =
			reshape_find_ignored(s, s->ignored[i]);

		if (s->ignored[i][0] && !(record && record->type))
			return true;
	}
	return false;
}

static bool is_worth_asking(const struct evolve *v, const struct evolve_side *s)
{
	/* The tables of an API are declared in its connection. */
	if (s->connection->has_book)
		return true;
	if (v->ask->is_offline ||
	    (s->was->is_source && s->connector->traits.gives_what_fits))
		return false;
	return !v->ask->shape || !s->was->is_source || has_unrecorded(s->was) ||
	       v->sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE;
}

void reshaping_describe(struct reshaping *r, size_t at)
{
	struct evolve *v = r->v;
	struct evolve_side *s = &v->sides[at];
	struct connector_schema schema;
	struct err e = {0};

	s->is_down = true;
	s->schema.n = 0;
	r->is_derived[at] =
		s->connector->traits.has_documents ||
		(!s->was->is_source && s->connector->traits.takes_what_comes);
	if (v->ask->shape && s->was->connection_id == v->ask->shape_at) {
		s->schema = v->ask->shape->schema;
		s->is_down = false;
		return;
	}
	if (r->is_derived[at] || !is_worth_asking(v, s))
		return;
	if (s->connector->describe(&s->target, s->was->table, r->arena, &schema,
				   &e)) {
		v->out->is_partial = true;
		return;
	}
	r->is_derived[at] = schema.takes_what_comes;
	if (r->is_derived[at])
		return;
	slice_hide(s->was, &schema, r->arena);
	s->schema = schema;
	s->is_down = false;
}

int reshaping_inspect(struct reshaping *r, struct err *e)
{
	struct evolve *v = r->v;
	bool has_generated = true, are_computed = !keyless_is(r->t);

	v->n_sides = r->t->n_sides;
	v->sides = arena_zero(r->arena, v->n_sides, sizeof *v->sides);
	r->is_derived = arena_zero(r->arena, v->n_sides, sizeof(bool));
	for (size_t i = 0; i < v->n_sides; i++) {
		struct evolve_side *s = &v->sides[i];

		s->was = r->t->sides[i];
		s->table = r->t;
		if (evolve_find_connector(v, s, e))
			return e->code;
		reshaping_describe(r, i);
		has_generated &= i ? s->connector->traits.wants_events
				   : s->connector->traits.tells_generated;
		are_computed &=
			i ? generated_wants_computed(s->connector)
			  : generated_can_compute(s->connector, v->text_table);
	}
	if (has_generated || are_computed)
		resolve_clear_generated(&v->sides[0].schema, r->arena);
	evolve_make_hash(v);
	return evolve_check_hash(v, e);
}

/* -- the shape ------------------------------------------------------------- */
struct live_shape {
	struct reshaping *r;
	const struct evolve_side *seen;
	Synod__Definition__Side *side;
	struct capture_shape *shape;
};

static void link_column(struct live_shape *l, const struct connector_column *c,
			const char *name)
{
	if (!c)
		return;
	const size_t at = (size_t)(c - l->seen->schema.columns);

	CHECK(at < l->seen->schema.n);
	l->shape->links[at] = (struct shape_link){SHAPE_KNOWN, name, false};
	if (c == resolve_find_column(&l->seen->schema, name))
		l->shape->schema.columns[at].name = name;
}

/* Whether another side has reported this very rename. */
static bool is_renamed_elsewhere(const struct live_shape *l, size_t field,
				 const char *name)
{
	const Synod__Definition__Table *t = l->r->t;

	for (size_t i = 0; i < t->n_sides; i++)
		if (strcmp(t->sides[i]->columns[field], name) == 0 &&
		    reshape_was_called(lookup_altered(t->sides[i], field),
				       l->side->columns[field]))
			return true;
	return false;
}

static bool link_renamed(struct live_shape *l, size_t field)
{
	for (size_t i = 0; i < l->shape->schema.n; i++) {
		const struct connector_column *c = &l->shape->schema.columns[i];

		if (l->shape->links[i].identity != SHAPE_UNKNOWN ||
		    !is_renamed_elsewhere(l, field, c->name))
			continue;
		l->shape->links[i] = (struct shape_link){
			SHAPE_KNOWN, l->side->columns[field], false};
		reshaping_doubt_values(l->r, l->side, field);
		return true;
	}
	return false;
}

void reshaping_link_repeated(struct reshaping *r, size_t side,
			     struct capture_shape *shape)
{
	struct live_shape l = {r, &r->v->sides[side], r->t->sides[side], shape};
	const uint32_t origin_id = mirror_origin_id(r->v->sync);

	if (!origin_id || origin_id == l.side->connection_id)
		return;
	shape->links = arena_copy(r->arena, shape->links,
				  shape->schema.n * sizeof *shape->links);
	for (size_t i = 0; i < l.side->n_columns; i++)
		if (!reshaping_is_linked(shape, l.side->columns[i]))
			(void)link_renamed(&l, i);
}

static bool is_fed_elsewhere(const struct live_shape *l, size_t field)
{
	const Synod__Definition__Table *t = l->r->t;

	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i] != l->side && t->sides[i]->is_source &&
		    t->sides[i]->columns[field][0])
			return true;
	return false;
}

/* Returns a field whose column may have been dropped or renamed, or SIZE_MAX.
 */
static size_t link_fields(struct live_shape *l,
			  const struct reshaping_match *matches)
{
	size_t doubted = SIZE_MAX;

	for (size_t i = 0; i < l->side->n_columns; i++)
		link_column(l, matches[i].column, l->side->columns[i]);
	for (size_t i = 0; i < l->side->n_columns; i++) {
		Synod__Definition__Column *record = lookup_altered(l->side, i);

		if (record && !l->side->is_source &&
		    record->pending == COLUMN_PENDING(ADD_OR_RENAME))
			record->pending = COLUMN_PENDING(NONE);
		if (!l->side->columns[i][0] || matches[i].column ||
		    matches[i].has_id ||
		    (record && record->state == COLUMN_STATE(EXPECTED)))
			continue;
		if (!link_renamed(l, i) && is_fed_elsewhere(l, i))
			doubted = i;
	}
	return doubted;
}

const struct capture_shape *reshaping_live_shape(struct reshaping *r,
						 size_t side)
{
	const struct evolve_side *s = &r->v->sides[side];
	struct capture_shape bare = {.schema = s->schema};
	bool has_new = false;

	if (s->is_down)
		return NULL;
	bare.links = arena_zero(r->arena, s->schema.n + 1, sizeof *bare.links);
	struct live_shape l = {r, s, r->t->sides[side],
			       capture_shape_copy(&bare, r->arena)};

	for (size_t i = 0; i < s->schema.n; i++)
		l.shape->links[i].identity = SHAPE_UNKNOWN;
	for (size_t i = 0; i < l.side->n_ignored; i++)
		link_column(&l,
			    resolve_find_column(&s->schema, l.side->ignored[i]),
			    l.side->ignored[i]);
	const Synod__Definition__Side *before =
		reshape_copy(r->t, r->arena)->sides[side];
	const size_t doubted = link_fields(&l, reshaping_match(r, side));

	for (size_t i = 0; i < s->schema.n; i++) {
		struct connector_column *c = &l.shape->schema.columns[i];

		has_new |= l.shape->links[i].identity != SHAPE_KNOWN;
		c->initial = preset_encode(c, r->arena);
	}
	if (doubted == SIZE_MAX || !has_new ||
	    (r->v->ask->goal == EVOLVE_APPROVE && !r->v->ask->is_look))
		return l.shape;
	*l.side = *before;
	if (!l.side->is_source)
		reshape_record(l.side, doubted, r->arena)->pending =
			COLUMN_PENDING(ADD_OR_RENAME);
	return NULL;
}

void reshaping_record_ids(struct reshaping *r, size_t side)
{
	const struct evolve_side *seen = &r->v->sides[side];
	Synod__Definition__Side *s = r->t->sides[side];

	if (s->is_source || !seen->schema.n)
		return;
	s->n_column_ids = s->n_columns;
	s->column_ids = arena_zero(r->arena, s->n_columns, sizeof(uint32_t));
	for (size_t i = 0; i < s->n_columns; i++) {
		const struct connector_column *c = evolve_column(seen, i);

		s->column_ids[i] = c ? altered_column_id(&seen->schema, c) : 0;
	}
}
