/* Rows of different keys that want one value: west made row 1, east row 2, and
 * each refuses the other's. */
#include <string.h>

#include "commands.h"
#include "ledger_pair.h"
#include "tests/unit/unit.h"

static const struct rig_row ones = {.is_there = true, .key = 1, .uid = 7};
static const struct rig_row twos = {.is_there = true, .key = 2, .uid = 7};

static int64_t refused_us;

/* The connection refuses a row of that entry, for it has the other one. */
static void refuse(struct rig *r, uint32_t id, uint64_t index,
		   const struct rig_row *row, const struct rig_row *there)
{
	static char text[] = "uid is unique; row 9 has it";
	struct value_buf change = {0}, existing = {0};
	Synod__Command__DeadLetter c;

	rig_encode(&change, CHANGE_PUT, 1, row);
	rig_encode(&existing, CHANGE_READ, 1, there);
	synod__command__dead_letter__init(&c);
	c.task_id = task_apply_id(RIG_PAIR, id);
	c.epoch = rig_epoch(r, c.task_id);
	c.index = index;
	c.change.data = change.data;
	c.change.len = change.len;
	c.existing.data = existing.data;
	c.existing.len = existing.len;
	c.code = ERR_EXISTS;
	c.time_us = refused_us;
	c.text = text;
	assert_true(rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &c)));
	value_buf_free(&change);
	value_buf_free(&existing);
}

static void clash(struct rig *r)
{
	assert_true(rig_write(r, WEST, CHANGE_PUT, &ones, 100));
	uint64_t one = r->index;
	assert_true(rig_write(r, EAST, CHANGE_PUT, &twos, 200));
	uint64_t two = r->index;
	refuse(r, EAST, one, &ones, &twos);
	refuse(r, WEST, two, &twos, &ones);
}

static bool is_forced;

/* Neither a side nor values: both rows are kept. */
static bool resolve(struct rig *r, uint32_t connection_id,
		    const struct rig_row *values)
{
	Synod__Command__Resolve c;
	struct value_buf change = {0};

	synod__command__resolve__init(&c);
	c.conflict_id = 1;
	c.connection_id = connection_id;
	c.is_kept = !connection_id && !values;
	c.is_forced = is_forced;
	c.time_us = 1000;
	if (values)
		rig_encode(&change, CHANGE_PUT, 1, values);
	c.change.data = change.data;
	c.change.len = change.len;
	bool is_taken = rig_take(r, COMMAND(RESOLVE, resolve, &c));
	value_buf_free(&change);
	return is_taken;
}

/* What the last entry brings of the row: its uid, 0: its delete, -1: nothing.
 */
static int64_t got(struct rig *r, uint32_t id, int64_t key)
{
	struct rig_row row;
	struct change c;
	bool has_note;

	if (rig_delivered(r, r->index, id, key, &c) == 0)
		return -1;
	rig_decode(&c, &row, &has_note);
	return row.is_there ? row.uid : 0;
}

/* East refuses row 1 for its own row 2, which capture has not read yet. */
static void test_clash_pick_journals_every_deleted_version(void **state)
{
	const struct rig_row wests = {.is_there = true, .key = 2, .uid = 8};
	struct rig *r = *state;
	struct ledger_conflict j;
	struct rig_row kept;
	struct change c;
	bool has_note;

	assert_true(rig_write(r, WEST, CHANGE_PUT, &wests, 100));
	assert_true(rig_write(r, WEST, CHANGE_PUT, &ones, 200));
	refuse(r, EAST, r->index, &ones, &twos);
	assert_true(resolve(r, WEST, NULL));
	assert_int_equal(got(r, WEST, 2), 0);
	assert_true(ledger_next_conflict(&r->kv, 2, &j));
	assert_int_equal(change_decode(j.a.change, &c), 0);
	rig_decode(&c, &kept, &has_note);
	assert_int_equal(kept.uid, wests.uid);
}

