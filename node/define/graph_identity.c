/* Host names say little: a database has aliases and poolers. So the
 * servers are asked who they are. Their answers are only compared with each
 * other, because a restart or a failover changes them. */
#include <string.h>

#include "cluster/core/catalog.h"
#include "node/define/graph.h"
#include "proto/level.h"
#include "proto/lookup.h"

struct member {
	struct compile_connection *k;
	const char *first_sync; /* NULL: none uses it */
	bool has_more_syncs, is_target;
};

static void note_sync(struct compile *c, struct member *members,
		      const char *name, connection_set all,
		      connection_set targets)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct member *m = &members[i];
		const connection_set bit = catalog_bit(m->k->definition->id);

		if (!(all & bit))
			continue;
		m->has_more_syncs |=
			m->first_sync && strcmp(m->first_sync, name) != 0;
		m->first_sync = m->first_sync ? m->first_sync : name;
		m->is_target |= (targets & bit) != 0;
	}
}

static struct member *list_members(struct compile *c)
{
	const Synod__Definition__Definition *old = c->env->current;
	struct member *members =
		arena_zero(c->arena, c->out->n_connections, sizeof *members);

	for (size_t i = 0; i < c->out->n_connections; i++)
		members[i].k = &c->connections[i];
	for (size_t i = 0; i < c->text->n_syncs; i++) {
		const struct define_sync *s = &c->text->syncs[i];
		connection_set all = 0, targets = 0;

		for (size_t j = 0; j < s->n_members; j++) {
			const connection_set bit = catalog_bit(
				compile_connection(c, s->members[j].text)
					->definition->id);

			all |= bit;
			targets |= j || s->is_two_way ? bit : 0;
		}
		note_sync(c, members, s->name, all, targets);
	}
	for (size_t i = 0; old && !c->env->prune && i < old->n_syncs; i++) {
		const Synod__Definition__Sync *s = old->syncs[i];
		connection_set all = 0;

		for (size_t j = 0; j < s->n_connection_ids; j++)
			all |= catalog_bit(s->connection_ids[j]);
		note_sync(c, members, s->name, all,
			  s->is_two_way
				  ? all
				  : all & ~catalog_bit(s->connection_ids[0]));
	}
	return members;
}

static const char *database_name(const Synod__Definition__Connection *k)
{
	for (size_t i = 0; i < k->n_options; i++)
		if (strcmp(k->options[i]->name, "database") == 0)
			return k->options[i]->value;
	return "";
}

/* Would it matter if they were one? Two hosts can have different databases at
 * one path, and sites are different by definition. */
static bool may_meet(const struct member *a, const struct member *b)
{
	const struct connector *x = a->k->connector, *y = b->k->connector;

	return x && y &&
	       (x == y || (x->identify && x->identify == y->identify)) &&
	       (!x->traits.is_on_one_host || x->traits.gives_what_fits) &&
	       a->first_sync && b->first_sync &&
	       (a->is_target || b->is_target) &&
	       (a->has_more_syncs || b->has_more_syncs ||
		strcmp(a->first_sync, b->first_sync) != 0) &&
	       !a->k->definition->list[0] && !b->k->definition->list[0];
}

static bool identify(struct compile *c, struct compile_connection *k)
{
	const struct connector_target target = compile_target(c, k);
	char text[CONNECTOR_TEXT_MAX];
	struct err e = {0};

	if (!k->identity)
		k->identity =
			k->connector->identify && !k->is_down && !k->node &&
					k->connector->identify(&target, text,
							       sizeof text,
							       &e) == 0
				? arena_strdup(c->arena, text)
				: "";
	return k->identity[0] != '\0';
}

/* As the active definition has it; 0 if the connection is new or has moved. */
static uint32_t find_recorded(const struct compile *c, const struct member *m)
{
	const Synod__Definition__Connection *now = m->k->definition,
					    *was = lookup_connection(
						    c->env->current, now->id);

	if (!was ||
	    (was != now && !define_is_same_address(m->k->connector, was, now)))
		return 0;
	return was->same_as ? was->same_as : was->id;
}

static bool is_same(struct compile *c, struct member *a, struct member *b)
{
	if (define_is_same_address(a->k->connector, a->k->definition,
				   b->k->definition))
		return true;
	/* A server of another file may be down, and would delay the plan. */
	const bool is_worth_asking =
		(a->k->is_used && b->k->is_used) ||
		((a->k->is_used || b->k->is_used) &&
		 strcmp(database_name(a->k->definition),
			database_name(b->k->definition)) == 0);

	if (!is_worth_asking || !identify(c, a->k) || !identify(c, b->k))
		return find_recorded(c, a) &&
		       find_recorded(c, a) == find_recorded(c, b);
	return strcmp(a->k->identity, b->k->identity) == 0;
}

void graph_identify(struct compile *c)
{
	struct member *members = list_members(c);
	const size_t n = c->out->n_connections;

	for (size_t i = 0; i < n; i++)
		members[i].k->database_id = members[i].k->definition->id;
	for (size_t i = 0; i < n * n; i++) {
		struct member *a = &members[i / n], *b = &members[i % n];
		const uint32_t low = a->k->database_id,
			       high = b->k->database_id;

		if (low >= high || !may_meet(a, b) || !is_same(c, a, b))
			continue;
		for (size_t j = 0; j < n; j++)
			if (members[j].k->database_id == high)
				members[j].k->database_id = low;
	}
	/* A connection that the file lacks is borrowed from the active
	 * definition. */
	for (size_t i = 0; c->env->level >= LEVEL_COMPLETE_LOG && i < n; i++) {
		struct compile_connection *k = members[i].k;

		k->definition = c->out->connections[i] = arena_copy(
			c->arena, k->definition, sizeof *k->definition);
		k->definition->same_as = k->database_id == k->definition->id ||
							 !k->connector->identify
						 ? 0
						 : k->database_id;
	}
}

static bool is_same_server(struct compile *c, struct compile_connection *a,
			   struct compile_connection *b)
{
	return a == b || (identify(c, a) && identify(c, b) &&
			  strncmp(a->identity, b->identity,
				  strcspn(a->identity, "\n") + 1) == 0);
}

uint32_t graph_locate(struct compile *c, struct compile_connection *k,
		      const char **table)
{
	if (k->connector->kind != NATIVE_MARIADB || !strchr(*table, '.'))
		return k->database_id;
	const size_t n = strcspn(*table, ".");

	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct compile_connection *other = &c->connections[i];
		const char *name = database_name(other->definition);

		if (other->connector &&
		    other->connector->kind == NATIVE_MARIADB &&
		    strlen(name) == n && strncmp(name, *table, n) == 0 &&
		    is_same_server(c, k, other)) {
			*table += n + 1;
			return other->database_id;
		}
	}
	return k->database_id;
}
