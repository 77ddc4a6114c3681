/* Apply: a row that somebody has just changed stays as it is, and the target's
 * checkpoint says so. */
#include "apply_rig.h"

#include "cluster/core/control/command.h"
#include "proto/definition_types.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* The mark of the last write names this row alone; 0: there is none. */
static void assert_omitted(struct rig *r, uint64_t index, int64_t wanted)
{
	struct value_buf list = {0};
	struct bytes key;
	struct value v;
	uint32_t table_id;

	omitted_list_add(&list, r->spec.id, index,
			 (struct bytes){r->mark.data, r->mark.len});
	struct bytes rows =
		omitted_list_rows(value_buf_view(&list), r->spec.id, index);
	assert_int_equal(omitted_next(&rows, &table_id, &key), wanted != 0);
	if (wanted) {
		assert_int_equal(table_id, RIG_TWO_WAY);
		assert_int_equal(change_key_values(key, &v, 1), 1);
		assert_int_equal(v.i64, wanted);
	}
	assert_int_equal(rows.len, 0);
	value_buf_free(&list);
}

static void test_row_that_the_target_changed_stays(void **state)
{
	struct rig *r = *state;

	r->newer_key = 2;
	RIG_TXN(r, 3, 1, 2, 3, 2);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->applied, 3);
	ASSERT_KEYS(r, 1, 3);
	assert_omitted(r, 3, 2);
	assert_int_equal(r->n_proposed, 0);

	RIG_TXN(r, 5, 1);
	rig_steps(r, 5);
	assert_int_equal(r->applied, 5);
	assert_omitted(r, 5, 0);
}

static void test_row_that_the_log_knows_more_of_stays(void **state)
{
	struct rig *r = *state;

	r->overtaken_key = 2;
	RIG_TXN(r, 3, 1, 2);
	r->decided = 9; /* there is more behind it */
	rig_steps(r, 5);
	assert_int_equal(r->n_keys, 1);
	assert_omitted(r, 3, 2);
}

static void ignore_writers(struct apply_handle *h, struct bytes writers)
{
}

/* The lag is short, but the new session does not report the row as newer. */
static void test_row_changed_before_a_reconnect_stays(void **state)
{
	struct rig *r = *state;

	r->connector.apply.local_changes.learn = ignore_writers;
	rig_steps(r, 5);
	r->write_code = ERR_CLOSED;
	r->overtaken_key = 2;
	RIG_TXN(r, 3, 1, 2);
	r->decided = 9;
	rig_steps(r, 10);
	assert_int_equal(r->n_opened, 2);
	ASSERT_KEYS(r, 1);
	assert_omitted(r, 3, 2);

	/* After the announcement, the target alone is asked again. */
	RIG_TXN(r, 10, 2);
	r->decided = 12;
	rig_steps(r, 5);
	ASSERT_KEYS(r, 1, 2);
}

static uint64_t read_old_state(void *ctx, const struct ledger_place *places,
			       size_t n, bool *out)
{
	return 3;
}

static void test_row_that_the_saved_state_lacks_stays(void **state)
{
	struct rig *r = *state;

	r->connector.apply.local_changes.learn = ignore_writers;
	r->ports.overtaken = read_old_state;
	rig_steps(r, 5);
	r->write_code = ERR_CLOSED;
	r->told_key = 2;
	r->told_at = 5;
	RIG_TXN(r, 3, 1, 2);
	r->decided = 9;
	rig_steps(r, 10);
	ASSERT_KEYS(r, 1);
	assert_omitted(r, 3, 2);
}

/* The target made another one of it, and may have lost that with its parent. */
static void test_row_that_was_read_before_does_not_come_back(void **state)
{
	struct rig *r = *state;
	Synod__Definition__Connection *target =
		(void *)(uintptr_t)catalog_connection(r->catalog, RIG_TARGET);
	char *own_type = target->type;
	const int64_t keys[] = {1, 2};

	target->type = command_text("mariadb");
	r->overtaken_key = 2;
	rig_txn(r,
		&(struct rig_txn){
			.index = 3, .keys = keys, .n = 2, .op = CHANGE_READ});
	rig_steps(r, 5);
	target->type = own_type;
	assert_int_equal(r->applied, 3);
	ASSERT_KEYS(r, 1);
	assert_omitted(r, 3, 0);
}

