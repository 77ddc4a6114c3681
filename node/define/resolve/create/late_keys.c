/* Chooses the foreign keys that a new sync adds after the load: those of large
 * tables, and in a mirror those that form a cycle. No order of the tables can
 * satisfy a cycle during a load, so its rows, and all rows that depend on
 * those, would pass through the dead-letter queue. */
#include <string.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/create/create.h"
#include "proto/lookup.h"

/* There is one vertex for each entry of compile.missing. */
struct vertex {
	size_t *parents; /* one for each key; SIZE_MAX: not in the graph */
	size_t n_parents;
	size_t last_search; /* that visited it */
};

static bool is_candidate(const struct compile *c, const struct missing_table *l)
{
	return !l->is_made && l->details && !l->is_shared &&
	       (!l->sync->is_two_way ||
		(l->is_large && l->sync->schema_from)) &&
	       l->sync->schema == DEFINE_SCHEMA_MIRROR &&
	       l->into->connector->alter.read &&
	       l->into->connector->kind != NATIVE_SQLITE &&
	       !(c->env->current &&
		 lookup_sync_named(c->env->current, l->sync->name));
}

static size_t find_parent(const struct compile *c,
			  const struct missing_table *l,
			  const struct foreign_key *key)
{
	for (size_t i = 0; key->parent_name && i < c->n_missing; i++) {
		const struct missing_table *p = &c->missing[i];

		if (p != l && p->sync == l->sync && p->into == l->into &&
		    strcmp(p->was, key->parent_name) == 0)
			return i;
	}
	return SIZE_MAX;
}

/* The recursion is at most as deep as there are tables. */
static bool has_path(struct vertex *graph, size_t from, size_t to,
		     size_t search)
{
	if (from == SIZE_MAX || graph[from].last_search == search)
		return false;
	graph[from].last_search = search;
	bool is_found = from == to;

	for (size_t i = 0; !is_found && i < graph[from].n_parents; i++)
		is_found = has_path(graph, graph[from].parents[i], to, search);
	return is_found;
}

static const char *type_in_source(const struct missing_table *l,
				  const char *column)
{
	for (size_t i = 0; i < l->source.n; i++)
		if (strcmp(l->source.columns[i].name, column) == 0)
			return l->source.columns[i].native;
	return "";
}

static bool can_add_later(const struct missing_table *l,
			  const struct foreign_key *key,
			  const struct missing_table *parent)
{
	const struct object_span wanted =
		schema_span(l->details, l->pair.target);

	/* The target must repeat the deletes that the source does not log. */
	if (key->on_delete && !l->from->connector->traits.tells_cascades)
		return false;
	/* In a bidirectional sync, the target's cascades matter too. */
	if (l->sync->is_two_way && (key->on_delete || key->on_update))
		return false;
	/* MariaDB and MySQL need equal types, which only creation adjusts. */
	for (size_t i = 0;
	     l->into->connector->kind == NATIVE_MARIADB && i < key->n; i++)
		if (strcmp(type_in_source(l, key->columns[i]),
			   type_in_source(parent, key->parent_columns[i])) != 0)
			return false;
	for (const struct schema_object *o = wanted.begin; o != wanted.end; o++)
		if (o->kind == OBJECT_FOREIGN_KEY && o->obstacle)
			return false;
	return schema_find(wanted, OBJECT_FOREIGN_KEY, NULL);
}

static const struct missing_table *
find_any_parent(const struct compile *c, const struct missing_table *l,
		const struct foreign_key *key)
{
	const size_t place = find_parent(c, l, key);

	if (place != SIZE_MAX)
		return &c->missing[place];
	return key->parent_name && strcmp(key->parent_name, l->was) == 0 ? l
									 : NULL;
}

void create_defer_large_keys(struct compile *c)
{
	create_find_large_tables(c);
	for (size_t i = 0; i < c->n_missing; i++) {
		struct missing_table *l = &c->missing[i];
		const size_t n = l->n_keys;

		if (!l->is_large || !is_candidate(c, l))
			continue;
		struct foreign_key *kept =
			arena_zero(c->arena, n, sizeof *kept);

		l->n_keys = 0;
		for (size_t j = 0; j < n; j++) {
			const struct missing_table *parent =
				find_any_parent(c, l, &l->keys[j]);

			if (!parent || !can_add_later(l, &l->keys[j], parent))
				kept[l->n_keys++] = l->keys[j];
		}
		l->keys = kept;
	}
}

static size_t count_foreign_keys(struct object_span table)
{
	size_t n = 0;

	for (const struct schema_object *o = table.begin; o != table.end; o++)
		n += o->kind == OBJECT_FOREIGN_KEY;
	return n;
}

/* The later comparison adds every key that the target lacks, so the plan must
 * not have omitted one for another reason. */
bool create_defers_all_keys(const struct compile *c,
			    const struct missing_table *l,
			    struct object_span table)
{
	const size_t n = count_foreign_keys(table);

	if (!l->is_large || l->sync->schema == DEFINE_SCHEMA_MIRROR || n == 0 ||
	    n != count_foreign_keys(schema_span(l->details, l->pair.target)))
		return false;
	for (size_t i = 0; i < l->n_keys; i++) {
		const struct foreign_key *key = &l->keys[i];
		const struct missing_table *parent = find_any_parent(c, l, key);

		if (key->parent_name &&
		    (!parent || !can_add_later(l, key, parent) ||
		     (key->on_update &&
		      !l->from->connector->traits.tells_cascades)))
			return false;
	}
	return true;
}

void create_defer_cycles(struct compile *c)
{
	struct vertex *graph =
		arena_zero(c->arena, c->n_missing, sizeof *graph);
	size_t search = 0;

	for (size_t i = 0; i < c->n_missing; i++) {
		const struct missing_table *l = &c->missing[i];
		struct vertex *v = &graph[i];

		v->n_parents = is_candidate(c, l) ? l->n_keys : 0;
		v->parents = arena_zero(c->arena, v->n_parents, sizeof(size_t));
		for (size_t j = 0; j < v->n_parents; j++)
			v->parents[j] = find_parent(c, l, &l->keys[j]);
	}
	for (size_t i = 0; i < c->n_missing; i++) {
		struct missing_table *l = &c->missing[i];
		const struct vertex *v = &graph[i];

		if (v->n_parents == 0)
			continue;
		struct foreign_key *kept =
			arena_zero(c->arena, l->n_keys, sizeof *kept);

		l->n_keys = 0;
		for (size_t j = 0; j < v->n_parents; j++)
			if (!has_path(graph, v->parents[j], i, ++search) ||
			    !can_add_later(l, &l->keys[j],
					   &c->missing[v->parents[j]]))
				kept[l->n_keys++] = l->keys[j];
		l->keys = kept;
	}
}
