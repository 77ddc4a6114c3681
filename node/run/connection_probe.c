#include "node/run/connection_probe.h"

#include <stdlib.h>
#include <time.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/digest.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "node/run/running.h"
#include "proto/level.h"

enum {
	/* Between two tries; it doubles after each failure. */
	TRY_US = 2 * 1000 * 1000,
	FAILED_MAX_US = 64 * 1000 * 1000,
	/* A log-in may go well where the work does not, and then each one
	 * brings tasks here that have to leave again: it doubles further,
	 * until nothing was lost for CALM_US. */
	REACHED_MAX_US = 1024 * 1000 * 1000,
	CALM_US = 10 * 60 * 1000 * 1000,
	/* Between the starts of two measurements, of any connections. */
	SCAN_US = 100 * 1000,
	/* A stop waits so long for a try, in steps. */
	CLOSE_US = 1000 * 1000,
	CLOSE_STEP_NS = 10 * 1000 * 1000,
};

struct probe {
	struct job job; /* first */
	struct running *run;
	struct view *view; /* the connection lives in it */
	const struct connector *connector;
	struct connector_target target;
	int code;
	bool is_measurement;
	uint64_t digest; /* of the connection, for a measurement */
	int64_t trip_us;
};

static void probe_run(struct job *job)
{
	struct probe *p = (struct probe *)job;
	char text[CONNECTOR_TEXT_MAX];
	struct err e = {0};

	if (p->is_measurement)
		p->code = p->connector->round_trip(&p->target, &p->trip_us, &e);
	else
		p->code = secrets_test(p->connector, &p->target, text,
				       sizeof text, &e);
	atomic_store(&p->run->prober.is_waiting, false);
}

static void probe_free(struct job *job)
{
	struct probe *p = (struct probe *)job;

	p->run->prober.is_given = false;
	view_unref(p->view);
	free(p);
}

static void probe_done(struct job *job)
{
	struct probe *p = (struct probe *)job;
	const uint32_t id = p->target.connection->id;
	struct probe_pace *pace = &p->run->prober.paces[id];
	const int64_t now_us = ground_now_us(p->run->ground);

	if (now_us > pace->due_us + CALM_US)
		*pace = (struct probe_pace){0};
	if (p->code) {
		pace->due_us = now_us + backoff_delay(TRY_US, FAILED_MAX_US,
						      pace->n_failed++);
	} else {
		pace->due_us = now_us + backoff_delay(TRY_US, REACHED_MAX_US,
						      pace->n_reached++);
		pace->n_failed = 0;
		runner_reached(p->run, id);
	}
	probe_free(job);
}

static void measurement_done(struct job *job)
{
	struct probe *p = (struct probe *)job;
	struct prober *prober = &p->run->prober;
	const uint32_t id = p->target.connection->id;
	struct round_trip_probe *trip = &prober->trips[id];
	const bool has_zone = p->run->fitness.told.zone[0] != '\0';
	const int64_t now_us = ground_now_us(p->run->ground);

	if (p->digest == trip->digest && p->code)
		round_trip_note_failure(trip, p->code, now_us);
	else if (p->digest == trip->digest)
		round_trip_note(trip, p->trip_us, has_zone, now_us);
	prober->trips_us[id] = round_trip_estimate_us(trip);
	probe_free(job);
}

/* A task knocks there in vain, and will be the first to know of an end. */
static bool is_down(const struct tasks *tasks, uint32_t connection_id)
{
	for (size_t i = 0; i < tasks->n; i++) {
		const struct task *t = &tasks->list[i];

		if (task_connection(t->id) == connection_id && t->node_id &&
		    t->state == SYNOD__COMMAND__TASK_REPORT__STATE__RETRYING &&
		    (t->code == ERR_NETWORK || t->code == ERR_TIMEOUT))
			return true;
	}
	return false;
}

static void probe_give(struct running *run,
		       const Synod__Definition__Connection *c,
		       bool is_measurement)
{
	struct probe *p = mem_zero(1, sizeof *p);

	*p = (struct probe){
		.job = {.run = probe_run,
			.done = is_measurement ? measurement_done : probe_done,
			.drop = probe_free},
		.run = run,
		.view = view_ref(run->runner.view),
		.connector = connectors_find(c->type),
		.is_measurement = is_measurement,
		.digest = run->prober.trips[c->id].digest,
		.target = {.connection = c,
			   .cluster = run->runner.cluster,
			   .secrets = &run->runner.secrets_port,
			   .node = &run->runner.node,
			   .base_dir = ground_base_dir(run->ground)}};
	run->prober.is_given = true;
	atomic_store(&run->prober.is_waiting, true);
	worker_give(&run->prober.worker, &p->job);
}

