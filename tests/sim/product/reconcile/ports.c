/* The ports and reports that comparison and repair need from a node, as
 * node/run supplies them in the daemon. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row/skipped.h"
#include "cluster/core/tasks/task_reached.h"
#include "node/task/dlq_retryable.h"
#include "node/task/history/log.h"
#include "node/task/peer_progress.h"
#include "tests/sim/product/migration/client.h"
#include "tests/sim/product/reconcile/session.h"
#include "tests/sim/product/speculation.h"

enum {
	POLL_MS = 100, /* that a capture may wait for its source */
	REPORT_US = 500 * 1000,
};

static const struct tasks *tasks_of(const struct runner *r)
{
	return &r->m->control.tasks;
}

/* -- the state ------------------------------------------------------------- */
static uint64_t port_seen(void *ctx)
{
	const struct runner *r = ctx;

	return ledger_seen(&r->m->kv, r->spec.id);
}

static uint64_t
port_waiting(void *ctx, uint64_t from_id,
	     void (*take)(void *arg, const struct task_waiting *w), void *arg)
{
	const struct runner *r = ctx;
	struct waiting_scan scan = {.spec = &r->spec,
				    .from_id = from_id,
				    .wall_us = world_wall(r->w),
				    .take_waiting = take,
				    .arg = arg};

	waiting_read(&r->m->kv, &scan);
	return scan.from_id;
}

static void
port_stranded(void *ctx, uint64_t from_id,
	      bool (*take)(void *arg, const struct task_stranded *s), void *arg)
{
	const struct runner *r = ctx;
	struct waiting_scan scan = {.spec = &r->spec,
				    .from_id = from_id,
				    .wall_us = world_wall(r->w),
				    .take_stranded = take,
				    .arg = arg};

	waiting_read_stranded(&r->m->kv, &scan);
}

/* -- the log --------------------------------------------------------------- */
static void port_told(void *ctx, uint64_t after, uint64_t upto,
		      void (*take)(void *arg, struct bytes changes), void *arg)
{
	const struct runner *r = ctx;

	while (after >= runner_floor(r) && after < upto) {
		const struct command_view *v = &r->w->log[++after].view;

		if (v->kind == COMMAND_BATCH &&
		    v->batch.task_id == task_connection(r->spec.id))
			take(arg, (struct bytes){v->batch.changes.data,
						 v->batch.changes.len});
	}
}

static int port_batch(void *ctx, uint64_t index,
		      void (*take)(void *arg, const Synod__Command__Batch *b),
		      void *arg)
{
	const struct runner *r = ctx;

	if (index <= runner_floor(r) || index > r->m->applied)
		return ERR_NOTFOUND;
	const struct entry *e = &r->w->log[index];

	if (e->view.kind == COMMAND_BATCH && !e->is_refused)
		take(arg, &e->view.batch);
	return 0;
}

/* -- other tasks ----------------------------------------------------------- */
static connection_set port_heard(void *ctx, uint32_t sync_id)
{
	const struct runner *r = ctx;

	return peers_heard_from(tasks_of(r), catalog_sync(r->catalog, sync_id));
}

static bool port_is_captured(void *ctx)
{
	const struct runner *r = ctx;

	return peers_is_captured(tasks_of(r), task_connection(r->spec.id));
}

static uint64_t port_arrived(void *ctx, uint32_t sync_id)
{
	const struct runner *r = ctx;

	return peers_arrived(tasks_of(r), r->catalog, r->spec.id, sync_id);
}

static uint64_t port_reached(void *ctx, uint32_t task_id)
{
	return task_reached(tasks_of(ctx), task_id);
}

static bool port_is_hindered(void *ctx, uint32_t sync_id)
{
	const struct runner *r = ctx;

	return peers_is_hindered(tasks_of(r), r->catalog, r->spec.id, sync_id);
}

static const struct connector *port_connector(void *ctx, const char *type)
{
	const struct runner *r = ctx;

	return r->w->migration ? connector_in(client_connector_at, type)
			       : session_connector(r->w, type);
}

static void history_bounds(void *ctx, struct history_bounds *out)
{
	const struct runner *r = ctx;

	*out = (struct history_bounds){runner_floor(r) + 1, r->m->applied};
}

static int history_entries(void *ctx, uint64_t from, uint64_t to,
			   struct history_page *page, struct err *e)
{
	const struct runner *r = ctx;
	bool has_room = true;

	if (from <= runner_floor(r))
		return ERR_NOTFOUND;
	CHECK(to <= r->m->applied);
	for (uint64_t i = from; i <= to && has_room; i++) {
		const struct entry *x = &r->w->log[i];
		const struct history_entry entry = {
			.index = i,
			.payload = x->is_refused ? (struct bytes){0}
						 : blob_bytes(x->payload),
			.outcome = blob_bytes(x->outcome)};

		has_room = history_page_add(page, &entry);
	}
	return 0;
}

