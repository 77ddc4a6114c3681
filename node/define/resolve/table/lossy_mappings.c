/* Detects expressions that lose information. That is acceptable in a one-way
 * sync. In a bidirectional one, the reduced value would return and overwrite
 * the original. */
#include <string.h>

#include "node/define/resolve/table/table.h"

static void warn_of_loss(struct table_work *w, size_t side, uint32_t field,
			 const char *text)
{
	const struct table_side *s = &w->sides[side];
	struct define_change *change = line_add(
		w->c->plan, LINE_WARNING, of_connection(s->name),
		"column %s of %s: %s", w->fields[field].columns[side]->name,
		s->schema.table, text);

	change->table = s->schema.table;
	change->shape = text;
}

static void check_two_way(struct table_work *w, size_t side,
			  const Synod__Definition__Mapping *m)
{
	const struct table_field *f = &w->fields[m->field];
	enum script_loss to = script_loses(m->to), from = script_loses(m->from);

	if (to == SCRIPT_HIDES || from == SCRIPT_HIDES) {
		table_report(
			w, f->place, PROBLEM_CONFLICT,
			"column '%.64s' is hashed or masked in a bidirectional sync; "
			"the result would be replicated back and overwrite the original value",
			f->columns[side]->name);
		config_problem_note(
			w->c->problems,
			"sync the table one-way with 'from' and 'to', or exclude the column");
	} else if (!m->to[0] != !m->from[0]) {
		warn_of_loss(
			w, side, m->field,
			line_format(
				w->c->plan,
				"it is transformed in one direction only, "
				"so the transformed value overwrites the original when the other side changes the row; "
				"give the field both `to_%s` and `from_%s`, each the inverse of the other",
				w->sides[side].name, w->sides[side].name));
	}
}

/*
 * Does another side map this field differently? This must agree with
 * node/task/reconcile/compare/canonical.c.
 */
static bool has_other_form(const Synod__Definition__Table *t,
			   const Synod__Definition__Mapping *m)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_mappings; j++) {
			const Synod__Definition__Mapping *other =
				t->sides[i]->mappings[j];
			if (other->field == m->field &&
			    (other->type != m->type ||
			     strcmp(other->to, m->to) != 0))
				return true;
		}
	return false;
}

void table_check_loss(struct table_work *w, const Synod__Definition__Table *t)
{
	for (size_t i = 1; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_mappings; j++) {
			const Synod__Definition__Mapping *m =
				t->sides[i]->mappings[j];
			if (w->sync->is_two_way)
				check_two_way(w, i, m);
			else if (!m->from[0] && has_other_form(t, m))
				warn_of_loss(
					w, i, m->field,
					"another replica transforms it differently, so comparisons skip it; "
					"use the same transform for all replicas, or give each a from_ expression");
		}
}
