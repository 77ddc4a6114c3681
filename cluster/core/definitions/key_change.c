#include "cluster/core/definitions/key_change.h"

#include <string.h>

#include "cluster/core/ledger/row/image.h"
#include "proto/definition.pb-c.h"

static bool has_alias(const Synod__Definition__Field *f, const char *name)
{
	for (size_t i = 0; i < f->n_aliases; i++)
		if (strcmp(f->aliases[i], name) == 0)
			return true;
	return false;
}

uint32_t key_change_field(const struct key_change *k, uint32_t field)
{
	if (field >= k->from->n_fields || k->from->fields[field]->is_retired)
		return UINT32_MAX;
	const Synod__Definition__Field *was = k->from->fields[field];

	for (uint32_t i = 0; i < k->to->n_fields; i++) {
		const Synod__Definition__Field *f = k->to->fields[i];

		if (!f->is_retired && f->type == was->type &&
		    strcmp(f->name, was->name) == 0)
			return i;
	}
	/* A later rename changes only the successor, which has the higher ID.
	 */
	for (uint32_t i = 0; i < k->to->n_fields; i++) {
		const Synod__Definition__Field *f = k->to->fields[i];

		if (!f->is_retired && f->type == was->type &&
		    (k->to->id > k->from->id ? has_alias(f, was->name)
					     : has_alias(was, f->name)))
			return i;
	}
	return UINT32_MAX;
}

static struct value *reorder_values(const struct key_change *k,
				    const struct value *values, uint32_t n)
{
	struct value *out = arena_zero(k->arena, k->to->n_fields, sizeof *out);

	for (uint32_t i = 0; i < n; i++) {
		const uint32_t place = key_change_field(k, i);

		if (place != UINT32_MAX)
			out[place] = values[i];
	}
	return out;
}

/* A key holds folded values where it has a collation, and a row does not. */
static struct bytes convert_key(const struct key_change *k,
				const struct change *c, const struct value *row)
{
	const uint32_t n_max = (uint32_t)k->from->n_fields;
	struct value *old = arena_zero(k->arena, n_max, sizeof *old);
	struct value_buf buf = {0};
	uint32_t n = 0;

	if (c->key.len == 0 || change_key_values(c->key, old, n_max) < 0)
		return (struct bytes){0};
	struct value *key = reorder_values(k, old, n_max);

	for (; n < k->to->n_fields && k->to->fields[n]->is_key; n++) {
		if (!value_is_told(&key[n]) && !k->to->fields[n]->collation[0])
			key[n] = row[n];
		if (key[n].state != VALUE_SET || key[n].type == VALUE_CARGO)
			return (struct bytes){0};
	}
	change_key(&buf, key, n);
	return value_buf_end(&buf, k->arena);
}

struct bytes key_change_convert(const struct key_change *k,
				const struct change *c)
{
	struct value *old = arena_zero(k->arena, c->n_values + 1, sizeof *old);

	if (c->op == CHANGE_UNREAD || c->op == CHANGE_MOVE ||
	    change_values(c, old))
		return (struct bytes){0};
	struct change_row row = {
		.op = c->op,
		.table_id = k->to->id,
		.values = reorder_values(k, old, c->n_values),
		.n_values = c->n_values ? (uint32_t)k->to->n_fields : 0,
		.is_insert = c->is_insert};

	if (c->has_before && change_before(c, old) == 0) {
		struct value *before = reorder_values(k, old, c->n_values);

		for (uint32_t i = 0; i < row.n_values; i++)
			if (!value_is_told(&before[i]))
				before[i] = row.values[i];
		row.before = before;
	}
	row.key = convert_key(k, c, row.values);
	return row.key.len ? image_encode(&row, k->arena) : (struct bytes){0};
}
