#include "node/task/apply/apply.h"

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/conflict/conflict.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/driver.h"
#include "node/task/apply/dry_run.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/write.h"

struct apply_turn {
	enum apply_phase next; /* APPLY__PHASES ends the step */
	int64_t wait_us;       /* until the next step */
};

static const enum apply_phase phase_of_flight[FLIGHT__N] = {
	[FLIGHT_NONE] = APPLY_ANNOUNCE,
	[FLIGHT_ASYNC] = APPLY_ASYNC,
	[FLIGHT_BARRIER] = APPLY_COMMIT,
	[FLIGHT_SPECULATIVE] = APPLY_COMMIT,
	[FLIGHT_PIPELINED] = APPLY_PIPELINE,
};

static struct apply_turn go_to(enum apply_phase next)
{
	return (struct apply_turn){.next = next};
}

static struct apply_turn end_step(int64_t wait_us)
{
	return (struct apply_turn){.next = APPLY__PHASES, .wait_us = wait_us};
}

/* Does what the write stage asks for, and ends the step. */
static struct apply_turn end_write(struct apply *a, struct write_result r,
				   const struct err *e)
{
	if (r.action == WRITE_FAIL)
		return end_step(r.hint ? apply_fail_with(a, e, r.hint)
				       : apply_fail(a, e));
	return end_step(r.action == WRITE_REOPEN ? apply_reopen(a) : r.wait_us);
}

/* A group that has just been put in flight is continued in the same step. */
static struct apply_turn follow_write(struct apply *a, struct write_result r,
				      const struct err *e)
{
	if (write_in_flight(a) == FLIGHT_NONE)
		return end_write(a, r, e);
	CHECK(r.action == WRITE_WAIT);
	return go_to(phase_of_flight[write_in_flight(a)]);
}

/* If the log no longer has what the target needs, the target is resynchronized.
 * An event target cannot be, because its history is gone. */
static int64_t fail_to_read(struct apply *a, const struct err *e)
{
	static const char hint[] =
		"if the target was emptied or restored, restore its latest data, "
		"or rename the sync and apply the definition with --prune to reload all rows";
	struct err why = {0};

	if (e->code != ERR_NOTFOUND)
		return apply_fail(a, e);
	if (monitor_skip_log(a))
		return 0;
	if (restored_skip_log(a))
		return apply_reopen(a);
	if (!apply_wants_events(a))
		return apply_fail(a, e);
	err_set(&why, ERR_NOTFOUND,
		"%s needs changes that are older than this node's change log retains",
		catalog_name(a->spec->catalog, apply_connection(a), ""));
	return apply_fail_with(a, &why, hint);
}

/* -- the phases ------------------------------------------------------------ */
static struct apply_turn phase_open(struct apply *a)
{
	return end_step(apply_open_stages(a));
}

static struct apply_turn phase_dry_run(struct apply *a)
{
	return end_step(dry_run_step(a));
}

static struct apply_turn phase_announce(struct apply *a)
{
	if (write_take_shrink(a))
		return end_step(apply_reopen(a));
	return announce_step(a) ? go_to(APPLY_CHECK) : end_step(APPLY_WAIT_US);
}

/* This precedes every write, which could destroy the evidence of a restore or
 * the rows that the journal has yet to read. */
static struct apply_turn phase_check(struct apply *a)
{
	struct err e = {0};
	int64_t wait_us = APPLY_WAIT_US;

	overwrite_close_idle_readers(a);
	int rc = overwrite_repeat_echo(a, &e);

	if (rc == 0)
		rc = restored_step(a, &e);
	if (rc == 0)
		rc = echo_await_capture(a, &e);
	if (rc == 0)
		rc = monitor_step(a, &e);
	if (rc == 0)
		rc = write_count_step(a, &e);
	if (rc == 0)
		rc = recorder_step(a, &wait_us, &e);
	if (rc)
		return end_step(rc < 0 ? apply_fail(a, &e) : wait_us);
	return go_to(APPLY_DLQ);
}

static struct apply_turn wait_for_dead_letters(struct apply *a)
{
	struct err e = {0};

	if (dlq_check_capacity(a, "a row has the same key as a dead letter",
			       &e))
		return end_step(apply_fail(a, &e));
	/* A net batch cannot start again as a large transaction. */
	if (net_current_phase(a) == NET_OFF && target_await_dead_letters(a, &e))
		return end_step(apply_fail(a, &e));
	return end_step(APPLY_WAIT_US);
}

