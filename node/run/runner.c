#include "node/run/runner.h"

#include <limits.h>
#include <malloc.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/dynlib.h"
#include "base/log.h"
#include "base/rng.h"
#include "cluster/core/control/command.h"
#include "connectors/common/session/option.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/run/external_secrets.h"
#include "node/run/runner_cleanup.h"
#include "node/run/runner_task.h"
#include "node/script/script_expression.h"
#include "node/task/translate/translate.h"

enum {
	LOOK_US = 1000 * 1000,
	/* While a task is on its way out: told again, looked after. */
	HURRY_US = 100 * 1000,
	/* Behind the last task that began or said something; by then it rests.
	 */
	CALM_US = 2500 * 1000
};

/* Tasks and probes start in any order, so this precedes them all. */
static void register_libraries(const struct running *run)
{
	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++) {
		const Synod__Definition__Connection *c =
			catalog_connection(run->runner.view->catalog, id);
		const struct connector *k = c ? connectors_find(c->type) : NULL;

		if (!k || !k->options)
			continue;
		const struct connector_target target = {
			.connection = c,
			.base_dir = ground_base_dir(run->ground)};
		const struct option_source o = {&target, k->options};
		char path[PATH_MAX];

		if (option_path(path, sizeof path, &o, "library", NULL) == 0 &&
		    path[0])
			dynlib_prefer(path);
	}
}

int runner_open(struct running *run, struct err *e)
{
	struct runner *r = &run->runner;

	*r = (struct runner){.next_serial = 1};
	r->queue_tail = &r->queue;
	r->history = runner_history(run);
	atomic_init(&r->queue_bytes, 0);
	atomic_init(&r->cargo_bytes, 0);
	atomic_init(&r->is_full, false);
	atomic_init(&r->has_news, false);
	CHECK(pthread_mutex_init(&r->lock, NULL) == 0);
	CHECK(pthread_rwlock_init(&r->stores, NULL) == 0);
	secrets_init(&r->secrets, run->ground->config.secrets,
		     run->ground->config_path, run->ground->config.data);
	r->view = decided_view(&run->ground->machine.decided);
	register_libraries(run);
	r->secrets.ask_cluster = external_secrets_get;
	r->secrets.ctx = run->ground;
	r->secrets_port = secrets_port(&r->secrets);
	secret_store_open(&r->secret_store, run->ground);
	r->secrets_port.store = &r->secret_store.port;
	r->node = (struct connector_node){
		.state = runner_state_reader(run),
		.cargo = runner_cargo_store(run),
		.knock = runner_knock,
		.ctx = run,
		.scratch = run->ground->config.data,
		.allowed = run->ground->config.outbound.allow,
		.n_allowed = run->ground->config.outbound.n_allow,
		.proxy = run->ground->config.outbound.proxy,
		.no_proxy = run->ground->config.outbound.no_proxy,
		.n_no_proxy = run->ground->config.outbound.n_no_proxy};
	r->is_open = true;
	return external_secrets_open(run->ground, e);
}

void runner_pause(struct running *run)
{
	pthread_rwlock_wrlock(&run->runner.stores);
}

void runner_resume(struct running *run)
{
	/* A snapshot replaces entries that nobody has announced to the tasks.
	 */
	runner_hear(run, NULL);
	runner_wake(run, 0);
	pthread_rwlock_unlock(&run->runner.stores);
}

/* -- the list -------------------------------------------------------------- */
static void link_task(struct runner *r, struct runner_task *t)
{
	pthread_mutex_lock(&r->lock);
	t->next = r->list;
	r->list = t;
	pthread_mutex_unlock(&r->lock);
}

static void unlink_task(struct runner *r, struct runner_task **at)
{
	struct runner_task *t = *at;

	pthread_mutex_lock(&r->lock);
	*at = t->next;
	pthread_mutex_unlock(&r->lock);
	runner_task_free(t);
}

struct runner_task *runner_find(struct runner *r, uint64_t serial)
{
	for (struct runner_task *t = r->list; t; t = t->next) {
		if (t->serial == serial)
			return t;
	}
	return NULL;
}

