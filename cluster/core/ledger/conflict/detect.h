/* The steps of detect.c that ranking.c also needs to reject a candidate. The
 * functions for the rest of the ledger are in internal.h. Only the state
 * machine's thread calls them. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_DETECT_H
#define CLUSTER_CORE_LEDGER_CONFLICT_DETECT_H

#include "cluster/core/ledger/internal.h"

bool verdict_is_target(const struct ledger_turn *t, uint32_t id);
/* May the image have absent values that another version can supply? */
bool verdict_may_be_absent(const struct ledger_turn *t, struct bytes image);
/* Suppresses the candidate's default delivery to the other sides. */
void verdict_withhold(struct ledger_turn *t, const struct ledger_claim *c);
/* Returns the sides that need the winner after the candidate has lost. The
 * origin usually needs no new delivery, because its last pending one always
 * carries the winner. */
connection_set verdict_who_lacks_head(const struct ledger_turn *t,
				      const struct ledger_row *r,
				      const struct ledger_claim *c);
/* Fills the winner's missing values from the loser, whose side already has
 * them. Otherwise the sides could not converge. Returns true if any was
 * added. */
bool verdict_complete_head(struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c);
/* Fills the head's absent values from the claim. Returns the sides that need
 * the head again: none if only the claim's maker has these columns. */
connection_set verdict_fill_head(struct ledger_turn *t, struct ledger_row *r,
				 const struct ledger_claim *c);

#endif
