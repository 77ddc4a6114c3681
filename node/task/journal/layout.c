#include "node/task/journal/layout.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/control/command.h"
#include "node/task/reconcile/compare/compare_row.h"
#include "proto/codec.h"

#define OTHER_TABLE_BIT (UINT32_C(1) << 30U)

/* -- building -------------------------------------------------------------- */
static Synod__Definition__Table *new_table(const char *name, size_t n_fields,
					   struct arena *arena)
{
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);
	Synod__Definition__Side *side = arena_alloc(arena, sizeof *side);

	synod__definition__table__init(t);
	synod__definition__side__init(side);
	t->name = side->table = command_text(name);
	t->fields = arena_zero(arena, n_fields, sizeof(void *));
	t->sides = arena_copy(arena, &side, sizeof(void *));
	t->n_sides = 1;
	side->is_target = true;
	side->columns = arena_zero(arena, n_fields, sizeof(char *));
	return t;
}

static void add_column(Synod__Definition__Table *t,
		       const struct connector_column *c, bool is_key,
		       struct arena *arena)
{
	Synod__Definition__Side *side = t->sides[0];

	for (size_t i = 0; i < side->n_columns; i++)
		if (strcmp(side->columns[i], c->name) == 0)
			return;
	if ((c->is_generated && !is_key) || t->n_fields == CHANGE_VALUES_MAX)
		return;
	Synod__Definition__Field *f = arena_alloc(arena, sizeof *f);

	synod__definition__field__init(f);
	f->name = command_text(c->name);
	f->type = (uint32_t)c->type;
	if (c->type == VALUE_NATIVE || c->type == VALUE_ENUM)
		f->native = command_text(c->native);
	f->is_key = is_key;
	f->is_nullable = c->is_nullable;
	t->fields[t->n_fields++] = f;
	side->columns[side->n_columns++] = f->name;
}

static bool is_cleared(const Synod__Definition__Side *side, const char *column)
{
	for (size_t i = 0; i < side->n_cleared; i++)
		if (strcmp(side->cleared[i], column) == 0)
			return true;
	return false;
}

static struct connector_table table_of(const Synod__Definition__Table *t)
{
	return (struct connector_table){
		.table = t, .side = t->sides[0], .may_odd = true};
}

struct connector_table layout_of_synced(const struct connector_table *t,
					const struct connector_schema *schema,
					struct arena *arena,
					uint32_t *n_updated)
{
	const size_t n = t->table->n_fields, n_more = schema ? schema->n : 0;
	Synod__Definition__Table *out =
		new_table(t->side->table, n + n_more, arena);
	Synod__Definition__Side *side = out->sides[0];

	out->id = t->table->id;
	out->name = t->table->name;
	out->n_fields = side->n_columns = n;
	for (size_t i = 0; i < n; i++) {
		out->fields[i] = t->table->fields[i];
		side->columns[i] = t->side->columns[i];
	}
	for (size_t i = 0; i < n_more; i++)
		if (schema->columns[i].is_auto_updated)
			add_column(out, &schema->columns[i], false, arena);
	*n_updated = (uint32_t)out->n_fields;
	for (size_t i = 0; i < n_more; i++)
		add_column(out, &schema->columns[i], false, arena);
	side->connection_id = t->side->connection_id;
	side->mappings = t->side->mappings;
	side->n_mappings = t->side->n_mappings;
	side->ignored = side->columns + n;
	side->n_ignored = side->n_columns - n;
	return table_of(out);
}

struct connector_table layout_of_other(const struct connector_schema *schema,
				       uint32_t connection_id,
				       struct arena *arena)
{
	Synod__Definition__Table *t =
		new_table(schema->table, schema->n, arena);
	const uint64_t digest = digest64(schema->table, strlen(schema->table));

	t->id = OTHER_TABLE_BIT | (uint32_t)(digest % OTHER_TABLE_BIT);
	t->sides[0]->connection_id = connection_id;
	for (size_t i = 0; i < schema->n; i++)
		if (schema->columns[i].is_key)
			add_column(t, &schema->columns[i], true, arena);
	for (size_t i = 0; i < schema->n; i++)
		add_column(t, &schema->columns[i], false, arena);
	t->sides[0]->ignored = t->sides[0]->columns;
	t->sides[0]->n_ignored = t->sides[0]->n_columns;
	return table_of(t);
}

void layout_omit_cleared(struct connector_schema *schema,
			 const Synod__Definition__Side *side,
			 struct arena *arena)
{
	const struct connector_schema all = *schema;

	schema->columns = arena_zero(arena, all.n + 1, sizeof *all.columns);
	schema->n = 0;
	for (size_t i = 0; i < all.n; i++)
		if (!is_cleared(side, all.columns[i].name))
			schema->columns[schema->n++] = all.columns[i];
}

