/* Nested: reads the options that are mappings or lists of mappings. The
 * definition has already checked their keys and types.
 *
 * Pure; any thread; the results live in the arena. */
#ifndef CONNECTORS_COMMON_EVENT_NESTED_H
#define CONNECTORS_COMMON_EVENT_NESTED_H

#include "connectors/common/event/pattern.h"
#include "connectors/common/session/option.h"
#include "connectors/interface/option_tree.h"

/* The mapping of an option, or the first one of its list; `next` links the
 * others. NULL: the option is not set. */
const struct connector_tree *nested_option(const struct option_source *options,
					   const char *name,
					   struct arena *arena);
/* The value of a key of the mapping, which may be NULL, or `otherwise`. */
const char *nested_text(const struct connector_tree *mapping, const char *key,
			const char *otherwise);
bool nested_is(const struct connector_tree *mapping, const char *key,
	       const char *value);
/* Compiles the value of a key; *out is NULL if the key is absent. The key
 * `table` ignores case, as Debezium does in table names. ERR_INVALID. */
int nested_pattern(const struct connector_tree *mapping, const char *key,
		   struct arena *arena, const struct pattern **out,
		   struct err *e);

#endif
