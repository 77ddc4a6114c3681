/* This module holds the replicated state for making sides equal again when the
 * log alone cannot. It records what is due and decides which version wins.
 * Reading and comparing the databases is the job of node/task/reconcile.
 *
 *   gap/       A source missed changes, was rewound, or failed over.
 *   drift/     A replica or a cascade diverged although no change was missed.
 *   takeover/  The cluster was started from a backup.
 *   verify/    Verification results, and the barrier that they rely on.
 *   repair/    Repairs, point-in-time restores, their journal and their undo.
 *
 * Three things can go back in time, and each has its own word. A database is
 * *rewound*. A cluster from a backup *takes over*. Rows are *restored*.
 *
 * Work on a table passes through the same states in each part:
 *
 *   in sync ─an entry makes it due─▶ due ─the capture reports─▶ in sync
 *
 * For example, an operator requests a verification in entry 40. The capture of
 * the table's first source sees the request, compares the sides, and reports
 * one differing row in entry 45. Entry 50 starts a repair. The capture reads
 * the row again and proposes it, and the ledger journals and delivers it in
 * entry 52. Entry 53 ends the repair and makes a verification due. Reports
 * carry the task's epoch, so a former owner cannot finish the work.
 *
 * Code outside the ledger includes only this header, which brings in the
 * readers and commands of each part. The ledger itself also uses hooks.h.
 * Everything is deterministic, and only the state machine's thread may call a
 * function that takes a ledger_world. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_RESYNC_H
#define CLUSTER_CORE_LEDGER_RESYNC_RESYNC_H

#include "cluster/core/ledger/resync/drift/cascade.h"
#include "cluster/core/ledger/resync/drift/replica.h"
#include "cluster/core/ledger/resync/gap/inventory.h"
#include "cluster/core/ledger/resync/gap/precedence.h"
#include "cluster/core/ledger/resync/repair/journal.h"
#include "cluster/core/ledger/resync/repair/repair.h"
#include "cluster/core/ledger/resync/repair/replaced.h"
#include "cluster/core/ledger/resync/repair/restore.h"
#include "cluster/core/ledger/resync/repair/undone.h"
#include "cluster/core/ledger/resync/repair/watch.h"
#include "cluster/core/ledger/resync/takeover/takeover.h"
#include "cluster/core/ledger/resync/verify/barrier.h"
#include "cluster/core/ledger/resync/verify/continuity.h"
#include "cluster/core/ledger/resync/verify/verification.h"

/* Schedules the work that a new catalog requires, and forgets the work of
 * removed tables, sides and syncs. */
void resync_follow_catalog(const struct ledger_world *w,
			   const struct catalog *before);
/* Reacts to a Pause command that w->tasks already reflects. */
void resync_follow_pause(const struct ledger_world *w,
			 const Synod__Command__Pause *pause, bool was_paused);
/* Takes a capture's report that its side has resynchronized or loaded a table.
 * Returns false, and changes nothing, if the report is outdated. */
bool resync_finish_side(const struct ledger_world *w,
			const Synod__Command__Healed *report);
/* Begins the takeover for a cluster whose new log starts after w->index. */
void resync_take_over(struct ledger *l, const struct ledger_world *w,
		      int64_t time_us);

#endif
