/* Decides which columns are cleared in the targets of a one-way sync. A column
 * is often excluded because it is confidential, so its values are removed
 * (node/task/cleared_columns.h, node/task/apply/check/clearing.c). Where that
 * is impossible or may be unintended, the plan says that they remain. */
#include <string.h>
#include <strings.h>

#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/sql/online.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "connectors/interface/reference_column.h"
#include "connectors/interface/spare_columns.h"
#include "node/define/resolve/internal.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* A target of a table, in the new definition and in the active one. */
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

/* Does the side replicate the column, possibly with a `refers_to` suffix? */
static bool has_column(const Synod__Definition__Side *s, const char *column)
{
	const size_t len = strlen(column);

	for (size_t i = 0; s && i < s->n_columns; i++)
		if (strncmp(s->columns[i], column, len) == 0 &&
		    strncmp(s->columns[i] + len, REFERS_MARK,
			    strlen(REFERS_MARK)) == 0)
			return true;
	return lookup_is_synced(s, column);
}

/* Does any table of the new definition replicate this column of the target? */
static bool is_synced(const struct heir *h, const char *column)
{
	const Synod__Definition__Definition *d = h->c->out;
	const struct compile_connection *k =
		compile_connection_of(h->c, h->side->connection_id);
	/* A warehouse ignores the case of names. */
	const bool ignores_case = k && k->connector &&
				  k->connector->traits.takes_what_comes &&
				  !k->connector->traits.replaces_rows;

	for (size_t i = 0; i < h->side->n_columns; i++)
		if ((ignores_case ? strcasecmp : strcmp)(h->side->columns[i],
							 column) == 0)
			return true;
	for (size_t i = 0; i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++) {
			const Synod__Definition__Side *s =
				end_of(d->syncs[i]->tables[j], h->side);
			if (has_column(s, column))
				return true;
		}
	return false;
}

/*
 * Describes the field's column as it is now, or returns NULL if it is gone or
 * cannot be read. A side without a schema is assumed to have every column.
 */
static const struct connector_column *
column_of(struct compile *c, const Synod__Definition__Side *s, size_t field)
{
	const struct compile_connection *k =
		compile_connection_of(c, s->connection_id);
	struct connector_schema schema;
	struct err e = {0};

	if (k && (k->connector->traits.has_documents ||
		  (s->is_source ? k->connector->traits.gives_what_fits
				: k->connector->traits.takes_what_comes))) {
		const struct connector_column any = {.name = s->columns[field],
						     .is_nullable = true};

		return any.name[0] ? arena_copy(c->arena, &any, sizeof any)
				   : NULL;
	}
	if (!k || k->is_down || compile_describe(c, k, s->table, &schema, &e))
		return NULL;
	return resolve_find_column(&schema, s->columns[field]);
}