static bool is_named_withheld(const struct shown_table *s, const char *name)
{
	for (size_t i = 0; !s->is_open && i < s->table->n_fields; i++)
		if (shown_is_withheld(s, i) &&
		    strcmp(s->table->fields[i]->name, name) == 0)
			return true;
	return false;
}

void layout_keep_masks(const struct connector_table *layout,
		       const struct shown_table *defined, struct arena *arena)
{
	Synod__Definition__Side *side = layout->table->sides[0];

	side->cleared = arena_zero(arena, side->n_columns, sizeof(char *));
	for (size_t i = 0; i + side->n_ignored < side->n_columns; i++)
		if (is_named_withheld(defined, layout->table->fields[i]->name))
			side->cleared[side->n_cleared++] = side->columns[i];
}

/* -- storing --------------------------------------------------------------- */
struct bytes layout_pack(const struct connector_table *layout,
			 const Synod__Definition__Connection *connection,
			 const char *sync, struct arena *arena)
{
	Synod__Definition__Connection k = *connection, *connections[] = {&k};
	Synod__Definition__Table t = *layout->table, *tables[] = {&t};
	Synod__Definition__Sync s, *syncs[] = {&s};
	Synod__Definition__Definition d;

	synod__definition__sync__init(&s);
	synod__definition__definition__init(&d);
	s.name = command_text(sync);
	s.tables = tables;
	d.syncs = syncs;
	d.connections = connections;
	s.n_tables = d.n_syncs = d.n_connections = 1;
	uint8_t *out =
		arena_alloc(arena, protobuf_c_message_get_packed_size(&d.base));

	return (struct bytes){out, protobuf_c_message_pack(&d.base, out)};
}

void layout_unload(struct layout_stored *s)
{
	synod__definition__definition__free_unpacked(s->definition, NULL);
	*s = (struct layout_stored){0};
}

bool layout_load(struct layout_stored *s, const struct kv *kv,
		 const struct repair_row *row)
{
	if (s->table.table && s->entry_id == row->repair_id &&
	    s->table.table->id == row->table_id)
		return true;
	layout_unload(s);
	const struct bytes packed =
		repair_journal_layout(kv, row->repair_id, row->table_id);

	if (packed.len == 0)
		return false;
	Synod__Definition__Definition *d = (void *)codec_unpack(
		&synod__definition__definition__descriptor, packed, NULL);

	s->definition = d;
	if (!d || d->n_connections != 1 || d->n_syncs != 1 ||
	    d->syncs[0]->n_tables != 1 || d->syncs[0]->tables[0]->n_sides != 1)
		return false;
	s->entry_id = row->repair_id;
	s->connection = d->connections[0];
	s->table.sync = d->syncs[0];
	s->table.table = d->syncs[0]->tables[0];
	return true;
}

/* -- rows ------------------------------------------------------------------ */
struct layout_row layout_row_copy(const struct reader_row *row,
				  struct arena *arena)
{
	static const struct value null = {.state = VALUE_NULL};
	struct layout_row out = {
		.key = {arena_copy(arena, row->key.data, row->key.len),
			row->key.len},
		.values = arena_zero(arena, row->n_values, sizeof null),
		.n_values = row->n_values};
	struct value_buf buf = {0};

	for (uint32_t i = 0; i < row->n_values; i++) {
		const struct value *v = &row->values[i];
		const bool is_lost =
			v->state == VALUE_UNREAD ||
			buf.len + change_size(v, 1) > LIMIT_ROW_BYTES;

		out.is_partial |= is_lost;
		value_write(&buf, !is_lost && value_is_told(v) ? v : &null);
	}
	struct value_reader in = value_reader(value_buf_end(&buf, arena));

	for (uint32_t i = 0; i < row->n_values; i++)
		CHECK(value_read(&in, &out.values[i]));
	return out;
}

void layout_row_encode(const Synod__Definition__Table *t,
		       const struct layout_row *row, struct value_buf *out)
{
	change_encode(out,
		      &(struct change_row){
			      .op = row->values ? CHANGE_PUT : CHANGE_DELETE,
			      .table_id = t->id,
			      .key = row->key,
			      .values = row->values,
			      .n_values = row->values ? row->n_values : 0});
}

uint64_t layout_row_digest(const Synod__Definition__Table *t,
			   const struct layout_row *row)
{
	const struct reader_row read = {.values = row->values,
					.n_values = row->n_values};
	struct value_buf buf = {0};
	const uint64_t digest =
		row->values ? compare_digest(t, &read, &buf) : 0;

	value_buf_free(&buf);
	return digest;
}
