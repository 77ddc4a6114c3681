/* An ALTER that gives rows other values, which the binlog tells as a text
 * alone: that table heals, whether it was read meanwhile or not. One that
 * leaves them alone costs nothing. */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct rig rig;
static uint64_t epoch;
static int last_id;

static void begin(const char *database)
{
	epoch = 10;
	last_id = 2;
	rig_open(&rig, database);
	rig_run(&rig, "create table t(id int primary key, a int, b int, n "
		      "decimal(10,2), v varchar(20), e enum('x','y')); "
		      "create table calm(id int primary key); "
		      "insert into t values (1, 1, 2, 3.14, 'x', 'x'), "
		      "(2, 3, 4, 2.72, 'y', 'y')");
	rig_plan(&rig, 7, "t", true);
	rig_plan(&rig, 8, "calm", true);
	rig_start(&rig, ++epoch);
	rig_await_loaded(&rig);
	rig_clear(&rig);
}

static void heal(void)
{
	assert_int_equal(rig_healing(&rig), 1);
	rig_probe(&rig, 7, NULL, 0, true);
	while (rig_healing(&rig))
		assert_true(rig_poll(&rig, RIG_BATCH, 20, NULL) >= 0);
	rig_clear(&rig);
}

/* Polls past a row behind the ALTER. 0, or the error that came. */
static int poll_past_row(void)
{
	char sql[64];
	int n = 0;

	snprintf(sql, sizeof sql, "insert into t(id) values (%d)", ++last_id);
	rig_run(&rig, sql);
	while (n >= 0 && rig.n_lines == 0)
		n = rig_poll(&rig, RIG_BATCH, 100, NULL);
	for (int i = 0; i < 2 && n >= 0; i++)
		n = rig_poll(&rig, RIG_BATCH, 10, NULL);
	rig_clear(&rig);
	return n < 0 ? n : 0;
}

struct change_sql {
	const char *sql;
	bool is_healed;
};
static const struct change_sql changes[] = {
	{"alter table t modify n decimal(10,1)", true},
	{"alter table t rename column a to b, rename column b to a", true},
	{"alter table t change a b int, change b a int", true},
	{"alter table t rename column a to x; alter table t rename column b to "
	 "a; alter table t rename column x to b",
	 true},
	{"set sql_mode = ''; alter table t modify e enum('x')", true},
	{"alter table t modify n decimal(10,0); alter table t modify n "
	 "decimal(10,1)",
	 true},
	{"alter table t add column fresh text", false},
	{"alter table t add column preset int default 7", false},
	{"alter table t add index (a)", false},
	{"alter table t modify v varchar(40)", false},
	{"alter table t modify n decimal(12,1)", false},
	{"alter table t modify a int comment 'change a b'", false},
	{"alter table t change column a a int default 3", false},
	{"alter table t modify e enum('x','z')", false},
};

static void alter(const struct change_sql *change)
{
	rig_run(&rig, change->sql);
	int error = poll_past_row();
	if (error != (change->is_healed ? ERR_GAP : 0))
		fail_msg("%s: %s", change->sql, err_name(error));
	if (error) {
		assert_false(rig_leave_gap(&rig, ++epoch));
		heal();
	}
	assert_int_equal(rig_healing(&rig), 0);
}

static void test_other_values_are_noticed_while_it_is_read(void **state)
{
	begin("running");
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
		alter(&changes[i]);
	rig_close(&rig);
}

/* What is done to tables every night, and how tools put a copy into the place
 * of one: all of it goes on by itself. */
static void test_a_table_that_gets_other_rows_heals(void **state)
{
	static const struct change_sql list[] = {
		{"alter table t add partition (partition p3 values less than "
		 "(300))",
		 false},
		{"alter table t reorganize partition p2, p3 into (partition p4 "
		 "values less than (300))",
		 false},
		{"alter table t truncate partition p4", true},
		{"alter table t drop partition p4", true},
		{"create table x(id int primary key, a int); alter table t "
		 "exchange partition p1 with table x",
		 true},
		{"create table n like t; rename table t to o, n to t", true},
		{"create table m like t; alter table t rename to q; do "
		 "sleep(0.3); rename table m to t",
		 true},
		{"drop table t; do sleep(0.3); create table t(id int primary "
		 "key, a int)",
		 true},
	};

	begin("others");
	rig_stop(&rig);
	rig_run(&rig, "drop table t; create table t(id int primary key, "
		      "a int) partition by range (id) (partition p1 "
		      "values less than (100), partition p2 values less "
		      "than (200))");
	rig.n_tables = 0;
	rig_plan(&rig, 7, "t", true);
	rig_plan(&rig, 8, "calm", true);
	value_buf_free(&rig.position);
	rig_start(&rig, ++epoch);
	rig_await_loaded(&rig);
	rig_clear(&rig);
	for (size_t i = 0; i < sizeof list / sizeof *list; i++)
		alter(&list[i]);
	rig_close(&rig);
}

/* A dump that is read back is older than what the others have: they win, once
 * a person says that it is complete. */
static void test_a_table_that_was_made_anew_waits_for_a_person(void **state)
{
	struct capture_healing healing;
	struct err e = {0};
	int n = 0;

	begin("anew");
	rig.tables[0].is_two_way = true;
	rig_run(&rig, "drop table t; create table t(id int primary key, "
		      "a int, b int, n decimal(10,2), v varchar(20), e "
		      "enum('x','y')); insert into t (id) values (1)");
	while (n >= 0)
		n = rig_poll(&rig, RIG_BATCH, 50, &e);
	assert_int_equal(n, ERR_SCHEMA);
	assert_non_null(strstr(e.text, "table t: it was dropped and made "
				       "anew"));
	rig_start(&rig, ++epoch);
	assert_int_equal(
		connector_mariadb.capture.healing(rig.capture, &healing, 1), 1);
	assert_true(healing.is_restore);
	rig_close(&rig);
}

/* What a column was before that is not known: it heals where a type was said
 * anew, whatever it was. */
static void test_other_values_are_noticed_by_the_next_start(void **state)
{
	begin("stopped");
	for (size_t i = 0; i < 9; i++) {
		rig_stop(&rig);
		rig_run(&rig, changes[i].sql);
		rig_start(&rig, ++epoch);
		int error = poll_past_row();
		if (error != (changes[i].is_healed ? ERR_GAP : 0))
			fail_msg("%s: %s", changes[i].sql, err_name(error));
		if (!error)
			continue;
		assert_false(rig_leave_gap(&rig, ++epoch));
		heal();
	}
	rig_close(&rig);
}

static void test_a_column_that_we_make_wider_has_its_values(void **state)
{
	const struct connector_alter wider = {
		.table = "t", .column = "a", .native = "bigint"};
	struct err e = {0};

	begin("ours");
	rig_stop(&rig);
	if (connector_mariadb.alter.column(&rig.target, &wider, &e))
		fail_msg("%s", e.text);
	rig_start(&rig, ++epoch);
	assert_int_equal(poll_past_row(), 0);
	assert_int_equal(rig_healing(&rig), 0);
	rig_close(&rig);
}

static int end(void **state)
{
	mysql_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_other_values_are_noticed_while_it_is_read),
		cmocka_unit_test(test_a_table_that_gets_other_rows_heals),
		cmocka_unit_test(
			test_a_table_that_was_made_anew_waits_for_a_person),
		cmocka_unit_test(
			test_other_values_are_noticed_by_the_next_start),
		cmocka_unit_test(
			test_a_column_that_we_make_wider_has_its_values),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, end);
}
