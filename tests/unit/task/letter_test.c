/* Apply: rows that stand in the way become letters first. */
#include "apply_rig.h"

#include <string.h>

#include "proto/level.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static void assert_letter(struct rig *r, size_t i, uint64_t index, int code)
{
	Synod__Command__Command *c = rig_command(r, i);

	assert_int_equal(c->body_case,
			 SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER);
	assert_int_equal(c->dead_letter->task_id, r->spec.id);
	assert_int_equal(c->dead_letter->epoch, 5);
	assert_int_equal(c->dead_letter->index, index);
	assert_int_equal(c->dead_letter->code, code);
	assert_int_equal(strlen(c->dead_letter->text) > 0, code != 0);
	synod__command__command__free_unpacked(c, NULL);
}

static void test_letter_comes_before_the_rest_is_written(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1, 13, 2);
	r->refused_key = 13;
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, 3, ERR_DATA);
	assert_int_equal(r->n_writes, 0);
	apply_fate(r->apply,
		   &(struct task_fate){.ticket = r->tickets[0], .index = 6});
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 0); /* committed, not decided here */
	rig_park(r, 13);
	rig_fate(r, 0, 6);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 3);
	ASSERT_KEYS(r, 1, 2);
	assert_int_equal(r->n_letters, 1);
}

/* It has got the label, or the characters, since the task opened it. */
static void test_letter_is_none_when_the_target_has_become_wider(void **state)
{
	struct rig *r = *state;
	size_t n_opened = r->n_opened;

	RIG_TXN(r, 3, 1, 13, 2);
	r->refused_key = 13;
	r->is_remembered = r->is_wider = true;
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 0);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, 3);
	assert_true(r->n_opened > n_opened);
}

/* One look is enough: it is refused by what the target has now. */
static void test_letter_of_what_is_remembered_costs_one_look(void **state)
{
	struct rig *r = *state;

	r->spec.level = LEVEL_NOW;
	RIG_TXN(r, 3, 13);
	rig_steps(r, 1);
	size_t n_opened = r->n_opened;
	r->refused_key = 13;
	r->is_remembered = true;
	rig_steps(r, 8);
	assert_int_equal(r->n_opened, n_opened + 1);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, 3, ERR_UNFIT);
}

static void test_letter_takes_what_follows_behind_it_in_order(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 13, 1);
	RIG_TXN(r, 4, 13);
	RIG_TXN(r, 5, 13);
	r->refused_key = 13;
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 1);
	rig_park(r, 13);
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(r->n_proposed, i + 1);
		assert_letter(r, i, 3 + i, i == 0 ? ERR_DATA : 0);
		assert_int_equal(r->n_writes, 0);
		rig_fate(r, i, 6 + i);
		rig_steps(r, 2);
	}
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 5);
	assert_int_equal(r->n_keys, 1);
}

/* PUT and DELETE of one row; written: how many rows in the end. */
static void delete_refused(struct rig *r, size_t written)
{
	const int64_t key = 13;

	RIG_TXN(r, 3, 13, 1);
	rig_txn(r,
		&(struct rig_txn){
			.index = 4, .keys = &key, .n = 1, .op = CHANGE_DELETE});
	r->refused_key = 13;
	rig_steps(r, 5);
	rig_park(r, 13);
	for (size_t i = 0; i < 2; i++) {
		assert_letter(r, i, 3 + i, i == 0 ? ERR_DATA : 0);
		rig_fate(r, i, 6 + i);
		rig_steps(r, 4);
	}
	assert_int_equal(r->n_proposed, 2);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 4);
	assert_int_equal(r->n_keys, written);
}

/* What is there of it may have another key when the letters are replayed. */
static void test_letter_of_a_deleted_row_does_not_keep_it(void **state)
{
	struct rig *r = *state;

	r->is_deleted = true;
	delete_refused(r, 2);
	assert_int_equal(r->keys[1], 13);
}

/* Others refer to it: it goes with its letters. */
static void test_letter_of_a_deleted_row_that_stays(void **state)
{
	delete_refused(*state, 1);
}

