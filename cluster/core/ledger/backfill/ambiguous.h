/* Raises notices for ambiguous column changes of bidirectional tables. A side
 * is written by column name, so values of a dropped column can end up in a new
 * one of that name. A counter that may have been renamed is not captured
 * meanwhile. The sides end up equal in both cases, so no verification finds the
 * loss (docs/internals/design/backfill.md). Pure. */
#ifndef CLUSTER_CORE_LEDGER_BACKFILL_AMBIGUOUS_H
#define CLUSTER_CORE_LEDGER_BACKFILL_AMBIGUOUS_H

#include "cluster/core/ledger/ledger.h"

/* Call this before the revision `after` takes effect. */
void ambiguous_note_revision(struct ledger *l, const struct ledger_world *w,
			     const struct catalog *after, int64_t time_us);

#endif
