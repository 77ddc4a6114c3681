/* Converts rows between a table and its successor, which has another key and
 * therefore another order of fields (docs/internals/design/tables.md).
 *
 * Pure; any thread. Results live in the arena. */
#ifndef CLUSTER_CORE_DEFINITIONS_KEY_CHANGE_H
#define CLUSTER_CORE_DEFINITIONS_KEY_CHANGE_H

#include "proto/change.h"
#include "proto/definition_types.h"

struct key_change {
	const Synod__Definition__Table *from, *to;
	struct arena *arena;
};

/* The place in `to` of a field of `from`. UINT32_MAX: it has none. */
uint32_t key_change_field(const struct key_change *k, uint32_t field);
/* The encoded change in the form of `to`. Empty: it lacks a value of that key.
 */
struct bytes key_change_convert(const struct key_change *k,
				const struct change *c);

#endif
