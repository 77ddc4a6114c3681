#include "connectors/common/planner/transition.h"

#include <stdlib.h>

#include "base/digest.h"
#include "proto/definition.pb-c.h"

void transition_scratch_clear(struct transition_scratch *s)
{
	value_buf_free(&s->encoded);
	free(s->values);
	*s = (struct transition_scratch){0};
}

static const Synod__Definition__Table *
definition(const struct dependencies_change *c)
{
	return c->table->facts.table->table;
}

/* Puts each value of the key in the place of its field. */
static void read_key(struct transition_row *row, struct bytes encoded,
		     struct transition_scratch *s)
{
	const Synod__Definition__Table *t = definition(row->change);
	const uint32_t n = (uint32_t)t->n_fields;

	if (s->cap_values < 2 * (size_t)n) {
		s->cap_values = 2 * (size_t)n;
		s->values =
			mem_grow(s->values, s->cap_values * sizeof *s->values);
	}
	const struct value *key = s->values + n;
	const int n_key = change_key_values(encoded, s->values + n, n);
	int at = 0;

	for (uint32_t i = 0; i < n; i++)
		s->values[i] = t->fields[i]->is_key && at < n_key
				       ? key[at++]
				       : (struct value){.state = VALUE_ABSENT};
	row->values = s->values;
	row->n_values = n;
}

struct transition_row transition_begin(const struct dependencies_change *c,
				       const struct dependencies_item *previous,
				       struct transition_scratch *scratch)
{
	const enum change_op op = c->change->op;
	struct transition_row row = {.change = c,
				     .previous = previous,
				     .values = c->values,
				     .n_values = c->change->n_values,
				     .is_delete = op == CHANGE_DELETE ||
						  op == CHANGE_ABSENT};

	/* These may leave the target's row as it is, or find none. */
	if (previous &&
	    (previous->op == CHANGE_READ || previous->op == CHANGE_ABSENT))
		row.previous = NULL;
	if (op == CHANGE_PUT || op == CHANGE_READ)
		row.may_insert =
			row.previous && row.previous->op != CHANGE_PATCH
				? row.previous->op == CHANGE_DELETE
				: !c->is_update && !c->must_exist;
	if (row.is_delete && c->table->n_slots && !c->table->is_keyless)
		read_key(&row, c->change->key, scratch);
	return row;
}

static uint32_t count_columns(const struct transition_row *row,
			      const struct model_columns *columns)
{
	return columns->is_any ? (uint32_t)definition(row->change)->n_fields
			       : columns->n;
}

static uint32_t field_at(const struct model_columns *columns, uint32_t i)
{
	return columns->is_any ? i : columns->fields[i];
}

static bool has_value(const struct transition_row *row, uint32_t field)
{
	return field < row->n_values && value_is_told(&row->values[field]);
}

/* An update cannot change a column of the key. */
static bool may_write(const struct transition_row *row,
		      const struct model_columns *columns)
{
	const Synod__Definition__Table *t = definition(row->change);

	for (uint32_t i = 0; i < count_columns(row, columns); i++) {
		const uint32_t field = field_at(columns, i);

		if (!t->fields[field]->is_key && has_value(row, field))
			return true;
	}
	return false;
}

static uint64_t digest_columns(const struct transition_row *row,
			       const struct model_columns *columns,
			       bool ignores_null, struct value_buf *encoded)
{
	bool is_known = true;

	encoded->len = 0;
	for (uint32_t i = 0; i < count_columns(row, columns); i++) {
		const uint32_t field = field_at(columns, i);

		if (!has_value(row, field)) {
			is_known = false;
			continue;
		}
		const struct value *v = &row->values[field];

		if (v->state == VALUE_NULL && ignores_null)
			return DIGEST_NONE;
		if (v->state == VALUE_NULL ||
		    (v->state == VALUE_SET && v->type != VALUE_CARGO))
			value_write(encoded, v);
		else
			is_known = false;
	}
	if (!is_known)
		return DIGEST_UNKNOWN;
	/* The highest bit keeps it apart from the digests with a meaning. */
	return digest64(encoded->data, encoded->len) | UINT64_C(1) << 63;
}

uint64_t transition_digest(const struct transition_row *row,
			   const struct model_columns *columns,
			   struct transition_scratch *scratch)
{
	return digest_columns(row, columns, true, &scratch->encoded);
}

uint64_t transition_digest_key(const struct dependencies_change *c,
			       struct bytes key,
			       const struct model_columns *columns,
			       struct transition_scratch *scratch)
{
	struct transition_row row = {.change = c};

	read_key(&row, key, scratch);
	return transition_digest(&row, columns, scratch);
}

struct transition transition_of(const struct transition_row *row,
				const struct model_columns *columns,
				bool ignores_null,
				struct transition_scratch *scratch)
{
	struct transition v = {.before = DIGEST_UNKNOWN, .after = DIGEST_NONE};
	const bool is_written = row->may_insert || may_write(row, columns);
	const uint64_t digest =
		is_written || columns->is_in_key
			? digest_columns(row, columns, ignores_null,
					 &scratch->encoded)
			: DIGEST_UNKNOWN;

	if (row->previous)
		v.before = row->previous->digests[columns->slot];
	else if (row->change->change->is_insert ||
		 (row->change->table->is_keyless && !row->is_delete))
		v.before = DIGEST_NONE;
	else if (columns->is_in_key)
		v.before = digest;
	if (!row->is_delete)
		v.after = is_written ? digest : v.before;
	const bool is_same = v.before == v.after &&
			     (v.after != DIGEST_UNKNOWN || !is_written);

	v.is_released = !is_same && v.before != DIGEST_NONE;
	v.is_taken = v.after != DIGEST_NONE && (!is_same || row->may_insert);
	return v;
}

bool transition_is_whole(const struct dependencies_change *c)
{
	const Synod__Definition__Table *t = definition(c);

	for (size_t i = 0; i < t->n_fields; i++)
		if (!t->fields[i]->is_retired &&
		    (i >= c->change->n_values || !value_is_told(&c->values[i])))
			return false;
	return true;
}
