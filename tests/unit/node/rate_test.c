#include "node/run/rate.h"

#include "tests/unit/unit.h"

enum { SECOND = 1000 * 1000 };

static void test_a_rate_needs_two_seconds(void **state)
{
	struct rate r = {0};

	assert_true(rate_per_second(&r) == 0);
	rate_take(&r, 7, 100, SECOND);
	rate_take(&r, 7, 300, 2 * SECOND);
	assert_true(rate_per_second(&r) == 0);
	rate_take(&r, 7, 500, 3 * SECOND);
	assert_true(rate_per_second(&r) == 200);
}

static void test_a_rate_is_of_the_last_seconds(void **state)
{
	struct rate r = {0};
	uint64_t value = 0;

	for (int64_t i = 0; i < 100; i++) {
		value += i < 50 ? 1000 : 10;
		rate_take(&r, 1, value, i * SECOND);
	}
	assert_true(rate_per_second(&r) == 10);
}

static void test_another_count_begins_anew(void **state)
{
	struct rate r = {0};

	for (int64_t i = 0; i < 5; i++)
		rate_take(&r, 1, (uint64_t)i * 100, i * SECOND);
	assert_true(rate_per_second(&r) == 100);
	rate_take(&r, 2, 5000, 5 * SECOND);
	assert_true(rate_per_second(&r) == 0);
	for (int64_t i = 6; i < 10; i++)
		rate_take(&r, 2, 5000, i * SECOND);
	assert_true(rate_per_second(&r) == 0);
	rate_take(&r, 2, 10, 10 * SECOND); /* it went back */
	rate_take(&r, 2, 40, 13 * SECOND);
	assert_true(rate_per_second(&r) == 10);
}

static void test_time_left_is_told_only_when_it_is_known(void **state)
{
	assert_int_equal(rate_left_us(100, 300, 50), 4 * SECOND);
	assert_int_equal(rate_left_us(100, 300, 0), 0);
	assert_int_equal(rate_left_us(100, 0, 50), 0);
	assert_int_equal(rate_left_us(300, 300, 50), 0);
	assert_int_equal(rate_left_us(400, 300, 50), 0);
	assert_int_equal(rate_left_us(0, UINT64_MAX, 0.001), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_rate_needs_two_seconds),
		cmocka_unit_test(test_a_rate_is_of_the_last_seconds),
		cmocka_unit_test(test_another_count_begins_anew),
		cmocka_unit_test(test_time_left_is_told_only_when_it_is_known),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
