/* Point-in-time restores in the ledger: the plan, its confirmation, the rounds,
 * what is sent and never overwritten, the undo, and the journal's size. */
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/ledger/resync/resync.h"
#include "commands.h"
#include "ledger_pair.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* Tables have the ids of their syncs. Rows are named by their uid; 0 is none.
 */
enum { NORTH = 3, NOTHING = -1, AT_US = 500 };

static int three_setup(void **state)
{
	struct rig *r = mem_alloc(sizeof *r);

	rig_init(r, 3);
	rig_start(r);
	*state = r;
	return 0;
}

static Synod__Command__Repair blank_command(void)
{
	Synod__Command__Repair c;

	synod__command__repair__init(&c);
	return c;
}

static Synod__Command__RepairRow blank_row(void)
{
	Synod__Command__RepairRow in;

	synod__command__repair_row__init(&in);
	return in;
}

static bool take(struct rig *r, Synod__Command__Repair *c)
{
	return rig_take(r, COMMAND(REPAIR, repair, c));
}

static struct repair_record record_of(struct rig *r, uint64_t id)
{
	struct repair_record record;

	assert_true(repair_journal_get(&r->kv, id, &record));
	return record;
}

static struct repair_row first_row_of(struct rig *r, uint64_t id)
{
	struct repair_row first = {.repair_id = id};

	assert_true(repair_journal_next_row(&r->kv, &first));
	return first;
}

static int64_t uid_of(struct bytes image)
{
	const struct change c = image_decode(image);
	struct rig_row decoded;
	bool has_note;

	rig_decode(&c, &decoded, &has_note);
	return decoded.uid;
}

/* -- an operator's commands: the index, or 0 if it is refused -------------- */
static uint64_t order(struct rig *r, uint32_t table_id,
		      Synod__Command__Repair c)
{
	c.sync_id = table_id;
	c.table_ids = &table_id;
	c.n_table_ids = 1;
	c.author = command_text("ann");
	c.time_us = 1000;
	return take(r, &c) ? r->index : 0;
}

static uint64_t start_plan(struct rig *r, uint32_t table_id)
{
	Synod__Command__Repair c = blank_command();

	c.at_us = AT_US;
	return order(r, table_id, c);
}

static uint64_t confirm(struct rig *r, uint32_t table_id, uint64_t id)
{
	Synod__Command__Repair c = blank_command();

	c.step = SYNOD__COMMAND__REPAIR__STEP__CONFIRM;
	c.id = id;
	return order(r, table_id, c);
}

/* Of a repair, if id is 0. */
static uint64_t start_undo(struct rig *r, uint32_t table_id, uint64_t id)
{
	Synod__Command__Repair c = blank_command();

	c.undo_id = id;
	return order(r, table_id, c);
}

/* -- the task's steps ------------------------------------------------------ */
static Synod__Command__Repair step(struct rig *r, uint32_t table_id,
				   Synod__Command__Repair__Step step)
{
	Synod__Command__Repair c = blank_command();

	c.step = step;
	c.task_id = task_capture_id(WEST);
	c.epoch = rig_epoch(r, c.task_id);
	c.id = repair_journal_table(&r->kv, table_id).repair_id;
	c.round = record_of(r, c.id).round;
	c.table_id = table_id;
	c.watch_index = repair_watch_read(&r->kv, table_id).index;
	return c;
}

static bool take_row(struct rig *r, Synod__Command__Repair c,
		     Synod__Command__RepairRow *in)
{
	c.rows = &in;
	c.n_rows = in != NULL;
	return take(r, &c);
}

static void watch(struct rig *r, uint32_t table_id)
{
	Synod__Command__Repair c =
		step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__WATCH);
	Synod__Command__RepairRow in = blank_row();
	const struct value v = int_value(row(0).key);
	struct value_buf key = {0}, digests = {0};

	change_key(&key, &v, 1);
	repair_watch_name(&digests, value_buf_view(&key));
	c.digests = codec_lend(value_buf_view(&digests));
	in.number = 1;
	assert_true(take_row(r, c, table_id == RIG_COPY ? &in : NULL));
	value_buf_free(&digests);
	value_buf_free(&key);
}

