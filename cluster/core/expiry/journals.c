/* The stages for the journals and the dead letters. */
#include "cluster/core/expiry/journals.h"

#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/snapshot.h"
#include "cluster/core/expiry/pass.h"
#include "cluster/core/ledger/conflict/expire.h"
#include "cluster/core/ledger/dead_letter/superseded.h"
#include "cluster/core/ledger/resync/resync.h"

static bool is_event_removed(const struct catalog *catalog,
			     const struct control_event *e)
{
	if (e->sync[0])
		return !catalog_sync_named(catalog, e->sync);
	return e->key[0] || (e->connection[0] &&
			     !catalog_connection_named(catalog, e->connection));
}

/* Events about the cluster itself quote no row, and stay. */
bool expire_event(struct expiry_pass *p)
{
	struct control *c = p->t->c;
	struct control_event e;

	if (!control_events(p->t->kv, p->at, &e, 1))
		return false;
	const bool may_quote_row =
		e.sync[0] || e.connection[0] || e.table[0] || e.key[0];

	p->at = e.index;
	if ((may_quote_row && e.time_us < p->journal_us) ||
	    (p->is_removal && is_event_removed(c->catalog, &e))) {
		key_del(p->t->kv, key_of_u64(KEY_EVENT, e.index));
		c->summary.n_events_retained--;
		p->has_deleted = true;
	}
	return true;
}

/* Their conditions and cursors contain values. There are few of them. */
bool expire_snapshot(struct expiry_pass *p)
{
	struct snapshot s = {0};

	while (snapshot_next(p->t->kv, &s)) {
		struct key key = key_of_u64(KEY_SNAPSHOT, s.id);

		if (s.state == SNAPSHOT_RUNNING ||
		    (s.ended_us >= p->journal_us &&
		     !removal_has_table(&p->removal, s.table_id)))
			continue;
		key_u32(&key, s.place);
		key_del(p->t->kv, key);
		p->has_deleted = true;
	}
	return false;
}

static bool may_still_differ(const struct kv *kv, uint32_t table_id,
			     uint64_t undo_id)
{
	const uint64_t first = repair_journal_table(kv, table_id).suspended_by;
	struct verification_table v;

	if (!first || first > undo_id)
		return false;
	verification_table_read(kv, table_id, &v);
	return v.result.begun_index < undo_id ||
	       verification_n_differing(&v.result) > 0;
}

enum repair_use expiry_repair_use(const struct kv *kv,
				  const struct catalog *catalog,
				  const struct repair_record *r)
{
	const Synod__Definition__Sync *sync = catalog_sync(catalog, r->sync_id);
	struct repair_record undo;

	if (r->n_pending ||
	    (repair_journal_get(kv, r->undone_by, &undo) && undo.n_pending))
		return REPAIR_USE_RUNNING;
	for (size_t i = 0; sync && r->undo_id && i < sync->n_tables; i++)
		if (may_still_differ(kv, sync->tables[i]->id, r->id))
			return REPAIR_USE_UNDO;
	return REPAIR_USE_NONE;
}

bool expire_repair(struct expiry_pass *p)
{
	const struct catalog *catalog = p->t->c->catalog;
	const struct kv *kv = p->t->kv;
	struct repair_record r;

	if (!repair_journal_next(kv, p->at, &r))
		return false;
	const bool is_removed =
		p->is_removal && !catalog_sync(catalog, r.sync_id);

	if (!is_removed &&
	    (expiry_repair_time(&r) >= p->journal_us ||
	     expiry_repair_use(kv, catalog, &r) != REPAIR_USE_NONE)) {
		p->at = r.id;
		return true;
	}
	/* A partly deleted plan could still be confirmed. */
	if (r.is_plan)
		repair_journal_remove(kv, r.id);
	else
		expiry_charge(p, repair_journal_shrink(kv, &r));
	p->has_deleted = true;
	return true;
}

bool expire_conflict(struct expiry_pass *p)
{
	struct ledger_conflict c;

	if (p->journal_us == INT64_MIN ||
	    !ledger_next_conflict(p->t->kv, p->at + 1, &c))
		return false;
	p->at = c.id;
	expiry_charge(p, c.a.change.len + c.b.change.len);
	if (c.time_us < p->journal_us && !conflict_is_open(c.state)) {
		journal_expire(&p->t->c->ledger, p->t->kv, &c);
		p->has_deleted = true;
	}
	return true;
}

bool expire_refusals(struct expiry_pass *p)
{
	struct key at = key_of_u64(KEY_DRY_RUN, p->at);
	struct bytes v;

	if (p->journal_us == INT64_MIN || !key_next(p->t->kv, &at, at.len, &v))
		return false;
	p->at = get_u64_be(at.data + 1);
	expiry_charge(p, v.len);
	p->has_deleted |= dry_run_expire(p->t->kv, key_id(&at), (uint32_t)p->at,
					 p->journal_us);
	return true;
}

bool expire_dead_letter(struct expiry_pass *p)
{
	const struct ledger_world world = control_world(p->t);
	struct ledger_letter l;

	if (p->dlq_us == INT64_MIN ||
	    !ledger_next_letter(p->t->kv, p->at + 1, &l))
		return false;
	p->at = l.id;
	expiry_charge(p, l.change.len);
	if (l.time_us < p->dlq_us)
		p->has_deleted |=
			superseded_strip(&p->t->c->ledger, &world, l.id);
	return true;
}
