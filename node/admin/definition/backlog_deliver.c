#include <poll.h>

#include "base/thread.h"
#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/definition/backlog_inner.h"
#include "node/define/common/plan_line.h"

enum {
	/* If all apply tasks go on, only the captures are waited for. */
	CAPTURE_S = 5,
	/* Before a reversal, the old source must have no writes for so long. */
	QUIET_MS = 1000,
	LOOK_MS = 50
};

static void read_progress(const struct kv *kv, void *ctx)
{
	struct backlog *b = ctx;

	for (connection_set rest = b->unpassed; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (b->token && ledger_barrier_of(kv, id).passed >= b->token)
			b->unpassed &= ~catalog_bit(id);
	}
	for (struct backlog_route *r = b->routes; r < b->routes + b->n; r++)
		r->is_incomplete =
			r->is_reversed &&
			resync_replica_requested(
				kv, (struct resync_replica){r->table->table->id,
							    r->target_id, 0});
}

static uint64_t capture_position(void *ctx, uint32_t task_id,
				 struct value_buf *out)
{
	const struct history_log *log = ((struct backlog *)ctx)->log;

	return log->position(log->ctx, task_connection(task_id), out);
}

static const struct connector *backlog_connector(void *ctx, const char *type)
{
	return connectors_find(type);
}

static bool is_loading(struct backlog *b, const struct backlog_route *r)
{
	const struct task_spec spec = {.catalog = b->base->catalog};
	const struct task_ports ports = {.ctx = b,
					 .position = capture_position,
					 .connector = backlog_connector};

	for (connection_set rest = r->sources; rest; rest &= rest - 1)
		if (task_has_to_load(
			    &spec, &ports, r->table->table->id,
			    catalog_side(r->table, connection_first(rest))))
			return !catalog_is_load_off(r->table->sync);
	return false;
}

void backlog_propose_barrier(struct backlog *b, struct submission submission)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;
	uint32_t ids[CATALOG_CONNECTIONS + 1];

	for (connection_set rest = b->sources; rest; rest &= rest - 1)
		ids[body.n_asked_ids++] = connection_first(rest);
	body.asked_ids = ids;
	const int rc = b->has_barriers ? admin_propose(b->admin, &body.base,
						       submission, NULL)
				       : ERR_REFUSED;

	if (rc)
		submission.done(submission.room, submission.ctx, rc, 0);
}

static bool awaits_captures(struct backlog *b)
{
	bool awaits = false;

	b->log->state(b->log->ctx, read_progress, b);
	for (struct backlog_route *r = b->routes; r < b->routes + b->n; r++) {
		r->is_incomplete |= r->is_reversed && is_loading(b, r);
		if (!backlog_capture_obstacle(b, r))
			awaits |= (b->token && (b->unpassed & r->sources)) ||
				  (r->is_incomplete &&
				   !backlog_apply_obstacle(b, r));
	}
	return awaits || (b->token && (b->unpassed & b->going_live));
}

static bool awaits_targets(struct backlog *b)
{
	backlog_count_changes(b);
	for (const struct backlog_route *r = b->routes; r < b->routes + b->n;
	     r++)
		if (backlog_has_changes(b, r) && !backlog_apply_obstacle(b, r))
			return !b->delivered;
	return false;
}

static void wait_while(struct backlog *b, bool (*awaits)(struct backlog *b),
		       int64_t until_us)
{
	backlog_refresh_view(b);
	while (awaits(b) && thread_now_us() < until_us &&
	       !worker_is_closing(&b->admin->ground->definer)) {
		poll(NULL, 0, LOOK_MS);
		backlog_refresh_view(b);
	}
}

static bool is_reversal_delivered(const struct backlog *b)
{
	for (const struct backlog_route *r = b->routes; r < b->routes + b->n;
	     r++)
		if (r->is_reversed &&
		    (backlog_has_changes(b, r) || r->is_incomplete ||
		     (b->unpassed & r->sources)))
			return false;
	return b->has_reversal;
}

static void refuse_lagging_sides(struct backlog *b)
{
	for (connection_set rest = b->unpassed & b->going_live; rest;
	     rest &= rest - 1)
		line_add(
			b->plan, LINE_FAILED,
			of_connection(catalog_name(b->base->catalog,
						   connection_first(rest), "")),
			"its capture has not caught up, "
			"so going live would repeat changes that the old job has copied; "
			"see synodctl status, and apply again");
}

bool backlog_deliver(struct backlog *b, uint64_t token)
{
	const int64_t until_us =
		thread_now_us() + (int64_t)(b->needs_targets || b->going_live
						    ? DELIVERY_S
						    : CAPTURE_S) *
					  1000000;

	b->token = token;
	b->unpassed = b->has_barriers ? b->sources : 0;
	wait_while(b, awaits_captures, until_us);
	backlog_set_goal(b);
	wait_while(b, awaits_targets, until_us);
	if (!b->delivered && is_reversal_delivered(b)) {
		b->delivered = b->goal;
		poll(NULL, 0, QUIET_MS);
		return false;
	}
	refuse_lagging_sides(b);
	backlog_report_routes(b, true);
	return true;
}
