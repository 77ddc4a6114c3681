/* A forwarded proposal is taken once, and a node that starts again and again is
 * heard all the same. */
#include "cluster/replica/forward.h"

#include "tests/unit/unit.h"

static void test_forward_takes_each_number_once_and_rising(void **state)
{
	struct forward_watermarks m = {0};

	assert_true(forward_watermarks_take(&m, 7, 1));
	assert_false(forward_watermarks_take(&m, 7, 1));
	assert_true(forward_watermarks_take(&m, 7,
					    5)); /* those between were lost */
	assert_false(forward_watermarks_take(&m, 7, 3));
	assert_true(forward_watermarks_take(&m, 7, 6));
}

static void test_forward_counts_each_start_by_itself(void **state)
{
	struct forward_watermarks m = {0};

	assert_true(forward_watermarks_take(&m, 7, 9));
	assert_true(forward_watermarks_take(&m, 8, 1));
	assert_false(forward_watermarks_take(&m, 7, 9)); /* a late copy */
	assert_true(forward_watermarks_take(&m, 7, 10));
	assert_false(forward_watermarks_take(&m, 8, 1));
}

static void test_forward_hears_every_start(void **state)
{
	struct forward_watermarks m = {0};

	for (uint64_t boot = 1; boot <= 10 * FORWARD_BOOTS; boot++) {
		assert_true(forward_watermarks_take(&m, boot, 1));
		assert_false(forward_watermarks_take(&m, boot, 1));
		assert_true(forward_watermarks_take(&m, boot, 2));
	}
}

static void test_forward_drops_the_start_that_appeared_first(void **state)
{
	struct forward_watermarks m = {0};
	uint64_t boot;

	/* The first one speaks last: its place in the order stays. */
	for (boot = 1; boot <= FORWARD_BOOTS; boot++)
		assert_true(forward_watermarks_take(&m, boot, 4));
	assert_true(forward_watermarks_take(&m, 1, 5));
	assert_true(forward_watermarks_take(&m, boot, 1));
	for (boot = 2; boot <= FORWARD_BOOTS; boot++)
		assert_false(forward_watermarks_take(&m, boot, 4));
	assert_false(forward_watermarks_take(&m, FORWARD_BOOTS + 1, 1));
	assert_true(forward_watermarks_take(&m, 1, 5)); /* forgotten */
}

static void test_forward_refuses_what_nobody_sends(void **state)
{
	struct forward_watermarks m = {0};

	assert_false(forward_watermarks_take(&m, 0, 1));
	assert_false(forward_watermarks_take(&m, 7, 0));
	assert_true(forward_watermarks_take(&m, 7, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_forward_takes_each_number_once_and_rising),
		cmocka_unit_test(test_forward_counts_each_start_by_itself),
		cmocka_unit_test(test_forward_hears_every_start),
		cmocka_unit_test(
			test_forward_drops_the_start_that_appeared_first),
		cmocka_unit_test(test_forward_refuses_what_nobody_sends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
