/* Rows that their source has and cannot tell: west has one, and east goes on.
 */

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/ledger/internal.h"
#include "commands.h"
#include "ledger_pair.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static const char odd[] = "a blob is no date";

/* West's row with this key has such a value. */
static uint64_t unread(struct rig *r, uint32_t table_id, int64_t key)
{
	const struct value id = int_value(key);
	const struct value values[] = {id, value_unread(odd), id};
	struct value_buf buf = {0};
	struct change_writer w;

	change_writer_init(&w);
	w.tells_unread = true;
	change_key(&buf, &id, 1);
	change_begin(&w, TXN_LOCAL, 100);
	change_add(&w, &(struct change_row){.op = CHANGE_PUT,
					    .table_id = table_id,
					    .key = {buf.data, buf.len},
					    .values = values,
					    .n_values = 3});
	change_end(&w);
	assert_int_equal(w.n_unread, 1);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
	value_buf_free(&buf);
	return r->index;
}

static uint64_t write_copy(struct rig *r, enum change_op op, int64_t key)
{
	const struct rig_row row = {
		.is_there = op != CHANGE_DELETE, .key = key, .uid = 5};
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 200);
	rig_change(&w, op, 2, &row);
	change_end(&w);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
	return r->index;
}

/* Row 1 on its way to west, as of that entry. */
static enum ledger_parking parking(struct rig *r, uint64_t index)
{
	const struct value id = int_value(1);
	struct value_buf key = {0};

	change_key(&key, &id, 1);
	const struct ledger_place p = {.connection_id = WEST,
				       .table_id = 1,
				       .key = {key.data, key.len},
				       .index = index};
	enum ledger_parking out = ledger_parking(&r->kv, &p);
	value_buf_free(&key);
	return out;
}

/* West's apply task met it, and lets it wait. */
static void follow(struct rig *r, uint64_t index, int64_t uid)
{
	struct rig_row w = row(uid);
	struct value_buf change = {0};
	Synod__Command__DeadLetter c;

	rig_encode(&change, CHANGE_PUT, 1, &w);
	synod__command__dead_letter__init(&c);
	c.task_id = task_apply_id(RIG_PAIR, WEST);
	c.epoch = rig_epoch(r, c.task_id);
	c.index = index;
	c.change.data = change.data;
	c.change.len = change.len;
	assert_true(rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &c)));
	value_buf_free(&change);
}

static struct ledger_letter first_letter(struct rig *r)
{
	struct ledger_letter out;

	assert_true(ledger_next_letter(&r->kv, 1, &out));
	return out;
}

static void test_unread_row_is_a_letter_of_its_source(void **state)
{
	struct rig *r = *state;
	struct change c;

	uint64_t index = unread(r, 2, 1);
	const struct ledger_letter l = first_letter(r);
	assert_int_equal(l.connection_id, WEST);
	assert_int_equal(l.table_id, 2);
	assert_int_equal(l.code, ERR_DATA);
	assert_contains(l.text, odd);
	assert_int_equal(l.key.len, 2);
	assert_int_equal(rig_delivered(r, index, EAST, 1, &c), 0);
}

/* A load that begins anew, or one more change that does not repair it. */
static void test_unread_row_has_one_letter(void **state)
{
	struct rig *r = *state;

	unread(r, 2, 1);
	unread(r, 2, 1);
	unread(r, 2, 2);
	assert_int_equal(figures(r).n_letters, 2);
	rig_reload(r);
	unread(r, 2, 2);
	assert_int_equal(figures(r).n_letters, 2);
}

static void test_unread_row_follows_when_it_is_repaired(void **state)
{
	struct rig *r = *state;
	struct change c;

	unread(r, 2, 1);
	unread(r, 2, 2);
	uint64_t index = write_copy(r, CHANGE_PUT, 1);
	assert_int_equal(rig_delivered(r, index, EAST, 1, &c), 1);
	assert_int_equal(figures(r).n_letters, 1);
	write_copy(r, CHANGE_DELETE, 2);
	assert_int_equal(figures(r).n_letters, 0);
}

/* It may leave out just the value that nobody can read. */
static void test_unread_row_is_not_repaired_by_a_part(void **state)
{
	struct rig *r = *state;
	struct change c;

	unread(r, 2, 1);
	uint64_t index = write_copy(r, CHANGE_PATCH, 1);
	assert_int_equal(rig_delivered(r, index, EAST, 1, &c), 1);
	assert_true(c.is_early); /* east may lack the row */
	assert_int_equal(figures(r).n_letters, 1);
}

