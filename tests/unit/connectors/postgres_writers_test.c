/* Writers of PostgreSQL: whose changes of a row the log has. */
#include "connectors/postgres/writers.h"

#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static void learn(struct writers *w, uint64_t id)
{
	struct value_buf ids = {0};

	value_buf_varint(&ids, (uint32_t)id);
	pg_writers_learn(w, value_buf_view(&ids));
	value_buf_free(&ids);
}

static void test_who_was_told_is_known(void **state)
{
	struct writers w;

	pg_writers_begin(&w, 5000);
	assert_true(pg_writers_know(&w, 4999));
	assert_false(pg_writers_know(&w, 5000));
	learn(&w, 5001);
	assert_false(pg_writers_know(&w, 5000));
	assert_true(pg_writers_know(&w, 5001));
	pg_writers_add_subtxn(&w, 5001, 5003);
	pg_writers_add_subtxn(&w, 5001, 5000);
	assert_false(pg_writers_know(&w, 5000));
	assert_true(pg_writers_know(&w, 5003));
	assert_false(pg_writers_know(&w, 5002));
}

/* The numbers begin anew, and there are rows of the time before. */
static void test_numbers_go_round(void **state)
{
	const uint64_t round = (uint64_t)1 << 32;
	struct writers w;

	pg_writers_begin(&w, 3 * round - 10);
	assert_false(pg_writers_know(&w, 20));
	learn(&w, 3 * round + 20);
	assert_true(pg_writers_know(&w, 20));
	assert_true(pg_writers_know(&w, (uint32_t)(3 * round - 11)));
}

static void test_who_wrote_long_ago_is_known(void **state)
{
	struct writers w;

	pg_writers_begin(&w, 0x90000000);
	assert_true(pg_writers_know(&w, 0x90000000 - 0x7fffffff));
	assert_true(pg_writers_know(&w, 2));
}

static void test_the_list_is_sorted_and_bounded(void **state)
{
	struct writers w;
	struct sql known = {0};
	char horizon[16];

	pg_writers_begin(&w, 4294967290);
	learn(&w, 4294967296 + 7);
	learn(&w, 4294967295);
	learn(&w, 4294967296 + 7);
	learn(&w, 4294967296 + 5);
	pg_writers_print(&w, horizon, &known);
	assert_string_equal(horizon, "4294967290");
	assert_string_equal(known.text, "{4294967295,5,7,");
	sql_free(&known);

	pg_writers_begin(&w, 4000000000);
	for (uint32_t i = WRITERS_KNOWN; i > 0; i--)
		learn(&w, 4000000000 + 2 * i);
	pg_writers_print(&w, horizon, &known);
	assert_int_equal(known.len, 1 + 11 * WRITERS_KNOWN);
	sql_free(&known);
	learn(&w, 4000000001);
	for (uint32_t i = 1; i <= WRITERS_KNOWN; i++)
		assert_true(pg_writers_know(&w, 4000000000 + 2 * i));
	assert_true(pg_writers_know(&w, 4000000001));
	assert_false(pg_writers_know(&w, 4000000000 + 2 * WRITERS_KNOWN - 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_who_was_told_is_known),
		cmocka_unit_test(test_numbers_go_round),
		cmocka_unit_test(test_who_wrote_long_ago_is_known),
		cmocka_unit_test(test_the_list_is_sorted_and_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
