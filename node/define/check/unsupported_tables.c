/* Excludes matched tables that a system cannot accept (FINDING_UNFIT), and
 * those that a foreign key from an excluded table changes without a report. The
 * pattern's other tables are still replicated. */
#include <string.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/sql/unfit.h"
#include "connectors/interface/connector.h"
#include "node/define/check/internal.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

struct orphans {
	struct compile *c;
	/*
	 * The reason for excluding each table, or NULL to keep it. The index is
	 * the table's ID minus first_matched_id.
	 */
	const char **why;
};

/*
 * Is this a new table that a pattern has matched? A table that has yet to be
 * created has an ID outside this range (source_outline.c), and is never
 * excluded.
 */
static bool is_new_match(const struct orphans *o, uint32_t id)
{
	return id >= o->c->first_matched_id && id < o->c->out->next_table_id;
}

static bool is_marked_for_exclusion(const struct orphans *o, uint32_t id)
{
	return is_new_match(o, id) && o->why[id - o->c->first_matched_id];
}

/*
 * Marks a table for exclusion. Returns false if it is already marked, is listed
 * by name, or is active.
 */
static bool mark_for_exclusion(struct orphans *o, uint32_t id, const char *why)
{
	if (!is_new_match(o, id) || is_marked_for_exclusion(o, id))
		return false;
	o->why[id - o->c->first_matched_id] = arena_strdup(o->c->arena, why);
	return true;
}

static bool orphan_table(struct orphans *o, uint32_t id, const char *parent,
			 const struct compile_connection *source)
{
	struct plan_text l = {0};

	line_put(
		&l,
		"a foreign key to '%s', which is not synced, cascades to this table, "
		"and '%s' does not report cascaded changes; "
		"sync that table too",
		parent, source->definition->name);
	return mark_for_exclusion(o, id, l.text);
}

static const struct connector_table *
table_called(const struct compile_connection *k, const char *name)
{
	for (size_t i = 0; i < k->n_tables; i++)
		if (strcmp(k->tables[i].side->table, name) == 0)
			return &k->tables[i];
	return NULL;
}

static bool is_written_already(const struct compile *c,
			       const struct connector_table *t)
{
	const Synod__Definition__Definition *d = c->env->current;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++) {
			const Synod__Definition__Side *side = lookup_side(
				d->syncs[i]->tables[j], t->side->connection_id);

			if (side && side->is_target &&
			    strcmp(side->table, t->side->table) == 0)
				return true;
		}
	return false;
}

/*
 * Excludes a matched table without a key after any fatal finding. Earlier
 * releases excluded all such tables, so one of them must not fail the plan now.
 */
static bool follow_keyless(struct orphans *o, const struct connector_table *t,
			   const struct connector_finding *f)
{
	if ((f->labels & FINDING_FIRST) && is_written_already(o->c, t))
		return false;
	return mark_for_exclusion(o, t->table->id, f->text);
}

/* A sync into Iceberg keeps the table that another sync cannot have. */
static bool follow_other_targets(struct orphans *o,
				 const struct compile_connection *k,
				 const struct connector_finding *f)
{
	bool is_news = false;

	for (size_t i = 0; i < k->n_tables; i++) {
		const struct connector_table *t = &k->tables[i];

		if (strcmp(t->side->table, f->table) == 0 &&
		    !unfit_goes_to_iceberg(o->c->out, t))
			is_news |= mark_for_exclusion(o, t->table->id, f->text);
	}
	return is_news;
}

static bool follow_finding(struct orphans *o,
			   const struct compile_connection *k,
			   const struct connector_finding *f)
{
	const bool may_exclude = f->is_fatal || (f->labels & FINDING_UNFIT);
	const struct connector_table *about =
		f->table && may_exclude ? table_called(k, f->table) : NULL;
	struct foreign_key_fact fact;

	if (about && (f->labels & FINDING_UNLESS_ICEBERG))
		return follow_other_targets(o, k, f);
	if (about && keyless_is(about->table) && !f->lacks && !f->needs_fact)
		return follow_keyless(o, about, f);

	if (f->lacks || (f->labels & FINDING_UNFIT)) {
		const struct connector_table *t = table_called(k, f->table);
		return t &&
		       (f->lacks
				? orphan_table(o, t->table->id, f->lacks, k)
				: mark_for_exclusion(o, t->table->id, f->text));
	}
	if (!f->needs_fact || !foreign_key_fact_read(f->fact, &fact) ||
	    !is_marked_for_exclusion(o, fact.parent_id))
		return false;
	const struct connector_table *parent =
		compile_table_of(k, fact.parent_id);
	return parent && orphan_table(o, fact.child_id, parent->side->table, k);
}

