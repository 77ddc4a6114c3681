/* West is a MariaDB that may hold uncaptured writes; east changes the same row.
 * Both start with uid 7 and note 7. */
#include "cluster/core/alerts/loss.h"
#include "commands.h"
#include "ledger_pair.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static char mariadb[] = "mariadb";

/* Before the first entry. */
static void declare_again(struct rig *r)
{
	pair_declare(r);
	r->first_index = r->index + 1;
}

static int setup(void **state)
{
	pair_setup(state);
	struct rig *r = *state;
	Synod__Definition__Table *t = r->pair->tables[0];

	declare_field(&r->declare, t, "note");
	r->declare.d.connections[0]->type = mariadb;
	t->sides[0]->tells_before = t->sides[1]->tells_before = true;
	declare_again(r);
	return 0;
}

static void make_note_a_counter(struct rig *r)
{
	r->pair->tables[0]->fields[2]->policy =
		new_policy(r, SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS);
	declare_again(r);
}

/* uid 0: no row. */
static struct rig_row row_of(struct two values)
{
	return (struct rig_row){.is_there = values.uid != 0,
				.key = 1,
				.uid = values.uid,
				.note = values.note};
}

static void west_reads(struct rig *r, enum txn_kind kind, struct two values)
{
	const struct rig_row found = row_of(values);

	assert_true(rig_read(r, WEST, kind, &found));
}

/* The apply task of east is about to write the change of that entry. */
static void east_reports_as(struct rig *r, uint64_t index, struct two values,
			    Synod__Command__Difference__Origin origin)
{
	Synod__Command__Difference d = SYNOD__COMMAND__DIFFERENCE__INIT;
	const struct rig_row found = row_of(values);
	struct value_buf existing = {0};
	struct change came;

	assert_int_equal(rig_delivered(r, index, EAST, 1, &came), 1);
	rig_encode(&existing, found.is_there ? CHANGE_READ : CHANGE_ABSENT, 1,
		   &found);
	d.task_id = task_apply_id(RIG_PAIR, EAST);
	d.epoch = rig_epoch(r, d.task_id);
	d.index = index;
	d.change = codec_lend(came.whole);
	d.existing = codec_lend(value_buf_view(&existing));
	d.origin = origin;
	d.is_overwritten = true;
	d.read_index = r->index;
	assert_true(rig_take(r, COMMAND(DIFFERENCE, difference, &d)));
	value_buf_free(&existing);
}

static void east_reports(struct rig *r, uint64_t index, struct two values)
{
	east_reports_as(r, index, values,
			SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL);
}

static void assert_row(const struct change *c, struct two values)
{
	struct rig_row got;
	bool has_note;

	rig_decode(c, &got, &has_note);
	assert_int_equal(got.is_there ? got.uid : 0, values.uid);
	assert_int_equal(got.is_there ? got.note : 0, values.note);
}

static void assert_both_get(struct rig *r, struct two values)
{
	for (uint32_t id = WEST; id <= EAST; id++) {
		struct change c;

		assert_true(rig_delivered(r, r->index, id, 1, &c) > 0);
		assert_row(&c, values);
	}
}

static void assert_journal_keeps(struct rig *r, struct two values)
{
	struct change c;

	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_equal(change_decode(first_conflict(r).b.change, &c), 0);
	assert_row(&c, values);
}

static void test_the_expected_row_is_no_conflict(void **state)
{
	struct rig *r = *state;
	const uint64_t first = put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);

	put_update(r, EAST, &TWO(8, 7), TWO(9, 7), 200);
	west_reads(r, TXN_OVERWRITTEN, TWO(7, 7));
	assert_int_equal(sent(r, r->index, EAST), -1);
	echo(r, WEST, first);
	west_reads(r, TXN_OVERWRITTEN, TWO(8, 7));
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_int_equal(figures(r).n_conflicts, 0);
}

static void test_an_overwritten_column_comes_back(void **state)
{
	struct rig *r = *state;

	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);
	west_reads(r, TXN_OVERWRITTEN, TWO(7, 9));
	assert_both_get(r, TWO(8, 9));
	echo_all(r);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_the_same_column_is_a_recorded_conflict(void **state)
{
	struct rig *r = *state;

	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);
	west_reads(r, TXN_OVERWRITTEN, TWO(9, 7));
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_journal_keeps(r, TWO(9, 7));
}

