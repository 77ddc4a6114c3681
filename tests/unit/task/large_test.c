/* Apply: a source transaction that is too large for one call to the target. */
#include "apply_rig.h"

#include "proto/level.h"
#include "tests/unit/unit.h"

enum {
	ROWS = 10, /* of an entry, about 1 MB */
	FIRST = 3, /* its first entry */
	PIECE = 5, /* entries that make a full group */
	LAST = FIRST + 2 * PIECE + 1,
	TOTAL = (LAST - FIRST + 1) * ROWS,
	SECOND_US = 1000000,
};

static int setup(void **state)
{
	struct rig *r = mem_zero(1, sizeof *r);

	*state = r;
	rig_open(r, RIG_ONE_WAY);
	r->text_bytes = 100000;
	return 0;
}

/* One segment, keys in order; key instead of its first one if it is set. */
static void segment(struct rig *r, uint64_t index, int64_t key)
{
	int64_t keys[ROWS];

	for (size_t i = 0; i < ROWS; i++)
		keys[i] = (int64_t)((index - FIRST) * ROWS + i + 1);
	if (key)
		keys[0] = key;
	rig_txn(r, &(struct rig_txn){.index = index,
				     .keys = keys,
				     .n = ROWS,
				     .op = CHANGE_PUT,
				     .is_segment = index < LAST});
}

static void segments(struct rig *r, uint64_t first, uint64_t last)
{
	for (uint64_t i = first; i <= last; i++)
		segment(r, i, 0);
}

/* Write i is all of the transaction, without these keys. */
static void assert_whole(const struct rig *r, size_t i, const int64_t *without,
			 size_t n)
{
	const struct rig_write *w = &r->writes[i];
	int64_t key = 0;

	assert_true(i < r->n_writes);
	assert_int_equal(w->to, LAST);
	assert_int_equal(w->n, TOTAL - n);
	for (size_t k = 0; k < w->n; k++) {
		key++;
		while (n && key == *without) {
			key++;
			without++;
			n--;
		}
		assert_int_equal(r->keys[w->first + k], key);
	}
}

static void test_large_comes_in_pieces_of_one_transaction(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST);
	rig_steps(r, 10);
	assert_int_equal(r->n_asked, 3);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, NULL, 0);
}

static void test_large_is_not_begun_before_its_end_is_there(void **state)
{
	struct rig *r = *state;
	uint64_t applied, upto;

	for (uint64_t i = FIRST; i < LAST; i++) {
		segment(r, i, 0);
		rig_steps(r, 2);
		apply_progress(r->apply, &applied, &upto);
		assert_in_range(upto, 0,
				FIRST - 1); /* a restart begins there */
	}
	assert_int_equal(r->n_asked, 0);
	segment(r, LAST, 0);
	rig_steps(r, 10);
	assert_whole(r, 0, NULL, 0);
	apply_progress(r->apply, &applied, &upto);
	assert_int_equal(applied, LAST);
	assert_int_equal(upto, LAST);
}

static void test_large_end_is_found_by_another_owner(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST - 1);
	rig_steps(r, 5);
	rig_restart(r);
	rig_steps(r, 5);
	segment(r, LAST, 0);
	rig_steps(r, 10);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, NULL, 0);
}

static void test_large_neighbours_are_transactions_of_their_own(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, FIRST - 1, 1001);
	segments(r, FIRST, LAST);
	RIG_TXN(r, LAST + 1, 1002);
	RIG_TXN(r, LAST + 2, 1003);
	rig_steps(r, 20);
	assert_int_equal(r->n_writes, 3);
	assert_int_equal(r->writes[0].to, FIRST - 1);
	assert_whole(r, 1, NULL, 0);
	assert_int_equal(r->writes[1].from, FIRST - 1);
	assert_int_equal(r->writes[2].from, LAST);
	assert_int_equal(r->writes[2].to, LAST + 2);
	assert_int_equal(r->writes[2].n, 2);
}

/* In its middle: the target undoes it, and it comes whole. */
static void test_large_is_stopped_in_its_middle(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST);
	while (r->n_asked < 2)
		rig_step(r);
	assert_true(r->is_open);
	rig_restart(r);
	assert_false(r->is_open);
	assert_int_equal(r->applied, 0);
	rig_steps(r, 10);
	assert_int_equal(r->n_asked, 2 + 3);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, NULL, 0);
}

static void test_large_that_breaks_begins_again(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST);
	while (r->n_asked < 1)
		rig_step(r);
	r->breaks = RIG_BREAK_BEFORE;
	rig_step(r);
	assert_int_equal(apply_state(r->apply), TASK_RETRYING);
	rig_steps(r, 200);
	assert_int_equal(r->n_asked, 2 + 3);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, NULL, 0);
}

