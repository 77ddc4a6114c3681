/*
 * Finds connections that reach the same database. Host names do not show that,
 * because of aliases and poolers, so each server is asked for its identity. The
 * answers are only compared with each other, because a restart or a failover
 * changes them.
 */
#include <string.h>
#include <sys/stat.h>

#include "cluster/core/definitions/catalog.h"
#include "connectors/common/schema/model.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

struct identity_member {
	struct compile_connection *k;
	const char *first_sync; /* NULL: none uses it */
	bool has_more_syncs, is_target;
};

static void note_sync(struct compile *c, struct identity_member *members,
		      const char *name, connection_set all,
		      connection_set targets)
{
	for (size_t i = 0; i < c->out->n_connections; i++) {
		struct identity_member *m = &members[i];
		const connection_set bit = catalog_bit(m->k->definition->id);

		if (!(all & bit))
			continue;
		m->has_more_syncs |=
			m->first_sync && strcmp(m->first_sync, name) != 0;
		m->first_sync = m->first_sync ? m->first_sync : name;
		m->is_target |= (targets & bit) != 0;
	}
}

static struct identity_member *list_members(struct compile *c)
{
	const Synod__Definition__Definition *old = c->env->current;
	struct identity_member *members =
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

static const char *find_option(const struct compile_connection *k,
			       const char *name)
{
	for (size_t i = 0; i < k->definition->n_options; i++)
		if (strcmp(k->definition->options[i]->name, name) == 0)
			return k->definition->options[i]->value;
	return "";
}

/*
 * Could the two be the same database, and would that matter? Two zones can have
 * different files at one path, and sites are different by definition.
 */
static bool may_meet(const struct identity_member *a,
		     const struct identity_member *b)
{
	const struct connector *x = a->k->connector, *y = b->k->connector;

	return x && y &&
	       (x == y || (x->identify && x->identify == y->identify)) &&
	       (!x->traits.is_on_one_host ||
		strcmp(a->k->definition->zone, b->k->definition->zone) == 0) &&
	       a->first_sync && b->first_sync &&
	       (a->is_target || b->is_target) &&
	       (a->has_more_syncs || b->has_more_syncs ||
		strcmp(a->first_sync, b->first_sync) != 0) &&
	       !a->k->definition->list[0] && !b->k->definition->list[0];
}

/* Identifies a file by device and inode. Returns "" if this host lacks it. */
static const char *identify_file(struct compile *c, const char *path,
				 const char *base_dir)
{
	struct stat s;

	if (path[0] != '/' && base_dir && base_dir[0])
		path = schema_text(c->arena, "%s/%s", base_dir, path);
	return stat(path, &s)
		       ? ""
		       : schema_text(c->arena, "%ju %ju", (uintmax_t)s.st_dev,
				     (uintmax_t)s.st_ino);
}

static bool identify(struct compile *c, struct compile_connection *k)
{
	const struct connector_target target = compile_target(c, k);
	char text[CONNECTOR_TEXT_MAX];
	struct err e = {0};

	if (!k->identity && k->connector->traits.is_on_one_host &&
	    find_option(k, "path")[0])
		k->identity = identify_file(c, find_option(k, "path"),
					    target.base_dir);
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

/*
 * Returns the database ID that the active definition records, or 0 if the
 * connection is new or has another address.
 */
static uint32_t find_recorded(const struct compile *c,
			      const struct identity_member *m)
{
	const Synod__Definition__Connection *now = m->k->definition,
					    *was = lookup_connection(
						    c->env->current, now->id);

	if (!was ||
	    (was != now && !define_is_same_address(m->k->connector, was, now)))
		return 0;
	return was->same_as ? was->same_as : was->id;
}

static bool is_same(struct compile *c, struct identity_member *a,
		    struct identity_member *b)
{
	if (define_is_same_address(a->k->connector, a->k->definition,
				   b->k->definition))
		return true;
	/*
	 * Avoid asking a server that this file does not use. It may be down,
	 * which would delay the plan.
	 */
	const bool is_worth_asking =
		(a->k->is_used && b->k->is_used) ||
		((a->k->is_used || b->k->is_used) &&
		 strcmp(find_option(a->k, "database"),
			find_option(b->k, "database")) == 0);

	if (!is_worth_asking || !identify(c, a->k) || !identify(c, b->k))
		return find_recorded(c, a) &&
		       find_recorded(c, a) == find_recorded(c, b);
	return strcmp(a->k->identity, b->k->identity) == 0;
}

/* These keys of compile.uses begin with two line breaks. */
static struct bytes name_partition(struct compile *c, uint32_t database_id,
				   const char *table)
{
	return bytes_of_text(schema_text(c->arena, "\n\n%u %.*s", database_id,
					 (int)strcspn(table, "\n"), table));
}

static void list_partitions(struct compile *c,
			    const struct compile_connection *k)
{
	const struct connector_target target = compile_target(c, k);
	const char **paths = NULL;
	struct err e = {0};

	if (!k->is_used || k->is_down || k->node || !k->connector ||
	    !k->connector->partitions)
		return;
	for (int i = k->connector->partitions(&target, c->arena, &paths, &e);
	     i-- > 0;) {
		const char *name = paths[i];

		while (strchr(name, '\n')[1])
			name = strchr(name, '\n') + 1;
		map_put(c->uses, name_partition(c, k->database_id, name),
			bytes_of_text(paths[i]));
	}
}

const char *graph_path(struct compile *c, uint32_t database_id,
		       const char *table)
{
	struct bytes path;

	return map_get(c->uses, name_partition(c, database_id, table), &path)
		       ? schema_text(c->arena, "%.*s", (int)path.len,
				     (const char *)path.data)
		       : schema_text(c->arena, "%s\n", table);
}

void graph_identify(struct compile *c)
{
	struct identity_member *members = list_members(c);
	const size_t n = c->out->n_connections;

	for (size_t i = 0; i < n; i++)
		members[i].k->database_id = members[i].k->definition->id;
	for (size_t i = 0; i < n * n; i++) {
		struct identity_member *a = &members[i / n],
				       *b = &members[i % n];
		const uint32_t low = a->k->database_id,
			       high = b->k->database_id;

		if (low >= high || !may_meet(a, b) || !is_same(c, a, b))
			continue;
		for (size_t j = 0; j < n; j++)
			if (members[j].k->database_id == high)
				members[j].k->database_id = low;
		a->has_more_syncs = b->has_more_syncs = true;
	}
	for (size_t i = 0; i < n; i++)
		if (members[i].has_more_syncs)
			list_partitions(c, members[i].k);
	/*
	 * Modify a copy, because a connection that the file omits is borrowed
	 * from the active definition.
	 */
	for (size_t i = 0; c->env->level >= LEVEL_COMPLETE_LOG && i < n; i++) {
		struct compile_connection *k = members[i].k;

		k->definition = c->out->connections[i] = arena_copy(
			c->arena, k->definition, sizeof *k->definition);
		k->definition->same_as =
			k->database_id == k->definition->id ||
					!(k->connector->identify ||
					  k->connector->capture.forwards_echoes)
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
		const char *name = find_option(other, "database");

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
