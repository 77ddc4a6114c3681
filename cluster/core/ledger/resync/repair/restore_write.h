/* The rows of a restore or of its undo (restore.h): their entries in the
 * journal, and in a bidirectional table their way to the sides. Internal to the
 * ledger.
 *
 * A RepairRow of a plan has `before` and `after`, or REPAIR_IMPOSSIBLE and a
 * note. The note of a pending one lists the ids of related tables that the plan
 * leaves out, each followed by a space.
 *
 * Later ones have the `number` of a row of the plan and a `result`:
 * REPAIR_PENDING asks the ledger to send it, and REPAIR_DONE says that the task
 * has written the source. `after` is then set if that stored other values. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_RESTORE_WRITE_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_RESTORE_WRITE_H

#include "cluster/core/ledger/resync/repair/write.h"

/*
 * Handles a WATCH. In a plan, it drops what an earlier attempt found in the
 * table. Otherwise the task is about to write the rows that it lists to a
 * source. Stores r.
 */
void restore_write_watched(struct ledger_turn *t, struct repair_record *r,
			   const Synod__Command__Repair *c);
/* As repair_write_is_valid and repair_write. */
bool restore_write_is_valid(const struct ledger_turn *t,
			    const struct repair_record *r,
			    const Synod__Command__Repair *c);
bool restore_write(struct ledger_turn *t, struct repair_record *r,
		   const Synod__Command__Repair *c);

#endif
