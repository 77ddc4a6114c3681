/* Runs the steps of the resolve stage (see resolve.h). */
#include "node/define/resolve/resolve.h"

#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/definition.h"
#include "node/define/resolve/internal.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/*
 * Rejects a sync outside the file that would lose a connection. That happens
 * when a connection changes its type, because it then gets a new ID.
 */
static void check_retained(struct compile *c)
{
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];
		for (size_t j = 0; j < s->n_connection_ids; j++) {
			if (lookup_connection(c->out, s->connection_ids[j]))
				continue;
			config_problem_add(
				c->problems, (struct config_place){0},
				PROBLEM_CONFLICT,
				"sync '%.64s' is not in this file, but one of its connections would be replaced",
				s->name);
			config_problem_note(
				c->problems,
				"include the sync in this file, or give the new connection another name");
			break;
		}
	}
}

static int by_connection_id(const void *a, const void *b)
{
	const Synod__Definition__Connection *x =
		*(Synod__Definition__Connection *const *)a;
	const Synod__Definition__Connection *y =
		*(Synod__Definition__Connection *const *)b;
	return (x->id > y->id) - (x->id < y->id);
}

static int by_sync_id(const void *a, const void *b)
{
	const Synod__Definition__Sync *x = *(Synod__Definition__Sync *const *)a;
	const Synod__Definition__Sync *y = *(Synod__Definition__Sync *const *)b;
	return (x->id > y->id) - (x->id < y->id);
}

static void *from_arena(void *ctx, size_t size)
{
	return arena_alloc(ctx, size);
}

static void leave_in_arena(void *ctx, void *p)
{
	/* The memory is freed with the arena. */
}

int resolve_copy_validated(struct arena *arena,
			   const Synod__Definition__Definition *current,
			   const Synod__Definition__Definition *next,
			   Synod__Definition__Definition **out, struct err *e)
{
	ProtobufCAllocator allocator = {from_arena, leave_in_arena, arena};
	size_t len = synod__definition__definition__get_packed_size(next);
	Synod__Definition__Definition none;

	if (len > LIMIT_DEFINITION_BYTES)
		return err_set(
			e, ERR_LIMIT,
			"the definition has %zu bytes; the limit is %zu; "
			"remove tables or scripts that are not needed",
			len, LIMIT_DEFINITION_BYTES);
	uint8_t *packed = arena_alloc(arena, len + 1);
	synod__definition__definition__pack(next, packed);
	Synod__Definition__Definition *copy =
		synod__definition__definition__unpack(&allocator, len, packed);
	CHECK(copy);

	synod__definition__definition__init(&none);
	struct catalog *before = catalog_of(current ? current : &none);
	int rc = definition_check(before, copy, e);
	catalog_free(before);
	if (!rc)
		*out = copy;
	return rc;
}

static bool has_problems(const struct compile *c)
{
	return c->problems->n > c->n_problems;
}

/* Tables that are only compared need nothing that concerns replication. */
static bool resolve_comparison(struct compile *c)
{
	resolve_syncs(c);
	resolve_scripts(c);
	return !has_problems(c);
}

static bool resolve_replication(struct compile *c)
{
	/* Each table is tested for cycles as it is added, so the connections
	 * that reach the same database must be known first. */
	graph_identify(c);
	resolve_syncs(c);

	/* These steps need the tables of all syncs. */
	resolve_reference_parents(c);
	resolve_key_ranges(c);
	resolve_scripts(c);
	resolve_returning_replicas(c);
	resolve_returning_sites(c);
	resolve_removed_columns(c);
	if (!has_problems(c))
		check_retained(c);
	if (has_problems(c))
		return false;
	create_plan_statements(c);
	return true;
}

bool resolve_definition(struct compile *c)
{
	CHECK(!c->is_partial);
	CHECK(c->out->n_connections == 0);
	CHECK(c->out->n_syncs == 0);
	sites_check_level(c);
	resolve_connections(c);
	resolve_aliases(c);
	if (!c->text->is_diff || !has_problems(c))
		resolve_used_connections(c);
	/* All later steps assume that every member of a sync is known. */
	if (has_problems(c))
		return false;
	resolve_reachability(c);
	return c->text->is_diff ? resolve_comparison(c)
				: resolve_replication(c);
}

int resolve_finish(struct compile *c, struct err *e)
{
	Synod__Definition__Definition *d = c->out;

	CHECK(!c->is_broken);
	if (d->n_connections > 1)
		qsort(d->connections, d->n_connections,
		      sizeof(d->connections[0]), by_connection_id);
	if (d->n_syncs > 1)
		qsort(d->syncs, d->n_syncs, sizeof(d->syncs[0]), by_sync_id);
	const int rc = resolve_copy_validated(c->arena, c->env->current, d,
					      &c->out, e);

	if (rc == 0 && !c->text->is_diff)
		resolve_inventories(c);
	return rc;
}
