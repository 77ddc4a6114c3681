/* Some sources do not report the changes that their foreign keys cascade to.
 * Every other side then needs the same foreign key action, unless the orphan
 * check serves it. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/schema/rebuild.h"
#include "connectors/common/sql/create.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/common/tracking/unlogged_cascade.h"
#include "connectors/interface/connector.h"
#include "node/define/check/internal.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"

static bool is_same_key(const struct foreign_key_fact *a,
			const struct foreign_key_fact *b)
{
	return a->child_id == b->child_id && a->parent_id == b->parent_id &&
	       a->n == b->n &&
	       memcmp(a->fields, b->fields, a->n * sizeof a->fields[0]) == 0 &&
	       memcmp(a->parent_fields, b->parent_fields,
		      a->n * sizeof a->parent_fields[0]) == 0;
}

/*
 * Finds the same foreign key among another side's findings, whatever its
 * actions are. Returns false if that side lacks it.
 */
static bool find_key(const struct connector_findings *of,
		     const struct foreign_key_fact *wanted,
		     struct foreign_key_fact *out, const char **replace)
{
	for (size_t i = 0; i < of->n; i++) {
		const struct connector_finding *f = &of->list[i];
		if (!f->fact || f->needs_fact ||
		    !foreign_key_fact_read(f->fact, out) ||
		    !is_same_key(wanted, out))
			continue;
		*replace = f->repair;
		return true;
	}
	return false;
}

static const char *actions_of(const struct foreign_key_fact *f,
			      struct arena *arena)
{
	char text[96];

	snprintf(text, sizeof text, "%s%s%s%s",
		 f->on_delete ? " ON DELETE " : "",
		 f->on_delete ? foreign_key_action_name(f->on_delete) : "",
		 f->on_update ? " ON UPDATE " : "",
		 f->on_update ? foreign_key_action_name(f->on_update) : "");
	return arena_strdup(arena, text);
}

/*
 * Returns the SQL that adds a missing foreign key, or NULL if there is none.
 * SQLite cannot add one to an existing table.
 */
static const char *missing_key(const struct compile *c,
			       const struct compile_connection *k,
			       const struct connector_table *child,
			       const struct connector_table *parent,
			       const struct foreign_key_fact *f)
{
	struct foreign_key r = {.n = f->n,
				.on_delete = f->on_delete,
				.on_update = f->on_update};

	if (!parent || k->connector->kind == NATIVE_SQLITE)
		return NULL;
	r.parent_name = parent->side->table;
	for (size_t i = 0; i < f->n; i++) {
		if (f->fields[i] >= child->side->n_columns ||
		    f->parent_fields[i] >= parent->side->n_columns)
			return NULL;
		r.columns[i] = child->side->columns[f->fields[i]];
		r.parent_columns[i] =
			parent->side->columns[f->parent_fields[i]];
	}
	for (size_t i = 0; f->n == 1 && i < child->side->n_references; i++)
		if (child->side->references[i]->field == f->fields[0])
			r.parent_columns[0] =
				child->side->references[i]->id->name;
	if (!slice_refer(child->side, parent->side, &r))
		return NULL;
	return create_reference(k->connector, child->side->table, &r, c->arena);
}

static void report_missing_foreign_key(struct compile *c,
				       const struct compile_connection *source,
				       const struct compile_connection *k,
				       const struct foreign_key_fact *f,
				       const char *replace)
{
	const struct connector_table *child = compile_table_of(k, f->child_id);
	const struct connector_table *parent =
		compile_table_of(k, f->parent_id);
	const char *actions = actions_of(f, c->arena);
	char repair[1024];

	struct define_change *change = line_add(
		c->plan, LINE_FAILED, of_connection(k->definition->name),
		"%s: on %s, a foreign key to %s (%s) cascades to this table, "
		"and cascaded changes are not captured; "
		"this side needs the same foreign key",
		child->side->table, source->definition->name,
		parent ? parent->side->table : "a table that is not synced",
		actions + 1);
	change->table = child->side->table;
	if (!replace)
		change->repair = missing_key(c, k, child, parent, f);
	else if (snprintf(repair, sizeof repair, "%s%s;", replace, actions) <
		 (int)sizeof repair)
		change->repair = arena_strdup(c->arena, repair);
	change->repair =
		online_repair(k->connector->kind, change->repair, c->arena);
}

/*
 * Reports a side that cannot repeat an uncaptured cascade, because files,
 * topics and collections have no foreign keys. For a collection in a
 * bidirectional sync this fails the plan, since a repair would bring the stale
 * rows back.
 */
