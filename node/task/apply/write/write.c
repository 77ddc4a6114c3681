#include "node/task/apply/write/write.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/conflict/conflict.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"
#include "node/task/uncast.h"

static const char stop_hint[] =
	"change the quality rule of the sync or set on_fail: dlq, "
	"then run synodctl config apply; replication resumes automatically";

void write_stage_new(struct apply *a)
{
	a->write = mem_zero(1, sizeof *a->write);
	group_init(&a->write->pipeline.other);
	parallel_load_init(&a->write->load);
}

void write_stage_close(struct apply *a)
{
	a->write->flight = FLIGHT_NONE;
	/* The next session's status replaces both of these reports. */
	a->write->obstacle = (struct err){0};
	a->write->spans.refused = 0;
	keyless_cascade_clear(&a->write->cascades);
}

void write_stage_free(struct apply *a)
{
	group_free(&a->write->pipeline.other);
	parallel_load_free(&a->write->load);
	keyless_cascade_clear(&a->write->cascades);
	free(a->write);
}

void write_stage_assert(const struct apply *a)
{
	const enum write_flight flight = a->write->flight;

	CHECK(flight == FLIGHT_NONE || a->handle);
	CHECK(flight == FLIGHT_NONE || !dlq_is_pending(a));
	CHECK(flight != FLIGHT_SPECULATIVE || !a->large.is_on);
	CHECK(flight != FLIGHT_PIPELINED || !a->large.is_on);
}

enum write_flight write_in_flight(const struct apply *a)
{
	return a->write->flight;
}

bool write_take_shrink(struct apply *a)
{
	if (!a->write->large_us || a->group.n || a->large.is_on ||
	    refill_floor(a) ||
	    apply_now(a) - a->write->large_us <= (int64_t)TASK_LARGE_MS * 1000)
		return false;
	a->write->large_us = 0;
	return true;
}

/* -- one attempt ----------------------------------------------------------- */
/* Copies the rows to apply.sent. The steps that follow change only that copy,
 * so the group remains intact for dead letters and for another attempt. */
static void fill_sent(struct apply *a, struct apply_group *out)
{
	struct target_group *g = &a->group;

	apply_reserve_sent(a, g->n_complete);
	*out = (struct apply_group){
		.rows = a->sent,
		.from_index = a->applied,
		.to_index = g->complete_index,
		.has_begun = a->large.has_begun,
		.goes_on = piece_has_next(a) && !deletes_are_separate(a),
		.may_undo_call = large_may_keep_pieces(a),
		.is_checked = a->large.is_checked,
		.mark = echo_mark(a),
		.writes_over = g->writes_over || a->large.is_on,
		.mode = commit_barrier_is_needed(a) ? SUBMIT_PREPARE
						    : SUBMIT_COMMIT,
		.is_refilled = refill_has_rewrites(a) ? refill_rewrites : NULL,
		.refill_ctx = a,
	};
	g->n_replayed = 0;
	for (size_t i = 0; i < g->n_complete; i++) {
		if (g->is_excluded[i] || refill_defers(a, &g->rows[i]))
			continue;
		g->n_replayed += g->rows[i].is_replay;
		a->sent_row[out->n] = i;
		a->sent[out->n++] = g->rows[i];
	}
	if (apply_wants_events(a))
		ddl_fill(a, out);
	omit_expect(a, a->sent, out->n);
	/* These write rows in another place than that of their log entry. */
	if (a->large.is_on || refill_has_open_table(a) || a->translate)
		for (size_t i = 0; i < out->n; i++)
			a->sent[i].is_end = false;
}

bool write_prepare_plain(struct apply *a, struct apply_group *out)
{
	struct apply_rejects rejects = {0};
	struct err e = {0};

	fill_sent(a, out);
	out->n = keyless_net(a, keyless_cascade_reorder(a, out->n));
	const int rc = transform_rows(a, out->n, &rejects, &e);

	apply_rejects_clear(&rejects);
	out->n = key_changes_join(a, out->n);
	return rc == 0;
}

/* A target without a checkpoint cannot reject a former owner. A node that was
 * frozen must therefore find out whether it still owns the task. */
static bool may_write(const struct apply *a)
{
	return a->spec->connector->traits.stores_checkpoint ||
	       !a->ports->has_lease || a->ports->has_lease(a->ports->ctx);
}

/* Ends an attempt that a quality rule has stopped. */
static struct write_result stop_for_rule(struct apply_rejects *rejects)
{
	apply_rejects_clear(rejects);
	return (struct write_result){.action = WRITE_FAIL, .hint = stop_hint};
}

static void raise_cast_notices(struct apply *a, const struct apply_group *g)
{
	const Synod__Definition__Sync *sync = apply_sync(a);

	if (!sync || sync->mirrored_id != apply_connection(a))
		return;
	for (size_t i = 0; i < g->n; i++) {
		const char *column =
			uncast_find_inherited(a->spec, &g->rows[i]);

		if (column)
			notice_raise(a, g->rows[i].table->table->id,
				     UNCAST_NOTICE, column);
	}
}

