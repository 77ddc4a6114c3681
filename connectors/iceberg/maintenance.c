/* What an apply task does between groups: it compacts files, expires snapshots,
 * and notices tables that were dropped or rolled back. */
#include <inttypes.h>

#include "base/digest.h"
#include "base/log.h"
#include "connectors/iceberg/apply.h"
#include "connectors/iceberg/compact.h"
#include "connectors/iceberg/expire.h"
#include "connectors/iceberg/takeover.h"

enum {
	SECOND_US = 1000 * 1000,
	/* A table is idle after this time and two intervals without a write. */
	IDLE_US = 5 * SECOND_US,
	/* The pause after a round in which no table had work. */
	ROUND_US = SECOND_US / 10,
	/* After a large compaction, the rows get this many times as long. */
	REST_FACTOR = 4,
	DENIED_US = 600 * SECOND_US,
	/* The monitor reads each table this often, or else one in a second. */
	LOOK_US = 10 * SECOND_US
};

int ice_target_refresh(struct ice_target *t, struct err *e)
{
	t->refreshed_us = connector_now_us();
	t->is_look_due = false;
	return ice_takeover_refresh(&t->table, e);
}

void ice_target_note_write(struct ice_target *t)
{
	t->written_us = connector_now_us();
	t->compaction_us = 0;
	t->is_compact_when_busy = t->is_compact_when_idle = false;
}

/* This must precede any expiry. That would overwrite the record of an
 * unfinished one, and remove the snapshots by which orphans are recognized. */
static int clean_up(struct ice_target *t, struct err *e)
{
	if (t->is_cleaned)
		return 0;
	if (ice_expire_finish(&t->table, e) || ice_expire_orphans(&t->table, e))
		return e->code;
	/* Until then, the files of the last session cannot be told from files
	 * whose commit is still on its way. */
	t->is_cleaned = t->table.has_committed;
	return 0;
}

int ice_target_purge(struct ice_target *t, struct err *e)
{
	struct ice_table *table = &t->table;
	const int64_t sequence = table->progress.purge_sequence;

	if (sequence == t->purged_sequence)
		return 0;
	int rc = clean_up(t, e);

	while (rc >= 0 && (rc = ice_expire_step(table, true, e)) > 0)
		;
	if (rc)
		return rc;
	t->purged_sequence = sequence;
	if (table->metadata.snapshots[0].sequence < sequence)
		log_event(
			LOG_WARN, "iceberg_erased_rows_kept",
			"table=%s snapshot=%" PRId64
			" next=\"remove the table's tags and branches, and set gc.enabled to true\"",
			LOG_Q(table->name.table),
			table->metadata.snapshots[0].id);
	return 0;
}

/* -- steps ----------------------------------------------------------------- */
static int compact(struct apply_handle *h, struct ice_target *t, bool is_idle,
		   struct err *e)
{
	const int64_t start_us = connector_now_us();
	struct ice_compaction how = {.is_idle = is_idle,
				     .is_small = start_us < h->large_step_us};
	const int rc = ice_compact_step(&t->table, &how, e);
	const int64_t end_us = connector_now_us();

	if (rc > 0 && !how.is_small)
		h->large_step_us = end_us + (end_us - start_us) * REST_FACTOR;
	if (rc == 0 && how.has_postponed) {
		t->compaction_us = h->large_step_us;
	} else if (rc == 0) {
		t->is_compact_when_busy = true;
		t->is_compact_when_idle = is_idle;
	}
	return rc;
}

/* The rows must not wait for a permission that only this needs. */
static int expire(struct ice_target *t, struct err *e)
{
	int rc = clean_up(t, e);

	if (rc == 0 && ice_expire_due_us(&t->table) <= connector_wall_us())
		rc = ice_expire_step(&t->table, false, e);
	if (rc != ERR_PERMISSION && rc != ERR_REFUSED)
		return rc;
	log_event(LOG_WARN, "iceberg_cleanup_failed", "table=%s error=%s",
		  LOG_Q(t->table.name.table), LOG_Q(e->text));
	*e = (struct err){0};
	t->is_cleaned = false;
	t->expiry_us = connector_now_us() + DENIED_US;
	return 0;
}