static void test_an_uncaptured_delete_is_recorded(void **state)
{
	struct rig *r = *state;

	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);
	west_reads(r, TXN_OVERWRITTEN, TWO(0, 0));
	assert_journal_keeps(r, TWO(0, 0));
}

static void test_a_change_without_old_values_keeps_the_row(void **state)
{
	struct rig *r = *state;

	erase(r, EAST, 100);
	west_reads(r, TXN_OVERWRITTEN, TWO(7, 9));
	west_reads(r, TXN_OVERWRITTEN, TWO(7, 9));
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_journal_keeps(r, TWO(7, 9));
}

/* A guess at the forgotten version would add its deltas once more. */
static void test_a_forgotten_version_is_not_guessed(void **state)
{
	struct rig *r = *state;
	uint64_t indexes[20];

	make_note_a_counter(r);
	for (int64_t i = 0; i < 20; i++) {
		indexes[i] = put_update(r, EAST, &TWO(7, 7 + i), TWO(7, 8 + i),
					100 + i);
		if (i == 1)
			echo(r, WEST, indexes[0]);
	}
	echo(r, WEST, indexes[3]);
	west_reads(r, TXN_OVERWRITTEN, TWO(7, 11));
	assert_int_equal(sent(r, r->index, EAST), -1);
}

/* The rig's PATCH has the uid and leaves the note. */
static void west_logs_unchanged(struct rig *r, int64_t uid)
{
	const struct rig_row found = row_of(TWO(uid, 0));
	struct change_writer w;

	rig_writer(&w);
	change_begin(&w, TXN_OVERWRITTEN, 0);
	rig_change(&w, CHANGE_PATCH, 1, &found);
	change_end(&w);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
}

static void make_uid_a_counter(struct rig *r)
{
	r->pair->tables[0]->fields[1]->policy =
		new_policy(r, SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS);
	declare_again(r);
}

static void test_an_unchanged_counter_was_incremented_there(void **state)
{
	struct rig *r = *state;

	make_uid_a_counter(r);
	put_update(r, EAST, &TWO(7, 7), TWO(8, 9), 100);
	west_logs_unchanged(r, 8);
	assert_both_get(r, TWO(9, 9));
}

static void test_a_captured_increment_is_not_counted_again(void **state)
{
	struct rig *r = *state;

	make_uid_a_counter(r);
	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);
	put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 200);
	west_logs_unchanged(r, 8);
	assert_int_equal(sent(r, r->index, EAST), -1);
}

/* The version that west should have had is forgotten. */
static void test_a_counter_that_cannot_be_compared_is_journaled(void **state)
{
	struct rig *r = *state;
	uint64_t indexes[20];

	make_uid_a_counter(r);
	for (int64_t i = 0; i < 20; i++)
		indexes[i] = put_update(r, EAST, &TWO(7 + i, 7), TWO(8 + i, 7),
					100 + i);
	echo(r, WEST, indexes[3]);
	west_logs_unchanged(r, 27);
	assert_journal_keeps(r, TWO(27, 7));
}

static void test_a_captured_increment_carries_an_equal_one(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	put_update(r, EAST, &TWO(7, 7), TWO(7, 8), 100);
	r->resyncing_id = 1;
	put_update(r, WEST, &TWO(7, 8), TWO(7, 9), 200);
	assert_both_get(r, TWO(7, 10));
}

static void test_any_database_keeps_an_uncaptured_increment(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	put_update(r, WEST, &TWO(7, 7), TWO(7, 107), 200);
	rig_gap(r, EAST, false);
	r->resyncing_id = 1;
	put_update(r, EAST, &TWO(8, 8), TWO(9, 9), 100);
	assert_both_get(r, TWO(9, 109));
}

static void test_a_change_before_the_gap_outdates_no_report(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	const uint64_t first = put_update(r, WEST, &TWO(7, 7), TWO(7, 107), 1);
	const uint64_t merged = put_update(r, EAST, &TWO(7, 7), TWO(7, 8), 2);

	rig_gap(r, EAST, false);
	east_reports(r, first, TWO(7, 9));
	r->resyncing_id = 1;
	echo(r, EAST, merged);
	assert_both_get(r, TWO(7, 109));
}

/* East leaves a gap that has hidden its echo of this entry. */
static void east_replays_echo(struct rig *r, uint64_t index)
{
	r->is_behind_gap = true;
	r->resyncing_id = 1;
	echo(r, EAST, index);
}

