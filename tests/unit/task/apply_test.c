/* Apply: what becomes one target transaction, and what its end means. */
#include "apply_rig.h"

#include <stdlib.h>

#include "tests/unit/unit.h"

static void test_apply_gathers_what_is_there(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1, 2);
	RIG_TXN(r, 5, 1);
	RIG_TXN(r, 9, 3);
	rig_steps(r, 3);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].from, 0);
	assert_int_equal(r->writes[0].to, 9);
	ASSERT_KEYS(r, 1, 2, 1, 3);
	RIG_TXN(r, 11, 4);
	rig_step(r);
	assert_int_equal(r->writes[1].from, 9);
	assert_int_equal(r->writes[1].to, 11);
}

/* As a letter the child would wait for what may be gone again by then. */
static void test_apply_takes_more_before_a_row_waits(void **state)
{
	struct rig *r = *state;

	r->orphan_key = 7;
	r->parent_key = 8;
	RIG_TXN(r, 3, 7);
	RIG_TXN(r, 4, 8);
	r->decided = 3;
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, 0);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 4);
	assert_int_equal(r->n_keys, 2);
}

static void test_apply_a_row_waits_when_there_is_no_more(void **state)
{
	struct rig *r = *state;

	r->orphan_key = 7;
	r->parent_key = 8;
	RIG_TXN(r, 3, 7);
	rig_steps(r, 3);
	assert_int_equal(r->n_proposed, 1);
	assert_int_equal(r->n_writes, 0);
}

static void segment(struct rig *r, uint64_t index, int64_t key)
{
	rig_txn(r, &(struct rig_txn){.index = index,
				     .keys = &key,
				     .n = 1,
				     .op = CHANGE_PUT,
				     .is_segment = true});
}

static void test_apply_a_cut_transaction_waits_for_its_end(void **state)
{
	struct rig *r = *state;
	uint64_t applied, upto;

	segment(r, 3, 1);
	rig_steps(r, 3);
	segment(r, 4, 2);
	rig_steps(r, 3);
	assert_int_equal(r->n_asked, 0);
	apply_progress(r->apply, &applied, &upto);
	assert_in_range(upto, 0, 2); /* a restart must find its first segment */
	RIG_TXN(r, 6, 3);
	rig_step(r);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 6);
	assert_int_equal(r->n_keys, 3);
}

static void test_apply_what_is_whole_does_not_wait_for_a_cut_one(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	segment(r, 4, 2);
	rig_steps(r, 3);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 3);
	RIG_TXN(r, 5, 3);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 2);
	assert_int_equal(r->writes[1].from, 3);
	assert_int_equal(r->writes[1].to, 5);
	assert_int_equal(r->writes[1].n, 2);
}

/* An entry without changes may be the end of a cut transaction. */
static void test_apply_an_empty_batch_ends_a_cut_transaction(void **state)
{
	struct rig *r = *state;

	segment(r, 3, 1);
	rig_txn(r, &(struct rig_txn){.index = 4, .op = CHANGE_PUT});
	rig_steps(r, 3);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 4);
}

static void many(struct rig *r, uint64_t index, size_t n, enum change_op op)
{
	int64_t *keys = mem_zero(n, sizeof *keys);

	for (size_t i = 0; i < n; i++)
		keys[i] = (int64_t)i + 1;
	rig_txn(r, &(struct rig_txn){
			   .index = index, .keys = keys, .n = n, .op = op});
	free(keys);
}

/* A target that is known to be fast. */
static void run_fast(struct rig *r)
{
	many(r, 1, LIMIT_APPLY_LOAD_ROWS / 2, CHANGE_READ);
	rig_steps(r, 3);
	assert_int_equal(r->n_writes, 1);
}

static void test_apply_a_group_is_limited_a_transaction_is_not(void **state)
{
	struct rig *r = *state;
	const size_t half = LIMIT_APPLY_GROUP_ROWS / 2;

	run_fast(r);
	for (uint64_t i = 2; i <= 4; i++)
		many(r, i, half, CHANGE_PUT);
	many(r, 5, half * 4, CHANGE_PUT);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 3);
	assert_int_equal(r->writes[1].to, 3);
	assert_int_equal(r->writes[1].n, half * 2);
	assert_int_equal(r->writes[2].to, 5);
	assert_int_equal(r->writes[2].n, half * 5);
}