/* Of rows 1, 2 and 3: the letter of the last one is decided, and the others are
 * written. */
static void expect_the_rest(struct rig *r)
{
	rig_park(r, 3);
	rig_fate(r, 0, 6);
	rig_steps(r, 3);
	assert_int_equal(r->n_keys, 2);
	assert_int_equal(r->keys[1], 2);
	assert_omitted(r, 3, 0);
}

/* What is refused may want a value that the omitted row has. */
static void test_all_is_written_before_a_row_is_refused(void **state)
{
	struct rig *r = *state;

	r->newer_key = 2;
	r->refused_key = 3;
	RIG_TXN(r, 3, 1, 2, 3);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 0);
	assert_int_equal(r->n_proposed, 1); /* the letter of row 3 */
	expect_the_rest(r);
}

/* It is no letter: the key would be parked, and the row gone from the target.
 */
static void test_row_changed_beside_a_refused_one_is_written(void **state)
{
	struct rig *r = *state;

	r->tells_all = true;
	r->newer_key = 2;
	r->refused_key = 3;
	RIG_TXN(r, 3, 1, 2, 3);
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 1);
	Synod__Command__Command *c = rig_command(r, 0);
	assert_int_equal(c->dead_letter->ordinal, 2);
	synod__command__command__free_unpacked(c, NULL);
	expect_the_rest(r);
}

/* A change that finds none of its row says that somebody deleted it. Here it
 * was the group. */
static void test_row_that_the_group_deletes_is_not_expected(void **state)
{
	struct rig *r = *state;
	const int64_t key = 2;

	rig_txn(r,
		&(struct rig_txn){
			.index = 3, .keys = &key, .n = 1, .op = CHANGE_DELETE});
	RIG_TXN(r, 4, 2, 3);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, 2);
	assert_int_equal(r->keys[0], 2);
	assert_false(r->are_there[0]);
	assert_true(r->are_there[1]);
}

/* Otherwise they are written by another statement than the rest of their table,
 * and a concurrent delete goes unnoticed. */
static void test_many_inserts_leave_other_rows_expected(void **state)
{
	enum { N = 240 };
	struct rig *r = *state;
	int64_t keys[2 * N];

	for (size_t i = 0; i < 2 * (size_t)N; i++)
		keys[i] = (int64_t)i + 1;
	rig_txn(r, &(struct rig_txn){.index = 3,
				     .keys = keys,
				     .n = N,
				     .op = CHANGE_PUT,
				     .is_insert = true});
	rig_txn(r, &(struct rig_txn){.index = 4,
				     .keys = keys + N,
				     .n = N,
				     .op = CHANGE_PUT});
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, 2 * N);
	for (size_t i = 0; i < r->n_keys; i++)
		assert_int_equal(r->are_there[i], i >= N);
}

/* A target may write the last version alone. */
static void test_row_that_the_group_inserts_is_not_expected(void **state)
{
	struct rig *r = *state;
	const int64_t key = 2;

	rig_txn(r, &(struct rig_txn){.index = 3,
				     .keys = &key,
				     .n = 1,
				     .op = CHANGE_PUT,
				     .is_insert = true});
	RIG_TXN(r, 4, 2, 3);
	rig_steps(r, 5);
	assert_int_equal(r->n_keys, 3);
	assert_false(r->are_there[1]);
	assert_true(r->are_there[2]);
}

/* It would bring back a row that was deleted there. The ledger sends nothing
 * for it, so there is no mark. */
static void test_a_loaded_row_that_is_past_is_left_out(void **state)
{
	struct rig *r = *state;
	const int64_t keys[] = {1, 2};

	r->newer_key = 2;
	rig_txn(r,
		&(struct rig_txn){
			.index = 3, .keys = keys, .n = 2, .op = CHANGE_READ});
	rig_steps(r, 5);
	ASSERT_KEYS(r, 1);
	assert_omitted(r, 3, 0);
}

