/* Fencing: of the owners of an apply task only the newest writes, wherever the
 * others stand, and only at its checkpoint. */
#include "tests/it/connector/suite.h"

#include <stdio.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"

/* A newer owner comes; the sink goes on with the one that it has. */
static struct apply_handle *take_over(uint64_t epoch)
{
	struct apply_handle *newer = NULL;

	sink_must(sink_open_apply(epoch, &newer));
	return newer;
}

static void hand_to(struct apply_handle *newer)
{
	sink_close_apply(sink.apply);
	sink.apply = newer;
}

static void test_fence_stops_an_older_epoch(void **state)
{
	struct apply_handle *stale = NULL;

	sink_open(NULL, "");
	suite_write(SUITE_WHOLE, "put 1,old");
	struct apply_handle *newer = take_over(11);
	assert_int_equal(sink.applied, 1);
	assert_int_equal(suite_try(SUITE_WHOLE, "put 2,zombie"), ERR_FENCED);
	sink_expect_rows("1=old");
	assert_int_equal(sink_open_apply(10, &stale), ERR_FENCED);
	assert_null(stale);
	hand_to(newer);
	sink.applied = 1;
	suite_write(SUITE_WHOLE, "put 2,new");
}

static void test_fence_lets_no_place_be_left_out_or_written_twice(void **state)
{
	sink_open(NULL, "");
	suite_write(SUITE_WHOLE, "put 1,once");
	sink.applied = 0;
	assert_int_equal(suite_try(SUITE_WHOLE, "put 1,twice"), ERR_FENCED);
	sink.applied = 7;
	/* A file may be an older copy by now, which is to be opened anew. */
	assert_int_equal(suite_try(SUITE_WHOLE, "put 2,hole"),
			 suite_has(RIG_SERVER) ? ERR_FENCED : ERR_NETWORK);
	sink_reopen(12);
	assert_int_equal(sink.applied, 1);
	sink_expect_rows("1=once");
}

/* A stale owner is told at the first call. */
static void test_fence_stands_in_front_of_the_first_piece(void **state)
{
	static const char *const changes[] = {"epoch = 99",
					      "epoch = 10, applied_index = 5"};
	char sql[128];

	sink_open(NULL, "");
	suite_write(SUITE_WHOLE, "put 0,before");
	for (size_t i = 0; i < 2; i++) {
		snprintf(sql, sizeof sql, "update %s set %s",
			 rig_kind.sql.checkpoint, changes[i]);
		rig_run(rig, sql);
		assert_int_equal(suite_try(SUITE_FIRST, "fill 1>100"),
				 ERR_FENCED);
	}
	sink_expect_rows("0=before");
}

/* A frozen owner in the middle of its transaction holds the checkpoint. */
static void test_fence_ends_an_owner_that_stands_still(void **state)
{
	suite_needs(RIG_SERVER);
	sink_open(NULL, "");
	suite_write(SUITE_FIRST, "fill 1>100");
	int64_t before_ms = rig_now_ms();
	struct apply_handle *newer = take_over(11);
	assert_true(rig_now_ms() - before_ms < rig_kind.takeover_ms);
	assert_int_equal(sink.applied, 0);
	assert_int_equal(suite_try(SUITE_NEXT, "fill 101>200"), ERR_NETWORK);
	int error = suite_try(SUITE_LAST, "fill 201>300");
	assert_true(error == ERR_NETWORK || error == ERR_FENCED);
	sink_expect_rows("");
	hand_to(newer);
	suite_write(SUITE_WHOLE, "put 3,new");
	sink_expect_rows("3=new");
}

static void test_fence_pieces_go_with_their_owner(void **state)
{
	sink_open(NULL, "");
	suite_write(SUITE_FIRST, "put 1,a");
	sink.applied = 99;
	sink_reopen(11);
	assert_int_equal(sink.applied, 0);
	sink_expect_rows("");
}

struct opener {
	struct thread thread;
	uint32_t task_id;
	int error;
	struct err why;
};

static void *opener_run(void *ctx)
{
	struct opener *o = ctx;
	const struct apply_setup setup = {.target = rig->target,
					  .tables = rig->tables,
					  .n_tables = rig->n_tables,
					  .task_id = o->task_id,
					  .epoch = 1};
	struct apply_handle *h = NULL;
	uint64_t index;

	o->error = rig_kind.connector->apply.open(&setup, &h, &index, &o->why);
	sink_close_apply(h);
	return NULL;
}

/* Each of them finds that our table is not there yet. */
static void test_fence_lets_tasks_begin_together(void **state)
{
	enum { TASKS = 6, ROUNDS = 5 };
	static struct opener openers[TASKS];

	suite_open("create table t(id bigint primary key)");
	for (int round = 0; round < ROUNDS; round++) {
		for (uint32_t i = 0; i < TASKS; i++) {
			openers[i] =
				(struct opener){.task_id = SINK_TASK + i * 64};
			sink_must(thread_start(&openers[i].thread, "opener",
					       opener_run, &openers[i],
					       &sink.why));
		}
		for (size_t i = 0; i < TASKS; i++)
			thread_join(&openers[i].thread);
		for (size_t i = 0; i < TASKS; i++)
			rig_must(openers[i].error, &openers[i].why);
		rig_run(rig, rig_kind.sql.drop_ours);
	}
}

static void test_fence_outlasts_a_crash_of_the_server(void **state)
{
	suite_needs(RIG_SERVER);
	sink_open(NULL, "");
	rig_kind.crash(rig);
	int error = suite_try(SUITE_WHOLE, "put 1,x");
	hand_to(NULL);
	int open_error = sink_open_apply(11, &sink.apply);
	rig_kind.revive(rig);
	assert_int_equal(error, ERR_NETWORK);
	assert_int_equal(open_error, ERR_NETWORK);
	sink_reopen(11);
	suite_write(SUITE_WHOLE, "put 1,x");
	sink_expect_rows("1=x");
}

const struct CMUnitTest suite_fence[] = {
	cmocka_unit_test(test_fence_stops_an_older_epoch),
	cmocka_unit_test(test_fence_lets_no_place_be_left_out_or_written_twice),
	cmocka_unit_test(test_fence_stands_in_front_of_the_first_piece),
	cmocka_unit_test(test_fence_ends_an_owner_that_stands_still),
	cmocka_unit_test(test_fence_pieces_go_with_their_owner),
	cmocka_unit_test(test_fence_lets_tasks_begin_together),
	cmocka_unit_test(test_fence_outlasts_a_crash_of_the_server),
	{0},
};
