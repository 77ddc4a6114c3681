/* Tables without a key. They are replicated one way, as multisets of whole rows
 * (docs/internals/design/keyless.md), from LEVEL_KEYLESS on. In the change log:
 *
 *   key       a digest of the row's values; identical rows share it
 *   insert    PUT with is_insert; READ in a load. Each adds one row
 *   delete    DELETE with the values of the row. It removes one such row
 *   update    DELETE with is_key_changed, then PUT without is_insert
 *   load      TRUNCATE, then the rows. The TRUNCATE of the first load is in a
 *             TXN_LOAD, that of a repeated load in a TXN_RESTORE
 *
 * None of these may be applied twice. Pure; any thread. */
#ifndef PROTO_KEYLESS_H
#define PROTO_KEYLESS_H

#include <stdbool.h>

#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"

/* The fields of a key come first. */
static inline bool keyless_is(const Synod__Definition__Table *t)
{
	return t->n_fields > 0 && !t->fields[0]->is_key;
}

#endif