static void test_large_commit_that_broke_is_asked_for(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST);
	while (r->n_asked < 2)
		rig_step(r);
	r->breaks = RIG_BREAK_BEHIND;
	rig_steps(r, 200);
	assert_int_equal(apply_state(r->apply), TASK_RUNNING);
	assert_int_equal(r->n_asked, 3);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, NULL, 0);
}

static void test_large_ends_when_it_is_fenced(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST);
	while (r->n_asked < 1)
		rig_step(r);
	r->write_code = ERR_FENCED;
	rig_steps(r, 200);
	assert_int_equal(apply_state(r->apply), TASK_ENDED);
	assert_int_equal(r->n_writes, 0);
	assert_false(r->is_open);
}

/* -- rows that stand in the way -------------------------------------------- */
static void assert_letter(struct rig *r, size_t i, uint64_t index,
			  uint32_t ordinal)
{
	Synod__Command__Command *c = rig_command(r, i);

	assert_int_equal(c->body_case,
			 SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER);
	assert_int_equal(c->dead_letter->index, index);
	assert_int_equal(c->dead_letter->ordinal, ordinal);
	synod__command__command__free_unpacked(c, NULL);
}

/* A row of the last piece: everything is undone, the letter comes first, and
 * then all of it without the row. What the same key did earlier in the
 * transaction is written; what it does later waits behind the letter. */
static void test_large_goes_without_the_row_that_is_refused(void **state)
{
	struct rig *r = *state;
	const int64_t refused = (LAST - 1 - FIRST) * ROWS + 3;

	for (uint64_t i = FIRST; i <= LAST; i++)
		segment(r, i, i == LAST ? refused : 0);
	r->refused_key = refused;
	rig_steps(r, 10);
	assert_int_equal(r->n_asked, 3);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, LAST - 1, 2);
	assert_false(r->is_open); /* it waits for nobody's answer in there */
	rig_park(r, refused);
	rig_fate(r, 0, LAST + 1);
	rig_steps(r, 2);
	assert_int_equal(r->n_proposed, 2); /* its follower */
	assert_letter(r, 1, LAST, 0);
	rig_fate(r, 1, LAST + 2);
	rig_steps(r, 10);
	assert_int_equal(r->n_asked, 6);
	assert_int_equal(r->n_proposed, 2);
	assert_int_equal(r->n_letters, 2);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].n, TOTAL - 2);
	for (size_t i = 0; i < r->n_keys; i++)
		assert_int_not_equal(r->keys[i], refused);
}

static void test_large_writes_what_a_refused_key_did_before(void **state)
{
	struct rig *r = *state;
	const int64_t key = (LAST - FIRST) * ROWS + 1; /* of the last entry */
	size_t n = 0;

	for (uint64_t i = FIRST; i <= LAST; i++)
		segment(r, i, i == FIRST ? key : 0);
	while (r->n_asked < 2)
		rig_step(r);
	r->refused_key = key; /* its second change */
	rig_step(r);
	assert_letter(r, 0, LAST, 0);
	r->refused_key = 0;
	rig_park(r, key);
	rig_fate(r, 0, LAST + 1);
	rig_steps(r, 10);
	assert_int_equal(r->n_proposed, 1);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].n, TOTAL - 1);
	for (size_t i = 0; i < r->n_keys; i++)
		n += r->keys[i] == key;
	assert_int_equal(n, 1);
	assert_int_equal(r->keys[0], key);
}

/* One after the other: each time it begins again. */
static void test_large_goes_without_all_that_are_refused(void **state)
{
	struct rig *r = *state;
	const int64_t out[] = {5, 2 * PIECE * ROWS + 4};

	segments(r, FIRST, LAST);
	for (size_t i = 0; i < 2; i++) {
		int64_t key = out[1 - i]; /* the later one first */

		if (i == 0)
			r->refused_key = key;
		rig_steps(r, 10);
		assert_int_equal(r->n_proposed, i + 1);
		rig_park(r, key);
		r->refused_key = out[0];
		rig_fate(r, i, LAST + 1 + i);
	}
	rig_steps(r, 10);
	assert_int_equal(r->n_letters, 2);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, out, 2);
}

