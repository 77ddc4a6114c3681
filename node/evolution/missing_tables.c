/* The tables of a running sync that a side no longer has under their names.
 * They were renamed or dropped. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/table/reshape.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/shape.h"
#include "node/evolution/join.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"

static bool is_listed(const struct compile_connection *k, const char *table)
{
	for (size_t i = 0; i < k->n_names; i++)
		if (strcmp(k->names[i], table) == 0)
			return true;
	return false;
}

static bool has_name(struct join *j, struct compile_connection *k,
		     const char *table)
{
	struct connector_schema schema;
	struct err e = {0};

	return k->is_down || is_listed(k, table) ||
	       compile_describe(j->c, k, table, &schema, &e) != ERR_NOTFOUND;
}

/* A copy is swapped in before the definition says so. */
static bool has_table(struct join *j, const Synod__Definition__Side *side)
{
	struct compile_connection *k =
		compile_connection_of(j->c, side->connection_id);

	return has_name(j, k, side->table) ||
	       (side->replaces[0] && has_name(j, k, side->replaces));
}

static size_t count_gone(struct join *j, const Synod__Definition__Table *t)
{
	size_t n = 0;

	/* A target may never have had it. Its hold reports that. */
	if (t->has_joined && !j->was->is_two_way && t->n_sides > 2 &&
	    has_table(j, t->sides[0]))
		return 0;
	for (size_t i = 0; i < t->n_sides; i++) {
		const struct connector *k =
			compile_connection_of(j->c, t->sides[i]->connection_id)
				->connector;
		/* A target that creates its own tables follows its source. */
		const bool takes =
			k &&
			(k->traits.takes_what_comes ||
			 (k->traits.has_documents && !t->sides[i]->is_source));

		n += !has_table(j, t->sides[takes ? 0 : i]);
	}
	return n;
}

/* -- tables that were renamed ---------------------------------------------- */
int join_rename_table(struct join *j, const struct rename *r, struct err *e)
{
	Synod__Definition__Table *t = rename_side(j->c, r, e);

	if (!t)
		return e->code;
	for (size_t i = 0; i < j->w.out->n_tables; i++)
		if (j->w.out->tables[i]->id == t->id)
			j->w.out->tables[i] = t;
	j->n_renamed++;
	return 0;
}

/*
 * Does a capture report this table's renames and drops? If so, nothing may be
 * concluded from the catalog before it has.
 */
static bool is_captured(const struct join *j, const Synod__Definition__Table *t,
			const Synod__Definition__Side *side)
{
	return side->is_source &&
	       capture_tables_has(&j->ask->captured, t->id) &&
	       compile_connection_of(j->c, side->connection_id)
			       ->connector->kind != NATIVE_NONE;
}

static bool is_missing(struct join *j, const Synod__Definition__Side *side)
{
	struct compile_connection *k =
		compile_connection_of(j->c, side->connection_id);

	return k->connector && !k->stand_in &&
	       !k->connector->traits.takes_what_comes &&
	       !k->connector->traits.has_documents &&
	       compile_fetch_names(j->c, k) && !has_table(j, side);
}

static bool has_former(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->former[0])
			return true;
	return false;
}

bool join_follow_renamed(struct join *j, size_t place)
{
	bool is_settled = true;

	for (size_t i = 0; i < j->was->tables[place]->n_sides; i++) {
		struct rename r = {.table = j->w.out->tables[place]};
		const Synod__Definition__Side *side = r.table->sides[i];
		struct err e = {0};

		if (is_captured(j, r.table, side)) {
			is_settled &= !is_missing(j, side);
		} else if (has_former(r.table) && is_missing(j, side)) {
			r.connection_id = side->connection_id;
			r.name = rename_find_partner(j->c, r.table, side);
			if (r.name)
				(void)join_rename_table(j, &r, &e);
		}
	}
	return is_settled;
}

/* -- tables that are gone -------------------------------------------------- */

/*
 * Was the table already missing on all sides at the previous check? It is then
 * assumed not to be in the middle of being re-created.
 */
static bool was_gone(const struct join *j, const Synod__Definition__Table *t)
{
	size_t n = 0;

	for (size_t i = 0; i < j->was->n_left_out; i++)
		n += strcmp(j->was->left_out[i]->table, t->name) == 0;
	return n >= t->n_sides;
}

/*
 * Has the source dropped or attached the table, and have the targets finished
 * with it? A table that the file lists is removed only with
 * `missing_tables: wait`, because it could not join again otherwise.
 */
static bool is_finished(const struct join *j, const Synod__Definition__Table *t,
			bool is_gone)
{
	if (is_gone ? !capture_tables_has(&j->ask->dropped, t->id)
		    : !capture_tables_has(&j->ask->stopped, t->id) ||
			      !join_find_partition(j, t))
		return false;
	const struct define_table *entry =
		resolve_find_entry(j->w.text, t, j->c->arena);

	return entry && (entry->is_pattern || j->w.text->waits_for_tables);
}

/* Until a bidirectional side had attached the table, the parent's changes did
 * not reach those rows there. So the migrated side compares the parent again.
 */
static void compare_parent(struct join *j, const Synod__Definition__Table *t)
{
	Synod__Definition__Sync *s = j->w.out;
	size_t k = 0;

	while (s->connection_ids[k] != s->mirrored_id)
		k++;
	const size_t at = name_list_find(j->partitions[k].names,
					 lookup_side(t, s->mirrored_id)->table);

	for (size_t i = 0; at != SIZE_MAX && i < j->was->n_tables; i++) {
		if (strcmp(lookup_side(s->tables[i], s->mirrored_id)->table,
			   j->partitions[k].parents.names[at]) != 0)
			continue;
		s->tables[i] = reshape_copy(s->tables[i], j->c->arena);
		resend_request_comparison(s->tables[i]->sides[k],
					  j->env->level);
	}
}

void join_report_missing(struct join *j)
{
	Synod__Definition__Sync *s = j->w.out;
	size_t n = 0;

	for (size_t i = 0;
	     s->is_two_way && s->mirrored_id && j->partitions &&
	     j->env->level >= LEVEL_DEPLOYS && i < j->was->n_tables;
	     i++)
		if (is_finished(j, s->tables[i], false))
			compare_parent(j, s->tables[i]);
	for (size_t i = 0; i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];
		size_t n_gone = i < j->was->n_tables ? count_gone(j, t) : 0;
		/* A sync must keep at least one table. */
		if (((n_gone == t->n_sides && was_gone(j, t)) ||
		     is_finished(j, t, n_gone > 0)) &&
		    j->was->takes_tables && s->n_tables - j->n_dropped > 1) {
			j->n_dropped++;
			continue;
		}
		for (size_t k = 0; k < t->n_sides && n_gone; k++) {
			char why[LINE_MAX_BYTES];
			if (has_table(j, t->sides[k]))
				continue;
			snprintf(why, sizeof why, "it no longer exists on %s",
				 lookup_connection_name(
					 j->env->current,
					 t->sides[k]->connection_id));
			join_exclude_table(j, t->name, why);
		}
		s->tables[n++] = s->tables[i];
	}
	s->n_tables = n;
}