/* Returns 1 if the table had work. Metadata that a commit has just returned is
 * not loaded again, since a conflict would only waste this step. */
static int maintain(struct apply_handle *h, struct ice_target *t, struct err *e)
{
	const int64_t now_us = connector_now_us();
	const bool is_idle = now_us - t->written_us >
			     IDLE_US + 2 * h->session.warehouse.every_us;
	const bool must_compact =
		now_us >= t->compaction_us &&
		!(is_idle ? t->is_compact_when_idle : t->is_compact_when_busy);
	const bool must_expire =
		now_us >= t->expiry_us &&
		((!t->is_cleaned && t->table.has_committed) ||
		 ice_expire_due_us(&t->table) <= connector_wall_us());

	if (!must_compact && !must_expire)
		return 0;
	if (now_us - t->written_us > SECOND_US && ice_target_refresh(t, e))
		return e->code;
	t->has_expired = must_expire && !(must_compact && t->has_expired);
	const int rc =
		t->has_expired ? expire(t, e) : compact(h, t, is_idle, e);

	return rc < 0 ? rc : 1;
}

/* The task reports no progress before all tables have their columns. This is
 * not part of the takeover, because opening a target cannot be interrupted. */
static int convert_tables(struct apply_handle *h, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && !h->is_converted && i < h->n_targets; i++)
		rc = ice_table_blame(&h->targets[i].table,
				     ice_apply_convert(h, &h->targets[i], e),
				     e);
	h->is_converted = true;
	return rc;
}

int ice_maintenance_step(struct apply_handle *h, struct err *e)
{
	ice_apply_roll_back(h);
	if (convert_tables(h, e))
		return e->code;
	if (connector_now_us() < h->next_round_us)
		return 0;
	for (size_t i = 0; i < h->n_targets; i++) {
		struct ice_target *t = &h->targets[h->next_target];
		const int rc = t->is_taken_over ? maintain(h, t, e) : 0;

		h->next_target = (h->next_target + 1) % h->n_targets;
		if (rc)
			return ice_table_blame(&t->table, rc, e);
	}
	h->next_round_us = connector_now_us() + ROUND_US;
	return 0;
}

/* -- the monitor ----------------------------------------------------------- */
int ice_monitor_checkpoint(struct apply_handle *h, uint64_t *out, struct err *e)
{
	if (connector_now_us() - h->checked_us < LOOK_US) {
		*out = h->checkpoint.applied;
		return 0;
	}
	h->checked_us = connector_now_us();
	return ice_checkpoint_read(&h->checkpoint, out, e);
}

int ice_monitor_look(struct apply_handle *h, size_t table,
		     struct apply_sight *out, struct err *e)
{
	struct ice_target *t = h->routes[table].target;
	const int64_t age_us = connector_now_us() - t->refreshed_us;

	if (!t->is_taken_over)
		return err_set(e, ERR_BUSY, "the table is switched off");
	if (!t->is_in_group &&
	    (t->is_look_due || (age_us > LOOK_US &&
				age_us > (int64_t)h->n_targets * SECOND_US))) {
		const int rc = ice_target_refresh(t, e);

		/* The next session finds out what is wrong. */
		if (rc)
			return e->code = ERR_CLOSED;
	}
	const char *uuid = t->table.metadata.uuid;

	*out = (struct apply_sight){
		.stamp = digest64_seed(uuid, strlen(uuid),
				       t->table.progress.generation) |
			 1};
	return 0;
}

void ice_monitor_expire_cache(struct apply_handle *h)
{
	for (size_t i = 0; i < h->n_targets; i++)
		h->targets[i].is_look_due = true;
}