/* Else it would never hear of the others. */
static void test_row_that_changes_all_the_time_is_written_at_last(void **state)
{
	struct rig *r = *state;
	uint64_t at = 3;

	r->newer_key = 2;
	for (; r->n_keys == 0; at++) {
		assert_true(at < RIG_LOG);
		RIG_TXN(r, at, 2);
		rig_steps(r, 3);
		assert_int_equal(r->applied, at);
		r->n_writes = 0;
	}
	assert_true(at > 50);
	assert_omitted(r, at - 1, 0);
	RIG_TXN(r, at, 2);
	rig_steps(r, 3);
	assert_int_equal(r->n_keys, 1);
	assert_omitted(r, at, 2);
}

static void test_busy_row_does_not_expose_the_others(void **state)
{
	struct rig *r = *state;

	r->newer_key = 2;
	for (uint64_t at = 3; r->n_keys == 0; at += 2) {
		assert_true(at + 1 < RIG_LOG);
		r->overtaken_key = 1000 + (int64_t)at;
		RIG_TXN(r, at, 2, r->overtaken_key);
		r->decided = at + 1;
		rig_steps(r, 3);
		r->n_writes = 0;
	}
	ASSERT_KEYS(r, 2);
	assert_omitted(r, r->applied, r->overtaken_key);
}

/* -- rows that do not say who wrote them ----------------------------------- */
static void test_group_waits_for_the_log(void **state)
{
	struct rig *r = *state;

	rig_latch(r);
	RIG_TXN(r, 3, 1, 2);
	rig_steps(r, 5);
	assert_true(r->is_waiting);
	assert_int_equal(r->n_writes, 0);
	r->told_at = r->decided = 4;
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, 2);
	assert_int_equal(r->applied, 3);
	assert_omitted(r, 3, 0);
}

static void test_row_that_the_log_tells_meanwhile_stays(void **state)
{
	struct rig *r = *state;

	rig_latch(r);
	RIG_TXN(r, 3, 1, 2, 3);
	rig_steps(r, 5);
	assert_true(r->is_waiting);
	r->told_key = 2;
	r->told_at = r->decided = 4;
	rig_steps(r, 3);
	assert_int_equal(r->n_writes, 1);
	ASSERT_KEYS(r, 1, 3);
	assert_omitted(r, 3, 2);
}

static void test_capture_that_stands_still_is_waited_for_once(void **state)
{
	struct rig *r = *state;

	rig_latch(r);
	r->is_still = true;
	RIG_TXN(r, 3, 1);
	rig_steps(r, 5);
	assert_true(r->is_waiting);
	rig_steps(r, 600);
	assert_int_equal(r->applied, 3);
	RIG_TXN(r, 5, 1);
	rig_steps(r, 3);
	assert_int_equal(r->applied, 5);
	r->is_still = false;
	RIG_TXN(r, 7, 1);
	rig_steps(r, 3);
	assert_true(r->is_waiting);
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, rig_setup_two_way, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_row_that_was_read_before_does_not_come_back),
		TEST(test_row_that_the_target_changed_stays),
		TEST(test_row_that_the_log_knows_more_of_stays),
		TEST(test_row_changed_before_a_reconnect_stays),
		TEST(test_row_that_the_saved_state_lacks_stays),
		TEST(test_all_is_written_before_a_row_is_refused),
		TEST(test_row_changed_beside_a_refused_one_is_written),
		TEST(test_row_that_the_group_deletes_is_not_expected),
		TEST(test_row_that_the_group_inserts_is_not_expected),
		TEST(test_many_inserts_leave_other_rows_expected),
		TEST(test_a_loaded_row_that_is_past_is_left_out),
		TEST(test_row_that_changes_all_the_time_is_written_at_last),
		TEST(test_busy_row_does_not_expose_the_others),
		TEST(test_group_waits_for_the_log),
		TEST(test_row_that_the_log_tells_meanwhile_stays),
		TEST(test_capture_that_stands_still_is_waited_for_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
