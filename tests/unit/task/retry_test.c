/* What follows from an error, and when it is tried again. */

#include "node/task/task.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

static enum task_state after(int code)
{
	struct task_retry r;

	task_retry_init(&r, 1);
	return task_retry_failed(&r, code, 0);
}

static void test_retry_each_class_has_its_state(void **state)
{
	assert_int_equal(after(ERR_FENCED), TASK_ENDED);
	assert_int_equal(after(ERR_NETWORK), TASK_RETRYING);
	assert_int_equal(after(ERR_TIMEOUT), TASK_RETRYING);
	assert_int_equal(after(ERR_BUSY), TASK_RETRYING);
	assert_int_equal(after(ERR_SYSTEM), TASK_RETRYING);
	assert_int_equal(after(ERR_PERMISSION), TASK_BLOCKED);
	assert_int_equal(after(ERR_SCHEMA), TASK_BLOCKED);
	assert_int_equal(after(ERR_GAP), TASK_BLOCKED);
	assert_int_equal(after(ERR_DATA), TASK_BLOCKED);
	assert_int_equal(after(ERR_INVALID), TASK_BLOCKED);
}

static void test_retry_waits_longer_each_time_and_never_too_long(void **state)
{
	struct task_retry r;
	int64_t max_us = TASK_RETRY_MS_MIN * 1000;

	task_retry_init(&r, 7);
	for (int i = 0; i < 40; i++) {
		task_retry_failed(&r, ERR_NETWORK, 0);
		assert_in_range(r.circuit.due_us, max_us / 2, max_us);
		max_us *= 2;
		if (max_us > (int64_t)TASK_RETRY_MS_MAX * 1000)
			max_us = (int64_t)TASK_RETRY_MS_MAX * 1000;
	}
	task_retry_succeeded(&r);
	task_retry_failed(&r, ERR_NETWORK, 0);
	assert_in_range(r.circuit.due_us, 0, TASK_RETRY_MS_MIN * 1000);
}

static int64_t wait_ms_after(struct task_retry *r, int code)
{
	task_retry_failed(r, code, 0);
	return r->circuit.due_us / 1000;
}

static void test_retry_and_breaker_of_a_sync_set_the_pauses(void **state)
{
	Synod__Definition__Sync sync;
	Synod__Definition__Retry retry = SYNOD__DEFINITION__RETRY__INIT;
	Synod__Definition__Breaker breaker = SYNOD__DEFINITION__BREAKER__INIT;
	struct task_retry r;

	synod__definition__sync__init(&sync);
	retry.first_ms = 200;
	retry.max_ms = 30000;
	breaker.open_after = 3;
	breaker.probe_ms = 10000;
	sync.retry = &retry;
	sync.breaker = &breaker;
	task_retry_init(&r, 7);
	task_retry_tune(&r, &sync);
	assert_in_range(wait_ms_after(&r, ERR_NETWORK), 100, 200);
	assert_in_range(wait_ms_after(&r, ERR_NETWORK), 200, 400);
	assert_false(r.circuit.is_open);
	assert_int_equal(wait_ms_after(&r, ERR_NETWORK), 10000);
	assert_true(r.circuit.is_open);
	assert_int_equal(wait_ms_after(&r, ERR_PERMISSION), 20000);
	assert_int_equal(wait_ms_after(&r, ERR_NETWORK), 30000);
	task_retry_succeeded(&r);
	assert_false(r.circuit.is_open);
	assert_int_equal(wait_ms_after(&r, ERR_PERMISSION), TASK_BLOCKED_MS);
}

static void test_retry_without_keys_never_opens(void **state)
{
	Synod__Definition__Sync sync;
	struct task_retry r;

	synod__definition__sync__init(&sync);
	task_retry_init(&r, 7);
	task_retry_tune(&r, &sync);
	for (int i = 0; i < 40; i++)
		assert_int_equal(wait_ms_after(&r, ERR_PERMISSION),
				 TASK_BLOCKED_MS);
	assert_false(r.circuit.is_open);
}

static void test_retry_what_a_person_must_do_is_said(void **state)
{
	assert_non_null(task_hint(&(struct err){.code = ERR_PERMISSION}));
	assert_non_null(task_hint(&(struct err){.code = ERR_SCHEMA}));
	assert_non_null(task_hint(&(struct err){.code = ERR_GAP}));
	assert_null(task_hint(&(struct err){.code = ERR_FENCED}));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_retry_each_class_has_its_state),
		cmocka_unit_test(
			test_retry_waits_longer_each_time_and_never_too_long),
		cmocka_unit_test(
			test_retry_and_breaker_of_a_sync_set_the_pauses),
		cmocka_unit_test(test_retry_without_keys_never_opens),
		cmocka_unit_test(test_retry_what_a_person_must_do_is_said),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
