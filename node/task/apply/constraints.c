#include "node/task/apply/constraints.h"

#include <string.h>
#include <strings.h>

#include "connectors/netted.h"
#include "connectors/references.h"
#include "node/task/apply/inner.h"

enum { FRESH_US = 2 * 1000 * 1000, BLOCK_BYTES = 16 * 1024 };

struct reading {
	struct apply *a;
	struct arena *arena;
	struct netting_table *tables;
	/* One a table: a delete may destroy what the source cannot restore. */
	bool *has_local_data;
	bool *is_shared; /* one a table: another one has the same name */
	struct references found; /* between the tables */
};

void constraints_clear(struct constraints *c)
{
	arena_free(&c->arena);
	*c = (struct constraints){0};
}

static const struct connector_table *table_at(const struct reading *x, size_t i)
{
	return &x->a->tables.list[i];
}

/* Changes of earlier versions of a table are not netted. */
static bool is_current(const struct reading *x, size_t i)
{
	return catalog_current(x->a->spec->catalog,
			       table_at(x, i)->table->id) != NULL;
}

/* As in references_table, an exact name is preferred. */
static size_t find_table(const struct reading *x, const char *name)
{
	size_t alike = NETTING_NO_TABLE;

	for (size_t i = 0; i < x->a->tables.n; i++) {
		const char *own = table_at(x, i)->side->table;

		if (strcasecmp(own, name) != 0 || !is_current(x, i))
			continue;
		if (strcmp(own, name) == 0)
			return i;
		alike = i;
	}
	return alike;
}

/* n_fields: the column is not replicated. */
static uint32_t find_field(const struct connector_table *t, const char *column)
{
	struct reference r = {.child = t, .n = 1, .columns = {column}};
	struct refs_key key;

	return reference_key(&r, &key) ? key.fields[0]
				       : (uint32_t)t->table->n_fields;
}

/* -- foreign keys ---------------------------------------------------------- */
/* Are two values equal in the target only if the log encodes them alike? */
static bool is_exact(const struct connector_table *t, uint32_t field)
{
	const Synod__Definition__Field *f = t->table->fields[field];

	for (size_t i = 0; i < t->side->n_mappings; i++)
		if (t->side->mappings[i]->field == field)
			return false;
	return !t->side->n_references && !f->is_lossy && !f->collation[0] &&
	       (f->type == VALUE_INT64 || f->type == VALUE_UINT64 ||
		f->type == VALUE_UUID || f->type == VALUE_DATE ||
		f->type == VALUE_TEXT);
}

/* Puts the child's fields in the order of the parent's key, if they are that.
 */
static void match_key(const struct reference *r, struct netting_table *parent,
		      struct netting_reference *out)
{
	const Synod__Definition__Table *t = r->parent->table;
	bool is_by_key = out->n == r->n && !r->is_collated;
	uint32_t fields[REFS_COLUMNS] = {0};
	size_t n_key = 0;

	while (n_key < t->n_fields && t->fields[n_key]->is_key)
		n_key++;
	for (size_t i = 0; i < r->n; i++) {
		const uint32_t f = find_field(r->parent, r->parent_columns[i]);
		const bool is_other = f >= n_key && f < t->n_fields;

		parent->has_other_key |= is_other;
		parent->cascades_updates |=
			is_other && r->on_update != REFERENCE_NOTHING;
		is_by_key = is_by_key && n_key == r->n && f < n_key &&
			    is_exact(r->parent, f) &&
			    is_exact(r->child, out->fields[i]) &&
			    r->child->table->fields[out->fields[i]]->type ==
				    t->fields[f]->type;
		if (is_by_key)
			fields[f] = out->fields[i];
	}
	out->is_by_key = is_by_key;
	if (is_by_key)
		memcpy(out->fields, fields, sizeof fields);
}