static bool has_notice(struct rig *r)
{
	return loss_next(&r->kv, RIG_PAIR, &(struct loss){0});
}

/* East adds 1, 2 and 4 before the read. The gap hides the last increment. */
static void test_a_change_that_is_captured_late_outdates_no_report(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	const uint64_t first = put_update(r, WEST, &TWO(7, 7), TWO(7, 107), 1);

	east_reports(r, first, TWO(7, 14));
	put_update(r, EAST, &TWO(7, 7), TWO(7, 8), 2);
	put_update(r, EAST, &TWO(7, 8), TWO(7, 10), 3);
	east_replays_echo(r, first);
	assert_both_get(r, TWO(7, 114));
	assert_false(has_notice(r));
}

/* East adds 1 before the first write, and 4 before the second. */
static void test_an_echo_that_is_captured_late_outdates_no_report(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	const uint64_t first = put_update(r, WEST, &TWO(7, 7), TWO(7, 107), 1);
	const uint64_t next = put_update(r, WEST, &TWO(7, 107), TWO(7, 207), 2);

	east_reports(r, next, TWO(7, 111));
	put_update(r, EAST, &TWO(7, 7), TWO(7, 8), 3);
	echo(r, EAST, first);
	east_replays_echo(r, next);
	assert_both_get(r, TWO(7, 212));
}

/* East adds 1 before the read, and then 2 and 4. All three are captured. */
static void test_a_report_undoes_no_later_increment(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	const uint64_t first = put_update(r, WEST, &TWO(7, 7), TWO(7, 107), 1);

	east_reports(r, first, TWO(7, 8));
	put_update(r, EAST, &TWO(7, 7), TWO(7, 8), 2);
	put_update(r, EAST, &TWO(7, 8), TWO(7, 10), 3);
	put_update(r, EAST, &TWO(7, 10), TWO(7, 14), 4);
	assert_both_get(r, TWO(7, 114));
	east_replays_echo(r, first);
	assert_int_equal(sent(r, r->index, WEST), -1);
}

/* East adds 1 and 4 before a write that is skipped, and 3 before the next. */
static void test_a_report_outdates_no_later_report(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	const uint64_t first = put_update(r, WEST, &TWO(7, 7), TWO(7, 107), 1);

	east_reports(r, first, TWO(7, 12));
	const uint64_t merged = put_update(r, EAST, &TWO(7, 7), TWO(7, 8), 2);

	east_reports(r, merged, TWO(7, 15));
	r->resyncing_id = 1;
	echo_omitted(r, first);
	east_replays_echo(r, merged);
	assert_both_get(r, TWO(7, 115));
}

/* The gap hides two writes, and an increment before each of them. */
static void test_an_increment_that_is_not_recovered_is_reported(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	const uint64_t first = put_update(r, WEST, &TWO(7, 7), TWO(7, 107), 1);
	const uint64_t next = put_update(r, WEST, &TWO(7, 107), TWO(7, 207), 2);

	east_reports(r, first, TWO(7, 8));
	east_reports(r, next, TWO(7, 111));
	east_replays_echo(r, next);
	assert_true(has_notice(r));
}

static void test_a_resynchronized_row_is_merged_with_a_change(void **state)
{
	struct rig *r = *state;

	r->resyncing_id = 1;
	west_reads(r, TXN_HEAL, TWO(7, 9));
	r->resyncing_id = 0;
	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);
	assert_both_get(r, TWO(8, 9));
}

static void test_a_change_is_merged_with_a_resynchronized_row(void **state)
{
	struct rig *r = *state;

	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);
	r->resyncing_id = 1;
	west_reads(r, TXN_HEAL, TWO(7, 9));
	assert_both_get(r, TWO(8, 9));
}

static void test_a_captured_update_carries_an_uncaptured_one(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	put_update(r, EAST, &TWO(7, 7), TWO(7, 8), 100);
	r->resyncing_id = 1;
	put_update(r, WEST, &TWO(7, 17), TWO(5, 17), 200);
	assert_both_get(r, TWO(5, 18));
}

static void test_equal_increments_both_count(void **state)
{
	struct rig *r = *state;

	make_note_a_counter(r);
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(7, 8), 100);
	east_reports(r, index, TWO(7, 8));
	east_reports(r, index, TWO(7, 8));
	r->resyncing_id = 1;
	echo(r, EAST, index);
	assert_both_get(r, TWO(7, 9));
}

