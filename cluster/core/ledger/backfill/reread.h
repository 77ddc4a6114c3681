/* Rows that their sources must read again, because a key change has left some
 * of their values unknown. A backfill's scan may miss such a row, and a replica
 * cannot move it once the old key is in use again.
 *
 * Pure. Needs LEVEL_COMPLETE_LOG. */
#ifndef CLUSTER_CORE_LEDGER_BACKFILL_REREAD_H
#define CLUSTER_CORE_LEDGER_BACKFILL_REREAD_H

#include "cluster/core/ledger/backfill/inner.h"

/* In a one-way table, the receivers are sent the whole row. In a bidirectional
 * one there are none, and the readers of its backfill report the row. */
void reread_request(const struct ledger_world *w, uint32_t table_id,
		    struct bytes key, connection_set receivers);
bool reread_is_requested(const struct kv *kv, uint32_t table_id,
			 struct bytes key);
/* As backfill_list_rows. */
size_t reread_list(const struct kv *kv, const struct backfill_lookup *q);
/* The source has read a row of the turn's table, or found none. False: it may
 * have read another row that had this key, and will be asked again. */
bool reread_take(struct ledger_turn *t, uint32_t source_id,
		 const struct change *answer);

#endif
