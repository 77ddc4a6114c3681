/* Stalls: whether a task has work and makes no progress, and since when.
 *
 * Its owner judges it, from what the task says of itself and from what the
 * runner sees of its thread. A task whose system is not reached goes from node
 * to node, and the time has to go with it: each node notes what it hears, and
 * the next owner counts on from there. A task that no node reports on is
 * stalled, too. */
#include "node/run/runner_task.h"
#include "node/run/task_progress.h"

enum {
	STUCK_US = LIMIT_STUCK_MS * 1000,
	/* Data that moves this early in a call may be only its request. */
	REQUEST_US = 1000 * 1000,
	/* Longer than a task is between two owners, also when the first one
	 * died. */
	STUCK_RETAINED_US = 3 * FIGURES_OLD_US
};

/* -- on its owner ---------------------------------------------------------- */
static struct task_stuck stuck_since(const char *phase, const char *doing,
				     int64_t since_us, int64_t now_us)
{
	return (struct task_stuck){
		phase, doing,
		now_us > since_us ? (uint64_t)(now_us - since_us) : 1};
}

/* The task cannot tell of what it does between its phases, nor of data that
 * moves within a call. Short calls that fail again and again move data, too:
 * that counts only in a call which makes up most of the wait. */
static struct task_stuck judge_running(struct runner_task *t, int64_t now_us)
{
	const int64_t step_us = atomic_load(&t->step_us);
	const int64_t moved_us = atomic_load(&t->moved_us);
	struct task_stuck s = {0};

	if (t->capture)
		capture_is_stuck(t->capture, &s);
	if (t->apply)
		apply_is_stuck(t->apply, &s);
	if (!s.for_us && !t->capture && step_us && now_us - step_us >= STUCK_US)
		s = stuck_since(
			"call",
			"a call to the external system has not returned",
			step_us, now_us);
	if (!s.for_us || !step_us || moved_us < step_us + REQUEST_US ||
	    now_us - step_us < (int64_t)s.for_us / 2)
		return s;
	return now_us - moved_us < STUCK_US
		       ? (struct task_stuck){0}
		       : stuck_since(s.phase, s.doing, moved_us, now_us);
}

struct task_stuck figures_stuck_judge(struct runner_task *t, int64_t now_us)
{
	const bool was_stuck = t->spec.stuck_us && !t->total;

	if (t->is.state == GOAL_STOPPING && now_us - t->is.told_us >= STUCK_US)
		return stuck_since(
			"stop",
			"it needs to restart, but a call to the external system has not returned",
			t->is.told_us, now_us);
	if (t->is.state == GOAL_ENDED && t->state == TASK_ENDED)
		return stuck_since(
			"fenced",
			"the external system has fenced it as a former owner of the task",
			was_stuck ? t->started_us - (int64_t)t->spec.stuck_us
				  : t->is.ended_us,
			now_us);
	/* A source that waits for a person has no backlog that we know of. */
	if (t->is.state != GOAL_RUNNING ||
	    (t->capture && t->state == TASK_BLOCKED))
		return (struct task_stuck){0};
	return judge_running(t, now_us);
}

/* -- on every node --------------------------------------------------------- */
static struct figures_stuck *find_stuck(struct figures *f, uint32_t task_id)
{
	for (size_t i = 0; i < f->n_stuck; i++)
		if (f->stuck[i].task_id == task_id)
			return &f->stuck[i];
	return NULL;
}

static struct figures_stuck *take_stuck(struct figures *f, uint32_t task_id)
{
	struct figures_stuck *s = find_stuck(f, task_id);

	if (s)
		return s;
	f->stuck = mem_grow(f->stuck, (f->n_stuck + 1) * sizeof(*s));
	s = &f->stuck[f->n_stuck++];
	*s = (struct figures_stuck){.task_id = task_id};
	return s;
}

static void drop_stuck(struct figures *f, uint32_t task_id)
{
	struct figures_stuck *s = find_stuck(f, task_id);

	if (s)
		*s = f->stuck[--f->n_stuck];
}

uint64_t figures_stuck_us(struct running *run, uint32_t task_id)
{
	const struct figures_stuck *s = find_stuck(&run->figures, task_id);
	const int64_t now_us = ground_now_us(run->ground);

	if (s && s->heard_us && now_us - s->heard_us <= STUCK_RETAINED_US)
		return (uint64_t)(now_us - s->since_us);
	if (s && s->missed_us && now_us - s->missed_us >= STUCK_US)
		return (uint64_t)(now_us - s->missed_us);
	return 0;
}

/* Only the link between two followers may be down. If the leader does not hear
 * the owner either, it moves the task. */
static bool is_owner_out_of_reach(struct running *run, const struct task *t)
{
	const struct cluster_member *owner =
		members_find(&run->ground->members, t->node_id);

	return owner && !ground_leads(run->ground) &&
	       !assign_is_heard(run, owner);
}

/* Without a leader or an owner nothing runs, and status says that instead. */
static void note_missing(struct running *run, const struct task *t)
{
	struct figures_stuck *s = take_stuck(&run->figures, t->id);

	if (!run->ground->view.leader_id || !t->node_id ||
	    is_owner_out_of_reach(run, t))
		s->missed_us = 0;
	else if (!s->missed_us || s->missed_epoch != t->epoch)
		s->missed_us = ground_now_us(run->ground);
	s->missed_epoch = t->epoch;
}

void figures_stuck_note(struct running *run, const struct task *t)
{
	struct figures *f = &run->figures;
	const int64_t now_us = ground_now_us(run->ground);
	struct runner_figures told;

	if (!figures_of(run, t, &told))
		note_missing(run, t);
	else if (!told.stuck.for_us)
		drop_stuck(f, t->id);
	else
		*take_stuck(f, t->id) = (struct figures_stuck){
			.task_id = t->id,
			.since_us = now_us - (int64_t)told.stuck.for_us,
			.heard_us = now_us};
}

static bool is_paused(const struct tasks *tasks, uint32_t task_id)
{
	return task_kind(task_id) == TASK_APPLY &&
	       tasks_is_paused(tasks, task_sync(task_id), 0);
}

void figures_stuck_turn(struct running *run, int64_t now_us)
{
	struct figures *f = &run->figures;
	const struct view *view = run->runner.view;

	if (!view || now_us < f->stuck_due_us)
		return;
	f->stuck_due_us = now_us + FIGURES_EVERY_US;
	for (size_t i = f->n_stuck; i > 0; i--) {
		const uint32_t id = f->stuck[i - 1].task_id;

		if (!tasks_find(&view->tasks, id) ||
		    is_paused(&view->tasks, id))
			drop_stuck(f, id);
	}
	for (size_t i = 0; i < view->tasks.n; i++)
		if (!is_paused(&view->tasks, view->tasks.list[i].id))
			figures_stuck_note(run, &view->tasks.list[i]);
}