static void test_letter_of_a_parked_key_needs_no_refusal(void **state)
{
	struct rig *r = *state;

	rig_park(r, 7);
	RIG_TXN(r, 3, 7);
	rig_steps(r, 3);
	assert_int_equal(r->n_asked, 0);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, 3, 0);
	rig_fate(r, 0, 4);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1); /* the checkpoint alone */
	assert_int_equal(r->writes[0].to, 3);
	assert_int_equal(r->n_keys, 0);
}

/* Replayed meanwhile: the ledger does not take the follower any more. */
static void test_letter_that_is_not_taken_is_written(void **state)
{
	struct rig *r = *state;

	rig_park(r, 7);
	RIG_TXN(r, 3, 7);
	rig_steps(r, 3);
	r->n_parked = 0;
	rig_fate(r, 0, 4);
	rig_steps(r, 2);
	ASSERT_KEYS(r, 7);
	assert_int_equal(r->n_letters, 0);
}

static void test_letter_that_is_never_taken_blocks(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 13);
	r->refused_key = 13;
	for (size_t i = 0; i < 20 && r->problem.code == 0; i++) {
		rig_steps(r, 3);
		if (r->n_proposed > i)
			rig_fate(r, i, 4 + i);
	}
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);
	assert_int_equal(r->problem.code, ERR_LIMIT);
	assert_contains(r->problem.text, "dead-letter queue");
	/* What the target said may show the row. */
	assert_lacks(r->problem.text, "no such thing");
	assert_int_equal(r->n_writes, 0);
}

static void test_letter_goes_again_when_its_fate_is_lost(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 13, 1);
	r->refused_key = 13;
	rig_steps(r, 900);
	assert_int_equal(r->n_proposed, 1);
	rig_steps(r, 200);
	assert_int_equal(r->n_proposed, 2);
	assert_letter(r, 1, 3, ERR_DATA);
	rig_steps(r, 1000);
	assert_int_equal(r->n_proposed, 2); /* more patient now */
	rig_park(r, 13);
	rig_fate(r, 0, 6); /* late, of the first */
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 0);
	rig_fate(r, 1, 7);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1);
	ASSERT_KEYS(r, 1);
}

static void test_letter_goes_again_when_its_fate_is_unknown(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 13);
	r->refused_key = 13;
	rig_steps(r, 3);
	apply_fate(r->apply, &(struct task_fate){.ticket = r->tickets[0],
						 .code = ERR_UNKNOWN_FATE});
	rig_step(r);
	assert_int_equal(r->n_proposed, 2);
	assert_letter(r, 1, 3, ERR_DATA);
}

/* What a stopped owner had proposed binds nobody: its group is read again. */
static void test_letter_of_a_former_owner_is_seen_as_parked(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 13, 1);
	r->refused_key = 13;
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, 1);
	rig_park(r, 13);
	r->decided = 6;
	rig_restart(r);
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, 2);
	assert_letter(r, 1, 3, 0); /* it takes one effect, says the ledger */
	rig_fate(r, 1, 7);
	rig_steps(r, 2);
	ASSERT_KEYS(r, 1);
}

/* A change of a row that is not in the log. */
static void add_replayed(struct rig *r, int64_t key)
{
	struct value_buf name = {0}, change = {0};
	struct value values[] = {
		int_value(key),
		int_value(key),
	};

	change_key(&name, values, 1);
	change_encode(&change, &(struct change_row){
				       .op = CHANGE_PUT,
				       .table_id = RIG_ONE_WAY,
				       .key = {name.data, name.len},
				       .values = values,
				       .n_values = 2,
			       });
	value_buf_bytes(&r->replayed, value_buf_view(&change));
	value_buf_free(&name);
	value_buf_free(&change);
}

static void test_letter_replay_is_what_the_chain_holds_by_then(void **state)
{
	struct rig *r = *state;

	rig_park(r, 7);
	r->replay_at = 4;
	RIG_TXN(r, 3, 7, 1);
	RIG_TXN(r, 4, 2, 7, 3);
	RIG_TXN(r, 5, 7);
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, 1); /* what is in front of it */
	assert_letter(r, 0, 3, 0);
	assert_int_equal(r->n_writes, 0);
	add_replayed(r, 70);
	add_replayed(r, 71);
	rig_fate(r, 0, 6);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1);
	const int64_t keys[] = {1, 2, 70, 71, 3, 7};
	assert_int_equal(r->n_keys, 6);
	assert_memory_equal(r->keys, keys, sizeof keys);
}

