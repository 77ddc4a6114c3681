#include "connectors/common/stream/describe.h"

#include <stdlib.h>

#include "base/digest.h"
#include "proto/definition.pb-c.h"

size_t describe_report(const struct capture_setup *setup,
		       Synod__Ddl__Change *change)
{
	Synod__Ddl__Changes list = SYNOD__DDL__CHANGES__INIT;

	list.n_list = 1;
	list.list = &change;
	const size_t len = synod__ddl__changes__get_packed_size(&list);
	uint8_t *packed = mem_alloc(len);

	synod__ddl__changes__pack(&list, packed);
	setup->callbacks.schema_change(setup->callbacks.ctx, change->table_id,
				       (struct bytes){packed, len});
	free(packed);
	return len;
}

/* The description comes first, so that its address is that of the whole. */
struct placed_column {
	Synod__Ddl__Column column;
	uint32_t place;
};

static int compare_places(const void *a, const void *b)
{
	const struct placed_column *x = a, *y = b;

	return (x->place > y->place) - (x->place < y->place);
}

static void list_declared(const Synod__Definition__Side *side,
			  struct arena *arena, Synod__Ddl__Change *out)
{
	const size_t most = side->n_declared + 1;
	struct placed_column *list = arena_zero(arena, most, sizeof *list);

	for (size_t i = 0; i < side->n_declared && i < side->n_columns; i++) {
		const Synod__Definition__Declared *d = side->declared[i];

		if (!side->columns[i][0])
			continue;
		struct placed_column *to = &list[out->n_columns++];

		synod__ddl__column__init(&to->column);
		to->column.name = side->columns[i];
		to->column.native = d->native;
		to->column.preset = d->preset;
		to->column.is_nullable = d->is_nullable;
		to->column.key_place = d->key_place;
		to->place = d->place;
	}
	qsort(list, out->n_columns, sizeof *list, compare_places);
	out->columns = arena_zero(arena, most, sizeof(Synod__Ddl__Column *));
	for (size_t i = 0; i < out->n_columns; i++)
		out->columns[i] = &list[i].column;
}

/* Never 0. */
static uint32_t digest_of(const Synod__Ddl__Change *change, struct arena *arena)
{
	const size_t len = synod__ddl__change__get_packed_size(change);
	uint8_t *packed = arena_alloc(arena, len + 1);

	synod__ddl__change__pack(change, packed);
	return (uint32_t)digest64_seed(packed, len, 0) | 1;
}

/* Returns the size of the report, or 0 if none was due. */
static size_t describe_table(const struct capture_setup *setup,
			     const struct connector_table *t,
			     struct position_table *state, uint64_t at)
{
	Synod__Ddl__Change change;
	Synod__Ddl__Place place;
	struct arena arena;
	size_t len = 0;

	arena_init(&arena, 4096);
	synod__ddl__change__init(&change);
	synod__ddl__place__init(&place);
	change.table_id = t->table->id;
	change.database = t->side->origin->database;
	change.schema = t->side->origin->schema;
	change.table = t->side->origin->table;
	list_declared(t->side, &arena, &change);
	const uint32_t digest = digest_of(&change, &arena);

	if (digest != state->described) {
		place.at = at;
		place.time_us = connector_wall_us();
		change.place = &place;
		change.is_leading = true;
		change.is_snapshot = !state->described;
		change.type = state->described
				      ? SYNOD__DDL__CHANGE__TYPE__ALTER
				      : SYNOD__DDL__CHANGE__TYPE__CREATE;
		len = describe_report(setup, &change);
		state->described = digest;
	}
	arena_free(&arena);
	return len;
}

enum describe_result describe_declared(const struct capture_setup *setup,
				       struct position_tables *tables,
				       uint64_t at, size_t *next)
{
	size_t len = 0;

	for (; *next < setup->n_tables; ++*next) {
		const struct connector_table *t = &setup->tables[*next];

		if (!describe_is_wanted(t))
			continue;
		if (len >= DESCRIBE_BYTES)
			return DESCRIBE_MORE;
		struct position_table *state =
			position_find(tables, t->table->id);

		if (state)
			len += describe_table(setup, t, state, at);
	}
	return len ? DESCRIBE_DONE : DESCRIBE_NOTHING;
}
