/* The names of a field, and whether Table.sensitive declares one of them.
 * Pure; any thread. */
#ifndef PROTO_SENSITIVE_H
#define PROTO_SENSITIVE_H

#include <stdbool.h>

#include "proto/definition_types.h"

/* The names that a field has or had on this side, numbered from 0. Some are
 * empty or repeated. NULL: there are no more. */
const char *sensitive_name_at(const Synod__Definition__Table *t,
			      const Synod__Definition__Side *side, size_t field,
			      size_t i);
bool sensitive_is_declared(const Synod__Definition__Table *t, size_t field);

#endif
