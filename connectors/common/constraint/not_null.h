/* Whether a NOT NULL column would reject a row. Pure; any thread. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_NOT_NULL_H
#define CONNECTORS_COMMON_CONSTRAINT_NOT_NULL_H

#include "connectors/interface/apply_row.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

/* The row has a value for each field. The column need not be replicated.
 * `compare` is the target's comparison of column names. */
static inline bool required_is_missing(const struct apply_row *row,
				       const char *column, bool has_default,
				       int (*compare)(const char *,
						      const char *))
{
	const struct connector_table *t = row->table;

	if (row->change.op == CHANGE_DELETE)
		return false;
	for (size_t i = 0; i < t->table->n_fields; i++) {
		if (compare(t->side->columns[i], column) != 0)
			continue;
		if (row->values[i].state != VALUE_ABSENT)
			return row->values[i].state == VALUE_NULL;
		const Synod__Definition__Column *added =
			lookup_altered(t->side, i);

		/* The task writes what ADD COLUMN gave to existing rows. */
		has_default |= added && added->initial.len;
	}
	return !has_default && row->change.op != CHANGE_PATCH &&
	       row->change.op != CHANGE_MOVE;
}

#endif