/* The checkpoint must not pass a row before the ledger has its dead letter or
 * notice. */
static struct apply_turn phase_dlq(struct apply *a)
{
	if ((dlq_is_pending(a) && !dlq_commit(a)) || !dlq_commit_notices(a))
		return wait_for_dead_letters(a);
	return go_to(a->group.is_prepared && !a->large.is_rolled_back
			     ? APPLY_REPLAY
			     : APPLY_GATHER);
}

/* Retrying a held table reopens the target. That would discard the work on a
 * large transaction, a net batch or a refill, again and again. */
static bool may_retry_holds(const struct apply *a)
{
	return !a->large.is_on && net_current_phase(a) == NET_OFF &&
	       !refill_has_open_table(a) && !refill_is_scanning(a);
}

/* Gives the target one step of its own work. Sets *has_more if it wants another
 * one at once. */
static int maintain_target(struct apply *a, bool *has_more, struct err *e)
{
	const struct apply_maintenance *m =
		&a->spec->connector->apply.maintenance;

	if (!m->step || a->large.has_begun)
		return 0;
	const int rc = m->step(a->handle, e);

	*has_more = rc > 0;
	return rc < 0 ? rc : 0;
}

/* Does the work that is due between two groups. */
static int before_group(struct apply *a, struct err *e)
{
	if (holding_is_retry_due(a) && may_retry_holds(a))
		return holding_retry(a, e);
	int rc = a->large.is_rolled_back ? piece_restart(a, e) : 0;

	/* These query the target, where a large transaction may be open. */
	if (rc == 0 && !a->large.is_on)
		rc = auto_replay_step(a, e);
	if (rc == 0 && !a->large.is_on)
		rc = sequences_step(a, e);
	return rc;
}

/*
 * Has the task read all entries of its live period? This compares positions,
 * because finding nothing to write does not prove it.
 */
static bool is_caught_up(const struct apply *a)
{
	return a->upto >= (a->driver->log_end ? a->driver->log_end
					      : apply_decided(a)) ||
	       a->upto >= gate_period(a)->end;
}

/* Ends a step that has found nothing to write yet. */
static struct apply_turn wait_for_rows(struct apply *a, bool has_more,
				       bool has_advanced)
{
	if (!has_more && mode_is_drained(a))
		return end_step(mode_leave_period(a));
	const int64_t delay_us = gather_delay_us(a);
	const int64_t wait_us = write_count_wait_us(
		a, heartbeat_wait_us(a, (int64_t)TASK_IDLE_MS * 1000));
	struct err e = {0};

	if (gather_is_deferred(a) || is_caught_up(a))
		apply_note_progress(a);
	else if (has_advanced)
		stall_note_work(&a->stall);
	if (has_more || (monitor_is_pending(a) && !a->large.is_on))
		return end_step(0);
	if (delay_us)
		return end_step(delay_us < wait_us ? delay_us : wait_us);
	if (a->group.n || a->large.is_on)
		return end_step(wait_us);
	breaker_idle(a);
	return follow_write(a, speculation_begin(a, wait_us, &e), &e);
}

static struct apply_turn phase_gather(struct apply *a)
{
	struct err e = {0};
	bool has_more = false, has_maintenance = false;

	/* A failed table's changes are skipped, so its hold must be committed
	 * before the log is read. */
	int rc = holding_step(a, refill_floor(a), &e);

	if (rc > 0)
		return end_step(APPLY_WAIT_US);
	if (rc < 0 || before_group(a, &e))
		return end_step(fail_to_read(a, &e));
	if (!echo_can_be_captured(a))
		return end_step(APPLY_WAIT_US);
	if (holding_release(a, &e) || heartbeat_step(a, &e) ||
	    maintain_target(a, &has_maintenance, &e))
		return end_step(apply_fail(a, &e));
	const uint64_t work = gather_work_done(a);

	rc = gather_group(a, &has_more, &e);
	if (rc < 0)
		return end_step(fail_to_read(a, &e));
	if (rc == 0)
		return wait_for_rows(a, has_more || has_maintenance,
				     gather_work_done(a) != work);
	if (holding_check_order(a, NULL, &e))
		return end_step(apply_fail(a, &e));
	a->group.is_prepared = true;
	dlq_check_group(a);
	return go_to(APPLY_DLQ);
}

