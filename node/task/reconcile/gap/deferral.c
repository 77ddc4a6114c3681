#include "node/task/reconcile/gap/deferral.h"

#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/gap/gap.h"
#include "proto/keyless.h"
#include "proto/level.h"

enum {
	/* A restart of the target should not cost a second comparison. */
	DEFERRAL_AFTER_US = 10 * 1000 * 1000,
	/* A request that the state does not show by then was lost. */
	DEFERRAL_REPEAT_US = 1000 * 1000,
};

connection_set deferral_due(struct deferral *d,
			    const struct reconcile_context *c,
			    const struct catalog_table *t)
{
	const int64_t now_us = context_now(c);
	connection_set due = 0;

	/* A table without a key is loaded again through the log. */
	if (c->spec->level < LEVEL_COMPLETE_LOG || !c->ports->state ||
	    !t->is_current || write_gate_is_closed(t) || keyless_is(t->table))
		return 0;
	const connection_set failing = peers_failing(c->ports, t);

	for (connection_set rest = t->targets; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (!(failing & catalog_bit(id)))
			d->failing_us[id] = 0;
		else if (!d->failing_us[id])
			d->failing_us[id] = now_us;
		else if (now_us - d->failing_us[id] >= DEFERRAL_AFTER_US)
			due |= catalog_bit(id);
	}
	if (!due)
		return 0;
	const connection_set skipped = peers_skipped(c->ports, t);

	return t->targets & ~failing & ~skipped ? due & ~skipped : 0;
}

struct deferral_query {
	const struct catalog_table *table;
	uint64_t gap_index;
	connection_set unasked;
};

static void read_deferrals(const struct kv *kv, void *arg)
{
	struct deferral_query *q = arg;

	for (connection_set rest = q->unasked; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct resync_replica copy = {
			.table_id = q->table->table->id, .connection_id = id};

		if (resync_replica_requested(kv, copy) > q->gap_index &&
		    (!resync_replica_keeps_extra(kv, copy) ||
		     resync_replica_keeps_own_rows(q->table, id)))
			q->unasked &= ~catalog_bit(id);
	}
}

bool deferral_commit(struct deferral *d, struct reconcile_context *c,
		     const struct catalog_table *t, connection_set targets)
{
	struct deferral_query q = {t, c->gap->begun_index, targets};

	if (targets)
		c->ports->state(c->ports->ctx, read_deferrals, &q);
	if (!q.unasked) {
		if (targets)
			d->propose_us = 0;
		return true;
	}
	if (context_now(c) < d->propose_us)
		return false;
	d->propose_us = context_now(c) + DEFERRAL_REPEAT_US;
	for (connection_set rest = q.unasked; rest; rest &= rest - 1) {
		Synod__Command__Mended body = SYNOD__COMMAND__MENDED__INIT;

		body.task_id = c->spec->id;
		body.epoch = c->spec->epoch;
		body.table_id = t->table->id;
		body.connection_id = connection_first(rest);
		(void)context_propose(c, &body.base);
	}
	return false;
}
