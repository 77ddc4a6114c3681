/* What keeps a mirror's table from being equal to the source's although its
 * rows are: a column or a unique constraint that it lacks. Pure; one thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_LACKING_H
#define CONNECTORS_COMMON_SCHEMA_LACKING_H

#include "connectors/common/schema/translate.h"

/* Names the first such object, as in "column email of public.customer"; or
 * returns NULL. `wanted` is the translation for this target. */
const char *lacking_find(const struct schema_model *target,
			 const struct schema_model *wanted,
			 const struct table_pair *t, struct arena *arena);

#endif