static void finish(struct rig *r, uint32_t table_id)
{
	assert_true(take_row(
		r, step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__FINISH),
		NULL));
}

static ProtobufCBinaryData image_with(struct value_buf *buf, uint32_t table_id,
				      int64_t uid)
{
	const struct rig_row values = row(uid);

	rig_encode(buf, uid ? CHANGE_PUT : CHANGE_DELETE, table_id, &values);
	return codec_lend(value_buf_view(buf));
}

/* The row has the first uid, and had the second. */
static void plan_row(struct rig *r, uint32_t table_id, struct two uids)
{
	Synod__Command__RepairRow in = blank_row();
	struct value_buf before = {0}, after = {0};

	in.before = image_with(&before, table_id, uids.uid);
	in.after = image_with(&after, table_id, uids.note);
	assert_true(take_row(
		r, step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__WRITE),
		&in));
	value_buf_free(&before);
	value_buf_free(&after);
}

static uint64_t plan(struct rig *r, uint32_t table_id, struct two uids)
{
	const uint64_t id = start_plan(r, table_id);

	watch(r, table_id);
	plan_row(r, table_id, uids);
	finish(r, table_id);
	return id;
}

/* A confirmed plan whose row is watched. */
static uint64_t begin_restore(struct rig *r, uint32_t table_id, struct two uids)
{
	const uint64_t id = plan(r, table_id, uids);

	assert_true(confirm(r, table_id, id));
	watch(r, table_id);
	return id;
}

/* Gives the entry, or 0 if it is refused. */
static uint64_t report(struct rig *r, uint32_t table_id, uint32_t number,
		       enum repair_outcome outcome)
{
	Synod__Command__RepairRow in = blank_row();

	in.number = number;
	in.result = outcome;
	return take_row(r,
			step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__WRITE),
			&in)
		       ? r->index
		       : 0;
}

static void assert_all_get(struct rig *r, uint64_t index, int64_t uid)
{
	assert_int_not_equal(index, 0);
	for (uint32_t side = WEST; side <= NORTH; side++)
		assert_int_equal(sent(r, index, side), uid);
}

/* -- plans ----------------------------------------------------------------- */
static void test_plan_sends_nothing(void **state)
{
	struct rig *r = *state;
	const uint64_t id = plan(r, RIG_PAIR, TWO(5, 7));

	for (uint64_t index = id; index <= r->index; index++)
		assert_all_get(r, index, NOTHING);
	rig_reload(r);
	const struct repair_record record = record_of(r, id);
	struct verification_table v;

	assert_true(record.is_plan);
	assert_int_equal(record.at_us, AT_US);
	assert_int_equal(record.n_pending + record.n_actions[REPAIR_UPDATE], 0);
	assert_int_equal(uid_of(first_row_of(r, id).after), 7);
	verification_table_read(&r->kv, RIG_PAIR, &v);
	assert_int_equal(v.request_index, 0);
	assert_false(start_undo(r, RIG_PAIR, id));
}

static void test_plan_that_begins_again_has_each_row_once(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start_plan(r, RIG_PAIR);

	for (int64_t uid = 5; uid <= 6; uid++) {
		watch(r, RIG_PAIR);
		plan_row(r, RIG_PAIR, TWO(uid, 7));
	}
	struct repair_row only = first_row_of(r, id);

	assert_int_equal(uid_of(only.before), 6);
	assert_int_equal(record_of(r, id).plan_bytes, only.bytes);
	assert_false(repair_journal_next_row(&r->kv, &only));
}

static void test_only_a_whole_and_current_plan_is_confirmed(void **state)
{
	struct rig *r = *state;
	const uint64_t old = plan(r, RIG_PAIR, TWO(5, 7));
	const uint64_t superseded = start_plan(r, RIG_PAIR);

	assert_false(confirm(r, RIG_PAIR, old));
	assert_false(confirm(r, RIG_PAIR, superseded));
	const uint64_t id = plan(r, RIG_PAIR, TWO(5, 7));

	assert_false(confirm(r, RIG_PAIR, superseded));
	assert_false(confirm(r, RIG_COPY, id));
	assert_true(confirm(r, RIG_PAIR, id));
	assert_false(confirm(r, RIG_PAIR, id));
}

