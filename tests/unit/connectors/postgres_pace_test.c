/* How many sessions parallel apply uses. */
#include "connectors/postgres/pace.h"

#include "tests/unit/unit.h"

static void test_parts_follow_the_target_and_the_link(void **state)
{
	struct pg_pace pace = {0};

	assert_false(pace_is_large(&pace, 100));
	assert_true(pace_is_large(&pace, 4000));
	/* With a quick target, the task itself limits the rate. */
	assert_int_equal(pace_count_parts(&pace, 4000, 4, 100), 1);
	pace_note(&pace, 4000, 60000);
	pace_note(&pace, 4000, 60000);
	assert_int_equal(pace_count_parts(&pace, 100, 4, 100), 1);
	assert_int_equal(pace_count_parts(&pace, 4000, 4, 100), 4);
	assert_int_equal(pace_count_parts(&pace, 4000, 2, 100), 2);
	assert_int_equal(pace_count_parts(&pace, 4000, 4, 10000), 1);
	/* One slow group is a stall, and two are a slow target. */
	pace_note(&pace, 100, 100000);
	assert_int_equal(pace_count_parts(&pace, 100, 4, 100), 1);
	pace_note(&pace, 100, 100000);
	assert_int_equal(pace_count_parts(&pace, 100, 4, 100), 4);
}

static void test_the_default_needs_more_than_one_cpu(void **state)
{
	static const size_t sessions[] = {1, 2, 2, 3, 4, 4};

	for (size_t i = 0; i < sizeof sessions / sizeof *sessions; i++)
		assert_int_equal(pace_default_sessions(i + 1), sessions[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_parts_follow_the_target_and_the_link),
		cmocka_unit_test(test_the_default_needs_more_than_one_cpu),
	};

	return cmocka_run_group_tests_name("connectors.postgres_pace", tests,
					   NULL, NULL);
}
