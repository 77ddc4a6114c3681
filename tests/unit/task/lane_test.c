#include "node/task/capture/lane.h"

#include "tests/unit/unit.h"

#define SECOND_US INT64_C(1000000)

static const struct window_bounds bounds = {.min = 100, .max = 10000};

/* Logs batches of 100 bytes, whose tickets and indexes are first to last. */
static void log_batches(struct lane *l, uint64_t first, uint64_t last)
{
	for (uint64_t i = first; i <= last; i++) {
		lane_add(l, i, 100, 1);
		lane_accept(l, i, i);
	}
}

static void test_batches_in_flight_count_until_withdrawn(void **state)
{
	struct lane l = {0};

	log_batches(&l, 1, 3);
	lane_add(&l, 4, 50, 1);
	assert_int_equal(lane_bytes_after(&l, 0), 350);
	assert_int_equal(lane_bytes_after(&l, 2), 150);
	assert_int_equal(lane_bytes_after(&l, UINT64_MAX), 50);
	lane_forget(&l, 2);
	lane_withdraw(&l);
	assert_int_equal(lane_bytes_after(&l, 2), 100);
	assert_int_equal(lane_bytes_after(&l, 3), 0);
	lane_free(&l);
}

static void test_a_long_backlog_takes_few_marks(void **state)
{
	struct lane l = {0};

	log_batches(&l, 1, 1000000);
	assert_in_range(l.n, 1, 2000);
	assert_in_range(lane_bytes_after(&l, 500000), 50000000, 51000000);
	lane_free(&l);
}

static void test_the_window_follows_the_targets(void **state)
{
	struct lane l = {0};

	log_batches(&l, 1, 120);
	lane_pace(&l, 0, bounds, SECOND_US);
	assert_int_equal(l.window, bounds.min);
	lane_pace(&l, 10, bounds, 2 * SECOND_US);
	assert_int_equal(l.window, bounds.min + 2000);
	lane_pace(&l, 100, bounds, 3 * SECOND_US);
	assert_int_equal(l.window, bounds.max);
	lane_pace(&l, 101, bounds, 4 * SECOND_US);
	assert_int_equal(l.window, bounds.min + 200);
	lane_free(&l);
}

static void test_a_standstill_widens_the_window(void **state)
{
	struct lane l = {0};

	log_batches(&l, 1, 10);
	lane_pace(&l, 0, bounds, SECOND_US);
	lane_widen(&l, 2 * SECOND_US);
	assert_int_equal(l.window, bounds.min);
	lane_widen(&l, 4 * SECOND_US);
	lane_widen(&l, 5 * SECOND_US);
	assert_int_equal(l.window, 2 * bounds.min);
	lane_free(&l);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_batches_in_flight_count_until_withdrawn),
		cmocka_unit_test(test_a_long_backlog_takes_few_marks),
		cmocka_unit_test(test_the_window_follows_the_targets),
		cmocka_unit_test(test_a_standstill_widens_the_window),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