static struct apply_turn phase_replay(struct apply *a)
{
	struct err e = {0};

	CHECK(a->group.is_prepared);
	if (dlq_expand_replays(a, &e))
		return end_step(fail_to_read(a, &e));
	if (!dlq_commit(a))
		return wait_for_dead_letters(a);
	if (a->group.span_source && !a->group.is_excluded[0])
		return go_to(APPLY_SPAN);
	span_before_write(a);
	return go_to(APPLY_WRITE);
}

static struct apply_turn phase_span(struct apply *a)
{
	struct err e = {0};

	return end_write(a, write_copy_span(a, &e), &e);
}

static struct apply_turn phase_write(struct apply *a)
{
	struct err e = {0};

	return follow_write(a, write_send_group(a, &e), &e);
}

static struct apply_turn phase_in_flight(struct apply *a)
{
	struct err e = {0};

	return end_write(a, write_continue(a, &e), &e);
}

/* -- a step ---------------------------------------------------------------- */
/* clang-format off */
static const struct {
	struct apply_turn (*run)(struct apply *a);
	/* `sync show` prints these, and programs depend on the name. */
	const char *name, *doing;
	unsigned next; /* the phases that may follow in the same step */
	/* Automatic replays start in GATHER. While this phase keeps the task
	 * from getting there, one that is due must not shorten the wait. */
	bool blocks_gather;
} phases[APPLY__PHASES] = {
	[APPLY_OPEN] = {phase_open, "open",
		"it is connecting to the target and reading the checkpoint",
		.blocks_gather = true},
	[APPLY_ANNOUNCE] = {phase_announce, "announce",
		"it is waiting for its start to be recorded in the change log",
		.next = 1U << APPLY_CHECK, .blocks_gather = true},
	[APPLY_CHECK] = {phase_check, "check",
		"it is checking whether the target was restored or replaced, "
		"or journaling the rows that it will replace",
		.next = 1U << APPLY_DLQ, .blocks_gather = true},
	[APPLY_DLQ] = {phase_dlq, "park",
		"it is waiting for its dead letters to be committed "
		"to the change log",
		.next = 1U << APPLY_GATHER | 1U << APPLY_REPLAY},
	[APPLY_GATHER] = {phase_gather, "gather",
		"it is reading the change log or waiting for a capture task",
		.next = 1U << APPLY_DLQ | 1U << APPLY_COMMIT},
	[APPLY_REPLAY] = {phase_replay, "replay",
		"it is loading dead letters for replay",
		.next = 1U << APPLY_SPAN | 1U << APPLY_WRITE},
	[APPLY_SPAN] = {phase_span, "span",
		"it is copying initial-load rows from the source",
		.next = 0},
	[APPLY_WRITE] = {phase_write, "write",
		"it is writing rows to the target",
		.next = 1U << APPLY_ASYNC | 1U << APPLY_COMMIT |
			1U << APPLY_PIPELINE},
	[APPLY_ASYNC] = {phase_in_flight, "await",
		"it is waiting for the connection's capture task "
		"to write the rows",
		.blocks_gather = true},
	[APPLY_COMMIT] = {phase_in_flight, "latch",
		"it is waiting for the change log or the target's capture task "
		"before it commits",
		.blocks_gather = true},
	[APPLY_PIPELINE] = {phase_in_flight, "write",
		"it is writing rows to the target",
		.blocks_gather = true},
	[APPLY_DRY_RUN] = {phase_dry_run, "dry_run",
		"it is checking rows in shadow mode, "
		"or waiting for its counts to be committed to the change log",
		.next = 0},
};
/* clang-format on */

static struct apply_turn run_phase(struct apply *a, enum apply_phase phase)
{
	atomic_store(&a->driver->phase, phase);
	return phases[phase].run(a);
}

static int64_t run_from(struct apply *a, enum apply_phase phase)
{
	struct apply_turn turn = run_phase(a, phase);

	while (turn.next != APPLY__PHASES) {
		CHECK(phases[phase].next & 1U << turn.next);
		phase = turn.next;
		turn = run_phase(a, phase);
	}
	return phases[phase].blocks_gather
		       ? turn.wait_us
		       : auto_replay_wait_us(a, turn.wait_us);
}