static struct netting_reference take_reference(struct reading *x, size_t child,
					       struct reference r)
{
	struct netting_reference out = {
		.parent = find_table(x, r.parent_name),
		.has_action = r.on_delete != REFERENCE_NOTHING ||
			      r.on_update != REFERENCE_NOTHING};

	r.child = table_at(x, child);
	for (size_t i = 0; i < r.n; i++) {
		out.fields[out.n] = find_field(r.child, r.columns[i]);
		out.n += out.fields[out.n] < r.child->table->n_fields;
	}
	if (out.parent == NETTING_NO_TABLE)
		return out;
	r.parent = table_at(x, out.parent);
	*references_add(&x->found) = r;
	x->tables[out.parent].is_referenced = true;
	match_key(&r, &x->tables[out.parent], &out);
	out.is_by_key &= !x->is_shared[out.parent];
	return out;
}

static void take_keys(struct reading *x, size_t place,
		      const struct connector_schema *schema)
{
	const struct connector_table *t = table_at(x, place);
	const size_t n_fields = t->table->n_fields;
	struct netting_table *out = &x->tables[place];
	struct netting_reference *references =
		arena_zero(x->arena, schema->n_keys + 1, sizeof *references);
	bool *is_unique = arena_zero(x->arena, n_fields, sizeof *is_unique);

	out->references = references;
	for (size_t i = 0; i < schema->n_keys; i++) {
		const struct reference *r = &schema->keys[i];

		if (r->parent_name)
			references[out->n_references++] =
				take_reference(x, place, *r);
		for (size_t j = 0; !r->parent_name && j < r->n; j++) {
			const uint32_t f = find_field(t, r->columns[j]);

			if (f == n_fields || t->table->fields[f]->is_key)
				continue;
			is_unique[f] = true;
			out->is_unique = is_unique;
		}
	}
}

static bool has_local_column(const struct connector_table *t,
			     const struct connector_schema *schema)
{
	for (size_t i = 0; i < schema->n; i++) {
		const uint32_t f = find_field(t, schema->columns[i].name);

		if (!schema->columns[i].is_generated &&
		    (f == t->table->n_fields ||
		     t->table->fields[f]->is_retired))
			return true;
	}
	return false;
}

static int describe_tables(struct reading *x, struct err *e)
{
	const struct task_spec *spec = x->a->spec;
	const size_t n_tables = x->a->tables.n;
	struct connector_look *looks =
		arena_zero(x->arena, n_tables + 1, sizeof *looks);
	size_t n = 0;

	if (!spec->connector->describe_all)
		return 0;
	for (size_t i = 0; i < n_tables; i++)
		if (is_current(x, i))
			looks[n++] = (struct connector_look){
				.name = table_at(x, i)->side->table,
				.wants_keys = true};
	const int rc = spec->connector->describe_all(&spec->target, looks, n,
						     x->arena, e);

	for (size_t i = 0; rc == 0 && i < n_tables; i++) {
		if (!is_current(x, i))
			continue;
		if (looks->code)
			return err_set(e, looks->code, "table %.100s: %.300s",
				       looks->name, looks->why);
		x->has_local_data[i] =
			has_local_column(table_at(x, i), &looks->schema);
		take_keys(x, i, &looks++->schema);
	}
	return rc;
}

/* -- tables ---------------------------------------------------------------- */
static void find_shared(struct reading *x)
{
	for (size_t i = 0; i < x->a->tables.n; i++) {
		const size_t first =
			is_current(x, i)
				? find_table(x, table_at(x, i)->side->table)
				: i;

		x->tables[i].first = first;
		if (first != i)
			x->is_shared[i] = x->is_shared[first] = true;
	}
}

/* Two tables of a sync may write the same row of the target, unless a constant
 * in its key tells their rows apart. */
static bool may_share_rows(const struct reading *x, size_t place)
{
	const Synod__Definition__Side *side = table_at(x, place)->side;

	return x->is_shared[place] &&
	       !(side->n_constants && side->constants[0]->is_key);
}

