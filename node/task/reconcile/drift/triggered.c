#include "node/task/reconcile/drift/triggered.h"

#include "cluster/core/definitions/migration.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/level.h"

struct triggered triggered_find(const struct kv *kv,
				const struct reconcile_context *c,
				const Synod__Definition__Sync *sync)
{
	const struct task_tables *tables = c->host.tables;
	struct triggered out = {0};
	bool has_any = false, is_migrating = false;

	if (c->spec->level < LEVEL_DEPLOYS || sync->has_sites ||
	    sync->mirrored_id != context_connection(c) ||
	    !ledger_unreviewed_delivery(kv, sync, UINT64_MAX))
		return out;
	out.is_listed = mem_zero(tables->n + 1, sizeof *out.is_listed);
	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		Synod__Command__Migration *record = migration_read(
			kv, task_apply_id(sync->id, sync->connection_ids[i]));

		is_migrating |= record && record->n_waiting;
		for (size_t j = 0; record && j < record->n_triggered_ids; j++) {
			const struct connector_table *t = task_tables_find(
				tables, record->triggered_ids[j]);

			if (!t)
				continue;
			/* Its columns differ on purpose meanwhile. */
			if (backfill_is_running(kv, t->table->id))
				out.is_partial = true;
			else
				out.is_listed[t - tables->list] = has_any =
					true;
		}
		migration_record_free(record);
	}
	if (has_any && !is_migrating)
		out.sent = ledger_unreviewed_delivery(kv, sync, UINT64_MAX);
	return out;
}