void ports_equip(struct runner *r, struct task_ports *p)
{
	r->spec.connector = port_connector(r, r->spec.target.connection->type);
	r->spec.is_inline = true;
	r->spec.rules_off = r->w->off.reconcile;
	r->spec.scratch = r->w->scratch;
	r->spec.refounded_index = r->w->origin.index;
	r->history = (struct history_log){
		.ctx = r, .bounds = history_bounds, .read = history_entries};
	p->history = &r->history;
	p->seen = port_seen;
	p->waiting = port_waiting;
	p->stranded = port_stranded;
	p->told = port_told;
	p->batch = port_batch;
	p->heard = port_heard;
	p->is_captured = port_is_captured;
	p->arrived = port_arrived;
	p->reached = port_reached;
	p->is_hindered = port_is_hindered;
	p->connector = port_connector;
	if (r->w->migration)
		p->reshape = revisions_reshape;
}

/* -- reports --------------------------------------------------------------- */
static void propose_body(struct runner *r, const ProtobufCMessage *body)
{
	struct blob *sealed = command_seal_body(body);

	log_propose(r, sealed, UINT64_MAX);
	blob_unref(sealed);
}

static Synod__Command__TaskReport__State reported_state(enum task_state state)
{
	switch (state) {
	case TASK_STARTING:
		return SYNOD__COMMAND__TASK_REPORT__STATE__STARTING;
	case TASK_RUNNING:
		return SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING;
	case TASK_BLOCKED:
		return SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED;
	default:
		return SYNOD__COMMAND__TASK_REPORT__STATE__RETRYING;
	}
}

/* Repeated until the cluster knows. */
static void report_state(struct runner *r, const struct task *known)
{
	Synod__Command__TaskReport body;
	char text[TASK_TEXT_MAX];

	synod__command__task_report__init(&body);
	body.state = reported_state(r->reported);
	body.code = r->problem.code;
	if (r->w->now_us < r->report_us ||
	    (known->state == body.state && known->code == body.code &&
	     strncmp(known->text, r->problem.text, sizeof text - 1) == 0))
		return;
	snprintf(text, sizeof text, "%.*s", TASK_TEXT_MAX - 1, r->problem.text);
	body.task_id = r->spec.id;
	body.epoch = r->spec.epoch;
	body.text = text;
	body.time_us = world_wall(r->w);
	propose_body(r, &body.base);
	r->report_us = r->w->now_us + REPORT_US;
}

static bool is_compared(const struct tasks *tasks)
{
	for (size_t i = 0; i < tasks->n; i++)
		if (task_kind(tasks->list[i].id) == TASK_CAPTURE &&
		    tasks->list[i].code == ERR_GAP &&
		    tasks->list[i].state == reported_state(TASK_RUNNING))
			return true;
	return false;
}

static void report_progress(struct runner *r, const struct task *known)
{
	Synod__Command__Checkpoint body = SYNOD__COMMAND__CHECKPOINT__INIT;

	apply_progress(r->apply, &body.applied, &body.upto);
	if (r->w->now_us < r->hint_us)
		return;
	r->hint_us = r->w->now_us + (int64_t)LIMIT_CHECKPOINT_MS * 1000 / 2;
	const uint64_t barrier =
		ledger_barrier_awaited(&r->m->kv, task_sync(r->spec.id));

	if (body.applied == known->applied &&
	    known->upto >= apply_awaited(r->apply) &&
	    !skipped_is_resending(&r->m->kv, r->spec.id) &&
	    !(known->upto < barrier && barrier <= body.upto) &&
	    !(is_compared(tasks_of(r)) && body.upto > known->upto))
		return;
	body.task_id = r->spec.id;
	body.epoch = r->spec.epoch;
	body.time_us = world_wall(r->w);
	propose_body(r, &body.base);
}

void ports_step(struct runner *r)
{
	struct world *w = r->w;
	const struct task *known = tasks_find(tasks_of(r), r->spec.id);
	int64_t busy_us = rng_range(&w->rng, 200, 3000);

	/* The daemon restarts a task that was fenced and is still its own. */
	if (r->state == TASK_ENDED) {
		r->m->has_news = true;
		runner_stop(r);
		return;
	}
	r->blocked_us = 0;
	int64_t wait_us = r->capture ? capture_step(r->capture, POLL_MS)
				     : apply_step(r->apply, 0);

	speculations_stepped(r, wait_us);
	r->state =
		r->capture ? capture_state(r->capture) : apply_state(r->apply);
	report_state(r, known);
	if (r->apply && r->state == TASK_RUNNING)
		report_progress(r, known);
	if (wait_us > REPORT_US)
		wait_us = REPORT_US;
	if (!w->is_calm && world_chance(w, 0.02))
		busy_us = rng_range(&w->rng, 20000, 400000);
	r->busy_until_us = w->now_us + busy_us;
	r->due_us = w->now_us + r->blocked_us + wait_us;
	if (r->state == TASK_ENDED)
		r->busy_until_us += REPORT_US;
}
