/* A revision is only valid for the definition that it was derived from. Work
 * that takes long would never be committed while other tables keep changing, so
 * its result is merged with theirs. Pure. */
#ifndef NODE_EVOLUTION_REBASE_H
#define NODE_EVOLUTION_REBASE_H

#include "base/arena.h"
#include "proto/definition_types.h"

/* `ours` and `theirs` were both derived from `base`. */
struct rebase {
	const Synod__Definition__Definition *base, *ours, *theirs;
	struct arena *arena;
};

/* Returns a definition with both changes, which borrows from the three. NULL:
 * both have changed the same table, a sync's own fields, or the definition's
 * own fields, which include the next table ID. */
const Synod__Definition__Definition *rebase_definition(const struct rebase *r);

#endif
