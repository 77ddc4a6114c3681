/* Modeled databases gain columns while the capture of one of them lags, and no
 * backfill brings that side the latest value. */
#include "backfill_model.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

/* EAST makes an update that is older than its new columns. */
static void update_without_columns(int64_t visits)
{
	m.sides[EAST].is_declared = false;
	update(EAST, 0, VISITS, visits);
	m.sides[EAST].is_declared = true;
}

/* All sides gain the columns at once, and one writes the label. Another has
 * two uncaptured updates, of which the first is older than the columns. */
static void meet_older_update(bool has_before, int64_t first_visits)
{
	begin_model(has_before);
	for (uint32_t id = 1; id <= N_SIDES; id++)
		declare_columns(id);
	revise();
	update_without_columns(first_visits);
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

enum { N_CAPTURES = 3, N_ORDERS = 2 * N_CAPTURES };

/* Likewise, but NORTH gains the columns later, which starts a backfill. The
 * order says before which capture it does, and whether it must be read. */
static void meet_during_backfill(int order, int field, int64_t first_visits)
{
	const uint32_t sources[N_CAPTURES] = {WEST, EAST, EAST};

	declare_columns(WEST);
	declare_columns(EAST);
	revise();
	update_without_columns(first_visits);
	update(WEST, 0, field, 7);
	update(EAST, 0, VISITS, 1);
	m.sides[NORTH].has_columns = order >= N_CAPTURES;
	for (int i = 0; i < N_CAPTURES; i++) {
		if (i == order % N_CAPTURES)
			migrate(NORTH);
		assert_true(capture(sources[i]));
	}
	settle();
	expect(0, VISITS, first_visits + 1);
}

static void expect_kept_during_backfill(int field)
{
	for (int order = 0; order < N_ORDERS; order++) {
		for (int first_visits = 0; first_visits < 2; first_visits++) {
			begin_model(true);
			meet_during_backfill(order, field, first_visits);
			expect(0, field, 7);
			end_model();
		}
	}
}

static void test_a_backfill_of_another_side_keeps_the_value(void **state)
{
	expect_kept_during_backfill(LABEL);
}

static void test_a_backfill_of_another_side_keeps_the_counter(void **state)
{
	expect_kept_during_backfill(POINTS);
}

static void test_a_backfill_of_another_side_hides_no_conflict(void **state)
{
	for (int order = 0; order < N_ORDERS; order++) {
		begin_model(false);
		meet_during_backfill(order, LABEL, 0);
		expect(0, LABEL, 0);
		assert_int_equal(count_journaled(0, LABEL, 7), 1);
		end_model();
	}
}

/* EAST applies the backfilled 5 between its two updates, and WEST then replaces
 * that by another value or by the initial one. */
static void test_a_backfilled_value_does_not_undo_a_later_write(void **state)
{
	for (int64_t label = 0; label <= 7; label += 7) {
		begin_model(true);
		migrate(WEST);
		update(WEST, 0, LABEL, 5);
		settle();
		migrate(EAST);
		update_without_columns(1);
		assert_false(apply(WEST, false));
		read_next(WEST);
		capture_all(WEST);
		assert_true(apply(EAST, false));
		expect(0, LABEL, 5);
		update(WEST, 0, LABEL, label);
		update(EAST, 0, VISITS, 1);
		capture_all(WEST);
		capture_all(EAST);
		settle();
		expect(0, VISITS, 2);
		expect(0, LABEL, label);
		end_model();
	}
}

/* A gap hides WEST's 9, and EAST writes the label and deletes the row. Either
 * WEST's reader or its apply task is the first to report the 9. */
static void test_a_hidden_write_that_is_read_late_beats_a_delete(void **state)
{
	for (int is_scanned = 0; is_scanned < 2; is_scanned++) {
		begin_model(true);
		m.rig.pair->policy = new_policy(
			&m.rig,
			SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
		m.rig.pair->policy->delete_vs_update =
			SYNOD__DEFINITION__POLICY__DELETE_RULE__UPDATE_WINS;
		migrate(EAST);
		settle();
		m.sides[WEST].has_columns = m.sides[WEST].is_in_doubt = true;
		migrate(WEST);
		assert_false(apply(WEST, false));
		update(EAST, 0, LABEL, 7);
		delete_or_insert(EAST, 0);
		capture_all(EAST);
		m.sides[WEST].rows[0].values[LABEL] = 9;
		leave_gap(WEST);
		if (is_scanned) {
			read_next(WEST);
			capture_all(WEST);
		}
		settle();
		for (uint32_t id = 1; id <= N_SIDES; id++)
			assert_true(m.sides[id].rows[0].is_there);
		expect(0, LABEL, 9);
		end_model();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_an_older_update_has_not_seen_the_new_value),
		cmocka_unit_test(test_an_equal_older_update_hides_no_conflict),
		cmocka_unit_test(
			test_a_backfill_of_another_side_keeps_the_value),
		cmocka_unit_test(
			test_a_backfill_of_another_side_keeps_the_counter),
		cmocka_unit_test(
			test_a_backfill_of_another_side_hides_no_conflict),
		cmocka_unit_test(
			test_a_backfilled_value_does_not_undo_a_later_write),
		cmocka_unit_test(
			test_a_hidden_write_that_is_read_late_beats_a_delete),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
