/* Mappings: a field that one side holds in another form (Side.mappings), as the
 * label 'A' here and the boolean true there. The log has the form of the first
 * side; whoever speaks to a system needs the table as that side has it.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_TABLE_MAPPING_H
#define CONNECTORS_COMMON_TABLE_MAPPING_H

#include "base/arena.h"
#include "base/err.h"
#include "proto/definition_types.h"
#include "proto/value.h"

/* The table as that side has it: the fields have its types, and those that it
 * lacks are retired. Either t itself or a copy in the arena. */
const Synod__Definition__Table *mapping_table(const Synod__Definition__Table *t,
					      const Synod__Definition__Side *s,
					      struct arena *arena);
/* Likewise with the types of the side's own IDs (Side.references), which only
 * the connector sees. */
const Synod__Definition__Table *
mapping_own_ids(const Synod__Definition__Table *t,
		const Synod__Definition__Side *s, struct arena *arena);
/* Both of these, for a caller that talks to the connector directly. */
const Synod__Definition__Table *mapping_raw(const Synod__Definition__Table *t,
					    const Synod__Definition__Side *s,
					    struct arena *arena);
/* Gives a value another type by way of its text. NULL and absent values are
 * left alone. ERR_DATA, ERR_LIMIT: that type has no such value. */
int mapping_cast(struct value *v, enum value_type type, struct arena *arena,
		 struct err *e);

#endif
