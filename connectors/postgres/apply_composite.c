#include "connectors/postgres/apply_composite.h"

#include <string.h>

#include "base/map.h"
#include "proto/definition.pb-c.h"

/* 0: the value is not of a composite type. */
static size_t count_attributes(const struct schema_column *c,
			       const struct value *v)
{
	size_t n = 1;
	bool is_quoted = false;

	if (v->state != VALUE_SET || v->type != VALUE_NATIVE || !c ||
	    c->has_array || v->bytes.len < 2 || v->bytes.data[0] != '(')
		return 0;
	for (size_t i = 0; i < v->bytes.len; i++) {
		is_quoted ^= v->bytes.data[i] == '"';
		n += !is_quoted && v->bytes.data[i] == ',';
	}
	return n;
}

static struct bytes append_nulls(struct bytes text, size_t n,
				 struct arena *arena)
{
	uint8_t *wider = arena_widen(arena, text.data, text.len, n, 1);

	memset(wider + text.len - 1, ',', n);
	wider[text.len - 1 + n] = ')';
	return (struct bytes){wider, text.len + n};
}

static bool has_native_value(const struct apply_row *row)
{
	for (size_t i = 0; i < row->change.n_values; i++)
		if (row->values[i].state == VALUE_SET &&
		    row->values[i].type == VALUE_NATIVE)
			return true;
	return false;
}

/* `widths` has the most attributes so far, by the OID of the type. Returns the
 * row's values, or a changed copy. */
static const struct value *pad_row(struct apply_handle *h,
				   const struct apply_row *row,
				   struct map *widths, struct arena *arena)
{
	const size_t n_fields = row->table->table->n_fields;
	struct value *copy = NULL;
	struct apply_target *t = NULL;

	if (pg_apply_target_of(h, row, &t, NULL))
		return row->values;
	for (size_t i = 0; i < row->change.n_values; i++) {
		const struct schema_column *c = t->columns[i];
		const size_t n = count_attributes(c, &row->values[i]);
		size_t widest = 0;
		struct bytes found;

		if (n == 0)
			continue;
		const struct bytes type = {(const uint8_t *)&c->oid,
					   sizeof c->oid};

		if (map_get(widths, type, &found))
			memcpy(&widest, found.data, sizeof widest);
		if (n > widest)
			map_put(widths, type,
				(struct bytes){(const uint8_t *)&n, sizeof n});
		if (n >= widest)
			continue;
		if (!copy)
			copy = arena_copy(arena, row->values,
					  n_fields * sizeof *copy);
		copy[i].bytes = append_nulls(copy[i].bytes, widest - n, arena);
	}
	return copy ? copy : row->values;
}

const struct apply_group *pg_composite_pad(struct apply_handle *h,
					   const struct apply_group *g,
					   struct arena *arena)
{
	struct apply_row *rows = NULL;
	struct map *widths = NULL;

	for (size_t i = g->n; i-- > 0;) {
		if (!has_native_value(&g->rows[i]))
			continue;
		widths = widths ? widths : map_new();
		const struct value *values =
			pad_row(h, &g->rows[i], widths, arena);

		if (values == g->rows[i].values)
			continue;
		if (!rows)
			rows = arena_copy(arena, g->rows, g->n * sizeof *rows);
		rows[i].values = values;
	}
	map_free(widths);
	if (!rows)
		return g;
	struct apply_group *copy = arena_copy(arena, g, sizeof *g);

	copy->rows = rows;
	return copy;
}