static void test_clash_is_one_conflict_with_both_rows(void **state)
{
	struct rig *r = *state;
	struct rig_row row;
	struct change c;
	bool has_note;

	clash(r);
	const struct ledger_conflict j = first_conflict(r);
	assert_int_equal(figures(r).n_conflicts_open, 1);
	assert_int_equal(figures(r).n_letters, 2);
	assert_string_equal(conflict_kind_name(j.kind), "unique");
	assert_string_equal(j.reason, "uid is unique; row 9 has it");
	assert_int_equal(j.state, CONFLICT_OPEN);
	assert_int_equal(j.a.connection_id, EAST);
	assert_int_equal(change_decode(j.a.change, &c), 0);
	rig_decode(&c, &row, &has_note);
	assert_int_equal(row.key, 2);
	assert_int_equal(j.b.connection_id, WEST);
	assert_int_equal(change_decode(j.b.change, &c), 0);
	rig_decode(&c, &row, &has_note);
	assert_int_equal(row.key, 1);
}

static void test_clash_the_other_row_goes(void **state)
{
	struct rig *r = *state;

	clash(r);
	assert_true(resolve(r, WEST, NULL));
	assert_int_equal(got(r, EAST, 1), 7);
	assert_int_equal(got(r, EAST, 2), 0);
	assert_int_equal(got(r, WEST, 2), 0);
	assert_int_equal(figures(r).n_conflicts_open, 0);
	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(first_conflict(r).state, CONFLICT_RESOLVED);
	assert_false(resolve(r, WEST, NULL));
	echo(r, EAST, r->index);
	echo(r, WEST, r->index);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_clash_the_refused_row_goes(void **state)
{
	struct rig *r = *state;

	clash(r);
	assert_true(resolve(r, EAST, NULL));
	assert_int_equal(got(r, WEST, 1), 0);
	assert_int_equal(got(r, WEST, 2), 7);
	assert_true(first_conflict(r).is_a_winner);
}

static void test_clash_a_row_gets_another_value(void **state)
{
	struct rig *r = *state;
	struct rig_row other = ones;

	clash(r);
	other.key = 2;
	assert_false(resolve(r, 0, &other)); /* that is the one that is there */
	other = ones;
	other.uid = 8;
	assert_true(resolve(r, 0, &other));
	assert_int_equal(got(r, EAST, 1), 8);
	assert_int_equal(got(r, WEST, 1), 8);
	assert_int_equal(got(r, WEST, 2), 7);
	assert_int_equal(figures(r).n_letters, 0);
}

/* No row is deleted that somebody has put right meanwhile. */
static void test_clash_of_rows_that_went_on_deletes_nothing(void **state)
{
	struct rig *r = *state;
	struct rig_row other = twos;

	clash(r);
	other.uid = 9;
	assert_true(rig_write(r, EAST, CHANGE_PUT, &other, 300));
	assert_true(resolve(r, WEST, NULL));
	assert_int_equal(got(r, EAST, 1), 7);
	assert_int_equal(got(r, WEST, 2), 9);
	assert_int_equal(got(r, EAST, 2), -1);
	assert_int_equal(figures(r).n_conflicts_open, 0);
}

/* What a person does with the first n of the two letters. */
static void release_some(struct rig *r, size_t n, bool is_replay)
{
	static char author[] = "ann";
	uint64_t ids[] = {1, 2};
	Synod__Command__Letters c;

	synod__command__letters__init(&c);
	c.ids = ids;
	c.n_ids = n;
	c.is_replay = is_replay;
	c.author = author;
	assert_true(rig_take(r, COMMAND(LETTERS, letters, &c)));
	assert_int_equal(figures(r).n_letters, 2 - n);
}

static void release_both(struct rig *r, bool is_replay)
{
	release_some(r, 2, is_replay);
}

/* The index is gone: both rows may have the value. */
static void test_clash_is_over_when_the_row_is_replayed(void **state)
{
	struct rig *r = *state;

	clash(r);
	release_both(r, true);
	assert_int_equal(figures(r).n_conflicts_open, 0);
	assert_int_equal(got(r, EAST, 1), 7);
	refuse(r, EAST, r->index, &ones, &twos);
	assert_int_equal(figures(r).n_conflicts_open, 1);
}

/* One that was discarded is sent all the same when it is picked. */
static void test_clash_a_discarded_row_is_sent(void **state)
{
	struct rig *r = *state;

	clash(r);
	release_both(r, false);
	assert_true(resolve(r, WEST, NULL));
	assert_int_equal(got(r, EAST, 1), 7);
	assert_int_equal(got(r, EAST, 2), 0);
}

/* West has the row for long, and east does not care for unique values. */
static void test_clash_with_a_row_at_rest_is_deleted_by_force(void **state)
{
	struct rig *r = *state;

	assert_true(rig_write(r, EAST, CHANGE_PUT, &twos, 200));
	refuse(r, WEST, r->index, &twos, &ones);
	assert_int_equal(first_conflict(r).a.connection_id, WEST);
	assert_int_equal(first_conflict(r).a.index, 0);
	assert_false(resolve(r, EAST, NULL));
	assert_int_equal(figures(r).n_conflicts_open, 1);
	assert_true(resolve(r, WEST, NULL));
	assert_int_equal(got(r, EAST, 2), 0);
	assert_int_equal(got(r, EAST, 1), -1);
}

/* East has made row 2, and the log has not heard of it. */
static void clash_on_its_way(struct rig *r)
{
	assert_true(rig_write(r, WEST, CHANGE_PUT, &ones, 100));
	refuse(r, EAST, r->index, &ones, &twos);
}

static void test_clash_a_row_that_has_only_arrived_is_picked(void **state)
{
	struct rig *r = *state;

	clash_on_its_way(r);
	assert_true(rig_write(r, EAST, CHANGE_PUT, &twos, 200));
	refuse(r, WEST, r->index, &twos, &ones);
	assert_true(resolve(r, EAST, NULL));
	assert_int_equal(got(r, WEST, 1), 0);
	assert_int_equal(got(r, WEST, 2), 7);
	assert_int_equal(figures(r).n_conflicts, 1);
}

static void test_clash_a_row_that_has_arrived_goes_without_force(void **state)
{
	struct rig *r = *state;

	clash_on_its_way(r);
	assert_true(rig_write(r, EAST, CHANGE_PUT, &twos, 200));
	assert_true(resolve(r, WEST, NULL));
	assert_int_equal(got(r, EAST, 2), 0);
}

static void test_clash_a_row_that_arrives_too_late_stays_deleted(void **state)
{
	struct rig *r = *state;

	r->pair->policy->rule = SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	clash_on_its_way(r);
	is_forced = true;
	bool is_taken = resolve(r, WEST, NULL);
	is_forced = false;
	assert_true(is_taken);
	assert_true(rig_write(r, EAST, CHANGE_PUT, &twos, 200));
	assert_int_equal(got(r, WEST, 2), -1);
	assert_int_equal(figures(r).n_conflicts_open, 0);
}

static void test_clash_of_rows_that_still_want_it_is_decided(void **state)
{
	struct rig *r = *state;
	struct rig_row other = twos;

	clash(r);
	other.note = 9;
	assert_true(rig_write(r, EAST, CHANGE_PUT, &other, 300));
	assert_true(resolve(r, WEST, NULL));
	uint64_t decided = r->index;
	assert_int_equal(got(r, EAST, 2), -1);
	refuse(r, EAST, decided, &ones, &other);
	assert_int_equal(got(r, EAST, 2), 0);
	assert_int_equal(got(r, EAST, 1), 7);
	refuse(r, WEST, decided, &other, &ones);
	assert_int_equal(figures(r).n_conflicts, 1);
}

/* The pick was about the value that they wanted then. */
static void test_clash_of_the_same_rows_later_is_a_new_one(void **state)
{
	struct rig *r = *state;
	struct rig_row other = twos;

	clash(r);
	other.uid = 9;
	assert_true(rig_write(r, EAST, CHANGE_PUT, &other, 300));
	assert_true(resolve(r, WEST, NULL));
	assert_true(rig_write(r, EAST, CHANGE_PUT, &twos, 400));
	refuse(r, WEST, r->index, &twos, &ones);
	assert_int_equal(got(r, EAST, 2), -1);
	assert_int_equal(figures(r).n_conflicts_open, 1);
}

static void test_clash_that_is_kept_leaves_its_letters(void **state)
{
	struct rig *r = *state;

	clash(r);
	assert_true(resolve(r, 0, NULL));
	assert_int_equal(got(r, EAST, 1), -1);
	assert_int_equal(got(r, EAST, 2), -1);
	assert_int_equal(figures(r).n_conflicts_open, 0);
	assert_int_equal(figures(r).n_letters, 2);
}

static void test_clash_of_a_row_that_was_deleted_is_over(void **state)
{
	static const struct rig_row threes = {
		.is_there = true, .key = 3, .uid = 7};
	struct rig *r = *state;

	clash(r);
	assert_true(rig_write(r, WEST, CHANGE_PUT, &threes, 300));
	refuse(r, EAST, r->index, &threes, &twos);
	assert_int_equal(figures(r).n_conflicts_open, 2);
	assert_true(resolve(r, WEST, NULL));
	assert_int_equal(got(r, EAST, 3), 7);
	assert_int_equal(figures(r).n_conflicts_open, 0);
	echo(r, EAST, r->index);
	echo(r, WEST, r->index);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_clash_goes_on_while_another_side_refuses(void **state)
{
	struct rig *r = *state;

	clash(r);
	release_some(r, 1, true);
	assert_int_equal(figures(r).n_conflicts_open, 1);
}

/* West gives row 1 another value; east refuses the old one, then. */
static void refuse_the_old_one(struct rig *r, int64_t time_us)
{
	struct rig_row other = ones;

	assert_true(rig_write(r, WEST, CHANGE_PUT, &ones, 100));
	uint64_t one = r->index;
	other.uid = 8;
	assert_true(rig_write(r, WEST, CHANGE_PUT, &other, 200));
	refused_us = time_us;
	refuse(r, EAST, one, &ones, &twos);
	refused_us = 0;
}

static void test_clash_that_was_over_long_ago_asks_nobody(void **state)
{
	struct rig *r = *state;

	refuse_the_old_one(r, 60 * 1000 * 1000);
	assert_int_equal(got(r, EAST, 1), 8);
	assert_int_equal(figures(r).n_conflicts, 0);
	assert_int_equal(figures(r).n_letters, 0);
}

static void test_clash_of_an_old_version_deletes_no_newer_one(void **state)
{
	struct rig *r = *state;

	refuse_the_old_one(r, 300);
	assert_true(resolve(r, EAST, NULL));
	assert_int_equal(got(r, EAST, 1), 8);
	assert_int_equal(got(r, WEST, 1), -1);
}

static void test_clash_a_row_that_went_with_its_file_comes_back(void **state)
{
	struct rig *r = *state;

	clash(r);
	rig_gap(r, EAST, true);
	/* The second lookup precedes the row's return. */
	for (int i = 0; i < 2; i++) {
		assert_true(rig_read(r, EAST, TXN_HEAL,
				     &(struct rig_row){.key = 2}));
		assert_int_equal(got(r, EAST, 2), 7);
		assert_int_equal(got(r, WEST, 2), -1);
	}
}

static void test_clash_a_loaded_row_survives_a_restore(void **state)
{
	struct rig *r = *state;

	assert_true(rig_read(r, EAST, TXN_LOAD, &twos));
	refuse(r, WEST, r->index, &twos, &ones);
	rig_gap(r, EAST, true);
	assert_true(rig_read(r, EAST, TXN_HEAL, &(struct rig_row){.key = 2}));
	assert_int_equal(got(r, EAST, 2), 7);
	assert_int_equal(got(r, WEST, 2), -1);
}

/* East keeps its data, but a gap hides its delete of row 2. */
static void test_clash_does_not_revive_a_rejected_row(void **state)
{
	struct rig *r = *state;

	clash(r);
	rig_gap(r, EAST, false);
	assert_true(rig_read(r, EAST, TXN_HEAL, &(struct rig_row){.key = 2}));
	assert_int_equal(got(r, EAST, 2), -1);
	assert_int_equal(got(r, WEST, 2), 0);
}

/* West deletes row 2 during a gap, and then gives its value to row 1. */
static void test_clash_does_not_revive_a_replicated_row(void **state)
{
	struct rig *r = *state;

	assert_true(rig_write(r, WEST, CHANGE_PUT, &twos, 100));
	assert_true(rig_write(r, WEST, CHANGE_PUT, &ones, 200));
	refuse(r, EAST, r->index, &ones, &twos);
	echo_all(r);
	assert_true(rig_read(r, WEST, TXN_HEAL, &(struct rig_row){.key = 2}));
	assert_int_equal(got(r, EAST, 2), 0);
	assert_int_equal(got(r, WEST, 2), -1);
}

static void test_clash_goes_with_its_sync(void **state)
{
	struct rig *r = *state;

	clash(r);
	assert_int_equal(figures(r).n_conflicts_open, 1);
	r->declare.d.syncs[0] = r->declare.d.syncs[1]; /* only the copy */
	r->declare.d.n_syncs = 1;
	pair_declare(r);
	struct ledger_conflict c;
	assert_int_equal(figures(r).n_conflicts_open, 0);
	assert_false(ledger_next_conflict(&r->kv, 0, &c));
}

#define CLASH_TEST(f) \
	cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		CLASH_TEST(test_clash_is_one_conflict_with_both_rows),
		CLASH_TEST(test_clash_the_other_row_goes),
		CLASH_TEST(test_clash_the_refused_row_goes),
		CLASH_TEST(test_clash_a_row_gets_another_value),
		CLASH_TEST(test_clash_of_rows_that_went_on_deletes_nothing),
		CLASH_TEST(test_clash_is_over_when_the_row_is_replayed),
		CLASH_TEST(test_clash_a_discarded_row_is_sent),
		CLASH_TEST(test_clash_with_a_row_at_rest_is_deleted_by_force),
		CLASH_TEST(test_clash_a_row_that_has_only_arrived_is_picked),
		CLASH_TEST(
			test_clash_a_row_that_has_arrived_goes_without_force),
		CLASH_TEST(
			test_clash_a_row_that_arrives_too_late_stays_deleted),
		CLASH_TEST(test_clash_of_rows_that_still_want_it_is_decided),
		CLASH_TEST(test_clash_of_the_same_rows_later_is_a_new_one),
		CLASH_TEST(test_clash_that_is_kept_leaves_its_letters),
		CLASH_TEST(test_clash_of_a_row_that_was_deleted_is_over),
		CLASH_TEST(test_clash_goes_on_while_another_side_refuses),
		CLASH_TEST(test_clash_that_was_over_long_ago_asks_nobody),
		CLASH_TEST(test_clash_of_an_old_version_deletes_no_newer_one),
		CLASH_TEST(test_clash_a_row_that_went_with_its_file_comes_back),
		CLASH_TEST(test_clash_pick_journals_every_deleted_version),
		CLASH_TEST(test_clash_does_not_revive_a_replicated_row),
		CLASH_TEST(test_clash_does_not_revive_a_rejected_row),
		CLASH_TEST(test_clash_a_loaded_row_survives_a_restore),
		CLASH_TEST(test_clash_goes_with_its_sync),
	};

	return cmocka_run_group_tests_name("ledger_clash", tests, NULL, NULL);
}
