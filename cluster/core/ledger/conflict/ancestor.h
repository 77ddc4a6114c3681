/* Finds the base of a three-way merge, which is the row that a candidate was
 * derived from. It is the change's before image if there is one. For other
 * sources, the record of a row in flight remembers which version each side has,
 * and row/base.c stores that for rows at rest.
 *
 * Results are borrowed from the row or allocated in its arena. Only the state
 * machine's thread calls these functions. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_ANCESTOR_H
#define CLUSTER_CORE_LEDGER_CONFLICT_ANCESTOR_H

#include "cluster/core/ledger/internal.h"

/* Are the table's concurrent updates merged by column? */
bool ancestor_is_needed(const struct ledger_turn *t);
/* Are some of the table's updates merged against the rows of `base: keep`? */
bool ancestor_is_kept(const struct ledger_turn *t);
/* Returns the row that the candidate was derived from, or empty if unknown. */
struct bytes ancestor_of(struct ledger_turn *t, const struct ledger_row *r,
			 const struct ledger_claim *c);

/* Fills the values that a claim lacks if the row is at rest and its base is
 * kept, so that a concurrent change can be merged with it. */
void ancestor_complete(struct ledger_turn *t, struct ledger_row *r,
		       struct ledger_claim *c);
/* May the winning version have values from the base that its delivery lacks? */
bool ancestor_may_have_completed(const struct ledger_turn *t,
				 const struct ledger_row *r);

/* Updates the earlier versions for a winning candidate, whose base may be
 * empty. Call it before the winner is replaced. */
void ancestor_follow(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *c, struct bytes base);
/* Remembers the row that the candidate's origin has instead of the winner. */
void ancestor_remember_loser(struct ledger_turn *t, struct ledger_row *r,
			     const struct ledger_claim *c, struct bytes base);

#endif
