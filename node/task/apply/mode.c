/* The task follows the write gate (cluster/core/delivery/write_gate.h) one mode
 * at a time, however far it lags, and closes the target wherever the mode
 * changes.
 *
 *   live ─all its entries are durable in the target─▶ shadow (dry_run.h)
 *     ▲──────────── all its entries are reported ───────┘ */
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/driver.h"
#include "node/task/apply/dry_run.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"

static void enter_period(struct apply *a, uint64_t index)
{
	gate_enter_period(a, index);
	refill_enter_period(a);
	a->driver->has_period = true;
	a->driver->period_ended_us = 0;
}

/* A checkpoint at the very end of a period does not prove that the period was
 * completed. Only the dry run's position does. */
bool mode_find_period(struct apply *a)
{
	const struct task_spec *spec = a->spec;
	uint64_t next = spec->hint_upto > spec->start_index
				? spec->hint_upto
				: spec->start_index + 1;
	uint64_t position = 0;

	if (a->driver->has_period)
		return true;
	if (gate_period_around(a, next).end != UINT64_MAX) {
		if (!a->driver->period_index)
			a->driver->period_index = apply_decided(a);
		if (dry_run_read_position(a, &position) <
		    a->driver->period_index)
			return false;
	}
	enter_period(a, position >= next ? position + 1 : next);
	return true;
}

/* A table that was refilled in time is swept after its pause. */
bool mode_is_drained(struct apply *a)
{
	if (a->upto < gate_period(a)->end || a->group.n || a->large.is_on ||
	    refill_is_scanning(a))
		return false;
	if (!a->driver->period_ended_us)
		a->driver->period_ended_us = apply_now(a);
	return !refill_has_open_table(a) ||
	       a->caught_up_us - a->driver->period_ended_us >
		       2 * refill_pause_us(a);
}

int64_t mode_leave_period(struct apply *a)
{
	const uint64_t end = gate_period(a)->end;
	struct err e = {0};

	/* The flush comes first, because the task never returns to this
	 * period. */
	if (a->handle && a->spec->connector->apply.durability.flush &&
	    durability_flush(a, &e))
		return apply_fail(a, &e);
	refill_abandon(a);
	(void)apply_reopen(a);
	monitor_reset(a);
	auto_replay_stop(a);
	a->upto = end;
	enter_period(a, end + 1);
	return 0;
}
