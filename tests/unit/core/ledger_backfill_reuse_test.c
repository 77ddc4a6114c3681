/* Backfills of a column that is dropped and added again under the same name. */
#include "backfill_model.h"
#include "tests/unit/unit.h"

/* A change of EAST's dropped column has reached the new one of that name. */
static void test_a_stale_value_does_not_replace_a_write(void **state)
{
	begin_model(true);
	migrate(WEST);
	migrate(EAST);
	settle();
	table()->sides[EAST - 1]->altered[0]->backfill++;
	revise();
	m.sides[EAST].rows[0].values[LABEL] = 61;
	m.sides[EAST].rows[1].values[LABEL] = 61;
	apply(WEST, false);
	read_next(WEST);
	capture_all(WEST);
	update(EAST, 0, VISITS, 1);
	capture_all(EAST);
	update(WEST, 0, LABEL, 8);
	settle();
	expect(0, LABEL, 8);
	expect(1, LABEL, 0);
	end_model();
}

static void test_a_reused_name_needs_a_backfill(void **state)
{
	begin_model(true);
	for (uint32_t id = 1; id <= N_SIDES; id++)
		declare_columns(id);
	revise();
	/* All sides add it again, and one gets a late change of the old one. */
	m.sides[NORTH].rows[1].values[LABEL] = 7;
	for (size_t i = 0; i < N_SIDES; i++)
		table()->sides[i]->altered[0]->backfill++;
	revise();
	settle();
	expect(1, LABEL, 0);
	end_model();
}

/* WEST's increments are in flight when EAST adds the counter again. */
static void test_a_dropped_counter_is_no_base_after_a_gap(void **state)
{
	begin_model(true);
	migrate(WEST);
	migrate(EAST);
	update(WEST, 0, POINTS, 7000);
	settle();
	update(WEST, 0, POINTS, 100);
	capture_all(WEST);
	leave_gap(EAST);
	table()->sides[EAST - 1]->altered[1]->backfill++;
	revise();
	m.sides[EAST].rows[0].values[POINTS] = 0;
	update(WEST, 0, POINTS, 200);
	capture_all(WEST);
	update(EAST, 0, POINTS, 20);
	capture_all(EAST);
	settle();
	expect(0, POINTS, 7320);
	end_model();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_stale_value_does_not_replace_a_write),
		cmocka_unit_test(test_a_reused_name_needs_a_backfill),
		cmocka_unit_test(test_a_dropped_counter_is_no_base_after_a_gap),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
