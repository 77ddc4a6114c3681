/* Capture: what the application commits comes in order and once, whoever reads
 * on, and what we wrote ourselves is an echo. */
#include "tests/it/connector/suite.h"

#include <stdio.h>
#include <string.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "proto/level.h"

static const char table[] = "create table t(id bigint primary key, a text)";
static const char keys[] = "create table t(id bigint primary key)";

static void follow(const char *sql)
{
	suite_open(sql);
	suite_start();
}

/* A statement, and what is told of it. */
static void step(const char *sql, const char *lines)
{
	rig_run(rig, sql);
	rig_expect(rig, lines);
}

static void test_capture_gives_transactions_in_order(void **state)
{
	follow(table);
	rig_run(rig, "insert into t values (1, 'x'), (2, null)");
	rig_run(rig, "update t set a = 'y' where id = 2");
	rig_run(rig, "delete from t where id = 1");
	rig_expect(rig, "local put 1 1,\"x\" put 1 2,null\n"
			"local put 1 2,\"y\"\n"
			"local delete 1 1\n");
	step("update t set a = 'z'", "local put 1 2,\"z\"\n");
	if (suite_has(RIG_TRUNCATE))
		step("truncate t", "local truncate 1 \n");
	else
		step("delete from t", "local delete 1 2\n");
	assert_int_equal(rig_poll(rig, RIG_BATCH, 0, NULL), 0);
}

static void test_capture_gives_only_what_is_committed(void **state)
{
	follow(keys);
	void *session = rig_kind.dial(rig);
	rig_run_in(rig, session,
		   "begin; insert into t values (1); insert into t values (2)");
	assert_int_equal(rig_poll(rig, RIG_BATCH, 0, NULL), 0);
	rig_run_in(rig, session, "commit");
	rig_expect(rig, "local put 1 1 put 1 2\n");
	rig_run_in(rig, session, "begin; delete from t; rollback");
	rig_kind.hang_up(session);
	step("insert into t values (3)", "local put 1 3\n");
}

/* A newer log is told which row has taken the place of the old one. */
static void test_capture_tells_a_new_key(void **state)
{
	suite_open("create table t(id bigint primary key, a text); insert into "
		   "t values (1, 'x')");
	rig->level = 0;
	suite_start();
	step("update t set id = 2", "local delete 1 1 put 1 2,\"x\"\n");
	suite_whole_rows();
	rig->level = LEVEL_NOW;
	suite_start();
	step("update t set id = 3",
	     "local delete 1 2 moved to 3 put 1 3,\"x\"\n");

	rig->tables[0].is_two_way = true;
	suite_start();
	step("update t set id = 4, a = 'y'",
	     "local delete 1 3 moved to 4 put 1 4,\"y\" new moved\n");
	rig->level = 0;
	suite_start();
	step("update t set id = 5, a = 'z'",
	     "local delete 1 4 moved put 1 5,\"z\" new moved\n");
}

static void test_capture_tells_what_was_changed(void **state)
{
	suite_open("create table t(id bigint primary key, a text, n bigint)")
		->is_two_way = true;
	suite_whole_rows();
	suite_start();
	step("insert into t values (1, 'x', 5), (2, null, 6)",
	     suite_has(RIG_INSERTS)
		     ? "local put 1 1,\"x\",5 new put 1 2,null,6 new\n"
		     : "local put 1 1,\"x\",5 put 1 2,null,6\n");
	step("update t set n = n + 1",
	     "local put 1 1,\"x\",6 was 2:5 put 1 2,null,7 was 2:6\n");
	step("update t set a = 'y', n = null where id = 2",
	     "local put 1 2,\"y\",null was 1:null 2:7\n");
	if (suite_has(RIG_IDLE_UPDATES))
		step("update t set a = a where id = 2",
		     "local put 1 2,\"y\",null was\n");
	step("delete from t where id = 1", "local delete 1 1\n");
}

static void test_capture_resumes_behind_the_position(void **state)
{
	struct value_buf before = {0};

	follow(keys);
	step("insert into t values (1)", "local put 1 1\n");

	/* Not taken by the log, and read again: from where the log stands. */
	rig_run(rig, "insert into t values (2)");
	value_buf_put(&before, rig->position.data, rig->position.len);
	while (rig->n_lines < 1)
		assert_true(rig_poll(rig, RIG_BATCH, 100, NULL) >= 0);
	rig_clear(rig);
	value_buf_free(&rig->position);
	rig->position = before;
	if (rig_kind.sql.turn_log)
		rig_run(rig, rig_kind.sql.turn_log);
	rig_run(rig, "insert into t values (3)");
	suite_start();
	rig_expect(rig, "local put 1 2\nlocal put 1 3\n");
}

/* A transaction larger than a batch: parts, each resumable by another owner,
 * and not a change lost or twice. */
static void test_capture_cuts_and_resumes_within_a_transaction(void **state)
{
	char put[64];

	follow(table);
	rig_run(rig,
		"insert into t select seq, repeat('z', 100) from seq_1_to_300");

	/* Its last part is a whole transaction again. */
	for (int i = 0; !rig->lines || !strstr(rig->lines, "local"); i++) {
		assert_true(i < 100);
		assert_true(rig_poll(rig, 4096, 1000, NULL) >= 0);
		suite_start(); /* killed, taken over */
	}
	assert_in_range(rig->n_lines, 6, 12);
	const char *at = rig->lines;
	for (size_t i = 1; i < rig->n_lines; i++, at += strcspn(at, "\n") + 1)
		assert_memory_equal(at, "part", 4);
	at = rig->lines;
	for (int i = 1; i <= 300; i++) {
		snprintf(put, sizeof put, "put 1 %d,", i);
		assert_ptr_equal(strstr(rig->lines, put), strstr(at, put));
		at = strstr(at, put);
		assert_non_null(at);
		assert_null(strstr(at + 1, put));
	}
	rig_clear(rig);
	step("delete from t where id = 5", "local delete 1 5\n");
}