/* Of what was changed no more than ever, whatever was read beside it. */
static void test_apply_a_group_of_rows_that_were_read_is_larger(void **state)
{
	struct rig *r = *state;

	run_fast(r);
	for (uint64_t i = 2; i <= 7; i++)
		many(r, i, LIMIT_APPLY_LOAD_ROWS / 4, CHANGE_READ);
	many(r, 8, LIMIT_APPLY_GROUP_ROWS, CHANGE_PUT);
	many(r, 9, 1, CHANGE_READ);
	rig_steps(r, 6);
	assert_int_equal(r->n_writes, 4);
	assert_int_equal(r->writes[1].to, 5);
	assert_int_equal(r->writes[2].to, 8);
	assert_int_equal(r->writes[3].to, 9);
}

/* An application there waits for the rows that a group has locked. */
static void test_apply_a_slow_target_gets_smaller_groups(void **state)
{
	struct rig *r = *state;
	uint64_t at = 1;

	run_fast(r);
	r->write_us = 5 * LIMIT_APPLY_GROUP_MS * 1000;
	while (at < 11)
		many(r, ++at, 100, CHANGE_READ);
	rig_steps(r, 3);
	assert_int_equal(r->n_writes, 2);
	assert_int_equal(r->writes[1].to, 11);
	r->write_us = 0;
	while (at < 22)
		many(r, ++at, 100, CHANGE_READ);
	rig_steps(r, 6);
	assert_int_equal(r->n_writes, 5);
	assert_int_equal(r->writes[2].to, 13);
	assert_int_equal(r->writes[3].to, 17);
	assert_int_equal(r->writes[4].to, 22);
}

static void test_apply_a_commit_that_broke_is_asked_for(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	r->breaks = RIG_BREAK_BEHIND;
	rig_steps(r, 2);
	assert_int_equal(apply_state(r->apply), TASK_RETRYING);
	assert_int_equal(r->n_writes, 1);
	rig_steps(r, 200);
	assert_int_equal(apply_state(r->apply), TASK_RUNNING);
	assert_int_equal(r->n_asked, 1); /* it was there */
	RIG_TXN(r, 4, 2);
	r->breaks = RIG_BREAK_BEFORE;
	rig_step(r);
	assert_int_equal(r->n_writes, 1);
	rig_steps(r, 200);
	assert_int_equal(r->n_writes, 2); /* it was not */
	assert_int_equal(r->writes[1].from, 3);
	assert_int_equal(r->n_keys, 2);
}

static void test_apply_ends_when_it_is_fenced(void **state)
{
	struct rig *r = *state;

	rig_step(r);
	RIG_TXN(r, 3, 1);
	r->applied = 2; /* somebody else moved it */
	rig_step(r);
	assert_int_equal(apply_state(r->apply), TASK_ENDED);
	r->now_us += 60 * 1000 * 1000;
	rig_steps(r, 5);
	assert_int_equal(r->n_opened, 1);
	assert_int_equal(r->n_asked, 1);
	assert_int_equal(r->n_writes, 0);
}

static void test_apply_trusts_the_hint_at_its_checkpoint_only(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	RIG_TXN(r, 7, 2);
	r->applied = 2;
	r->spec.hint_applied = 1;
	r->spec.hint_upto = 6;
	rig_restart(r);
	rig_steps(r, 2);
	assert_int_equal(r->writes[0].from, 2);
	assert_int_equal(r->writes[0].n, 2); /* the hint was another's */
	r->applied = 2;
	r->spec.hint_applied = 2;
	rig_restart(r);
	rig_steps(r, 2);
	assert_int_equal(r->writes[1].from, 2);
	assert_int_equal(r->writes[1].n, 1);
	r->applied = 0;
	r->spec.start_index = 3;
	rig_restart(r);
	rig_steps(r, 2);
	assert_int_equal(r->writes[2].n, 1); /* born behind entry 3 */
}

static void test_apply_waits_for_the_capture_of_what_it_writes(void **state)
{
	struct rig *r = *state;

	rig_close(r);
	rig_open(r, RIG_TWO_WAY);
	r->is_unwatched = true;
	RIG_TXN(r, 3, 1);
	rig_steps(r, 50);
	assert_int_equal(r->n_asked, 0);
	r->is_unwatched = false;
	rig_step(r);
	assert_int_equal(r->n_writes, 1);
}

static void test_apply_a_forgotten_log_stops_it(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 9, 1);
	r->floor = 4;
	rig_steps(r, 3);
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);
	assert_int_equal(r->problem.code, ERR_NOTFOUND);
	assert_true(r->hint[0] != 0);
	assert_int_equal(r->n_asked, 0);
}

