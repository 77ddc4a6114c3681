/* WEST changes keys and writes the label before the backfill has read NORTH. A
 * value that this replaces is journaled, and an empty cell raises no notice. */
#include "backfill_model.h"
#include "cluster/core/alerts/loss.h"
#include "tests/unit/unit.h"

enum { OWN = 100 };

static bool has_notice(void)
{
	return loss_next(&m.rig.kv, RIG_PAIR, &(struct loss){0});
}

/* WEST and EAST share the label 5 in row 0. The keys 1 and 2 are free. */
static void share(void)
{
	begin_model(false);
	declare_columns(WEST);
	migrate(EAST);
	settle();
	update(WEST, 0, LABEL, 5);
	delete_or_insert(WEST, 1);
	delete_or_insert(WEST, 2);
	settle();
}

/* NORTH had the column before it was replicated, and so must be read. */
static void join(int64_t label)
{
	m.sides[NORTH].has_columns = m.sides[NORTH].is_in_doubt = true;
	m.sides[NORTH].rows[0].values[LABEL] = label;
	migrate(NORTH);
}

static void make_north_an_api(void)
{
	m.rig.declare.d.connections[NORTH - 1]->has_book = true;
}

/* WEST's next change is in the same entry, and so is applied together. */
static void continue_entry(void)
{
	m.sides[WEST].n_written--;
}

static void finish(int key, int64_t label, int64_t replaced)
{
	capture_all(WEST);
	settle();
	expect(key, LABEL, label);
	assert_int_equal(count_journaled(key, LABEL, OWN), replaced == OWN);
	assert_int_equal(figures(&m.rig).n_conflicts, replaced == OWN);
	assert_false(has_notice());
	end_model();
}

/* The write follows one or two key changes, in their entry or a later one. */
static void test_a_write_after_a_key_change(void **state)
{
	for (int i = 0; i < 8; i++) {
		const int64_t own = i & 1 ? OWN : 0;
		const int key = i & 2 ? 2 : 1;

		share();
		join(own);
		for (int to = 1; to <= key; to++) {
			change_key_of(WEST, to - 1, to);
			if (i & 4)
				continue_entry();
		}
		update(WEST, key, LABEL, 7);
		finish(key, 7, own);
	}
}

/* The key change carries the label of a version from before NORTH joined. */
static void test_a_key_change_of_a_row_in_flight(void **state)
{
	for (int64_t own = 0; own <= OWN; own += OWN) {
		share();
		update(WEST, 0, VISITS, 1);
		capture_all(WEST);
		assert_true(apply(NORTH, false));
		join(own);
		capture_all(NORTH);
		change_key_of(WEST, 0, 1);
		finish(1, 5, own);
	}
}

/* The readers look such a row up again, as they do after a key change. */
static void test_a_dead_letter_is_no_key_change(void **state)
{
	for (int is_api = 0; is_api < 2; is_api++) {
		share();
		update(WEST, 0, VISITS, 1);
		capture_all(WEST);
		m.sides[NORTH].rejects = true;
		assert_true(apply(NORTH, false));
		m.sides[NORTH].rejects = false;
		if (is_api)
			make_north_an_api();
		join(OWN);
		assert_true(release(&m.rig, 1, true));
		while (apply(NORTH, false))
			continue;
		update(WEST, 0, LABEL, 7);
		capture_all(WEST);
		assert_false(has_notice());
		settle();
		expect(0, LABEL, 7);
		assert_false(has_notice());
		end_model();
	}
}

static void test_an_api_cannot_report_a_moved_row(void **state)
{
	share();
	make_north_an_api();
	join(OWN);
	change_key_of(WEST, 0, 1);
	update(WEST, 1, LABEL, 7);
	capture_all(WEST);
	assert_true(has_notice());
	end_model();
}

/* Row 3 takes the key, and with it the cell that awaits NORTH's report. */
static void test_a_key_that_is_taken_again_is_not_silent(void **state)
{
	share();
	join(OWN);
	change_key_of(WEST, 0, 1);
	update(WEST, 1, LABEL, 7);
	change_key_of(WEST, 1, 2);
	capture_all(WEST);
	assert_false(has_notice());
	change_key_of(WEST, 3, 1);
	capture_all(WEST);
	settle();
	assert_true(has_notice());
	end_model();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_write_after_a_key_change),
		cmocka_unit_test(test_a_key_change_of_a_row_in_flight),
		cmocka_unit_test(test_a_dead_letter_is_no_key_change),
		cmocka_unit_test(test_an_api_cannot_report_a_moved_row),
		cmocka_unit_test(test_a_key_that_is_taken_again_is_not_silent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
