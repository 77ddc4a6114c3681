#include "cluster/core/ledger/resync/resync.h"

#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "cluster/core/ledger/row_filter/join.h"
#include "proto/resend.h"

void resync_follow_catalog(const struct ledger_world *w,
			   const struct catalog *before)
{
	precedence_follow(w, before);
	resync_replica_follow(w, before);
	ledger_join_follow(w, before);
	takeover_follow(w);
	/* Starting a backfill and ending a repair both write verification
	 * records, so those are brought up to the new revision first. */
	verification_follow(w, before);
	ledger_backfill_follow(w, before);
	ledger_barrier_follow(w);
	continuity_follow(w);
	repair_follow(w, before);
	/* An inventory is stored before the revision that names it, and must
	 * survive a reload of the catalog in between. */
	if (catalog_revision(before) != catalog_revision(w->catalog))
		ledger_inventory_follow(w, before);
}

void resync_follow_pause(const struct ledger_world *w,
			 const Synod__Command__Pause *pause, bool was_paused)
{
	/* Neither the end of a pause nor resuming one table is consent to lose
	 * rows. */
	if (!was_paused && !pause->table_id)
		replaced_release(w, pause);
	/* A paused sync writes no checkpoint, so its echo will not come. */
	if (was_paused != (pause->is_paused != 0))
		takeover_follow(w);
}

/* A new request or a pause since the report means that more work is due. */
static bool is_report_current(const struct ledger_world *w,
			      const Synod__Command__Healed *report)
{
	const struct catalog_table *table =
		catalog_table(w->catalog, report->table_id);
	const Synod__Definition__Side *side =
		catalog_side(table, task_connection(report->task_id));

	return task_kind(report->task_id) == TASK_CAPTURE &&
	       tasks_is_owner(w->tasks, report->task_id, report->epoch) &&
	       side && resend_stamp(side) == report->load &&
	       !tasks_pause_of(w->tasks, table->sync->id, report->table_id);
}

bool resync_finish_side(const struct ledger_world *w,
			const Synod__Command__Healed *report)
{
	const uint32_t connection_id = task_connection(report->task_id);

	if (!is_report_current(w, report))
		return false;
	precedence_end(w, report->table_id, connection_id);
	ledger_join_serve(w, report->table_id, connection_id);
	takeover_end_side(w, report->table_id, connection_id);
	ledger_inventory_end(w, report->table_id, connection_id);
	return true;
}

void resync_take_over(struct ledger *l, const struct ledger_world *w,
		      int64_t time_us)
{
	takeover_begin(l, w);
	/* Ending a repair writes a verification record, so it comes first. */
	repair_take_over(w, time_us);
	verification_take_over(w);
}