struct runner_task *runner_find_id(struct runner *r, uint32_t id)
{
	for (struct runner_task *t = r->list; t; t = t->next) {
		if (t->id == id && !t->is_abandoned)
			return t;
	}
	return NULL;
}

const struct catalog *runner_catalog(struct running *run)
{
	return run->runner.view->catalog;
}

size_t runner_count(const struct runner *r)
{
	size_t count = 0;

	for (const struct runner_task *t = r->list; t; t = t->next)
		count += t->is.state != GOAL_ENDED;
	return count;
}

/* -- what shall be, what is ------------------------------------------------ */
/* -- the gate -------------------------------------------------------------- */
enum {
	GATE_RETRY_US = 200 * 1000,
	/* After a partition, the leader may be heard before it can be reached,
	 * and the proposal is then lost. */
	GATE_REPEAT_US = 1000 * 1000
};

static void gate_ask(struct running *run, int64_t now_us)
{
	struct runner *r = &run->runner;

	if (now_us < r->gate_asked_us + (r->gate == GATE_ASKED ? GATE_REPEAT_US
							       : GATE_RETRY_US))
		return;
	r->gate_asked_us = now_us;
	if (r->gate == GATE_CLOSED)
		r->gate_first_ticket = r->gate_ticket + 1;
	const Synod__Command__Event event = ground_event(
		run->ground, TASKS_NODE_READY, "ready to run tasks");
	if (runner_propose(run, &event.base, RUNNER_GATE, ++r->gate_ticket) ==
	    0)
		r->gate = GATE_ASKED;
}

void runner_gate_fate(struct runner *r, uint64_t ticket, int code,
		      uint64_t index)
{
	if (r->gate != GATE_ASKED || ticket < r->gate_first_ticket)
		return; /* closed meanwhile, and perhaps asked again */
	if (code && ticket != r->gate_ticket)
		return;
	r->gate = code ? GATE_CLOSED : GATE_WAITS;
	r->gate_index = index;
	r->look_us = 0;
}

static bool gate_is_open(struct running *run, int64_t now_us)
{
	struct runner *r = &run->runner;

	if ((r->gate == GATE_CLOSED || r->gate == GATE_ASKED) &&
	    run->ground->view.leader_id)
		gate_ask(run, now_us);
	if (r->gate == GATE_WAITS &&
	    atomic_load(&run->ground->machine.decided.index) >= r->gate_index)
		r->gate = GATE_OPEN;
	return r->gate == GATE_OPEN;
}

/* The lease is looked at when it ends, and no write is to wait for that look.
 * The leader gives tasks away later still. */
enum { OWNED_MORE_MS = 200 };

/* May this node run anything now? */
static bool may_run(struct running *run, int64_t now_us)
{
	struct runner *r = &run->runner;

	const int64_t lease_us = (int64_t)LIMIT_LEASE_MS * 1000;
	int64_t quorum_us = members_quorum_us(run->ground, now_us);

	if (quorum_us > r->quorum_us)
		r->quorum_us = quorum_us;
	/* A process that stood still finds the news of before and takes it for
	 * a sign of life. */
	bool is_led = now_us - r->quorum_us < lease_us &&
		      now_us - run->assigner.turn_us < lease_us;
	bool is_member = run->ground->members.has_cluster &&
			 !members_self(&run->ground->members)->is_quarantined &&
			 !ground_is_spare(run->ground, run->ground->config.id);
	if (!is_led || !is_member) {
		r->gate = GATE_CLOSED;
		return false;
	}
	return gate_is_open(run, now_us);
}

/* Had another node this task before? */
static bool is_takeover(const struct running *run, const struct view *before,
			const struct goal *goal)
{
	const struct task *t =
		before ? tasks_find(&before->tasks, goal->task_id) : NULL;

	return t && t->node_id && t->node_id != run->ground->config.id &&
	       t->epoch != goal->epoch;
}

/* The checkpoint of our log is a moment late, and each revision starts a task
 * anew: a target without one of its own would get its last rows again. */
