/* Decides which side is the last writer of each field when a row gets a new
 * winning version. row/credits.h stores the result as the row's credits.
 *
 * Results are allocated in the current row's arena. Only the state machine's
 * thread calls these functions. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_ATTRIBUTION_H
#define CLUSTER_CORE_LEDGER_CONFLICT_ATTRIBUTION_H

#include "cluster/core/ledger/internal.h"

struct merge_outcome;

/* Updates the row's credits for a winning candidate, whose base may be empty.
 * Call it before the winner is replaced. */
void attribution_follow(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c, struct bytes base);
/* Returns the row's credits with those of the fields that the candidate has
 * written, or empty if these are unknown. */
struct bytes attribution_of_change(struct ledger_turn *t,
				   const struct ledger_row *r,
				   const struct ledger_claim *c);
/* Returns the credits of a merged row, in which each field is credited to the
 * version that supplied it. */
struct bytes attribution_of_merge(struct ledger_turn *t,
				  const struct ledger_row *r,
				  const struct ledger_claim *c,
				  const struct merge_outcome *out);
/* Returns the row's credits after a script's answer. Values taken from b are
 * credited to b, and computed values to no side. */
struct bytes attribution_of_answer(struct ledger_turn *t,
				   const struct ledger_row *r,
				   const struct ledger_version *b,
				   struct bytes answer);

#endif
