/* Apply: when batches are written, and what becomes of one that fails. */
#include "node/task/apply/target/target.h"

#include "apply_rig.h"
#include "proto/batching.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

#define SECOND_US INT64_C(1000000)
#define HOUR_US (3600 * SECOND_US)

static Synod__Definition__Sync *sync_of(struct rig *r)
{
	return (void *)(uintptr_t)catalog_sync(r->catalog, RIG_ONE_WAY);
}

static int teardown(void **state)
{
	sync_of(*state)->batching = NULL;
	sync_of(*state)->breaker = NULL;
	return rig_teardown(state);
}

/* Every minute, and the task has opened its target. */
static int setup(void **state)
{
	static Synod__Definition__Batching b =
		SYNOD__DEFINITION__BATCHING__INIT;

	rig_setup(state);
	b.every_ms = 60000;
	sync_of(*state)->batching = &b;
	((struct rig *)*state)->spec.level = LEVEL_NOW;
	rig_steps(*state, 2);
	return 0;
}

static int setup_fallback(void **state)
{
	static Synod__Definition__Breaker b = SYNOD__DEFINITION__BREAKER__INIT;
	static Synod__Definition__Fallback f =
		SYNOD__DEFINITION__FALLBACK__INIT;

	rig_setup(state);
	f.behind_ms = 10000;
	f.every_ms = 60000;
	b.fallback = &f;
	sync_of(*state)->breaker = &b;
	rig_steps(*state, 2);
	return 0;
}

static void run_at(struct rig *r, int64_t seconds)
{
	r->now_us = seconds * SECOND_US;
	rig_steps(r, 30);
}

static void test_changes_wait_and_are_then_netted(void **state)
{
	struct rig *r = *state;
	struct task_stuck stuck;

	RIG_TXN(r, 3, 1, 2);
	RIG_TXN(r, 4, 2, 3);
	run_at(r, 1);
	RIG_TXN(r, 6, 1, 1);
	run_at(r, 59);
	assert_int_equal(r->n_writes, 0);
	assert_false(apply_is_stuck(r->apply, &stuck));
	rig_restart(r);
	run_at(r, 60);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 6);
	ASSERT_KEYS(r, 1, 2, 3);
	assert_int_equal(r->n_netted, 3);
	assert_in_range(r->counted.lag_us, 0, SECOND_US);
	RIG_TXN(r, 7, 1);
	run_at(r, 119);
	assert_int_equal(r->n_writes, 1);
}

static void test_a_late_batch_is_lag(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	run_at(r, 100);
	assert_in_range(r->counted.lag_us, 40 * SECOND_US, 41 * SECOND_US);
}

static void test_a_request_or_a_load_ends_the_wait(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1, 1);
	run_at(r, 1);
	r->request_at = r->decided = 4;
	run_at(r, 2);
	ASSERT_KEYS(r, 1);
	RIG_TXN(r, 5, 2, 2);
	run_at(r, 3);
	ASSERT_KEYS(r, 1);
	rig_txn(r, &(struct rig_txn){.index = 6,
				     .keys = (const int64_t[]){7},
				     .n = 1,
				     .op = CHANGE_READ});
	run_at(r, 4);
	ASSERT_KEYS(r, 1, 2, 7);
}

static void test_a_batch_ends_between_source_transactions(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1, 1);
	rig_txn(r, &(struct rig_txn){.index = 4,
				     .keys = (const int64_t[]){1, 2},
				     .n = 2,
				     .op = CHANGE_PUT,
				     .is_segment = true});
	run_at(r, 60);
	assert_int_equal(r->applied, 3);
	ASSERT_KEYS(r, 1);
	RIG_TXN(r, 5, 3);
	run_at(r, 120);
	assert_int_equal(r->applied, 5);
	ASSERT_KEYS(r, 1, 1, 2, 3);
}

static void test_a_rejected_batch_is_written_in_order(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1, 13, 1);
	r->refused_key = 13;
	run_at(r, 60);
	assert_string_equal(r->event, "net_batch_abandoned");
	assert_int_equal(r->n_proposed, 1);
	rig_park(r, 13);
	rig_fate(r, 0, 6);
	rig_steps(r, 5);
	ASSERT_KEYS(r, 1, 1);
}

static void test_each_change_of_a_parked_key_is_a_dead_letter(void **state)
{
	struct rig *r = *state;

	rig_park(r, 13);
	RIG_TXN(r, 3, 1, 13, 1, 13);
	run_at(r, 60);
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(r->n_proposed, i + 1);
		rig_fate(r, i, 4 + i);
		rig_steps(r, 3);
	}
	ASSERT_KEYS(r, 1);
	assert_int_equal(r->n_letters, 2);
}

