/* Builds the write planner's model of the target, as the task sees it before
 * rows are converted. Net batches and the joining of key changes use it. */
#include <string.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/features.h"
#include "node/task/apply/gather/internal.h"
#include "node/task/apply/target/target.h"
#include "node/task/table_keys.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { FRESH_US = 2 * 1000 * 1000, BLOCK_BYTES = 16 * 1024 };

struct reading {
	struct apply *a;
	struct constraints *out;
	bool *is_former; /* one for each table: it is an earlier version */
	struct table_keys found;
};

void constraints_clear(struct constraints *c)
{
	arena_free(&c->arena);
	*c = (struct constraints){0};
}

static bool *new_flags(const struct reading *x)
{
	return arena_zero(&x->out->arena, x->a->tables.n + 1, sizeof(bool));
}

/* Does another current table of the task write the same table of the target? */
static bool is_shared(const struct reading *x, size_t place)
{
	const struct task_tables *all = &x->a->tables;

	for (size_t i = 0; i < all->n; i++)
		if (i != place && !x->is_former[i] &&
		    foreign_keys_is_same_table(&all->list[i],
					       &all->list[place]))
			return true;
	return false;
}

/* -- the model ------------------------------------------------------------- */
/* Are two values equal in the target only if the log encodes them alike? */
static bool is_exact(const struct connector_table *t, uint32_t field)
{
	const Synod__Definition__Field *f = t->table->fields[field];

	for (size_t i = 0; i < t->side->n_mappings; i++)
		if (t->side->mappings[i]->field == field)
			return false;
	return !t->side->n_references && !f->is_lossy && !f->collation[0] &&
	       model_type_is_exact((enum value_type)f->type);
}

/* A net batch asks for the last version of each row, so triggers and the
 * target's own columns are no reason to keep the others. */
static struct model_facts state_facts(const struct reading *x, size_t place)
{
	const struct connector_table *t = &x->a->tables.list[place];
	bool *exact =
		arena_zero(&x->out->arena, t->table->n_fields, sizeof(bool));

	for (uint32_t i = 0; i < t->table->n_fields; i++)
		exact[i] = is_exact(t, i);
	return (struct model_facts){
		.table = t,
		.is_exact = exact,
		.has_exact_key = !keyless_is(t->table),
		.forbids_merging =
			feature_netting_obstacle(t->table, t->side) != NULL,
		.has_only_fields = true,
		.has_unknown_children =
			fk_graph_cached(x->a)->has_local_children[place]};
}

static void build_model(struct reading *x)
{
	const struct task_tables *all = &x->a->tables;
	const struct fk_graph *fk_graph = fk_graph_cached(x->a);
	struct arena *arena = &x->out->arena;
	struct model_facts *facts =
		arena_zero(arena, all->n + 1, sizeof *facts);
	size_t n = 0;

	for (size_t i = 0; i < all->n; i++)
		if (!x->is_former[i])
			facts[n++] = state_facts(x, i);
	/* Without a catalog, only the tables of each foreign key are known. */
	for (size_t i = 0;
	     !x->a->spec->connector->describe_all && i < fk_graph->n_edges; i++)
		*foreign_keys_add(&x->found.keys) = (struct foreign_key){
			.child = &all->list[fk_graph->edges[i].child],
			.parent = &all->list[fk_graph->edges[i].parent],
			.parent_name = "",
			.on_delete = FOREIGN_KEY_CASCADE};
	const struct model *model =
		model_build(facts, n, &x->found.keys, arena);

	x->out->tables = arena_zero(arena, all->n + 1, sizeof *x->out->tables);
	for (size_t i = 0; i < all->n; i++)
		x->out->tables[i] = (struct net_table){
			.model = model_find(model, all->list[i].table->id),
			.has_local_children = fk_graph->has_local_children[i],
			.cascades_deletes = fk_graph->cascades_deletes[i]};
}

/* -- deletes that release unique values ------------------------------------ */
static void note_key(struct reading *x, const struct foreign_key *key)
{
	const size_t place = (size_t)(key->child - x->a->tables.list);

	x->out->has_references[place] |= key->parent_name != NULL;
	for (size_t i = 0; !key->parent_name && i < key->n; i++) {
		uint32_t field;

		x->out->has_unique[place] |=
			foreign_keys_field(key->child, key->columns[i],
					   &field) &&
			!key->child->table->fields[field]->is_key;
	}
}

