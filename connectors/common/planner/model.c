#include "connectors/common/planner/model.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

struct building {
	struct model *model;
	struct arena *arena;
	struct map *places; /* name in the target -> first table */
	uint32_t n_indexes, n_ranked;
	bool has_outside_parent;
};

bool model_type_is_exact(enum value_type type)
{
	switch (type) {
	case VALUE_BOOL:
	case VALUE_INT64:
	case VALUE_UINT64:
	case VALUE_TEXT:
	case VALUE_BYTES:
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
	case VALUE_UUID:
	case VALUE_ENUM:
		return true;
	default:
		return false;
	}
}

/* -- tables ---------------------------------------------------------------- */
static const Synod__Definition__Table *definition(const struct model_table *t)
{
	return t->facts.table->table;
}

/* The first of the definitions that write this table; NULL: there is none. */
static struct model_table *find_first(const struct building *b,
				      const struct connector_table *table)
{
	struct bytes found;
	uint32_t place;

	if (!table ||
	    !map_get(b->places, bytes_of_text(table->side->table), &found))
		return NULL;
	memcpy(&place, found.data, sizeof place);
	return &b->model->tables[place];
}

static void add_table(struct building *b, const struct model_facts *facts,
		      uint32_t place)
{
	struct model_table *t = &b->model->tables[place];
	struct model_table *first = find_first(b, facts->table);

	*t = (struct model_table){.facts = *facts,
				  .place = place,
				  .first = first ? first->place : place,
				  .is_keyless = keyless_is(facts->table->table),
				  .may_be_referenced =
					  facts->has_unknown_children,
				  .has_opaque_writes = facts->has_triggers};
	b->model->by_id[place] = t;
	if (!first) {
		map_put(b->places, bytes_of_text(facts->table->side->table),
			(struct bytes){(const uint8_t *)&place, sizeof place});
		return;
	}
	t->next_shared = first->next_shared;
	first->next_shared = t;
}

static int by_table_id(const void *a, const void *b)
{
	const uint32_t x = definition(*(struct model_table *const *)a)->id;
	const uint32_t y = definition(*(struct model_table *const *)b)->id;

	return (x > y) - (x < y);
}

const struct model_table *model_find(const struct model *m, uint32_t table_id)
{
	size_t low = 0, high = m->n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const uint32_t id = definition(m->by_id[middle])->id;

		if (id == table_id)
			return m->by_id[middle];
		if (id < table_id)
			low = middle + 1;
		else
			high = middle;
	}
	return NULL;
}

/* -- indexes --------------------------------------------------------------- */
/* Returns whether all columns are replicated and exact. */
static bool find_columns(const struct model_table *t, const char *const *names,
			 size_t n, struct model_columns *out)
{
	bool is_exact = n > 0;

	*out = (struct model_columns){.is_any = n == 0, .is_in_key = n > 0};
	for (size_t i = 0; i < n; i++) {
		uint32_t field;

		if (!foreign_keys_field(t->facts.table, names[i], &field)) {
			is_exact = false;
			continue;
		}
		out->fields[out->n++] = field;
		out->is_in_key &= definition(t)->fields[field]->is_key;
		is_exact &= t->facts.is_exact[field];
	}
	out->is_in_key &= !t->is_keyless;
	return is_exact;
}

/* Sorts the columns by field, and moves those of `along`, if any, with them. */
static void sort_columns(struct model_columns *c, struct model_columns *along)
{
	for (uint32_t i = 1; i < c->n; i++)
		for (uint32_t j = i; j > 0 && c->fields[j - 1] > c->fields[j];
		     j--) {
			uint32_t moved = c->fields[j];

			c->fields[j] = c->fields[j - 1];
			c->fields[j - 1] = moved;
			if (!along)
				continue;
			moved = along->fields[j];
			along->fields[j] = along->fields[j - 1];
			along->fields[j - 1] = moved;
		}
}

