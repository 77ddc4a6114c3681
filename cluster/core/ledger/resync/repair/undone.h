/* The rows that undos have put back on one side since the table's last repair.
 * An operator chose these differences, so a resynchronization that a replica's
 * apply task asked for, a cascade check and the replay of a dead letter leave
 * them. Verification still reports them.
 *
 * Pure; reads any kv. Zero it, use it, repair_undone_free. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_UNDONE_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_UNDONE_H

#include "base/map.h"
#include "cluster/core/ledger/resync/drift/replica.h"
#include "cluster/core/ledger/resync/repair/journal.h"

struct repair_undone {
	struct map *rows; /* by digest of the key: 1 if the undo deleted it */
	uint64_t first_id;
	/* The last row of the journal that was read. */
	uint64_t repair_id;
	uint32_t number;
};

/* Reads what the journal has gained since the last call for this replica. No
 * row counts if a definition or a change of the source's schema asked for the
 * resynchronization. */
void repair_undone_read(struct repair_undone *u, const struct kv *kv,
			struct resync_replica replica);
/* False also if the replica has since lost a row that the undo wrote, or has
 * one that it deleted. */
bool repair_undone_has(const struct repair_undone *u, struct bytes key,
		       bool is_on_replica);
/* Leaves it zeroed. */
void repair_undone_free(struct repair_undone *u);

/* -- single rows, which are indexed from LEVEL_JOURNAL on ------------------ */
/* Finds the last such write of p's key to p's side. *out borrows from kv. */
bool repair_undone_find(const struct kv *kv, const struct ledger_place *p,
			struct repair_row *out);
/* Likewise, but only if that write is the last dead letter of l's row. */
bool repair_undone_find_parked(const struct kv *kv,
			       const struct ledger_letter *l,
			       struct repair_row *out);
/* Has this write to a bidirectional table been replayed, but not yet echoed? */
bool repair_undone_is_replaying(const struct kv *kv,
				const struct repair_row *write);

#endif
