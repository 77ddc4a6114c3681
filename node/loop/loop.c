#include "node/loop/loop.h"

#include <errno.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"

enum {
	NS_PER_US = 1000,
	NS_PER_MS = 1000 * 1000,
	/* Work that arrives during a turn gets another turn without a poll in
	 * between, within these limits. */
	BURST_TURNS = 4,
	BURST_NS = 200 * NS_PER_US,
	STALL_MS = 25,
};

static bool has_work(struct loop *l)
{
	return atomic_load(&l->is_wanted) || !mailbox_is_empty(l->mailbox);
}

/* The timer's purpose is to end the poll. It fires only if it expires between
 * two polls, and the turn then still waits for the sockets to be read. */
static void on_timer(uv_timer_t *timer)
{
	struct loop *l = timer->data;

	atomic_store(&l->is_wanted, true);
}

/* libuv's timers count milliseconds from a clock that it reads once a round. */
static void schedule_turn(struct loop *l, int64_t wait_us)
{
	uint64_t wait_ms = LOOP_SLEEP_MS_MAX;

	if (wait_us < (int64_t)LOOP_SLEEP_MS_MAX * 1000)
		wait_ms = wait_us <= 0 ? 0 : (uint64_t)(wait_us + 999) / 1000;
	uv_update_time(&l->uv);
	l->sleep_ms = wait_ms;
	l->due_ms = uv_now(&l->uv) + wait_ms;
	l->due_ns = uv_hrtime() + wait_ms * NS_PER_MS;
	CHECK(uv_timer_start(&l->timer, on_timer, wait_ms, 0) == 0);
}

/* Returns microseconds until the next turn is needed. */
static int64_t run_turns(struct loop *l, uint64_t first_ns)
{
	uint64_t begin_ns = first_ns;

	for (int i = 1;; i++) {
		/* The exchange orders the turn after a waker's writes. */
		(void)atomic_exchange(&l->is_wanted, false);
		const int64_t wait_us = l->hooks.turn(l->hooks.ctx);
		const uint64_t end_ns = uv_hrtime();

		histogram_add(l->turn_us, (end_ns - begin_ns) / NS_PER_US);
		if (l->is_stopped || i == BURST_TURNS ||
		    end_ns - first_ns > BURST_NS ||
		    (wait_us > 0 && !has_work(l)))
			return wait_us;
		begin_ns = end_ns;
	}
}

/* The flag is set before the last check for work, and a waker reads it after it
 * has published its work. At least one of the two sees the other. */
static void before_poll(uv_prepare_t *prepare)
{
	struct loop *l = prepare->data;

	atomic_store(&l->is_polling, true);
	if (!has_work(l))
		return;
	atomic_store(&l->is_polling, false);
	CHECK(uv_timer_start(&l->timer, on_timer, 0, 0) == 0);
}

static void after_poll(uv_check_t *check)
{
	struct loop *l = check->data;
	const bool is_due = uv_now(&l->uv) >= l->due_ms;

	atomic_store(&l->is_polling, false);
	if (l->is_stopped || (!is_due && !has_work(l)))
		return;
	const uint64_t now_ns = uv_hrtime();
	/* Other callbacks or a busy machine delayed the turn. Raft's deadlines
	 * are late by as much. */
	if (is_due)
		histogram_add(l->lag_us,
			      now_ns > l->due_ns
				      ? (now_ns - l->due_ns) / NS_PER_US
				      : 0);
	schedule_turn(l, run_turns(l, now_ns));
}

static void on_wake(uv_poll_t *poll, int status, int events)
{
	struct loop *l = poll->data;
	eventfd_t count;

	(void)eventfd_read(l->wake_fd, &count);
}

static void on_signal(uv_signal_t *signal, int signum)
{
	struct loop *l = signal->data;

	l->hooks.signal(l->hooks.ctx, signum);
	loop_wake(l);
}

