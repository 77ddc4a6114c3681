/* The event loop of a node, on the installed libuv. */
#include "node/loop/loop.h"

#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/loop/stand_in.h"
#include "tests/unit/unit.h"

enum { TURNS_MAX = 100, PIPES = 3, WAKES = 200 };

struct rig {
	struct loop loop;
	struct mailbox mailbox;
	struct histogram lag_us, turn_us;
	unsigned n_turns, n_notes, n_polls;
	struct note notes[PIPES];
	atomic_uint n_taken, n_signals;
};

static void open_rig(struct rig *r, int64_t (*turn)(void *ctx))
{
	static const int signals[LOOP_SIGNALS] = {SIGTERM, SIGINT, SIGHUP,
						  SIGUSR2};
	const struct loop_hooks hooks = {.ctx = r, .turn = turn};
	struct err e = {0};

	histogram_clear(&r->lag_us);
	histogram_clear(&r->turn_us);
	r->loop.lag_us = &r->lag_us;
	r->loop.turn_us = &r->turn_us;
	r->loop.mailbox = &r->mailbox;
	mailbox_init(&r->mailbox, SIZE_MAX, loop_notify, &r->loop);
	assert_int_equal(loop_open(&r->loop, &hooks, signals, &e), 0);
}

static void close_rig(struct rig *r)
{
	mailbox_close(&r->mailbox);
	mailbox_destroy(&r->mailbox);
	loop_close(&r->loop);
}

static unsigned take_notes(struct rig *r)
{
	unsigned n = 0;

	for (struct note *at = mailbox_take(&r->mailbox); at; at = at->next)
		n++;
	return n;
}

/* It gives in at last, so that a failure is not an endless loop. */
static int64_t stop_and_ask_for_more(void *ctx)
{
	struct rig *r = ctx;

	loop_stop(&r->loop);
	return ++r->n_turns < TURNS_MAX ? 0 : INT64_MAX;
}

static void test_a_stop_wins_over_a_turn_that_is_due(void **state)
{
	static struct rig r;

	open_rig(&r, stop_and_ask_for_more);

	loop_run(&r.loop);

	assert_int_equal(r.n_turns, 1);
	close_rig(&r);
}

static void post_once(uv_poll_t *poll, int status, int events)
{
	struct rig *r = poll->data;

	assert_true(mailbox_post(&r->mailbox, &r->notes[r->n_polls++]));
	uv_poll_stop(poll);
}

static int64_t take_and_stop(void *ctx)
{
	struct rig *r = ctx;

	r->n_notes = take_notes(r);
	loop_stop(&r->loop);
	return INT64_MAX;
}

/* The first turn is due from the start, and still comes after the poll. */
static void test_one_turn_follows_all_sockets_of_a_poll(void **state)
{
	static struct rig r;
	uv_poll_t polls[PIPES];
	int fds[PIPES][2];
	uint64_t count;

	open_rig(&r, take_and_stop);
	for (int i = 0; i < PIPES; i++) {
		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds[i]),
				 0);
		assert_int_equal(write(fds[i][1], "x", 1), 1);
		assert_int_equal(uv_poll_init(&r.loop.uv, &polls[i], fds[i][0]),
				 0);
		polls[i].data = &r;
		uv_poll_start(&polls[i], UV_READABLE, post_once);
	}

	loop_run(&r.loop);

	assert_int_equal(r.n_notes, PIPES);
	/* The loop did not wake itself. */
	assert_int_equal(read(r.loop.wake_fd, &count, sizeof count), -1);
	close_rig(&r);
	for (int i = 0; i < PIPES; i++) {
		close(fds[i][0]);
		close(fds[i][1]);
	}
}

static void *post_one_by_one(void *ctx)
{
	struct rig *r = ctx;

	for (unsigned i = 0; i < WAKES; i++) {
		CHECK(mailbox_post(&r->mailbox, &r->notes[0]));
		while (atomic_load(&r->n_taken) <= i)
			sched_yield();
	}
	return NULL;
}

static int64_t count_notes(void *ctx)
{
	struct rig *r = ctx;
	const unsigned n = take_notes(r);

	if (atomic_fetch_add(&r->n_taken, n) + n == WAKES)
		loop_stop(&r->loop);
	return INT64_MAX;
}

/* Without its timer, the loop depends on every wake-up. */
static void stop_timer(uv_prepare_t *prepare)
{
	struct rig *r = prepare->data;

	if (uv_timer_get_due_in(&r->loop.timer) > 0)
		uv_timer_stop(&r->loop.timer);
}

static void test_no_wake_up_is_lost(void **state)
{
	static struct rig r;
	uv_prepare_t prepare = {.data = &r};
	struct thread poster;

	open_rig(&r, count_notes);
	uv_prepare_init(&r.loop.uv, &prepare);
	uv_prepare_start(&prepare, stop_timer);
	assert_int_equal(
		thread_start(&poster, "post", post_one_by_one, &r, NULL), 0);
	alarm(60);

	loop_run(&r.loop);

	alarm(0);
	thread_join(&poster);
	assert_int_equal(atomic_load(&r.n_taken), WAKES);
	close_rig(&r);
}

static int64_t do_nothing(void *ctx)
{
	return INT64_MAX;
}

static void count_signal(void *ctx, int signum)
{
	struct rig *r = ctx;

	atomic_fetch_add(&r->n_signals, 1);
}

/* A thread that waits for the disk runs no handler. The mask imitates that. */
static void test_the_stand_in_handles_signals(void **state)
{
	static struct rig r;
	struct stand_in *stand_in;
	sigset_t blocked, before;

	open_rig(&r, do_nothing);
	r.loop.hooks.signal = count_signal;
	assert_int_equal(stand_in_open(&stand_in, &r.loop, NULL), 0);
	sigemptyset(&blocked);
	sigaddset(&blocked, SIGUSR2);
	assert_int_equal(pthread_sigmask(SIG_BLOCK, &blocked, &before), 0);
	alarm(60);

	assert_int_equal(kill(getpid(), SIGUSR2), 0);
	stand_in_begin(stand_in);
	while (atomic_load(&r.n_signals) == 0)
		(void)poll(NULL, 0, 1);
	assert_true(stand_in_end(stand_in));

	alarm(0);
	assert_int_equal(pthread_sigmask(SIG_SETMASK, &before, NULL), 0);
	stand_in_close(stand_in);
	close_rig(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_stop_wins_over_a_turn_that_is_due),
		cmocka_unit_test(test_one_turn_follows_all_sockets_of_a_poll),
		cmocka_unit_test(test_no_wake_up_is_lost),
		cmocka_unit_test(test_the_stand_in_handles_signals),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