static void test_plan_does_not_stop_a_repair(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start_undo(r, RIG_PAIR, 0);

	assert_false(start_plan(r, RIG_PAIR));
	assert_int_equal(record_of(r, id).n_pending, 1);
}

static void test_filter_lasts_as_long_as_the_plan(void **state)
{
	Synod__Command__Repair c = blank_command();
	ProtobufCBinaryData filter = codec_lend(bytes_of_text("filter"));
	struct rig *r = *state;

	c.at_us = AT_US;
	c.filters = &filter;
	c.n_filters = 1;
	assert_true(order(r, RIG_PAIR, c));
	assert_true(order(r, RIG_PAIR, c));
	assert_int_equal(restore_filter(&r->kv, RIG_PAIR).len, filter.len);
	assert_true(start_plan(r, RIG_PAIR));
	assert_int_equal(restore_filter(&r->kv, RIG_PAIR).len, 0);
}

/* -- two ways -------------------------------------------------------------- */
static void test_row_reaches_all_sides_once(void **state)
{
	struct rig *r = *state;
	const uint64_t id = begin_restore(r, RIG_PAIR, TWO(0, 7));

	assert_false(report(r, RIG_PAIR, 1, REPAIR_DONE));
	assert_all_get(r, report(r, RIG_PAIR, 1, REPAIR_PENDING), 7);
	assert_all_get(r, report(r, RIG_PAIR, 1, REPAIR_PENDING), NOTHING);
	assert_int_equal(record_of(r, id).n_actions[REPAIR_INSERT], 1);
	echo_all(r);
	assert_int_equal(figures(r).n_rows + figures(r).n_conflicts, 0);
}

static void test_delete_cannot_cascade(void **state)
{
	struct rig *r = *state;
	struct change c;

	begin_restore(r, RIG_PAIR, TWO(5, 0));
	const uint64_t index = report(r, RIG_PAIR, 1, REPAIR_PENDING);

	assert_int_equal(rig_delivered(r, index, WEST, row(0).key, &c), 1);
	assert_true(change_is_removal(&c));
}

/* The side reports the row that others refer to, which would bring it back if
 * an application had deleted it. */
static void test_rejected_delete_waits_and_still_cannot_cascade(void **state)
{
	Synod__Command__DeadLetter letter;
	struct rig *r = *state;
	const struct rig_row there = row(5);
	struct value_buf existing = {0};
	struct change c;

	begin_restore(r, RIG_PAIR, TWO(5, 0));
	synod__command__dead_letter__init(&letter);
	letter.index = report(r, RIG_PAIR, 1, REPAIR_PENDING);
	rig_delivered(r, letter.index, EAST, there.key, &c);
	rig_encode(&existing, CHANGE_READ, RIG_PAIR, &there);
	letter.task_id = task_apply_id(RIG_PAIR, EAST);
	letter.epoch = rig_epoch(r, letter.task_id);
	letter.code = ERR_REFERRED;
	letter.change = codec_lend(c.whole);
	letter.existing = codec_lend(value_buf_view(&existing));
	assert_true(rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &letter)));
	value_buf_free(&existing);
	assert_all_get(r, r->index, NOTHING);
	echo_all(r);
	assert_true(release(r, 1, true));
	assert_int_equal(rig_delivered(r, r->index, EAST, there.key, &c), 1);
	assert_true(change_is_removal(&c));
}

static void reject_for_parent(struct rig *r, uint64_t index, uint32_t side)
{
	Synod__Command__DeadLetter letter;
	struct change c;

	synod__command__dead_letter__init(&letter);
	assert_int_equal(rig_delivered(r, index, side, row(0).key, &c), 1);
	letter.index = index;
	letter.task_id = task_apply_id(RIG_PAIR, side);
	letter.epoch = rig_epoch(r, letter.task_id);
	letter.code = ERR_NOTFOUND;
	letter.change = codec_lend(c.whole);
	assert_true(rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &letter)));
}

/* Each side looks up the rows that wait at another. It never had this one, so
 * its absence does not mean that a cascade has deleted it. */
