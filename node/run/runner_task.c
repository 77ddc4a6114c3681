#include "node/run/runner_task.h"

#include <errno.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/log.h"
#include "base/progress.h"
#include "node/run/dead_letter_writer.h"
#include "node/task/link_duplicates.h"
#include "node/task/peer_progress.h"

/* -- from other threads ---------------------------------------------------- */
void runner_task_wake(struct runner_task *t)
{
	wakeup_signal(&t->wakeup);
}

void runner_task_stop(struct runner_task *t)
{
	atomic_store(&t->is_stopping, true);
	pthread_mutex_lock(&t->lock);
	if (t->capture)
		capture_wake(t->capture);
	if (t->apply)
		apply_wake(t->apply);
	link_duplicates_stop(t->spec.target.duplicates);
	pthread_mutex_unlock(&t->lock);
	wakeup_signal(&t->wakeup);
}

void runner_task_fate(struct runner_task *t, const struct task_fate *fate)
{
	if (fate->ticket == 0)
		return;
	struct runner_fate *f = mem_zero(1, sizeof(*f));

	f->fate = *fate;
	pthread_mutex_lock(&t->lock);
	*t->fates_tail = f;
	t->fates_tail = &f->next;
	pthread_mutex_unlock(&t->lock);
	if (fate->code == 0 && task_kind(t->id) == TASK_APPLY)
		runner_await(t, fate->index);
	wakeup_signal(&t->wakeup);
}

bool runner_task_asks(struct runner_task *t)
{
	pthread_mutex_lock(&t->lock);
	bool is_outdated = t->is_outdated;
	t->is_curious |= is_outdated;
	pthread_mutex_unlock(&t->lock);
	return is_outdated;
}

bool runner_is_captured(void *ctx)
{
	struct runner_task *t = ctx;
	struct view *view = decided_view(&t->run->ground->machine.decided);
	const bool runs =
		view &&
		peers_is_captured(&view->tasks, task_connection(t->spec.id));

	view_unref(view);
	return runs;
}

bool runner_task_is_over(struct runner_task *t)
{
	pthread_mutex_lock(&t->lock);
	bool is_over = t->is_over;
	pthread_mutex_unlock(&t->lock);
	return is_over;
}

/* -- its thread ------------------------------------------------------------ */
static struct runner_fate *take_fates(struct runner_task *t)
{
	pthread_mutex_lock(&t->lock);
	struct runner_fate *fates = t->fates;
	t->fates = NULL;
	t->fates_tail = &t->fates;
	pthread_mutex_unlock(&t->lock);
	return fates;
}

static void give_fates(struct runner_task *t)
{
	struct runner_fate *fates = take_fates(t);

	while (fates) {
		struct runner_fate *f = fates;
		fates = f->next;
		if (t->capture)
			capture_fate(t->capture, &f->fate);
		else
			apply_fate(t->apply, &f->fate);
		free(f);
	}
}

void runner_task_note_figures(struct runner_task *t)
{
	struct capture_figures figures = {0};

	capture_figures_of(t->capture, &figures);
	bool has_begun = capture_state(t->capture) == TASK_RUNNING;
	pthread_mutex_lock(&t->lock);
	bool is_news =
		t->figures.n_tables_loading != figures.n_tables_loading ||
		t->has_begun != has_begun;
	t->figures = figures;
	t->has_begun = has_begun;
	pthread_mutex_unlock(&t->lock);
	if (is_news)
		atomic_store(&t->run->figures.has_news, true);
}

/* How long a task without work may sleep. It still has periodic checks of its
 * system to do, and if the log has grown, entries to skip and a checkpoint to
 * propose. */
static int idle_wait_ms(struct runner_task *t)
{
	uint64_t decided = atomic_load(&t->run->ground->machine.decided.index);
	bool is_quiet = decided == t->last_decided && !t->rest_us;

	t->last_decided = decided;
	return is_quiet ? LIMIT_SIGHT_MS : TASK_IDLE_MS;
}

/* Nothing wakes a capture task inside its connector, so it returns to look for
 * requests. Where there are many such tasks, each looks less often while no
 * commands come. Sites always do. */
