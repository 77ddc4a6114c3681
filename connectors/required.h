/* Whether a NOT NULL column would reject a row. Pure; any thread. */
#ifndef CONNECTORS_REQUIRED_H
#define CONNECTORS_REQUIRED_H

#include "connectors/connector.h"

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
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (row->values[i].state != VALUE_ABSENT &&
		    compare(t->side->columns[i], column) == 0)
			return row->values[i].state == VALUE_NULL;
	return !has_default && row->change.op != CHANGE_PATCH &&
	       row->change.op != CHANGE_MOVE;
}

#endif
