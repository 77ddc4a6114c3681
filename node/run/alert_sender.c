#include "node/run/alert_sender.h"

#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/circuit.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "connectors/http/alert_webhook.h"
#include "node/run/alert_payload.h"
#include "node/run/running.h"

enum {
	/* Requests at once. The first is reserved for webhooks that work, so
	 * that receivers which hang cannot hold them up. */
	LANES = 4,
	RESEND_US = 1000 * 1000 /* the result of a delivery may be lost */
};

static const struct circuit_policy backoff = {
	.retry = {.first_us = 1000 * 1000, .max_us = 30 * 1000 * 1000}};

/* What this leader knows of a queue that is not empty. */
struct queue {
	struct outbox_id id;
	struct circuit circuit;
	uint64_t delivered_index;
	int64_t resend_us;
	bool is_seen; /* by the current look */
};

struct request {
	struct job job; /* first */
	struct running *run;
	struct webhook_lane *lane;
	struct view *view; /* the webhook lives in it */
	const Synod__Definition__Sync *sync;
	struct outbox_id id;
	struct outbox_notice notice;
	struct webhook_outbox known;
	struct connector_target target;
	struct webhook_call *call;
	struct value_buf body;
	int code;
	struct err error;
};

struct webhook_lane {
	struct worker worker;
	struct request *request; /* NULL: it is free */
};

struct notifier {
	struct webhook_lane lanes[LANES];
	struct queue *queues;
	size_t n, cap;
	size_t n_looks; /* rotates which sync comes first */
	/* The state must have this entry before anything is sent in this term:
	 * it may record a delivery of the former leader. */
	uint64_t term, inherited_index;
};

static bool is_same(struct outbox_id a, struct outbox_id b)
{
	return a.sync_id == b.sync_id && a.hook == b.hook;
}

static struct queue *take_queue(struct notifier *n, struct outbox_id id)
{
	for (size_t i = 0; i < n->n; i++)
		if (is_same(n->queues[i].id, id))
			return &n->queues[i];
	n->queues = mem_room(n->queues, n->n, &n->cap, sizeof *n->queues);
	n->queues[n->n] = (struct queue){.id = id};
	return &n->queues[n->n++];
}

static void propose_result(struct running *run, struct outbox_id id,
			   uint64_t index, const char *problem)
{
	Synod__Command__Notified body;

	synod__command__notified__init(&body);
	body.sync_id = id.sync_id;
	body.hook = id.hook;
	body.index = index;
	body.problem = command_text(problem);
	body.time_us = clock_wall_us(&run->ground->clock);
	(void)runner_tell(run, &body.base);
}

/* -- a request ------------------------------------------------------------- */
static void request_run(struct job *job)
{
	struct request *r = (struct request *)job;
	char id[NOTICE_ID_MAX];
	const struct signature_message message = {
		id, connector_wall_us() / 1000000, value_buf_view(&r->body)};

	notice_id(&r->notice, id);
	r->code = webhook_call_send(r->call, &r->target,
				    outbox_webhook(r->sync, r->id.hook),
				    &message, &r->error);
}

static void request_free(struct job *job)
{
	struct request *r = (struct request *)job;

	r->lane->request = NULL;
	webhook_call_free(r->call);
	value_buf_free(&r->body);
	view_unref(r->view);
	free(r);
}

static void report_failure(struct request *r)
{
	char problem[TASK_TEXT_MAX];

	advice_copy(problem, sizeof problem, r->error.text);
	if (!r->known.problem[0])
		log_event(LOG_WARN, "webhook_failed",
			  "sync=%s webhook=%s why=%s next=\"synodctl status  # "
			  "Synod retries until the receiver accepts it\"",
			  r->sync->name, outbox_hook_name(r->id.hook),
			  LOG_Q(problem));
	if (strcmp(problem, r->known.problem) != 0)
		propose_result(r->run, r->id, r->notice.index, problem);
}

static void request_done(struct job *job)
{
	struct request *r = (struct request *)job;
	struct queue *q = take_queue(r->run->notifier, r->id);
	const int64_t now_us = ground_now_us(r->run->ground);

	if (r->code == 0) {
		circuit_succeed(&q->circuit);
		q->delivered_index = r->notice.index;
		q->resend_us = now_us + RESEND_US;
		propose_result(r->run, r->id, r->notice.index, "");
	} else if (r->code != ERR_CLOSED) {
		circuit_fail(&q->circuit, &backoff, now_us);
		report_failure(r);
	}
	request_free(job);
}