static void test_unread_rows_go_with_their_table(void **state)
{
	struct rig *r = *state;
	struct change_writer w;

	unread(r, 2, 1);
	unread(r, 1, 1);
	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 200);
	change_add(&w,
		   &(struct change_row){.op = CHANGE_TRUNCATE, .table_id = 2});
	change_end(&w);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
	assert_int_equal(figures(r).n_letters, 1);
	assert_int_equal(first_letter(r).table_id, 1);
}

/* What west has nobody else knows: it is not written over. */
static void test_unread_row_is_parked_for_its_source(void **state)
{
	struct rig *r = *state;

	unread(r, 1, 1);
	uint64_t index = put(r, EAST, 7, 300);
	assert_int_equal(sent(r, index, WEST), 7);
	assert_int_equal(parking(r, index), PARKING_WAITS);
	follow(r, index, 7);
	assert_int_equal(figures(r).n_letters, 2);
}

/* Neither had seen the other's: both are in the journal, and the later wins. */
static void test_unread_row_that_is_repaired_meets_the_others(void **state)
{
	struct rig *r = *state;

	unread(r, 1, 1);
	uint64_t index = put(r, EAST, 7, 300);
	follow(r, index, 7);
	uint64_t repaired = put(r, WEST, 8, 400);
	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_equal(sent(r, repaired, EAST), 8);
	assert_int_equal(parking(r, index), PARKING_TAKEN);
	assert_int_equal(parking(r, r->index + 1), PARKING_NONE);
}

static void test_unread_row_that_loses_gets_the_others(void **state)
{
	struct rig *r = *state;

	unread(r, 1, 1);
	uint64_t index = put(r, EAST, 7, 900);
	follow(r, index, 7);
	uint64_t repaired = put(r, WEST, 8, 400);
	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(sent(r, repaired, WEST), 7);
	assert_int_equal(sent(r, repaired, EAST), -1);
}

static void test_unread_row_may_be_given_up(void **state)
{
	struct rig *r = *state;

	unread(r, 1, 1);
	assert_false(release(r, 1, true)); /* there is nothing to write */
	uint64_t index = put(r, EAST, 7, 300);
	follow(r, index, 7);
	assert_true(release(r, 1, true));
	assert_int_equal(sent(r, r->index, WEST), 7);
	assert_int_equal(parking(r, r->index), PARKING_NONE);
	assert_int_equal(figures(r).n_letters, 0);
	unread(r, 2, 1);
	assert_true(release(r, first_letter(r).id, false));
	assert_int_equal(figures(r).n_letters, 0);
}

/* What waits behind it may be older than what nobody else knows. */
static void test_unread_row_is_not_written_over_by_a_replay(void **state)
{
	struct rig *r = *state;

	unread(r, 1, 1);
	uint64_t index = put(r, EAST, 7, 300);
	follow(r, index, 7);
	assert_false(release(r, 2, true));
	assert_int_equal(sent(r, r->index, WEST), -1);
	assert_int_equal(figures(r).n_letters, 2);
	assert_true(release(r, 2, false));
	assert_int_equal(figures(r).n_letters, 1);
	assert_int_equal(parking(r, r->index + 1), PARKING_WAITS);
}

static void test_unread_rows_are_bounded(void **state)
{
	struct rig *r = *state;

	for (int64_t key = 1; key <= LIMIT_UNREAD + 10; key++)
		unread(r, 2, key);
	assert_int_equal(figures(r).n_letters, LIMIT_UNREAD);
	assert_true(loss_next(&r->kv, RIG_COPY, &(struct loss){0}));
	write_copy(r, CHANGE_PUT, 1);
	assert_int_equal(figures(r).n_letters, LIMIT_UNREAD - 1);
}

#define UNREAD_TEST(f) \
	cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		UNREAD_TEST(test_unread_row_is_a_letter_of_its_source),
		UNREAD_TEST(test_unread_row_has_one_letter),
		UNREAD_TEST(test_unread_row_follows_when_it_is_repaired),
		UNREAD_TEST(test_unread_row_is_not_repaired_by_a_part),
		UNREAD_TEST(test_unread_rows_go_with_their_table),
		UNREAD_TEST(test_unread_row_is_parked_for_its_source),
		UNREAD_TEST(test_unread_row_that_is_repaired_meets_the_others),
		UNREAD_TEST(test_unread_row_that_loses_gets_the_others),
		UNREAD_TEST(test_unread_row_may_be_given_up),
		UNREAD_TEST(test_unread_row_is_not_written_over_by_a_replay),
		UNREAD_TEST(test_unread_rows_are_bounded),
	};

	return cmocka_run_group_tests_name("ledger_unread", tests, NULL, NULL);
}