static void test_a_report_is_dropped_if_nothing_was_missed(void **state)
{
	struct rig *r = *state;
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 100);

	east_reports(r, index, TWO(7, 9));
	echo(r, EAST, index);
	assert_int_equal(sent(r, r->index, WEST), -1);
	assert_int_equal(figures(r).n_conflicts, 0);
}

/* West's entry makes SET NULL change east's row. The apply task does not know
 * of a gap, even if the ledger does. */
static void east_reports_cleared(struct rig *r, uint64_t index)
{
	Synod__Command__Difference d = SYNOD__COMMAND__DIFFERENCE__INIT;
	const struct rig_row before = row_of(TWO(7, 9));
	const struct rig_row after = row_of(TWO(7, 0));
	struct value_buf existing = {0}, result = {0};

	rig_encode(&existing, CHANGE_READ, 1, &before);
	rig_encode(&result, CHANGE_READ, 1, &after);
	d.task_id = task_apply_id(RIG_PAIR, EAST);
	d.epoch = rig_epoch(r, d.task_id);
	d.index = index;
	d.change = codec_lend(value_buf_view(&result));
	d.existing = codec_lend(value_buf_view(&existing));
	d.origin = SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL;
	d.is_overwritten = true;
	assert_true(rig_take(r, COMMAND(DIFFERENCE, difference, &d)));
	value_buf_free(&result);
	value_buf_free(&existing);
}

static void test_a_cleared_reference_is_journaled_only_in_a_gap(void **state)
{
	struct rig *r = *state;
	uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 100);

	east_reports_cleared(r, index);
	echo(r, EAST, index);
	assert_int_equal(figures(r).n_conflicts, 0);

	index = put_update(r, WEST, &TWO(8, 7), TWO(9, 7), 200);
	rig_gap(r, EAST, false);
	east_reports_cleared(r, index);
	r->resyncing_id = 1;
	echo(r, EAST, index);
	assert_journal_keeps(r, TWO(7, 9));
}

/* East's insert has won against west's delete. West's loaded row then
 * overwrites it, and is what the apply task finds before that delete. */
static void test_a_row_that_the_authority_loaded_is_no_write(void **state)
{
	static Synod__Definition__Initial initial;
	struct rig *r = *state;

	synod__definition__initial__init(&initial);
	initial.authority_id = WEST;
	r->pair->initial = &initial;
	declare_again(r);
	west_reads(r, TXN_LOAD, TWO(7, 7));
	const uint64_t loaded = r->index, deleted = erase(r, WEST, 100);
	const uint64_t inserted = put_update(r, EAST, NULL, TWO(8, 8), 200);

	assert_int_equal(sent(r, inserted, EAST), 8);
	r->resyncing_id = 1;
	echo(r, EAST, loaded);
	east_reports(r, deleted, TWO(7, 7));
	echo(r, EAST, inserted);
	assert_int_equal(sent(r, r->index, WEST), -1);
	assert_int_equal(sent(r, r->index, EAST), -1);
}

/* East wins against a delete that it has yet to get, and then lacks the row. */
static void test_a_delete_under_way_does_not_explain_a_missing_row(void **state)
{
	struct rig *r = *state;
	const uint64_t index = erase(r, WEST, 100);

	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 200);
	const uint64_t last = put_update(r, WEST, &TWO(8, 7), TWO(9, 7), 300);
	const uint64_t before = figures(r).n_conflicts;

	east_reports(r, index, TWO(0, 0));
	r->resyncing_id = 1;
	echo(r, EAST, last);
	assert_int_equal(figures(r).n_conflicts, before + 1);
}

static void test_a_delete_that_is_captured_late_is_one_conflict(void **state)
{
	struct rig *r = *state;
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 100);

	east_reports_as(r, index, TWO(0, 0),
			SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE);
	erase(r, EAST, 200);
	echo(r, EAST, index);
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_not_equal(first_conflict(r).kind, CONFLICT_GAP);
}

static void test_a_delete_that_is_never_captured_is_journaled(void **state)
{
	struct rig *r = *state;
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 100);

	east_reports_as(r, index, TWO(0, 0),
			SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE);
	echo(r, EAST, index);
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_equal(first_conflict(r).kind, CONFLICT_GAP);
}