static void report_uncaptured_cascade(struct compile *c,
				      const struct compile_connection *source,
				      const struct compile_connection *k,
				      const struct foreign_key_fact *f)
{
	const struct connector_table *child = compile_table_of(k, f->child_id);
	const struct connector_table *parent =
		compile_table_of(source, f->parent_id);

	line_add(
		c->plan,
		child->is_two_way && k->connector->traits.has_documents
			? LINE_FAILED
			: LINE_WARNING,
		of_connection(k->definition->name),
		"%s: on %s, a foreign key to %s (%s) cascades to this table, "
		"and cascaded changes are not captured, "
		"so those rows stay unchanged here. "
		"If such cascades occur, "
		"make the foreign key RESTRICT and let the application change the rows itself",
		child->side->table, source->definition->name,
		parent ? parent->side->table : "a table that is not synced",
		actions_of(f, c->arena) + 1)
		->table = child->side->table;
}

/* Describes what the orphan check does for the target
 * (docs/internals/design/orphans.md). `own` is the target's key, or NULL. */
static void report_checked_cascade(struct compile *c,
				   const struct compile_connection *source,
				   const struct compile_connection *k,
				   const struct foreign_key_fact *f,
				   const struct foreign_key_fact *own)
{
	static const char usual[] =
		"Synod scans the table here for the affected rows and sends them again, "
		"so they arrive after their transaction";
	const struct connector_table *child = compile_table_of(k, f->child_id);
	const struct connector_table *parent =
		compile_table_of(source, f->parent_id);
	const char *effect = usual;

	if (own && own->on_delete && !tracking_marks_deletes(k->definition))
		effect =
			"this side's own foreign key repeats them, which the history table does not record; "
			"drop that key here, and Synod sends the changes instead";
	else if (parent &&
		 (parent->side->n_where || parent->side->condition[0]))
		effect =
			"the children of a parent that the filter excludes stay unchanged here; "
			"filter this table in the same way";
	else if (keyless_is(child->table))
		effect =
			"the table has no primary key, so it is loaded again after each of them; "
			"add a primary key";
	line_add(c->plan, effect == usual ? LINE_NOTE : LINE_WARNING,
		 of_connection(k->definition->name),
		 "%s: on %s, a foreign key to %s (%s) cascades to this table, "
		 "and cascaded changes are not in the binlog: %s",
		 child->side->table, source->definition->name,
		 parent ? parent->side->table : "a table that is not synced",
		 actions_of(f, c->arena) + 1, effect)
		->table = child->side->table;
}

static bool is_one_way_mirror(const Synod__Definition__Sync *s)
{
	return s && s->mirrored_id && !s->is_two_way;
}

/* A one-way mirror adds a missing foreign key itself, and then resynchronizes
 * the table. See resolve/create/late_keys.c. So does any sync
 * for the copy that is to replace a table. A table that joins a running mirror
 * need not be new: an earlier attempt may have created it without the key. */
static bool is_added_later(const struct compile *c,
			   const struct compile_connection *k,
			   const struct connector_table *child,
			   const struct foreign_key_fact *key)
{
	const Synod__Definition__Sync *s =
		lookup_sync_of(c->out, key->child_id);
	const bool is_new =
		s && child->side->is_created &&
		(is_one_way_mirror(s) || rebuild_is_copy(child->side->table));

	return (is_new || is_one_way_mirror(c->only_sync)) &&
	       k->connector->alter.read &&
	       k->connector->kind != NATIVE_SQLITE &&
	       compile_table_of(k, key->parent_id);
}

bool check_cascade_finding(struct compile *c, size_t source,
			   const struct connector_finding *f,
			   const struct connector_findings *found)
{
	struct foreign_key_fact wanted, there;

	if (!f->fact)
		return false;
	if (!foreign_key_fact_read(f->fact, &wanted))
		return true;
	if (f->needs_fact || wanted.on_delete == FOREIGN_KEY_CASCADE)
		resolve_backlog_cascade(c, wanted.child_id, !f->needs_fact);
	if (!f->needs_fact)
		return true;
	for (size_t i = 0; i < c->out->n_connections; i++) {
		const struct compile_connection *k = &c->connections[i];
		const struct connector_table *child =
			compile_table_of(k, wanted.child_id);
		const char *replace = NULL;
		if (i == source || k->is_down || k->stand_in || !child ||
		    !child->side->is_target)
			continue;
		const bool has_key =
			find_key(&found[i], &wanted, &there, &replace);

		if (c->env->level >= LEVEL_WAREHOUSE && !child->is_two_way &&
		    unlogged_cascade_is_checked(
			    c->connections[source].connector, k->connector,
			    k->definition))
			report_checked_cascade(c, &c->connections[source], k,
					       &wanted,
					       has_key ? &there : NULL);
		else if (k->connector->traits.wants_events ||
			 k->connector->traits.has_documents)
			report_uncaptured_cascade(c, &c->connections[source], k,
						  &wanted);
		else if (has_key ? there.on_delete != wanted.on_delete ||
					   there.on_update != wanted.on_update
				 : !is_added_later(c, k, child, &wanted))
			report_missing_foreign_key(c, &c->connections[source],
						   k, &wanted, replace);
	}
	return true;
}
