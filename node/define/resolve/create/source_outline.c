/* Registers the source of a missing table for the check stage, as if the other
 * sides already had it. One plan can then list everything that its owner has to
 * do. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/table/table.h"

static Synod__Definition__Field *lone_field(struct arena *arena,
					    enum native_kind kind,
					    const struct connector_column *c)
{
	Synod__Definition__Field *f = arena_alloc(arena, sizeof *f);
	bool has_name = c->type == VALUE_NATIVE || c->type == VALUE_ENUM;

	synod__definition__field__init(f);
	f->name = lend(c->name);
	f->type = (uint32_t)c->type;
	f->native = lend(has_name ? c->native : "");
	f->is_key = c->is_key;
	f->is_nullable = c->is_nullable;
	/* The other sides will get an integer of the same width. */
	f->is_long = (c->type == VALUE_INT64 || c->type == VALUE_UINT64) &&
		     table_takes_long(kind, c->native) &&
		     (!c->referred_max || c->referred_max == INT64_MAX);
	return f;
}

static Synod__Definition__Side *lone_side(const struct table_work *w,
					  const struct table_side *s, size_t n)
{
	struct arena *arena = w->c->arena;
	Synod__Definition__Side *out = arena_alloc(arena, sizeof *out);

	synod__definition__side__init(out);
	out->connection_id = s->connection->definition->id;
	out->table = lend(s->schema.table);
	out->is_source = true;
	out->is_target = w->sync->is_two_way;
	out->tells_before = w->sync->is_two_way && s->schema.tells_before;
	out->columns = arena_alloc(arena, (n + 1) * sizeof(out->columns[0]));
	return out;
}

/* A collection's connector learns from Side.declared how a column is stored. */
static void declare_columns(struct arena *arena,
			    const struct connector_schema *synced,
			    Synod__Definition__Side *side)
{
	side->declared =
		arena_zero(arena, synced->n, sizeof(side->declared[0]));
	for (size_t i = 0; i < synced->n; i++) {
		const struct connector_column *c = &synced->columns[i];
		Synod__Definition__Declared *d = arena_alloc(arena, sizeof *d);

		synod__definition__declared__init(d);
		d->native = lend(declared_type(c));
		side->declared[side->n_declared++] = d;
	}
}

static bool is_looked_at(const struct table_side *s)
{
	for (size_t i = 0; i < s->connection->n_tables; i++)
		if (strcmp(s->connection->tables[i].side->table,
			   s->schema.table) == 0)
			return true;
	return false;
}

/* In a definition, a table has a key if its first field belongs to it. */
static const struct connector_schema *
put_key_first(struct arena *arena, const struct connector_schema *schema)
{
	struct connector_schema *out = arena_copy(arena, schema, sizeof *out);

	out->columns = arena_zero(arena, schema->n + 1, sizeof *out->columns);
	out->n = 0;
	for (size_t i = 0; i < schema->n; i++)
		if (schema->columns[i].is_key)
			out->columns[out->n++] = schema->columns[i];
	for (size_t i = 0; i < schema->n; i++)
		if (!schema->columns[i].is_key)
			out->columns[out->n++] = schema->columns[i];
	return out;
}

void table_outline_source(struct table_work *w, const struct table_side *s,
			  const struct connector_schema *synced)
{
	struct arena *arena = w->c->arena;
	Synod__Definition__Sync sync;
	Synod__Definition__Table *t = arena_alloc(arena, sizeof *t);

	if (is_looked_at(s))
		return;
	synced = put_key_first(arena, synced);
	synod__definition__sync__init(&sync);
	synod__definition__table__init(t);
	/* Use an ID that no table of a definition has. */
	t->id = UINT32_MAX - (uint32_t)w->c->n_missing;
	t->name = lend(s->schema.table);
	t->fields = arena_alloc(arena, (synced->n + 1) * sizeof(t->fields[0]));
	t->sides = arena_alloc(arena, sizeof(t->sides[0]));
	t->sides[t->n_sides++] = lone_side(w, s, synced->n);
	for (size_t i = 0; i < synced->n; i++) {
		const struct connector_column *c = &synced->columns[i];
		t->fields[t->n_fields++] =
			lone_field(arena, s->connection->connector->kind, c);
		t->sides[0]->columns[t->sides[0]->n_columns++] = lend(c->name);
	}
	if (s->connection->connector->traits.has_documents)
		declare_columns(arena, synced, t->sides[0]);
	struct connector_table *out = compile_add_table(s->connection);
	*out = (struct connector_table){
		.table = t,
		.side = t->sides[0],
		.wants_load = w->sync->initial.load == LOAD_MERGE,
		.is_two_way = w->sync->is_two_way,
		.needs_ddl = w->sync->schema == DEFINE_SCHEMA_MIRROR &&
			     define_takes_schemas(w->sync),
		.load_chunk = (uint32_t)w->sync->initial.chunk};
	sync.is_two_way = w->sync->is_two_way;
	sync.policy = resolve_policy(w->c, &w->sync->conflicts, NULL);
	resolve_before_images(&sync, out);
}
