/* Links the two events that a key change becomes in an event target. */
#include "node/task/apply/read/read.h"
#include "node/task/apply/write/internal.h"
#include "proto/definition.pb-c.h"

static bool lacks_values(const struct apply_row *row)
{
	for (uint32_t i = 0; i < row->change.n_values; i++)
		if (row->values[i].state == VALUE_UNCHANGED)
			return true;
	return false;
}

/* A change has no values for columns that were added later. */
static const struct value *all_values(struct apply *a,
				      const struct apply_row *row)
{
	const size_t n_fields = row->table->table->n_fields;
	struct value *values =
		arena_alloc(&a->group.arena, n_fields * sizeof *values);

	for (size_t i = 0; i < n_fields; i++)
		values[i] = i < row->change.n_values
				    ? row->values[i]
				    : (struct value){.state = VALUE_ABSENT};
	return values;
}

/* Only the rows that are sent get an old_key. In a row of the group, it would
 * make the row wait for the dead letters of that key. */
void key_events_link(struct apply *a, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct apply_row *row = &a->sent[i];
		const size_t at = a->sent_row[i];

		if (at == 0 || row->change.n_values == 0)
			continue;
		const struct apply_row *gone = &a->group.rows[at - 1];
		if (gone->index != row->index || !apply_is_first_half(gone) ||
		    gone->change.table_id != row->change.table_id ||
		    bytes_compare(gone->change.heir, row->change.key) != 0 ||
		    flags_is_key_off(a, gone))
			continue;
		row->change.is_key_changed = row->change.is_insert = true;
		row->change.old_key = gone->change.key;
		row->is_update = row->is_there = false;
		if (i == 0 || a->sent_row[i - 1] != at - 1)
			continue;
		row[-1].is_inherited = lacks_values(row);
		if (!gone->old)
			continue;
		row[-1].other_half = all_values(a, row);
		row->other_half = gone->old;
	}
}
