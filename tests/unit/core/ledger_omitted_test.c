/* Rows that a target left as they were, for its users had just changed them:
 * what the ledger makes of the mark that says so. */

#include "ledger_pair.h"
#include "proto/level.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static void test_omitted_row_that_wins_is_still_the_head(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	put(r, EAST, 8, 200);
	echo_omitted(r, i);
	assert_int_equal(sent(r, r->index, EAST), -1);
	put(r, EAST, 9, 300); /* made from 8, which nobody wrote over */
	assert_int_equal(figures(r).n_conflicts, 1);
}

static void test_omitted_row_that_loses_gets_the_head(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 200);

	put(r, EAST, 8, 100);
	echo_omitted(r, i);
	assert_int_equal(sent(r, r->index, EAST), 7);
	assert_int_equal(sent(r, r->index, WEST), -1);
	uint64_t again = r->index;
	echo(r, EAST, again);
	assert_int_equal(figures(r).n_rows, 0);
}

/* What came behind it is under way, and ends with the head. */
static void test_omitted_row_waits_for_what_is_under_way(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 200);

	put(r, WEST, 8, 300);
	echo_omitted(r, i);
	assert_int_equal(sent(r, r->index, EAST), -1);
}

/* It says nothing more of a row that went on since. */
static void test_omitted_mark_counts_once(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 200);

	echo(r, EAST, i);
	echo_omitted(r, i);
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_omitted_list_that_is_none_is_refused(void **state)
{
	struct rig *r = *state;
	struct change_writer w;

	change_writer_init(&w);
	value_buf_put(&r->omitted, "\x01\x02\x09", 3);
	assert_false(rig_batch(r, EAST, &w));
	change_writer_free(&w);
}

static void test_overtaken_rows_have_a_newer_head(void **state)
{
	struct rig *r = *state;
	struct value_buf key = key_of_row();
	uint64_t i = put(r, WEST, 7, 200);
	struct ledger_place p = {.connection_id = EAST,
				 .table_id = 1,
				 .key = {key.data, key.len},
				 .index = i};
	bool is_late = false;

	ledger_overtaken(&r->kv, &p, 1, &is_late);
	assert_false(is_late);
	put(r, EAST, 8, 100); /* loses: what comes is the head */
	ledger_overtaken(&r->kv, &p, 1, &is_late);
	assert_false(is_late);
	put(r, EAST, 9, 300);
	ledger_overtaken(&r->kv, &p, 1, &is_late);
	assert_true(is_late);
	p.index = r->index; /* all of it is in what is written */
	is_late = false;
	ledger_overtaken(&r->kv, &p, 1, &is_late);
	assert_false(is_late);
	value_buf_free(&key);
}

/* West changes the uid from 7 to 8 and back. Gives the first of these entries.
 */
static uint64_t change_and_revert(struct rig *r)
{
	r->pair->keeps_base = true;
	pair_declare(r);
	r->first_index++; /* the rig does not log a revision */
	put(r, WEST, 7, 100);
	echo_all(r);
	const uint64_t first = put_update(r, WEST, NULL, TWO(8, 7), 200);

	put_update(r, WEST, NULL, TWO(7, 7), 300);
	return first;
}

static void add_row_echo(struct rig *r, uint64_t index)
{
	struct value_buf key = key_of_row();

	row_echo_add(&r->omitted,
		     &(struct row_echo){index, 0, 1, value_buf_view(&key)});
	value_buf_free(&key);
}

static void test_a_row_echo_gives_a_change_its_base(void **state)
{
	struct rig *r = *state;

	add_row_echo(r, change_and_revert(r));
	put_update(r, EAST, NULL, TWO(8, 9), 400);

	assert_int_equal(sent(r, r->index, WEST), 7);
	assert_int_equal(sent(r, r->index, EAST), 7);
}

static void test_a_change_after_a_row_echo_is_no_conflict(void **state)
{
	struct rig *r = *state;
	const uint64_t index = put(r, WEST, 7, 200);

	add_row_echo(r, index);
	put(r, EAST, 8, 100);
	assert_int_equal(sent(r, r->index, WEST), 8);
	echo_omitted(r, index);

	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_int_equal(figures(r).n_conflicts, 0);
	echo_all(r);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_an_older_level_ignores_row_echoes(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_ROW_ECHO - 1;
	add_row_echo(r, change_and_revert(r));
	put_update(r, EAST, NULL, TWO(8, 9), 400);

	assert_int_equal(sent(r, r->index, WEST), 8);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_omitted_row_that_wins_is_still_the_head),
		TEST(test_omitted_row_that_loses_gets_the_head),
		TEST(test_omitted_row_waits_for_what_is_under_way),
		TEST(test_omitted_mark_counts_once),
		TEST(test_omitted_list_that_is_none_is_refused),
		TEST(test_overtaken_rows_have_a_newer_head),
		TEST(test_a_row_echo_gives_a_change_its_base),
		TEST(test_a_change_after_a_row_echo_is_no_conflict),
		TEST(test_an_older_level_ignores_row_echoes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
