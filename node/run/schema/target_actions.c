/* The actions for an SQL target's indexes, constraints, views and the like.
 * They run on the node that owns its apply task:
 *
 *   COMPARE          reads the source's catalog. If that has changed, it reads
 *                    the target's, runs the early steps, and commits a
 *                    migration record.
 *   REQUEST_BARRIER  shows when the target has all rows that the source had at
 *                    that time.
 *   BUILD            runs the late steps that a further comparison has kept. */
#include <stdlib.h>

#include "base/check.h"
#include "base/phrase.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/tasks/task_reached.h"
#include "connectors/interface/connector.h"
#include "node/run/runner_task.h"
#include "node/run/schema/fenced_job.h"
#include "node/run/schema/internal.h"
#include "node/run/schema/migration_pass.h"
#include "proto/codec.h"
#include "proto/level.h"

enum {
	/* Only then are changes that others have made on the target noticed. */
	FULL_PASS_US = 300 * 1000 * 1000,
	/* How long a rejected row waits for a catalog that is ahead of the
	 * definition or for a lock, and how long in all. */
	UNSETTLED_US = 8 * 1000 * 1000,
	AWAIT_US = 15 * 1000 * 1000,
	STOP_POLL_US = 100 * 1000, /* for a task that is asked to stop */
};

/* It lives as long as the process, because passes and proposals point to it. */
struct target {
	struct queue_entry entry; /* first */
	struct target *next;
	uint32_t task_id;
	uint64_t epoch; /* of this node's task */
	/* The active one, and the one at which the last COMPARE began. */
	uint32_t revision, compared_revision;
	bool is_queued, is_owned;
	struct migration_inputs inputs;
	struct map *attempts;
	int64_t full_due_us, retry_us;
	bool is_forced; /* the next pass compares in any case */
	/* The last comparison left nothing that a row could need. */
	bool is_settled;
	bool awaits_rejection;     /* as in its plan */
	enum schema_result result; /* of the COMPARE that is ending */
	/* Owned. Its late steps wait for rows. */
	struct migration_pass *planned;
	struct migration_pass *building; /* the builder's */
	uint64_t token;      /* of the barrier for `planned`; 0: none */
	uint64_t rows_index; /* where the capture has passed it; 0: not yet */
	uint32_t source_id;
	struct ledger_barrier barrier; /* the source's latest */

	/* Under the lock, for the apply task. */
	uint64_t wanted_index, checked_index, generation;
	bool is_unavailable;
};

static struct target *find_target(struct schema_queue *q, uint32_t task_id)
{
	pthread_mutex_lock(&q->lock);
	struct target *t = q->targets;

	while (t && t->task_id != task_id)
		t = t->next;
	if (!t) {
		t = mem_zero(1, sizeof *t);
		t->entry.subject.kind = SUBJECT_TARGET;
		t->entry.subject.id = t->task_id = task_id;
		t->attempts = map_new();
		t->next = q->targets;
		q->targets = t;
	}
	pthread_mutex_unlock(&q->lock);
	return t;
}

static void forget_plan(struct target *t)
{
	migration_pass_free(t->planned);
	t->planned = NULL;
	t->token = t->rows_index = 0;
	t->entry.subject.plan = PLAN_NONE;
}

/* -- on the apply task's thread -------------------------------------------- */
bool schema_queue_await(struct runner_task *task, uint64_t index,
			uint64_t *generation)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(task->spec.catalog, task_sync(task->id));
	const int64_t deadline_us = thread_now_us() + AWAIT_US;
	struct schema_queue *q = task->run->schema_queue;

	if (!sync || sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE ||
	    !task->spec.connector->alter.read ||
	    !schema_source_of(sync, task_connection(task->id)))
		return false;
	struct target *t = find_target(q, task->id);

	pthread_mutex_lock(&q->lock);
	t->wanted_index = index;
	queue_wake(q);
	while (t->checked_index < index && t->generation == *generation &&
	       !t->is_unavailable && !task->is_stopping) {
		(void)thread_wait_until(&q->answered, &q->lock,
					thread_now_us() + STOP_POLL_US);
		t->is_unavailable |= thread_now_us() > deadline_us;
	}
	const bool has_changed = t->generation != *generation;

	*generation = t->generation;
	t->wanted_index = 0;
	pthread_mutex_unlock(&q->lock);
	return has_changed || task->is_stopping;
}

static void answer_task(struct schema_queue *q, struct target *t,
			uint64_t checked_index, bool is_unavailable)
{
	pthread_mutex_lock(&q->lock);
	if (checked_index > t->checked_index)
		t->checked_index = checked_index;
	t->is_unavailable = is_unavailable;
	pthread_cond_broadcast(&q->answered);
	pthread_mutex_unlock(&q->lock);
}

