/* What a node believes of captures that other nodes run. */
#include "node/run/task_progress.h"

#include <stdlib.h>

#include "node/node.h"
#include "node/run/runner_task.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"

enum { OWNER = 2, EPOCH = 7, START_US = 60 * 1000 * 1000 };

static int64_t fake_now(void *ctx)
{
	return *(const int64_t *)ctx;
}

static int64_t now_us;

static int setup(void **state)
{
	struct node *n = mem_zero(1, sizeof *n);

	now_us = START_US;
	n->ground.clock = (struct clock){&now_us, fake_now, fake_now};
	n->ground.config.id = 1;
	n->run.ground = &n->ground;
	*state = n;
	return 0;
}

static int teardown(void **state)
{
	struct node *n = *state;

	figures_clear(&n->run.figures);
	free(n);
	return 0;
}

/* The owner tells of one task under this epoch; 0: of none. */
static void tell(struct node *n, uint64_t epoch, bool is_starting)
{
	Synod__Peer__TaskFigures task, *list[] = {&task};
	Synod__Peer__Figures body;

	synod__peer__task_figures__init(&task);
	synod__peer__figures__init(&body);
	task.task_id = task_capture_id(1);
	task.epoch = epoch;
	task.is_starting = is_starting;
	body.tasks = list;
	body.n_tasks = epoch != 0;
	struct blob *frame = codec_seal(CODEC_FIGURES, &body.base);
	assert_true(figures_take(&n->run, OWNER, frame));
	blob_unref(frame);
}

/* Its owner reported that it runs, at the start of the test. */
static bool is_starting(struct node *n)
{
	const struct task t = {.id = task_capture_id(1),
			       .node_id = OWNER,
			       .epoch = EPOCH,
			       .reported_us = START_US};

	return figures_is_starting(&n->run, &t);
}

static void test_a_capture_has_begun_when_its_owner_says_so(void **state)
{
	struct node *n = *state;

	tell(n, 0, false); /* packed before it was assigned */
	assert_true(is_starting(n));
	tell(n, EPOCH - 1, false); /* as the owner had it before */
	assert_true(is_starting(n));
	tell(n, EPOCH, true);
	assert_true(is_starting(n));
	tell(n, EPOCH, false);
	assert_false(is_starting(n));
}

/* Cut off from the owner we know no more than the log does. */
static void test_a_report_is_believed_when_nothing_is_heard(void **state)
{
	struct node *n = *state;

	assert_true(is_starting(n));
	now_us += FIGURES_OLD_US + 1;
	assert_false(is_starting(n));
}

/* The owner tells of an apply task, and this node takes note. */
static void tell_stuck(struct node *n, const struct task *t, uint64_t stuck_us)
{
	Synod__Peer__TaskFigures task, *list[] = {&task};
	Synod__Peer__Figures body;

	synod__peer__task_figures__init(&task);
	synod__peer__figures__init(&body);
	task.task_id = t->id;
	task.epoch = t->epoch;
	task.stuck_us = stuck_us;
	body.tasks = list;
	body.n_tasks = 1;
	struct blob *frame = codec_seal(CODEC_FIGURES, &body.base);
	assert_true(figures_take(&n->run, OWNER, frame));
	blob_unref(frame);
	figures_stuck_note(&n->run, t);
}

static void test_a_wait_outlasts_the_owner_of_its_task(void **state)
{
	struct node *n = *state;
	struct task t = {
		.id = task_apply_id(1, 2), .node_id = OWNER, .epoch = EPOCH};

	tell_stuck(n, &t, 50000000);
	t.epoch++;
	now_us += 2000000;
	figures_stuck_note(&n->run, &t);
	assert_int_equal(figures_stuck_us(&n->run, t.id), 52000000);
	tell_stuck(n, &t, 0);
	assert_int_equal(figures_stuck_us(&n->run, t.id), 0);
	tell_stuck(n, &t, 9000000);
	now_us += START_US;
	assert_int_equal(figures_stuck_us(&n->run, t.id), 0);
}