static struct model_index *find_index(struct building *b, struct model_table *t,
				      const struct model_columns *c)
{
	struct model_index *x = t->indexes;

	while (x && (x->columns.n != c->n || x->columns.is_any != c->is_any ||
		     memcmp(x->columns.fields, c->fields,
			    c->n * sizeof *c->fields) != 0))
		x = x->next;
	if (x)
		return x;
	x = arena_alloc(b->arena, sizeof *x);
	*x = (struct model_index){.columns = *c,
				  .id = b->n_indexes++,
				  .is_exact = true,
				  .next = t->indexes};
	x->columns.slot = t->n_slots++;
	t->indexes = x;
	return x;
}

static bool covers_key(const struct model_table *t,
		       const struct model_columns *c)
{
	const Synod__Definition__Table *table = definition(t);
	size_t n_missing = 0;

	for (size_t i = 0; i < table->n_fields; i++)
		n_missing += table->fields[i]->is_key != 0;
	for (uint32_t i = 0; i < c->n; i++)
		n_missing -= table->fields[c->fields[i]]->is_key != 0;
	return n_missing == 0 && !t->is_keyless;
}

static void add_unique(struct building *b, struct model_table *t,
		       const struct foreign_key *key)
{
	struct model_columns c;
	const bool is_exact = find_columns(t, key->columns, key->n, &c);

	if (!key->is_collated && covers_key(t, &c))
		return;
	sort_columns(&c, NULL);
	struct model_index *x = find_index(b, t, &c);

	x->is_unique = true;
	x->is_exact &= is_exact && !key->is_collated;
}

/* -- foreign keys ---------------------------------------------------------- */
/* The key's action changes rows in a way that the model cannot follow. */
static void add_opaque_action(struct model_table *parent,
			      const struct foreign_key *key)
{
	struct model_columns c;

	(void)find_columns(parent, key->parent_columns, key->n, &c);
	parent->may_be_referenced = parent->has_opaque_key_changes = true;
	parent->has_opaque_deletes |= key->on_delete != FOREIGN_KEY_NO_ACTION;
	parent->has_opaque_writes |=
		key->on_update != FOREIGN_KEY_NO_ACTION && !c.is_in_key;
}

static bool have_same_types(const struct model_reference *r,
			    const struct model_columns *of_parent)
{
	for (uint32_t i = 0; i < r->columns.n; i++)
		if (definition(r->child)->fields[r->columns.fields[i]]->type !=
		    definition(r->parent)->fields[of_parent->fields[i]]->type)
			return false;
	return true;
}

static void add_reference(struct building *b, struct model_table *child,
			  struct model_table *parent,
			  const struct foreign_key *key)
{
	struct model_reference *r = arena_alloc(b->arena, sizeof *r);
	struct model_columns c;

	*r = (struct model_reference){
		.child = child,
		.parent = parent,
		.acts_on_delete = key->on_delete != FOREIGN_KEY_NO_ACTION,
		.acts_on_update = key->on_update != FOREIGN_KEY_NO_ACTION,
		.next = child->references,
		.next_child = parent->children};
	bool is_exact = find_columns(child, key->columns, key->n, &r->columns);

	is_exact &= find_columns(parent, key->parent_columns, key->n, &c);
	is_exact = is_exact && !key->is_collated && have_same_types(r, &c);
	sort_columns(&c, r->columns.n == c.n ? &r->columns : NULL);
	struct model_index *x = find_index(b, parent, &c);

	x->is_referenced = true;
	x->is_followed |= r->acts_on_update && !c.is_in_key;
	x->is_exact &= is_exact;
	r->index = x;
	r->columns.slot = child->n_slots++;
	child->references = parent->children = r;
	child->is_self_referencing |= child->first == parent->first;
	parent->may_be_referenced = true;
}

static void add_foreign_key(struct building *b, const struct foreign_key *key)
{
	struct model_table *children = find_first(b, key->child);
	struct model_table *parents = find_first(b, key->parent);
	const bool sets_default = key->on_delete == FOREIGN_KEY_SET_DEFAULT ||
				  key->on_update == FOREIGN_KEY_SET_DEFAULT;

	b->has_outside_parent |= !parents;
	for (struct model_table *p = parents; p; p = p->next_shared) {
		if (!children || sets_default)
			add_opaque_action(p, key);
		for (struct model_table *c = children; c; c = c->next_shared)
			add_reference(b, c, p, key);
	}
}

/* -- the whole model ------------------------------------------------------- */
/* The recursion visits each table once, so its depth is bounded by their
 * number. */
