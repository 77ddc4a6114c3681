/* Deletes rows that reference each other, and so cannot be deleted one by one.
 * A delete has only a key, so the references are read from the target. Each
 * cycle is a batch of its own, because a row that is still referenced must not
 * keep the others. The cycles are the strongly connected components, which
 * Tarjan's algorithm finds in the order needed: children first. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "connectors/common/planner/isolate_scan.h"
#include "connectors/common/planner/transition.h"

struct cycle_edge {
	struct cycle_row *child;
	struct cycle_edge *next;
};

struct cycle_row {
	const struct model_table *table; /* NULL: it is in no cycle */
	uint64_t *digests;               /* by model_columns.slot */
	struct cycle_edge *children;     /* that the search has not followed */
	struct cycle_row *caller, *below;
	size_t number; /* in the search, from 1; SIZE_MAX: it is finished */
	size_t lowest; /* number that it leads to */
};

struct cycle_search {
	struct isolation *x;
	struct arena arena;
	struct transition_scratch scratch;
	struct map *parents;    /* from an index's ID and a digest to a place */
	struct cycle_row *rows; /* by place in the group */
	struct cycle_row *top;  /* of the stack of unfinished rows */
	size_t n_visited;
};

/* -- references ------------------------------------------------------------ */
static bool may_be_in_cycle(const struct model_table *t, const bool *is_waiting)
{
	bool has_parent = false, has_child = false;

	for (const struct model_reference *r = t->references; r; r = r->next)
		has_parent |= is_waiting[r->parent->place];
	for (const struct model_reference *r = t->children; r;
	     r = r->next_child)
		has_child |= is_waiting[r->child->place];
	return has_parent && has_child && !t->is_keyless;
}

static void choose_candidates(struct cycle_search *s)
{
	const struct isolation *x = s->x;
	const struct model *model = x->request->model;
	bool *is_waiting = mem_zero(model->n + 1, sizeof *is_waiting);

	for (size_t i = 0; i < x->horizon; i++) {
		if (!scan_is_waiting_delete(x, i))
			continue;
		s->rows[i].table =
			model_find(model, x->g->rows[i].change.table_id);
		is_waiting[s->rows[i].table->place] = true;
	}
	for (size_t i = 0; i < x->horizon; i++)
		if (s->rows[i].table &&
		    !may_be_in_cycle(s->rows[i].table, is_waiting))
			s->rows[i].table = NULL;
	free(is_waiting);
}

static void note_digests(struct cycle_search *s, size_t place,
			 struct bytes found)
{
	const struct model_table *t = s->rows[place].table;
	uint64_t *digests =
		arena_alloc(&s->arena, t->n_slots * sizeof *digests);
	struct change c;

	CHECK(change_decode(found, &c) == 0);
	struct value *values = mem_zero(c.n_values + 1, sizeof *values);

	CHECK(change_values(&c, values) == 0);
	const struct dependencies_change change = {
		.table = t, .change = &c, .values = values};
	const struct transition_row row =
		transition_begin(&change, NULL, &s->scratch);

	for (const struct model_reference *r = t->references; r; r = r->next)
		digests[r->columns.slot] =
			transition_digest(&row, &r->columns, &s->scratch);
	for (const struct model_index *i = t->indexes; i; i = i->next) {
		const uint64_t key[] = {
			i->id,
			transition_digest(&row, &i->columns, &s->scratch)};

		if (i->is_referenced && key[1] >= DIGEST__N)
			map_put(s->parents,
				(struct bytes){(const uint8_t *)key,
					       sizeof key},
				(struct bytes){(const uint8_t *)&place,
					       sizeof place});
	}
	s->rows[place].digests = digests;
	free(values);
}

static int read_candidate(struct cycle_search *s, size_t place, struct err *e)
{
	const struct isolate_target *t = s->x->target;
	struct value_buf found = {0};
	const int rc =
		t->read(t->lookups.ctx, &s->x->g->rows[place], &found, e);

	if (rc >= 0 && found.len)
		note_digests(s, place, value_buf_view(&found));
	else
		s->rows[place].table = NULL;
	value_buf_free(&found);
	return rc < 0 ? rc : 0;
}

static void link_to_parents(struct cycle_search *s, struct cycle_row *row)
{
	for (const struct model_reference *r = row->table->references; r;
	     r = r->next) {
		const uint64_t key[] = {r->index->id,
					row->digests[r->columns.slot]};
		struct bytes found;
		size_t place;

		if (!map_get(s->parents,
			     (struct bytes){(const uint8_t *)key, sizeof key},
			     &found))
			continue;
		memcpy(&place, found.data, sizeof place);
		struct cycle_edge *edge = arena_alloc(&s->arena, sizeof *edge);

		*edge = (struct cycle_edge){row, s->rows[place].children};
		s->rows[place].children = edge;
	}
}

/* -- the search ------------------------------------------------------------ */
static struct cycle_row *push_row(struct cycle_search *s, struct cycle_row *row,
				  struct cycle_row *caller)
{
	row->number = row->lowest = ++s->n_visited;
	row->caller = caller;
	row->below = s->top;
	s->top = row;
	return row;
}

static int delete_component(struct cycle_search *s,
			    const struct cycle_row *first, struct err *e)
{
	struct isolation *x = s->x;

	x->n_places = 0;
	for (; s->top != first->below; s->top = s->top->below) {
		s->top->number = SIZE_MAX;
		x->places[x->n_places++] = (size_t)(s->top - s->rows);
	}
	return x->n_places > 1
		       ? scan_write_chosen(x, x->target->delete_cycle, e)
		       : 0;
}

static int search_from(struct cycle_search *s, struct cycle_row *root,
		       struct err *e)
{
	struct cycle_row *row = push_row(s, root, NULL);
	int rc = 0;

	while (row && rc == 0) {
		if (row->children) {
			struct cycle_row *child = row->children->child;

			row->children = row->children->next;
			if (child->number == 0)
				row = push_row(s, child, row);
			else if (child->number < row->lowest)
				row->lowest = child->number;
			continue;
		}
		if (row->lowest == row->number)
			rc = delete_component(s, row, e);
		if (row->caller && row->lowest < row->caller->lowest)
			row->caller->lowest = row->lowest;
		row = row->caller;
	}
	return rc;
}

int scan_delete_cycles(struct isolation *x, struct err *e)
{
	if (!x->target->delete_cycle || x->n_waiting < 2)
		return 0;
	struct cycle_search s = {.x = x,
				 .parents = map_new(),
				 .rows = mem_zero(x->horizon, sizeof *s.rows)};
	int rc = 0;

	arena_init(&s.arena, 4096);
	choose_candidates(&s);
	for (size_t i = 0; i < x->horizon && rc == 0; i++)
		if (s.rows[i].table)
			rc = read_candidate(&s, i, e);
	for (size_t i = 0; i < x->horizon && rc == 0; i++)
		if (s.rows[i].table)
			link_to_parents(&s, &s.rows[i]);
	for (size_t i = 0; i < x->horizon && rc == 0; i++)
		if (s.rows[i].table && s.rows[i].number == 0)
			rc = search_from(&s, &s.rows[i], e);
	transition_scratch_clear(&s.scratch);
	arena_free(&s.arena);
	map_free(s.parents);
	free(s.rows);
	return rc;
}
