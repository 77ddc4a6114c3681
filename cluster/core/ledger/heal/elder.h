/* Elder: of the sides of a two-way table, the one that began first to do what
 * its stream did not tell. A migration runs on one side, and minutes later on
 * the others; each may have to heal for it, and who heals wins. If the last one
 * came first, it would take back all that the first has done since.
 *
 * Pure; the reader takes any kv with a flushed state. */
#ifndef CLUSTER_CORE_LEDGER_HEAL_ELDER_H
#define CLUSTER_CORE_LEDGER_HEAL_ELDER_H

#include "cluster/core/ledger/ledger.h"

/* The table pauses, for this connection cannot be captured. */
void ledger_elder_pause(const struct ledger_world *w, uint32_t table_id,
			uint32_t connection_id);
/* Another catalog is in force: who had a column before the others. */
void ledger_elder_follow(const struct ledger_world *w,
			 const struct catalog *before);
/* This side has healed the table: if it is the elder, that counts for no later
 * gap. */
void ledger_elder_end(const struct ledger_world *w, uint32_t table_id,
		      uint32_t connection_id);

struct ledger_elder {
	uint32_t connection_id; /* 0: there never was one */
	bool has_healed;
};
struct ledger_elder ledger_elder_of(const struct kv *kv, uint32_t table_id);

#endif
