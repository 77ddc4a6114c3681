/* What diff_code_scope.c has found out for diff_code.c. */
#ifndef CONNECTORS_COMMON_SCHEMA_DIFF_CODE_INNER_H
#define CONNECTORS_COMMON_SCHEMA_DIFF_CODE_INNER_H

#include "connectors/common/schema/code.h"
#include "connectors/common/schema/diff_inner.h"

/* One object, on either side or on both. */
struct code_pair {
	const struct code_object *source,
		*target; /* NULL: that side lacks it */
	const struct table_pair
		*table;       /* NULL: it belongs to none of the sync */
	const char *obstacle; /* why it cannot be copied; or NULL */
	bool is_in_scope;     /* it belongs to the sync */
	bool is_dropping;     /* this plan drops it early */
};

struct code_plan {
	/* The source's objects in their order, and then the target's others. */
	struct code_pair *pairs;
	size_t n;
	bool is_allowed;
	/* A key -> a pointer to its schema_object, which is NULL for a table
	 * that was not read. `wanted` has what the target has yet to get or
	 * can keep. */
	struct map *source, *target, *wanted;
};

/* False: the map lacks the key. `out` may be NULL. */
bool code_look_up(const struct map *keys, const char *key,
		  const struct schema_object **out);

static inline const struct code_object *code_either(const struct code_pair *p)
{
	return p->source ? p->source : p->target;
}

#endif
