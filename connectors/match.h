/* When the values of a `match` field count as equal. Pure; any thread. */
#ifndef CONNECTORS_MATCH_H
#define CONNECTORS_MATCH_H

#include "base/arena.h"
#include "proto/value.h"

/* A text in lower case, in any script. Other values are returned unchanged. */
struct value match_lowercase(const struct value *v, struct arena *arena);

#endif
