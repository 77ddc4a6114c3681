/* Three modeled databases gain columns at once, so that no backfill runs, while
 * the capture of one of them lags. */
#include "backfill_model.h"
#include "tests/unit/unit.h"

/* All sides gain the columns at once, and one writes the label. Another has
 * two uncaptured updates, of which the first is older than the columns. */
static void meet_older_update(bool has_before, int64_t first_visits)
{
	begin_model(has_before);
	for (uint32_t id = 1; id <= N_SIDES; id++)
		declare_columns(id);
	revise();
	m.sides[EAST].is_declared = false;
	update(EAST, 0, VISITS, first_visits);
	m.sides[EAST].is_declared = true;
	update(WEST, 0, LABEL, 7);
	update(EAST, 0, VISITS, 1);
	capture_all(WEST);
	capture_all(EAST);
	settle();
	expect(0, VISITS, first_visits + 1);
}

static void test_an_older_update_has_not_seen_the_new_value(void **state)
{
	for (int first_visits = 0; first_visits < 2; first_visits++) {
		meet_older_update(true, first_visits);
		expect(0, LABEL, 7);
		end_model();
	}
}

static void test_an_equal_older_update_hides_no_conflict(void **state)
{
	meet_older_update(false, 0);
	expect(0, LABEL, 0);
	assert_int_equal(count_journaled(0, LABEL, 7), 1);
	end_model();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_an_older_update_has_not_seen_the_new_value),
		cmocka_unit_test(test_an_equal_older_update_hides_no_conflict),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