/* A crash behind the letter: the ledger has it, and is asked all the same. */
static void test_large_finds_its_letters_again(void **state)
{
	struct rig *r = *state;
	const int64_t out[] = {PIECE * ROWS + 4};

	segments(r, FIRST, LAST);
	r->refused_key = out[0];
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 1);
	rig_park(r, out[0]);
	rig_restart(r);
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 2);
	assert_letter(r, 1, FIRST + PIECE, 3); /* the same place: not doubled */
	rig_fate(r, 1, LAST + 1);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, out, 1);
}

/* Found while pieces in front of it are in the target. */
static void test_large_goes_without_a_parked_key(void **state)
{
	struct rig *r = *state;
	const int64_t out[] = {PIECE * ROWS + 4};

	segments(r, FIRST, LAST);
	rig_park(r, out[0]);
	rig_steps(r, 5);
	assert_int_equal(r->n_asked, 1);
	assert_true(r->is_open);
	assert_int_equal(r->n_proposed, 1);
	assert_letter(r, 0, FIRST + PIECE, 3);
	rig_fate(r, 0, LAST + 1);
	rig_steps(r, 5);
	assert_int_equal(r->n_asked, 3);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, out, 1);
}

/* A parked key in front, then a row that is refused: neither comes again. */
static void test_large_keeps_what_is_out_when_it_begins_again(void **state)
{
	struct rig *r = *state;
	const int64_t out[] = {4, PIECE * ROWS + 4};

	segments(r, FIRST, LAST);
	rig_park(r, out[0]);
	r->refused_key = out[1];
	rig_steps(r, 5);
	rig_fate(r, 0, LAST + 1);
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 2);
	rig_park(r, out[1]);
	rig_fate(r, 1, LAST + 2);
	rig_steps(r, 10);
	assert_int_equal(r->n_proposed, 2);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, out, 2);
}

static void test_large_blocks_when_no_letter_is_taken(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST);
	r->refused_key = PIECE * ROWS + 4;
	for (size_t i = 0; i < 20 && r->problem.code == 0; i++) {
		rig_steps(r, 5);
		if (r->n_proposed > i)
			rig_fate(r, i, LAST + 1 + i);
	}
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);
	assert_int_equal(r->problem.code, ERR_LIMIT);
	assert_contains(r->problem.text, "dead-letter queue");
	assert_int_equal(r->n_writes, 0);
	assert_false(r->is_open);
}

/* -- a target that undoes one piece ---------------------------------------- */
enum { IN_SECOND = PIECE * ROWS + 4, IN_THIRD = 2 * PIECE * ROWS + 4 };

static void reject_second_piece(struct rig *r)
{
	rig_undo_calls(r);
	segments(r, FIRST, LAST);
	r->refused_key = IN_SECOND;
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 1);
	assert_int_equal(r->n_asked, 2);
	assert_int_equal(r->n_staged, PIECE * ROWS);
}

static void commit_letter(struct rig *r, int64_t key)
{
	rig_park(r, key);
	rig_fate(r, r->n_proposed - 1, r->decided + 1);
}

static void test_a_rejected_row_costs_its_piece(void **state)
{
	struct rig *r = *state;
	const int64_t out[] = {IN_SECOND, IN_THIRD};

	reject_second_piece(r);
	r->refused_key = IN_THIRD;
	commit_letter(r, IN_SECOND);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 0);
	commit_letter(r, IN_THIRD);
	rig_steps(r, 5);
	assert_int_equal(r->n_asked, 3 + 2);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->counted.n, TOTAL - 2);
	assert_whole(r, 0, out, 2);
}

static void wait_seconds(struct rig *r, int n)
{
	for (int i = 0; i < n; i++) {
		r->now_us += SECOND_US;
		rig_step(r);
	}
}

static void test_kept_pieces_do_not_time_out(void **state)
{
	struct rig *r = *state;

	reject_second_piece(r);
	wait_seconds(r, 8);
	assert_int_equal(r->n_asked, 2 + 4);
	assert_int_equal(r->last.n, 0);
	assert_int_equal(r->n_staged, PIECE * ROWS);
	commit_letter(r, IN_SECOND);
	rig_steps(r, 5);
	assert_int_equal(r->n_asked, 2 + 4 + 2);
	assert_whole(r, 0, (const int64_t[]){IN_SECOND}, 1);
}

static void test_kept_pieces_are_given_up_without_a_quorum(void **state)
{
	struct rig *r = *state;

	reject_second_piece(r);
	wait_seconds(r, 11);
	assert_false(r->is_open);
	commit_letter(r, IN_SECOND);
	rig_steps(r, 10);
	assert_int_equal(r->n_writes, 1);
	assert_whole(r, 0, (const int64_t[]){IN_SECOND}, 1);
}

