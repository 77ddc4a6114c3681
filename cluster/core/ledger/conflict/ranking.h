/* Chooses the winning version if a load or a resynchronization has read one of
 * the two rows. Nothing shows when such a row was written, so a captured change
 * normally beats it, and two read rows are ranked by policy_initial(). See rule
 * 8 in docs/internals/design/versions.md.
 *
 * Only the state machine's thread calls these functions. The caller saves the
 * row, except after ranking_take_parked(). */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_RANKING_H
#define CLUSTER_CORE_LEDGER_CONFLICT_RANKING_H

#include "cluster/core/ledger/internal.h"

/* Resolves a row of a load or a resynchronization against the winner in
 * flight. */
void ranking_take_read(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c);
/* Handles a change that is concurrent with a winner that was only read. */
void ranking_take_change(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c);
/* Returns true if the candidate is a resynchronized row whose key is parked on
 * its own side, and has been handled. */
bool ranking_take_parked(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c);

/* Resolves two rows that were read. The caller must deliver the winner, unless
 * the result is a merged row. */
enum initial_winner { INITIAL_HEAD, INITIAL_CLAIM, INITIAL_MERGED };
enum initial_winner ranking_choose(struct ledger_turn *t, struct ledger_row *r,
				   const struct ledger_claim *c);

#endif
