/* Creates, opens, closes and frees the stages of an apply task. */
#include <stdlib.h>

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

struct apply *apply_new(const struct task_spec *spec,
			const struct task_ports *ports)
{
	struct apply *a = mem_zero(1, sizeof *a);

	CHECK(task_kind(spec->id) == TASK_APPLY);
	a->spec = spec;
	a->ports = ports;
	a->applied = spec->hint_applied;
	a->upto = spec->hint_upto;
	group_init(&a->group);
	if (spec->stuck_us)
		stall_note_failure(&a->stall,
				   apply_now(a) - (int64_t)spec->stuck_us);
	/* A target without transactions gains nothing by waiting for the end of
	 * one, and a second pass would write its rows twice. */
	if (apply_uses_adapter(a) ||
	    (apply_wants_events(a) &&
	     !spec->connector->traits.has_transactions))
		a->cut_upto = UINT64_MAX;

	a->driver = mem_zero(1, sizeof *a->driver);
	target_stage_new(a);
	read_stage_new(a);
	check_stage_new(a);
	dlq_stage_new(a);
	refill_stage_new(a);
	gather_stage_new(a);
	conflict_stage_new(a);
	write_stage_new(a);
	return a;
}

/* Accepts stages that are closed or only partly open. */
static void close_stages(struct apply *a)
{
	struct apply_handle *h = target_detach(a);

	/* Readers may use the session, so they are closed first. */
	recorder_close(a);
	conflict_stage_close(a);
	parallel_load_end(a);
	target_stage_close(a, h);
	refill_stage_close(a);
	read_stage_close(a);
	gather_stage_close(a);
	write_stage_close(a);
	dlq_clear(a);
	dry_run_close(a);
	a->announcement = (struct apply_proposal){0};
}

void apply_free(struct apply *a)
{
	if (!a)
		return;
	close_stages(a);
	recorder_free(a);
	write_stage_free(a);
	conflict_stage_free(a);
	gather_stage_free(a);
	refill_stage_free(a);
	dlq_stage_free(a);
	check_stage_free(a);
	read_stage_free(a);
	target_stage_free(a);
	free(a->driver);

	group_free(&a->group);
	task_tables_free(&a->tables);
	free(a->sent);
	free(a->sent_row);
	free(a);
}

/* -- failing --------------------------------------------------------------- */
int64_t apply_reopen(struct apply *a)
{
	close_stages(a);
	a->driver->state = TASK_STARTING;
	return 0;
}

int64_t apply_fail_with(struct apply *a, const struct err *e, const char *hint)
{
	const bool is_of_group = a->handle && a->group.n_complete;

	/* These examine the session, so they run before it is closed. */
	target_note_failure(a, e);
	if (e->code == ERR_CLOSED || pause_shorten_group(a, e) ||
	    holding_take_error(a, e))
		return apply_reopen(a);
	stall_note_failure(&a->stall, apply_now(a));
	close_stages(a);

	const int code = pause_propose(a, e) ? ERR_BUSY : e->code;
	const enum task_state state = breaker_failed(a, code, e->text);

	a->driver->state = state;
	if (state == TASK_BLOCKED && is_of_group)
		target_keep_failure(a, e->code);
	task_count(a->ports, TASK_COUNT_RETRY, 1);
	a->ports->report(a->ports->ctx, state, e, hint);
	return state == TASK_ENDED ? (int64_t)TASK_IDLE_MS * 1000
				   : breaker_retry_us(a);
}

int64_t apply_fail(struct apply *a, const struct err *e)
{
	return apply_fail_with(a, e, target_hint(e));
}

/* -- opening --------------------------------------------------------------- */
/* A write that failed may have committed a part of its group, or all of it. */
static void count_committed(const struct apply *a, uint64_t applied)
{
	const struct target_group *g = &a->group;
	uint64_t n = 0;

	if (apply_uses_adapter(a))
		return;
	for (size_t i = 0; i < g->n_complete; i++)
		n += !g->is_excluded[i] && g->rows[i].index > a->applied &&
		     g->rows[i].index <= applied;
	if (n)
		task_count(a->ports, TASK_COUNT_APPLIED, n);
}

/* Resumes after the target's checkpoint. If that has not moved, the entries
 * that are known not to concern the target are not read again. */
static void begin_at(struct apply *a, uint64_t applied)
{
	uint64_t upto = durability_open(a, applied);

	if (upto < a->spec->start_index)
		upto = a->spec->start_index;
	if (upto < gate_period(a)->from)
		upto = gate_period(a)->from;
	if (a->applied == applied && a->upto > upto)
		upto = a->upto;
	count_committed(a, applied);
	a->applied = applied;
	a->upto = upto;
	large_clear(a);
}

static int64_t open_stages(struct apply *a)
{
	struct apply_setup setup = restored_setup(a);
	struct err e = {0};
	uint64_t applied = 0;

	setup.find_cut_overs = flags_find_cut_overs;
	if (holding_check_withheld(a, &e) || holding_check_assumed(a, &e) ||
	    target_prepare(a, &setup, &e))
		return apply_fail(a, &e);
	echo_expect_capture(a);
	if (target_stage_open(a, &setup, &applied, &e) ||
	    echo_open(a, applied, &e))
		return apply_fail(a, &e);
	if (apply_uses_adapter(a))
		applied = durability_open_adapter(a, applied);
	/* The check needs the old position, and the other stages the new
	 * one. */
	if (!check_stage_open(a, applied))
		begin_at(a, applied);
	read_stage_open(a);
	refill_stage_open(a);
	recorder_open(a);
	gather_stage_open(a);
	dlq_stage_open(a);
	a->driver->state = TASK_RUNNING;
	target_report_open(a);
	return 0;
}

static int64_t open_dry_run(struct apply *a)
{
	struct err e = {0};

	if (target_compile(a, &e) || dry_run_open(a, &e))
		return apply_fail(a, &e);
	a->driver->state = TASK_RUNNING;
	task_report(a->ports, NULL, NULL);
	return 0;
}

int64_t apply_open_stages(struct apply *a)
{
	CHECK(a->driver->state != TASK_RUNNING);
	if (!mode_find_period(a))
		return APPLY_WAIT_US;
	task_tables_read(&a->tables, a->spec, a->ports);
	return gate_is_shadow(a) ? open_dry_run(a) : open_stages(a);
}