static struct write_result send_attempt(struct apply *a, struct err *e)
{
	struct write_stage *w = a->write;
	const struct apply_group *group = &w->attempt.group;
	struct apply_rejects rejects = {0};

	/* The journal must have the rows before they are replaced. */
	int rc = recorder_check(a, group->n, e);

	if (rc)
		return rc < 0 ? write_fails() : write_waits(0);
	for (size_t i = 0; apply_uses_adapter(a) && i < group->n; i++)
		a->sent[i].wants_replaced |=
			overwrite_may_replace_unread(a, &a->sent[i]);
	raise_cast_notices(a, group);
	if (!notice_commit(a))
		return write_waits(APPLY_WAIT_US);
	/* A write can commit and still fail, so the monitor hears of it
	 * first. */
	monitor_sending(a, group);
	rc = pipeline_begin(a, e);
	if (rc == APPLY_PENDING) {
		w->flight = FLIGHT_PIPELINED;
		return write_waits(0);
	}
	if (rc == APPLY_DECLINED)
		rc = parallel_load_write(a, group, &rejects, e);
	if (rc == APPLY_DECLINED)
		rc = target_write(a, group, &rejects, e);
	if (rc == APPLY_PENDING) {
		CHECK(a->spec->connector->apply.poll);
		w->flight = FLIGHT_ASYNC;
		return write_waits(0);
	}
	if (rc == APPLY_DONE && group->mode == SUBMIT_PREPARE) {
		commit_barrier_begin(a, w->attempt.from_us);
		w->flight = FLIGHT_BARRIER;
		return write_waits(0);
	}
	return write_take_answer(a, rc, &rejects, e);
}

/* Rules see the values of the log, so they run before the expressions. A row
 * that fails either is handled as if the target had rejected it. */
static struct write_result transform_and_send(struct apply *a, struct err *e)
{
	struct apply_group *group = &a->write->attempt.group;
	struct apply_rejects rejects = {0};

	if (!apply_wants_events(a))
		group->n = keyless_net(a, keyless_cascade_reorder(a, group->n));
	int rc = large_reject_rows(a, group->n, &rejects);

	if (rc == 0)
		rc = transform_check_rules(a, group->n, &rejects, e);
	if (rc && write_abandon_net_batch(a, &rejects, e)) {
		apply_rejects_clear(&rejects);
		return write_reopens();
	}
	if (rc && rejects.n == 0)
		return stop_for_rule(&rejects);
	if (transform_has_rules(a))
		flags_mask(a, group->n);
	if (rc == 0)
		rc = transform_rows(a, group->n, &rejects, e);
	a->converted_us += apply_now(a) - a->write->attempt.from_us;

	/* Joining removes rows, which would invalidate the places of
	 * rejects. */
	if (apply_wants_events(a))
		key_events_link(a, group->n);
	else if (rc == 0)
		group->n = key_changes_join(a, group->n);
	absent_avoid(a, group->n);
	refill_skip_unchanged(a, group->n);
	if (rc) {
		/* The target has not seen this piece. */
		rejects.is_still_open = group->may_undo_call;
		return write_take_answer(a, rc, &rejects, e);
	}
	apply_rejects_clear(&rejects);
	return send_attempt(a, e);
}

struct write_result write_send_group(struct apply *a, struct err *e)
{
	struct write_attempt *attempt = &a->write->attempt;

	CHECK(a->write->flight == FLIGHT_NONE);
	CHECK(!dlq_is_pending(a));
	attempt->from_us = apply_now(a);
	if (!may_write(a) || overwrite_awaits_echo(a))
		return write_waits(APPLY_WAIT_US);
	if (!a->large.is_on)
		a->converted_us = 0; /* A failed attempt does not count. */
	dlq_clear(a);
	const int rc = overwrite_step(a, e);

	if (rc < 0)
		return write_fails();
	if (rc > 0)
		return write_waits(dlq_has_proposals(a) ? APPLY_WAIT_US : 0);
	conflict_omit_known(a);
	guard_expect(a);
	fill_sent(a, &attempt->group);
	if (!flags_filter(a, &attempt->group.n, monitor_resynchronize) ||
	    !keyless_cascade_check(a, attempt->group.n))
		return write_waits(0);
	return transform_and_send(a, e);
}

/* -- a group in flight ----------------------------------------------------- */
static struct write_result continue_commit(struct apply *a, struct err *e)
{
	struct write_stage *w = a->write;
	int64_t wait_us = 0;
	const int rc = w->flight == FLIGHT_SPECULATIVE
			       ? speculation_step(a, &wait_us, e)
			       : commit_barrier_step(a, &wait_us, e);

	if (rc < 0)
		return write_fails();
	if (wait_us == 0)
		w->flight = FLIGHT_NONE;
	if (rc > 0)
		write_end_group(a, w->attempt.group.n, w->attempt.from_us);
	return write_waits(wait_us);
}

struct write_result write_continue(struct apply *a, struct err *e)
{
	CHECK(a->write->flight != FLIGHT_NONE);
	if (a->write->flight == FLIGHT_ASYNC)
		return async_step(a, e);
	if (a->write->flight == FLIGHT_PIPELINED)
		return pipeline_step(a, e);
	return continue_commit(a, e);
}
