#include "connectors/common/constraint/slice.h"

#include <string.h>

#include "base/check.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"

struct value slice_value(const Synod__Definition__Constant *c)
{
	struct value_reader in =
		value_reader((struct bytes){c->value.data, c->value.len});
	struct value v = {0};

	/* No definition is in force without: definition_check. */
	CHECK(value_read(&in, &v));
	return v;
}

const char *slice_text(const Synod__Definition__Constant *c,
		       struct arena *arena)
{
	const struct value v = slice_value(c);
	struct value_buf buf = {0};

	(void)value_to_text(&v, &buf, NULL); /* it was made of a text */
	value_buf_put(&buf, "", 1);
	const char *text = arena_copy(arena, buf.data, buf.len);
	value_buf_free(&buf);
	return text;
}

const Synod__Definition__Constant *
slice_constant(const Synod__Definition__Side *side, const char *column)
{
	for (size_t i = 0; i < side->n_constants; i++)
		if (strcmp(side->constants[i]->column, column) == 0)
			return side->constants[i];
	return NULL;
}

void slice_hide(const Synod__Definition__Side *side,
		struct connector_schema *schema, struct arena *arena)
{
	const struct connector_schema whole = *schema;

	if (side->n_constants == 0)
		return;
	schema->columns =
		arena_alloc(arena, (whole.n + 1) * sizeof *whole.columns);
	schema->n = 0;
	for (size_t i = 0; i < whole.n; i++)
		if (!slice_constant(side, whole.columns[i].name))
			schema->columns[schema->n++] = whole.columns[i];
}

bool slice_refer(const Synod__Definition__Side *child,
		 const Synod__Definition__Side *parent, struct foreign_key *r)
{
	for (size_t i = parent->n_constants; i-- > 0;) {
		const char *column = parent->constants[i]->column;

		if (!parent->constants[i]->is_key)
			continue;
		if (!slice_constant(child, column) || r->n == ROW_DEPS_COLUMNS)
			return false;
		memmove(r->columns + 1, r->columns, r->n * sizeof column);
		memmove(r->parent_columns + 1, r->parent_columns,
			r->n++ * sizeof column);
		r->columns[0] = r->parent_columns[0] = column;
	}
	return true;
}

/* -- tables ---------------------------------------------------------------- */

/* A copy of a list of n, with room for n_more at a place. */
struct gap {
	size_t at, n_more;
	struct arena *arena;
};
static void *spread_list(const struct gap *g, const void *list, size_t n,
			 size_t each)
{
	uint8_t *out = arena_alloc(g->arena, (n + g->n_more) * each);

	CHECK(g->at <= n);
	memcpy(out, list, g->at * each);
	memcpy(out + (g->at + g->n_more) * each,
	       (const uint8_t *)list + g->at * each, (n - g->at) * each);
	return out;
}

static Synod__Definition__Field *field_of(const Synod__Definition__Constant *c,
					  struct arena *arena)
{
	Synod__Definition__Field *f = arena_alloc(arena, sizeof *f);

	synod__definition__field__init(f);
	f->name = c->column;
	f->type = (uint32_t)slice_value(c).type;
	f->native = c->native;
	f->is_key = c->is_key;
	return f;
}

static const struct origin_table *widen_origin(const struct connector_table *ct,
					       const struct gap *gap)
{
	const size_t n = ct->table->n_fields;
	struct origin_table *o = arena_copy(gap->arena, ct->origin, sizeof *o);
	struct origin_column *columns =
		spread_list(gap, o->columns, n, sizeof *columns);

	for (size_t i = 0; i < gap->n_more; i++)
		columns[gap->at + i] = (struct origin_column){
			.native = ct->side->constants[i]->native,
			.place = CHANGE_VALUES_MAX + (uint32_t)i};
	o->columns = columns;
	return o;
}

static void widen_table(struct connector_table *ct, struct arena *arena)
{
	Synod__Definition__Table *t = arena_copy(arena, ct->table, sizeof *t);
	Synod__Definition__Side *s = arena_copy(arena, ct->side, sizeof *s);
	struct gap gap = {.n_more = s->n_constants, .arena = arena};

	while (gap.at < t->n_fields && t->fields[gap.at]->is_key)
		gap.at++;
	if (ct->origin)
		ct->origin = widen_origin(ct, &gap);
	t->fields =
		spread_list(&gap, t->fields, t->n_fields, sizeof t->fields[0]);
	s->columns = spread_list(&gap, s->columns, s->n_columns,
				 sizeof s->columns[0]);
	for (size_t i = 0; i < s->n_constants; i++) {
		t->fields[gap.at + i] = field_of(s->constants[i], arena);
		s->columns[gap.at + i] = s->constants[i]->column;
	}
	t->n_fields += s->n_constants;
	s->n_columns += s->n_constants;
	/* They name fields by their places in the log, and are the task's. */
	s->n_where = s->n_mappings = 0;
	s->condition = arena_strdup(arena, "");
	ct->condition = NULL;
	ct->table = t;
	ct->side = s;
}

