/* The connections of a definition that is being compiled, and their IDs. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/*
 * Returns an unused connection ID, or 0. An ID of the active definition is not
 * reused, because positions and checkpoints are stored by ID.
 */
static uint32_t free_id(const struct compile *c)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		if (!lookup_connection(c->env->current, id) &&
		    !lookup_connection(c->out, id))
			return id;
	return 0;
}

static void take_options(struct compile *c, const struct define_connection *k,
			 Synod__Definition__Connection *out)
{
	const struct connector_option *o = k->connector->options;
	const struct connector_tree *fitted = stored_options(c, k);
	size_t n = 0;
	while (o && o[n].name)
		n++;
	if (n == 0)
		return;
	out->options = arena_alloc(c->arena, n * sizeof(out->options[0]));
	/*
	 * Use the connector's order, so that reordering the file is no change.
	 */
	for (; o && o->name; o++) {
		const char *value = fitted ? stored_value(c, fitted, o)
					   : define_given(k, o);

		if (!value)
			continue;
		if (o->level > c->env->level)
			config_problem_add(
				c->problems, k->key->place, PROBLEM_CONFLICT,
				"connection '%.64s': '%s' requires all nodes to be upgraded; "
				"finish the upgrade, or remove that option",
				k->name, o->name);
		Synod__Definition__Option *option =
			arena_alloc(c->arena, sizeof *option);
		synod__definition__option__init(option);
		option->name = lend(o->name);
		option->value = lend(value);
		out->options[out->n_options++] = option;
	}
}

static void take_zone(struct compile *c, const struct define_connection *k,
		      Synod__Definition__Connection *out)
{
	if (!k->zone)
		return;
	out->zone = lend(k->zone);
	if (c->env->level < LEVEL_ZONES)
		config_problem_add(
			c->problems, k->key->place, PROBLEM_CONFLICT,
			"connection '%.64s': 'zone' requires all nodes to be upgraded; "
			"finish the upgrade, or remove that option",
			k->name);
}

/* Every node must be able to read the text of the definition. */
static void check_url_level(struct compile *c,
			    const struct define_connection *k)
{
	bool has_url = define_is_from_url(k->type_key);

	for (size_t i = 0; i < k->options.n; i++)
		has_url |= define_is_from_url(k->options.keys[i]);
	if (has_url && c->env->level < LEVEL_COMPLETE_LOG)
		config_problem_add(
			c->problems, k->key->place, PROBLEM_CONFLICT,
			"connection '%.64s': 'url' requires all nodes to be upgraded; "
			"finish the upgrade, or use separate options",
			k->name);
}

static void room_for_connections(struct compile *c, size_t n)
{
	c->out->connections =
		arena_alloc(c->arena, n * sizeof(c->out->connections[0]));
	c->connections = arena_alloc(c->arena, n * sizeof(c->connections[0]));
}

static void add_connection(struct compile *c,
			   Synod__Definition__Connection *definition,
			   struct config_place place)
{
	size_t n = c->out->n_connections++;
	c->out->connections[n] = definition;
	c->connections[n] = (struct compile_connection){
		.definition = definition,
		.connector = tracking_connector(
			connector_in(c->env->connector, definition->type),
			definition),
		.database_id = definition->same_as ? definition->same_as
						   : definition->id,
		.place = place};
}

static void take_connection(struct compile *c,
			    const struct define_connection *k,
			    const struct define_list *list)
{
	Synod__Definition__Connection *out = arena_alloc(c->arena, sizeof *out);
	const Synod__Definition__Connection *old =
		lookup_connection_named(c->env->current, k->name);
	synod__definition__connection__init(out);
	out->name = lend(k->name);
	out->type = lend(k->type);
	take_options(c, k, out);
	take_zone(c, k, out);
	check_url_level(c, k);
	resolve_unreported_changes(c, k, out);
	if (list)
		out->list = lend(list->name);
	if (old && strcmp(old->type, k->type) == 0)
		out->id = old->id;
	else
		out->id = list ? sites_next_id(c) : free_id(c);
	if (old && old->id == out->id)
		resolve_address_change(c, k, old, out);
	if (out->id == 0) {
		config_problem_add(
			c->problems, k->key->place, PROBLEM_LIMIT,
			"cannot add connection '%.64s': the limit is %d, including those that this revision removes; "
			"remove unused ones in a revision of their own first",
			k->name, LIMIT_CONNECTIONS);
		return;
	}
	add_connection(c, out, k->key->place);
}