static void go_on_behind(const struct runner *r, struct task_spec *spec)
{
	const struct runner_left *was = &r->ended[spec->id % RUNNER_HANDED];

	if (spec->connector->traits.stores_checkpoint ||
	    (spec->connector->apply.durability.flush &&
	     !spec->connector->apply.durability.unsynced_us) ||
	    was->id != spec->id || was->epoch != spec->epoch ||
	    was->upto <= spec->hint_upto)
		return;
	spec->hint_applied = was->applied;
	spec->hint_upto = was->upto;
}

static void start_task(struct running *run, const struct view *before,
		       const struct goal *goal)
{
	struct runner *r = &run->runner;
	const struct catalog *c = r->view->catalog;
	const Synod__Definition__Connection *connection =
		catalog_connection(c, task_connection(goal->task_id));
	const struct task *task = tasks_find(&r->view->tasks, goal->task_id);
	const struct connector *connector = tracking_connector(
		connectors_find(connection->type), connection);
	const struct control_cluster *cluster = &run->ground->members.cluster;
	struct err e = {0};

	if (!connector)
		return; /* a definition of a newer program */
	struct runner_task *t = mem_zero(1, sizeof(*t));
	t->run = run;
	t->serial = r->next_serial++;
	t->id = goal->task_id;
	t->is = (struct goal_running){.state = GOAL_RUNNING,
				      .epoch = goal->epoch,
				      .concern = goal->concern,
				      .company = goal->company};
	t->is_takeover = is_takeover(run, before, goal);
	t->view = view_ref(r->view);
	t->good = view_catalog_ref(r->view->shared);
	t->spec = (struct task_spec){
		.id = goal->task_id,
		.epoch = goal->epoch,
		.catalog = c,
		.connector = translate_connection(connector, c, connection->id),
		.target = {.connection = connection,
			   .cluster = r->cluster,
			   .secrets = &r->secrets_port,
			   .node = &r->node,
			   .base_dir = ground_base_dir(run->ground),
			   .expressions = &script_expressions},
		.start_index = task->born_index,
		.hint_applied = task->applied,
		.hint_upto = task->upto,
		.safe_applied = task->safe_applied,
		.safe_upto = task->safe_upto,
		.stuck_us = figures_stuck_us(run, task->id),
		.refounded_index = cluster->is_refounded ? cluster->index : 0,
		.scratch = run->ground->config.data,
		.level = run->ground->members.level,
		.scripts = &run->ground->stats.scripts,
	};
	go_on_behind(r, &t->spec);
	rng_entropy(&t->spec.seed, sizeof(t->spec.seed));
	task_name(c, t->id, t->name, sizeof(t->name));
	if (runner_task_start(run, t, &e)) {
		log_event(
			LOG_ERROR, "task_start_failed",
			"task=%s why=%s next=\"Synod retries; "
			"if this recurs, check the node's memory and its limits on threads and open files\"",
			t->name, LOG_Q(e.text));
		runner_task_free(t);
		return;
	}
	link_task(r, t);
	log_event(LOG_INFO, "task_start", "task=%s epoch=%llu takeover=%s",
		  t->name, (unsigned long long)goal->epoch,
		  t->is_takeover ? "yes" : "no");
}

static void stop_task(struct runner_task *t, int64_t now_us)
{
	if (t->is.state == GOAL_RUNNING) {
		t->is.state = GOAL_STOPPING;
		t->is.was_told = true;
		t->is.told_us = now_us;
		log_event(LOG_INFO, "task_stop", "task=%s epoch=%llu", t->name,
			  (unsigned long long)t->is.epoch);
	}
	runner_task_stop(t);
}

/* A newer catalog of which nothing concerns the task: it may read on. */
static void renew_good(struct runner *r, struct runner_task *t,
		       const struct goal *wanted)
{
	if (t->good == r->view->shared)
		return;
	pthread_mutex_lock(&t->lock);
	struct view_catalog *old = t->good;
	t->good = view_catalog_ref(r->view->shared);
	t->is_outdated |= wanted->company != t->is.company;
	pthread_mutex_unlock(&t->lock);
	view_catalog_unref(old);
	runner_task_wake(t);
}

