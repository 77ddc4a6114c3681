/* West is the migrated side of a bidirectional mirror, and rejects the version
 * of row 1 that east has written. */
#include "commands.h"
#include "ledger_pair.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { REJECTED_UID = 7, MINUTE_US = 60 * 1000 * 1000 };

static char lacks_document[] = "null value in column \"document\"";

struct rejection {
	uint64_t index;
	int64_t time_us;
	char *text;
	bool has_document;
};

static void reject_as(struct rig *r, struct rejection how)
{
	struct value values[4];
	struct value_buf key = {0}, change = {0};
	Synod__Command__DeadLetter c;

	for (size_t i = 0; i < 4; i++)
		values[i] = (struct value){.state = VALUE_SET,
					   .type = VALUE_INT64,
					   .i64 = i ? REJECTED_UID : 1};
	change_key(&key, values, 1);
	change_encode(&change, &(struct change_row){
				       .op = CHANGE_PUT,
				       .table_id = 1,
				       .key = value_buf_view(&key),
				       .values = values,
				       .n_values = how.has_document ? 4 : 3});
	synod__command__dead_letter__init(&c);
	c.task_id = task_apply_id(RIG_PAIR, WEST);
	c.epoch = rig_epoch(r, c.task_id);
	c.index = how.index;
	c.change.data = change.data;
	c.change.len = change.len;
	c.code = ERR_DATA;
	c.text = how.text;
	c.time_us = how.time_us;
	assert_true(rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &c)));
	value_buf_free(&change);
	value_buf_free(&key);
}

static void reject(struct rig *r, uint64_t index, int64_t time_us)
{
	reject_as(r, (struct rejection){index, time_us, lacks_document, false});
}

static void declare_mirror(struct rig *r, uint32_t mirrored_id,
			   bool has_new_column)
{
	r->pair->mirrored_id = mirrored_id;
	declare_field(&r->declare, r->pair->tables[0], "note");
	if (has_new_column)
		declare_field(&r->declare, r->pair->tables[0], "document");
	pair_declare(r);
	r->first_index = r->index + 1; /* the log is still empty */
}

static void begin(struct rig *r, uint32_t mirrored_id, bool has_new_column)
{
	declare_mirror(r, mirrored_id, has_new_column);
	reject(r, put(r, EAST, REJECTED_UID, 100), 0);
}

static void report_missing(struct rig *r)
{
	const struct rig_row missing = {.key = 1};

	assert_true(rig_read(r, WEST, TXN_HEAL, &missing));
}

static void expect_waiting(struct rig *r)
{
	struct ledger_conflict c;

	report_missing(r);
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_int_not_equal(figures(r).n_letters, 0);
	assert_false(ledger_next_conflict(&r->kv, 1, &c));
}

static void test_rejected_version_loses_and_is_journaled(void **state)
{
	struct rig *r = *state;
	struct rig_row lost;
	struct change c;
	bool has_note;

	begin(r, WEST, true);
	report_missing(r);
	assert_int_equal(sent(r, r->index, EAST), 0);
	assert_int_equal(figures(r).n_letters, 0);
	const struct ledger_conflict j = first_conflict(r);

	assert_string_equal(j.rule, "migration");
	assert_int_equal(j.a.connection_id, EAST);
	assert_false(j.is_a_winner);
	assert_int_equal(change_decode(j.a.change, &c), 0);
	rig_decode(&c, &lost, &has_note);
	assert_int_equal(lost.uid, REJECTED_UID);
}

static void test_older_feature_version_keeps_the_dead_letter(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_DEPLOYS - 1;
	begin(r, WEST, true);
	expect_waiting(r);
}

static void test_rejection_without_a_migration_waits(void **state)
{
	begin(*state, WEST, false);
	expect_waiting(*state);
}

static void test_rejection_for_another_reason_waits(void **state)
{
	static char text[] = "violates check constraint \"document_count\"";
	struct rig *r = *state;

	declare_mirror(r, WEST, true);
	reject_as(r,
		  (struct rejection){.index = put(r, EAST, REJECTED_UID, 100),
				     .text = text});
	expect_waiting(r);
}

static void test_rejection_by_another_side_waits(void **state)
{
	begin(*state, EAST, true);
	expect_waiting(*state);
}

static void test_untried_version_does_not_lose(void **state)
{
	struct rig *r = *state;

	begin(r, WEST, true);
	put(r, EAST, REJECTED_UID + 1, 200);
	expect_waiting(r);
}

static void test_queued_version_loses_after_a_while(void **state)
{
	struct rig *r = *state;

	begin(r, WEST, true);
	reject(r, put(r, EAST, REJECTED_UID, 200), -MINUTE_US);
	report_missing(r);
	assert_int_equal(sent(r, r->index, EAST), 0);
	assert_int_equal(figures(r).n_letters, 0);
	assert_string_equal(first_conflict(r).rule, "migration");
}

static void test_queued_version_with_the_column_does_not_lose(void **state)
{
	struct rig *r = *state;

	begin(r, WEST, true);
	reject_as(r, (struct rejection){put(r, EAST, REJECTED_UID, 200),
					-MINUTE_US, lacks_document, true});
	expect_waiting(r);
}

static void test_recently_queued_version_does_not_lose(void **state)
{
	struct rig *r = *state;

	begin(r, WEST, true);
	reject(r, put(r, EAST, REJECTED_UID, 200), MINUTE_US);
	expect_waiting(r);
}

#define PAIR_TEST(f) \
	cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PAIR_TEST(test_rejected_version_loses_and_is_journaled),
		PAIR_TEST(test_older_feature_version_keeps_the_dead_letter),
		PAIR_TEST(test_rejection_without_a_migration_waits),
		PAIR_TEST(test_rejection_for_another_reason_waits),
		PAIR_TEST(test_rejection_by_another_side_waits),
		PAIR_TEST(test_untried_version_does_not_lose),
		PAIR_TEST(test_queued_version_loses_after_a_while),
		PAIR_TEST(test_queued_version_with_the_column_does_not_lose),
		PAIR_TEST(test_recently_queued_version_does_not_lose),
	};

	return cmocka_run_group_tests_name("ledger_migrated", tests, NULL,
					   NULL);
}
