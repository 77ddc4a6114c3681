/* The node's side of `synodctl sync wait` (docs/internals/design/wait.md). The
 * client has all the state of a wait, so it can continue with another node. */
#include <stdatomic.h>
#include <stdlib.h>

#include "cluster/core/delivery/sync_hold.h"
#include "connectors/interface/connector.h"
#include "node/admin/admin.h"
#include "node/admin/wait_progress.h"
#include "node/define/define.h"
#include "node/task/history/event.h"
#include "proto/level.h"

#define ACTION(name) SYNOD__ADMIN__WAIT_REQUEST__ACTION__##name
#define STEP(name) SYNOD__COMMAND__SYNC_WAIT__STEP__##name

enum { WAIT_ARENA_BYTES = 2048, EXPIRY_CHECK_US = 1000 * 1000 };

/* One node renews a lease and another one ends it, so both correct their clocks
 * by those of the majority. */
static int64_t lease_now_us(const struct admin *admin)
{
	return clock_wall_us(&admin->ground->clock) -
	       atomic_load(&admin->run->figures.clock_ahead_us);
}

/* -- progress -------------------------------------------------------------- */
/* It runs on a worker, because it reads a record for each table and each dead
 * letter. */
struct wait_job {
	struct job job; /* first */
	struct door_request *request;
	const struct history_log *log;
	struct view *view;
	struct wait_query query;
	struct arena arena;
	Synod__Admin__WaitResponse out;
};

static void read_wait_progress(const struct kv *kv, void *ctx)
{
	struct wait_job *j = ctx;

	wait_progress_read(kv, &j->query, &j->arena, &j->out);
}

static void run_wait_job(struct job *job)
{
	struct wait_job *j = (struct wait_job *)job;

	j->log->state(j->log->ctx, read_wait_progress, j);
}

static void free_wait_job(struct wait_job *j)
{
	arena_free(&j->arena);
	view_unref(j->view);
	free(j);
}

static void answer_wait_job(struct job *job)
{
	struct wait_job *j = (struct wait_job *)job;

	admin_reply(j->request, &j->out.base);
	free_wait_job(j);
}

static void drop_wait_job(struct job *job)
{
	struct wait_job *j = (struct wait_job *)job;

	admin_decline(j->request, ERR_CLOSED, "the node is shutting down",
		      NULL);
	free_wait_job(j);
}

static void count_loaded_rows(struct admin *admin, struct wait_job *j)
{
	struct wait_query *q = &j->query;

	for (connection_set rest = sync_hold_sources(q->catalog, q->sync); rest;
	     rest &= rest - 1) {
		const struct task *task =
			tasks_find(&j->view->tasks,
				   task_capture_id(connection_first(rest)));
		struct runner_figures f;

		if (!task || !figures_of(admin->run, task, &f))
			continue;
		q->n_loaded += f.capture.n_loaded;
		q->n_to_load += f.capture.n_to_load;
	}
}

static void report_wait_progress(struct admin *admin,
				 struct door_request *request,
				 const Synod__Admin__WaitRequest *in,
				 uint32_t sync_id)
{
	struct view *view = decided_view(&admin->ground->machine.decided);
	const Synod__Definition__Sync *sync =
		catalog_sync(view->catalog, sync_id);

	if (!sync) {
		view_unref(view);
		admin_refuse_unknown(request, "sync", in->sync,
				     "synodctl sync list");
		return;
	}
	struct wait_job *j = mem_alloc(sizeof *j);

	*j = (struct wait_job){.job = {.run = run_wait_job,
				       .done = answer_wait_job,
				       .drop = drop_wait_job},
			       .request = request,
			       .log = &admin->run->runner.history,
			       .view = view,
			       .query = {.catalog = view->catalog,
					 .sync = sync,
					 .holder = in->holder,
					 .token = in->token,
					 .index = in->index,
					 .now_us = lease_now_us(admin)}};
	arena_init(&j->arena, WAIT_ARENA_BYTES);
	count_loaded_rows(admin, j);
	worker_give(&admin->ground->definer, &j->job);
}