static void judge_task(struct running *run, struct runner_task **at,
		       const struct goal *wanted, int64_t now_us)
{
	struct runner_task *t = *at;

	switch (goal_judge(&t->is, t->is_abandoned ? NULL : wanted, now_us)) {
	case GOAL_STAY:
		if (wanted && t->is.state == GOAL_RUNNING)
			renew_good(&run->runner, t, wanted);
		break;
	case GOAL_STOP:
		stop_task(t, now_us);
		break;
	case GOAL_WAIT:
		runner_task_stop(t);
		break;
	case GOAL_REMOVE:
		run->runner.ended[t->id % RUNNER_HANDED] = (struct runner_left){
			t->id, t->is.epoch, t->applied, t->upto};
		unlink_task(&run->runner, at);
		break;
	case GOAL_ABANDON:
		log_event(
			LOG_ERROR, "task_abandoned",
			"task=%s epoch=%llu next=\"the task did not stop in time and is fenced by its successor; "
			"if this recurs, look for blocked sessions in its database\"",
			t->name, (unsigned long long)t->is.epoch);
		t->is_abandoned = true;
		break;
	}
}

/* Returns how many are on their way out. */
static size_t stop_others(struct running *run, const struct goal *goals,
			  size_t n_goals, int64_t now_us)
{
	struct runner *r = &run->runner;
	struct runner_task **at = &r->list;
	size_t stopping = 0;

	while (*at) {
		struct runner_task *t = *at;
		judge_task(run, at, goal_find(goals, n_goals, t->id), now_us);
		if (*at != t)
			continue; /* it was removed */
		stopping += t->is.state == GOAL_STOPPING && !t->is_abandoned;
		at = &t->next;
	}
	return stopping;
}

static void forget_goals(struct runner *r)
{
	free(r->goals);
	r->goals = NULL;
}

static void list_goals(struct running *run)
{
	struct runner *r = &run->runner;

	if (r->goals && r->goals_level == run->ground->members.level)
		return;
	forget_goals(r);
	r->goals = mem_zero(r->view->tasks.n + 1, sizeof(*r->goals));
	r->n_goals = goal_list(r->view, run->ground->config.id, r->goals);
	r->goals_level = run->ground->members.level;
	/* What a task may say, and what it may leave as it is, is decided when
	 * it starts: at a higher level it starts anew. */
	for (size_t i = 0; i < r->n_goals; i++)
		r->goals[i].concern ^= (uint64_t)r->goals_level << 56;
}

static size_t converge_tasks(struct running *run, const struct view *before,
			     int64_t now_us)
{
	struct runner *r = &run->runner;
	size_t n_goals = 0;

	if (before != r->view)
		forget_goals(r);
	const bool runs = may_run(run, now_us);
	atomic_store(&r->owned_us,
		     runs ? r->quorum_us +
				     (int64_t)(LIMIT_LEASE_MS + OWNED_MORE_MS) *
					     1000
			  : 0);
	if (runs) {
		list_goals(run);
		n_goals = r->n_goals;
		if (!r->cluster[0])
			ground_cluster_hex(run->ground, r->cluster);
	}
	size_t stopping = stop_others(run, r->goals, n_goals, now_us);
	for (size_t i = 0; i < n_goals; i++) {
		if (!runner_find_id(r, r->goals[i].task_id))
			start_task(run, before, &r->goals[i]);
	}
	return stopping;
}

/* To plan and to open hundreds of tasks takes more memory than to run them,
 * and what is freed in between others stays the process's. */
static void give_back(struct runner *r, unsigned changed, int64_t now_us)
{
	if (changed & (CONTROL_CHANGED_DEFINITION | CONTROL_CHANGED_TASKS))
		r->calm_us = now_us + CALM_US;
	if (!r->calm_us || now_us < r->calm_us)
		return;
	r->calm_us = 0;
	(void)malloc_trim(0);
}

/* The decided view, and what follows from it. */
static void look_at_view(struct running *run, unsigned changed, int64_t now_us)
{
	struct runner *r = &run->runner;
	struct view *before = r->view;

	r->view = decided_view(&run->ground->machine.decided);
	if (r->view->shared != before->shared)
		register_libraries(run);
	if (changed & CONTROL_CHANGED_DEFINITION)
		runner_forget_removed(run, before, r->view);
	size_t stopping = converge_tasks(run, before, now_us);
	view_unref(before);
	runner_forget_turn(run, now_us);
	give_back(r, changed, now_us);
	/* What is under way here must not wait, nor must the lease. */
	bool is_settled = !stopping && run->ground->view.leader_id &&
			  (r->gate == GATE_OPEN || r->gate == GATE_CLOSED);
	int64_t lease_us = r->quorum_us + (int64_t)LIMIT_LEASE_MS * 1000;
	r->look_us = now_us + (is_settled ? LOOK_US : HURRY_US);
	if (lease_us > now_us && lease_us < r->look_us)
		r->look_us = lease_us;
}

