/* The handle of an apply task. The functions are those of
 * connectors/interface/apply.h. */
#ifndef CONNECTORS_ICEBERG_APPLY_H
#define CONNECTORS_ICEBERG_APPLY_H

#include "connectors/iceberg/changes.h"
#include "connectors/iceberg/checkpoint.h"

/* An Iceberg table, with the task's state for it. Several versions of a
 * replicated table can share it. */
struct ice_target {
	struct ice_table table;
	struct ice_changes changes;
	bool is_taken_over;
	bool is_in_group;  /* the open group has rows for it */
	uint32_t table_id; /* as in ice_progress, with those rows */
	/* It was ahead of the task's checkpoint, and none of the rows that it
	 * got then has come again yet. */
	bool awaits_repeat;

	/* -- maintenance.c; times are by connector_now_us -- */
	int64_t refreshed_us, written_us;
	int64_t compaction_us; /* a postponed compaction waits until then */
	int64_t expiry_us;     /* after a denied request, the expiry waits until
				  then */
	int64_t purged_sequence; /* the last purge that this session has done */
	bool is_compact_when_busy, is_compact_when_idle;
	bool is_look_due; /* whatever refreshed_us says */
	bool has_expired; /* in its last step, so a compaction comes next */
	bool is_cleaned;  /* of what earlier sessions have left behind */
};

/* One of apply_setup.tables. */
struct ice_route {
	struct ice_target *target;
	struct ice_binding older; /* if it is not the target's newest version */
};

struct apply_handle {
	struct ice_session session;
	struct ice_checkpoint checkpoint;
	const struct connector_table *tables;
	struct ice_route *routes;
	size_t n_routes;
	struct ice_target *targets;
	size_t n_targets;
	bool is_group_open;
	bool is_mid_key_change; /* the last row was the first half of one */

	/* -- maintenance.c -- */
	bool is_converted;
	size_t next_target;
	int64_t next_round_us;
	int64_t large_step_us; /* when the next large compaction may begin */
	int64_t checked_us;    /* when the checkpoint was last read */
};

/* -- apply.c --------------------------------------------------------------- */
int ice_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		   uint64_t *applied_index, struct err *e);
int ice_apply_submit(struct apply_handle *h, const struct apply_group *g,
		     struct apply_rejects *rejects, struct err *e);
int64_t ice_apply_period_us(const struct apply_handle *h);
void ice_apply_interrupt(struct apply_handle *h);
void ice_apply_close(struct apply_handle *h);
void ice_apply_roll_back(struct apply_handle *h);
/* Rewrites the table if its columns need that. Nothing may be staged in it. */
int ice_apply_convert(struct apply_handle *h, struct ice_target *t,
		      struct err *e);

/* -- maintenance.c --------------------------------------------------------- */
int ice_maintenance_step(struct apply_handle *h, struct err *e);
int ice_monitor_checkpoint(struct apply_handle *h, uint64_t *out,
			   struct err *e);
int ice_monitor_look(struct apply_handle *h, size_t table,
		     struct apply_sight *out, struct err *e);
void ice_monitor_expire_cache(struct apply_handle *h);
/* Loads the table's metadata again, before something is staged. */
int ice_target_refresh(struct ice_target *t, struct err *e);
/* Notes that the table has new rows, which may need maintenance. */
void ice_target_note_write(struct ice_target *t);
/* Removes erased rows from all earlier snapshots, if there are any. */
int ice_target_purge(struct ice_target *t, struct err *e);

#endif