void resolve_connections(struct compile *c)
{
	const struct define_text *d = c->text;
	const Synod__Definition__Definition *old = c->env->current;

	room_for_connections(c, d->n_connections +
					(old ? old->n_connections : 0) + 2);
	/* Add sites last, because low IDs get the better key ranges. */
	for (int are_sites = 0; are_sites < 2; are_sites++)
		for (size_t i = 0; i < d->n_connections; i++) {
			const struct define_list *list =
				define_list_of(d, d->connections[i].name);
			if ((list != NULL) == are_sites)
				take_connection(c, &d->connections[i], list);
		}
	/* A file without `connections` keeps the active ones. */
	bool is_pruned = c->env->prune && d->connections_key;
	for (size_t i = 0; old && i < old->n_connections && !is_pruned; i++)
		if (!lookup_connection_named(c->out,
					     old->connections[i]->name) &&
		    !sites_is_removed(c, old->connections[i]))
			add_connection(c, old->connections[i],
				       (struct config_place){0});
	if (c->out->n_connections > LIMIT_CONNECTIONS)
		config_problem_add(
			c->problems, (struct config_place){0}, PROBLEM_LIMIT,
			"the definition has %zu connections; the limit is %d; "
			"remove some, or use a second cluster",
			c->out->n_connections, LIMIT_CONNECTIONS);
}

void resolve_keep_connections(struct compile *c,
			      const Synod__Definition__Definition *old)
{
	room_for_connections(c, old->n_connections);
	for (size_t i = 0; i < old->n_connections; i++)
		add_connection(c, old->connections[i],
			       (struct config_place){0});
}

struct compile_connection *compile_connection(struct compile *c,
					      const char *name)
{
	for (size_t i = 0; i < c->out->n_connections; i++)
		if (strcmp(c->connections[i].definition->name, name) == 0)
			return &c->connections[i];
	return NULL;
}

struct compile_connection *compile_connection_of(struct compile *c, uint32_t id)
{
	for (size_t i = 0; i < c->out->n_connections; i++)
		if (c->connections[i].definition->id == id)
			return &c->connections[i];
	return NULL;
}

/* For a diff within one connection, adds a copy of it under a member's name. */
static void add_alias(struct compile *c, const struct define_sync *s,
		      const struct define_name *member)
{
	const struct compile_connection *of =
		compile_connection(c, s->only_connection);
	const struct compile_connection *alias =
		compile_connection(c, member->text);
	const char *why = NULL;

	if (!of)
		why = "is not defined";
	else if (of->definition->has_book)
		why = "is an API and cannot be compared with itself";
	else if (alias ? alias->definition->options != of->definition->options
		       : free_id(c) == 0)
		why = "is compared with itself under the names 'from' and 'to', which are already in use; "
		      "specify a single sync";
	if (why)
		config_problem_add(c->problems, member->node->place,
				   PROBLEM_REFERENCE, "connection '%.64s' %s",
				   s->only_connection, why);
	if (why || alias)
		return;
	Synod__Definition__Connection *copy =
		arena_copy(c->arena, of->definition, sizeof *copy);

	copy->name = lend(member->text);
	copy->id = free_id(c);
	add_connection(c, copy, of->place);
}

void resolve_aliases(struct compile *c)
{
	for (size_t i = 0; i < c->text->n_syncs; i++) {
		const struct define_sync *s = &c->text->syncs[i];

		for (size_t j = 0; s->only_connection && j < s->n_members; j++)
			add_alias(c, s, &s->members[j]);
	}
}

/*
 * Marks the connections that the file's syncs use, or that the file declares.
 */
void resolve_used_connections(struct compile *c)
{
	const struct define_text *d = c->text;
	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i].n_members; j++) {
			const struct define_name *m = &d->syncs[i].members[j];
			struct compile_connection *k =
				compile_connection(c, m->text);
			if (k) {
				k->is_used = true;
				resolve_capabilities(c, &d->syncs[i], j, k);
				continue;
			}
			config_problem_add(
				c->problems, m->node->place, PROBLEM_REFERENCE,
				"connection '%.64s' is not defined", m->text);
			config_problem_note(c->problems,
					    "define it under 'connections'");
		}
	for (size_t i = 0; i < c->out->n_connections; i++)
		if (c->connections[i].place.line > 0 && !d->is_diff)
			c->connections[i].is_used = true;
}

const struct connector_table *
compile_table_of(const struct compile_connection *k, uint32_t id)
{
	/* The tables are in the order of their IDs, unless the definition was
	 * rearranged. */
	for (size_t from = 0, to = k->n_tables; from < to;) {
		const size_t at = from + (to - from) / 2;

		if (k->tables[at].table->id == id)
			return &k->tables[at];
		if (k->tables[at].table->id < id)
			from = at + 1;
		else
			to = at;
	}
	for (size_t i = 0; i < k->n_tables; i++)
		if (k->tables[i].table->id == id)
			return &k->tables[i];
	return NULL;
}

struct connector_table *compile_add_table(struct compile_connection *k)
{
	CHECK(k);
	k->tables = mem_room(k->tables, k->n_tables, &k->cap_tables,
			     sizeof k->tables[0]);
	return &k->tables[k->n_tables++];
}

void compile_add_active_table(struct compile *c,
			      const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		*compile_add_table(
			compile_connection_of(c, t->sides[i]->connection_id)) =
			(struct connector_table){
				.table = mapping_raw(t, t->sides[i], c->arena),
				.side = t->sides[i],
				.is_two_way = c->only_sync->is_two_way};
}
