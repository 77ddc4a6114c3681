/* Chooses the strategy for a request, and builds the resulting definition. */
#include "node/evolution/evolution.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/definition.h"
#include "node/evolution/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/unpack.h"
#include "proto/withheld.h"

int evolve_find_text(struct evolve *v, struct err *e)
{
	const struct define_sync *s = define_sync_named(v->text, v->sync->name);

	v->text_sync = s;
	v->text_table = s ? resolve_entry_for_table(s, v->env->current, v->was,
						    &v->out->arena)
			  : NULL;
	if (v->text_table)
		return 0;
	return err_set(
		e, ERR_SCHEMA,
		"the definition file that declares %.100s is no longer retained; "
		"apply it again with synodctl config apply",
		v->was->name);
}

/*
 * Returns a copy of the sync in which t replaces the table, or without the
 * table if t is NULL. A table with a new ID goes last, to keep the tables in ID
 * order.
 */
static Synod__Definition__Sync *sync_with(struct evolve *v,
					  const Synod__Definition__Table *t)
{
	struct arena *arena = &v->out->arena;
	Synod__Definition__Sync *s = arena_copy(arena, v->sync, sizeof *s);
	size_t n = 0;

	s->tables = arena_copy(arena, v->sync->tables,
			       v->sync->n_tables * sizeof(void *));
	for (size_t i = 0; i < v->sync->n_tables; i++) {
		bool is_it = v->sync->tables[i] == v->was;
		if (is_it && (v->out->is_another || !t))
			continue;
		s->tables[n++] =
			is_it ? (Synod__Definition__Table *)(uintptr_t)t
			      : v->sync->tables[i];
	}
	if (v->out->is_another)
		s->tables[n++] = (Synod__Definition__Table *)(uintptr_t)t;
	CHECK(n == v->sync->n_tables - (t ? 0 : 1));
	s->n_tables = n;
	return s;
}

/* References follow a column of their parent that is renamed. */
static bool has_references(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->n_references)
			return true;
	return false;
}

/* Returns a sync that owns t and the tables that may change with it. It shares
 * the others, since a revision for many tables would otherwise hold a copy of
 * the whole definition for each. */
static Synod__Definition__Sync *
copy_changing_tables(const Synod__Definition__Sync *from,
		     const Synod__Definition__Table *t, struct arena *arena)
{
	Synod__Definition__Sync *s = arena_copy(arena, from, sizeof *s);

	s->tables = arena_widen(arena, from->tables, from->n_tables, 1,
				sizeof(void *));
	for (size_t i = 0; i < s->n_tables; i++)
		if (s->tables[i] == t || has_references(s->tables[i]))
			s->tables[i] = unpack_copy(arena, &s->tables[i]->base);
	return s;
}

int evolve_make_definition(struct evolve *v, const Synod__Definition__Table *t,
			   struct err *e)
{
	const Synod__Definition__Definition *current = v->env->current;
	Synod__Definition__Definition d = *current;
	struct arena *arena = &v->out->arena;

	/* A request yields one definition, and uses at most one new ID. */
	CHECK(!v->out->definition);
	CHECK(!v->out->is_another || (t && t->id == current->next_table_id));
	if (t && definition_same(&v->was->base, &t->base))
		return 0;
	d.syncs = arena_copy(arena, current->syncs,
			     current->n_syncs * sizeof(void *));
	d.next_table_id += v->out->is_another;
	for (size_t i = 0; i < d.n_syncs; i++)
		if (d.syncs[i] == v->sync)
			d.syncs[i] = sync_with(v, t);
	const struct resolve_base base = {current, v->env->level};

	/* A rebuild goes on to change other tables of the result. */
	if (v->out->is_another)
		return resolve_copy_validated(arena, base, &d,
					      &v->out->definition, e);
	for (size_t i = 0; i < d.n_syncs; i++)
		d.syncs[i] = copy_changing_tables(d.syncs[i], t, arena);
	const int rc = resolve_validate(base, &d, e);

	if (!rc)
		v->out->definition = arena_copy(arena, &d, sizeof d);
	return rc;
}

int evolve_refuse_rejection(struct err *e)
{
	return err_set(e, ERR_REFUSED,
		       "there is no new column to exclude; approve the change, "
		       "or revert it in the database and resume the table");
}

int evolve_check_hash(const struct evolve *v, struct err *e)
{
	if (!v->ask->hash[0] || strcmp(v->ask->hash, v->out->hash) == 0)
		return 0;
	return err_set(
		e, ERR_CHANGED,
		"the table or the definition has changed since it was shown; "
		"nothing was done; "
		"review it again with synodctl schema pending");
}

void evolve_note_failure(struct evolve *v, int code)
{
	v->out->is_blocked |=
		evolve_is_transient(code) || code == ERR_PERMISSION;
}

/* A table that some source cannot capture needs a new key, filter or ID, which
 * only a compilation can give it. */
static bool is_reshaped(const struct evolve *v)
{
	const struct evolve_request *ask = v->ask;

	if (withheld_column(v->was) &&
	    (ask->goal == EVOLVE_APPROVE || ask->goal == EVOLVE_REJECT))
		return false;
	return v->env->level >= LEVEL_COMPLETE_LOG && !ask->is_halted &&
	       (ask->shape || !ask->blind || ask->goal == EVOLVE_FOLLOW);
}

int evolution_update_table(const struct define_text *d,
			   const struct define_env *env,
			   const struct evolve_request *ask,
			   struct evolution *out, struct err *e)
{
	struct evolve v = {.text = d, .env = env, .ask = ask, .out = out};

	*out = (struct evolution){0};
	arena_init(&out->arena, 16384);
	v.sync = lookup_sync_of(env->current, ask->table_id);
	v.was = lookup_table(v.sync, ask->table_id);
	if (!v.was)
		return err_set(e, ERR_NOTFOUND,
			       "no table has the schema change ID %u; "
			       "see synodctl schema pending",
			       ask->table_id);
	if (ask->goal == EVOLVE_REBUILD)
		return evolve_rebuild(&v, e);
	struct evolve attempt = v;
	int rc = evolve_finish_rebuild(&attempt, e);

	if (rc > 0)
		rc = evolve_approve_drop(&attempt, e);
	if (rc <= 0)
		return rc;
	if (!is_reshaped(&v))
		return evolve_recompile(&v, e);
	struct evolve_request checked = *ask;

	attempt = v;
	rc = reshaping_run(&attempt, e);
	if (rc <= 0 &&
	    (ask->shape || !ask->blind || out->definition || out->is_another))
		return rc;
	const struct evolution first = *out;

	*out = (struct evolution){.arena = out->arena,
				  .is_blocked = first.is_blocked};
	checked.hash[0] = '\0';
	v.ask = &checked;
	rc = evolve_recompile(&v, e);
	memcpy(out->hash, first.hash, sizeof out->hash);
	return rc;
}

void evolution_clear(struct evolution *v)
{
	arena_free(&v->arena);
	*v = (struct evolution){0};
}
