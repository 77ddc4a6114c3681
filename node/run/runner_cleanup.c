#include "node/run/runner_cleanup.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/log.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/interface/connector.h"
#include "node/run/runner_task.h"

enum {
	TRIES_MAX = 10,
	TRY_US_MIN = 1000 * 1000,
	TRY_US_MAX = 60 * 1000 * 1000,
	/* The owner may die before it has done it, and a slot that stays holds
	 * its server's log for ever: so the leader does it again by then, or
	 * whoever leads within the time behind that. */
	AGAIN_US = 10 * 1000 * 1000,
	AGAIN_US_MAX = 60 * 1000 * 1000
};

struct forget {
	struct job job;
	struct forget *next;
	struct running *run;
	struct view *view; /* the last one that knew the task */
	uint32_t task_id;
	uint64_t owner_id;
	unsigned n_tries;
	int64_t due_us;
	bool is_busy; /* with the worker */
	struct connector_target target;
	const struct connector *connector;
	struct err e;
};

static void forget_free(struct forget *f)
{
	view_unref(f->view);
	free(f);
}

/* -- one try --------------------------------------------------------------- */
static void forget_run(struct job *job)
{
	struct forget *f = (struct forget *)job;

	f->e.code = 0;
	if (f->connector->forget(&f->target, f->task_id, &f->e) && !f->e.code)
		f->e.code = ERR_SYSTEM;
}

static void say_failed(struct running *run, const struct forget *f)
{
	char name[3 * LIMIT_NAME_BYTES + 8];
	char text[CONTROL_EVENT_TEXT_MAX];

	task_name(f->view->catalog, f->task_id, name, sizeof(name));
	snprintf(
		text, sizeof(text),
		"%.*s: could not remove Synod's objects, so remove them yourself: %.*s",
		140, name, 295, f->e.text);
	runner_say(run, "forget_failed", text);
	log_event(
		LOG_WARN, "forget_failed",
		"task=%s why=%s next=\"remove Synod's objects (such as a replication slot or triggers) from that system yourself; "
		"see its page in docs/connectors\"",
		name, LOG_Q(f->e.text));
}

static void forget_unlink(struct running *run, struct forget *f)
{
	struct forget **at = &run->forgets;

	while (*at != f)
		at = &(*at)->next;
	*at = f->next;
	forget_free(f);
}

static bool is_ours(struct running *run, uint64_t owner_id)
{
	struct cluster_member *owner =
		members_find(&run->ground->members, owner_id);

	if (owner_id == run->ground->config.id)
		return true;
	return run->ground->view.state == REPLICA_LEADER &&
	       (!owner || !owner->is_connected);
}

static void forget_done(struct job *job)
{
	struct forget *f = (struct forget *)job;
	struct running *run = f->run;

	f->is_busy = false;
	if (f->e.code && ++f->n_tries < TRIES_MAX) {
		f->due_us = ground_now_us(run->ground) +
			    backoff_delay(TRY_US_MIN, TRY_US_MAX, f->n_tries);
		return;
	}
	if (f->e.code && is_ours(run, f->owner_id))
		say_failed(run, f);
	forget_unlink(run, f);
}

/* The process stops: node_close clears the list. */
static void forget_drop(struct job *job)
{
	((struct forget *)job)->is_busy = false;
}

/* -- what there is to forget ----------------------------------------------- */
static void add_forget(struct running *run, struct view *before,
		       const struct task *t)
{
	const Synod__Definition__Connection *c =
		catalog_connection(before->catalog, task_connection(t->id));
	struct forget *f = mem_zero(1, sizeof(*f));

	f->job = (struct job){
		.run = forget_run, .done = forget_done, .drop = forget_drop};
	f->run = run;
	f->view = view_ref(before);
	f->task_id = t->id;
	f->owner_id = t->node_id;
	if (!is_ours(run, t->node_id))
		f->due_us = ground_now_us(run->ground) + AGAIN_US;
	f->connector = c ? connectors_find(c->type) : NULL;
	f->target = (struct connector_target){
		.connection = c,
		.cluster = run->runner.cluster,
		.secrets = &run->runner.secrets_port,
		.node = &run->runner.node,
		.base_dir = ground_base_dir(run->ground),
	};
	if (!f->connector) {
		forget_free(f);
		return;
	}
	f->next = run->forgets;
	run->forgets = f;
}

void runner_forget_removed(struct running *run, struct view *before,
			   const struct view *now)
{
	for (size_t i = 0; i < before->tasks.n; i++) {
		const struct task *t = &before->tasks.list[i];
		/* Never assigned: it has left nothing. A target in shadow mode
		 * is not written, not even to remove a checkpoint. */
		if (t->epoch && !tasks_find(&now->tasks, t->id) &&
		    !sync_is_shadow(
			    catalog_sync(before->catalog, task_sync(t->id))))
			add_forget(run, before, t);
	}
}

/* Declared again meanwhile: under the same name a capture has the same slot. */
static bool is_needed(const struct view *now, const struct forget *f)
{
	const struct connector_target *t = &f->target;
	const Synod__Definition__Connection *c =
		catalog_connection_named(now->catalog, t->connection->name);
	bool is_capture = task_kind(f->task_id) == TASK_CAPTURE;

	return tasks_find(&now->tasks, f->task_id) ||
	       (is_capture && c &&
		tasks_find(&now->tasks, task_capture_id(c->id)));
}

/* False: another one does it, or has. */
static bool is_our_turn(struct running *run, const struct forget *f)
{
	return f->owner_id == run->ground->config.id ||
	       run->ground->view.state == REPLICA_LEADER;
}

void runner_forget_turn(struct running *run, int64_t now_us)
{
	struct forget *next;

	for (struct forget *f = run->forgets; f; f = next) {
		next = f->next;
		if (f->is_busy || now_us < f->due_us ||
		    runner_find_id(&run->runner, f->task_id))
			continue;
		bool is_mine = is_our_turn(run, f);
		if (!is_mine && now_us < f->due_us + AGAIN_US_MAX)
			continue;
		if (!is_mine || is_needed(run->runner.view, f)) {
			forget_unlink(run, f);
			continue;
		}
		f->is_busy = true;
		worker_give(&run->ground->definer, &f->job);
	}
}

void runner_forget_close(struct running *run)
{
	while (run->forgets)
		forget_unlink(run, run->forgets);
}