/* -- the steps that enter the log ------------------------------------------ */
/* Such a target may not have noticed yet that one of its tables is gone. */
static bool has_caching_target(const struct catalog *catalog,
			       const Synod__Definition__Sync *sync)
{
	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const struct connector *k = connectors_find(
			catalog_connection(catalog, sync->connection_ids[i])
				->type);

		if (k && k->apply.monitor.expire_cache)
			return true;
	}
	return false;
}

static void mark_sources(struct admin *admin, struct door_request *request,
			 const Synod__Definition__Sync *sync)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;
	uint32_t ids[CATALOG_CONNECTIONS + 1];

	for (connection_set rest =
		     sync_hold_sources(runner_catalog(admin->run), sync);
	     rest; rest &= rest - 1)
		ids[body.n_asked_ids++] = connection_first(rest);
	body.asked_ids = ids;
	if (has_caching_target(runner_catalog(admin->run), sync))
		body.counted_sync_id = sync->id;
	admin_do(admin, request, &body.base, "", "synodctl status");
}

static void propose_wait_step(struct admin *admin, struct door_request *request,
			      const Synod__Admin__WaitRequest *in,
			      uint32_t sync_id)
{
	Synod__Command__SyncWait body;

	synod__command__sync_wait__init(&body);
	body.step = in->action == ACTION(HOLD)      ? STEP(HOLD)
		    : in->action == ACTION(RENEW)   ? STEP(RENEW)
		    : in->action == ACTION(RELEASE) ? STEP(RELEASE)
						    : STEP(FLUSH);
	body.sync_id = sync_id;
	body.holder = in->holder;
	body.time_us = lease_now_us(admin);
	if (in->action == ACTION(HOLD))
		body.author = admin_author(admin, request);
	admin_do(admin, request, &body.base, "", "synodctl events");
}

static void admin_wait(struct admin *admin, struct door_request *request,
		       const Synod__Admin__Request *asked)
{
	const Synod__Admin__WaitRequest *in = asked->wait;
	const Synod__Definition__Sync *sync =
		admin_find_sync(admin, request, in->sync);

	if (!sync)
		return;
	if (admin->ground->members.level < LEVEL_WAREHOUSE)
		admin_refuse(request, ERR_REFUSED,
			     "sync wait requires all nodes to be upgraded",
			     "synodctl node list");
	else if (in->action > ACTION(RELEASE) ||
		 (in->action >= ACTION(HOLD) && !in->holder))
		admin_refuse(request, ERR_INVALID,
			     "the request has an unknown action, or no holder",
			     NULL);
	else if (in->holder && sync->is_two_way)
		admin_refuse(
			request, ERR_INVALID,
			"a bidirectional sync cannot be held, because applications write to all its sides; "
			"omit --hold",
			NULL);
	else if (in->action == ACTION(PROGRESS))
		report_wait_progress(admin, request, in, sync->id);
	else if (in->action == ACTION(MARK))
		mark_sources(admin, request, sync);
	else
		propose_wait_step(admin, request, in, sync->id);
}

const struct request_type request_wait = {
	.body = SYNOD__ADMIN__REQUEST__BODY_WAIT,
	.handle = admin_wait,
	.rules = {{.when = "HOLD",
		   .role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE,
		   .fields = "sync"},
		  {.role = ROLE_OPERATOR,
		   .audit = AUDIT_NONE,
		   .fields = "sync"}},
};

/* -- leases ---------------------------------------------------------------- */
void wait_turn(struct admin *admin, int64_t now_us)
{
	const struct ground *g = admin->ground;
	const struct view *view = admin->run->runner.view;

	if (!view || !view->tasks.n_sync_holds ||
	    g->view.leader_id != g->config.id || now_us < admin->holds_due_us)
		return;
	admin->holds_due_us = now_us + EXPIRY_CHECK_US;
	for (size_t i = 0; i < view->tasks.n_sync_holds; i++) {
		const struct sync_hold *h = &view->tasks.sync_holds[i];
		Synod__Command__SyncWait body;

		/* A clock that was set back must not prolong a lease. */
		if (llabs(lease_now_us(admin) - h->renewed_us) <
		    (int64_t)SYNC_HOLD_LEASE_MS * 1000)
			continue;
		synod__command__sync_wait__init(&body);
		body.step = STEP(EXPIRE);
		body.sync_id = h->sync_id;
		body.holder = h->holder;
		body.time_us = h->renewed_us;
		(void)runner_tell(admin->run, &body.base);
	}
}