/* Of those that this node does not reach, the one whose try is due longest. */
static const Synod__Definition__Connection *find_due(struct running *run)
{
	const struct view *view = run->runner.view;
	const Synod__Definition__Connection *best = NULL;
	int64_t best_us = ground_now_us(run->ground);

	for (size_t i = 0; i < view->tasks.n_reach; i++) {
		const struct tasks_reach *r = &view->tasks.reach[i];
		const Synod__Definition__Connection *c =
			catalog_connection(view->catalog, r->connection_id);

		if (r->node_id != run->ground->config.id || !c)
			continue;
		CHECK(c->id <= LIMIT_CONNECTIONS);
		const struct connector *kind = connectors_find(c->type);
		const int64_t due_us = run->prober.paces[c->id].due_us;
		/* What this host has under that path is another file. */
		if (due_us > best_us || !kind || kind->traits.is_on_one_host ||
		    is_down(&view->tasks, c->id))
			continue;
		best = c;
		best_us = due_us;
	}
	return best;
}

/* -- round trips ----------------------------------------------------------- */
static uint64_t digest_connection(const Synod__Definition__Connection *c)
{
	uint8_t *buf = mem_alloc(protobuf_c_message_get_packed_size(&c->base));
	const uint64_t digest =
		digest64(buf, protobuf_c_message_pack(&c->base, buf));

	free(buf);
	return digest;
}

/* A connection that was redefined may be somewhere else. */
static void follow_definition(struct running *run)
{
	const struct catalog *catalog = run->runner.view->catalog;
	struct prober *p = &run->prober;

	if (p->revision == catalog_revision(catalog))
		return;
	p->revision = catalog_revision(catalog);
	run->fitness.told.round_trips_us = p->trips_us;
	run->fitness.told.n_round_trips_us = 0;
	for (uint32_t id = 1; id <= LIMIT_CONNECTIONS; id++) {
		const Synod__Definition__Connection *c =
			catalog_connection(catalog, id);
		const uint64_t digest = c ? digest_connection(c) : 0;

		if (p->trips[id].digest != digest)
			p->trips[id] =
				(struct round_trip_probe){.digest = digest};
		p->trips_us[id] = round_trip_estimate_us(&p->trips[id]);
		if (c)
			run->fitness.told.n_round_trips_us = id + 1;
	}
}

/* The connection whose measurement is due longest. It needs a running task, so
 * that a server that is known to be down gets no extra logins. */
static const Synod__Definition__Connection *find_unmeasured(struct running *run)
{
	const struct view *view = run->runner.view;
	const Synod__Definition__Connection *best = NULL;
	int64_t best_us = ground_now_us(run->ground);

	if (best_us < run->prober.scan_us || run->ground->members.n < 2 ||
	    run->ground->members.level < LEVEL_ZONES ||
	    run->ground->phase != NODE_RUNNING)
		return NULL;
	run->prober.scan_us = best_us + SCAN_US;
	for (size_t i = 0; i < view->tasks.n; i++) {
		const struct task *t = &view->tasks.list[i];
		const uint32_t id = task_connection(t->id);
		const Synod__Definition__Connection *c =
			catalog_connection(view->catalog, id);

		if (!c || c->zone[0] ||
		    run->prober.trips[id].due_us >= best_us ||
		    t->state != SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
			continue;
		const struct connector *type = connectors_find(c->type);

		if (!type || !type->round_trip ||
		    !tasks_is_reachable(&view->tasks, run->ground->config.id,
					id))
			continue;
		best = c;
		best_us = run->prober.trips[id].due_us;
	}
	return best;
}

void prober_turn(struct running *run)
{
	if (!run->runner.view)
		return;
	follow_definition(run);
	if (run->prober.is_given || !run->ground->view.leader_id)
		return;
	const Synod__Definition__Connection *c = find_due(run);

	if (c)
		probe_give(run, c, false);
	else if ((c = find_unmeasured(run)))
		probe_give(run, c, true);
}

int prober_open(struct running *run, struct err *e)
{
	return worker_open(&run->prober.worker, "prober", &run->ground->mailbox,
			   e);
}

bool prober_close(struct prober *p)
{
	const int64_t until_us = thread_now_us() + CLOSE_US;

	while (atomic_load(&p->is_waiting)) {
		if (thread_now_us() > until_us)
			return false;
		nanosleep(&(struct timespec){.tv_nsec = CLOSE_STEP_NS}, NULL);
	}
	worker_close(&p->worker);
	return true;
}
