#include "node/task/cascade/cascade_graph.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/journal/layout.h"

static void add_table(struct cascade_graph *g, const char *name,
		      struct connector_table read)
{
	g->looks[g->n_tables] =
		(struct connector_look){.name = name, .wants_keys = true};
	g->tables[g->n_tables++] = (struct cascade_table){.read = read};
}

static void reserve_tables(struct cascade_graph *g, size_t n)
{
	g->tables = mem_grow(g->tables, (n + 1) * sizeof *g->tables);
	g->looks = mem_grow(g->looks, (n + 1) * sizeof *g->looks);
}

void cascade_graph_init(struct cascade_graph *g,
			const struct connector_table *synced, size_t n)
{
	*g = (struct cascade_graph){.n_synced = n, .names.arena = &g->arena};
	arena_init(&g->arena, 16384);
	reserve_tables(g, n);
	for (size_t i = 0; i < n; i++)
		add_table(g, synced[i].side->table, synced[i]);
}

void cascade_graph_clear(struct cascade_graph *g)
{
	free(g->tables);
	free(g->looks);
	free(g->edges.list);
	free(g->unfollowed.list);
	arena_free(&g->arena);
	*g = (struct cascade_graph){0};
}

/* -- tables ---------------------------------------------------------------- */
static bool has_table(const struct cascade_graph *g, const char *name)
{
	for (size_t i = 0; i < g->n_tables; i++)
		if (strcmp(g->looks[i].name, name) == 0)
			return true;
	return false;
}

/* The list of names does not show ON UPDATE actions, so every child of a
 * replicated table is added. */
static void add_children(struct cascade_graph *g, size_t parent)
{
	for (size_t i = 0; i < g->names.n; i++) {
		const struct foreign_key *key = &g->names.list[i];

		if ((parent < g->n_synced ||
		     key->on_delete != FOREIGN_KEY_NO_ACTION) &&
		    strcmp(key->parent_name, g->looks[parent].name) == 0 &&
		    !has_table(g, key->child_name))
			add_table(g, key->child_name,
				  (struct connector_table){0});
	}
}

int cascade_graph_describe(struct cascade_graph *g, const struct connector *k,
			   const struct connector_target *target, struct err *e)
{
	CHECK(g->n_tables == g->n_synced);
	if (!k->read.find_by || !k->describe_all)
		return 0;
	reserve_tables(g, g->n_synced + g->names.n);
	for (size_t i = 0; i < g->n_tables; i++)
		add_children(g, i);
	const int rc =
		k->describe_all(target, g->looks, g->n_tables, &g->arena, e);

	for (size_t i = g->n_synced; rc == 0 && i < g->n_tables; i++)
		if (!g->looks[i].code)
			g->tables[i].read = layout_of_other(
				&g->looks[i].schema, target->connection->id,
				&g->arena);
	return rc;
}

/* -- edges ----------------------------------------------------------------- */
static void add_edge(struct cascade_graph *g, struct cascade_edge edge)
{
	const bool is_followed =
		edge.key.parent_id &&
		!(edge.is_on_update && edge.action == FOREIGN_KEY_CASCADE);
	struct cascade_edges *to = is_followed ? &g->edges : &g->unfollowed;

	if (edge.action == FOREIGN_KEY_NO_ACTION)
		return;
	to->list = mem_room(to->list, to->n, &to->cap, sizeof edge);
	to->list[to->n++] = edge;
}

static bool is_named(const struct cascade_graph *g, size_t table,
		     const char *name)
{
	const Synod__Definition__Side *side = g->tables[table].read.side;

	return strcmp(side ? side->table : g->looks[table].name, name) == 0;
}

/* Several replicated tables can be parts of one table in the database, so a key
 * can have several parents. */
static void add_foreign_key(struct cascade_graph *g, size_t child,
			    struct foreign_key key)
{
	for (size_t i = 0; key.parent_name && i < g->n_tables; i++) {
		struct cascade_edge edge = {
			.parent = i, .child = child, .action = key.on_delete};

		if (!is_named(g, i, key.parent_name))
			continue;
		key.child = &g->tables[child].read;
		key.parent = &g->tables[i].read;
		if (key.n && key.child->table && key.parent->table) {
			const struct foreign_key logged =
				foreign_key_as_logged(&key);

			(void)foreign_key_to_deps(&logged, &edge.key);
		}
		add_edge(g, edge);
		edge.action = key.on_update;
		edge.is_on_update = true;
		add_edge(g, edge);
	}
}

/* Only the names are known of the keys of a table without a description. */
static void link_table(struct cascade_graph *g, size_t child)
{
	const struct connector_look *look = &g->looks[child];

	for (size_t i = 0; !look->code && i < look->schema.n_keys; i++)
		add_foreign_key(g, child, look->schema.keys[i]);
	for (size_t i = 0; look->code && i < g->names.n; i++)
		if (strcmp(g->names.list[i].child_name, look->name) == 0)
			add_foreign_key(g, child, g->names.list[i]);
}

void cascade_graph_link(struct cascade_graph *g)
{
	CHECK(g->edges.n == 0);
	for (size_t i = 0; i < g->n_tables; i++)
		if (!g->tables[i].has_no_parents)
			link_table(g, i);
}

/* -- reachability ---------------------------------------------------------- */
void cascade_graph_add_ancestors(const struct cascade_graph *g, bool *tables)
{
	for (bool has_grown = true; has_grown;) {
		has_grown = false;
		for (size_t i = 0; i < g->edges.n; i++) {
			const struct cascade_edge *edge = &g->edges.list[i];

			if (tables[edge->child] && !tables[edge->parent])
				has_grown = tables[edge->parent] = true;
		}
	}
}

static bool add_deleted_children(const struct cascade_edges *edges,
				 bool *tables)
{
	bool has_grown = false;

	for (size_t i = 0; i < edges->n; i++) {
		const struct cascade_edge *edge = &edges->list[i];

		if (cascade_edge_deletes(edge) && tables[edge->parent] &&
		    !tables[edge->child])
			has_grown = tables[edge->child] = true;
	}
	return has_grown;
}

void cascade_graph_add_deleted(const struct cascade_graph *g, bool *tables)
{
	while (add_deleted_children(&g->edges, tables) ||
	       add_deleted_children(&g->unfollowed, tables))
		continue;
}