/* -- what the actions share ------------------------------------------------ */
static void drop_pass(struct job *job)
{
	migration_pass_free((struct migration_pass *)job);
}

static void take_results(struct target *t, struct migration_pass *p)
{
	char text[CONTROL_EVENT_TEXT_MAX] = "";

	migration_copy_attempts(t->attempts, p->attempts);
	if (p->n_done == 0)
		return;
	pthread_mutex_lock(&p->run->schema_queue->lock);
	t->generation++;
	pthread_mutex_unlock(&p->run->schema_queue->lock);
	phrase_add(text, sizeof text, "%s: %s: %s %s", p->sync->name,
		   p->target.target.connection->name, p->first_done->verb,
		   p->first_done->object);
	if (p->n_done > 1)
		phrase_add(text, sizeof text, ", and %zu more", p->n_done - 1);
	runner_say(p->run, "schema_migrated", text);
	p->n_done = 0;
}

static void propose(const ProtobufCMessage *body, struct submission submission)
{
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	struct err e = {0};

	codec_wrap(&command.base, body);
	if (submissions_propose(((struct running *)submission.room)->ground,
				&command, submission, &e))
		submission.done(submission.room, submission.ctx, e.code, 0);
}

/* -- COMPARE --------------------------------------------------------------- */
static void on_recorded(void *room, void *ctx, int code, uint64_t index)
{
	struct schema_queue *q = ((struct running *)room)->schema_queue;
	struct target *t = ctx;

	if (!q)
		return;
	if (code) {
		forget_plan(t);
		t->is_forced = true;
	}
	if (t->entry.subject.plan == PLAN_HAS_ROWS &&
	    t->compared_revision == catalog_revision(runner_catalog(q->run)))
		t->entry.subject.plan = PLAN_CONFIRMED;
	queue_end(q, &t->entry, ACTION_COMPARE, t->result);
}

static void take_plan(struct target *t, struct migration_pass *p)
{
	/* The barrier stays valid for the steps that are still needed.
	 * Otherwise they would never run while the catalog keeps changing. */
	const bool keeps_barrier = t->planned && p->n_due &&
				   migration_pass_intersect(p, t->planned);

	if (!keeps_barrier || t->is_forced || p->request.is_building)
		forget_plan(t);
	if (!p->n_due || t->is_forced || p->request.is_building)
		return;
	migration_pass_free(t->planned);
	t->planned = p;
	if (t->entry.subject.plan == PLAN_NONE)
		t->entry.subject.plan = PLAN_NEW;
}

/* The captures of these types send connectors/common/stream/ddl_notice.h. */
static bool can_rest(const struct migration_pass *p)
{
	const enum native_kind kind = p->source.connector->kind;

	return (kind == NATIVE_POSTGRES || kind == NATIVE_MARIADB) &&
	       p->request.mode != DIFF_COMPLETE && !p->record.n_waiting &&
	       !p->diff.n_steps && !p->diff.n_rebuilds;
}

static void take_comparison(struct target *t, struct migration_pass *p,
			    int64_t now_us)
{
	if (p->inputs.version != t->inputs.version) {
		t->entry.subject.changed_us = now_us;
		if (t->building)
			t->building->is_outdated = true;
	}
	t->inputs = p->inputs;
	t->retry_us = p->retry_us;
	t->is_forced |= p->e.code != 0;
	t->is_settled = !p->e.code && !p->diff.n_unsettled && !p->is_blocked;
	t->awaits_rejection = p->diff.awaits_rejection;
	t->entry.subject.can_rest = t->is_settled && can_rest(p);
	take_results(t, p);
	if (p->diff.n_steps == 0 && !p->e.code) {
		map_free(t->attempts);
		t->attempts = map_new();
	}
	take_plan(t, p);
}

static void inspect_pass(struct job *job)
{
	migration_pass_inspect((struct migration_pass *)job);
}

static void run_comparison(struct job *job)
{
	const struct migration_pass *p = (struct migration_pass *)job;

	fenced_job_run(p->view, p->sync->id, inspect_pass, job);
}

static void on_compared(struct job *job)
{
	struct migration_pass *p = (struct migration_pass *)job;
	struct schema_queue *q = p->run->schema_queue;
	struct target *t = find_target(q, p->task_id);
	const int64_t now_us = ground_now_us(p->run->ground);
	const bool has_failed = p->e.code && p->e.code != ERR_BUSY;

	if (p->is_unchanged)
		t->inputs.stamp = p->inputs.stamp;
	else
		take_comparison(t, p, now_us);
	const bool is_checked =
		t->is_settled ||
		(!p->e.code &&
		 now_us - t->entry.subject.changed_us > UNSETTLED_US);
	const bool is_kept = t->planned == p;

	answer_task(q, t, is_checked && !t->awaits_rejection ? p->index : 0,
		    has_failed);
	t->result = has_failed        ? RESULT_FAILED
		    : p->is_unchanged ? RESULT_UNCHANGED
				      : RESULT_CHANGED;
	/* The baseline must be stored before a late step runs. */
	if (p->is_record_new)
		propose(&p->record.base,
			(struct submission){on_recorded, p->run, t});
	else
		on_recorded(p->run, t, 0, 0);
	if (!is_kept)
		migration_pass_free(p);
}

