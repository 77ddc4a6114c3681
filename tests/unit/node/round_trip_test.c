#include "node/run/round_trip.h"

#include "base/err.h"
#include "tests/unit/unit.h"

static void test_one_slow_sample_changes_nothing(void **state)
{
	struct round_trip_probe r = {0};

	for (int i = 0; i < ROUND_TRIP_SAMPLES; i++) {
		assert_int_equal(round_trip_estimate_us(&r), 0);
		assert_true(r.due_us <= ROUND_TRIP_SOON_US);
		round_trip_note(&r, 200 + i, true, 0);
	}
	assert_int_equal(r.due_us, ROUND_TRIP_EVERY_US);
	for (int i = 0; i < ROUND_TRIP_SAMPLES - 1; i++) {
		round_trip_note(&r, 40000, true, 0);
		assert_in_range(round_trip_estimate_us(&r), 200, 202);
		assert_int_equal(r.due_us, ROUND_TRIP_SOON_US);
	}
	round_trip_note(&r, 40000, true, 0);
	assert_int_equal(round_trip_estimate_us(&r), 40000);
	assert_int_equal(r.due_us, ROUND_TRIP_EVERY_US);
}

static void test_failures_back_off_and_keep_the_estimate(void **state)
{
	struct round_trip_probe r = {.samples_us = {300, 200, 400}};

	round_trip_note_failure(&r, ERR_NETWORK, 0);
	const int64_t first_us = r.due_us;

	for (int i = 0; i < 100; i++)
		round_trip_note_failure(&r, ERR_NETWORK, 0);
	assert_int_equal(r.due_us, 64 * first_us);
	assert_int_equal(round_trip_estimate_us(&r), 200);
}

static void test_a_rejected_login_is_not_repeated_soon(void **state)
{
	struct round_trip_probe r = {0};

	round_trip_note_failure(&r, ERR_PERMISSION, 0);
	assert_int_equal(r.due_us / 1000000, 3600);
}

static void test_a_node_without_a_zone_measures_less_often(void **state)
{
	struct round_trip_probe r = {.samples_us = {200, 200, 200}};

	round_trip_note(&r, 200, false, 0);
	assert_int_equal(r.due_us, ROUND_TRIP_EVERY_US);
	for (int i = 0; i < 100; i++)
		round_trip_note(&r, 200, false, 0);
	assert_int_equal(r.due_us, 16 * (int64_t)ROUND_TRIP_EVERY_US);
	round_trip_note(&r, 40000, false, 0);
	assert_int_equal(r.due_us, ROUND_TRIP_SOON_US);
	round_trip_note(&r, 200, false, 0);
	assert_int_equal(r.due_us, ROUND_TRIP_EVERY_US);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_slow_sample_changes_nothing),
		cmocka_unit_test(test_failures_back_off_and_keep_the_estimate),
		cmocka_unit_test(test_a_rejected_login_is_not_repeated_soon),
		cmocka_unit_test(
			test_a_node_without_a_zone_measures_less_often),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
