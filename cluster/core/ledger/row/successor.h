/* Rows that are in flight when a bidirectional table's key changes. Their
 * records stay under the old table ID until they have arrived. The first change
 * under the new ID starts from a converted copy, and is resolved as usual
 * (docs/internals/design/tables.md).
 *
 * Internal to the ledger. */
#ifndef CLUSTER_CORE_LEDGER_ROW_SUCCESSOR_H
#define CLUSTER_CORE_LEDGER_ROW_SUCCESSOR_H

#include "cluster/core/ledger/internal.h"

/* verdict_load for the row of a change of that source. */
struct ledger_row *successor_load(struct ledger_turn *t, uint32_t source_id,
				  const struct change *c);
/* The side has skipped a row of t->table, which has a successor. Moves the turn
 * to that table, and appends the row's keys there, each with its length. */
void successor_list_skipped(struct ledger_turn *t, uint32_t id,
			    struct bytes key, struct value_buf *keys);
/* Raises a notice that a row of the old table ID could not be followed, or has
 * a mirror's table verified. Does nothing if it has no successor. */
void successor_report(const struct ledger_world *w, uint32_t table_id,
		      int64_t time_us);

#endif