static void start_comparison(struct schema_queue *q, struct target *t)
{
	struct running *run = q->run;
	const int64_t now_us = ground_now_us(run->ground);
	const bool is_urgent = t->entry.subject.is_awaited;
	const uint32_t source_id = schema_source_of(
		catalog_sync(runner_catalog(run), task_sync(t->task_id)),
		task_connection(t->task_id));
	struct migration_pass *p =
		run->ground->members.level >= LEVEL_COMPLETE_LOG
			? migration_pass_new(run, t->task_id, source_id)
			: NULL;

	t->entry.subject.is_announced = false;
	/* The pass has a newer view than the runner, and must not act under
	 * the epoch of the next owner. */
	if (!p || !tasks_is_owner(&p->view->tasks, t->task_id, t->epoch)) {
		migration_pass_free(p);
		forget_plan(t);
		answer_task(q, t, 0, true);
		queue_end(q, &t->entry, ACTION_COMPARE, RESULT_FAILED);
		return;
	}
	/* A new comparison needs a new barrier, so a waiting plan is kept. */
	if (t->planned)
		t->is_forced |= is_urgent && (!t->planned->request.is_urgent ||
					      !t->is_settled);
	else
		t->is_forced |=
			now_us >= t->full_due_us ||
			(t->retry_us && connector_now_us() >= t->retry_us);
	t->is_forced |= is_urgent && t->awaits_rejection;
	p->inputs = (struct migration_inputs){
		t->inputs.version, t->is_forced ? 0 : t->inputs.tables,
		t->inputs.stamp};
	if (t->is_forced)
		t->full_due_us = now_us + FULL_PASS_US;
	t->is_forced = false;
	t->compared_revision = catalog_revision(p->view->catalog);
	p->request.is_urgent = is_urgent;
	p->request.is_building = t->building != NULL;
	migration_copy_attempts(p->attempts, t->attempts);
	p->job = (struct job){
		.run = run_comparison, .done = on_compared, .drop = drop_pass};
	worker_give(&q->inspector, &p->job);
}

/* -- REQUEST_BARRIER ------------------------------------------------------- */
static void on_barrier(void *room, void *ctx, int code, uint64_t index)
{
	struct schema_queue *q = ((struct running *)room)->schema_queue;
	struct target *t = ctx;

	if (!q)
		return;
	t->token = index;
	t->entry.subject.plan = PLAN_AWAITS_ROWS;
	if (code) {
		forget_plan(t);
		t->is_forced = true;
	}
	queue_end(q, &t->entry, ACTION_REQUEST_BARRIER, RESULT_NONE);
}

static void request_barrier(struct schema_queue *q, struct target *t)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;
	uint32_t source_id = t->planned->source.target.connection->id;

	body.asked_ids = &source_id;
	body.n_asked_ids = 1;
	propose(&body.base, (struct submission){on_barrier, q->run, t});
}

static void read_barrier(const struct kv *kv, void *ctx)
{
	struct target *t = ctx;
	const struct ledger_barrier b = ledger_barrier_of(kv, t->source_id);

	t->entry.subject.is_announced |= b.passed != t->barrier.passed;
	t->barrier = b;
}

/* An idle task would report its progress only a second or two later. */
static bool has_rows(struct running *run, struct target *t,
		     struct runner_task *apply)
{
	if (!t->rows_index && t->barrier.passed >= t->token)
		t->rows_index = t->barrier.index;
	if (atomic_exchange(&apply->awaited_index, t->rows_index) !=
	    t->rows_index)
		runner_task_wake(apply);
	/* A checkpoint does not renew the runner's view. */
	struct view *view = decided_view(&run->ground->machine.decided);
	const uint64_t reached = task_reached(&view->tasks, t->task_id);

	view_unref(view);
	return t->rows_index && reached >= t->rows_index;
}

/* -- BUILD ----------------------------------------------------------------- */
static void build_pass(struct job *job)
{
	migration_pass_build((struct migration_pass *)job);
}

static void run_build(struct job *job)
{
	const struct migration_pass *p = (struct migration_pass *)job;

	fenced_job_run(p->view, p->sync->id, build_pass, job);
}

static void on_built(struct job *job)
{
	struct migration_pass *p = (struct migration_pass *)job;
	struct schema_queue *q = p->run->schema_queue;
	struct target *t = find_target(q, p->task_id);

	take_results(t, p);
	t->building = NULL;
	t->is_forced = true;
	queue_end(q, &t->entry, ACTION_BUILD, RESULT_CONTINUE);
	migration_pass_free(p);
}