static int watch_signals(struct loop *l, const int *signals)
{
	int rc = 0;

	for (int i = 0; i < LOOP_SIGNALS && !rc; i++) {
		rc = uv_signal_init(&l->uv, &l->signals[i]);
		l->signals[i].data = l;
		if (!rc)
			rc = uv_signal_start(&l->signals[i], on_signal,
					     signals[i]);
	}
	/* A peer that went away is an error of the write, not of the process.
	 */
	signal(SIGPIPE, SIG_IGN);
	return rc;
}

/* uv_async_t would write to its descriptor even while the loop is awake, and
 * makes the loop spin in sched_yield until a preempted waker continues. */
static int watch_wakes(struct loop *l)
{
	l->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (l->wake_fd < 0)
		return uv_translate_sys_error(errno);
	const int rc = uv_poll_init(&l->uv, &l->wake, l->wake_fd);

	l->wake.data = l;
	return rc ? rc : uv_poll_start(&l->wake, UV_READABLE, on_wake);
}

static int start_handles(struct loop *l, const int *signals)
{
	CHECK(uv_timer_init(&l->uv, &l->timer) == 0);
	CHECK(uv_prepare_init(&l->uv, &l->prepare) == 0);
	CHECK(uv_check_init(&l->uv, &l->check) == 0);
	l->timer.data = l->prepare.data = l->check.data = l;
	CHECK(uv_prepare_start(&l->prepare, before_poll) == 0);
	CHECK(uv_check_start(&l->check, after_poll) == 0);
	const int rc = watch_wakes(l);

	return rc ? rc : watch_signals(l, signals);
}

int loop_open(struct loop *l, const struct loop_hooks *hooks,
	      const int *signals, struct err *e)
{
	int rc = uv_loop_init(&l->uv);

	if (rc == 0) {
		l->is_open = true;
		l->hooks = *hooks;
		thread_own(&l->owner);
		rc = start_handles(l, signals);
	}
	if (rc)
		return err_set(e, ERR_SYSTEM,
			       "could not start the event loop: %s; "
			       "check the limit on open files (LimitNOFILE)",
			       uv_strerror(rc));
	return 0;
}

void loop_interrupt(struct loop *l)
{
	CHECK(eventfd_write(l->wake_fd, 1) == 0);
}

/* The loop's own thread is here only from a callback, after the wait. */
void loop_notify(void *loop)
{
	struct loop *l = loop;

	if (atomic_exchange(&l->is_polling, false) &&
	    !thread_is_owner(&l->owner))
		loop_interrupt(l);
}

void loop_wake(void *loop)
{
	struct loop *l = loop;

	atomic_store(&l->is_wanted, true);
	loop_notify(l);
}

bool loop_was_stalled(struct loop *l)
{
	const uint64_t before_ns = l->asked_ns;
	const uint64_t extra_ms = l->sleep_ms > LOOP_TURN_MS_MAX
					  ? l->sleep_ms - LOOP_TURN_MS_MAX
					  : 0;

	l->asked_ns = uv_hrtime();
	return l->asked_ns - before_ns > (STALL_MS + extra_ms) * NS_PER_MS;
}

bool loop_run_once(struct loop *l)
{
	ON_THREAD(&l->owner);
	if (!l->is_stopped)
		uv_run(&l->uv, UV_RUN_ONCE);
	return !l->is_stopped;
}

void loop_run(struct loop *l)
{
	schedule_turn(l, 0);
	while (loop_run_once(l))
		if (l->hooks.between)
			l->hooks.between(l->hooks.ctx);
}

void loop_stop(struct loop *l)
{
	l->is_stopped = true;
	uv_stop(&l->uv);
}

static void close_handle(uv_handle_t *handle, void *ctx)
{
	if (!uv_is_closing(handle))
		uv_close(handle, NULL);
}

void loop_close(struct loop *l)
{
	if (!l->is_open)
		return;
	uv_walk(&l->uv, close_handle, NULL);
	uv_run(&l->uv, UV_RUN_DEFAULT);
	CHECK(uv_loop_close(&l->uv) == 0);
	if (l->wake_fd >= 0)
		close(l->wake_fd);
	l->is_open = false;
}
