/* The rows of a repair or an undo: which of them may be written, their entries
 * in the journal, and their way to the sides. Internal to the ledger. */
#ifndef CLUSTER_CORE_LEDGER_REPAIR_WRITE_H
#define CLUSTER_CORE_LEDGER_REPAIR_WRITE_H

#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/repair/journal.h"

/* Are the rows of the command well-formed, for the turn's table? */
bool repair_write_is_valid(const struct ledger_turn *t,
			   const struct repair_record *r,
			   const Synod__Command__Repair *c);
/* Sends and journals those that nothing else has written meanwhile, and counts
 * them in r. False: it stopped because the journal is full. */
bool repair_write(struct ledger_turn *t, struct repair_record *r,
		  const Synod__Command__Repair *c);

#endif
