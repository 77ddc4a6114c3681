#include "connectors/common/table/before_image.h"

#include <string.h>

#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"
#include "proto/lookup.h"

/* Beside it an entry has room for a batch that was nearly full, and the key. */
#define BEFORE_BYTES_MAX (LIMIT_ENTRY_BYTES - 2 * LIMIT_BATCH_BYTES)

size_t before_size(const struct change_row *row)
{
	enum { PLACE_MAX = 5 };
	size_t size = 0;

	if (!row->before)
		return 0;
	for (uint32_t i = 0; i < row->n_values; i++)
		if (value_is_told(&row->values[i]) &&
		    !value_equal(&row->before[i], &row->values[i]))
			size += PLACE_MAX + value_size(&row->before[i]);
	return PLACE_MAX + size;
}

void before_tell(struct change_row *row, const struct value *was,
		 const struct connector_table *t)
{
	size_t size = 0;

	for (uint32_t i = 0; i < row->n_values; i++) {
		if (value_is_told(&row->values[i]) && !value_is_told(&was[i]))
			return;
		size += value_size(&row->values[i]);
	}
	row->before = was;
	if (t->is_one_piece && size + before_size(row) > BEFORE_BYTES_MAX)
		row->before = NULL;
}

bool before_keeps_edits(const struct connector *target)
{
	return target &&
	       (target->traits.has_documents || target->traits.replaces_rows);
}

/* Can the written value depend on another column? */
static bool is_derived(const Synod__Definition__Table *t, uint32_t field)
{
	for (size_t i = 0; i < t->n_quality; i++)
		for (size_t j = 0; j < t->quality[i]->n_fields; j++)
			if (strcmp(t->quality[i]->fields[j],
				   t->fields[field]->name) == 0)
				return true;
	return lookup_is_mapped(t, field);
}

struct value *before_omit_unchanged(const struct apply_row *row,
				    struct arena *arena)
{
	const Synod__Definition__Table *t = row->table->table;
	const struct change *c = &row->change;

	if (!c->has_before || !row->table->wants_before || row->is_replay ||
	    (row->kind != TXN_LOCAL && row->kind != TXN_SEGMENT))
		return NULL;
	struct value *values = arena_zero(arena, t->n_fields, sizeof *values);

	if (c->n_values > t->n_fields || change_before(c, values))
		return NULL;
	for (uint32_t i = 0; i < c->n_values; i++)
		if (values[i].state == VALUE_ABSENT &&
		    value_is_told(&row->values[i]) && !t->fields[i]->is_key &&
		    !is_derived(t, i))
			values[i].state = VALUE_UNCHANGED;
		else
			values[i] = row->values[i];
	return values;
}
