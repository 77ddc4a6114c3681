#include "node/ground/pulse.h"

#include "proto/limits.h"
#include "tests/unit/unit.h"

enum { MS = 1000 };

static void test_broken_connection_says_lost_soon(void **state)
{
	struct pulse p = {.down_us = 100 * MS, .heard_us = 99 * MS};

	assert_false(pulse_is_lost(&p, 0, (100 + LIMIT_LOST_MS - 1) * MS));
	assert_true(pulse_is_lost(&p, 0, (100 + LIMIT_LOST_MS) * MS));
	assert_int_equal(pulse_detect_us(&p, (100 + LIMIT_LOST_MS) * MS),
			 LIMIT_LOST_MS * MS);
}

static void test_connection_that_is_back_says_nothing(void **state)
{
	struct pulse p = {.is_connected = true,
			  .down_us = 100 * MS,
			  .heard_us = 120 * MS};

	assert_false(pulse_is_lost(&p, 0, 1000 * MS));
}

static void test_silence_says_lost_late(void **state)
{
	struct pulse p = {.is_connected = true, .heard_us = 50 * MS};

	assert_false(pulse_is_lost(&p, 0, (50 + LIMIT_SILENT_MS - 1) * MS));
	assert_true(pulse_is_lost(&p, 0, (50 + LIMIT_SILENT_MS) * MS));
}

static void test_own_standstill_is_nobodys_silence(void **state)
{
	struct pulse p = {.is_connected = true, .heard_us = 50 * MS};

	assert_false(pulse_is_lost(&p, 9000 * MS, 9001 * MS));
	/* And one that broke while nobody looked gets its moment. */
	struct pulse broken = {.down_us = 60 * MS};
	assert_false(pulse_is_lost(&broken, 9000 * MS, 9001 * MS));
	assert_true(
		pulse_is_lost(&broken, 9000 * MS, (9000 + LIMIT_LOST_MS) * MS));
}

/* A node that is dead for minutes was given a task after each standstill of the
 * leader, for a moment. */
static void test_lost_one_stays_lost_over_a_standstill(void **state)
{
	struct pulse p = {.down_us = 60 * MS, .heard_us = 59 * MS};
	struct pulse well = {.is_connected = true, .heard_us = 4990 * MS};

	pulse_stall(&p, 0, 5000 * MS);
	pulse_stall(&well, 0, 5000 * MS);
	assert_true(pulse_is_lost(&p, 9000 * MS, 9001 * MS));
	assert_false(pulse_is_lost(&well, 9000 * MS, 9001 * MS));
	/* Until it is back. */
	p.is_connected = true;
	p.heard_us = 9002 * MS;
	assert_false(pulse_is_lost(&p, 9000 * MS, 9003 * MS));
	p.is_connected = false;
	p.down_us = 9500 * MS;
	assert_false(pulse_is_lost(&p, 9000 * MS, 9501 * MS));
}

static void test_never_connected_gets_time_to_come(void **state)
{
	struct pulse p = {0};

	assert_false(pulse_is_lost(&p, 10 * MS, 500 * MS));
	assert_true(pulse_is_lost(&p, 10 * MS, (10 + LIMIT_SILENT_MS) * MS));
}

static void test_quorum_is_as_old_as_its_last_member(void **state)
{
	const int64_t two[] = {70, 90}, four[] = {10, 90, 70, 80}, one[] = {5};

	/* One of two others makes a quorum of three, two of four one of five.
	 */
	assert_int_equal(pulse_quorum_us(two, 2), 90);
	assert_int_equal(pulse_quorum_us(four, 4), 80);
	assert_int_equal(pulse_quorum_us(one, 1), 5);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_broken_connection_says_lost_soon),
		cmocka_unit_test(test_connection_that_is_back_says_nothing),
		cmocka_unit_test(test_silence_says_lost_late),
		cmocka_unit_test(test_own_standstill_is_nobodys_silence),
		cmocka_unit_test(test_lost_one_stays_lost_over_a_standstill),
		cmocka_unit_test(test_never_connected_gets_time_to_come),
		cmocka_unit_test(test_quorum_is_as_old_as_its_last_member),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