static int64_t step_by_state(struct apply *a)
{
	const enum task_state state = a->driver->state;

	if (state == TASK_ENDED)
		return (int64_t)TASK_IDLE_MS * 1000;
	stall_start(&a->stall, apply_now(a));
	const int64_t rest_us = breaker_rest_us(a);

	if (rest_us)
		return rest_us;
	if (state == TASK_RUNNING && a->dry_run)
		return run_from(a, APPLY_DRY_RUN);
	if (state == TASK_RUNNING)
		return run_from(a, phase_of_flight[write_in_flight(a)]);
	const int64_t wait_us =
		state == TASK_STARTING ? 0 : breaker_retry_us(a);

	return wait_us ? wait_us : run_from(a, APPLY_OPEN);
}

static void assert_stages(const struct apply *a)
{
	read_stage_assert(a);
	gather_stage_assert(a);
	refill_stage_assert(a);
	dlq_stage_assert(a);
	write_stage_assert(a);
}

int64_t apply_step(struct apply *a, int wait_ms)
{
	int64_t wait_us = step_by_state(a);

	if (a->driver->state == TASK_RUNNING && !a->dry_run)
		assert_stages(a);
	/* A dry run before the cut-over says nothing about writes. */
	if (a->driver->state != TASK_ENDED && !gate_is_shadow(a))
		wait_us = breaker_step(a, wait_us);
	return span_step(a, parallel_load_step(a, wait_us));
}

/* -- between steps --------------------------------------------------------- */
void apply_fate(struct apply *a, const struct task_fate *fate)
{
	proposal_fate(&a->announcement, fate);
	read_stage_fate(a, fate);
	dlq_stage_fate(a, fate);
	dry_run_fate(a, fate);
	recorder_fate(a, fate);
}

void apply_note_log_end(struct apply *a, uint64_t index)
{
	a->driver->log_end = index;
}

enum task_state apply_state(const struct apply *a)
{
	return a->driver->state;
}

bool apply_is_speculating(const struct apply *a)
{
	return write_in_flight(a) == FLIGHT_SPECULATIVE;
}

bool apply_is_pipelining(const struct apply *a)
{
	return write_in_flight(a) == FLIGHT_PIPELINED;
}

bool apply_settle(struct apply *a)
{
	const enum write_flight flight = write_in_flight(a);
	const bool is_in_transaction =
		a->large.has_begun ||
		(flight != FLIGHT_NONE && flight != FLIGHT_ASYNC);
	struct err e = {0};

	if (monitor_is_pending(a))
		return false;
	if (!a->spec->connector->apply.durability.flush ||
	    a->settled == a->applied)
		return true;
	/* A flush would end the open transaction. */
	if (!a->handle || is_in_transaction || durability_flush(a, &e))
		return false;
	a->settled = a->applied;
	return true;
}

void apply_progress(const struct apply *a, uint64_t *applied, uint64_t *upto)
{
	refill_progress(a, applied, upto);
}

void apply_safe(const struct apply *a, uint64_t *applied, uint64_t *upto)
{
	durability_position(a, applied, upto);
}

/* The cluster waits to learn that the last step of a hold was passed: only then
 * is the hold over, or may a dropped table leave its sync. An idle task would
 * not report that otherwise. */
uint64_t apply_awaited(const struct apply *a)
{
	uint64_t applied, upto;

	apply_progress(a, &applied, &upto);
	const uint64_t step = holding_last_step(a, upto);

	return step > a->span_index ? step : a->span_index;
}

/* -- for any thread -------------------------------------------------------- */
void apply_wake(struct apply *a)
{
	target_interrupt(a);
	parallel_load_interrupt(a);
}

bool apply_is_awaiting(struct apply *a)
{
	return atomic_load(&a->driver->phase) == APPLY_ASYNC;
}

bool apply_is_stuck(struct apply *a, struct task_stuck *out)
{
	int64_t since_us = atomic_load(&a->stall.since_us);
	int64_t for_us = apply_now(a) - since_us;
	enum apply_phase phase = atomic_load(&a->driver->phase);

	if (!since_us || for_us < (int64_t)LIMIT_STUCK_MS * 1000)
		return false;
	*out = (struct task_stuck){phases[phase].name, phases[phase].doing,
				   (uint64_t)for_us};
	return true;
}

bool apply_is_overdue(struct apply *a, const struct task_breaker *known,
		      Synod__Command__Circuit *out)
{
	return breaker_is_overdue(a, known, out);
}