/* This rig has no holds, like a cluster that is being upgraded. */
static void test_apply_a_changed_table_blocks_unless_it_is_paused(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	r->write_code = ERR_SCHEMA;
	rig_steps(r, 2);
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);
	assert_int_equal(r->problem.code, ERR_SCHEMA);
	r->is_paused = true; /* the table: it will be loaded again */
	r->write_code = ERR_SCHEMA;
	r->now_us += (int64_t)TASK_BLOCKED_MS * 1000;
	rig_steps(r, 4);
	assert_int_equal(apply_state(r->apply), TASK_RUNNING);
	assert_int_equal(r->n_keys, 0);
	r->is_paused = false;
	RIG_TXN(r, 4, 2);
	rig_steps(r, 4);
	ASSERT_KEYS(r, 2);
}

static void test_apply_pauses_a_table_that_lacks_a_right(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	r->write_code = ERR_PERMISSION;
	rig_steps(r, 2);
	assert_int_equal(r->n_proposed, 1);
	Synod__Command__Command *c = rig_command(r, 0);
	assert_int_equal(c->body_case, SYNOD__COMMAND__COMMAND__BODY_PAUSE);
	assert_true(c->pause->is_paused);
	assert_int_equal(c->pause->table_id, RIG_ONE_WAY);
	assert_int_equal(c->pause->connection_id, 0);
	assert_contains(c->pause->reason, "permission: it is another");
	synod__command__command__free_unpacked(c, NULL);
	r->is_paused = true;
	r->write_code = ERR_PERMISSION;
	r->now_us += (int64_t)TASK_RETRY_MS_MIN * 1000;
	rig_steps(r, 4);
	assert_int_equal(apply_state(r->apply), TASK_RUNNING);
	assert_int_equal(r->n_keys, 0);
}

static void test_apply_a_paused_two_way_table_loses_nothing(void **state)
{
	struct rig *r = *state;

	rig_close(r);
	rig_open(r, RIG_TWO_WAY);
	r->is_paused = true;
	RIG_TXN(r, 3, 1);
	r->write_code = ERR_SCHEMA;
	rig_steps(r, 8);
	assert_int_equal(r->n_proposed, 1);
	Synod__Command__Command *c = rig_command(r, 0);
	assert_int_equal(c->body_case,
			 SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER);
	assert_int_equal(c->dead_letter->code, ERR_SCHEMA);
	synod__command__command__free_unpacked(c, NULL);
	assert_int_equal(r->n_writes, 0);
	rig_park(r, 1);
	rig_fate(r, 0, 4);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1); /* the checkpoint alone */
	assert_int_equal(r->n_keys, 0);
}

static void test_apply_tells_of_a_truncate_that_it_passes_over(void **state)
{
	struct rig *r = *state;

	rig_close(r);
	rig_open(r, RIG_TWO_WAY);
	r->is_paused = true;
	r->write_code = ERR_SCHEMA;
	rig_txn(r, &(struct rig_txn){.index = 3,
				     .keys = (const int64_t[]){0},
				     .n = 1,
				     .op = CHANGE_TRUNCATE});
	rig_steps(r, 8);
	assert_string_equal(r->event, "truncate_missed");
	assert_int_equal(r->n_proposed, 0);
	assert_int_equal(r->n_writes, 1); /* the checkpoint alone */
	assert_int_equal(r->n_keys, 0);
}

static void test_apply_tells_a_refusal_until_rows_are_written(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	r->write_code = ERR_INVALID;
	rig_steps(r, 2);
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);

	r->now_us += (int64_t)TASK_BLOCKED_MS * 1000;
	rig_step(r);

	assert_int_equal(apply_state(r->apply), TASK_RUNNING);
	assert_int_equal(r->problem.code, ERR_INVALID);
	rig_steps(r, 3);
	ASSERT_KEYS(r, 1);
	assert_int_equal(r->problem.code, 0);
}

static void test_an_older_target_is_named_before_it_is_written(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	rig_steps(r, 3);
	r->seen = r->applied;
	rig_restart(r);
	rig_steps(r, 3);
	assert_string_equal(r->event, "");

	r->applied = 0;
	rig_restart(r);
	rig_step(r);
	assert_string_equal(r->event, "target_older");
	assert_int_equal(r->n_writes, 1);
	rig_steps(r, 3);
	assert_int_equal(r->n_writes, 2);
}

