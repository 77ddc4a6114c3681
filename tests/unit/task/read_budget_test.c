/* The read budget, on a simulated clock. */
#include "node/task/reconcile/compare/read_budget.h"

#include "tests/unit/unit.h"

enum { STEP_US = 200 * 1000, TICK_US = 1000, MINUTE_US = 60 * 1000 * 1000 };

/* Lets each reader read whenever it may, for an hour. */
static void run_readers(const struct read_share *shares, size_t n,
			int64_t *read_us)
{
	int64_t ends_us[READ__N] = {0};

	for (int64_t now_us = 0; now_us < INT64_C(60) * MINUTE_US;
	     now_us += TICK_US)
		for (size_t i = 0; i < n; i++) {
			if (ends_us[i] > now_us)
				continue;
			if (ends_us[i]) {
				read_budget_charge(&shares[i], now_us - STEP_US,
						   now_us);
				read_us[i] += STEP_US;
			}
			ends_us[i] = read_budget_wait_us(&shares[i], now_us)
					     ? 0
					     : now_us + STEP_US;
		}
}

static int64_t permille_of_hour(int64_t us)
{
	return (us / 1000 + 1800) / 3600;
}

static void test_one_reader_gets_the_whole_share(void **state)
{
	struct read_budget b;
	const struct read_share share = {&b, READ_VERIFICATION, 5, 1, 0};
	int64_t read_us = 0;

	read_budget_init(&b);
	run_readers(&share, 1, &read_us);
	assert_int_equal(permille_of_hour(read_us), 50);
	read_budget_clear(&b);
}

static void test_readers_split_the_share_despite_a_credit(void **state)
{
	struct read_budget b;
	const struct read_share shares[] = {
		{&b, READ_VERIFICATION, 10, 1, 0},
		{&b, READ_CASCADES, 10, 2, MINUTE_US / 2}};
	int64_t read_us[2] = {0};

	read_budget_init(&b);
	run_readers(shares, 2, read_us);
	assert_in_range(permille_of_hour(read_us[0]), 48, 52);
	assert_in_range(permille_of_hour(read_us[1]), 24, 27);
	read_budget_clear(&b);
}

static void test_idle_time_earns_nothing(void **state)
{
	struct read_budget b;
	const struct read_share share = {&b, READ_VERIFICATION, 5, 1, 0};

	read_budget_init(&b);
	read_budget_restore(&b, READ_VERIFICATION, 1000, 0);
	assert_int_equal(read_budget_wait_us(&share, 400), 600);
	read_budget_charge(&share, MINUTE_US, MINUTE_US + 100);
	assert_int_equal(read_budget_wait_us(&share, MINUTE_US + 100), 1900);
	read_budget_clear(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_reader_gets_the_whole_share),
		cmocka_unit_test(test_readers_split_the_share_despite_a_credit),
		cmocka_unit_test(test_idle_time_earns_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
