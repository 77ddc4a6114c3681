/* Renamed and dropped labels of PostgreSQL's enum types. A label keeps its OID,
 * and the baseline pairs the source's with the target's. So the two catalogs
 * show which renames remain, even if labels have exchanged their names. */
#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/diff_inner.h"

enum { DECIMAL = 10 };

static uint32_t oid_of_label(const struct schema_object *type, size_t i)
{
	return i < type->details.n ? (uint32_t)strtoul(type->details.names[i],
						       NULL, DECIMAL)
				   : 0;
}

static struct baseline_entry entry_of_label(const struct schema_object *wanted,
					    size_t i)
{
	return (struct baseline_entry){.kind = BASELINE_LABEL,
				       .name = oid_of_label(wanted, i)};
}

/* Do the types differ only in labels that have taken the place of others? */
static bool looks_renamed(struct name_list had, struct name_list has)
{
	for (size_t i = 0; had.n == has.n && i < had.n; i++)
		if (strcmp(had.names[i], has.names[i]) != 0 &&
		    (name_list_has(has, had.names[i]) ||
		     name_list_has(had, has.names[i])))
			return false;
	return had.n == has.n;
}

/* The names that the target's labels should have. Without any known OID, as
 * after the source has created the type again, their places decide. */
static struct name_list find_new_names(const struct schema_differ *d,
				       const struct schema_object *wanted,
				       const struct schema_object *found)
{
	struct name_list names = found->columns;
	bool is_any_known = false;

	/* A restored database has other OIDs. */
	if (name_list_equals(wanted->columns, found->columns))
		return names;
	names.names = arena_widen(d->arena, names.names, names.n, 1,
				  sizeof *names.names);
	for (size_t i = 0; d->q->mode >= DIFF_EVOLVE && i < wanted->details.n;
	     i++) {
		struct baseline_entry entry = entry_of_label(wanted, i);

		if (!baseline_get(d->before, &entry))
			continue;
		for (size_t j = 0; j < names.n; j++)
			if (oid_of_label(found, j) == entry.digest) {
				names.names[j] = wanted->columns.names[i];
				is_any_known = true;
			}
	}
	return !is_any_known && looks_renamed(found->columns, wanted->columns)
		       ? wanted->columns
		       : names;
}

static void pair_labels(struct schema_differ *d,
			const struct schema_object *wanted,
			const struct schema_object *found,
			struct name_list new_names)
{
	for (size_t i = 0; i < wanted->details.n; i++) {
		struct baseline_entry entry = entry_of_label(wanted, i);

		entry.digest = oid_of_label(
			found,
			name_list_find(new_names, wanted->columns.names[i]));
		if (entry.digest)
			baseline_put(d->after, entry);
	}
}

/* May two labels have had the same name, one after the other? The catalogs do
 * not show the names in between, so any second change counts. */
static bool may_reuse_name(const struct schema_object *wanted,
			   const struct schema_object *found,
			   struct name_list new_names)
{
	size_t n_renamed = 0;

	for (size_t i = 0; i < new_names.n; i++)
		n_renamed += strcmp(found->columns.names[i],
				    new_names.names[i]) != 0;
	return n_renamed > 1 || (n_renamed && wanted->columns.n > new_names.n);
}

void diff_watch_reuse(struct schema_differ *d, const struct matching *m,
		      const struct schema_object *found, bool is_reused)
{
	struct baseline_entry mark = match_entry(m, found, found);

	mark.kind = BASELINE_REUSED_LABEL;
	if (is_reused) {
		baseline_put(d->after, mark);
		return;
	}
	for (size_t i = 0;
	     baseline_get(d->before, &mark) && i < d->q->x.n_tables; i++)
		if (diff_uses_type(d, &d->q->x.tables[i], found->name))
			diff_add_id(d, &d->out->resync, d->q->x.tables[i].id);
}

/* The sync's tables that use the type. None, unless Synod created them all. */
static struct name_list list_created_users(const struct schema_differ *d,
					   const struct schema_object *type)
{
	struct name_list tables = {0};

	for (size_t i = 0; i < d->q->x.n_tables; i++) {
		const struct table_pair *t = &d->q->x.tables[i];

		if (!diff_uses_type(d, t, type->name))
			continue;
		if (!t->is_created)
			return (struct name_list){0};
		name_list_add(&tables, t->target, d->arena);
	}
	return tables;
}

bool diff_rename_labels(struct schema_differ *d, const struct matching *m,
			const struct schema_object *wanted,
			const struct schema_object *found)
{
	const struct name_list names = find_new_names(d, wanted, found);

	diff_watch_reuse(d, m, found, may_reuse_name(wanted, found, names));
	if (name_list_equals(names, found->columns)) {
		pair_labels(d, wanted, found, names);
		return false;
	}
	const bool is_shared = diff_keep_entry(d, m, found);

	if (d->q->mode < DIFF_EVOLVE)
		return true;
	/* The baseline lacks a type that the source has changed between its
	 * creation on the target and the first comparison. */
	const struct name_list users = list_created_users(d, found);

	if (!is_shared && !users.n) {
		diff_add_note(d, wanted,
			      "the target has its own under that name");
		return true;
	}
	const struct ddl_change change =
		writer_rename_labels(&m->target, found, names);

	if (change.n && !is_shared)
		change.statements[0].sql = writer_text(
			&m->target, "%s %s",
			writer_require_only_users(&m->target, found, users),
			change.statements[0].sql);
	pair_labels(d, wanted, found, names);
	/* Rows with the old label must arrive before, and others after. */
	const enum step_time time = diff_time_between_rows(d);

	diff_add_step(d, "alter", wanted, change, time);
	/* The rows of a held table are overtaken by those of the others. */
	for (size_t i = 0; time == STEP_EARLY && i < d->q->x.n_tables; i++)
		if (d->q->x.tables[i].is_waiting &&
		    diff_uses_type(d, &d->q->x.tables[i], found->name))
			diff_add_id(d, &d->out->resync, d->q->x.tables[i].id);
	return true;
}

bool diff_replace_enum(struct schema_differ *d, const struct matching *m,
		       const struct schema_object *wanted,
		       const struct schema_object *found)
{
	struct name_list tables = {0};
	enum step_time time = STEP_LATE;
	const size_t n_steps = d->out->n_steps;

	if (d->q->mode != DIFF_MIRROR || match_is_equal(m, wanted, found) ||
	    !match_has_changed(m, wanted, found))
		return false;
	/* Rows may need the new labels before the old ones can go. */
	for (size_t i = 0; i < wanted->columns.n; i++)
		if (!name_list_has(found->columns, wanted->columns.names[i]))
			return false;
	for (size_t i = 0; i < d->q->x.n_tables; i++) {
		const struct table_pair *t = &d->q->x.tables[i];

		if (!diff_uses_type(d, t, found->name))
			continue;
		name_list_add(&tables, t->target, d->arena);
		if (diff_late_time(d, t->target) == STEP_DEFERRED)
			time = STEP_DEFERRED;
	}
	(void)diff_keep_entry(d, m, found);
	diff_add_step(d, "replace", wanted,
		      writer_replace_type(&m->target, wanted, tables), time);
	if (d->out->n_steps > n_steps)
		d->out->steps[n_steps].is_optional = true;
	return true;
}
