#include "cluster/core/definitions/topology.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "cluster/core/definitions/catalog.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

struct topology {
	const Synod__Definition__Definition *d;
	uint32_t databases[CATALOG_CONNECTIONS + 1]; /* by connection */
	/* The databases of each sync, in the definition's order. */
	connection_set *sources, *targets;
	struct map *uses; /* a database and a table's name, to struct
			     topology_use */
	struct arena arena;
};

static uint64_t digest_table(const struct topology *t,
			     const Synod__Definition__Side *side)
{
	return digest64(side->table, strlen(side->table)) +
	       t->databases[side->connection_id];
}

const struct topology_use *topology_uses(const struct topology *t,
					 const Synod__Definition__Side *side)
{
	if (map_count(t->uses) == 0)
		return NULL;
	const uint64_t key = digest_table(t, side);
	const void *first = NULL;
	struct bytes found;

	if (map_get(t->uses, (struct bytes){(const uint8_t *)&key, sizeof key},
		    &found))
		memcpy((void *)&first, found.data, sizeof first);
	return first;
}

static void add_use(struct topology *t, size_t sync, uint32_t table_id,
		    const Synod__Definition__Side *side)
{
	const uint64_t key = digest_table(t, side);
	const struct topology_use use = {sync, table_id, side,
					 topology_uses(t, side)};
	const void *copy = arena_copy(&t->arena, &use, sizeof use);

	map_put(t->uses, (struct bytes){(const uint8_t *)&key, sizeof key},
		(struct bytes){(const uint8_t *)&copy, sizeof copy});
}

static connection_set bit_of(const struct topology *t, uint32_t connection_id)
{
	return connection_id <= CATALOG_CONNECTIONS
		       ? catalog_bit(t->databases[connection_id])
		       : 0;
}

/* Returns the databases that one sync writes and another reads. */
static connection_set list_ends(struct topology *t)
{
	connection_set read = 0, written = 0, shared = 0;

	for (size_t i = 0; i < t->d->n_syncs; i++) {
		const Synod__Definition__Sync *s = t->d->syncs[i];

		for (size_t j = 0; j < s->n_connection_ids; j++) {
			if (s->is_two_way || j == 0)
				t->sources[i] |=
					bit_of(t, s->connection_ids[j]);
			if (s->is_two_way || j > 0)
				t->targets[i] |=
					bit_of(t, s->connection_ids[j]);
		}
		shared |= (t->sources[i] & written) | (t->targets[i] & read);
		read |= t->sources[i];
		written |= t->targets[i];
	}
	return shared;
}

struct topology *topology_new(const Synod__Definition__Definition *d)
{
	struct topology *t = mem_zero(1, sizeof *t);

	t->d = d;
	t->uses = map_new();
	arena_init(&t->arena, 4096);
	t->sources = mem_zero(2 * d->n_syncs + 1, sizeof *t->sources);
	t->targets = t->sources + d->n_syncs;
	for (size_t i = 0; i < d->n_connections; i++) {
		const Synod__Definition__Connection *k = d->connections[i];

		t->databases[k->id] =
			k->same_as && k->same_as < k->id ? k->same_as : k->id;
	}
	const connection_set shared = list_ends(t);

	for (size_t i = 0; shared && i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++) {
			const Synod__Definition__Table *table =
				d->syncs[i]->tables[j];

			for (size_t k = 0; k < table->n_sides; k++)
				if (shared &
				    bit_of(t, table->sides[k]->connection_id))
					add_use(t, i, table->id,
						table->sides[k]);
		}
	return t;
}

void topology_free(struct topology *t)
{
	if (!t)
		return;
	map_free(t->uses);
	arena_free(&t->arena);
	free(t->sources);
	free(t);
}

static size_t find_sync(const struct topology *t, uint32_t id)
{
	size_t i = 0;

	while (i < t->d->n_syncs && t->d->syncs[i]->id != id)
		i++;
	return i;
}

/* The other databases that a change can reach once a bidirectional sync has
 * read it. They run their own triggers on its tables, which a replica must not.
 */
static connection_set find_downstream(const struct topology *t, size_t sync,
				      connection_set here)
{
	connection_set reached =
		t->d->syncs[sync]->is_two_way ? t->targets[sync] & ~here : 0;

	for (connection_set before = 0; before != reached;) {
		before = reached;
		for (size_t i = 0; i < t->d->n_syncs; i++)
			if (t->sources[i] & reached)
				reached |= t->targets[i] & ~here;
	}
	return reached;
}

/* The databases of the same type as any of these. */
static connection_set widen_to_types(const struct topology *t,
				     connection_set set)
{
	connection_set out = 0;

	for (; set; set &= set - 1) {
		const Synod__Definition__Connection *k =
			lookup_connection(t->d, connection_first(set));

		if (!k || (out & bit_of(t, k->id)))
			continue;
		for (size_t i = 0; i < t->d->n_connections; i++)
			if (strcmp(t->d->connections[i]->type, k->type) == 0)
				out |= bit_of(t, t->d->connections[i]->id);
	}
	return out;
}

/* An echo of another database comes through a link that the plan did not see,
 * such as the server's own replication. A second such link could close a cycle,
 * unless no sync reads a database of the type that this one writes. */
static connection_set find_suspects(const struct topology *t, size_t sync,
				    connection_set here)
{
	const connection_set written = widen_to_types(t, t->targets[sync]);

	for (size_t i = 0; i < t->d->n_syncs; i++)
		if (t->sources[i] & written)
			return widen_to_types(t, here) & ~here;
	return 0;
}

