/* Brief stalls move no task and elect nobody, and a task without fencing stays
 * with a silent node until the longest lease is over. Rows flow meanwhile. Each
 * case has a new cluster, whose timeouts no earlier stall has lengthened. */
#include "tests/it/node/support.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "bench/flow.h"
#include "bench/work.h"
#include "proto/limits.h"

enum {
	NODES = 3,
	LINE_MAX_BYTES = 1024,
	PAUSE_MS = 450,
	/* A machine that stretches a pause beyond this has caused an outage. */
	PAUSE_MAX_MS = 550,
	HOGS_PER_CPU = 8,
	HOGS_MAX = 256,
	HOG_MS = 4000,
};

struct world {
	struct fleet *fleet;
	struct side a, b;
	struct flow *flow;
	unsigned leader, follower;
	/* Counted at the end of the setup. */
	unsigned n_starts, n_elections;
	struct process hogs[HOGS_MAX];
};

static int64_t now_us(void)
{
	const struct clock clock = clock_system();

	return clock_mono_us(&clock);
}

/* The length of a fault. No test waits for a fact with it. */
static void hold_ms(long ms)
{
	const struct timespec pause = {ms / 1000, ms % 1000 * 1000000};

	nanosleep(&pause, NULL);
}

/* Lines with that text in the logs of all nodes. */
static unsigned count_lines(struct world *w, const char *text)
{
	char line[LINE_MAX_BYTES];
	unsigned n = 0;

	for (unsigned i = 0; i < NODES; i++) {
		FILE *in = fopen(fleet_log(w->fleet, i), "re");

		assert_non_null(in);
		while (fgets(line, sizeof line, in))
			n += strstr(line, text) != NULL;
		assert_int_equal(fclose(in), 0);
	}
	return n;
}

static void wait_for_new_row(struct world *w)
{
	struct err e = {0};
	int64_t at_us;

	must(flow_wait(w->flow, now_us(), WAIT_MS, &at_us, &e), &e);
}

static void make_file(const char *path, off_t size)
{
	FILE *f = fopen(path, "ae");

	assert_non_null(f);
	assert_int_equal(ftruncate(fileno(f), size), 0);
	assert_int_equal(fclose(f), 0);
}

