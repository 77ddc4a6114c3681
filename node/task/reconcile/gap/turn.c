/* Orders the sides that have to resynchronize the same table, and decides which
 * differences each may report. The side that resynchronizes a row wins, so the
 * order must not depend on timing. */
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/gap/gap.h"

/* Returns true if a side in the mask has yet to resynchronize the table. */
static bool any_owes(const struct reconcile_context *c,
		     const Synod__Definition__Table *t, connection_set mask)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if ((mask & catalog_bit(t->sides[i]->connection_id)) &&
		    task_owes(c->spec, c->ports, t->id, t->sides[i]))
			return true;
	return false;
}

/* The stored state that orders the resynchronizations of a table's sides. */
struct turns {
	uint32_t table_id;
	struct resync_precedence precedence;
	struct ledger_put_back put_back;
	struct inventory *inventory;
};

static void read_turns(const struct kv *kv, void *arg)
{
	struct turns *x = arg;

	x->precedence = precedence_of(kv, x->table_id);
	x->put_back = ledger_put_back_of(kv, x->table_id);
}

static void read_inventory(const struct kv *kv, void *arg)
{
	struct turns *x = arg;

	inventory_read(x->inventory, kv, x->put_back.inventory_id);
}

/* Returns the sides that precede this one when a table is put back: the
 * authority, then in declared order. If several changed a row, the first
 * wins. */
static connection_set sides_before(const struct catalog_table *t, uint32_t id)
{
	const Synod__Definition__Sync *sync = t->sync;
	uint32_t authority = sync->initial ? sync->initial->authority_id : 0;
	connection_set mask = authority ? catalog_bit(authority) : 0;

	if (id == authority)
		return 0;
	for (size_t i = 0;
	     i < sync->n_connection_ids && sync->connection_ids[i] != id; i++)
		mask |= catalog_bit(sync->connection_ids[i]);
	return mask;
}

/* When a table is put back, each side reports its changes since the inventory.
 * The last side reports all remaining differences, so that the sides converge
 * even if the inventory is wrong. */
bool gap_turn_take(const struct reconcile_context *c,
		   const struct capture_healing *table, uint64_t index,
		   struct gap_turn *out)
{
	const struct task_ports *p = c->ports;
	const uint32_t id = context_connection(c);
	const struct catalog_table *t =
		catalog_table(c->spec->catalog, table->table_id);
	struct turns x = {.table_id = table->table_id,
			  .inventory = &out->inventory};

	inventory_clear(&out->inventory);
	/* The state may not know yet. */
	if (p->state && p->state(p->ctx, read_turns, &x) < index)
		return false;
	if (!gap_takeover_turn(c, t, out))
		return false;
	if (out->is_takeover)
		return true;
	connection_set before =
		x.put_back.owing ? sides_before(t, id)
				 : catalog_bit(x.precedence.connection_id);
	before &= t->sources & ~catalog_bit(id);
	if (any_owes(c, t->table, before))
		return false;
	out->is_behind = before != 0;
	out->is_first = !x.put_back.owing && x.precedence.connection_id == id &&
			!x.precedence.is_done;
	if (p->state && !out->is_peek && (x.put_back.owing & catalog_bit(id)) &&
	    !table->is_rewound &&
	    any_owes(c, t->table, ~(before | catalog_bit(id)))) {
		p->state(p->ctx, read_inventory, &x);
		inventory_sort(&out->inventory);
	}
	return true;
}

bool gap_turn_is_shared(const struct reconcile_context *c,
			const Synod__Definition__Table *t)
{
	return any_owes(c, t, ~catalog_bit(context_connection(c)));
}

bool gap_turn_may_be_unnoticed(const struct reconcile_context *c,
			       const Synod__Definition__Table *t,
			       int64_t waited_ms)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const uint32_t id = t->sides[i]->connection_id;
		const struct connector *k =
			task_connector(c->spec, c->ports, id);

		if (k && id != context_connection(c) &&
		    waited_ms < k->capture.gap_unnoticed_ms)
			return true;
	}
	return false;
}

enum gap_missing gap_turn_missing(const struct reconcile_context *c,
				  const struct gap_turn *turn,
				  const Synod__Definition__Table *t,
				  int64_t waited_ms)
{
	if (turn->is_first || inventory_count(&turn->inventory))
		return MISSING_DELETED;
	if (gap_turn_is_shared(c, t))
		return MISSING_UNDECIDED;
	return gap_turn_may_be_unnoticed(c, t, waited_ms) ? MISSING_EARLY
							  : MISSING_DELETED;
}