static void start_build(struct schema_queue *q, struct target *t)
{
	CHECK(t->planned && !t->building);
	t->building = t->planned;
	t->planned = NULL;
	forget_plan(t);
	t->building->job = (struct job){
		.run = run_build, .done = on_built, .drop = drop_pass};
	worker_give(&q->builder, &t->building->job);
}

struct schema_build schema_queue_build_of(struct running *run, uint32_t task_id)
{
	const struct migration_pass *p =
		run->schema_queue
			? find_target(run->schema_queue, task_id)->building
			: NULL;

	return p ? (struct schema_build){p->n_built, p->diff.n_steps}
		 : (struct schema_build){0};
}

/* -- the subjects ---------------------------------------------------------- */
void target_start(struct schema_queue *q, struct queue_entry *entry)
{
	struct target *t = (struct target *)entry;

	queue_begin(q, entry);
	if (entry->decision.action == ACTION_COMPARE)
		start_comparison(q, t);
	else if (entry->decision.action == ACTION_REQUEST_BARRIER)
		request_barrier(q, t);
	else
		start_build(q, t);
}

static void watch_source(struct running *run, struct target *t,
			 struct runner_task *apply)
{
	const struct task *capture = tasks_find(&run->runner.view->tasks,
						task_capture_id(t->source_id));
	struct schema_subject *s = &t->entry.subject;
	const bool was_starting = s->is_starting;

	pthread_mutex_lock(&apply->lock);
	s->is_starting = apply->state == TASK_STARTING;
	pthread_mutex_unlock(&apply->lock);
	s->is_starting |= capture && capture->node_id &&
			  figures_is_starting(run, capture);
	s->is_announced |= was_starting && !s->is_starting;
	/* An idle node saves its state late, and a command may be a barrier. */
	if (decided_saved(&run->ground->machine.decided) <
	    atomic_load(&apply->command_index)) {
		state_hurry(run->ground->state);
		run->schema_queue->due_us = 0;
	}
	state_read(run->ground->state, read_barrier, t);
}

static void update_target(struct schema_queue *q, struct runner_task *task)
{
	struct target *t = find_target(q, task->id);
	const uint32_t revision = catalog_revision(runner_catalog(q->run));
	const Synod__Definition__Sync *sync =
		catalog_sync(runner_catalog(q->run), task_sync(task->id));
	struct schema_subject *s = &t->entry.subject;

	t->epoch = task->is.epoch;
	/* A plan keeps the source at which its barrier was requested. */
	if (!t->planned)
		t->source_id =
			sync ? schema_source_of(sync, task_connection(task->id))
			     : 0;
	if (sync && t->source_id &&
	    (s->plan != PLAN_NONE ||
	     sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE))
		watch_source(q->run, t, task);
	else
		s->is_starting = false;
	if (t->revision != revision || !t->is_queued) {
		t->revision = revision;
		s->changed_us = ground_now_us(q->run->ground);
		if (t->building)
			t->building->is_outdated = true;
		if (s->plan == PLAN_CONFIRMED)
			s->plan = PLAN_HAS_ROWS;
	}
	/* Only a comparison that begins after the rows confirms the plan. */
	if (s->plan == PLAN_AWAITS_ROWS && has_rows(q->run, t, task) &&
	    !s->running)
		s->plan = PLAN_HAS_ROWS;
	pthread_mutex_lock(&q->lock);
	s->is_awaited =
		t->wanted_index > t->checked_index && !t->is_unavailable;
	pthread_mutex_unlock(&q->lock);
	if (!t->is_queued)
		queue_add(q, &t->entry);
	t->is_queued = t->is_owned = t->entry.is_stale = true;
}

static struct target *first_target(struct schema_queue *q)
{
	pthread_mutex_lock(&q->lock);
	struct target *t = q->targets;

	pthread_mutex_unlock(&q->lock);
	return t;
}

void targets_update(struct schema_queue *q)
{
	for (struct runner_task *task = q->run->runner.list; task;
	     task = task->next)
		if (task_kind(task->id) == TASK_APPLY && !task->is_stopping)
			update_target(q, task);
	for (struct target *t = first_target(q); t; t = t->next) {
		if (t->is_queued && !t->is_owned) {
			queue_remove(q, &t->entry);
			t->is_queued = false;
		}
		t->is_owned = false;
	}
}

void targets_stop(struct schema_queue *q)
{
	for (struct target *t = first_target(q); t; t = t->next)
		if (t->building)
			t->building->is_outdated = true;
}

void targets_free(struct schema_queue *q)
{
	while (q->targets) {
		struct target *t = q->targets;

		q->targets = t->next;
		forget_plan(t);
		map_free(t->attempts);
		free(t);
	}
}
