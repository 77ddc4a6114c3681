/* XA transactions count where they are committed, wherever they were prepared.
 * Each call of rig_run is a session of its own. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/mysql/position.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "tests/it/connector/mysql_rig.h"

static struct rig rig;
static uint64_t epoch;

static void make(const char *database, uint32_t level)
{
	rig_open(&rig, database);
	rig_run(&rig, "create table t(id int primary key, a text); create "
		      "table other(id int primary key)");
	rig_plan(&rig, 7, "t", true);
	rig.level = level;
}

static void start(void)
{
	rig_start(&rig, ++epoch);
	rig_await_loaded(&rig);
}

/* Until the server has noticed that its session is gone, nobody else may end
 * it. */
static void prepare(const char *xid, const char *statements)
{
	char sql[512];

	(void)snprintf(sql, sizeof sql,
		       "xa start %s; %s; xa end %s; xa prepare %s", xid,
		       statements, xid, xid);
	rig_run(&rig, sql);
	for (int i = 0; i < RIG_WAIT_MS; i++)
		if (strcmp(rig_text(&rig,
				    "select count(*) + sleep(0.001) from "
				    "information_schema.processlist where "
				    "user = 'root'"),
			   "1") == 0)
			return;
	fail_msg("the session of %s stays", xid);
}

/* The position is behind all that was written. */
static void pass(void)
{
	rig_run(&rig, "replace into t values (0, null); delete from t "
		      "where id = 0");
	rig_wait(&rig, 2);
	rig_clear(&rig);
}

static void test_rows_come_in_the_order_of_the_commits(void **state)
{
	make("ordered", LEVEL_NOW);
	start();

	prepare("'a'",
		"insert into t values (1, 'a'); insert into other values "
		"(1); insert into t values (2, 'a')");
	prepare("'a', 'branch', 7", "insert into t values (3, 'b')");
	prepare("'never'", "insert into t values (4, 'c')");
	prepare("'theirs'", "insert into other values (2)");
	rig_run(&rig, "insert into t values (5, 'plain')");
	rig_run(&rig, "xa commit 'a', 'branch', 7; xa rollback 'never'; xa "
		      "commit 'theirs'; xa commit 'a'");
	rig_run(&rig, "xa start 'a'; delete from t where id = 1; xa end "
		      "'a'; xa commit 'a' one phase");

	rig_expect(&rig, "local put 7 5,\"plain\"\n"
			 "local put 7 3,\"b\"\n"
			 "local put 7 1,\"a\" put 7 2,\"a\"\n"
			 "local delete 7 1\n");
	rig_close(&rig);
}

static uint64_t prepared_pos(void)
{
	struct position p;

	assert_int_equal(my_position_read(&p,
					  (struct bytes){rig.position.data,
							 rig.position.len},
					  NULL),
			 0);
	uint64_t pos = p.prepared_pos;
	my_position_free(&p);
	return pos;
}

static void take_over_between(const char *database, uint32_t level)
{
	make(database, level);
	start();
	prepare("'x'", "insert into t values (1, 'ended')");
	rig_run(&rig, "xa rollback 'x'");
	prepare("'x'", "insert into t values (2, 'x')");
	prepare("'y'", "insert into t values (3, 'y')");
	pass();
	/* A node of the release could not read it. */
	assert_int_equal(prepared_pos() != 0, level >= LEVEL_PREPARED);

	rig_start(&rig, ++epoch);
	rig_run(&rig, "xa commit 'y'; xa commit 'x'");

	rig_expect(&rig, "local put 7 3,\"y\"\n"
			 "local put 7 2,\"x\"\n");
	assert_int_equal(prepared_pos(), 0);
	rig_close(&rig);
}

static void test_another_owner_goes_on_between_the_phases(void **state)
{
	take_over_between("told", LEVEL_NOW);
	take_over_between("untold", LEVEL_PREPARED - 1);
}

static void test_one_that_was_prepared_before_the_sync_is_found(void **state)
{
	make("early", LEVEL_NOW);
	prepare("'old'", "insert into t values (1, 'old')");
	rig_run(&rig, "flush binary logs; flush binary logs");
	prepare("'new'", "insert into t values (2, 'new')");
	/* A load of MySQL would wait for their rows. */
	rig.tables[0].wants_load = false;
	rig_start(&rig, ++epoch);

	rig_run(&rig, "xa commit 'old'; xa commit 'new'");

	rig_expect(&rig, "local put 7 1,\"old\"\n"
			 "local put 7 2,\"new\"\n");
	rig_close(&rig);
}

static void test_one_that_cannot_be_found_is_a_gap(void **state)
{
	make("lost", LEVEL_NOW);
	prepare("'far'", "insert into t values (1, 'far')");
	for (int i = 0; i <= LIMIT_PREPARED_FILES; i++)
		rig_run(&rig, "flush binary logs");
	rig_start(&rig, ++epoch);

	rig_run(&rig, "xa commit 'far'");

	rig_await_error(&rig, ERR_GAP, "XA");
	assert_false(rig_leave_gap(&rig, ++epoch));
	assert_int_equal(rig_healing(&rig), 1);
	rig_close(&rig);
}

static void test_a_large_one_is_cut_and_given_once(void **state)
{
	char row[32];
	struct err e;

	make("large", LEVEL_NOW);
	start();
	prepare("'l'",
		"insert into t select seq, repeat('z', 100) from "
		"seq_1_to_150; insert into other values (1); insert into "
		"t select seq + 150, repeat('z', 100) from seq_1_to_150");
	rig_run(&rig, "xa commit 'l'");

	for (int i = 0; !rig.lines || !strstr(rig.lines, "local"); i++) {
		assert_true(i < 100);
		assert_true(rig_poll(&rig, 4096, 1000, &e) >= 0);
		rig_start(&rig, ++epoch);
	}

	assert_true(rig.n_lines >= 6);
	const char *at = rig.lines;
	for (int i = 1; i <= 300; i++) {
		(void)snprintf(row, sizeof row, "put 7 %d,", i);
		at = strstr(at, row);
		assert_non_null(at);
		assert_null(strstr(at + 1, row));
	}
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_come_in_the_order_of_the_commits),
		cmocka_unit_test(test_another_owner_goes_on_between_the_phases),
		cmocka_unit_test(
			test_one_that_was_prepared_before_the_sync_is_found),
		cmocka_unit_test(test_one_that_cannot_be_found_is_a_gap),
		cmocka_unit_test(test_a_large_one_is_cut_and_given_once),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("sync.mysql_xa", tests, NULL,
					   rig_tear_down);
}