/* Returns why the column's values cannot be cleared, or NULL if they can. */
static const char *why_not_cleared(const struct heir *h, size_t field,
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

static bool is_whole_document(const Synod__Definition__Side *s, size_t field)
{
	return field < s->n_declared &&
	       strstr(s->declared[field]->native, "document");
}

static bool is_within(const char *path, const char *parent)
{
	return strncmp(path, parent, strlen(parent)) == 0 &&
	       path[strlen(parent)] == '.';
}

/* In a collection, would clearing this path remove a synced value? */
static bool overlaps_synced(const struct heir *h, const char *path)
{
	const struct compile_connection *k =
		compile_connection_of(h->c, h->side->connection_id);

	for (size_t i = 0;
	     k && k->connector && k->connector->traits.has_documents &&
	     i < h->side->n_columns;
	     i++)
		if (is_whole_document(h->side, i) ||
		    is_within(h->side->columns[i], path) ||
		    is_within(path, h->side->columns[i]))
			return true;
	return false;
}

static const char unreadable_source[] = "the source cannot be read again";

/* Like why_not_cleared(), with the further reasons for a target without SQL. */
static const char *why_not_rewritten(const struct heir *h,
				     const struct connector *k, size_t field,
				     const struct connector_column *column)
{
	const struct compile_connection *source =
		compile_connection_of(h->c, h->table->sides[0]->connection_id);

	if (!k->read.open || h->side->keeps_no_rows)
		return "it cannot be rewritten";
	if (!source || !source->connector->read.open)
		return unreadable_source;
	if (h->c->env->level < LEVEL_COMPLETE_LOG)
		return "clearing it requires all nodes to be upgraded";
	if (h->was->fields[field]->is_key && !k->traits.replaces_rows)
		return "the column was part of the key";
	if (is_whole_document(h->old, field) ||
	    overlaps_synced(h, column->name))
		return "the column overlaps one that is still synced";
	if (column->is_theirs)
		return "the column cannot be written";
	if (column->type == VALUE_BOOL || declared_is_control(column->declared))
		return "clearing it could fail, or change a record's status, "
		       "relations or access";
	return NULL;
}

static void warn_remaining(const struct heir *h, struct line_subject what,
			   const struct connector_column *column,
			   const char *why)
{
	struct compile *c = h->c;
	const struct compile_connection *k =
		compile_connection_of(c, h->side->connection_id);

	if (k->connector->kind == NATIVE_NONE) {
		line_add(
			c->plan, LINE_WARNING, what,
			"the values of column %s remain in %s: %s. "
			"To remove them, first set the column to NULL with an expression",
			column->name, k->definition->name, why);
		return;
	}
	const char *sql =
		(column->is_nullable ? create_emptying : create_dropping)(
			k->connector, h->side->table, column->name, c->arena);

	line_add(
		c->plan, LINE_WARNING, what,
		"the values of column %s remain in %s: %s. "
		"To remove them, run this there%s: %s",
		column->name, k->definition->name, why,
		column->is_nullable
			? " (it locks all rows, so run it in batches if the table is in use)"
			: "",
		online_repair(k->connector->kind, sql, c->arena));
}

static bool is_new_table(const struct heir *h)
{
	return h->table->id >= h->c->env->current->next_table_id;
}

static void clear_column(const struct heir *h, size_t field)
{
	struct compile *c = h->c;
	const struct compile_connection *k =
		compile_connection_of(c, h->side->connection_id);
	const char *name = h->old->columns[field];

	/* Under the same ID, only a renamed field of an index is cleared. */
	if (!k || !k->connector ||
	    (!is_new_table(h) && !k->connector->traits.replaces_rows))
		return;
	if (!name[0] || unwritten_is_name(name) || is_synced(h, name))
		return;
	const struct connector_column *column = column_of(c, h->old, field);
	if (!column || column->is_generated || is_synced(h, column->name))
		return;
	const bool has_sql = k->connector->kind != NATIVE_NONE;
	const char *why =
		has_sql ? NULL
			: why_not_rewritten(h, k->connector, field, column);
	const struct line_subject what = {
		"table",
		line_format(c->plan, "%s/%s", h->sync->name, h->table->name)};

	why = why ? why : why_not_cleared(h, field, column);
	if (why && is_new_table(h))
		warn_remaining(h, what, column, why);
	/* The index at least loses the field with each row's next change. */
	if (why == unreadable_source && k->connector->traits.replaces_rows)
		h->side->cleared[h->side->n_cleared++] = h->old->columns[field];
	if (why)
		return;
	line_add(
		c->plan, LINE_GONE, what,
		"column %s is no longer synced; "
		"its values in %s will be set to NULL, including those that Synod did not write. "
		"They may be confidential, so this is not journaled and cannot be undone; "
		"back them up if you need them",
		name, k->definition->name);
	if (k->connector->traits.uses_adapter)
		line_add(
			c->plan, LINE_WARNING, what,
			"if %s requires a value in field %s, clearing it makes a dead letter for each record",
			k->definition->name, name);
	if (!has_sql && h->table->sides[0]->keeps_left)
		line_add(
			c->plan, LINE_WARNING, what,
			"rows that have left `where` keep column %s in %s until you verify and repair the table",
			name, k->definition->name);
	h->side->cleared[h->side->n_cleared++] =
		arena_strdup(c->arena, column->name);
}

/* An earlier plan promised to clear these columns, and that is still due. */
static void keep_pending_columns(const struct heir *h)
{
	const struct define_env *env = h->c->env;
	bool is_pending = !is_new_table(h);

	for (size_t i = 0; i < env->n_uncleared; i++)
		is_pending |= env->uncleared[i] == h->old;
	for (size_t i = 0; is_pending && i < h->old->n_cleared; i++)
		if (!is_synced(h, h->old->cleared[i]) &&
		    !overlaps_synced(h, h->old->cleared[i]))
			h->side->cleared[h->side->n_cleared++] =
				h->old->cleared[i];
}

static void clear_copies(struct heir *h)
{
	for (size_t i = 1; i < h->table->n_sides; i++) {
		h->side = h->table->sides[i];
		h->old = end_of(h->was, h->side);
		if (!h->old || h->old->is_source || h->old == h->side ||
		    (is_new_table(h) ? h->side->n_cleared > 0
				     : h->was->id != h->table->id))
			continue;
		h->side->n_cleared = 0;
		h->side->cleared = arena_alloc(
			h->c->arena, (h->old->n_columns + h->old->n_cleared) *
					     sizeof(char *));
		keep_pending_columns(h);
		for (size_t j = 0; j < h->old->n_columns; j++)
			clear_column(h, j);
	}
}

/*
 * Compares the table with each active table that has the same source. Syncs in
 * shadow mode are skipped, because Synod did not write their values.
 */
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

void resolve_removed_columns(struct compile *c)
{
	for (size_t i = 0; c->env->current && i < c->out->n_syncs; i++) {
		const Synod__Definition__Sync *s = c->out->syncs[i];
		for (size_t j = 0;
		     !s->is_two_way && !sync_is_shadow(s) && j < s->n_tables;
		     j++)
			take_formers(&(struct heir){
				.c = c, .sync = s, .table = s->tables[j]});
	}
}

void inherit_cleared_columns(struct arena *arena,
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