/* NULL: the queue has to wait. */
static struct webhook_lane *find_lane(struct running *run,
				      const struct queue *q)
{
	struct webhook_lane *lanes = run->notifier->lanes, *lane = NULL;
	struct err e = {0};

	for (size_t i = LANES; i-- > 0;) {
		if (lanes[i].request && is_same(lanes[i].request->id, q->id))
			return NULL;
		if (!lanes[i].request && (i > 0 || !q->circuit.n_failures))
			lane = &lanes[i];
	}
	if (!lane || lane->worker.is_open ||
	    !worker_open(&lane->worker, "notifier", &run->ground->mailbox, &e))
		return lane;
	worker_close(&lane->worker);
	return NULL;
}

/* `wanted` has the sync, the queue's ID and what the state says of it. */
static void start_request(struct running *run, struct webhook_lane *lane,
			  const struct request *wanted)
{
	struct request *r = mem_alloc(sizeof *r);

	*r = *wanted;
	r->job = (struct job){
		.run = request_run, .done = request_done, .drop = request_free};
	r->run = run;
	r->lane = lane;
	r->view = view_ref(run->runner.view);
	r->target =
		(struct connector_target){.cluster = run->runner.cluster,
					  .secrets = &run->runner.secrets_port,
					  .node = &run->runner.node};
	r->call = webhook_call_new();
	notice_body(&r->notice, run->ground->config.cluster, r->sync->name,
		    &r->body);
	lane->request = r;
	worker_give(&lane->worker, &r->job);
}

/* -- the queues ------------------------------------------------------------ */
static void read_first(const struct kv *kv, void *ctx)
{
	struct request *r = ctx;

	if (outbox_first(kv, r->id, &r->notice))
		outbox_read(kv, r->id, &r->known);
}

static void look_at_queue(struct running *run,
			  const Synod__Definition__Sync *sync,
			  enum outbox_hook hook, int64_t now_us)
{
	struct request wanted = {.sync = sync, .id = {sync->id, hook}};

	state_read(run->ground->state, read_first, &wanted);
	if (!wanted.notice.index)
		return;
	struct queue *q = take_queue(run->notifier, wanted.id);

	q->is_seen = true;
	if (q->delivered_index == wanted.notice.index) {
		if (now_us < q->resend_us)
			return;
		q->resend_us = now_us + RESEND_US;
		propose_result(run, q->id, q->delivered_index, "");
		return;
	}
	struct webhook_lane *lane =
		circuit_wait_us(&q->circuit, &backoff, now_us)
			? NULL
			: find_lane(run, q);

	if (lane)
		start_request(run, lane, &wanted);
}

static void forget_unseen(struct notifier *n)
{
	for (size_t i = n->n; i-- > 0;) {
		if (n->queues[i].is_seen)
			n->queues[i].is_seen = false;
		else
			n->queues[i] = n->queues[--n->n];
	}
}

static void interrupt_all(struct notifier *n)
{
	for (size_t i = 0; n && i < LANES; i++)
		if (n->lanes[i].request)
			webhook_call_interrupt(n->lanes[i].request->call);
}

static bool has_webhook(const Synod__Definition__Definition *all)
{
	for (size_t i = 0; all && i < all->n_syncs; i++)
		for (enum outbox_hook hook = 0; hook < OUTBOX__N; hook++)
			if (outbox_webhook(all->syncs[i], hook))
				return true;
	return false;
}

static bool is_state_current(struct running *run)
{
	const struct replica_view *raft = &run->ground->view;
	struct notifier *n = run->notifier;

	if (n->term != raft->term) {
		n->term = raft->term;
		n->inherited_index = raft->commit_index;
	}
	return decided_saved(&run->ground->machine.decided) >=
	       n->inherited_index;
}

void notifier_turn(struct running *run, int64_t now_us)
{
	/* A leader that was frozen or cut off has no lease. */
	if (run->ground->phase != NODE_RUNNING ||
	    !run->ground->view.is_settled ||
	    now_us >= atomic_load(&run->runner.owned_us)) {
		interrupt_all(run->notifier);
		return;
	}
	const Synod__Definition__Definition *all =
		catalog_definition(runner_catalog(run));

	if (!has_webhook(all))
		return;
	if (!run->notifier)
		run->notifier = mem_zero(1, sizeof *run->notifier);
	if (!is_state_current(run))
		return;
	const size_t first = run->notifier->n_looks++;

	for (size_t i = 0; i < all->n_syncs; i++) {
		const Synod__Definition__Sync *sync =
			all->syncs[(first + i) % all->n_syncs];

		for (enum outbox_hook hook = 0; hook < OUTBOX__N; hook++)
			if (outbox_webhook(sync, hook))
				look_at_queue(run, sync, hook, now_us);
	}
	forget_unseen(run->notifier);
}

void notifier_stop(struct running *run)
{
	interrupt_all(run->notifier);
	for (size_t i = 0; run->notifier && i < LANES; i++)
		worker_close(&run->notifier->lanes[i].worker);
}

void notifier_close(struct running *run)
{
	if (run->notifier)
		free(run->notifier->queues);
	free(run->notifier);
	run->notifier = NULL;
}
