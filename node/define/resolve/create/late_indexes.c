/* Chooses the indexes of a new table that are built after its load. */
#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/source_cost.h"
#include "node/define/resolve/create/create.h"
#include "proto/level.h"
#include "proto/lookup.h"

/*
 * The node that builds them must reach both sides, and SQLite would block its
 * writers meanwhile.
 */
static bool builds_indexes_later(const struct compile *c,
				 const struct missing_table *l)
{
	return c->env->level >= LEVEL_COMPLETE_LOG && !l->into->node &&
	       !l->sync->batch_every_ms && l->sync->initial.load != LOAD_NONE &&
	       l->from->connector->kind != NATIVE_SQLITE &&
	       l->into->connector->kind != NATIVE_SQLITE &&
	       (!l->sync->is_two_way || l->sync->n_members == 2 ||
		l->sync->schema_from);
}

/* -- large tables ---------------------------------------------------------- */
/* Applications already use the target of a running sync. */
static bool may_lack_constraints(const struct compile *c,
				 const struct missing_table *l)
{
	return c->env->level >= LEVEL_CONTINUITY && l->details &&
	       !l->is_shared && !l->is_made && builds_indexes_later(c, l) &&
	       l->from->connector->measure && !sites_share_of(l->sync)[0] &&
	       !(c->env->current &&
		 lookup_sync_named(c->env->current, l->sync->name));
}

static const struct connector_table *find_source(const struct missing_table *l)
{
	for (size_t i = 0; i < l->from->n_tables; i++)
		if (strcmp(l->from->tables[i].side->table, l->was) == 0)
			return &l->from->tables[i];
	return NULL;
}

static void measure_source(struct compile *c,
			   const struct compile_connection *from)
{
	size_t *places = arena_zero(c->arena, c->n_missing, sizeof *places);
	struct source_cost cost = {.tables = arena_zero(c->arena, c->n_missing,
							sizeof *cost.tables)};

	for (size_t i = 0; i < c->n_missing; i++) {
		const struct missing_table *l = &c->missing[i];

		if (l->from != from || !may_lack_constraints(c, l))
			continue;
		places[cost.n_tables] = i;
		cost.tables[cost.n_tables].table = find_source(l);
		cost.n_tables += cost.tables[cost.n_tables].table != NULL;
	}
	if (cost.n_tables == 0)
		return;
	const struct connector_target target = compile_target(c, from);

	from->connector->measure(&target, &cost);
	for (size_t i = 0; i < cost.n_tables; i++)
		c->missing[places[i]].is_large =
			cost.tables[i].bytes > LARGE_TABLE_BYTES;
}

void create_find_large_tables(struct compile *c)
{
	for (size_t i = 0; c->n_missing && i < c->out->n_connections; i++)
		measure_source(c, &c->connections[i]);
}

/* -- indexes --------------------------------------------------------------- */
static bool is_referenced(const struct missing_table *l,
			  const struct schema_object *index)
{
	for (size_t i = 0; i < l->details->n; i++) {
		const struct schema_object *o = &l->details->objects[i];

		if (o->kind == OBJECT_FOREIGN_KEY &&
		    strcmp(o->parent, index->table) == 0 &&
		    name_list_has(o->details, index->columns.names[0]))
			return true;
	}
	return false;
}

/* The sync must find rows by the primary key, and not by this index. */
static bool may_lack_uniqueness(const struct missing_table *l,
				const struct schema_object *index)
{
	const struct schema_object *key =
		schema_find(schema_span(l->details, l->pair.target),
			    OBJECT_PRIMARY_KEY, NULL);
	size_t n_keys = 0;

	if (!l->is_large || !index->is_unique || !key || key->obstacle ||
	    strstr(key->options, "DEFERRABLE") || is_referenced(l, index))
		return false;
	for (size_t i = 0; i < l->schema.n; i++) {
		const struct connector_column *column = &l->schema.columns[i];

		if (column->is_key &&
		    !name_list_has(key->columns, column->name))
			return false;
		n_keys += column->is_key;
	}
	return n_keys == key->columns.n;
}

/* PostgreSQL can build the index of such a constraint without blocking. */
static bool is_plain_constraint(struct object_span table,
				const struct schema_object *index)
{
	return index->is_constraint && syntax_skip(index->options, "unique") &&
	       !syntax_find(index->options, "deferrable") &&
	       !syntax_find(schema_find(table, OBJECT_TABLE, NULL)->options,
			    "partition by");
}

/* A foreign key or an AUTO_INCREMENT column needs its index from the start. */
bool create_defers_index(const struct compile *c, const struct missing_table *l,
			 struct object_span table,
			 const struct schema_object *index)
{
	if (!builds_indexes_later(c, l) || index->kind != OBJECT_INDEX ||
	    (index->options[0] && !is_plain_constraint(table, index)) ||
	    !index->columns.n ||
	    (schema_is_restriction(index) && !may_lack_uniqueness(l, index)))
		return false;
	for (const struct schema_object *o = table.begin; o != table.end; o++)
		if ((o->kind == OBJECT_FOREIGN_KEY && !o->obstacle &&
		     name_list_has(o->columns, index->columns.names[0])) ||
		    (o->kind == OBJECT_IDENTITY &&
		     strcmp(o->name, index->columns.names[0]) == 0))
			return false;
	return true;
}