struct echo_filter topology_sync_filter(const struct topology *t,
					uint32_t sync_id,
					uint32_t connection_id,
					struct arena *arena)
{
	const size_t sync = find_sync(t, sync_id);
	const connection_set here = bit_of(t, connection_id);
	struct echo_filter f = {.sync_id = sync_id};
	size_t n_tasks = 0;

	if (sync == t->d->n_syncs || t->d->n_syncs == 1)
		return f;
	const connection_set downstream = find_downstream(t, sync, here),
			     suspects = find_suspects(t, sync, here);

	for (size_t i = 0; i < t->d->n_syncs; i++)
		n_tasks += t->d->syncs[i]->n_connection_ids;
	f.skipped = arena_zero(arena, n_tasks, sizeof *f.skipped);
	for (size_t i = 0; i < t->d->n_syncs; i++) {
		const Synod__Definition__Sync *s = t->d->syncs[i];
		const connection_set skipped =
			suspects | (t->sources[i] & downstream ? here : 0);

		for (size_t j = !s->is_two_way;
		     i != sync && j < s->n_connection_ids; j++)
			if (skipped & bit_of(t, s->connection_ids[j]))
				f.skipped[f.n_skipped++] = task_apply_id(
					s->id, s->connection_ids[j]);
	}
	return f;
}

static bool is_writer(const struct topology *t, const struct topology_use *u,
		      uint32_t task_id)
{
	for (; u; u = u->next)
		if (u->side->is_target &&
		    task_apply_id(t->d->syncs[u->sync]->id,
				  u->side->connection_id) == task_id)
			return true;
	return false;
}

struct echo_filter topology_table_filter(const struct topology *t,
					 struct echo_filter of_sync,
					 const Synod__Definition__Side *side,
					 struct arena *arena)
{
	const struct topology_use *uses = topology_uses(t, side);

	if (!uses || !uses->next || !of_sync.n_skipped)
		return of_sync;
	struct echo_filter f = {.sync_id = of_sync.sync_id,
				.skipped = arena_zero(arena, of_sync.n_skipped,
						      sizeof *f.skipped)};

	for (size_t i = 0; i < of_sync.n_skipped; i++)
		if (!is_writer(t, uses, of_sync.skipped[i]))
			f.skipped[f.n_skipped++] = of_sync.skipped[i];
	return f;
}

uint32_t topology_next_consumer(const struct topology *t, uint32_t task_id,
				uint32_t after_id)
{
	const size_t sync = find_sync(t, task_sync(task_id));
	uint32_t next = 0;

	for (size_t i = 0;
	     sync < t->d->n_syncs && i < t->d->syncs[sync]->n_tables; i++) {
		const Synod__Definition__Side *side = lookup_side(
			t->d->syncs[sync]->tables[i], task_connection(task_id));

		for (const struct topology_use *u =
			     side ? topology_uses(t, side) : NULL;
		     u; u = u->next) {
			const uint32_t id =
				task_apply_id(t->d->syncs[u->sync]->id,
					      u->side->connection_id);

			if (u->side->is_source && u->sync != sync &&
			    id > after_id && (!next || id < next))
				next = id;
		}
	}
	return next;
}

/* Of the writers that a sync skips here, and the tables for which it does not.
 */
static uint64_t digest_skipped(const struct topology *t, size_t sync,
			       uint32_t connection_id)
{
	const Synod__Definition__Sync *s = t->d->syncs[sync];
	const connection_set here = bit_of(t, connection_id),
			     downstream = find_downstream(t, sync, here);
	uint64_t digest = 0;

	for (size_t i = 0; i < t->d->n_syncs; i++)
		if (i != sync && (t->targets[i] & here))
			digest += (uint64_t)t->d->syncs[i]->id
				  << (t->sources[i] & downstream ? 32 : 0);
	for (size_t i = 0; digest && i < s->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(s->tables[i], connection_id);

		for (const struct topology_use *u =
			     side ? topology_uses(t, side) : NULL;
		     u; u = u->next)
			if (u->sync != sync && u->side->is_target)
				digest += digest_table(t, side);
	}
	return digest;
}

/* Events name the sync that wrote their row, so the task must know that one. */
static uint64_t digest_apply(const struct topology *t, size_t sync,
			     uint32_t task_id)
{
	const Synod__Definition__Sync *s = t->d->syncs[sync];
	const bool has_events = s->n_tables && s->tables[0]->sides[0]->origin;
	uint64_t digest =
		!s->is_two_way && topology_next_consumer(t, task_id, 0);

	for (size_t i = 0; has_events && i < t->d->n_syncs; i++)
		if (t->targets[i] & t->sources[sync])
			digest += 2 * (uint64_t)t->d->syncs[i]->id;
	return digest;
}

uint64_t topology_digest(const struct topology *t, uint32_t task_id)
{
	const uint32_t id = task_connection(task_id);
	const size_t own = find_sync(t, task_sync(task_id));
	uint64_t digest = 0;

	if (task_kind(task_id) == TASK_APPLY)
		return own < t->d->n_syncs ? digest_apply(t, own, task_id) : 0;
	for (size_t i = 0; i < t->d->n_syncs; i++)
		if ((t->sources[i] & bit_of(t, id)) &&
		    lookup_takes_part(t->d->syncs[i], id))
			digest += digest_skipped(t, i, id);
	return digest;
}