/* It is refused in its turn: with what is behind it. */
static void test_letter_of_a_replay_is_a_letter_of_its_entry(void **state)
{
	struct rig *r = *state;

	rig_park(r, 7);
	r->replay_at = 4;
	RIG_TXN(r, 4, 2, 7, 3);
	add_replayed(r, 70);
	add_replayed(r, 13);
	r->refused_key = 13;
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, 4, ERR_DATA);
	rig_park(r, 13);
	r->replay_at = 0;
	rig_fate(r, 0, 6);
	rig_steps(r, 2);
	const int64_t keys[] = {2, 70, 3};
	assert_int_equal(r->n_keys, 3);
	assert_memory_equal(r->keys, keys, sizeof keys);
}

static void test_letters_that_are_tried_again_are_counted(void **state)
{
	struct rig *r = *state;

	rig_park(r, 7);
	r->letters_at = r->replay_at = 4;
	RIG_TXN(r, 4, 7);
	RIG_TXN(r, 5, 1, 2);
	add_replayed(r, 70);
	add_replayed(r, 13);
	r->refused_key = 13;
	rig_steps(r, 3);
	rig_park(r, 13);
	r->replay_at = 0;
	rig_fate(r, 0, 6);
	rig_steps(r, 2);
	assert_int_equal(r->n_keys, 3);
	assert_int_equal(r->n_replayed, 1);
	assert_int_equal(r->n_refused, 1);
}

/* The ledger is full: the row of a parked key is not written either. */
static void test_letter_of_a_parked_key_that_is_not_taken_blocks(void **state)
{
	struct rig *r = *state;

	rig_park(r, 7);
	r->is_full = true;
	RIG_TXN(r, 3, 7);
	for (size_t i = 0; i < 20 && r->problem.code == 0; i++) {
		rig_steps(r, 3);
		if (r->n_proposed > i)
			rig_fate(r, i, 4 + i);
	}
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);
	assert_int_equal(r->problem.code, ERR_LIMIT);
	assert_int_equal(r->n_writes, 0);
}

/* One command resolves many conflicts while changes of their rows are being
 * added to the dead letters. The ledger ignores these, but is not full. */
static void test_keys_that_are_released_together_do_not_block(void **state)
{
	enum { N = 8 };
	struct rig *r = *state;

	for (int64_t key = 1; key <= N; key++)
		rig_park(r, key);
	RIG_TXN(r, 3, 1, 2, 3, 4, 5, 6, 7, 8, 13);
	r->refused_key = 13;
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, N);
	r->n_parked = 0;
	r->is_full = true;
	for (size_t i = 0; i < N; i++)
		rig_fate(r, i, 4 + i);
	rig_steps(r, 3);
	assert_int_equal(apply_state(r->apply), TASK_RUNNING);
	assert_int_equal(r->n_proposed, N + 1);
}

static void test_letter_names_where_its_task_began(void **state)
{
	struct rig *r = *state;

	r->is_announcement_lost = true;
	RIG_TXN(r, 3, 13);
	r->refused_key = 13;
	rig_steps(r, 500);
	assert_int_equal(r->n_asked + r->n_proposed, 0);
	r->is_announcement_lost = false;
	r->decided = 9;
	rig_steps(r, 5);
	assert_int_equal(r->n_announcements, 1);
	Synod__Command__Command *c = rig_command(r, 0);
	assert_int_equal(c->dead_letter->begun_index, 9);
	synod__command__command__free_unpacked(c, NULL);
	rig_restart(r); /* in the same epoch */
	rig_steps(r, 5);
	assert_int_equal(r->n_announcements, 2);
}

/* Another owner finds an older state of it; a parent that only it had is not
 * there any more, and 13 is refused. */
static void put_back(struct rig *r)
{
	RIG_TXN(r, 3, 1);
	RIG_TXN(r, 4, 13);
	rig_steps(r, 3);
	assert_int_equal(r->applied, 4);
	r->applied = 3;
	r->refused_key = 13;
	rig_restart(r);
	RIG_TXN(r, 5, 2);
	rig_steps(r, 8);
}

