/* Barrier: shows that no change is in flight that was committed before a given
 * moment, although the captures and apply tasks run on different nodes.
 *
 * A barrier is named by its token, the log index of that moment. Each source's
 * capture is asked to catch up with its database, and says so in the log after
 * its last batch. Apply tasks then report their progress past that entry even
 * if they have nothing to write. A later token implies the earlier ones.
 *
 * Pure; readers take any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_VERIFY_BARRIER_H
#define CLUSTER_CORE_LEDGER_RESYNC_VERIFY_BARRIER_H

#include "cluster/core/ledger/ledger.h"

struct ledger_barrier {
	uint64_t asked, passed; /* the highest tokens */
	uint64_t index;         /* of the entry that passed it */
};
struct ledger_barrier ledger_barrier_of(const struct kv *kv,
					uint32_t connection_id);
/* Returns the entry that the sync's apply tasks have to report, or 0. */
uint64_t ledger_barrier_awaited(const struct kv *kv, uint32_t sync_id);
/* Makes the sync's apply tasks report the current entry. */
void ledger_barrier_await(const struct ledger_world *w, uint32_t sync_id);

/*
 * A command without a task is an operator's request, whose token is the index
 * of this entry. Returns false if the command is rejected.
 */
bool ledger_barrier_take(const struct ledger_world *w,
			 const Synod__Command__Barrier *in);

#endif
