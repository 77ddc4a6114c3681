/* Resolves differences. A target reports one when a row of a load or a
 * resynchronization has other values there, or exists although it was absent at
 * the source. It also reports a row that a change is about to overwrite
 * (uncaptured.h). difference_queue.c decides when a report is resolved. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_GAP_DIFFERENCE_H
#define CLUSTER_CORE_LEDGER_RESYNC_GAP_DIFFERENCE_H

#include "cluster/core/ledger/internal.h"

/* Resolves a validated report, and sets the table and time of `t` to its own.
 * The rows are copied before anything is written, so they may be borrowed from
 * the state. */
void difference_resolve(struct ledger_turn *t,
			const Synod__Command__Difference *report);

#endif
