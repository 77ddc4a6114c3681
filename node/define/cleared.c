/* A column that is taken out of a one-way table often is so for what it holds.
 * So it is set to NULL in the copies, once (node/task/apply/clearing.c). Where
 * that cannot be, or may not be meant, the plan says that the values stay. */
#include <string.h>

#include "cluster/core/write_gate.h"
#include "connectors/sql/create.h"
#include "connectors/sql/online.h"
#include "node/define/compile.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* A copy of a table that is new under its id, and what it was until now. */
struct heir {
	struct compile *c;
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Table *table, *was;
	Synod__Definition__Side *side;
	const Synod__Definition__Side *old;
};

static bool is_same_end(const Synod__Definition__Side *a,
			const Synod__Definition__Side *b)
{
	return a->connection_id == b->connection_id &&
	       strcmp(a->table, b->table) == 0;
}

static const Synod__Definition__Side *end_of(const Synod__Definition__Table *t,
					     const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (is_same_end(t->sides[i], s))
			return t->sides[i];
	return NULL;
}

/* By any table of the new definition. */
static bool is_synced(const struct heir *h, const char *column)
{
	const Synod__Definition__Definition *d = h->c->out;

	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++) {
			const Synod__Definition__Side *s =
				end_of(d->syncs[i]->tables[j], h->side);
			if (lookup_is_synced(s, column))
				return true;
		}
	return false;
}

/* As it is now; NULL: it is gone. */
static const struct connector_column *
column_of(struct compile *c, const Synod__Definition__Side *s, size_t field)
{
	const struct compile_connection *k =
		compile_connection_of(c, s->connection_id);
	struct connector_schema schema;
	struct err e = {0};

	if (!k || k->is_down || compile_describe(c, k, s->table, &schema, &e))
		return NULL;
	return compile_find_column(&schema, s->columns[field]);
}

/* NULL: they can go. */
static const char *why_they_stay(const struct heir *h, size_t field,
				 const struct connector_column *column)
{
	if (!column->is_nullable || column->is_key)
		return "the column cannot be NULL";
	if (flag_off_percent(h->was, field) || h->table->off_percent)
		return "`flags` has left it to the old job";
	if (h->side->n_constants)
		return "other sources may also write to it";
	if (h->sync->initial->is_off)
		return "the sync was started without an initial load";
	if (h->c->env->level < LEVEL_SITES)
		return "clearing it requires all nodes to be upgraded";
	if (!column_of(h->c, h->was->sides[0], field))
		return "the source no longer has the column";
	return NULL;
}

static void clear_column(const struct heir *h, size_t field)
{
	struct compile *c = h->c;
	const struct compile_connection *k =
		compile_connection_of(c, h->side->connection_id);
	char *name = h->old->columns[field];

	if (!name[0] || is_synced(h, name))
		return;
	const struct connector_column *column = column_of(c, h->old, field);
	if (!column || column->is_generated)
		return;
	const char *why = why_they_stay(h, field, column);
	const struct line_subject what = {
		"table",
		line_format(c->plan, "%s/%s", h->sync->name, h->table->name)};
	if (k->connector->kind == NATIVE_NONE) {
		line_add(
			c->plan, LINE_WARNING, what,
			"the values of column %s remain in %s. To remove them, "
			"first set the column to NULL with an expression",
			name, k->definition->name);
	} else if (why) {
		const char *sql = (column->is_nullable ? create_emptying
						       : create_dropping)(
			k->connector, h->side->table, name, c->arena);
		line_add(c->plan, LINE_WARNING, what,
			 "the values of column %s remain in %s: %s. To remove "
			 "them, run this there%s: %s",
			 name, k->definition->name, why,
			 column->is_nullable
				 ? " (it locks all rows, so run it in batches "
				   "if the table is in use)"
				 : "",
			 online_repair(k->connector->kind, sql, c->arena));
	} else {
		line_add(c->plan, LINE_GONE, what,
			 "column %s is no longer synced; its values in %s will "
			 "be set to NULL, including those that Synod did not "
			 "write. They may be confidential, so this is not "
			 "journaled and cannot be undone; back them up if you "
			 "need them",
			 name, k->definition->name);
		h->side->cleared[h->side->n_cleared++] = name;
	}
}

/* An earlier plan promised to clear these columns, and that is still due. */
static void keep_pending_columns(const struct heir *h)
{
	const struct define_env *env = h->c->env;
	bool is_pending = false;

	for (size_t i = 0; i < env->n_uncleared; i++)
		is_pending |= env->uncleared[i] == h->old;
	for (size_t i = 0; is_pending && i < h->old->n_cleared; i++)
		if (!is_synced(h, h->old->cleared[i]))
			h->side->cleared[h->side->n_cleared++] =
				h->old->cleared[i];
}

static void clear_copies(struct heir *h)
{
	for (size_t i = 1; i < h->table->n_sides; i++) {
		h->side = h->table->sides[i];
		h->old = end_of(h->was, h->side);
		if (!h->old || h->old->is_source || h->side->n_cleared)
			continue;
		h->side->cleared = arena_alloc(
			h->c->arena, (h->old->n_columns + h->old->n_cleared) *
					     sizeof(char *));
		keep_pending_columns(h);
		for (size_t j = 0; j < h->old->n_columns; j++)
			clear_column(h, j);
	}
}

/* Those in force that have its source. In shadow mode, the values in a column
 * are not Synod's to remove. */
static void take_formers(struct heir *h)
{
	const Synod__Definition__Definition *d = h->c->env->current;

	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++) {
			h->was = d->syncs[i]->tables[j];
			if (!sync_is_shadow(d->syncs[i]) &&
			    is_same_end(h->was->sides[0], h->table->sides[0]))
				clear_copies(h);
		}
}

void compile_cleared(struct compile *c)
{
	for (size_t i = 0; c->env->current && i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];
		for (size_t j = 0;
		     !s->is_two_way && !sync_is_shadow(s) && j < s->n_tables;
		     j++)
			if (s->tables[j]->id >= c->env->current->next_table_id)
				take_formers(
					&(struct heir){.c = c,
						       .sync = s,
						       .table = s->tables[j]});
	}
}

void compile_inherit_cleared(struct arena *arena,
			     const Synod__Definition__Table *was,
			     Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *s = t->sides[i];
		const Synod__Definition__Side *old = end_of(was, s);

		if (!old || old->n_cleared == 0)
			continue;
		s->cleared =
			arena_alloc(arena, old->n_cleared * sizeof(char *));
		s->n_cleared = 0;
		for (size_t j = 0; j < old->n_cleared; j++)
			if (!lookup_is_synced(s, old->cleared[j]))
				s->cleared[s->n_cleared++] = old->cleared[j];
	}
}
