/* Columns that only their own system can set, such as the status of a
 * ticket. */
#include "node/define/resolve/table/table.h"

static bool is_nowhere_written(const struct table_work *w,
			       const struct table_field *f)
{
	for (size_t i = 1; i < w->n_sides; i++)
		if (!f->columns[i]->is_theirs)
			return false;
	return !f->is_key;
}

void table_drop_read_only(struct table_work *w)
{
	size_t n = 0;

	if (w->sync->is_two_way)
		return;
	for (size_t i = 0; i < w->n_fields; i++) {
		const struct table_field *f = &w->fields[i];
		if (!is_nowhere_written(w, f))
			w->fields[n++] = *f;
		else if (f->text)
			line_add(w->c->plan, LINE_WARNING,
				 of_connection(w->sides[1].name),
				 "column %s of %s is read-only and is excluded",
				 f->columns[1]->name, w->sides[1].schema.table);
	}
	w->n_fields = n;
}

static void report_rival(struct table_work *w, const struct table_field *f,
			 size_t side, bool is_rule)
{
	table_report(
		w, f->place, PROBLEM_CONFLICT,
		"'%.64s' is read-only on '%.64s', which makes that side its authority, but %s",
		f->columns[side]->name, w->sides[side].name,
		is_rule ? "a rule in 'conflicts' specifies otherwise"
			: "it is also read-only on another side");
	if (is_rule)
		config_problem_note(w->c->problems, "remove that rule");
	else
		config_problem_note(
			w->c->problems,
			"a field can have only one authority; "
			"exclude it with except: [%.64s], or pair each column with a writable one",
			f->columns[0]->name);
}

void table_take_authorities(struct table_work *w, Synod__Definition__Table *t)
{
	for (size_t i = 0; w->sync->is_two_way && i < w->n_fields; i++) {
		Synod__Definition__Field *out = t->fields[i];
		bool has_one = false;

		for (size_t j = 0; j < w->n_sides; j++) {
			uint32_t id = t->sides[j]->connection_id;
			if (!w->fields[i].columns[j]->is_theirs)
				continue;
			if (has_one ||
			    (out->policy &&
			     !connector_is_lock_name(out->name)) ||
			    (out->authority_id && out->authority_id != id))
				report_rival(w, &w->fields[i], j, !has_one);
			out->policy = NULL;
			out->authority_id = id;
			has_one = true;
		}
	}
}
