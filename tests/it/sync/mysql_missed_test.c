/* Changes that the binlog does not tell: sessions that write statements, by
 * every way that a statement can reach a table, and what becomes of it. */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "proto/level.h"
#include "tests/unit/applicable.h"

static struct rig rig;

/* t is synced; it can be reached through v, p, f and the trigger of other. */
static void begin(const char *database)
{
	rig_open(&rig, database);
	rig_run(&rig, "create table t(id int primary key, a int); "
		      "create table u(id int primary key); "
		      "create table other(id int primary key); "
		      "create view v as select * from t; "
		      "create trigger g after insert on other for each row "
		      "update t set a = a + new.id; "
		      "create procedure p() update t set a = 8; "
		      "create function f() returns int begin update t set a = "
		      "9; return 1; end");
	rig_plan(&rig, 7, "t", true);
	rig_plan(&rig, 8, "u", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_run(&rig, "insert into t values (1, 1), (2, 2)");
	rig_expect(&rig, "local put 7 1,1 put 7 2,2\n");
}

/* Every table heals, the source wins, and the stream is whole: what came before
 * the statement and behind it is given once. */
static void heals(const char *database, const char *sql, const char *row)
{
	char expect[64];

	begin(database);
	rig_run(&rig, "insert into u values (1)");
	rig_run(&rig, sql);
	rig_run(&rig, "insert into u values (2)");
	rig_await_error(&rig, ERR_GAP, "binlog_format");
	assert_int_equal(rig_healing(&rig), 0);
	assert_false(rig_leave_gap(&rig, 11));
	assert_int_equal(rig_healing(&rig), 2);
	rig_expect(&rig, "local put 8 1\nlocal put 8 2\n");
	rig_probe(&rig, 7, (int64_t[]){2}, 1, false);
	snprintf(expect, sizeof expect, "heal read 7 %s\n", row);
	rig_expect(&rig, expect);
	rig_heal(&rig, 7);
	rig_heal(&rig, 8);
	assert_int_equal(rig_healing(&rig), 0);
	rig_close(&rig);
}

static void test_missed_changes_heal_whoever_made_them(void **state)
{
	heals("named", "set binlog_format = statement; update t set a = 3",
	      "2,3");
	heals("viewed", "set binlog_format = statement; update v set a = 4",
	      "2,4");
	heals("triggered",
	      "set binlog_format = statement; insert into other values (5)",
	      "2,7");
	heals("called", "set binlog_format = statement; call p()", "2,8");
	heals("selected", "set binlog_format = statement; select f()", "2,9");
	if (!my_server_is_mysql()) /* which refuses that */
		heals("kept",
		      "set binlog_format = statement; create table more as "
		      "select f() "
		      "as x",
		      "2,9");
	if (!my_server_is_mysql())
		heals("analyzed",
		      "set binlog_format = statement; analyze update t set a = "
		      "6",
		      "2,6");
	heals("elsewhere",
	      "set binlog_format = statement; use mysql; update elsewhere.t "
	      "set a = 5",
	      "2,5");
	heals("around",
	      "create database abroad; create view abroad.w as select * from "
	      "around.t; use abroad; set binlog_format = statement; update w "
	      "set a = 3",
	      "2,3");
}

/* What only MySQL has: transactions that are packed, and parts of a value. */
static void test_unreadable_changes_heal(void **state)
{
	if (!my_server_is_mysql())
		not_applicable("the server is not MySQL");
	heals("packed",
	      "set binlog_transaction_compression = on; update t set a = 3",
	      "2,3");
	rig_open(&rig, "parts");
	rig_run(&rig, "create table j(id int primary key, d json); insert into "
		      "j values (1, json_object('a', repeat('x', 1000), 'b', "
		      "1)); create table other like j; insert into other "
		      "select * from j; create table t(id int primary key)");
	rig_plan(&rig, 7, "t", true);
	rig_plan(&rig, 8, "j", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_run(&rig, "set binlog_row_value_options = partial_json; "
		      "update other set d = json_set(d, '$.b', 2); "
		      "update j set d = json_set(d, '$.b', 2)");
	rig_await_error(&rig, ERR_GAP, "changes to j are not in the binlog");
	assert_false(rig_leave_gap(&rig, 11));
	assert_int_equal(rig_healing(&rig), 1);
	rig_close(&rig);
}

/* While the tables heal there is more of it: compared once more. */
static void test_missed_changes_heal_again(void **state)
{
	begin("again");
	rig_run(&rig, "set binlog_format = statement; update t set a = "
		      "3");
	rig_await_error(&rig, ERR_GAP, "binlog_format");
	assert_false(rig_leave_gap(&rig, 11));
	rig_run(&rig, "set binlog_format = statement; update t set a = "
		      "4");
	rig_run(&rig, "insert into u values (1)");
	rig_expect(&rig, "local put 8 1\n");
	/* It was compared, but before that. */
	rig_probe(&rig, 7, NULL, 0, true);
	rig_await_error(&rig, ERR_GAP, "binlog_format");
	assert_false(rig_leave_gap(&rig, 12));
	assert_int_equal(rig_healing(&rig), 2);
	rig_close(&rig);
}

/* Without a load nobody knows what was equal: a person decides. */
static void test_missed_changes_pause_what_was_never_loaded(void **state)
{
	struct err e = {0};
	bool is_rewound;

	begin("unloaded");
	rig.tables[1].wants_load = false;
	rig_run(&rig, "set binlog_format = statement; update t set a = "
		      "3");
	rig_await_error(&rig, ERR_GAP, "binlog_format");
	assert_int_equal(rig_try_leave_gap(&rig, &is_rewound, &e), ERR_SCHEMA);
	assert_non_null(strstr(e.text, "table u: changes were missed"));
	rig_close(&rig);
}

/* A table that is being loaded is loaded again, and heals behind. */
static void test_missed_changes_heal_behind_a_load(void **state)
{
	struct capture_healing list[2];

	begin("loading");
	rig.tables[0].is_two_way = true;
	rig_stop(&rig);
	value_buf_free(&rig.position);
	rig.position = (struct value_buf){0};
	rig_start(&rig, 11);
	rig_run(&rig, "set binlog_format = statement; delete from t "
		      "where id = 1");
	for (uint64_t epoch = 12; rig_healing(&rig) < 2; epoch++) {
		assert_true(epoch < 15);
		rig_await_error(&rig, ERR_GAP, "binlog_format");
		assert_false(rig_leave_gap(&rig, epoch));
	}
	assert_non_null(strstr(rig.lines, "load read 7 2,2"));
	assert_int_equal(
		connector_mariadb.capture.healing(rig.capture, list, 2), 2);
	for (int i = 0; i < 2; i++)
		assert_false(list[i].is_rewound);
	rig_close(&rig);
}

/* Rows that a load has read go with their parent, and nothing tells of it. They
 * may be on their way to where that is there again. */
static void cascade_after_load(const char *database, uint32_t level,
			       const char *error)
{
	if (mysql_rig_mysql(mysql_rig_server(NULL)) >= MYSQL_RIG_TELLS_CASCADES)
		not_applicable("the server logs cascades");
	rig_open(&rig, database);
	rig.level = level;
	rig_run(&rig,
		"create table t(id int primary key); create table child(id int "
		"primary key, t int, foreign key (t) references t (id) on "
		"delete cascade); create table grandchild(id int primary key, "
		"c int, foreign key (c) references child (id) on delete "
		"cascade); create table none(id int primary key, t int, "
		"foreign key (t) references t (id) on delete cascade); create "
		"table kept(id int primary key, t int, foreign key (t) "
		"references t (id)); insert into t values (1), (2); insert "
		"into child values (1, 1); insert into grandchild values (1, "
		"1); insert into kept values (1, 2)");
	rig_plan(&rig, 7, "t", true);
	rig_plan(&rig, 8, "child", true);
	rig_plan(&rig, 9, "grandchild", true);
	rig_plan(&rig, 10, "none", true);
	rig_plan(&rig, 11, "kept", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_clear(&rig);
	rig_run(&rig, "delete from t where id = 1");
	rig_expect(&rig, "local delete 7 1\n");
	/* It waits for more of them, and a new start for nothing. */
	rig_stop(&rig);
	rig_start(&rig, 11);
	rig_await_error(&rig, ERR_GAP, error);
	assert_false(rig_leave_gap(&rig, 12));
	assert_int_equal(rig_healing(&rig), 2);
	rig_close(&rig);
}

static void test_rows_that_go_behind_a_load_are_missed(void **state)
{
	cascade_after_load("cascades", 0,
			   "changes to child are not in the binlog");
}

static void test_a_restart_remembers_the_cascade(void **state)
{
	cascade_after_load("remembered", LEVEL_DEPLOYS,
			   "changes to child are not in the binlog: "
			   "a foreign key cascade may have changed its rows");
}

/* People change it when they add a replica. The binlog is the one that it was,
 * also where no GTIDs say so (MySQL by default). */
static void test_nothing_is_missed_under_another_server_id(void **state)
{
	rig_open(&rig, "numbered");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1, 1)");
	rig_expect(&rig, "local put 7 1,1\n");
	rig_stop(&rig);
	rig_run(&rig, "insert into t values (2, 2); set global server_id "
		      "= 85; insert into t values (3, 3)");
	rig_start(&rig, 11);
	rig_expect(&rig, "local put 7 2,2\nlocal put 7 3,3\n");
	rig_run(&rig, "set global server_id = 1");
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_missed_changes_heal_whoever_made_them),
		cmocka_unit_test(test_unreadable_changes_heal),
		cmocka_unit_test(test_missed_changes_heal_again),
		cmocka_unit_test(
			test_missed_changes_pause_what_was_never_loaded),
		cmocka_unit_test(test_missed_changes_heal_behind_a_load),
		cmocka_unit_test(test_rows_that_go_behind_a_load_are_missed),
		cmocka_unit_test(test_a_restart_remembers_the_cascade),
		cmocka_unit_test(
			test_nothing_is_missed_under_another_server_id),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
