/* The graph of the foreign keys among the target's tables. A *local* table is
 * one that the sync does not write. Its rows exist only in the target, and it
 * may be created at any time, so the graph is cached only briefly. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "node/task/table_keys.h"
#include "proto/definition.pb-c.h"

enum { FK_GRAPH_FRESH_US = 2 * 1000 * 1000 };

void fk_graph_free(struct fk_graph *k)
{
	free(k->edges);
	free(k->has_local_children);
	free(k->cascades_deletes);
	*k = (struct fk_graph){0};
}

static bool is_table_called(const struct apply *a, size_t place,
			    const char *name)
{
	return strcmp(a->tables.list[place].side->table, name) == 0;
}

/* Returns true if any sync writes this table of the target. */
static bool is_written_by_any(const struct apply *a, const char *name)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(a->spec->catalog, i)); i++) {
		const Synod__Definition__Side *side =
			catalog_side(t, apply_connection(a));
		if (side && side->is_target && strcmp(side->table, name) == 0)
			return true;
	}
	return false;
}

static void add_key(struct fk_graph *k, const struct apply *a, size_t n,
		    const struct foreign_key *key)
{
	const bool cascades = key->on_delete != FOREIGN_KEY_NO_ACTION;

	for (size_t parent = 0; parent < n; parent++) {
		const size_t n_before = k->n_edges;

		if (!is_table_called(a, parent, key->parent_name))
			continue;
		for (size_t child = 0; child < n; child++) {
			if (!is_table_called(a, child, key->child_name))
				continue;
			k->edges = mem_room(k->edges, k->n_edges, &k->cap,
					    sizeof *k->edges);
			k->edges[k->n_edges++] =
				(struct fk_edge){child, parent, cascades};
		}
		k->has_local_children[parent] |= k->n_edges == n_before;
		k->cascades_deletes[parent] |=
			cascades && is_written_by_any(a, key->child_name);
	}
}

int fk_graph_read(struct fk_graph *k, struct apply *a, size_t n, struct err *e)
{
	struct arena arena;
	struct foreign_keys keys = {.arena = &arena};

	fk_graph_free(k);
	k->has_local_children = mem_zero(n + 1, sizeof(bool));
	k->cascades_deletes = mem_zero(n + 1, sizeof(bool));
	arena_init(&arena, 4096);
	const int rc = table_keys_list(a->spec, a->handle, &keys, e);

	for (size_t i = 0; i < keys.n; i++)
		add_key(k, a, n, &keys.list[i]);
	arena_free(&arena);
	if (rc == 0)
		k->read_us = apply_now(a);
	return rc;
}

static bool has_field_off(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i]->off_percent > t->off_percent)
			return true;
	return false;
}

const struct fk_graph *fk_graph_cached(const struct apply *a)
{
	return &a->target->fk_graph;
}

bool fk_graph_is_fresh(const struct apply *a)
{
	const int64_t read_us = a->target->fk_graph.read_us;

	return read_us && apply_now(a) - read_us < FK_GRAPH_FRESH_US;
}

int fk_graph_refresh(struct apply *a, bool is_urgent, struct err *e)
{
	struct fk_graph *k = &a->target->fk_graph;

	if (!is_urgent && fk_graph_is_fresh(a))
		return 0;
	int rc = fk_graph_read(k, a, a->tables.n, e);
	if (rc)
		return rc;
	/* A field that is switched off is local data too. */
	for (size_t i = 0; i < a->tables.n; i++)
		k->has_local_children[i] |=
			has_field_off(a->tables.list[i].table);
	fk_graph_mark_ancestors(k, k->has_local_children);
	return 0;
}

static void spread_along_edges(const struct fk_graph *k, bool is_up,
			       bool *is_reached)
{
	for (bool has_more = true; has_more;) {
		has_more = false;
		for (size_t i = 0; i < k->n_edges; i++) {
			const struct fk_edge *x = &k->edges[i];
			size_t from = is_up ? x->child : x->parent;
			size_t to = is_up ? x->parent : x->child;

			has_more |= is_reached[from] && !is_reached[to];
			is_reached[to] |= is_reached[from];
		}
	}
}

void fk_graph_mark_ancestors(const struct fk_graph *k, bool *is_reached)
{
	spread_along_edges(k, true, is_reached);
}

void fk_graph_mark_descendants(const struct fk_graph *k, bool *is_reached)
{
	spread_along_edges(k, false, is_reached);
}

bool target_is_referenced(const struct apply *a, const struct apply_row *row)
{
	const struct connector *c = a->spec->connector;
	struct err e = {0};

	return c->apply.references.is_referenced &&
	       c->apply.references.is_referenced(a->handle, row->table, &e) !=
		       0;
}