static int capture_wait_ms(struct runner_task *t)
{
	enum { MS_PER_CONNECTION = 100, FEW_CONNECTIONS = 4 };
	const int64_t now_us = ground_now_us(t->run->ground);
	const uint64_t command = atomic_load(&t->command_index);
	const size_t n = catalog_definition(t->spec.catalog)->n_connections;

	if (t->spec.target.connection->list[0])
		return idle_wait_ms(t);
	if (command != t->last_command || !t->command_us) {
		t->last_command = command;
		t->command_us = now_us;
	}
	if (n <= FEW_CONNECTIONS ||
	    now_us - t->command_us < (int64_t)LIMIT_SIGHT_MS * 1000)
		return RUNNER_POLL_MS;
	return n < TASK_IDLE_MS / MS_PER_CONNECTION ? (int)n * MS_PER_CONNECTION
						    : TASK_IDLE_MS;
}

static int64_t step_capture(struct runner_task *t)
{
	dead_letter_writer_step(t->dead_letters);
	capture_note_command(t->capture, atomic_load(&t->command_index));
	const int64_t wait_us = capture_step(t->capture, capture_wait_ms(t));

	runner_task_note_figures(t);
	return capture_state(t->capture) == TASK_ENDED ? -1 : wait_us;
}

static int64_t step_apply(struct runner_task *t)
{
	atomic_store(&t->is_idle, false);
	const uint64_t decided =
		atomic_load(&t->run->ground->machine.decided.index);
	const uint64_t held = runner_hold_limit(t);

	/* A task that has reached a hold is not stuck. */
	apply_note_log_end(t->apply, held < decided ? held : decided);
	int64_t wait_us = apply_step(t->apply, 0);

	if (apply_state(t->apply) == TASK_ENDED)
		return -1;
	const int64_t due_us = runner_checkpoint(t);

	wait_us = due_us < wait_us ? due_us : wait_us;
	atomic_store(&t->is_idle,
		     apply_state(t->apply) == TASK_RUNNING &&
			     wait_us >= (int64_t)TASK_IDLE_MS * 1000 &&
			     t->upto >= decided);
	return wait_us;
}

static int64_t work_once(struct runner_task *t)
{
	link_duplicates_expire(t->spec.target.duplicates);
	return t->capture ? step_capture(t) : step_apply(t);
}

/* -- opening: not all at once ---------------------------------------------- */
enum { QUEUE_US = 50 * 1000 };

static enum task_state state_of(const struct runner_task *t)
{
	return t->capture ? capture_state(t->capture) : apply_state(t->apply);
}

/* The place, and until when; -1: all are taken. */
static int take_opening(struct runner_task *t, int64_t *until_us)
{
	struct runner *r = &t->run->runner;
	int64_t now_us = ground_now_us(t->run->ground);

	*until_us = now_us + (int64_t)LIMIT_TASK_OPENING_MS * 1000;
	for (int i = 0; i < LIMIT_TASKS_OPENING; i++) {
		int64_t was_us = atomic_load(&r->opening_us[i]);
		if (was_us <= now_us &&
		    atomic_compare_exchange_strong(&r->opening_us[i], &was_us,
						   *until_us))
			return i;
	}
	return -1;
}

/* Rows flow without a thought of other sites. Whatever else a task does (it
 * opens, heals, waits for somebody) it does by the catalog in force. */
static bool must_begin_anew(struct runner_task *t)
{
	struct task_stuck stuck;

	pthread_mutex_lock(&t->lock);
	bool must = t->is_outdated &&
		    (t->is_curious || t->code || state_of(t) != TASK_RUNNING ||
		     (t->apply && apply_is_stuck(t->apply, &stuck)));
	pthread_mutex_unlock(&t->lock);
	return must;
}

/* Returns the microseconds until the next step; -1: that was the last one. */
static int64_t step_task(struct runner_task *t)
{
	int64_t until_us;

	if (must_begin_anew(t))
		return -1;
	const int64_t held_us = runner_rollback_wait(t, state_of(t));

	if (held_us)
		return held_us;
	if (state_of(t) == TASK_RUNNING)
		return work_once(t);
	int place = take_opening(t, &until_us);
	if (place < 0)
		return QUEUE_US;
	int64_t wait_us = work_once(t);
	/* It may be another one's by now. */
	atomic_compare_exchange_strong(&t->run->runner.opening_us[place],
				       &until_us, 0);
	return runner_rollback_found(t, state_of(t)) ? 0 : wait_us;
}