static void rank_table(struct building *b, uint32_t place, bool *is_seen)
{
	struct model_table *t = &b->model->tables[place];

	if (is_seen[place])
		return;
	is_seen[place] = true;
	for (const struct model_reference *r = t->references; r; r = r->next)
		rank_table(b, r->parent->place, is_seen);
	t->rank = b->n_ranked++;
}

const struct model *model_build(const struct model_facts *facts, size_t n,
				const struct foreign_keys *keys,
				struct arena *arena)
{
	struct model *m = arena_alloc(arena, sizeof *m);
	struct building b = {.model = m, .arena = arena, .places = map_new()};
	bool *is_seen = arena_zero(arena, n, sizeof *is_seen);

	CHECK(n < UINT32_MAX);
	*m = (struct model){.tables = arena_zero(arena, n, sizeof *m->tables),
			    .by_id = arena_zero(arena, n, sizeof(void *)),
			    .n = n};
	for (uint32_t i = 0; i < n; i++)
		add_table(&b, &facts[i], i);
	for (size_t i = 0; i < keys->n; i++) {
		const struct foreign_key *key = &keys->list[i];

		if (key->parent_name) {
			add_foreign_key(&b, key);
			continue;
		}
		for (struct model_table *t = find_first(&b, key->child); t;
		     t = t->next_shared)
			add_unique(&b, t, key);
	}
	for (uint32_t i = 0; i < n; i++) {
		struct model_table *t = &m->tables[i];

		/* A cascade can leave the model and come back into it. */
		if (t->facts.has_unknown_children && b.has_outside_parent)
			t->has_opaque_deletes = t->has_opaque_key_changes =
				true;
		rank_table(&b, i, is_seen);
	}
	if (n > 1)
		qsort(m->by_id, n, sizeof(void *), by_table_id);
	map_free(b.places);
	return m;
}

enum apply_side_effects model_side_effects(const struct model *m,
					   uint32_t table_id)
{
	const struct model_table *t = m ? model_find(m, table_id) : NULL;
	enum apply_side_effects effects = APPLY_EFFECTS_NONE;

	if (!t || t->facts.has_triggers)
		return APPLY_EFFECTS_UNKNOWN;
	for (const struct model_reference *r = t->references; r; r = r->next) {
		/* An ordinary update of the parent can start this cascade. */
		if (r->acts_on_update && r->index->is_followed)
			return APPLY_EFFECTS_UNKNOWN;
		if (r->acts_on_delete || r->acts_on_update)
			effects = APPLY_EFFECTS_CASCADES;
	}
	return effects;
}

bool model_is_independent(const struct model *m, uint32_t table_id)
{
	const struct model_table *t = m ? model_find(m, table_id) : NULL;

	if (!t || t->is_keyless || t->facts.has_triggers ||
	    t->has_opaque_writes || t->references || t->next_shared ||
	    t->first != t->place)
		return false;
	for (const struct model_index *x = t->indexes; x; x = x->next)
		if (x->is_unique || x->is_followed)
			return false;
	return true;
}

enum { REACHED_BY_ACTION = 1, REACHED_BY_CHECK = 2 };

/* The recursion enters each table once. */
static bool reaches_both_ways(const struct model_table *t, uint8_t *reached)
{
	for (const struct model_reference *r = t->children; r;
	     r = r->next_child) {
		uint8_t *ways = &reached[r->child->first];
		const bool is_new =
			r->acts_on_delete && !(*ways & REACHED_BY_ACTION);

		*ways |= r->acts_on_delete ? REACHED_BY_ACTION
					   : REACHED_BY_CHECK;
		if (*ways == (REACHED_BY_ACTION | REACHED_BY_CHECK) ||
		    (is_new && reaches_both_ways(r->child, reached)))
			return true;
	}
	return false;
}

bool model_has_ordered_deletes(const struct model *m,
			       const struct model_table *t)
{
	if (t->is_self_referencing || !t->children)
		return t->is_self_referencing;
	uint8_t *reached = mem_zero(m->n, sizeof *reached);
	const bool is_ordered = reaches_both_ways(t, reached);

	free(reached);
	return is_ordered;
}
