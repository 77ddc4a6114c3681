/* Lineage: the earlier names and IDs of a replicated table
 * (docs/internals/design/tables.md). Pure; any thread. */
#ifndef CONNECTORS_COMMON_TABLE_LINEAGE_H
#define CONNECTORS_COMMON_TABLE_LINEAGE_H

#include "proto/definition_types.h"

/* Did the table have that ID before a change of its key? */
bool lineage_succeeds(const Synod__Definition__Table *t, uint32_t table_id);
/* The name without its schema or database. */
const char *lineage_unqualified(const char *table);
/* A rename that no other side has repeated may be the first half of a swap.
 * Returns the name under which a new table would replace this side's, or NULL.
 */
const char *lineage_vacated_name(const Synod__Definition__Table *t,
				 const Synod__Definition__Side *side);

#endif