static void test_a_batch_of_many_pieces_is_one_transaction(void **state)
{
	enum { ROWS = 300, ENTRIES = 20 };
	struct rig *r = *state;
	int64_t keys[ROWS];

	for (uint64_t i = 0; i < ENTRIES; i++) {
		for (size_t k = 0; k < ROWS; k++)
			keys[k] = (int64_t)(1 + i % (ENTRIES / 2) * ROWS + k);
		rig_txn(r, &(struct rig_txn){.index = 3 + i,
					     .keys = keys,
					     .n = ROWS,
					     .op = CHANGE_PUT});
	}
	r->now_us = 60 * SECOND_US;
	for (size_t i = 0; i < 30 && !r->is_open; i++)
		rig_step(r);
	assert_true(r->is_open);
	r->breaks = RIG_BREAK_BEFORE;
	run_at(r, 61);
	run_at(r, 62);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, ROWS * ENTRIES / 2);
}

static void test_a_batch_is_split_at_its_memory_limit(void **state)
{
	enum { ENTRIES = 100, TEXT_BYTES = 200000 };
	struct rig *r = *state;

	r->spec.apart_min = LIMIT_NET_BYTES;
	r->text_bytes = TEXT_BYTES;
	for (int64_t i = 0; i < ENTRIES; i++)
		RIG_TXN(r, 3 + (uint64_t)i, 1, 2 + 4 * i, 3 + 4 * i, 4 + 4 * i,
			5 + 4 * i);
	run_at(r, 60);
	run_at(r, 61);
	assert_int_equal(r->applied, 2 + ENTRIES);
	assert_int_equal(r->n_writes, 2);
	assert_int_equal(r->n_keys, 4 * ENTRIES + 2);
	assert_true(r->writes[0].n * TEXT_BYTES < LIMIT_NET_BYTES);
}

static void test_only_the_last_large_value_is_fetched(void **state)
{
	struct rig *r = *state;

	r->spec.apart_min = 1000;
	r->text_bytes = 5000;
	RIG_TXN(r, 3, 1);
	r->text_bytes = 6000;
	RIG_TXN(r, 4, 1);
	run_at(r, 60);
	assert_int_equal(r->n_fetched, 1);
	assert_int_equal(r->written_bytes, 6000);
}

static void test_fallback_lasts_while_the_target_is_behind(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1, 1);
	run_at(r, 9);
	ASSERT_KEYS(r, 1, 1);
	RIG_TXN(r, 4, 2, 2);
	r->now_us = 20 * SECOND_US;
	r->write_us = 15 * SECOND_US;
	rig_steps(r, 1);
	RIG_TXN(r, 5, 3);
	rig_steps(r, 1);
	ASSERT_KEYS(r, 1, 1, 2, 3);
	/* This came while the batch was written, and is far behind again. */
	RIG_TXN(r, 6, 4, 4);
	r->log[6].time_us = 21 * SECOND_US;
	r->write_us = 0;
	run_at(r, 79);
	assert_true(breaker_is_fallback(r->apply));
	assert_int_equal(r->applied, 5);
	run_at(r, 81);
	assert_false(breaker_is_fallback(r->apply));
	RIG_TXN(r, 7, 5, 5);
	run_at(r, 82);
	ASSERT_KEYS(r, 1, 1, 2, 3, 4, 5, 5);
}

static void test_batches_start_only_within_the_window(void **state)
{
	const int64_t day_us = 20000 * (24 * HOUR_US);
	Synod__Definition__Batching b = SYNOD__DEFINITION__BATCHING__INIT;
	char text[BATCHING_WINDOW_TEXT];

	assert_false(batching_parse_window("22:00-22:00", &b));
	assert_false(batching_parse_window("22:60-23:00", &b));
	assert_false(batching_parse_window("25:00-06:00", &b));
	assert_false(batching_parse_window("2:00-06:00", &b));
	assert_true(batching_parse_window("22:00-06:00", &b));
	assert_string_equal(batching_window_text(&b, text), "22:00-06:00");
	b.every_ms = 3 * 3600 * 1000;
	assert_int_equal(batching_next_us(&b, day_us + 12 * HOUR_US),
			 day_us + 22 * HOUR_US);
	assert_int_equal(batching_next_us(&b, day_us + 22 * HOUR_US),
			 day_us + 25 * HOUR_US);
	assert_int_equal(batching_next_us(&b, day_us + 4 * HOUR_US),
			 day_us + 22 * HOUR_US);
	/* A target that was down all night waits for the next one. */
	assert_int_equal(batching_due_us(&b, day_us, day_us + 5 * HOUR_US),
			 day_us + HOUR_US);
	assert_int_equal(batching_due_us(&b, day_us, day_us + 6 * HOUR_US),
			 day_us + 22 * HOUR_US);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_changes_wait_and_are_then_netted),
		TEST(test_a_late_batch_is_lag),
		TEST(test_a_request_or_a_load_ends_the_wait),
		TEST(test_a_batch_ends_between_source_transactions),
		TEST(test_a_rejected_batch_is_written_in_order),
		TEST(test_each_change_of_a_parked_key_is_a_dead_letter),
		TEST(test_a_batch_of_many_pieces_is_one_transaction),
		TEST(test_a_batch_is_split_at_its_memory_limit),
		TEST(test_only_the_last_large_value_is_fetched),
		cmocka_unit_test_setup_teardown(
			test_fallback_lasts_while_the_target_is_behind,
			setup_fallback, teardown),
		cmocka_unit_test(test_batches_start_only_within_the_window),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