/* Repeats until nothing changes, because one exclusion can cause another. */
static void search_orphans(struct orphans *o,
			   const struct connector_findings *found)
{
	bool is_news = true;

	while (is_news) {
		is_news = false;
		for (size_t i = 0; i < o->c->out->n_connections; i++)
			for (size_t j = 0; j < found[i].n; j++)
				is_news |=
					follow_finding(o, &o->c->connections[i],
						       &found[i].list[j]);
	}
}

/* -- excluding the tables -------------------------------------------------- */
/*
 * Removes the marked tables, and returns true if there were any. If all are
 * marked, they all stay and their findings are reported, because a sync needs a
 * table.
 */
static bool leave_orphans_out(struct orphans *o, Synod__Definition__Sync *s)
{
	size_t n_going = 0, n_before = s->n_tables, n = 0;

	for (size_t i = 0; i < s->n_tables; i++)
		n_going += is_marked_for_exclusion(o, s->tables[i]->id);
	for (size_t i = 0; i < s->n_tables; i++) {
		Synod__Definition__Table *t = s->tables[i];
		if (!is_marked_for_exclusion(o, t->id) ||
		    n_going == s->n_tables)
			s->tables[n++] = t;
		else
			resolve_exclude_table(
				o->c, s, t->sides[0]->table,
				o->why[t->id - o->c->first_matched_id]);
	}
	s->n_tables = n;
	return n < n_before;
}

/*
 * Keeps the findings of excluded tables as warnings, so that the
 * connection's setup script has the SQL that lets them join.
 */
static void keep_repairs(struct compile *c, const struct compile_connection *k,
			 const struct connector_findings *found)
{
	for (size_t i = 0; i < found->n; i++) {
		const struct connector_finding *f = &found->list[i];
		const struct connector_table *t =
			f->table ? table_called(k, f->table) : NULL;

		if (!t || !f->is_fatal || !f->repair ||
		    !(keyless_is(t->table) || (f->labels & FINDING_UNFIT)) ||
		    t->table->id >= c->out->next_table_id ||
		    lookup_any_table(c->out, t->table->id))
			continue;
		struct define_change *change =
			line_add(c->plan, LINE_WARNING,
				 of_connection(k->definition->name), "%s: %s",
				 f->table, f->text);
		change->repair =
			online_repair(k->connector->kind, f->repair, c->arena);
		change->table = f->table;
		change->shape = f->shape;
		change->labels = f->labels;
	}
}

static void forget_orphans(struct compile *c, struct compile_connection *k)
{
	size_t n = 0;

	for (size_t i = 0; i < k->n_tables; i++)
		if (lookup_any_table(c->out, k->tables[i].table->id))
			k->tables[n++] = k->tables[i];
	k->n_tables = n;
}

/*
 * Adds an active parent table to the check, and returns true if it did. At
 * first only the joining tables are checked, so a cascade from an active table
 * would seem to come from outside the sync.
 */
static bool add_parent(struct compile *c, const struct compile_connection *k,
		       const char *name)
{
	const Synod__Definition__Sync *s = c->only_sync;

	for (size_t i = 0; !table_called(k, name) && i < s->n_tables; i++) {
		const Synod__Definition__Table *t = s->tables[i];
		const Synod__Definition__Side *own =
			lookup_side(t, k->definition->id);

		if (!own || strcmp(own->table, name) != 0)
			continue;
		compile_add_active_table(c, t);
		return true;
	}
	return false;
}

bool check_exclude_unsupported(struct compile *c,
			       const struct connector_findings *found)
{
	struct orphans o = {.c = c};
	bool is_news = false;

	for (size_t i = 0; c->only_sync && i < c->out->n_connections; i++)
		for (size_t j = 0; j < found[i].n; j++)
			is_news |= found[i].list[j].lacks &&
				   add_parent(c, &c->connections[i],
					      found[i].list[j].lacks);
	if (is_news || !c->first_matched_id)
		return is_news;
	size_t n = c->out->next_table_id - c->first_matched_id;
	o.why = arena_zero(c->arena, n + 1, sizeof o.why[0]);
	search_orphans(&o, found);
	for (size_t i = 0; i < c->out->n_syncs; i++)
		is_news |= leave_orphans_out(&o, c->out->syncs[i]);
	for (size_t i = 0; is_news && i < c->out->n_connections; i++) {
		keep_repairs(c, &c->connections[i], &found[i]);
		forget_orphans(c, &c->connections[i]);
	}
	return is_news;
}
