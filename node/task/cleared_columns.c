#include "node/task/cleared_columns.h"

#include <string.h>

#include "base/check.h"
#include "connectors/common/table/origin.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "node/task/reconcile/compare/compare.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 4096 };

/* -- tables ---------------------------------------------------------------- */
/* Without a schema, the column has a type that can represent any value. */
static struct connector_column
find_cleared_column(const struct connector *k,
		    const struct connector_schema *schema, const char *name)
{
	if (k->traits.has_documents)
		return (struct connector_column){.type = VALUE_JSON};
	if (k->traits.takes_what_comes)
		return (struct connector_column){.type = VALUE_TEXT};
	for (size_t i = 0; i < schema->n; i++)
		if (strcmp(schema->columns[i].name, name) == 0 &&
		    !schema->columns[i].is_generated)
			return schema->columns[i];
	return (struct connector_column){0};
}

int cleared_widen(const struct connector *k,
		  const struct connector_target *target,
		  struct connector_table *t, struct arena *arena, struct err *e)
{
	const size_t n = t->side->n_cleared;
	struct connector_schema schema = {0};

	if (!k->traits.has_documents && !k->traits.takes_what_comes) {
		const int rc =
			k->describe(target, t->side->table, arena, &schema, e);

		/* The connector reports a missing table when it uses it. */
		if (rc)
			return rc == ERR_NOTFOUND ? 0 : rc;
	}
	Synod__Definition__Table *table =
		arena_copy(arena, t->table, sizeof *table);
	Synod__Definition__Side *side =
		arena_copy(arena, t->side, sizeof *side);

	table->fields = arena_widen(arena, table->fields, table->n_fields, n,
				    sizeof(void *));
	side->columns = arena_widen(arena, side->columns, side->n_columns, n,
				    sizeof(char *));
	for (size_t i = 0; i < n && table->n_fields < CHANGE_VALUES_MAX; i++) {
		const struct connector_column c =
			find_cleared_column(k, &schema, side->cleared[i]);

		if (!c.type)
			continue;
		Synod__Definition__Field *f = arena_alloc(arena, sizeof *f);

		synod__definition__field__init(f);
		f->name = side->cleared[i];
		f->type = c.type;
		f->is_nullable = true;
		if (c.type == VALUE_NATIVE || c.type == VALUE_ENUM)
			f->native = arena_strdup(arena, c.native);
		table->fields[table->n_fields++] = f;
		side->columns[side->n_columns++] = f->name;
	}
	t->table = table;
	t->side = side;
	if (t->origin)
		origin_attach(t, arena);
	return 0;
}

/* -- writing --------------------------------------------------------------- */
void cleared_widen_row(struct apply_row *row, size_t n_fields,
		       struct arena *arena)
{
	const size_t n = row->table->table->n_fields;
	struct change *c = &row->change;

	if (n == n_fields || c->n_values == 0)
		return;
	const bool clears =
		c->op == CHANGE_READ
			? row->is_authority
			: row->kind != TXN_LOCAL && row->kind != TXN_SEGMENT;
	struct value *values = arena_zero(arena, n, sizeof *values);

	memcpy(values, row->values, c->n_values * sizeof *values);
	row->values = values;
	if (!clears)
		return;
	for (size_t i = n_fields; i < n; i++)
		values[i].state = VALUE_NULL;
	c->n_values = (uint32_t)n;
	c->has_before = false;
}

void cleared_narrow_change(struct value_buf *change, size_t n_fields,
			   struct arena *arena)
{
	struct value_buf out = {0};
	struct change c;

	if (!change->len || change_decode(value_buf_view(change), &c) ||
	    c.n_values <= n_fields)
		return;
	struct value *values = arena_zero(arena, c.n_values, sizeof *values);
	struct value *before =
		c.has_before ? arena_zero(arena, c.n_values, sizeof *before)
			     : NULL;

	CHECK(change_values(&c, values) == 0);
	CHECK(!before || change_before(&c, before) >= 0);
	change_encode(&out,
		      &(struct change_row){.op = c.op,
					   .table_id = c.table_id,
					   .key = c.key,
					   .values = values,
					   .before = before,
					   .n_values = (uint32_t)n_fields});
	value_buf_free(change);
	*change = out;
}

/* -- reading --------------------------------------------------------------- */
int cleared_view_open(const struct compare_side *s, struct reader_handle **out,
		      struct err *e)
{
	struct cleared_view *v = s->cleared;

	if (v && !v->wide.table) {
		struct connector_table wide = *s->table;

		arena_free(&v->arena);
		arena_init(&v->arena, ARENA_BYTES);
		if (cleared_widen(s->connector, &s->target, &wide, &v->arena,
				  e))
			return e->code;
		v->wide = wide;
		v->n_fields = s->table->table->n_fields;
	}
	return s->connector->read.open(&s->target, v ? &v->wide : s->table, out,
				       e);
}

/* APIs return these for a field that was set to null. */
static bool is_blank(const struct value *v)
{
	if (v->state == VALUE_NULL || v->state == VALUE_ABSENT)
		return true;
	if (v->state != VALUE_SET)
		return false;
	if (v->type == VALUE_TEXT)
		return v->bytes.len == 0;
	return v->type == VALUE_JSON &&
	       bytes_compare(v->bytes, bytes_of_text("[]")) == 0;
}

const char *cleared_view_narrow(const struct cleared_view *v,
				struct reader_row *row)
{
	const size_t n = row->n_values;

	if (!v || n <= v->n_fields)
		return NULL;
	row->n_values = (uint32_t)v->n_fields;
	for (size_t i = v->n_fields; row->values && i < n; i++)
		if (!is_blank(&row->values[i]))
			return v->wide.side->columns[i];
	return NULL;
}
