/* Statements for a copy with a key of its own (key.h). Rows that are there are
 * updated and the others inserted, apart. ON CONFLICT would draw a number of
 * its serial for each update, and does not find a row in another partition.
 * Nobody else writes such rows. */
#include "connectors/postgres/apply.h"
#include "proto/definition.pb-c.h"

/* Of the fields that are written. */
enum which { ALL, KEY, SET };

/* What is said of each: its column, the value that comes, or both. */
struct form {
	enum which which;
	const char *of;      /* in front of the column; NULL: none stands */
	const char *between; /* in front of the value; NULL: none stands */
	const char *behind, *next;
};

static bool is_among(const struct apply_apart *a, enum which which, size_t i)
{
	const struct apply_target *t = a->target;
	bool is_key = t->table->table->fields[i]->is_key;

	if (which == KEY)
		return is_key;
	return a->fields[i] &&
	       (which == ALL || ((!is_key || pg_apply_spells(t->table, i)) &&
				 !t->columns[i]->is_always));
}

/* How many there are. */
static size_t list_fields(const struct apply_apart *a, const struct form *f,
			  struct sql *out)
{
	const struct apply_target *t = a->target;
	size_t n = 0;

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!is_among(a, f->which, i))
			continue;
		sql_add(out, "%s%s", n++ ? f->next : "", f->of ? f->of : "");
		if (f->of)
			pg_sql_name(out, t->columns[i]->name);
		if (f->between)
			sql_add(out, "%su.c%zu::%s", f->between, i,
				t->columns[i]->type_name);
		sql_add(out, "%s", f->behind);
	}
	return n;
}

static void where_key(const struct apply_apart *a, struct sql *out)
{
	const struct apply_target *t = a->target;

	for (size_t i = 0, n = 0; i < t->table->table->n_fields; i++)
		if (is_among(a, KEY, i))
			pg_sql_add(out, " %s t.{%s} %s u.c%zu::%s",
				   n++ ? "and" : "where", t->columns[i]->name,
				   t->columns[i]->equals, i,
				   t->columns[i]->type_name);
}

bool pg_apply_is_apart(const struct apply_target *t, enum apply_op op)
{
	return t->schema.key != SCHEMA_KEY_OWN &&
	       (op == APPLY_PUT || op == APPLY_READ || op == APPLY_READ_OVER);
}

void pg_apply_apart_row(const struct apply_apart *a, struct sql *out)
{
	const struct apply_target *t = a->target;
	size_t n = 0;

	sql_add(out, "(select ");
	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (a->fields[i]) {
			sql_comma(out, n++);
			sql_add(out, "$%zu::%s as c%zu", n,
				t->columns[i]->type_name, i);
		}
	sql_add(out, ")");
}

void pg_apply_apart_update(const struct apply_apart *a, struct sql *out)
{
	struct sql set;

	sql_init(&set);
	if (a->op == APPLY_READ ||
	    !list_fields(a, &(struct form){SET, "", " = ", "", ", "}, &set)) {
		sql_free(&set);
		return;
	}
	sql_add(out, ", %s_there as (update ", a->from);
	pg_schema_rows(&a->target->schema, out);
	sql_add(out, " as t set %s from %s as u", set.text, a->from);
	sql_free(&set);
	where_key(a, out);
	if (a->op == APPLY_READ_OVER) { /* as texts: 1.0 is not 1.00 */
		sql_add(out, " and row(");
		list_fields(a, &(struct form){SET, "t.", NULL, "::text", ", "},
			    out);
		sql_add(out, ") is distinct from row(");
		list_fields(a, &(struct form){SET, NULL, "", "::text", ", "},
			    out);
		sql_add(out, ")");
	}
	sql_add(out, ")");
}

void pg_apply_apart_insert(const struct apply_apart *a, struct sql *out)
{
	const struct schema_table *t = &a->target->schema;

	pg_sql_add(out, " insert into {%s.%s} (", t->schema, t->name);
	list_fields(a, &(struct form){ALL, "", NULL, "", ", "}, out);
	sql_add(out, ") overriding system value select ");
	list_fields(a, &(struct form){ALL, NULL, "", "", ", "}, out);
	sql_add(out, " from %s as u where not exists (select from ", a->from);
	pg_schema_rows(t, out);
	sql_add(out, " as t");
	where_key(a, out);
	sql_add(out, ")");
}
