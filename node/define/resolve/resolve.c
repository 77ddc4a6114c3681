/* Runs the steps of the resolve stage (see resolve.h). */
#include "node/define/resolve/resolve.h"

#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/definitions/definition.h"
#include "node/define/resolve/internal.h"
#include "proto/limits.h"
#include "proto/lookup.h"
#include "proto/stored_definition.h"
#include "proto/unpack.h"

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

int resolve_validate(struct resolve_base base,
		     const Synod__Definition__Definition *next, struct err *e)
{
	Synod__Definition__Definition none;

	synod__definition__definition__init(&none);
	struct catalog *before =
		catalog_of(base.current ? base.current : &none);
	const int rc = definition_check(before, next, e);

	catalog_free(before);
	return rc ? rc : stored_definition_check(next, base.level, e);
}

int resolve_copy_validated(struct arena *arena, struct resolve_base base,
			   const Synod__Definition__Definition *next,
			   Synod__Definition__Definition **out, struct err *e)
{
	Synod__Definition__Definition *copy = unpack_copy(arena, &next->base);
	const int rc = resolve_validate(base, copy, e);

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
	const int rc = resolve_copy_validated(
		c->arena, (struct resolve_base){c->env->current, c->env->level},
		d, &c->out, e);

	if (rc == 0 && !c->text->is_diff)
		resolve_inventories(c);
	return rc;
}
