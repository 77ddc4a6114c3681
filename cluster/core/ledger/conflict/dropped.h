/* The definitions of dropped tables that still have conflicts in the journal.
 * The catalog forgets such a table once every target has passed it, but its
 * conflicts can be shown only with its name and columns. A reload drops a table
 * too, because it continues under a new ID.
 *
 * Pure; readers take any kv with a flushed state. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_DROPPED_H
#define CLUSTER_CORE_LEDGER_CONFLICT_DROPPED_H

#include "base/arena.h"
#include "cluster/core/ledger/ledger.h"

/* Stores the definitions that the journal needs, and deletes the others. */
void dropped_follow(const struct ledger_world *w);
/* The stored definition, in the arena; NULL if there is none. */
const Synod__Definition__Table *
dropped_read(const struct kv *kv, uint32_t table_id, struct arena *arena);

#endif
