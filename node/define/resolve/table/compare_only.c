/* A definition whose tables are only compared (`verify diff`). It is
 * compiled like any other, but nothing in it has to be fit for replication. */
#include "node/define/resolve/table/table.h"

void table_diff_prepare(struct table_work *w)
{
	for (size_t i = 0; i < w->n_sides; i++) {
		struct connector_schema *schema = &w->sides[i].schema;
		struct connector_column *columns =
			arena_widen(w->c->arena, schema->columns, schema->n, 1,
				    sizeof *columns);

		for (size_t j = 0; j < schema->n; j++) {
			columns[j].is_generated = false;
			columns[j].is_key &= w->text->n_keys == 0;
		}
		schema->columns = columns;
	}
}

static bool has_paired_key(const struct table_work *w, size_t side)
{
	size_t n = 0;

	for (size_t i = 0; i < w->n_fields; i++)
		n += w->fields[i].columns[side]->is_key;
	return n > 0 && n == table_count_keys(&w->sides[side].schema);
}

/* The side's columns become copies that have the fields' key. */
static void set_diff_key(struct table_work *w, size_t side)
{
	struct connector_schema *schema = &w->sides[side].schema;
	struct connector_column *columns = arena_widen(
		w->c->arena, schema->columns, schema->n, 1, sizeof *columns);

	for (size_t i = 0; i < schema->n; i++)
		columns[i].is_key = false;
	for (size_t i = 0; i < w->n_fields; i++) {
		struct table_field *f = &w->fields[i];
		struct connector_column *c =
			&columns[f->columns[side] - schema->columns];

		c->is_key = f->is_key;
		f->columns[side] = c;
	}
	schema->columns = columns;
}

void table_diff_key(struct table_work *w)
{
	size_t owner = 0;

	if (w->n_fields == 0) {
		table_report(w, w->text->node->place, PROBLEM_REFERENCE,
			     "the tables have no column in common");
		config_problem_note(w->c->problems,
				    "pair them in 'fields', as { %.64s: NAME, "
				    "%.64s: NAME }",
				    w->sides[0].name, w->sides[1].name);
		return;
	}
	while (owner < w->n_sides && !has_paired_key(w, owner))
		owner++;
	for (size_t i = 0; owner < w->n_sides && i < w->n_fields; i++)
		w->fields[i].is_key = w->fields[i].columns[owner]->is_key;
	for (size_t i = 0; i < w->n_sides; i++)
		set_diff_key(w, i);
}