static void test_a_task_that_nobody_reports_on_is_stuck(void **state)
{
	struct node *n = *state;
	const struct task t = {
		.id = task_apply_id(1, 2), .node_id = OWNER, .epoch = EPOCH};

	n->ground.view.leader_id = OWNER;
	figures_stuck_note(&n->run, &t);
	now_us += 1000000;
	assert_int_equal(figures_stuck_us(&n->run, t.id), 0);
	now_us += 5000000;
	figures_stuck_note(&n->run, &t);
	assert_int_equal(figures_stuck_us(&n->run, t.id), 6000000);
	tell_stuck(n, &t, 0);
	assert_int_equal(figures_stuck_us(&n->run, t.id), 0);
}

static void test_a_long_call_is_stuck_only_when_no_data_moves(void **state)
{
	struct runner_task t = {.is.state = GOAL_RUNNING, .step_us = now_us};

	assert_int_equal(figures_stuck_judge(&t, now_us + 4000000).for_us, 0);
	assert_int_equal(figures_stuck_judge(&t, now_us + 9000000).for_us,
			 9000000);
	/* Sending the request is not progress. */
	t.moved_us = now_us + 1000;
	assert_int_equal(figures_stuck_judge(&t, now_us + 9000000).for_us,
			 9000000);
	t.moved_us = now_us + 8000000;
	assert_int_equal(figures_stuck_judge(&t, now_us + 9000000).for_us, 0);
	assert_int_equal(figures_stuck_judge(&t, now_us + 14000000).for_us,
			 6000000);
}

static void test_a_task_that_is_fenced_or_cannot_stop_is_stuck(void **state)
{
	struct runner_task t = {
		.is = {.state = GOAL_STOPPING, .told_us = now_us}};

	assert_int_equal(figures_stuck_judge(&t, now_us + 1000000).for_us, 0);
	assert_string_equal(figures_stuck_judge(&t, now_us + 6000000).phase,
			    "stop");
	t.is = (struct goal_running){.state = GOAL_ENDED, .ended_us = now_us};
	t.state = TASK_ENDED;
	assert_string_equal(figures_stuck_judge(&t, now_us).phase, "fenced");
}

/* A frame arrives from a peer whose clock is ahead by offset_ms. It took
 * here_ms, and our last frame took there_ms (negative: none has arrived).
 * Returns the estimated offset. */
static int64_t estimate_ms(struct node *n, int64_t offset_ms, int64_t here_ms,
			   int64_t there_ms)
{
	uint64_t peers[] = {3, n->ground.config.id};
	int64_t readings_us[] = {START_US, (-offset_ms - there_ms) * 1000};
	Synod__Peer__Figures body;

	synod__peer__figures__init(&body);
	body.wall_us = now_us + (offset_ms - here_ms) * 1000;
	body.clock_peers = peers;
	body.clock_readings_us = readings_us;
	body.n_clock_peers = body.n_clock_readings_us = there_ms < 0 ? 1 : 2;
	struct blob *frame = codec_seal(CODEC_FIGURES, &body.base);
	assert_true(figures_take(&n->run, OWNER, frame));
	blob_unref(frame);
	return n->run.figures.list[0].clock_ahead_us / 1000;
}

static void test_a_delay_is_not_a_clock_offset(void **state)
{
	assert_int_equal(estimate_ms(*state, 0, 800, -1), 0);
	assert_int_equal(estimate_ms(*state, 0, 800, 1), 0);
	assert_int_equal(estimate_ms(*state, 0, 1, 800), 0);
	assert_int_equal(estimate_ms(*state, 0, 9000, 9000), 0);
}

static void test_a_clock_offset_lasts_until_it_is_corrected(void **state)
{
	for (int64_t sign = -1; sign <= 1; sign += 2) {
		assert_int_equal(estimate_ms(*state, sign * 700, 1, 1),
				 sign * 699);
		assert_int_equal(estimate_ms(*state, sign * 700, 900, 900),
				 sign * 699);
		assert_int_equal(estimate_ms(*state, 0, 1, 1), sign);
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_capture_has_begun_when_its_owner_says_so),
		TEST(test_a_task_that_nobody_reports_on_is_stuck),
		TEST(test_a_long_call_is_stuck_only_when_no_data_moves),
		TEST(test_a_task_that_is_fenced_or_cannot_stop_is_stuck),
		TEST(test_a_report_is_believed_when_nothing_is_heard),
		TEST(test_a_delay_is_not_a_clock_offset),
		TEST(test_a_clock_offset_lasts_until_it_is_corrected),
		TEST(test_a_wait_outlasts_the_owner_of_its_task),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
