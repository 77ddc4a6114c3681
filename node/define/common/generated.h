/* Which tables replicate generated columns that their source does not report,
 * because its capture computes them. The plan and schema changes must agree on
 * this. Pure. */
#ifndef NODE_DEFINE_COMMON_GENERATED_H
#define NODE_DEFINE_COMMON_GENERATED_H

#include "connectors/interface/connector.h"

struct define_table;

/* Can the source supply them for a table with a plain key? `text` may be NULL.
 */
bool generated_can_compute(const struct connector *source,
			   const struct define_table *text);
/* The plan asks this. Schema changes go by the running table's key instead,
 * because its fields stay while a migration has dropped the key. */
bool generated_has_plain_key(const struct connector_schema *schema);
/* Every target of the sync must want them. */
bool generated_wants_computed(const struct connector *target);

#endif
