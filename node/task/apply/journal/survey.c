#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/context/context.h"
#include "node/task/apply/journal/internal.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/table_keys.h"
#include "node/task/viewer/viewer.h"

enum { WARN_US = 60 * 1000 * 1000 };

void survey_warn(struct apply *a, const char *table, const char *why)
{
	struct recorder *r = a->recorder;
	struct err_subject about = {0};

	if (r->warned_us && apply_now(a) - r->warned_us < WARN_US)
		return;
	r->warned_us = apply_now(a);
	(void)snprintf(about.table, sizeof about.table, "%s", table);
	task_event(a->ports, "rows_not_journaled", &about,
		   "%.63s: could not read table %.100s, "
		   "so rows that are replaced there are not journaled: %.150s",
		   catalog_name(a->spec->catalog, apply_connection(a), ""),
		   table, why);
}

/* A notice must name a table of the sync, so this returns one whose writes in
 * the group can reach the table at this place. */
static uint32_t find_written_ancestor(const struct apply *a, size_t place)
{
	const struct cascade_graph *g = &a->recorder->survey.graph;
	const struct journal_collector *c = &a->recorder->collector;
	bool *reaches = mem_zero(g->n_tables, sizeof *reaches);
	size_t at = c->n_writes - 1;

	reaches[place] = true;
	cascade_graph_add_ancestors(g, reaches);
	while (at > 0 && !reaches[c->writes[at].table - a->tables.list])
		at--;
	free(reaches);
	return c->writes[at].table->table->id;
}

void survey_raise_notices(struct apply *a)
{
	struct journal_survey *s = &a->recorder->survey;

	for (size_t i = 0; i < s->graph.n_tables; i++) {
		const char *name = s->tables[i].unread;

		s->tables[i].unread = NULL;
		if (name && a->recorder->collector.has_foreign_rows)
			notice_raise(
				a, find_written_ancestor(a, i),
				"Synod could not read all of table %.100s, "
				"so rows that it has deleted or changed there may be missing from the repair journal; "
				"keep your latest backup",
				name);
	}
}

/* A walk cannot follow these foreign keys, but the database does. */
static void note_unfollowed_deletes(struct journal_survey *s)
{
	for (size_t i = 0; i < s->graph.unfollowed.n; i++) {
		const struct cascade_edge *edge = &s->graph.unfollowed.list[i];

		if (!edge->is_on_update)
			s->tables[edge->parent].unread_on_delete =
				s->graph.looks[edge->child].name;
	}
}

/* The journal also keeps the columns that are not replicated, if it can write
 * them back. */
static void lay_out_synced(struct apply *a, size_t place)
{
	struct cascade_graph *g = &a->recorder->survey.graph;
	struct survey_table *t = &a->recorder->survey.tables[place];
	const struct connector_table *synced = &a->tables.list[place];
	const bool is_whole = a->recorder->is_direct && !g->looks[place].code;
	const Synod__Definition__Table *defined =
		catalog_table(a->spec->catalog, synced->table->id)->table;
	const struct shown_table shown =
		viewer_public(a->spec->catalog, defined);
	struct connector_schema schema = g->looks[place].schema;

	if (is_whole && !clearing_spares_deleted(defined))
		layout_omit_cleared(&schema, synced->side, &g->arena);
	t->layout = layout_of_synced(synced, is_whole ? &schema : NULL,
				     &g->arena, &t->n_updated);
	layout_keep_masks(&t->layout, &shown, &g->arena);
	t->n_written = (uint32_t)synced->table->n_fields;
	if (t->layout.side->n_ignored)
		g->tables[place].read = t->layout;
	g->tables[place].has_no_parents = refill_successor(a, place) != place;
}

static void lay_out_other(struct apply *a, size_t place)
{
	const struct cascade_graph *g = &a->recorder->survey.graph;
	struct survey_table *t = &a->recorder->survey.tables[place];

	if (g->looks[place].code) {
		survey_warn(a, g->looks[place].name, g->looks[place].why);
		return;
	}
	t->layout = g->tables[place].read;
	t->n_written = t->n_updated = (uint32_t)t->layout.table->n_fields;
}

int survey_read(struct apply *a, struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct journal_survey *s = &a->recorder->survey;
	struct cascade_graph *g = &s->graph;

	survey_clear(a);
	s->readers = (struct reader_cache){.connector = k,
					   .target = &a->spec->target};
	cascade_graph_init(g, a->tables.list, a->tables.n);
	if ((k->read.find_by &&
	     table_keys_list(a->spec, a->handle, &g->names, e)) ||
	    cascade_graph_describe(g, k, &a->spec->target, e))
		return e->code;
	s->tables = arena_zero(&g->arena, g->n_tables, sizeof *s->tables);
	s->is_truncated = arena_zero(&g->arena, g->n_tables, sizeof(bool));
	s->is_emptied = arena_zero(&g->arena, g->n_tables, sizeof(bool));
	s->read_us = s->used_us = apply_now(a);
	for (size_t i = 0; i < g->n_synced; i++)
		lay_out_synced(a, i);
	for (size_t i = g->n_synced; i < g->n_tables; i++)
		lay_out_other(a, i);
	if (!target_is_replica_mode(a))
		cascade_graph_link(g);
	note_unfollowed_deletes(s);
	scope_follow_edges(a);
	return 0;
}

void survey_clear(struct apply *a)
{
	struct journal_survey *s = &a->recorder->survey;

	CHECK(!a->recorder->collector.walk);
	reader_cache_close(&s->readers);
	cascade_graph_clear(&s->graph);
	*s = (struct journal_survey){0};
}