int64_t runner_turn(struct running *run, unsigned changed)
{
	struct runner *r = &run->runner;
	int64_t now_us = ground_now_us(run->ground);
	const unsigned of_view =
		CONTROL_CHANGED_DEFINITION | CONTROL_CHANGED_TASKS;
	bool has_news = atomic_exchange(&r->has_news, false);

	runner_propose_turn(run);
	if (changed & of_view || now_us >= r->look_us)
		look_at_view(run, changed, now_us);
	else if (!has_news)
		return r->look_us - now_us;
	for (struct runner_task *t = r->list; t; t = t->next)
		runner_report(run, t, now_us);
	return r->look_us - now_us;
}

/* -- notes ----------------------------------------------------------------- */
struct runner_ended {
	struct note note;
	uint64_t serial;
};

static void take_ended(struct running *run, struct runner_ended *note)
{
	struct runner_task *t = runner_find(&run->runner, note->serial);

	free(note);
	if (!t)
		return;
	t->is.state = GOAL_ENDED;
	/* It was not fenced: no need to wait for who has taken over. */
	t->is.was_told |= t->is_outdated && t->state != TASK_ENDED;
	t->is.ended_us = ground_now_us(run->ground);
	log_event(LOG_INFO, "task_ended", "task=%s epoch=%llu%s", t->name,
		  (unsigned long long)t->is.epoch,
		  t->state == TASK_ENDED ? " fenced=yes" : "");
	run->runner.look_us = 0;
}

void runner_note(struct running *run, struct note *note)
{
	if (note->kind == NOTE_TASK_PROPOSAL)
		runner_take_proposal(run, (struct runner_proposal *)note);
	else
		take_ended(run, (struct runner_ended *)note);
}

void runner_drop_note(struct note *note)
{
	if (note->kind == NOTE_TASK_PROPOSAL)
		blob_unref(((struct runner_proposal *)note)->command);
	free(note);
}

void runner_task_ended(struct runner_task *t)
{
	struct runner_ended *note = mem_zero(1, sizeof(*note));

	note->note = (struct note){.size_bytes = sizeof(*note),
				   .kind = NOTE_TASK_ENDED};
	note->serial = t->serial;
	if (!mailbox_post_always(&t->run->ground->mailbox, &note->note))
		free(note);
}

/* -- the end --------------------------------------------------------------- */
static bool wait_for_all(struct runner *r)
{
	const struct timespec pause = {.tv_nsec = 10 * 1000 * 1000};
	int64_t left_us = (int64_t)LIMIT_TASK_STOP_MS * 1000;

	for (;;) {
		bool is_any = false;
		for (struct runner_task *t = r->list; t; t = t->next) {
			if (runner_task_is_over(t))
				continue;
			is_any = true;
			runner_task_stop(t);
		}
		if (!is_any)
			return true;
		if (left_us <= 0)
			return false;
		nanosleep(&pause, NULL);
		left_us -= pause.tv_nsec / 1000;
	}
}

bool runner_stop(struct running *run)
{
	struct runner *r = &run->runner;

	if (!r->is_open)
		return true;
	secret_store_stop(&r->secret_store);
	if (!wait_for_all(r))
		return false;
	while (r->list)
		unlink_task(r, &r->list);
	return true;
}

void runner_close(struct running *run)
{
	struct runner *r = &run->runner;

	if (!r->is_open)
		return;
	runner_propose_close(r);
	secret_store_close(&r->secret_store);
	external_secrets_close(run->ground);
	forget_goals(r);
	view_unref(r->view);
	pthread_rwlock_destroy(&r->stores);
	pthread_mutex_destroy(&r->lock);
	*r = (struct runner){0};
}
