#include "connectors/postgres/apply_ranges.h"

#include <inttypes.h>

#include "base/check.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* With fewer rows for each range, the probes cost about what they save. */
enum { ROWS_PER_RANGE_MIN = 3 };

struct range_key pg_ranges_find_key(const struct apply_target *t)
{
	const Synod__Definition__Table *table = t->table->table;
	bool is_integer[RANGE_COLUMNS_MAX] = {0};
	struct range_key key = {0};

	if (t->schema.key != SCHEMA_KEY_OWN)
		return key;
	for (size_t i = 0; i < table->n_fields; i++) {
		const struct schema_column *c = t->columns[i];

		if (!table->fields[i]->is_key || !c || c->key_place == 0 ||
		    c->key_place > RANGE_COLUMNS_MAX)
			continue;
		key.fields[c->key_place - 1] = i;
		is_integer[c->key_place - 1] = c->type == VALUE_INT64;
	}
	while (key.n < RANGE_COLUMNS_MAX && is_integer[key.n])
		key.n++;
	return key;
}

bool pg_ranges_may_cover(const struct range_key *key,
			 const struct apply_row *row)
{
	for (size_t i = 0; i < key->n; i++) {
		const size_t field = key->fields[i];

		if (field >= row->change.n_values ||
		    row->values[field].state != VALUE_SET ||
		    row->values[field].type != VALUE_INT64)
			return false;
	}
	return key->n && (row->is_insert || row->change.is_insert);
}

static bool begins_range(const struct range_key *key,
			 const struct apply_row *const *rows, size_t at)
{
	for (size_t i = 0; at && i + 1 < key->n; i++)
		if (rows[at]->values[key->fields[i]].i64 !=
		    rows[at - 1]->values[key->fields[i]].i64)
			return true;
	return at == 0;
}

static size_t count_ranges(const struct range_key *key,
			   const struct apply_row *const *rows, size_t n)
{
	size_t n_ranges = 0;

	for (size_t i = 0; i < n; i++)
		n_ranges += begins_range(key, rows, i);
	return n_ranges;
}

const struct apply_ranges *pg_ranges_cover(struct range_key key,
					   const struct apply_row *const *rows,
					   size_t n, struct arena *arena)
{
	CHECK(key.n > 0 && n > 0);
	while (key.n > 1 &&
	       count_ranges(&key, rows, n) * ROWS_PER_RANGE_MIN > n)
		key.n--;
	const size_t width = key.n + 1, min = key.n - 1, max = key.n;
	struct apply_ranges r = {
		.key = key,
		.bounds = arena_zero(arena, count_ranges(&key, rows, n) * width,
				     sizeof *r.bounds)};
	int64_t *range = r.bounds;

	for (size_t i = 0; i < n; i++) {
		const struct value *values = rows[i]->values;
		const int64_t bounded = values[key.fields[min]].i64;

		if (begins_range(&key, rows, i)) {
			range = &r.bounds[r.n++ * width];
			for (size_t j = 0; j < key.n; j++)
				range[j] = values[key.fields[j]].i64;
			range[max] = bounded;
		} else if (bounded < range[min]) {
			range[min] = bounded;
		} else if (bounded > range[max]) {
			range[max] = bounded;
		}
	}
	return arena_copy(arena, &r, sizeof r);
}

void pg_ranges_sql(const struct apply_ranges *r, const struct apply_target *t,
		   size_t n_before, struct sql *out)
{
	const size_t n_fixed = r->key.n - 1;
	const char *bounded = t->columns[r->key.fields[n_fixed]]->name;

	sql_add(out, "select from (select ");
	for (size_t i = 0; i <= r->key.n; i++) {
		sql_comma(out, i);
		sql_add(out, "pg_catalog.unnest($%zu::int8[]) as b%zu",
			n_before + i + 1, i);
	}
	sql_add(out, ") as r, lateral (select from ");
	pg_schema_rows(&t->schema, out);
	sql_add(out, " as t where ");
	for (size_t i = 0; i < n_fixed; i++)
		pg_sql_add(out, "t.{%s} = r.b%zu and ",
			   t->columns[r->key.fields[i]]->name, i);
	pg_sql_add(out, "t.{%s} between r.b%zu and r.b%zu", bounded, n_fixed,
		   n_fixed + 1);
	/* The order favors the key's index over one on a fixed column alone. */
	pg_sql_add(out, " order by t.{%s} limit 1) as found limit 1", bounded);
}

void pg_ranges_bind(const struct apply_ranges *r, struct arena *arena,
		    struct apply_params *params)
{
	const size_t width = r->key.n + 1;

	for (size_t column = 0; column < width; column++) {
		struct sql array = {0};

		for (size_t i = 0; i < r->n; i++)
			sql_add(&array, "%s%" PRId64, i ? "," : "{",
				r->bounds[i * width + column]);
		sql_add(&array, "%s", "}");
		params->texts[params->n] = arena_strdup(arena, array.text);
		params->lengths[params->n] = params->formats[params->n] = 0;
		params->n++;
		sql_free(&array);
	}
}
