/* Finds the columns that share a CHECK constraint. A conflict must be resolved
 * for them together, because merging them one by one could turn two valid rows
 * into one that every side rejects.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_CHECK_CONSTRAINT_H
#define CONNECTORS_COMMON_CONSTRAINT_CHECK_CONSTRAINT_H

#include "connectors/interface/describe.h"

/* Sets connector_column.tie from each CHECK (...) in the SQL text. */
void check_constraint_read(struct connector_schema *schema, const char *sql);

#endif