static void test_no_letter_of_what_an_older_target_had(void **state)
{
	struct rig *r = *state;

	rig_close(r);
	rig_open(r, RIG_TWO_WAY);
	r->seen = 4;
	put_back(r);
	assert_int_equal(r->n_proposed, 0);
	assert_int_equal(r->applied, 5);
	/* What comes now is no row that it had. */
	RIG_TXN(r, 6, 13);
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, 6, ERR_DATA);
}

/* Nobody compares it. */
static void test_an_older_copy_has_letters_of_what_it_had(void **state)
{
	struct rig *r = *state;

	put_back(r);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, 4, ERR_DATA);
}

static void test_a_row_that_differs_is_told_with_what_is_there(void **state)
{
	struct rig *r = *state;
	struct change c;

	rig_close(r);
	rig_open(r, RIG_TWO_WAY);
	rig_txn(r, &(struct rig_txn){.index = 3,
				     .keys = (const int64_t[]){5, 6},
				     .n = 2,
				     .op = CHANGE_READ});
	r->differing_key = 5;
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, 1);
	Synod__Command__Command *x = rig_command(r, 0);
	assert_int_equal(x->body_case,
			 SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE);
	assert_int_equal(x->difference->index, 3);
	assert_int_equal(
		change_decode((struct bytes){x->difference->existing.data,
					     x->difference->existing.len},
			      &c),
		0);
	assert_int_equal(c.op, CHANGE_READ);
	synod__command__command__free_unpacked(x, NULL);
	assert_int_equal(r->n_writes, 0);
	rig_fate(r, 0, 4);
	rig_steps(r, 2);
	ASSERT_KEYS(r, 6);
}

static void test_a_row_that_healed_says_so(void **state)
{
	static const struct {
		enum txn_kind kind;
		Synod__Command__Difference__Origin origin;
	} cases[] = {
		{TXN_LOAD, SYNOD__COMMAND__DIFFERENCE__ORIGIN__LOAD},
		{TXN_HEAL, SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL},
		{TXN_RESTORE, SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE},
	};
	struct rig *r = *state;

	for (size_t i = 0; i < 3; i++) {
		rig_close(r);
		rig_open(r, RIG_TWO_WAY);
		rig_txn(r, &(struct rig_txn){.index = 3,
					     .keys = (const int64_t[]){5},
					     .n = 1,
					     .kind = cases[i].kind,
					     .op = CHANGE_READ});
		r->differing_key = 5;
		rig_steps(r, 3);
		Synod__Command__Command *x = rig_command(r, 0);
		assert_int_equal(x->difference->origin, cases[i].origin);
		synod__command__command__free_unpacked(x, NULL);
	}
}

int main(void)
{
#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_row_that_healed_says_so),
		TEST(test_letter_comes_before_the_rest_is_written),
		TEST(test_letter_is_none_when_the_target_has_become_wider),
		TEST(test_letter_of_what_is_remembered_costs_one_look),
		TEST(test_letter_takes_what_follows_behind_it_in_order),
		TEST(test_letter_of_a_deleted_row_does_not_keep_it),
		TEST(test_letter_of_a_deleted_row_that_stays),
		TEST(test_letter_of_a_parked_key_needs_no_refusal),
		TEST(test_letter_that_is_not_taken_is_written),
		TEST(test_letter_that_is_never_taken_blocks),
		TEST(test_letter_goes_again_when_its_fate_is_lost),
		TEST(test_letter_goes_again_when_its_fate_is_unknown),
		TEST(test_letter_of_a_former_owner_is_seen_as_parked),
		TEST(test_letter_replay_is_what_the_chain_holds_by_then),
		TEST(test_letter_of_a_replay_is_a_letter_of_its_entry),
		TEST(test_letters_that_are_tried_again_are_counted),
		TEST(test_letter_of_a_parked_key_that_is_not_taken_blocks),
		TEST(test_keys_that_are_released_together_do_not_block),
		TEST(test_letter_names_where_its_task_began),
		TEST(test_no_letter_of_what_an_older_target_had),
		TEST(test_an_older_copy_has_letters_of_what_it_had),
		TEST(test_a_row_that_differs_is_told_with_what_is_there),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
