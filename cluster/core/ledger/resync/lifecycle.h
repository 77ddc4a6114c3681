/* Declares how each part of the module reacts to the events of resync.h. Other
 * modules go through resync.c, which knows the order. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_LIFECYCLE_H
#define CLUSTER_CORE_LEDGER_RESYNC_LIFECYCLE_H

#include "cluster/core/ledger/ledger.h"

/* -- a new catalog --------------------------------------------------------- */
/* Grants precedence to a side that had a column before the others. */
void precedence_follow(const struct ledger_world *w,
		       const struct catalog *before);
/* Stops waiting for sources and tables that no longer take part. */
void takeover_follow(const struct ledger_world *w);
/* Forgets removed replicas, and requests a comparison of those whose
 * resend_stamp has risen. So it does for bidirectional sides that hold another
 * part, have returned, or may lack rows of a changed `where`. */
void resync_replica_follow(const struct ledger_world *w,
			   const struct catalog *before);
/* Notes the tables that are put back, and drops unused inventories. */
void ledger_inventory_follow(const struct ledger_world *w,
			     const struct catalog *before);
/* Discards the results that the new revision invalidates. */
void verification_follow(const struct ledger_world *w,
			 const struct catalog *before);
/* Deletes the barriers of removed tasks and syncs. */
void ledger_barrier_follow(const struct ledger_world *w);
/* Deletes the records of removed tables and tasks. */
void continuity_follow(const struct ledger_world *w);
/* Ends the repairs of removed tables, and drops removed syncs and connections
 * from the journal. */
void repair_follow(const struct ledger_world *w, const struct catalog *before);
/* Records the loads that a revision starts, and forgets the baselines and
 * receipts of removed tables and syncs. It is part of repair_follow. */
void replaced_follow(const struct ledger_world *w,
		     const struct catalog *before);

/* -- a sync is resumed ----------------------------------------------------- */
/* Lets tasks that wait for space in the journal proceed without it. */
void replaced_release(const struct ledger_world *w,
		      const Synod__Command__Pause *resume);

/* -- a side has resynchronized a table ------------------------------------- */
void precedence_end(const struct ledger_world *w, uint32_t table_id,
		    uint32_t connection_id);
void takeover_end_side(const struct ledger_world *w, uint32_t table_id,
		       uint32_t connection_id);

/* -- the cluster starts from a backup -------------------------------------- */
/* Turns the winning versions of rows in flight into provenance, and forgets
 * everything else that was in flight, including dead letters. */
void takeover_begin(struct ledger *l, const struct ledger_world *w);
/* Ends running repairs, which the old cluster may have finished or undone. */
void repair_take_over(const struct ledger_world *w, int64_t time_us);
/* Invalidates the results of the old cluster. */
void verification_take_over(const struct ledger_world *w);

#endif