/* Who gets a part can write nothing before the rest has come. */
static void test_capture_cuts_no_small_transaction(void **state)
{
	char sql[128];

	suite_needs(RIG_TXNS);
	follow(table);
	void *session = rig_kind.dial(rig);
	for (int i = 0; i < 40; i++) {
		snprintf(sql, sizeof sql,
			 "insert into t select %d + seq, repeat('z', 100) from "
			 "seq_1_to_10",
			 10 * i);
		rig_run_in(rig, session, sql);
	}
	rig_kind.hang_up(session);
	while (!rig->lines || !strstr(rig->lines, "put 1 400,"))
		assert_true(rig_poll(rig, 4096, 1000, NULL) >= 0);
	assert_null(strstr(rig->lines, "part"));
}

/* Our own rows are not told; the checkpoint is, at its place. */
static void test_capture_knows_our_own_writes(void **state)
{
	sink_open(NULL, "");
	suite_start();
	rig_run(rig, "insert into t values (1, 'x')");
	suite_write(SUITE_WHOLE, "put 2,ours");
	rig_run(rig, "insert into t values (3, 'y')");
	rig_expect(rig,
		   "local put 1 1,\"x\"\necho 65 1\nlocal put 1 3,\"y\"\n");
	suite_write(SUITE_FIRST, "put 4,ours");
	suite_write(SUITE_NEXT, "put 5,ours");
	suite_write(SUITE_LAST, "");
	rig_expect(rig, "echo 65 2\n");
}

/* The checkpoint alone makes an echo, also a new one, and only that of this
 * cluster. */
static void test_capture_knows_an_echo_by_its_checkpoint(void **state)
{
	static const char *const clusters[] = {"cluster", "'another cluster'"};
	const char *name = rig_kind.sql.checkpoint;
	char sql[512];

	suite_needs(RIG_TXNS);
	sink_open(NULL, "");
	suite_start();
	for (int i = 0; i < 2; i++) {
		snprintf(sql, sizeof sql,
			 "create table c as select * from %s where task = 65; "
			 "update c set cluster = %s, task = 129, applied_index "
			 "= 5",
			 name, clusters[i]);
		rig_run(rig, sql);
		snprintf(sql, sizeof sql,
			 "begin; insert into %s select * from c; insert into t "
			 "values (%d, null); commit; drop table c",
			 name, i);
		rig_run(rig, sql);
	}
	rig_expect(rig, "echo 129 5\nlocal put 1 1,null\n");
}

/* The old one stands still, as a frozen process, and keeps what it has until it
 * is thrown out. */
static void test_capture_takes_over_from_the_older(void **state)
{
	struct err e;
	int n = 0;

	follow(keys);
	step("insert into t values (1)", "local put 1 1\n");
	struct rig old = *rig;
	rig->capture = NULL;
	old.position = old.kept = old.writers = (struct value_buf){0};
	value_buf_put(&old.position, rig->position.data, rig->position.len);
	int64_t before_ms = rig_now_ms();
	suite_start();
	step("insert into t values (2)", "local put 1 2\n");
	assert_true(rig_now_ms() - before_ms < rig_kind.takeover_ms);

	/* It wakes, is told, and cannot take the source back. */
	for (int i = 0; n >= 0 && i < 200; i++)
		n = rig_poll(&old, RIG_BATCH, 50, &e);
	assert_true(n < 0);
	assert_true(n == rig_kind.ousted[0] || n == rig_kind.ousted[1]);
	if (suite_has(RIG_CAPTURE_FENCE))
		assert_int_equal(rig_try_start(&old, 1, &e), ERR_FENCED);
	step("insert into t values (3)", "local put 1 3\n");
	rig_stop(&old);
	rig_clear(&old);
	value_buf_free(&old.position);
	value_buf_free(&old.kept);
	value_buf_free(&old.writers);
}

static void *interrupt(void *ctx)
{
	rig_kind.connector->capture.interrupt(rig->capture);
	return NULL;
}

static void test_capture_can_be_interrupted(void **state)
{
	struct thread thread;
	struct err e;

	follow(keys);
	assert_int_equal(rig_poll(rig, RIG_BATCH, 10, &e), 0);
	rig_must(thread_start(&thread, "interrupt", interrupt, NULL, &e), &e);
	int64_t before_ms = rig_now_ms();
	int n = rig_poll(rig, RIG_BATCH, 5000, &e);
	thread_join(&thread);
	assert_int_equal(n, ERR_CLOSED);
	assert_true(rig_now_ms() - before_ms < 2000);
	/* And then it goes on where it was. */
	step("insert into t values (1)", "local put 1 1\n");
}

const struct CMUnitTest suite_capture[] = {
	cmocka_unit_test(test_capture_gives_transactions_in_order),
	cmocka_unit_test(test_capture_gives_only_what_is_committed),
	cmocka_unit_test(test_capture_tells_a_new_key),
	cmocka_unit_test(test_capture_tells_what_was_changed),
	cmocka_unit_test(test_capture_resumes_behind_the_position),
	cmocka_unit_test(test_capture_cuts_and_resumes_within_a_transaction),
	cmocka_unit_test(test_capture_cuts_no_small_transaction),
	cmocka_unit_test(test_capture_knows_our_own_writes),
	cmocka_unit_test(test_capture_knows_an_echo_by_its_checkpoint),
	cmocka_unit_test(test_capture_takes_over_from_the_older),
	cmocka_unit_test(test_capture_can_be_interrupted),
	{0},
};