/* What the target takes is not what transforms take. */
static void test_apply_tells_what_took_how_long(void **state)
{
	struct rig *r = *state;

	r->write_us = 700;
	RIG_TXN(r, 3, 1, 2);
	rig_steps(r, 3);
	assert_int_equal(r->counted.n, 2);
	assert_int_equal(r->counted.took_us, 700);
	assert_int_equal(r->counted.converted_us, 0);
}

/* Where it is stuck when so much time has passed; "": it is not. */
static const char *stuck_phase(struct rig *r)
{
	struct task_stuck stuck = {.phase = ""};

	r->now_us += (int64_t)LIMIT_STUCK_MS * 1000;
	apply_is_stuck(r->apply, &stuck);
	return stuck.phase;
}

static void test_apply_at_rest_is_not_stuck(void **state)
{
	struct rig *r = *state;

	rig_steps(r, 3);
	assert_string_equal(stuck_phase(r), "");
	RIG_TXN(r, 3, 1);
	rig_step(r);
	assert_int_equal(r->n_writes, 1);
	assert_string_equal(stuck_phase(r), "");
}

static void test_apply_says_the_phase_in_which_it_is_stuck(void **state)
{
	struct rig *r = *state;

	r->open_code = ERR_NETWORK;
	rig_restart(r);
	rig_step(r);
	assert_string_equal(stuck_phase(r), "open");

	r->is_announcement_lost = true;
	rig_steps(r, 3);
	assert_string_equal(stuck_phase(r), "announce");

	r->is_announcement_lost = false;
	r->write_code = ERR_NETWORK;
	RIG_TXN(r, 3, 1);
	rig_steps(r, 3);
	assert_string_equal(stuck_phase(r), "write");

	r->refused_key = 1;
	rig_steps(r, 5);
	assert_string_equal(stuck_phase(r), "park");

	rig_park(r, 1);
	rig_fate(r, 0, 4);
	rig_steps(r, 3);
	assert_string_equal(stuck_phase(r), "");
}

static void test_apply_counts_on_where_it_was_stuck(void **state)
{
	struct rig *r = *state;
	struct task_stuck stuck = {0};

	r->open_code = ERR_NETWORK;
	r->spec.stuck_us = 70000000;
	rig_restart(r);
	rig_step(r);
	assert_true(apply_is_stuck(r->apply, &stuck));
	assert_true(stuck.for_us >= r->spec.stuck_us);
	assert_string_equal(stuck_phase(r), "open");

	rig_steps(r, 5);
	assert_string_equal(stuck_phase(r), "");
}

static void
test_a_task_that_cannot_read_the_log_to_its_end_is_stuck(void **state)
{
	struct rig *r = *state;

	apply_note_log_end(r->apply, 9);
	rig_steps(r, 5);
	assert_string_equal(stuck_phase(r), "gather");
	r->decided = 9;
	rig_step(r);
	assert_string_equal(stuck_phase(r), "");
}

int main(void)
{
#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_task_that_cannot_read_the_log_to_its_end_is_stuck),
		TEST(test_apply_gathers_what_is_there),
		TEST(test_an_older_target_is_named_before_it_is_written),
		TEST(test_apply_takes_more_before_a_row_waits),
		TEST(test_apply_a_row_waits_when_there_is_no_more),
		TEST(test_apply_a_cut_transaction_waits_for_its_end),
		TEST(test_apply_what_is_whole_does_not_wait_for_a_cut_one),
		TEST(test_apply_an_empty_batch_ends_a_cut_transaction),
		TEST(test_apply_a_group_is_limited_a_transaction_is_not),
		TEST(test_apply_a_group_of_rows_that_were_read_is_larger),
		TEST(test_apply_a_slow_target_gets_smaller_groups),
		TEST(test_apply_a_commit_that_broke_is_asked_for),
		TEST(test_apply_ends_when_it_is_fenced),
		TEST(test_apply_trusts_the_hint_at_its_checkpoint_only),
		TEST(test_apply_waits_for_the_capture_of_what_it_writes),
		TEST(test_apply_a_forgotten_log_stops_it),
		TEST(test_apply_tells_a_refusal_until_rows_are_written),
		TEST(test_apply_a_changed_table_blocks_unless_it_is_paused),
		TEST(test_apply_pauses_a_table_that_lacks_a_right),
		TEST(test_apply_a_paused_two_way_table_loses_nothing),
		TEST(test_apply_tells_of_a_truncate_that_it_passes_over),
		TEST(test_apply_tells_what_took_how_long),
		TEST(test_apply_at_rest_is_not_stuck),
		TEST(test_apply_counts_on_where_it_was_stuck),
		TEST(test_apply_says_the_phase_in_which_it_is_stuck),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
