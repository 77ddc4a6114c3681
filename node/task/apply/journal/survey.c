#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/task/apply/check/check.h"
#include "node/task/apply/context/context.h"
#include "node/task/apply/journal/internal.h"
#include "node/task/apply/refill/refill.h"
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

/* -- the reader ------------------------------------------------------------ */
void survey_close_reader(struct apply *a)
{
	struct survey *s = &a->recorder->survey;

	if (s->reader)
		a->spec->connector->read.close(s->reader);
	s->reader = NULL;
}

/* An open transaction can lock an SQLite file against other sessions. */
int survey_open_reader(struct apply *a, const struct survey_table *t,
		       struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct survey *s = &a->recorder->survey;
	const bool is_inside = k->kind == NATIVE_SQLITE && a->large.has_begun &&
			       !a->translate && !a->recorder->collector.scanned;

	if (s->reader && s->reader_table == t &&
	    s->is_reader_inside == is_inside)
		return 0;
	s->reader_table = t;
	if (s->reader && k->read.turn && !is_inside && !s->is_reader_inside)
		return k->read.turn(s->reader, &t->read, e);
	survey_close_reader(a);
	s->is_reader_inside = is_inside;
	return is_inside ? k->apply.sql.open_reader(a->handle, &t->read,
						    &s->reader, e)
			 : k->read.open(&a->spec->target, &t->read, &s->reader,
					e);
}

/* -- tables ---------------------------------------------------------------- */
struct listing {
	struct arena *arena;
	struct foreign_keys keys; /* only tables and on_delete are set */
	struct connector_look *looks;
	size_t n, cap;
};

static void add_look(struct listing *x, const char *table)
{
	x->looks = mem_room(x->looks, x->n, &x->cap, sizeof *x->looks);
	x->looks[x->n++] =
		(struct connector_look){.name = table, .wants_keys = true};
}

static bool has_look(const struct listing *x, const char *table)
{
	for (size_t i = 0; i < x->n; i++)
		if (strcmp(x->looks[i].name, table) == 0)
			return true;
	return false;
}

/* Describes the task's tables, those that refer to them, and all that a delete
 * there can cascade to. */
static int list_tables(struct apply *a, struct listing *x, struct err *e)
{
	const struct connector *k = a->spec->connector;

	for (size_t i = 0; i < a->tables.n; i++)
		add_look(x, a->tables.list[i].side->table);
	if (!k->read.find_by || !k->describe_all)
		return 0;
	if (table_keys_list(a->spec, a->handle, &x->keys, e))
		return e->code;
	for (size_t i = 0; i < x->n; i++)
		for (size_t j = 0; j < x->keys.n; j++) {
			const struct foreign_key *r = &x->keys.list[j];

			if (strcmp(r->parent_name, x->looks[i].name) == 0 &&
			    (i < a->tables.n ||
			     r->on_delete != FOREIGN_KEY_NO_ACTION) &&
			    !has_look(x, r->child_name))
				add_look(x, r->child_name);
		}
	return k->describe_all(&a->spec->target, x->looks, x->n, x->arena, e);
}

static void lay_out_table(struct apply *a, size_t place,
			  const struct connector_look *look)
{
	struct survey *s = &a->recorder->survey;
	struct survey_table *t = &s->tables[place];

	if (place < a->tables.n) {
		const struct connector_table *synced = &a->tables.list[place];
		const bool is_whole = a->recorder->is_direct && !look->code;
		const Synod__Definition__Table *defined =
			catalog_table(a->spec->catalog, synced->table->id)
				->table;
		const struct shown_table shown =
			viewer_public(a->spec->catalog, defined);
		struct connector_schema schema = look->schema;

		if (is_whole && !clearing_spares_deleted(defined))
			layout_omit_cleared(&schema, synced->side, &s->arena);
		t->layout = layout_of_synced(synced, is_whole ? &schema : NULL,
					     &s->arena, &t->n_updated);
		layout_keep_masks(&t->layout, &shown, &s->arena);
		t->read = t->layout.side->n_ignored ? t->layout : *synced;
		t->n_written = (uint32_t)synced->table->n_fields;
	} else if (look->code) {
		survey_warn(a, look->name, look->why);
	} else {
		t->layout = t->read = layout_of_other(
			&look->schema, apply_connection(a), &s->arena);
		t->n_written = t->n_updated =
			(uint32_t)t->layout.table->n_fields;
	}
}

static void add_edge(struct survey *s, struct survey_edge edge)
{
	s->edges = mem_room(s->edges, s->n_edges, &s->cap_edges, sizeof edge);
	s->edges[s->n_edges++] = edge;
}

/* ON UPDATE CASCADE needs no edge, because the undo cascades too. */
static void add_edges(struct survey *s, struct survey_table *child,
		      struct foreign_key r)
{
	if (!r.parent_name)
		return;
	r.child = &child->read;
	for (size_t i = 0; i < s->n_tables; i++) {
		struct survey_edge edge = {.parent = &s->tables[i],
					   .child = child,
					   .is_cascade = r.on_delete ==
							 FOREIGN_KEY_CASCADE};

		r.parent = &edge.parent->read;
		if (!r.parent->side ||
		    strcmp(r.parent->side->table, r.parent_name) != 0)
			continue;
		const struct foreign_key logged = foreign_key_as_logged(&r);

		if (!foreign_key_to_deps(&logged, &edge.key) ||
		    !edge.key.parent_id)
			continue;
		if (r.on_delete != FOREIGN_KEY_NO_ACTION)
			add_edge(s, edge);
		edge.is_cascade = false;
		edge.is_on_update = true;
		if (r.on_update != FOREIGN_KEY_NO_ACTION &&
		    r.on_update != FOREIGN_KEY_CASCADE)
			add_edge(s, edge);
	}
}

int survey_read(struct apply *a, struct err *e)
{
	struct survey *s = &a->recorder->survey;
	struct listing x = {.arena = &s->arena, .keys.arena = &s->arena};

	survey_clear(a);
	arena_init(&s->arena, 16384);
	if (list_tables(a, &x, e)) {
		free(x.looks);
		return e->code;
	}
	s->tables = arena_zero(&s->arena, x.n, sizeof *s->tables);
	s->n_tables = x.n;
	s->read_us = s->used_us = apply_now(a);
	for (size_t i = 0; i < x.n; i++)
		lay_out_table(a, i, &x.looks[i]);
	for (size_t i = 0; i < x.n; i++) {
		const struct connector_schema *found = &x.looks[i].schema;

		if (x.looks[i].code ||
		    (i < a->tables.n && refill_successor(a, i) != i))
			continue;
		for (size_t j = 0; j < found->n_keys; j++)
			add_edges(s, &s->tables[i], found->keys[j]);
	}
	free(x.looks);
	scope_follow_edges(a);
	return 0;
}

void survey_clear(struct apply *a)
{
	struct survey *s = &a->recorder->survey;

	survey_close_reader(a);
	free(s->edges);
	arena_free(&s->arena);
	*s = (struct survey){0};
}
