/* PostgreSQL prints `v IN ('a')` of a varchar with a cast of the array, and
 * moves that cast to the elements when it reads it. Without the cast, the
 * source's and the target's definitions agree. Pure; any thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_ARRAY_CASTS_H
#define CONNECTORS_COMMON_SCHEMA_ARRAY_CASTS_H

#include "base/arena.h"

/* The result may be `text` itself. */
const char *array_casts_remove(const char *text, struct arena *arena);

#endif
