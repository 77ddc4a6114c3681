#include "node/task/column_limits.h"

#include <string.h>
#include <strings.h>

#include "connectors/common/types/contract.h"
#include "connectors/common/types/limit.h"
#include "proto/definition.pb-c.h"

struct fit_column {
	const struct connector_column *column; /* NULL: it does not exist */
	struct limit limit;
	bool has_limit;
};

struct fit {
	const struct connector_table *table;
	struct fit_column *columns; /* one for each field */
};

static const struct connector_column *
find_fit_column(const struct connector_schema *schema, const char *name)
{
	const struct connector_column *found = NULL;

	for (size_t i = 0; i < schema->n; i++) {
		if (strcmp(schema->columns[i].name, name) == 0)
			return &schema->columns[i];
		if (strcasecmp(schema->columns[i].name, name) == 0)
			found = &schema->columns[i];
	}
	return found;
}

/* The log has the key of the referenced row, and not the column's value. */
static bool is_translated(const Synod__Definition__Side *side, size_t field)
{
	for (size_t i = 0; i < side->n_references; i++)
		if (side->references[i]->field == field)
			return true;
	return false;
}

static void find_limit(enum native_kind kind, const struct connector_table *t,
		       size_t i, struct fit_column *c)
{
	const Synod__Definition__Field *field = t->table->fields[i];
	const struct native native = native_parse(kind, c->column->native);
	const connection_set own = (connection_set)1 << t->side->connection_id;
	const char *why;

	c->has_limit = kind != NATIVE_NONE && !is_translated(t->side, i) &&
		       limit_of(&native, (enum value_type)field->type,
				field->is_key, &c->limit, &why);
	/* The padding of char(n) is then part of the text (pg_apply_limit). */
	if (kind == NATIVE_POSTGRES && field->type == VALUE_TEXT &&
	    !(connection_set_padded(field) & own) &&
	    contract_pads(kind, c->column->native)) {
		c->limit.is_exact = true;
		c->limit.loses_blanks = false;
	}
}

const struct fit *fit_new(enum native_kind kind,
			  const struct connector_table *table,
			  const struct connector_schema *schema,
			  struct arena *arena)
{
	const size_t n = table->table->n_fields;
	struct fit *f = arena_alloc(arena, sizeof *f);

	*f = (struct fit){table, arena_zero(arena, n, sizeof *f->columns)};
	for (size_t i = 0; i < n; i++) {
		struct fit_column *c = &f->columns[i];

		c->column = find_fit_column(schema, table->side->columns[i]);
		if (c->column)
			find_limit(kind, table, i, c);
	}
	return f;
}

static int check_fit_value(const struct fit *f, size_t i, const struct value *v,
			   struct err *e)
{
	const struct fit_column *c = &f->columns[i];

	if (v->state == VALUE_ABSENT || v->state == VALUE_UNCHANGED ||
	    !f->table->side->columns[i][0])
		return 0;
	if (!c->column)
		return err_set(e, ERR_DATA,
			       "the column does not exist; "
			       "add it, or remove the field from the sync");
	if (v->state == VALUE_NULL && !c->column->is_nullable)
		return err_set(
			e, ERR_DATA,
			"the value cannot be NULL; "
			"correct it in the source, or allow NULL in the column");
	return c->has_limit
		       ? limit_check(&c->limit, v,
				     f->table->table->fields[i]->is_lossy, e)
		       : 0;
}

int fit_check(const struct fit *f, const struct value *values, size_t n,
	      struct err *e)
{
	struct err why = {0};

	for (size_t i = 0; i < n && i < f->table->table->n_fields; i++)
		if (check_fit_value(f, i, &values[i], &why))
			return err_set(e, ERR_DATA, "column %s: %s",
				       f->table->side->columns[i], why.text);
	return 0;
}
