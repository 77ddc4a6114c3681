/* Four sides change one row, and a person decides once; and rows of one key
 * that never met. A row is its uid and its note. */
#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "cluster/core/ledger/conflict/open.h"
#include "cluster/core/ledger/conflict/question.h"
#include "commands.h"
#include "ledger_pair.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { NORTH = 3, SOUTH = 4, KEEP = 0 };

static int setup(void **state)
{
	struct rig *r = calloc(1, sizeof *r);

	rig_init(r, 4);
	r->pair->policy = new_policy(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	for (size_t i = 0; i < 4; i++)
		r->pair->tables[0]->sides[i]->tells_before = true;
	rig_start(r);
	*state = r;
	return 0;
}

/* -- what sides do --------------------------------------------------------- */

/* Each write is later than the one before. An insert is as SQLite tells it. */
static void insert(struct rig *r, uint32_t id, struct two now)
{
	put_update(r, id, NULL, now, (int64_t)r->index);
}

static void update(struct rig *r, uint32_t id, struct two was, struct two now)
{
	put_update(r, id, &was, now, (int64_t)r->index);
}

static bool decide(struct rig *r, uint64_t id, uint32_t pick, bool is_forced)
{
	Synod__Command__Resolve c;

	synod__command__resolve__init(&c);
	c.conflict_id = id;
	c.connection_id = pick;
	c.is_kept = pick == KEEP;
	c.is_forced = is_forced;
	c.author = command_text("ann");
	c.time_us = (int64_t)r->index;
	return rig_take(r, COMMAND(RESOLVE, resolve, &c));
}

static bool resolve(struct rig *r, uint64_t id, uint32_t pick)
{
	return decide(r, id, pick, false);
}

/* The uid alone gets a value, in conflict 1. */
static bool set_uid(struct rig *r, int64_t uid, bool is_undo)
{
	const struct rig_row w = row(uid);
	struct value_buf buf = {0};
	Synod__Command__Resolve c;

	synod__command__resolve__init(&c);
	rig_encode(&buf, CHANGE_PATCH, 1, &w);
	c.conflict_id = 1;
	c.is_undo = is_undo;
	c.change = (ProtobufCBinaryData){buf.len, buf.data};
	bool is_taken = rig_take(r, COMMAND(RESOLVE, resolve, &c));
	value_buf_free(&buf);
	return is_taken;
}

/* -- what comes of it ------------------------------------------------------ */
/* The last that south is sent, which writes only where a test says so; 0/0: a
 * delete. */
static void assert_row(struct rig *r, struct two wanted)
{
	struct rig_row got;
	struct change c;
	bool has_note;
	uint64_t index = r->index;

	while (rig_delivered(r, index, SOUTH, 1, &c) == 0)
		assert_true(index-- > r->first_index);
	rig_decode(&c, &got, &has_note);
	assert_int_equal(got.is_there ? got.uid : 0, wanted.uid);
	assert_int_equal(got.is_there ? got.note : 0, wanted.note);
}

static uint64_t n_open(struct rig *r)
{
	return figures(r).n_conflicts_open;
}

/* Nothing is left of the row, nor of what was open. */
static void assert_at_rest(struct rig *r)
{
	struct bytes key, value;

	echo_all(r);
	assert_int_equal(n_open(r), 0);
	assert_int_equal(figures(r).n_rows, 0);
	assert_false(r->kv.seek(r->kv.ctx, (struct bytes){(const void *)"O", 1},
				false, &key, &value) &&
		     key.data[0] == 'O');
}

/* -- one decision ---------------------------------------------------------- */
static void three_change_the_uid(struct rig *r)
{
	update(r, WEST, TWO(1, 1), TWO(10, 1));
	update(r, EAST, TWO(1, 1), TWO(20, 1));
	update(r, NORTH, TWO(1, 1), TWO(30, 1));
	assert_int_equal(n_open(r), 2);
}

static void test_a_pick_closes_the_others_of_its_field(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;

	three_change_the_uid(r);
	assert_true(resolve(r, 2, NORTH));
	assert_true(ledger_next_conflict(&r->kv, 1, &c));
	assert_string_equal(c.reason, "settled with conflict 2");
	assert_false(resolve(r, 1, WEST));
	assert_false(resolve(r, 1, EAST));
	assert_row(r, TWO(30, 1));
	assert_at_rest(r);
}

static void test_the_same_answer_again_is_no_mistake(void **state)
{
	struct rig *r = *state;

	three_change_the_uid(r);
	assert_true(resolve(r, 1, WEST));
	assert_true(resolve(r, 2, WEST));
	assert_false(resolve(r, 2, NORTH));
	assert_row(r, TWO(10, 1));
	assert_at_rest(r);
}

static void test_a_third_side_can_be_picked(void **state)
{
	struct rig *r = *state;

	three_change_the_uid(r);
	assert_false(resolve(r, 1, SOUTH));
	assert_true(resolve(r, 1, NORTH));
	assert_row(r, TWO(30, 1));
	assert_at_rest(r);
}

static void test_a_pick_is_the_newest_of_that_side(void **state)
{
	struct rig *r = *state;

	update(r, WEST, TWO(1, 1), TWO(10, 1));
	update(r, EAST, TWO(1, 1), TWO(20, 1));
	update(r, EAST, TWO(20, 1), TWO(21, 1));
	assert_true(resolve(r, 1, EAST));
	assert_row(r, TWO(21, 1));
	assert_at_rest(r);
}

static void test_another_field_is_another_question(void **state)
{
	struct rig *r = *state;

	update(r, WEST, TWO(1, 1), TWO(10, 11));
	update(r, EAST, TWO(1, 1), TWO(20, 1));
	update(r, NORTH, TWO(1, 1), TWO(1, 31));
	assert_false(resolve(r, 1, NORTH));
	assert_true(resolve(r, 1, EAST));
	assert_int_equal(n_open(r), 1);
	assert_false(question_has_moved(&r->kv, 2));
	assert_true(resolve(r, 2, NORTH));
	assert_row(r, TWO(20, 31));
	assert_at_rest(r);
}

static void test_what_is_partly_settled_asks_for_the_rest(void **state)
{
	struct rig *r = *state;

	update(r, WEST, TWO(1, 1), TWO(10, 11));
	update(r, EAST, TWO(1, 1), TWO(20, 21));
	update(r, NORTH, TWO(1, 1), TWO(30, 1));
	assert_true(resolve(r, 2, NORTH));
	assert_int_equal(n_open(r), 1);
	assert_true(resolve(r, 1, EAST));
	assert_row(r, TWO(30, 21));
	assert_at_rest(r);
}

static void test_a_row_that_is_brought_back_stays(void **state)
{
	struct rig *r = *state;

	erase(r, WEST, 1);
	update(r, EAST, TWO(1, 1), TWO(20, 1));
	update(r, NORTH, TWO(1, 1), TWO(30, 1));
	assert_true(resolve(r, 2, NORTH));
	assert_row(r, TWO(30, 1));
	assert_at_rest(r);
}

static void two_change_and_one_deletes(struct rig *r)
{
	update(r, WEST, TWO(1, 1), TWO(10, 1));
	update(r, EAST, TWO(1, 1), TWO(20, 1));
	erase(r, NORTH, 1);
	assert_int_equal(n_open(r), 2);
}

static void test_who_picks_a_value_wants_the_row(void **state)
{
	struct rig *r = *state;

	two_change_and_one_deletes(r);
	assert_true(resolve(r, 1, EAST));
	assert_row(r, TWO(20, 1));
	assert_at_rest(r);
}

static void test_who_picks_the_delete_is_asked_for_no_value(void **state)
{
	struct rig *r = *state;

	two_change_and_one_deletes(r);
	assert_true(resolve(r, 1, NORTH));
	assert_row(r, TWO(0, 0));
	assert_at_rest(r);
}

static void test_a_row_that_went_on_is_kept(void **state)
{
	struct rig *r = *state;

	two_change_and_one_deletes(r);
	assert_false(question_has_moved(&r->kv, 1));
	update(r, WEST, TWO(10, 1), TWO(11, 1));
	assert_true(question_has_moved(&r->kv, 1));
	assert_true(question_has_moved(&r->kv, 2));
	assert_false(resolve(r, 2, NORTH));
	assert_true(resolve(r, 2, KEEP));
	assert_int_equal(sent(r, r->index, SOUTH), -1);
	assert_row(r, TWO(11, 1));
	assert_at_rest(r);
}

static void test_a_script_settles_nothing(void **state)
{
	struct rig *r = *state;

	r->pair->policy->rule = SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
	three_change_the_uid(r);
	assert_true(resolve(r, 1, EAST));
	assert_int_equal(n_open(r), 1);
}

static void test_conflicts_of_an_older_level_are_settled_later(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_SITES - 1;
	three_change_the_uid(r);
	update(r, SOUTH, TWO(1, 1), TWO(40, 1));
	assert_true(resolve(r, 3, WEST));
	assert_int_equal(n_open(r), 2);
	r->level = LEVEL_SITES;
	open_put_all(&r->kv);
	assert_true(resolve(r, 2, NORTH));
	assert_at_rest(r);
}

/* -- a row that went on ---------------------------------------------------- */
/* All have 10/1, and the uid is open. */
static void two_change_the_uid(struct rig *r)
{
	update(r, WEST, TWO(1, 1), TWO(10, 1));
	update(r, EAST, TWO(1, 1), TWO(20, 1));
	echo_all(r);
}

static void test_a_later_value_is_written_over_by_force_alone(void **state)
{
	struct rig *r = *state;

	two_change_the_uid(r);
	update(r, WEST, TWO(10, 1), TWO(7, 2));
	assert_false(resolve(r, 1, EAST));
	assert_string_equal(r->refusal.text, QUESTION_CHANGED);
	assert_false(resolve(r, 1, WEST));
	assert_false(set_uid(r, 5, false));
	assert_row(r, TWO(7, 2));
	assert_true(decide(r, 1, EAST, true));
	assert_row(r, TWO(20, 2));
	assert_false(decide(r, 1, WEST, true));
	assert_string_equal(r->refusal.text,
			    "the conflict was already resolved by ann; this "
			    "request changed nothing, so check the outcome "
			    "(synodctl conflict show) and correct the row in "
			    "the database if it is wrong");
	assert_at_rest(r);
}

static void test_a_deleted_row_comes_back_by_force_alone(void **state)
{
	struct rig *r = *state;

	two_change_the_uid(r);
	erase(r, WEST, 1000);
	assert_false(resolve(r, 1, EAST));
	assert_string_equal(r->refusal.text, QUESTION_DELETED);
	assert_true(decide(r, 1, EAST, true));
	assert_row(r, TWO(20, 1));
	assert_at_rest(r);
}

static void test_a_later_value_of_another_field_stays(void **state)
{
	struct rig *r = *state;

	two_change_the_uid(r);
	update(r, WEST, TWO(10, 1), TWO(10, 2));
	assert_true(resolve(r, 1, EAST));
	assert_row(r, TWO(20, 2));
}

static void test_a_field_that_was_not_asked_for_is_guarded_too(void **state)
{
	struct rig *r = *state;

	update(r, WEST, TWO(1, 1), TWO(1, 10));
	update(r, EAST, TWO(1, 1), TWO(1, 20));
	echo_all(r);
	update(r, WEST, TWO(1, 10), TWO(7, 10));
	assert_false(set_uid(r, 5, false));
	assert_row(r, TWO(7, 10));
}

static void test_what_stands_by_now_can_be_picked(void **state)
{
	struct rig *r = *state;

	two_change_the_uid(r);
	update(r, WEST, TWO(10, 1), TWO(20, 1));
	assert_true(resolve(r, 1, EAST));
	assert_int_equal(sent(r, r->index, SOUTH), -1);
	assert_at_rest(r);
}

static void test_an_undo_leaves_what_was_changed_behind_its_look(void **state)
{
	struct rig *r = *state;

	two_change_the_uid(r);
	assert_true(resolve(r, 1, WEST));
	update(r, EAST, TWO(10, 1), TWO(7, 1));
	assert_false(set_uid(r, 20, true));
	update(r, EAST, TWO(7, 1), TWO(10, 2));
	assert_true(set_uid(r, 20, true));
	assert_row(r, TWO(20, 2));
}

static void test_a_pick_of_an_older_level_is_decided_as_ever(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_STILL - 1;
	two_change_the_uid(r);
	update(r, WEST, TWO(10, 1), TWO(7, 1));
	assert_true(resolve(r, 1, EAST));
	assert_row(r, TWO(20, 1));
}

/* -- rows that never met --------------------------------------------------- */
/* The uid is a counter. West makes 3/1, east 400/2. */
static void two_insert(struct rig *r, Synod__Definition__Policy__Rule by)
{
	r->pair->policy->rule = by;
	r->pair->tables[0]->fields[1]->policy =
		new_policy(r, SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS);
	insert(r, WEST, TWO(3, 1));
	insert(r, EAST, TWO(400, 2));
}

static void test_two_inserts_are_decided_as_one(void **state)
{
	struct rig *r = *state;

	two_insert(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	assert_row(r, TWO(3, 1));
	assert_true(resolve(r, 1, EAST));
	assert_row(r, TWO(400, 2));
	assert_at_rest(r);
}

static void test_what_is_sold_of_the_row_that_lost_does_not_count(void **state)
{
	struct rig *r = *state;

	two_insert(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	update(r, EAST, TWO(400, 2), TWO(399, 2));
	update(r, EAST, TWO(399, 2), TWO(398, 2));
	assert_row(r, TWO(3, 1));
	assert_true(resolve(r, 1, EAST));
	assert_row(r, TWO(398, 2));
	/* Nor of the one that lost to the pick. */
	update(r, WEST, TWO(3, 1), TWO(2, 1));
	assert_row(r, TWO(398, 2));
	assert_true(resolve(r, 4, KEEP));
	assert_at_rest(r);
}

static void test_a_third_side_that_got_the_other_row(void **state)
{
	struct rig *r = *state;

	two_insert(r, SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
	assert_row(r, TWO(400, 2));
	echo(r, NORTH, r->index - 1);
	update(r, NORTH, TWO(3, 1), TWO(2, 1));
	assert_row(r, TWO(2, 1));
}

static void test_sides_that_have_met_add_up_again(void **state)
{
	struct rig *r = *state;

	two_insert(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	echo_all(r);
	update(r, WEST, TWO(3, 1), TWO(5, 1));
	update(r, EAST, TWO(3, 1), TWO(7, 1));
	assert_row(r, TWO(9, 1));
}

static void test_a_field_that_asks_has_a_person_decide_the_row(void **state)
{
	struct rig *r = *state;

	r->pair->policy->rule =
		SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS;
	r->pair->tables[0]->fields[1]->policy =
		new_policy(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	insert(r, WEST, TWO(3, 1));
	insert(r, EAST, TWO(400, 2));
	assert_int_equal(n_open(r), 1);
	assert_row(r, TWO(3, 1));
}

static void test_the_authority_of_a_field_takes_its_row_along(void **state)
{
	struct rig *r = *state;

	r->pair->tables[0]->fields[1]->authority_id = WEST;
	two_insert(r, SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
	assert_row(r, TWO(3, 1));
}

static void test_inserts_of_an_older_level_are_decided_as_ever(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_SITES - 1;
	two_insert(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	assert_row(r, TWO(400, 1));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, pair_teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_pick_closes_the_others_of_its_field),
		TEST(test_the_same_answer_again_is_no_mistake),
		TEST(test_a_third_side_can_be_picked),
		TEST(test_a_pick_is_the_newest_of_that_side),
		TEST(test_another_field_is_another_question),
		TEST(test_what_is_partly_settled_asks_for_the_rest),
		TEST(test_a_row_that_is_brought_back_stays),
		TEST(test_who_picks_a_value_wants_the_row),
		TEST(test_who_picks_the_delete_is_asked_for_no_value),
		TEST(test_a_row_that_went_on_is_kept),
		TEST(test_a_script_settles_nothing),
		TEST(test_conflicts_of_an_older_level_are_settled_later),
		TEST(test_a_later_value_is_written_over_by_force_alone),
		TEST(test_a_deleted_row_comes_back_by_force_alone),
		TEST(test_a_later_value_of_another_field_stays),
		TEST(test_a_field_that_was_not_asked_for_is_guarded_too),
		TEST(test_what_stands_by_now_can_be_picked),
		TEST(test_an_undo_leaves_what_was_changed_behind_its_look),
		TEST(test_a_pick_of_an_older_level_is_decided_as_ever),
		TEST(test_two_inserts_are_decided_as_one),
		TEST(test_what_is_sold_of_the_row_that_lost_does_not_count),
		TEST(test_a_third_side_that_got_the_other_row),
		TEST(test_sides_that_have_met_add_up_again),
		TEST(test_a_field_that_asks_has_a_person_decide_the_row),
		TEST(test_the_authority_of_a_field_takes_its_row_along),
		TEST(test_inserts_of_an_older_level_are_decided_as_ever),
	};

	return cmocka_run_group_tests_name("ledger_settle", tests, NULL, NULL);
}
