#include "tests/sim/product/migration/site.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/migration/migration.h"

const char *site_table_name(uint32_t table)
{
	return table ? "item" : "account";
}

uint32_t site_find_column(const struct site_layout *layout, const char *name)
{
	for (uint32_t c = 0; c < SITE_COLUMNS; c++)
		if (layout->columns[c].id &&
		    strcmp(layout->columns[c].name, name) == 0)
			return c;
	return SITE_COLUMNS;
}

struct site_row site_new_row(const struct site_layout *layout, uint32_t key)
{
	struct site_row row = {.cells[COLUMN_KEY] = key};

	for (uint32_t c = COLUMN_FIRST_PLAIN; c < SITE_COLUMNS; c++)
		row.cells[c] = layout->columns[c].preset;
	return row;
}

void site_commit(struct site *s, struct site_transaction t)
{
	t.stamp_us = world_wall(s->w);
	s->stream = mem_room(s->stream, s->n, &s->cap, sizeof t);
	s->stream[s->n++] = t;
	s->w->counts.commits++;
	s->w->migration->changed_us = s->w->now_us;
	world_wake_capture(s->w, s->id);
}

void site_alter(struct site *s, uint32_t table, uint32_t column,
		struct site_column to)
{
	struct site_table *t = &s->tables[table];
	struct site_layout *next =
		arena_copy(&s->w->arena, t->layout, sizeof *next);
	const struct site_column was = next->columns[column];

	world_trace(s->w, "site %u alters table %u: '%s' to '%s', default %u",
		    s->id, table, was.name, to.name, to.preset);
	next->previous = t->layout;
	next->version++;
	if (to.name[0])
		to.id = was.id ? was.id : SITE_COLUMNS + next->version;
	next->columns[column] = to;
	for (uint32_t key = 1; key <= SITE_KEYS && to.id != was.id; key++)
		if (site_key(&t->rows[key]))
			t->rows[key].cells[column] = to.preset;
	t->layout = next;
	site_commit(s, (struct site_transaction){.altered_table = table,
						 .altered = next});
}

void site_trace_row(const struct site *s, const char *what, uint32_t table,
		    const struct site_row *row)
{
	const struct site_column *columns = s->tables[table].layout->columns;
	char text[SITE_COLUMNS * 2 * SITE_NAME_BYTES] = "";
	size_t len = 0;

	if (!s->w->is_traced)
		return;
	for (uint32_t c = COLUMN_VERSION; c < SITE_COLUMNS; c++)
		if (columns[c].id)
			len += (size_t)snprintf(text + len, sizeof text - len,
						" %s=%u", columns[c].name,
						row->cells[c]);
	world_trace(s->w, "site %u %s row %u/%u%s", s->id, what, table,
		    site_key(row), text);
}

/* -- rows in the forms of the product -------------------------------------- */
struct value site_value(uint32_t cell)
{
	return (struct value){.state = cell ? VALUE_SET : VALUE_NULL,
			      .type = cell ? VALUE_INT64 : 0,
			      .i64 = cell};
}

uint32_t site_cell(const struct value *v)
{
	return v->state == VALUE_SET ? (uint32_t)v->i64 : 0;
}

void site_values(const struct connector_table *t,
		 const struct site_layout *layout, const struct site_row *row,
		 struct value out[SITE_FIELDS_MAX])
{
	CHECK(t->table->n_fields <= SITE_FIELDS_MAX);
	for (size_t i = 0; i < t->table->n_fields; i++) {
		const uint32_t c =
			site_find_column(layout, t->side->columns[i]);

		out[i] = c < SITE_COLUMNS
				 ? site_value(row->cells[c])
				 : (struct value){.state = VALUE_ABSENT};
	}
}

uint32_t site_decode_key(struct bytes key)
{
	struct value v;

	CHECK(change_key_values(key, &v, 1) == 1);
	CHECK(v.i64 >= 1 && v.i64 <= SITE_KEYS);
	return (uint32_t)v.i64;
}

static struct connector_column
describe_column(struct world *w, const struct site_column *column, bool is_key)
{
	const struct value initial = site_value(column->preset);
	struct value_buf buf = {0};
	char preset[SITE_NAME_BYTES];

	snprintf(preset, sizeof preset, "%u", column->preset);
	value_write(&buf, &initial);
	const struct connector_column out = {
		.name = column->name,
		.type = VALUE_INT64,
		.native = "bigint",
		.is_key = is_key,
		.is_nullable = !is_key,
		.key_place = is_key,
		.preset =
			column->preset ? arena_strdup(&w->arena, preset) : NULL,
		.id = column->id,
		.initial = {arena_copy(&w->arena, buf.data, buf.len), buf.len}};

	value_buf_free(&buf);
	return out;
}

const struct capture_shape *site_shape(struct world *w, uint32_t table_id,
				       const struct site_layout *known,
				       const struct site_layout *now)
{
	struct capture_shape *s = arena_zero(&w->arena, 1, sizeof *s);

	s->table_id = table_id;
	s->digest = now->version;
	s->schema.table = site_table_name(site_table_of(table_id));
	s->schema.columns =
		arena_zero(&w->arena, SITE_COLUMNS, sizeof *s->schema.columns);
	s->links = arena_zero(&w->arena, SITE_COLUMNS, sizeof *s->links);
	for (uint32_t c = 0; c < SITE_COLUMNS; c++) {
		if (!now->columns[c].id)
			continue;
		const size_t i = s->schema.n++;

		s->schema.columns[i] =
			describe_column(w, &now->columns[c], c == COLUMN_KEY);
		s->links[i].identity = SHAPE_NEW;
		if (!known->columns[c].id)
			continue;
		s->links[i].identity = SHAPE_KNOWN;
		s->links[i].known_as = known->columns[c].name;
		s->schema.columns[i].initial = (struct bytes){0};
	}
	return s;
}