const struct connector_table *slice_widen(const struct connector_table *tables,
					  size_t n, struct arena *arena)
{
	struct connector_table *out = NULL;

	for (size_t i = 0; i < n; i++) {
		if (tables[i].side->n_constants == 0)
			continue;
		if (!out)
			out = arena_copy(arena, tables, n * sizeof *tables);
		widen_table(&out[i], arena);
	}
	return out ? out : tables;
}

/* Of the first constant; n_columns: there is none. */
static size_t place_of(const Synod__Definition__Side *wide)
{
	size_t at = 0;

	while (at < wide->n_columns && !slice_constant(wide, wide->columns[at]))
		at++;
	return at;
}

uint32_t slice_field(const struct connector_table *wide, uint32_t field)
{
	return field < place_of(wide->side)
		       ? field
		       : field - (uint32_t)wide->side->n_constants;
}

/* -- rows ------------------------------------------------------------------ */

/* A key is its values, one behind the other. Then that of the part ends so. */
static struct bytes add_constants(const Synod__Definition__Side *s,
				  struct bytes key, struct arena *arena)
{
	struct value_buf buf = {0};

	value_buf_put(&buf, key.data, key.len);
	for (size_t i = 0; i < s->n_constants && s->constants[i]->is_key; i++)
		value_buf_put(&buf, s->constants[i]->value.data,
			      s->constants[i]->value.len);
	if (buf.len)
		key = (struct bytes){arena_copy(arena, buf.data, buf.len),
				     buf.len};
	value_buf_free(&buf);
	return key;
}

static const struct value *widen_values(const Synod__Definition__Side *s,
					const struct value *values, size_t n,
					struct arena *arena)
{
	const struct gap gap = {place_of(s), s->n_constants, arena};
	struct value *out = spread_list(&gap, values, n, sizeof *out);

	for (size_t i = 0; i < s->n_constants; i++)
		out[gap.at + i] = slice_value(s->constants[i]);
	return out;
}

void slice_widen_row(const struct connector_table *wide, struct apply_row *row,
		     struct arena *arena)
{
	const Synod__Definition__Side *s = wide->side;
	struct change *c = &row->change;
	struct bytes *keys[] = {&c->key, &c->old_key, &c->heir};

	row->table = wide;
	if (s->n_constants == 0)
		return;
	for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
		if (keys[i]->len)
			*keys[i] = add_constants(s, *keys[i], arena);
	if (row->old)
		row->old = widen_values(s, row->old,
					s->n_columns - s->n_constants, arena);
	if (c->n_values == 0)
		return;
	row->values = widen_values(s, row->values, c->n_values, arena);
	c->n_values += (uint32_t)s->n_constants;
}

static bool ends_with(struct bytes b, struct bytes end)
{
	return b.len > end.len &&
	       bytes_compare((struct bytes){b.data + b.len - end.len, end.len},
			     end) == 0;
}

static void narrow_change(const Synod__Definition__Side *s,
			  const struct change *c, struct arena *arena,
			  struct value_buf *out)
{
	const struct bytes end = add_constants(s, (struct bytes){0}, arena);
	struct value *values =
		arena_alloc(arena, (c->n_values + 1) * sizeof *values);
	size_t at = place_of(s), behind = at + s->n_constants;

	if (!ends_with(c->key, end) || c->n_values < behind ||
	    change_values(c, values))
		return;
	memmove(values + at, values + behind,
		(c->n_values - behind) * sizeof *values);
	change_encode(out, &(struct change_row){
				   .op = c->op,
				   .table_id = c->table_id,
				   .key = {c->key.data, c->key.len - end.len},
				   .values = values,
				   .n_values = c->n_values -
					       (uint32_t)s->n_constants});
}

void slice_narrow_change(const struct connector_table *wide,
			 struct value_buf *change, struct arena *arena)
{
	struct value_buf out = {0};
	struct change c;

	if (wide->side->n_constants == 0 || change->len == 0)
		return;
	if (change_decode((struct bytes){change->data, change->len}, &c) == 0)
		narrow_change(wide->side, &c, arena, &out);
	value_buf_free(change);
	*change = out;
}