static void describe_use(struct reading *x)
{
	const struct kin *kin = &x->a->rebuild.kin;

	for (size_t i = 0; i < kin->n_edges; i++)
		x->tables[kin->edges[i].parent].is_referenced = true;
	for (size_t i = 0; i < x->a->tables.n; i++) {
		const struct connector_table *own = table_at(x, i);
		struct netting_table *t = &x->tables[i];
		const struct netting_table *first = &x->tables[t->first];

		t->keeps_all = netted_refuses_table(own->table, own->side) ||
			       may_share_rows(x, i);
		t->has_local_children = kin->is_noted[i];
		t->cascades_deletes = kin->takes_along[i];
		t->is_referenced |= kin->is_noted[i] || first->is_referenced;
		t->has_other_key = first->has_other_key;
		t->cascades_updates = first->cascades_updates;
		/* Another side may have added a child that is not captured yet,
		 * and the source may not have the target's cascade. */
		x->has_local_data[i] |=
			kin->is_noted[i] || kin->takes_along[i] ||
			x->is_shared[i] || own->table->keeps_deleted ||
			(own->is_two_way && t->is_referenced);
	}
	kin_spread_up(kin, x->has_local_data);
}

/* A delete releases unique values, and needs those of the row's children. */
static bool *find_needed_deletes(const struct reading *x)
{
	bool *needs = arena_zero(x->arena, x->a->tables.n + 1, sizeof *needs);

	for (size_t i = 0; i < x->a->tables.n; i++)
		needs[i] = x->tables[i].is_unique && !x->has_local_data[i];
	kin_spread_down(&x->a->rebuild.kin, needs);
	return needs;
}

/* Tables that reference each other have no order, and then none is used. */
static void rank_tables(struct reading *x)
{
	const struct task_tables *all = &x->a->tables;
	size_t *order = arena_zero(x->arena, all->n + 1, sizeof *order);
	size_t *rank = arena_zero(x->arena, all->n + 1, sizeof *rank);

	references_order(&x->found, all->list, all->n, order);
	for (size_t i = 0; i < all->n; i++)
		if (is_current(x, order[i]))
			rank[x->tables[order[i]].first] = i;
	for (size_t i = 0; i < x->found.n; i++) {
		const struct reference *r = &x->found.list[i];

		if (rank[x->tables[r->parent - all->list].first] >
		    rank[x->tables[r->child - all->list].first])
			return;
	}
	for (size_t i = 0; i < all->n; i++)
		x->tables[i].rank = rank[x->tables[i].first];
}

int constraints_read(struct constraints *c, struct apply *a, struct err *e)
{
	if (c->tables && apply_now(a) - c->read_us < FRESH_US)
		return 0;
	constraints_clear(c);
	arena_init(&c->arena, BLOCK_BYTES);
	struct reading x = {.a = a,
			    .arena = &c->arena,
			    .tables = arena_zero(&c->arena, a->tables.n + 1,
						 sizeof *x.tables),
			    .is_shared = arena_zero(&c->arena, a->tables.n + 1,
						    sizeof(bool)),
			    .found = {.arena = &c->arena}};

	x.has_local_data = arena_zero(&c->arena, a->tables.n + 1, sizeof(bool));
	find_shared(&x);
	if (kin_read(a, false, e) || describe_tables(&x, e))
		return e->code;
	describe_use(&x);
	rank_tables(&x);
	c->tables = x.tables;
	c->needs_deletes = find_needed_deletes(&x);
	c->read_us = apply_now(a);
	return 0;
}

void constraints_refresh(struct constraints *c, struct apply *a)
{
	enum { PAUSE_PER_READ = 20 };
	const int64_t from_us = apply_now(a);
	struct err e = {0};

	if (from_us < c->refresh_us)
		return;
	(void)constraints_read(c, a, &e);
	c->refresh_us = from_us + PAUSE_PER_READ * (apply_now(a) - from_us);
}
