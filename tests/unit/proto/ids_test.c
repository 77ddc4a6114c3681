#include "base/endian.h"
#include "proto/ids.h"
#include "proto/limits.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static connection_set pair_of(uint32_t a, uint32_t b)
{
	return (connection_set)1 << a | (connection_set)1 << b;
}

static void test_a_set_comes_back_in_both_forms(void **state)
{
	for (uint32_t id = 1; id <= LIMIT_CONNECTIONS; id++) {
		const connection_set set = pair_of(id, (id + 1) / 2);
		uint8_t fixed[CONNECTION_SET_BYTES];
		struct value_buf buf = {0};
		connection_set back;

		size_t len = connection_set_put(fixed, set);
		assert_int_equal(connection_set_get(fixed, &back), len);
		assert_true(back == set);
		connection_set_write(&buf, set);
		struct value_reader in = value_reader(value_buf_view(&buf));
		assert_true(connection_set_read(&in) == set);
		assert_ptr_equal(in.at, in.end);
		assert_int_equal(connection_first(set), (id + 1) / 2);
		value_buf_free(&buf);
	}
	assert_int_equal(connection_first(pair_of(100, 127)), 100);
}

static void test_what_was_released_is_written_as_then(void **state)
{
	uint8_t fixed[CONNECTION_SET_BYTES];

	assert_int_equal(connection_set_put(fixed, pair_of(1, 63)), 8);
	assert_true(get_u64(fixed) == pair_of(1, 63));
	assert_int_equal(task_capture_id(63), 63);
	assert_int_equal(task_apply_id(5, 63), 5 * 64 + 63);
}

static void test_a_task_says_whose_it_is(void **state)
{
	for (uint32_t id = 1; id <= LIMIT_CONNECTIONS; id++) {
		const uint32_t apply = task_apply_id(TASK_SYNC_MAX, id);

		assert_int_equal(task_kind(task_capture_id(id)), TASK_CAPTURE);
		assert_int_equal(task_connection(task_capture_id(id)), id);
		assert_int_equal(task_kind(apply), TASK_APPLY);
		assert_int_equal(task_connection(apply), id);
		assert_int_equal(task_sync(apply), TASK_SYNC_MAX);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_set_comes_back_in_both_forms),
		cmocka_unit_test(test_what_was_released_is_written_as_then),
		cmocka_unit_test(test_a_task_says_whose_it_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
