/* Two bidirectional syncs may share a side. What one writes there is a change
 * to the other, committed long after it was made. With that time it would
 * overrule newer writes, so it gets the time of the version that the first sync
 * was delivering (docs/internals/design/chains.md). Deterministic. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_FORWARDED_H
#define CLUSTER_CORE_LEDGER_CONFLICT_FORWARDED_H

#include "cluster/core/ledger/internal.h"

/* One source transaction. The caller sets the first two fields. */
struct forwarded_txn {
	uint32_t source_id;
	struct change_reader in; /* at its first change */
	bool is_scanned;
	uint64_t syncs;         /* that it has changes of, by ID modulo 64 */
	struct change_txn next; /* the transaction after it, if any */
};

/* Does t->table share this side with another bidirectional sync? */
bool forwarded_is_possible(const struct ledger_turn *t, uint32_t source_id);
/* The time for one of its changes, of t->table. It overwrites t->m->row. */
int64_t forwarded_stamp(struct ledger_turn *t, struct forwarded_txn *txn,
			const struct change *c);

#endif