static bool has_local_column(const struct connector_table *t,
			     const struct connector_schema *schema)
{
	for (size_t i = 0; i < schema->n; i++) {
		uint32_t field;

		if (!schema->columns[i].is_generated &&
		    !foreign_keys_field(t, schema->columns[i].name, &field))
			return true;
	}
	return false;
}

/* May a delete destroy what the source cannot restore? Another side may have
 * added a child that is not captured yet, and the source may not have the
 * target's cascade. */
static bool may_have_local_data(const struct reading *x, size_t place)
{
	const struct connector_table *t = &x->a->tables.list[place];
	const struct fk_graph *fk_graph = fk_graph_cached(x->a);
	const struct model_table *model = x->out->tables[place].model;

	return fk_graph->has_local_children[place] ||
	       fk_graph->cascades_deletes[place] || t->table->keeps_deleted ||
	       (model && ((t->is_two_way && model->may_be_referenced) ||
			  has_local_column(t, &x->found.looks[place].schema) ||
			  is_shared(x, place)));
}

/* A delete releases unique values, and needs those of the row's children. */
static void find_needed_deletes(struct reading *x)
{
	const struct fk_graph *fk_graph = fk_graph_cached(x->a);
	struct constraints *c = x->out;
	bool *has_local_data = new_flags(x);

	for (size_t i = 0; i < x->a->tables.n; i++)
		has_local_data[i] = may_have_local_data(x, i);
	fk_graph_mark_ancestors(fk_graph, has_local_data);
	c->needs_deletes = new_flags(x);
	for (size_t i = 0; i < x->a->tables.n; i++)
		c->needs_deletes[i] = c->has_unique[i] && !has_local_data[i];
	fk_graph_mark_descendants(fk_graph, c->needs_deletes);
}

/* -- reading --------------------------------------------------------------- */
static int read_keys(struct reading *x, struct err *e)
{
	const struct task_tables *all = &x->a->tables;
	const struct table_keys_request request = {x->a->spec, all->list,
						   all->n, x->is_former};

	for (size_t i = 0; i < all->n; i++)
		x->is_former[i] = !catalog_current(x->a->spec->catalog,
						   all->list[i].table->id);
	const int rc = table_keys_read(&request, &x->out->arena, &x->found, e);

	for (size_t i = 0; rc == 0 && i < all->n; i++) {
		const struct connector_look *look = &x->found.looks[i];

		if (look->code)
			return err_set(e, look->code, "table %.100s: %.300s",
				       look->name, look->why);
	}
	return rc;
}

int constraints_read(struct constraints *c, struct apply *a, struct err *e)
{
	if (c->tables && apply_now(a) - c->read_us < FRESH_US)
		return 0;
	constraints_clear(c);
	arena_init(&c->arena, BLOCK_BYTES);
	struct reading x = {.a = a, .out = c};

	x.is_former = new_flags(&x);
	if (fk_graph_refresh(a, false, e) || read_keys(&x, e))
		return e->code;
	c->has_unique = new_flags(&x);
	c->has_references = new_flags(&x);
	for (size_t i = 0; i < x.found.keys.n; i++)
		note_key(&x, &x.found.keys.list[i]);
	build_model(&x);
	find_needed_deletes(&x);
	c->read_us = apply_now(a);
	return 0;
}

void constraints_refresh(struct apply *a)
{
	enum { PAUSE_PER_READ = 20 };
	struct constraints *c = &a->gather->net.constraints;
	const int64_t from_us = apply_now(a);
	struct err e = {0};

	CHECK(net_current_phase(a) == NET_OFF);
	if (from_us < c->refresh_us)
		return;
	(void)constraints_read(c, a, &e);
	c->refresh_us = from_us + PAUSE_PER_READ * (apply_now(a) - from_us);
}

struct table_constraints constraints_of_table(const struct apply *a,
					      size_t place)
{
	const struct constraints *c = &a->gather->net.constraints;

	CHECK(place < a->tables.n);
	if (!c->tables)
		return (struct table_constraints){0};
	return (struct table_constraints){
		.is_known = true,
		.has_unique = c->has_unique[place],
		.has_references = c->has_references[place],
		.needs_deletes = c->needs_deletes[place]};
}
