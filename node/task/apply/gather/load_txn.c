/* An initial load is normally committed in arbitrary chunks. A target may have
 * a rule about several rows, such as that debits equal credits, which does not
 * hold after each chunk. The rest of the load then becomes one transaction.
 *
 *   off ─a chunk violates a rule─▶ on ─committed─▶ off
 *                                   └─the commit is rejected too─▶ failed
 *
 * After that failure, chunks are used again, and rejected rows become dead
 * letters. */
#include "node/task/apply/gather/internal.h"
#include "proto/definition.pb-c.h"

static uint64_t end_of_table(const struct apply *a,
			     const struct connector_table *t)
{
	uint64_t end = 0, index;

	for (size_t i = 0; i < t->table->n_sides; i++) {
		const Synod__Definition__Side *side = t->table->sides[i];

		if (!side->is_source ||
		    side->connection_id == apply_connection(a))
			continue;
		if (!task_has_loaded(a->spec, a->ports, side->connection_id,
				     t->table->id, &index))
			return UINT64_MAX;
		end = index > end ? index : end;
	}
	return end;
}

/* Returns the entry by which all tables are loaded, or UINT64_MAX. Tables are
 * mostly loaded in order, so the last one usually settles it. */
static uint64_t end_of_load(const struct apply *a)
{
	uint64_t end = 0;

	for (size_t i = a->tables.n; i-- > 0 && end < UINT64_MAX;) {
		const struct connector_table *t = &a->tables.list[i];
		const struct catalog_table *c =
			catalog_table(a->spec->catalog, t->table->id);
		uint64_t index = c && c->is_current ? end_of_table(a, t) : end;
		end = index > end ? index : end;
	}
	return end;
}

/* Flow control would hold the rest of the load for ever. */
static bool lacks_space(const struct apply *a)
{
	const struct task_stores s = task_stores(a->ports);

	return store_reaches(s.log, LIMIT_BULK_LOG_PERCENT) ||
	       (apply_sync(a) && apply_sync(a)->is_two_way &&
		store_reaches(s.state, LIMIT_BULK_STATE_PERCENT));
}

void load_txn_find_end(struct apply *a)
{
	if (a->gather->load.state == LOAD_TXN_ON &&
	    a->gather->load.end == UINT64_MAX)
		a->gather->load.end =
			lacks_space(a) ? apply_decided(a) : end_of_load(a);
}

static bool is_for_load(const struct apply *a,
			const struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++) {
		const struct apply_reject *r = &rejects->list[i];
		if (r->code == ERR_RULE &&
		    a->group.rows[a->sent_row[r->row]].kind == TXN_LOAD)
			return true;
	}
	return false;
}

bool load_txn_begin(struct apply *a, const struct apply_rejects *rejects)
{
	if (a->gather->load.state != LOAD_TXN_OFF || a->large.is_on ||
	    apply_wants_events(a) || a->group.is_expanded ||
	    !is_for_load(a, rejects))
		return false;
	uint64_t end = end_of_load(a);
	if (end <= a->group.complete_index)
		return false;
	a->gather->load = (struct load_txn){LOAD_TXN_ON, end};
	group_begin(&a->group, a->upto);
	return true;
}

bool load_txn_give_up(struct apply *a)
{
	if (a->gather->load.state != LOAD_TXN_ON || !a->large.is_on)
		return false;
	a->gather->load.state = LOAD_TXN_FAILED;
	large_clear(a);
	return true;
}

void load_txn_written(struct apply *a)
{
	if (a->gather->load.state == LOAD_TXN_ON)
		a->gather->load = (struct load_txn){0};
}
