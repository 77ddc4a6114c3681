/* What a definition of level 6 says about the rebuilt tables of a sync with
 * two sides (docs/internals/design/migrations.md). Pure; any thread. */
#ifndef PROTO_REBUILT_H
#define PROTO_REBUILT_H

#include "proto/definition.pb-c.h"
#include "proto/resend.h"

/* Can the sync rebuild a table? One of its two sides must follow the other. */
static inline bool rebuilt_is_possible(const Synod__Definition__Sync *sync)
{
	return sync->n_connection_ids == 2 &&
	       (sync->mirrored_id ||
		(sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE &&
		 !sync->is_two_way));
}

/* The place of the side whose table a copy can replace. */
static inline size_t rebuilt_place(const Synod__Definition__Sync *sync,
				   const Synod__Definition__Table *t)
{
	return t->n_sides == 2 &&
	       (!sync->is_two_way ||
		t->sides[0]->connection_id == sync->mirrored_id);
}

/* Has a bidirectional table begun with a copy of one side's own rows? It is
 * then not loaded. The other side is compared with that copy, and wins. */
static inline bool rebuilt_from_own_rows(const Synod__Definition__Table *t)
{
	for (size_t i = 0; t && t->n_sides == 2 && i < t->n_sides; i++)
		if (t->sides[i]->is_source && t->sides[i]->rebuilt_digest &&
		    !t->sides[i]->rebuild_failure[0] &&
		    resend_since(0, t->sides[1 - i]) == RESEND_COMPARISON)
			return true;
	return false;
}

/* Is this the side that has such a copy? Its stream may still have changes of
 * the table that was replaced, whose rows the copy already has. */
static inline bool rebuilt_is_own_copy(const Synod__Definition__Table *t,
				       const Synod__Definition__Side *side)
{
	return side->rebuilt_digest && rebuilt_from_own_rows(t);
}

#endif
