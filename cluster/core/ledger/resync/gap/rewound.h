/* Handles writes on a rewound side: a database that went back to an older state
 * and has not received its lost rows yet (docs/internals/design/gap.md).
 *
 * The ledger assumes that a side still has every version that it once had. On a
 * rewound side, however, an update may start from an outdated row, and an
 * insert may reuse the key of a lost row. Delivering such a change as usual
 * would overwrite newer data, so it is only *offered*:
 *
 *   captured ─▶ offered ─a side answers with a different row─▶ resolved
 *
 * For example, berlin loses order 7 and then inserts a new order 7. It is
 * offered to paris, which answers with the original order. The ledger now has
 * both rows and records the conflict.
 *
 * This header is internal to the ledger. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_GAP_REWOUND_H
#define CLUSTER_CORE_LEDGER_RESYNC_GAP_REWOUND_H

#include "cluster/core/ledger/internal.h"

/* Processes a candidate that comes from a rewound side or meets an offer.
 * Returns true if it was handled. The caller saves the row. */
bool rewound_take(struct ledger_turn *t, struct ledger_row *r,
		  const struct ledger_claim *c);
/* Offers a full row that may derive from an outdated one. It is sent as a READ,
 * and is resolved when a side answers. */
void rewound_offer(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c);
/* Handles a side's report of a differing row. Returns true if the winner was an
 * offer, which is now resolved. may_be_own means that an earlier offer may have
 * inserted that row. The caller saves the row. */
bool rewound_answer(struct ledger_turn *t, struct ledger_row *r,
		    const struct ledger_claim *there, bool may_be_own);
/* Records that a side's insert lost its key to the winner. Until the winner is
 * applied there, that side's changes to the key concern the losing row. */
void rewound_note_rival(struct ledger_row *r, uint32_t maker,
			struct bytes image);

/* Can the claim be offered, and is there a side to answer? */
bool rewound_may_offer(const struct ledger_turn *t,
		       const struct ledger_claim *c);
/* Asks the other sides to report their version of the row, even if it is
 * equal. */
void rewound_ask(struct ledger_turn *t, struct ledger_row *r,
		 const struct ledger_claim *c);
/* Reconstructs the candidate's base from its before image, or returns empty. */
struct bytes rewound_base(struct ledger_turn *t, const struct ledger_claim *c);
/* Returns true if the rows agree in all current fields that both carry. */
bool rewound_is_alike(struct ledger_turn *t, struct bytes a, struct bytes b);

#endif
