/* A row that was merged of what both made of it, and what one of them does next
 * without having seen that: in the same transaction, or before it arrives. What
 * he had made himself is no rival of it; what the other one made is. */

#include "cluster/core/control/key.h"
#include "ledger_pair.h"
#include "proto/definition_types.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static void add_delete(struct change_writer *w)
{
	const struct rig_row gone = row(0);

	rig_change(w, CHANGE_DELETE, 1, &gone);
}

static void end(struct rig *r, uint32_t id, struct change_writer *w)
{
	change_end(w);
	assert_true(rig_batch(r, id, w));
	change_writer_free(w);
}

/* Both sides have 7/7; then west makes the note 8. */
static void change_note(struct rig *r, int64_t stamp_us)
{
	put(r, EAST, 7, 100);
	echo(r, WEST, r->index);
	put_update(r, WEST, &TWO(7, 7), TWO(7, 8), stamp_us);
}

/* East has not seen that, changes the uid some times, and deletes the row. */
static void change_and_delete(struct rig *r, int64_t stamp_us)
{
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, stamp_us);
	add_update(&w, &TWO(7, 7), TWO(9, 7));
	add_update(&w, &TWO(9, 7), TWO(10, 7));
	add_update(&w, &TWO(10, 7), TWO(11, 7));
	add_delete(&w);
	end(r, EAST, &w);
}

static void test_the_end_of_a_transaction_counts(void **state)
{
	struct rig *r = *state;

	change_note(r, 200);
	change_and_delete(r, 300);
	assert_int_equal(sent(r, r->index, WEST), 0);
}

static void test_what_the_other_did_later_counts_more(void **state)
{
	struct rig *r = *state;

	change_note(r, 300);
	change_and_delete(r, 200);
	assert_int_equal(sent(r, r->index, WEST), 11);
	assert_int_equal(sent(r, r->index, EAST), 11);
}

/* A clock that was set back, or one that tells seconds. */
static void test_what_comes_later_from_one_side_is_later(void **state)
{
	struct rig *r = *state;

	change_note(r, 200);
	put_update(r, EAST, &TWO(7, 7), TWO(9, 7), 300);
	assert_int_equal(sent(r, r->index, WEST), 9);
	erase(r, EAST, 250);
	assert_int_equal(sent(r, r->index, WEST), 0);
}

static void test_entries_of_an_older_level_are_decided_as_ever(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_SHARES - 1;
	change_note(r, 200);
	change_and_delete(r, 300);
	assert_int_equal(sent(r, r->index, WEST), 11);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)

/* Of SQLite, which does not tell inserts: an update says what the row was. */
static void test_two_new_rows_of_one_number_wait_for_a_person(void **state)
{
	struct rig *r = *state;
	Synod__Definition__Table *t = r->pair->tables[0];

	t->fields[0]->is_counted = true;
	t->sides[0]->tells_before = t->sides[1]->tells_before = true;
	pair_declare(r);
	put(r, WEST, 7, 100);
	put(r, EAST, 8, 200);
	assert_int_equal(figures(r).n_conflicts_open, 1);
}

static bool has_base(struct rig *r)
{
	const struct key at = key_table(KEY_BASE);
	struct bytes key, value;

	return r->kv.seek(r->kv.ctx, key_bytes(&at), true, &key, &value) &&
	       key.data[0] == KEY_BASE;
}

static void test_bases_that_nobody_keeps_go_from_their_level_on(void **state)
{
	struct rig *r = *state;

	key_put(&r->kv, key_table(KEY_LEVEL), bytes_of_text("some level"));
	r->pair->keeps_base = true;
	pair_declare(r);
	put(r, WEST, 7, 100);
	echo_all(r);
	rig_tidy(r);
	pair_declare(r);
	assert_true(has_base(r));

	r->pair->keeps_base = false;
	r->level = LEVEL_BASES_GO - 1;
	pair_declare(r);
	assert_true(has_base(r));
	r->level = LEVEL_BASES_GO;
	pair_declare(r);
	assert_false(has_base(r));
	assert_true(key_get(&r->kv, key_table(KEY_LEVEL), &(struct bytes){0}));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_the_end_of_a_transaction_counts),
		TEST(test_what_the_other_did_later_counts_more),
		TEST(test_what_comes_later_from_one_side_is_later),
		TEST(test_entries_of_an_older_level_are_decided_as_ever),
		TEST(test_two_new_rows_of_one_number_wait_for_a_person),
		TEST(test_bases_that_nobody_keeps_go_from_their_level_on),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
