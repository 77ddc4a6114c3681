#include "cluster/core/ledger/conflict/forwarded.h"

#include "cluster/core/definitions/topology.h"
#include "proto/level.h"

/* For what must lose to any change: a loaded row, or a superseded version. */
static const int64_t earliest_us = 1;

static uint64_t bit_of_sync(const struct catalog_table *table)
{
	return table ? UINT64_C(1) << table->sync->id % 64 : 0;
}

static void scan_txn(const struct catalog *catalog, struct forwarded_txn *txn)
{
	struct change c;

	while (change_next(&txn->in, &c) > 0)
		txn->syncs |= bit_of_sync(catalog_table(catalog, c.table_id));
	(void)change_next_txn(&txn->in, &txn->next);
	txn->is_scanned = true;
}

/* 0: the other sync has not written this change. */
static int64_t find_stamp(struct ledger_turn *t, struct forwarded_txn *txn,
			  const struct topology_use *other, struct bytes key)
{
	const struct catalog_table *table =
		catalog_table(t->w->catalog, other->table_id);
	const uint32_t id = other->side->connection_id,
		       task_id = task_apply_id(table->sync->id, id);
	struct ledger_row *r = &t->m->row;
	struct row_key name;

	row_key_of(&name, other->table_id, key);
	row_load(r, t->w->kv, &name);
	if (!r->is_known || !row_last(r, id))
		return 0;
	if (!txn->is_scanned)
		scan_txn(t->w->catalog, txn);
	/* An application's write is captured for both syncs. */
	if (txn->syncs & bit_of_sync(table))
		return 0;
	/* Some sources put the echo before its rows, and a segment has none. */
	const bool is_superseded = txn->next.kind == TXN_ECHO &&
				   txn->next.task_id == task_id &&
				   txn->next.applied_index < r->index;

	return r->is_read || is_superseded ? earliest_us : r->stamp_us;
}

/* Lists the other syncs that have t->table both ways through the connection.
 * Begins after NULL, and ends with NULL. */
static const struct topology_use *next_sync(const struct ledger_turn *t,
					    uint32_t connection_id,
					    const struct topology_use *after)
{
	const Synod__Definition__Side *side =
		catalog_side(t->table, connection_id);
	const struct topology_use *u = after ? after->next : NULL;

	if (side && !after)
		u = topology_uses(catalog_topology(t->w->catalog), side);
	while (u &&
	       (u->side->connection_id != connection_id || u->side == side ||
		!u->side->is_source || !u->side->is_target))
		u = u->next;
	return u;
}

bool forwarded_is_possible(const struct ledger_turn *t, uint32_t source_id)
{
	return t->table && t->table->is_two_way && t->table->is_current &&
	       t->w->level >= LEVEL_COMPLETE_LOG &&
	       next_sync(t, source_id, NULL);
}

int64_t forwarded_stamp(struct ledger_turn *t, struct forwarded_txn *txn,
			const struct change *c)
{
	const struct topology_use *u = NULL;
	int64_t stamp_us = 0;

	while ((u = next_sync(t, txn->source_id, u))) {
		const int64_t made_us = find_stamp(t, txn, u, c->key);

		stamp_us = made_us > stamp_us ? made_us : stamp_us;
	}
	return stamp_us && stamp_us < c->stamp_us ? stamp_us : c->stamp_us;
}
