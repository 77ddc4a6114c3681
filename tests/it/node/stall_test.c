/* A node whose disk hangs while the event loop's thread writes to it. */
#include "tests/it/node/support.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/ask.h"

enum { PAUSE_MS = 10, VALUE_BYTES = 100 };

/* NULL removes it. */
static void set_variable(const char *name, const char *value)
{
	/* No other thread of this test reads the environment. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	assert_int_equal(value ? setenv(name, value, 1) : unsetenv(name), 0);
}

static uint64_t commit_index_of(struct fleet *f, unsigned i)
{
	Synod__Admin__Response *answer = status_of(f, i);
	const uint64_t index = answer->status->self->commit_index;

	answer_free(answer);
	return index;
}

static void wait_for_hang(struct fleet *f, unsigned i)
{
	for (int ms = 0; ms < WAIT_MS; ms += PAUSE_MS) {
		if (file_says(fleet_log(f, i), " hangs"))
			return;
		(void)poll(NULL, 0, PAUSE_MS);
	}
	fail_msg("no write of node %u hangs", i);
}

/* False: the disk had been slow, so the write was left to the log thread. */
static bool hang_a_follower(const char *flag)
{
	struct fleet *f = fleet_of(3, "");
	struct err e = {0};
	unsigned leader = fleet_up(f);
	const unsigned victim = (leader + 1) % 3;

	fleet_kill(f, victim);
	set_variable("LD_PRELOAD", STALL_SHIM);
	const int rc = fleet_start(f, victim, &e);
	set_variable("LD_PRELOAD", NULL);
	must(rc, &e);
	must(fleet_wait_ready(f, WAIT_MS, &leader, &e), &e);
	fleet_equal(f);

	assert_int_equal(close(open(flag, O_CREAT | O_CLOEXEC, 0600)), 0);
	append_values(f, leader, (struct values){0, 1, VALUE_BYTES});
	wait_for_hang(f, victim);
	const bool is_loop = file_says(fleet_log(f, victim), "loop hangs");
	append_values(f, leader, (struct values){1, 20, VALUE_BYTES});
	/* It answers, and has not committed what it could not write. */
	for (int i = 0; i < 3; i++)
		assert_true(commit_index_of(f, victim) <
			    commit_index_of(f, leader));

	assert_int_equal(unlink(flag), 0);
	fleet_equal(f);
	expect_values(f, victim, (struct values){0, 21, VALUE_BYTES});
	fleet_close(f);
	return is_loop;
}

static void test_a_node_answers_while_its_write_hangs(void **state)
{
	char dir[] = P_tmpdir "/synod-stall-XXXXXX", flag[sizeof(dir) + 8];

	assert_non_null(mkdtemp(dir));
	join(flag, sizeof(flag), dir, "/flag");
	set_variable("STALL_FILE", flag);
	/* On a disk that is always slow, the loop's thread never writes. */
	for (int i = 0; i < 3 && !hang_a_follower(flag); i++)
		print_message("the log thread made the write\n");
	remove_tree(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_node_answers_while_its_write_hangs),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
