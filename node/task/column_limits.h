/* Would a described table take a row's values? It checks what the column
 * definitions alone decide (NOT NULL, range, length, precision and labels), by
 * the limits that connectors apply before they write
 * (connectors/common/types/limit.h). Constraints, triggers and privileges are
 * not checked.
 *
 * Pure; any thread. */
#ifndef NODE_TASK_COLUMN_LIMITS_H
#define NODE_TASK_COLUMN_LIMITS_H

#include "connectors/interface/describe.h"

struct fit;

/* The result lives in the arena, and borrows the table and the schema. */
const struct fit *fit_new(enum native_kind kind,
			  const struct connector_table *table,
			  const struct connector_schema *schema,
			  struct arena *arena);
/* The first n fields, in the form of the target. ERR_DATA names the first
 * column that would refuse its value, and never contains the value. */
int fit_check(const struct fit *f, const struct value *values, size_t n,
	      struct err *e);

#endif