static void start_nodes(struct world *w)
{
	struct err e = {0};

	/* The writer thread has not been started yet. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	assert_int_equal(setenv("LD_PRELOAD", SLOW_DISK_SHIM, 1), 0);
	const int rc = fleet_start_all(w->fleet, &e);

	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	assert_int_equal(unsetenv("LD_PRELOAD"), 0);
	must(rc, &e);
	must(fleet_wait_ready(w->fleet, WAIT_MS, &w->leader, &e), &e);
}

static int setup(void **state)
{
	const struct fleet_config cfg = {.synodd = SYNODD, .n_nodes = NODES};
	struct world *w = calloc(1, sizeof *w);
	char text[4096], path[FLEET_PATH_MAX + 32];
	struct err e = {0};

	must(fleet_open(&w->fleet, &cfg, &e), &e);
	side_sqlite(&w->a, "a", fleet_dir(w->fleet));
	side_sqlite(&w->b, "b", fleet_dir(w->fleet));
	must(flow_prepare(&w->a, &w->b, &e), &e);
	join(path, sizeof path, fleet_dir(w->fleet), "/news");
	make_file(path, 0);
	start_nodes(w);
	(void)snprintf(text, sizeof text,
		       "synod: 1\nconnections:\n%.1500s%.1500s"
		       "  news: { type: lines, path: %s }\nsyncs:\n"
		       "  copy: { from: a, to: [b, news], tables: [flow] }\n",
		       w->a.yaml, w->b.yaml, path);
	must(work_define(w->fleet, text, &e), &e);
	must(work_wait_running(w->fleet, &e), &e);
	must(flow_start(&w->flow, &w->a, &w->b, &e), &e);
	wait_for_new_row(w);
	must(fleet_wait_ready(w->fleet, WAIT_MS, &w->leader, &e), &e);
	w->follower = (w->leader + 1) % NODES;
	w->n_starts = count_lines(w, "event=task_start ");
	w->n_elections = count_lines(w, "state=leader");
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	for (size_t i = 0; i < HOGS_MAX; i++)
		process_kill(&w->hogs[i]);
	flow_free(w->flow);
	fleet_close(w->fleet);
	free(w);
	return 0;
}

/* Once every node has caught up, any decision of the leader is in the logs. */
static void expect_no_failover(struct world *w)
{
	struct err e = {0};
	unsigned leader;

	wait_for_new_row(w);
	must(fleet_wait_ready(w->fleet, WAIT_MS, &leader, &e), &e);
	assert_int_equal(count_lines(w, "state=leader"), w->n_elections);
	assert_int_equal(count_lines(w, "event=task_start "), w->n_starts);
}

/* -- frozen processes ------------------------------------------------------ */
/* Returns the milliseconds that it really took. */
static int64_t pause_nodes(struct world *w, unsigned bits, long ms)
{
	const int64_t from_us = now_us();

	for (unsigned i = 0; i < NODES; i++)
		if (bits >> i & 1)
			fleet_freeze(w->fleet, i);
	hold_ms(ms);
	for (unsigned i = 0; i < NODES; i++)
		if (bits >> i & 1)
			fleet_thaw(w->fleet, i);
	return (now_us() - from_us) / 1000;
}

static void expect_harmless_pause(struct world *w, unsigned bits)
{
	if (pause_nodes(w, bits, PAUSE_MS) > PAUSE_MAX_MS)
		skip();
	expect_no_failover(w);
}

static void test_paused_leader(void **state)
{
	struct world *w = *state;

	expect_harmless_pause(w, 1U << w->leader);
}

static void test_paused_followers(void **state)
{
	struct world *w = *state;

	expect_harmless_pause(w, ~(1U << w->leader));
}

/* Longer than the election timeout, the lease and the deadline. */
static void test_all_nodes_paused_together(void **state)
{
	struct world *w = *state;

	if (pause_nodes(w, ~0U, 1100) > LIMIT_LEASE_MS - 200)
		skip();
	expect_no_failover(w);
}

/* -- slow disks ------------------------------------------------------------ */
/* Returns when a write has begun to take that long. */
static void slow_down(struct world *w, unsigned i, long ms)
{
	const int64_t end_us = now_us() + WAIT_MS * 1000LL;
	char path[FLEET_PATH_MAX + 32], text[64];

	(void)snprintf(path, sizeof path, "%.160s/slow-%d", fleet_dir(w->fleet),
		       (int)fleet_pid(w->fleet, i));
	(void)snprintf(text, sizeof text, "slow write of %ld ms", ms);
	make_file(path, ms);
	while (ms && !file_says(fleet_log(w->fleet, i), text)) {
		assert_true(now_us() < end_us);
		hold_ms(5);
	}
}

static void test_slow_disk_of_the_leader(void **state)
{
	struct world *w = *state;

	slow_down(w, w->leader, PAUSE_MS);
	slow_down(w, w->leader, 0);
	expect_no_failover(w);
}

/* The second write outlasts the deadline, but the event loop runs. */
static void test_very_slow_disk_of_a_follower(void **state)
{
	struct world *w = *state;

	slow_down(w, w->follower, 50);
	slow_down(w, w->follower, 1200);
	slow_down(w, w->follower, 0);
	expect_no_failover(w);
}

/* -- an overloaded machine ------------------------------------------------- */
static void test_cpu_overload(void **state)
{
	static const char *const argv[] = {"sh", "-c", "while :; do :; done",
					   NULL};
	const struct process_spec spec = {argv, "/dev/null"};
	const long n = HOGS_PER_CPU * sysconf(_SC_NPROCESSORS_ONLN);
	struct world *w = *state;
	struct err e = {0};

	for (long i = 0; i < n && i < HOGS_MAX; i++)
		must(process_start(&w->hogs[i], &spec, &e), &e);
	hold_ms(HOG_MS);
	expect_no_failover(w);
}

/* -- a target without fencing ---------------------------------------------- */
static void test_unfenced_task_outwaits_the_longest_lease(void **state)
{
	static const char started[] = "event=task_start task=copy/news/apply";
	struct world *w = *state;
	struct err e = {0};

	must(work_move(w->fleet, "copy/news/apply", w->follower, &e), &e);
	wait_for_new_row(w);
	const unsigned n_before = count_lines(w, started);
	const int64_t from_us = now_us();

	fleet_freeze(w->fleet, w->follower);
	while (count_lines(w, started) == n_before) {
		assert_true(now_us() - from_us < WAIT_MS * 1000LL);
		hold_ms(5);
	}
	/* A slow machine can only make this later. */
	assert_true(now_us() - from_us > LIMIT_LEASE_MS * 1000LL);
}

/* -- a dead node ----------------------------------------------------------- */
static void wait_for_warning(struct world *w, const char *event)
{
	const int64_t end_us = now_us() + WAIT_MS * 1000LL;
	char text[256];

	for (unsigned i = 0;; i = (i + 1) % NODES) {
		(void)snprintf(text, sizeof text,
			       "level=warn node=%.64s event=%.64s ",
			       fleet_name(w->fleet, i), event);
		if (count_lines(w, text))
			return;
		assert_true(now_us() < end_us);
		hold_ms(5);
	}
}

static void test_dead_node_and_lost_quorum_are_warnings(void **state)
{
	struct world *w = *state;
	struct err e = {0};

	must(work_move(w->fleet, "copy/b/apply", w->follower, &e), &e);
	fleet_kill(w->fleet, w->follower);
	wait_for_warning(w, "peer_down");
	wait_for_warning(w, "failover");
	wait_for_new_row(w);
	fleet_kill(w->fleet, w->leader);
	wait_for_warning(w, "lease_expired");
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_paused_leader),
		TEST(test_paused_followers),
		TEST(test_all_nodes_paused_together),
		TEST(test_slow_disk_of_the_leader),
		TEST(test_very_slow_disk_of_a_follower),
		TEST(test_cpu_overload),
		TEST(test_unfenced_task_outwaits_the_longest_lease),
		TEST(test_dead_node_and_lost_quorum_are_warnings),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