/* Out of everybody's sight before it is freed: a wake finds nothing. */
static void close_task(struct runner_task *t)
{
	pthread_mutex_lock(&t->lock);
	struct capture *capture = t->capture;
	struct apply *apply = t->apply;
	t->capture = NULL;
	t->apply = NULL;
	pthread_mutex_unlock(&t->lock);
	capture_free(capture);
	apply_free(apply);
	dead_letter_writer_free(t->dead_letters);
	runner_window_free(&t->window);
	pthread_mutex_lock(&t->lock);
	t->is_over = true;
	pthread_mutex_unlock(&t->lock);
}

/* -- a fresh thread for a task that rests ------------------------------------
 * A thread keeps the stack and the allocator's cache of its busiest moment, and
 * only its end gives them back. They are a quarter of what an idle task costs.
 */
enum { REST_US = 1000 * 1000 };

/* True once, when the task has rested for a while behind some work. */
static bool has_come_to_rest(struct runner_task *t)
{
	int64_t now_us = ground_now_us(t->run->ground);

	if (state_of(t) != TASK_RUNNING || t->total != t->rest_total) {
		t->rest_total = t->total;
		t->rest_us = now_us + REST_US;
	}
	if (!t->rest_us || now_us < t->rest_us)
		return false;
	t->rest_us = 0;
	return true;
}

/* However long a task says that it has nothing to do. */
static int64_t longest_wait_us(struct runner_task *t)
{
	const int ms =
		atomic_load(&t->is_idle) ? idle_wait_ms(t) : TASK_IDLE_MS;

	return (int64_t)ms * 1000;
}

static void *task_main(void *ctx);

/* The thread that runs, if any, has to end at once when this succeeds. */
static int start_thread(struct runner_task *t, struct err *e)
{
	char name[16];

	snprintf(name, sizeof(name), "%s-%u",
		 task_kind(t->id) == TASK_CAPTURE ? "cap" : "app", t->id);
	pthread_mutex_lock(&t->lock);
	t->thread_before = t->thread;
	int rc = thread_start(&t->thread, name, task_main, t, e);
	if (rc)
		t->thread = t->thread_before;
	pthread_mutex_unlock(&t->lock);
	return rc;
}

static void *task_main(void *ctx)
{
	struct runner_task *t = ctx;

	thread_join(&t->thread_before);
	thread_be_patient();
	progress_watch(&t->moved_us);
	while (!atomic_load(&t->is_stopping)) {
		give_fates(t);
		atomic_store(&t->step_us, ground_now_us(t->run->ground));
		int64_t wait_us = step_task(t);
		atomic_store(&t->step_us, 0);
		if (wait_us < 0)
			break;
		if (has_come_to_rest(t) && start_thread(t, NULL) == 0)
			return NULL;
		if (wait_us >= (int64_t)TASK_IDLE_MS * 1000)
			wait_us = longest_wait_us(t);
		(void)wakeup_wait_for(&t->wakeup, wait_us);
	}
	atomic_store(&t->step_us, ground_now_us(t->run->ground));
	close_task(t);
	runner_task_ended(t);
	return NULL;
}

/* -- life ------------------------------------------------------------------ */
int runner_task_start(struct running *run, struct runner_task *t, struct err *e)
{
	CHECK(pthread_mutex_init(&t->lock, NULL) == 0);
	t->fates_tail = &t->fates;
	t->state = TASK_STARTING;
	t->command_index = atomic_load(&run->ground->machine.decided.index);
	t->ports = runner_ports(t);
	t->started_us = t->seen_us = ground_now_us(run->ground);
	t->rest_us = t->started_us + REST_US;
	meters_open(run, t);
	t->spec.target.duplicates = link_duplicates_new(&t->spec, &t->ports);
	if (task_kind(t->id) == TASK_CAPTURE)
		t->capture = capture_new(&t->spec, &t->ports);
	else
		t->apply = apply_new(&t->spec, &t->ports);
	t->dead_letters = dead_letter_writer_new(t);
	/* What was told of it is not true any more. */
	atomic_store(&run->figures.has_news, true);
	int rc = start_thread(t, e);
	if (rc)
		close_task(t);
	return rc;
}

void runner_task_free(struct runner_task *t)
{
	thread_join(&t->thread);
	while (t->fates) {
		struct runner_fate *f = t->fates;
		t->fates = f->next;
		free(f);
	}
	link_duplicates_free(t->spec.target.duplicates);
	pthread_mutex_destroy(&t->lock);
	view_catalog_unref(t->good);
	view_unref(t->view);
	free(t->meters.rules);
	free(t);
}
