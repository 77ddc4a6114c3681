/* A sync never captures both a table and its partition. A table that has been
 * attached leaves the sync. One that has been detached joins it only when the
 * targets no longer have it as a partition, because the resynchronization of
 * its former parent would delete its rows there. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/evolution/internal.h"
#include "proto/lookup.h"

/* A target repeats a rename, and swaps in a copy, before the definition says
 * so. */
static bool may_be_named(const Synod__Definition__Table *t,
			 const Synod__Definition__Side *side, const char *name)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->former[0] &&
		    strcmp(t->sides[i]->table, name) == 0)
			return true;
	return strcmp(side->table, name) == 0 ||
	       strcmp(side->replaces, name) == 0;
}

static bool has_side_named(const Synod__Definition__Sync *s,
			   uint32_t connection_id, const char *table)
{
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(s->tables[i], connection_id);

		if (side && may_be_named(s->tables[i], side, table))
			return true;
	}
	return false;
}

/* `path` is as from connector.partitions. Returns its last name if an earlier
 * one, *parent, is a table of the sync, and otherwise NULL. */
static const char *find_covered(struct compile *c, uint32_t connection_id,
				const char *path, const char **parent)
{
	char *rest = arena_strdup(c->arena, path);
	const char *name = strsep(&rest, "\n");

	*parent = NULL;
	while (rest && rest[0]) {
		if (!*parent &&
		    has_side_named(c->only_sync, connection_id, name))
			*parent = name;
		name = strsep(&rest, "\n");
	}
	return *parent ? name : NULL;
}

struct join_partitions join_list_partitions(struct compile *c,
					    uint32_t connection_id)
{
	struct compile_connection *k = compile_connection_of(c, connection_id);
	const struct connector_target target = compile_target(c, k);
	struct join_partitions partitions = {0};
	const char **paths = NULL;
	struct err e = {0};

	if (k->is_down || k->node || !k->connector || !k->connector->partitions)
		return partitions;
	const int n = k->connector->partitions(&target, c->arena, &paths, &e);

	if (n < 0)
		compile_mark_down(c, k, &e);
	for (int i = 0; i < n; i++) {
		const char *parent = NULL;
		const char *name =
			find_covered(c, connection_id, paths[i], &parent);

		if (!name)
			continue;
		name_list_add(&partitions.names, name, c->arena);
		name_list_add(&partitions.parents, parent, c->arena);
	}
	return partitions;
}
