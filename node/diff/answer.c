#include "node/diff/answer.h"

#include <stdio.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "proto/definition.pb-c.h"

static bool is_lacking(const Synod__Admin__CompareRow *row, const char *name)
{
	for (size_t i = 0; i < row->n_lacking; i++)
		if (strcmp(row->lacking[i], name) == 0)
			return true;
	return false;
}

Synod__Admin__DifferenceField *
answer_field(const Synod__Admin__CompareField *from, struct arena *arena)
{
	Synod__Admin__DifferenceField *f = arena_alloc(arena, sizeof *f);

	synod__admin__difference_field__init(f);
	f->name = from->name;
	f->n_connections = f->n_values = from->n_values;
	f->connections = arena_zero(arena, f->n_values, sizeof(char *));
	f->values = arena_zero(arena, f->n_values, sizeof(char *));
	/* "CONNECTION: VALUE", and a connection's name has no colon. */
	for (size_t i = 0; i < f->n_values; i++) {
		const size_t len = strcspn(from->values[i], ":");

		f->connections[i] = arena_text(arena, from->values[i], len);
		f->values[i] = from->values[i] + len + strlen(": ");
	}
	return f;
}

Synod__Admin__Difference *answer_difference(const struct catalog *catalog,
					    const Synod__Definition__Table *t,
					    const Synod__Admin__CompareRow *row,
					    struct arena *arena)
{
	static const char *const kinds[DIFFER__N] = {"missing", "extra",
						     "changed"};
	const char *first =
		catalog_name(catalog, t->sides[0]->connection_id, "");
	Synod__Admin__Difference *out = arena_alloc(arena, sizeof *out);

	synod__admin__difference__init(out);
	out->key = row->key;
	out->kind = command_text(kinds[differ_kind_of(row, first)]);
	out->lacking = row->lacking;
	out->n_lacking = row->n_lacking;
	out->having = arena_zero(arena, t->n_sides, sizeof(char *));
	for (size_t i = 0; i < t->n_sides; i++) {
		const char *name =
			catalog_name(catalog, t->sides[i]->connection_id, "");

		if (!is_lacking(row, name))
			out->having[out->n_having++] = command_text(name);
	}
	out->n_fields = row->n_fields;
	out->fields = arena_zero(arena, out->n_fields, sizeof(void *));
	for (size_t i = 0; i < out->n_fields; i++)
		out->fields[i] = answer_field(row->fields[i], arena);
	return out;
}

void answer_rows(const struct differ *d, struct arena *arena,
		 Synod__Admin__DiffResponse *out)
{
	out->rows = arena_zero(arena, d->report.n, sizeof(void *));
	for (size_t i = 0; i < d->report.n; i++) {
		const struct differ_row *from = &d->report.rows[i];
		const struct catalog_table *t =
			catalog_table(d->spec.catalog, from->table_id);
		Synod__Admin__DiffRow *row = arena_alloc(arena, sizeof *row);

		synod__admin__diff_row__init(row);
		row->sync = t->sync->name;
		row->table = from->row->table;
		row->difference = answer_difference(d->spec.catalog, t->table,
						    from->row, arena);
		out->rows[out->n_rows++] = row;
	}
}

Synod__Admin__DiffTable *answer_table(const char *sync, const char *table,
				      const char *problem, struct arena *arena)
{
	Synod__Admin__DiffTable *out = arena_alloc(arena, sizeof *out);
	Synod__Admin__TableVerification *v = arena_alloc(arena, sizeof *v);

	synod__admin__diff_table__init(out);
	synod__admin__table_verification__init(v);
	out->sync = command_text(sync);
	out->state = v;
	v->table = command_text(table);
	v->failure = arena_strdup(arena, problem);
	v->result =
		problem[0] ? SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__FAILED
			   : SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__COMPLETE;
	return out;
}

static Synod__Admin__DiffTable *
add_diff_table(Synod__Admin__DiffResponse *r, const char *sync,
	       const char *table, const char *problem, struct arena *arena)
{
	r->tables[r->n_tables] = answer_table(sync, table, problem, arena);
	return r->tables[r->n_tables++];
}

/* "note of crm" */
void answer_skipped(const struct catalog *catalog,
		    const Synod__Definition__Table *t, struct arena *arena,
		    Synod__Admin__DiffTable *out)
{
	char text[2 * LIMIT_NAME_BYTES + 256];
	size_t n = 0;

	for (size_t i = 0; i < t->n_sides; i++)
		n += t->sides[i]->n_ignored;
	out->skipped = arena_zero(arena, n, sizeof(char *));
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];

		for (size_t j = 0; j < s->n_ignored; j++) {
			(void)snprintf(
				text, sizeof text, "%s of %s", s->ignored[j],
				catalog_name(catalog, s->connection_id, ""));
			if (s->ignored[j][0])
				out->skipped[out->n_skipped++] =
					arena_strdup(arena, text);
		}
	}
}

static void add_compared(const struct differ *d, const struct differ_result *r,
			 struct arena *arena, Synod__Admin__DiffResponse *out)
{
	Synod__Admin__DiffTable *t = add_diff_table(
		out, r->table->sync->name, r->out.name, r->out.problem, arena);

	t->state->n_rows = r->out.n_sides ? r->out.sides[0]->n_rows : 0;
	t->state->n_missing = r->n_of_kind[DIFFER_MISSING];
	t->state->n_extra = r->n_of_kind[DIFFER_EXTRA];
	t->state->n_changed = r->n_of_kind[DIFFER_CHANGED];
	t->state->n_moving = r->out.n_moving;
	answer_skipped(d->spec.catalog, r->table->table, arena, t);
}

void answer_tables(const struct differ *d, const struct define_plan *plan,
		   struct arena *arena, Synod__Admin__DiffResponse *out)
{
	const Synod__Definition__Definition *all = plan->definition;
	char text[LIMIT_NAME_BYTES + 64];
	size_t n = d->n_results + plan->n_lone;

	for (size_t i = 0; i < all->n_syncs; i++)
		n += all->syncs[i]->n_left_out;
	out->tables = arena_zero(arena, n, sizeof(void *));
	for (size_t i = 0; i < d->n_results; i++)
		add_compared(d, (const struct differ_result *)d->results[i],
			     arena, out);
	if (d->table_id)
		return;
	for (size_t i = 0; i < all->n_syncs; i++)
		for (size_t j = 0; j < all->syncs[i]->n_left_out; j++)
			add_diff_table(out, all->syncs[i]->name,
				       all->syncs[i]->left_out[j]->table,
				       all->syncs[i]->left_out[j]->why, arena);
	for (size_t i = 0; i < plan->n_lone; i++) {
		const struct define_unpaired *l = &plan->lone[i];

		(void)snprintf(
			text, sizeof text,
			l->is_ambiguous
				? "the table of %s matches several tables"
				: "exists on %s but not on all sides",
			l->connection);
		add_diff_table(out, l->sync, l->table, text, arena);
	}
}
