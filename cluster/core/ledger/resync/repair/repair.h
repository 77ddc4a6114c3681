/* Repairs that an operator or `repair: auto` starts, and their undo
 * (docs/internals/design/reconcile.md). Each is a sequence of Repair commands:
 *
 *   START   names the tables; the index of the entry is the repair's id
 *   WATCH   names rows that are about to be read from all sides (watch.h)
 *   WRITE   journals those that nothing has written since (journal.h), and
 *           sends each to one side
 *   FINISH  ends a table, and makes its verification due
 *
 * All but START come from the capture that verifies the table, fenced by its
 * epoch. A table has one repair at a time: an operator's replaces the one that
 * is running. A restore adds the step CONFIRM (restore.h).
 *
 * Pure; the thread that applies. repair_hold takes any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_REPAIR_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_REPAIR_H

#include "cluster/core/ledger/resync/repair/journal.h"
#include "cluster/core/ledger/resync/verify/verification.h"

/*
 * After an error, nothing has changed. Otherwise the entry's outcome
 * (ledger_outcome) has the rows that it sends.
 */
int repair_take(struct ledger *l, const struct ledger_world *w,
		const Synod__Command__Repair *c, struct err *e);

/* "repair", "restore", "load", "resync" or "undo". */
const char *repair_kind_name(const struct repair_record *r);

/* Did the plan of this index show that difference? Those of a run that was
 * still in progress then were stored, but not visible. */
static inline bool repair_is_planned(const struct verification_run *result,
				     const struct verification_difference *d,
				     uint64_t plan_index)
{
	return d->index <= plan_index &&
	       (result->index <= plan_index || d->index <= result->begun_index);
}

/* Why `repair: auto` leaves the differences of a table to an operator. */
enum repair_hold {
	REPAIR_NOT_HELD,
	REPAIR_HELD_DELETES, /* see LIMIT_REPAIR_DELETES */
	REPAIR_HELD_UNDONE,  /* it would redo what an operator has undone */
	REPAIR_HELD_KEYLESS, /* a reload has no journal */
};
enum repair_hold repair_hold(const struct kv *kv,
			     const struct catalog_table *t);
/* "it would delete ..."; "" if it is not held. */
const char *repair_hold_text(enum repair_hold hold);

#endif