/* Which row it is nobody can say: what was committed together is refused. */
static void test_large_that_breaks_a_rule_is_refused_as_a_whole(void **state)
{
	struct rig *r = *state;

	r->spec.level = LEVEL_NOW;
	r->breaking_key = TOTAL;
	segments(r, FIRST, LAST);
	rig_steps(r, 20);
	assert_int_equal(r->n_writes, 0);
	assert_int_equal(r->n_proposed, PIECE * ROWS);
	for (size_t i = 0; i < r->n_proposed; i++) {
		Synod__Command__Command *c = rig_command(r, i);
		assert_int_equal(c->body_case,
				 SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER);
		assert_int_equal(c->dead_letter->code, ERR_RULE);
		assert_contains(c->dead_letter->text, "a rule");
		synod__command__command__free_unpacked(c, NULL);
	}
}

static void test_large_has_many_other_entries_between_segments(void **state)
{
	struct rig *r = *state;

	r->scan_max = 10;
	segments(r, FIRST, LAST - 1);
	segment(r, LAST + 50, 0);
	rig_steps(r, 20);
	assert_int_equal(r->problem.code, 0);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, TOTAL);
}

static void test_only_its_own_segments_are_progress(void **state)
{
	struct rig *r = *state;

	struct task_stuck stuck;

	for (uint64_t i = FIRST; i < LAST; i++) {
		segment(r, i, 0);
		rig_steps(r, 3);
		r->now_us += SECOND_US;
		assert_false(apply_is_stuck(r->apply, &stuck));
	}
	for (uint64_t i = LAST; i < LAST + 10; i++) {
		RIG_TXN(r, i, 1);
		r->log[i].source_id = RIG_TARGET;
		r->now_us += SECOND_US;
		rig_steps(r, 3);
	}
	assert_true(apply_is_stuck(r->apply, &stuck));
	segment(r, LAST + 10, 0);
	rig_steps(r, 10);
	assert_false(apply_is_stuck(r->apply, &stuck));
}

static void
test_pieces_that_are_always_rolled_back_are_no_progress(void **state)
{
	struct rig *r = *state;

	struct task_stuck stuck = {0};

	segments(r, FIRST, LAST);
	for (int i = 0; i < 1000 && r->n_opened < 10; i++) {
		r->write_code = r->n_staged ? ERR_CLOSED : 0;
		r->now_us += SECOND_US / 2;
		rig_step(r);
	}
	r->write_code = 0;
	for (int i = 0; i < 10 && !r->n_staged; i++)
		rig_step(r);
	assert_int_equal(r->n_writes, 0);
	assert_true(apply_is_stuck(r->apply, &stuck));
}

static void test_the_last_segment_of_a_removed_side_is_not_awaited(void **state)
{
	struct rig *r = *state;

	segments(r, FIRST, LAST - 1);
	for (uint64_t i = FIRST; i < LAST; i++)
		r->log[i].source_id = RIG_TARGET + 5;
	RIG_TXN(r, LAST, 1000);
	rig_steps(r, 10);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->applied, LAST);
	assert_int_equal(r->n_keys, TOTAL - ROWS + 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_the_last_segment_of_a_removed_side_is_not_awaited),
		TEST(test_pieces_that_are_always_rolled_back_are_no_progress),
		TEST(test_only_its_own_segments_are_progress),
		TEST(test_large_has_many_other_entries_between_segments),
		TEST(test_large_comes_in_pieces_of_one_transaction),
		TEST(test_large_is_not_begun_before_its_end_is_there),
		TEST(test_large_end_is_found_by_another_owner),
		TEST(test_large_neighbours_are_transactions_of_their_own),
		TEST(test_large_is_stopped_in_its_middle),
		TEST(test_large_that_breaks_begins_again),
		TEST(test_large_commit_that_broke_is_asked_for),
		TEST(test_large_ends_when_it_is_fenced),
		TEST(test_large_goes_without_the_row_that_is_refused),
		TEST(test_large_writes_what_a_refused_key_did_before),
		TEST(test_large_goes_without_all_that_are_refused),
		TEST(test_large_finds_its_letters_again),
		TEST(test_large_goes_without_a_parked_key),
		TEST(test_large_keeps_what_is_out_when_it_begins_again),
		TEST(test_large_blocks_when_no_letter_is_taken),
		TEST(test_a_rejected_row_costs_its_piece),
		TEST(test_kept_pieces_do_not_time_out),
		TEST(test_kept_pieces_are_given_up_without_a_quorum),
		TEST(test_large_that_breaks_a_rule_is_refused_as_a_whole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