/* East's delete loses, and the winning update is sent to east. */
static void test_a_captured_delete_explains_a_missing_row(void **state)
{
	struct rig *r = *state;

	erase(r, EAST, 100);
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 200);

	east_reports_as(r, index, TWO(0, 0),
			SYNOD__COMMAND__DIFFERENCE__ORIGIN__MISSING);
	echo(r, EAST, index);
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_not_equal(first_conflict(r).kind, CONFLICT_GAP);
}

static void test_a_row_that_is_missing_without_cause_is_journaled(void **state)
{
	struct rig *r = *state;
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 100);

	east_reports_as(r, index, TWO(0, 0),
			SYNOD__COMMAND__DIFFERENCE__ORIGIN__MISSING);
	echo(r, EAST, index);
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_equal(first_conflict(r).kind, CONFLICT_GAP);
}

#define UNEXPECTED SYNOD__COMMAND__DIFFERENCE__ORIGIN__UNEXPECTED

static void test_a_write_without_a_trace_is_journaled(void **state)
{
	struct rig *r = *state;
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 100);

	east_reports_as(r, index, TWO(7, 9), UNEXPECTED);
	assert_int_equal(figures(r).n_conflicts, 0);
	echo(r, EAST, index);
	assert_journal_keeps(r, TWO(7, 9));
}

static void test_a_captured_write_explains_an_unexpected_row(void **state)
{
	struct rig *r = *state;
	const uint64_t index = put_update(r, WEST, &TWO(7, 7), TWO(8, 7), 100);

	east_reports_as(r, index, TWO(9, 7), UNEXPECTED);
	put_update(r, EAST, &TWO(7, 7), TWO(9, 7), 200);
	put_update(r, EAST, &TWO(9, 7), TWO(10, 7), 300);
	const uint64_t before = figures(r).n_conflicts;

	echo(r, EAST, index);
	assert_int_equal(figures(r).n_conflicts, before);
}

static void test_an_older_level_decides_as_it_did(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_UNCAPTURED - 1;
	r->resyncing_id = 1;
	west_reads(r, TXN_HEAL, TWO(7, 9));
	put_update(r, EAST, &TWO(7, 7), TWO(8, 7), 100);
	assert_int_equal(figures(r).n_conflicts, 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_the_expected_row_is_no_conflict),
		TEST(test_a_row_that_the_authority_loaded_is_no_write),
		TEST(test_any_database_keeps_an_uncaptured_increment),
		TEST(test_a_change_before_the_gap_outdates_no_report),
		TEST(test_a_change_that_is_captured_late_outdates_no_report),
		TEST(test_an_echo_that_is_captured_late_outdates_no_report),
		TEST(test_a_report_outdates_no_later_report),
		TEST(test_a_report_undoes_no_later_increment),
		TEST(test_an_increment_that_is_not_recovered_is_reported),
		TEST(test_an_overwritten_column_comes_back),
		TEST(test_the_same_column_is_a_recorded_conflict),
		TEST(test_an_uncaptured_delete_is_recorded),
		TEST(test_a_change_without_old_values_keeps_the_row),
		TEST(test_a_forgotten_version_is_not_guessed),
		TEST(test_an_unchanged_counter_was_incremented_there),
		TEST(test_a_captured_increment_is_not_counted_again),
		TEST(test_a_counter_that_cannot_be_compared_is_journaled),
		TEST(test_a_captured_increment_carries_an_equal_one),
		TEST(test_a_resynchronized_row_is_merged_with_a_change),
		TEST(test_a_change_is_merged_with_a_resynchronized_row),
		TEST(test_a_captured_update_carries_an_uncaptured_one),
		TEST(test_equal_increments_both_count),
		TEST(test_a_report_is_dropped_if_nothing_was_missed),
		TEST(test_a_cleared_reference_is_journaled_only_in_a_gap),
		TEST(test_a_delete_under_way_does_not_explain_a_missing_row),
		TEST(test_a_delete_that_is_captured_late_is_one_conflict),
		TEST(test_a_delete_that_is_never_captured_is_journaled),
		TEST(test_a_captured_delete_explains_a_missing_row),
		TEST(test_a_row_that_is_missing_without_cause_is_journaled),
		TEST(test_a_write_without_a_trace_is_journaled),
		TEST(test_a_captured_write_explains_an_unexpected_row),
		TEST(test_an_older_level_decides_as_it_did),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