static void test_row_without_a_parent_outlasts_the_lookups(void **state)
{
	struct rig *r = *state;
	const struct rig_row absent = {.key = row(0).key};

	begin_restore(r, RIG_PAIR, TWO(0, 7));
	const uint64_t index = report(r, RIG_PAIR, 1, REPAIR_PENDING);

	for (uint32_t side = WEST; side <= NORTH; side++)
		reject_for_parent(r, index, side);
	echo_all(r);
	rig_reload(r);
	for (int round = 0; round < 2; round++)
		for (uint32_t side = WEST; side <= NORTH; side++) {
			assert_true(rig_read(r, side, TXN_HEAL, &absent));
			assert_int_equal(figures(r).n_letters, 3);
		}
	for (uint32_t side = WEST; side <= NORTH; side++) {
		assert_true(release(r, side, true));
		assert_int_equal(sent(r, r->index, side), 7);
	}
	echo_all(r);
	assert_int_equal(figures(r).n_rows + figures(r).n_letters, 0);
}

static void test_row_that_changed_under_the_watch_is_listed(void **state)
{
	struct rig *r = *state;
	const uint64_t id = begin_restore(r, RIG_PAIR, TWO(5, 7));

	put(r, EAST, 9, 1);
	echo_all(r);
	assert_all_get(r, report(r, RIG_PAIR, 1, REPAIR_PENDING), NOTHING);
	assert_int_equal(first_row_of(r, id).restored, REPAIR_CHANGED);
}

/* On each side in turn, also on the one that stands for the restored version.
 */
static void test_concurrent_write_wins_and_is_journaled(void **state)
{
	struct rig *r = *state;

	for (uint32_t side = WEST; side <= NORTH; side++) {
		begin_restore(r, RIG_PAIR, TWO(5, 7));
		assert_all_get(r, report(r, RIG_PAIR, 1, REPAIR_PENDING), 7);
		assert_all_get(r, put(r, side, 9, 1), 9);
		echo_all(r);
		assert_int_equal(figures(r).n_conflicts, side);
		finish(r, RIG_PAIR);
		finish(r, RIG_PAIR);
	}
}

static void test_undo_reaches_all_sides_once(void **state)
{
	struct rig *r = *state;
	const uint64_t id = begin_restore(r, RIG_PAIR, TWO(5, 7));

	report(r, RIG_PAIR, 1, REPAIR_PENDING);
	echo_all(r);
	const uint64_t undo_id = start_undo(r, RIG_PAIR, id);

	watch(r, RIG_PAIR);
	assert_all_get(r, report(r, RIG_PAIR, 1, REPAIR_PENDING), 5);
	assert_all_get(r, report(r, RIG_PAIR, 1, REPAIR_PENDING), NOTHING);
	assert_int_equal(uid_of(first_row_of(r, undo_id).after), 5);
	assert_int_equal(repair_journal_table(&r->kv, RIG_PAIR).suspended_by,
			 0);
	assert_false(confirm(r, RIG_PAIR, id));
}

static void test_undo_leaves_what_was_not_restored(void **state)
{
	struct rig *r = *state;
	const uint64_t id = begin_restore(r, RIG_PAIR, TWO(5, 7));

	report(r, RIG_PAIR, 1, REPAIR_UNNEEDED);
	assert_true(start_undo(r, RIG_PAIR, id));
	watch(r, RIG_PAIR);
	assert_all_get(r, report(r, RIG_PAIR, 1, REPAIR_PENDING), NOTHING);
}

/* -- one way --------------------------------------------------------------- */
static void test_source_write_is_announced_and_not_sent(void **state)
{
	struct rig *r = *state;
	const uint64_t id = begin_restore(r, RIG_COPY, TWO(5, 7));
	struct repair_row first = first_row_of(r, id);

	assert_int_equal(first.restored, REPAIR_STARTED);
	assert_true(restore_move_of(&first, true).is_pending);
	assert_false(report(r, RIG_COPY, 1, REPAIR_PENDING));
	assert_all_get(r, report(r, RIG_COPY, 1, REPAIR_DONE), NOTHING);
	assert_int_equal(first_row_of(r, id).restored, REPAIR_DONE);
	assert_int_equal(record_of(r, id).n_actions[REPAIR_UPDATE], 1);
}

