/* The key of a one-way copy. Its rows are found by the key of their source,
 * whatever its table calls its own: a serial, or that key and the day by which
 * it is partitioned. Whether an index stands behind that, the check of its
 * connection says, with the statement that makes one. */
#include "node/define/table_inner.h"
#include "proto/level.h"

static bool is_of_source_key(const struct table_field *f)
{
	return f->is_key || f->columns[0]->is_key;
}

/* Without all of the source's key there is nothing to find a row by. */
static bool is_key_paired(const struct table_work *w)
{
	const struct connector_schema *source = &w->sides[0].schema;
	bool has_any = false;

	for (size_t i = 0; i < source->n; i++) {
		if (!source->columns[i].is_key)
			continue;
		if (!table_is_taken(w, 0, &source->columns[i]))
			return false;
		has_any = true;
	}
	return has_any;
}

/* SQLite numbers an INTEGER PRIMARY KEY whether or not it says so. */
static bool is_own_number(const struct connector_schema *schema,
			  const struct connector_column *c)
{
	return c->is_key && (c->is_counted || (table_count_keys(schema) == 1 &&
					       c->type == VALUE_INT64));
}

/* What refers to a row of the copy would lose it with each update of a column
 * that only happens to have the same name. */
static void check_own_number(struct table_work *w, const struct table_field *f,
			     size_t side)
{
	const struct table_side *s = &w->sides[side];
	const char *name = f->columns[side]->name;

	if (f->text || is_of_source_key(f) ||
	    !is_own_number(&s->schema, f->columns[side]))
		return;
	table_report(w, s->node->place, PROBLEM_KEY,
		     "column '%.64s' is the key that '%.64s' gives its "
		     "rows, and no key on '%.64s'",
		     name, s->name, w->sides[0].name);
	config_problem_note(w->c->problems,
			    "leave it to the copy with except: [%.64s], or "
			    "have it written with fields: [all, %.64s]",
			    name, name);
}

/* In columns of its own: what was described may serve other tables, too. */
static void adopt_key(struct table_work *w, size_t side)
{
	struct connector_schema *schema = &w->sides[side].schema;
	struct connector_column *columns = arena_copy(
		w->c->arena, schema->columns, schema->n * sizeof *columns);

	for (size_t i = 0; i < schema->n; i++)
		columns[i].is_key = false;
	for (size_t i = 0; i < w->n_fields; i++) {
		struct table_field *f = &w->fields[i];
		struct connector_column *c =
			&columns[f->columns[side] - schema->columns];

		check_own_number(w, f, side);
		c->is_key = is_of_source_key(f);
		f->columns[side] = c;
	}
	schema->columns = columns;
}

static void check_written(struct table_work *w, const struct table_field *f)
{
	if (!f->is_key || f->columns[0]->is_key)
		return;
	table_report(w, f->place, PROBLEM_KEY,
		     "'%.64s' is not of the primary key on '%.64s'",
		     f->columns[0]->name, w->sides[0].name);
	config_problem_note(w->c->problems,
			    "a source tells its changes by that one: name it "
			    "in 'key', with the column of the copy that holds "
			    "it");
}

void table_adopt_key(struct table_work *w)
{
	if (w->sync->is_two_way || w->c->env->level < LEVEL_SITES ||
	    !is_key_paired(w))
		return;
	for (size_t i = 0; i < w->n_fields; i++)
		check_written(w, &w->fields[i]);
	for (size_t i = 1; i < w->n_sides && !w->is_bad; i++)
		adopt_key(w, i);
}
