#include "cluster/core/ledger/dead_letter/rekeyed.h"

#include "cluster/core/alerts/loss.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/level.h"

const struct catalog_table *rekeyed_successor(const struct catalog *catalog,
					      uint32_t table_id)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		for (size_t j = 0; j < t->table->n_predecessor_ids; j++)
			if (t->is_current &&
			    t->table->predecessor_ids[j] == table_id)
				return t;
	return NULL;
}

bool rekeyed_may_compare(const struct catalog_table *successor,
			 uint32_t connection_id)
{
	const Synod__Definition__Side *side =
		catalog_side(successor, connection_id);

	return side && !side->is_source && !side->keeps_no_rows &&
	       !side->wants_history && backlog_may_skip(successor->sync);
}

void rekeyed_replace_letter(const struct ledger_world *w, uint64_t id)
{
	struct ledger_letter letter;

	if (w->level < LEVEL_COMPLETE_LOG)
		return;
	letter_get(w->kv, id, &letter);
	const struct catalog_table *t =
		rekeyed_successor(w->catalog, letter.table_id);

	if (!t || !catalog_side(t, letter.connection_id))
		return;
	const struct resync_replica copy = {.table_id = t->table->id,
					    .connection_id =
						    letter.connection_id};
	/* All targets lack a row that its source could not read. */
	const bool is_unread = change_op_of(letter.change) == CHANGE_UNREAD;
	const struct loss loss = {.table_id = copy.table_id,
				  .connection_id =
					  is_unread ? 0 : copy.connection_id,
				  .time_us = letter.time_us};

	verification_outdate(w, copy.table_id);
	if (rekeyed_may_compare(t, copy.connection_id))
		resync_replica_request(w, copy);
	else
		(void)loss_raise(
			w, &loss,
			"dead letters from before a key change were dropped; "
			"repair the table, or send its rows again");
}