static void test_journal_has_what_the_source_stored(void **state)
{
	Synod__Command__RepairRow in = blank_row();
	struct rig *r = *state;
	const uint64_t id = begin_restore(r, RIG_COPY, TWO(5, 7));
	struct value_buf stored = {0};

	in.number = 1;
	in.result = REPAIR_DONE;
	in.after = image_with(&stored, RIG_COPY, 8);
	assert_true(take_row(
		r, step(r, RIG_COPY, SYNOD__COMMAND__REPAIR__STEP__WRITE),
		&in));
	value_buf_free(&stored);
	assert_int_equal(uid_of(first_row_of(r, id).after), 8);
	assert_int_equal(record_of(r, id).n_altered, 1);
}

static void test_rounds_go_on_while_they_write_rows(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start_plan(r, RIG_COPY);

	watch(r, RIG_COPY);
	plan_row(r, RIG_COPY, TWO(5, 7));
	plan_row(r, RIG_COPY, TWO(5, 7));
	finish(r, RIG_COPY);
	confirm(r, RIG_COPY, id);
	const Synod__Command__Repair late =
		step(r, RIG_COPY, SYNOD__COMMAND__REPAIR__STEP__FINISH);

	assert_true(record_of(r, id).is_deleting);
	finish(r, RIG_COPY);
	assert_false(take_row(r, late, NULL));
	assert_false(record_of(r, id).is_deleting);
	for (uint32_t n_pending = 1;; n_pending--) {
		watch(r, RIG_COPY);
		report(r, RIG_COPY, 1, REPAIR_REJECTED);
		report(r, RIG_COPY, 2, REPAIR_DONE);
		finish(r, RIG_COPY);
		assert_int_equal(record_of(r, id).n_pending, n_pending);
		if (n_pending == 0)
			break;
	}
	assert_int_equal(first_row_of(r, id).restored, REPAIR_REJECTED);
	assert_true(confirm(r, RIG_COPY, id));
}

/* -- the journal's size ---------------------------------------------------- */
static void test_plan_evicts_nothing_until_it_is_written(void **state)
{
	struct rig *r = *state;
	const uint64_t old = begin_restore(r, RIG_PAIR, TWO(5, 7));

	finish(r, RIG_PAIR);
	finish(r, RIG_PAIR);
	const uint64_t id = plan(r, RIG_COPY, TWO(5, 7));
	struct repair_record full = record_of(r, id);
	struct repair_row more = first_row_of(r, old);

	full.plan_bytes = LIMIT_REPAIR_JOURNAL_BYTES;
	assert_false(repair_journal_plan_row(&r->kv, &full, &more));
	repair_journal_put(&r->kv, &full);
	repair_journal_trim(&r->kv);
	assert_false(record_of(r, old).is_truncated);
	confirm(r, RIG_COPY, id);
	watch(r, RIG_COPY);
	report(r, RIG_COPY, 1, REPAIR_DONE);
	assert_true(record_of(r, old).is_truncated);
	assert_false(record_of(r, id).is_truncated);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, three_setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_plan_sends_nothing),
		TEST(test_plan_that_begins_again_has_each_row_once),
		TEST(test_only_a_whole_and_current_plan_is_confirmed),
		TEST(test_plan_does_not_stop_a_repair),
		TEST(test_filter_lasts_as_long_as_the_plan),
		TEST(test_row_reaches_all_sides_once),
		TEST(test_delete_cannot_cascade),
		TEST(test_rejected_delete_waits_and_still_cannot_cascade),
		TEST(test_row_without_a_parent_outlasts_the_lookups),
		TEST(test_row_that_changed_under_the_watch_is_listed),
		TEST(test_concurrent_write_wins_and_is_journaled),
		TEST(test_undo_reaches_all_sides_once),
		TEST(test_undo_leaves_what_was_not_restored),
		TEST(test_source_write_is_announced_and_not_sent),
		TEST(test_journal_has_what_the_source_stored),
		TEST(test_rounds_go_on_while_they_write_rows),
		TEST(test_plan_evicts_nothing_until_it_is_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
