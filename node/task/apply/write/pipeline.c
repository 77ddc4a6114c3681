/* Pipeline: with a backlog, the task reads, plans and sends the next group
 * while the target still writes the previous one
 * (docs/internals/design/write-planner.md).
 *
 *   task    send 1   read 2, send 2 ┄┄┄ confirm 1, read 3, send 3 ┄┄┄ confirm 2
 *   target     write 1 ─────────────── write 2 ───────────────────── write 3
 *
 * Each group is a transaction that moves the checkpoint from where the previous
 * one left it, so none commits after one that failed. A group counts as applied
 * only when it is confirmed. A failed one goes through WRITE again. For the
 * task's thread. */
#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/gather/gather.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "node/task/apply/target/target.h"
#include "node/task/apply/write/internal.h"
#include "proto/definition.pb-c.h"

enum {
	/*
	 * After this time the pipeline drains once, because the task's
	 * checkpoints and its checks of the target need the session.
	 */
	PIPELINE_US = 500 * 1000,
};

static bool may_pipeline(const struct apply *a)
{
	return a->spec->connector->apply.can_pipeline && plain_is_task(a) &&
	       !apply_sync(a)->is_two_way && !a->large.is_on &&
	       !schedule_has_fallback(a) && !a->tables.n_behind &&
	       refill_allows_pipeline(a);
}

static int send_group(struct apply *a, const struct apply_group *group,
		      struct err *e)
{
	breaker_call_begin(a);
	const int rc = target_send(a, group, SUBMIT_PIPELINE, e);

	breaker_call_end(a);
	return rc;
}

int pipeline_begin(struct apply *a, struct err *e)
{
	const struct write_attempt *attempt = &a->write->attempt;

	if (!group_is_full(&a->group) || a->group.n_replayed ||
	    !may_pipeline(a))
		return APPLY_DECLINED;
	a->write->pipeline.until_us = attempt->from_us + PIPELINE_US;
	return send_group(a, &attempt->group, e);
}

/* -- the next group -------------------------------------------------------- */
/* The other phases know only a->group. */
static void swap_groups(struct apply *a)
{
	const struct target_group other = a->write->pipeline.other;

	a->write->pipeline.other = a->group;
	a->group = other;
	a->group.rows_max = a->write->pipeline.other.rows_max;
	a->group.scale = a->write->pipeline.other.scale;
}

/* Returns false if no rows follow, or if they are not plain. */
static bool read_next_group(struct apply *a, uint64_t after)
{
	struct target_group *g = &a->group;
	struct task_entry entry;
	struct err e = {0};
	uint64_t upto = 0;

	group_begin(g, after);
	for (size_t i = 0; i < APPLY_LOOK_ENTRIES && !group_is_full(g); i++) {
		if (gate_next_entry(a, g->at, &entry, &upto, &e) <= 0 ||
		    !entry.is_batch || entry.is_own_gap || entry.outcome.len ||
		    !may_pipeline(a) || !plain_is_entry(a, &entry, SIZE_MAX))
			break;
		if (gather_add_entry(a, &entry, &e) < 0)
			return false;
	}
	return g->n && g->n_complete == g->n && may_pipeline(a) &&
	       refill_has_ordinary_deletes(a) && plain_is_group(a);
}

/*
 * Returns like target_send(). A group that is pending is in pipeline.other.
 */
static int send_next_group(struct apply *a, struct apply_group *out,
			   struct err *e)
{
	const uint64_t after = a->group.complete_index;
	int rc = APPLY_DECLINED;

	if (apply_now(a) >= a->write->pipeline.until_us ||
	    !group_is_full(&a->group))
		return APPLY_DECLINED;
	swap_groups(a);
	if (read_next_group(a, after) && write_prepare_plain(a, out)) {
		out->from_index = after;
		rc = send_group(a, out, e);
	}
	swap_groups(a);
	return rc;
}

/* -- the phase ------------------------------------------------------------- */
static int confirm_group(struct apply *a, struct err *e)
{
	struct apply_rejects rejects = {0};

	breaker_call_begin(a);
	const int rc = a->spec->connector->apply.poll(
		a->handle, CONNECTOR_CALL_MS, NULL, &rejects, e);

	breaker_call_end(a);
	CHECK(rc != APPLY_PENDING && rejects.n == 0);
	return rc;
}

struct write_result pipeline_step(struct apply *a, struct err *e)
{
	struct write_stage *w = a->write;
	struct apply_group next = {0};
	const int sent = send_next_group(a, &next, e);
	const int rc = sent < 0 ? sent : confirm_group(a, e);

	if (rc != APPLY_DONE || sent != APPLY_PENDING)
		w->flight = FLIGHT_NONE;
	if (rc < 0) {
		/* The target may still commit the next group. */
		if (sent != APPLY_DECLINED)
			monitor_sending(a, &next);
		return write_fails();
	}
	if (rc == APPLY_DONE)
		write_end_group(a, w->attempt.group.n, w->attempt.from_us);
	if (w->flight == FLIGHT_PIPELINED) {
		swap_groups(a);
		monitor_sending(a, &next);
		w->attempt = (struct write_attempt){next, apply_now(a)};
	} else {
		group_free(&w->pipeline.other);
		group_init(&w->pipeline.other);
	}
	return write_waits(0);
}
