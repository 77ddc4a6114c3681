/* What MariaDB can do to a table beyond the ALTERs of the suite. */
#include "tests/it/connector/alter.h"
#include "tests/it/connector/mysql_rig.h"

#include <stdlib.h>

static struct rig rig;

/* What is done to tables every night, and how tools put a copy into the place
 * of one: all of it goes on by itself. */
static void test_a_table_that_gets_other_rows_heals(void **state)
{
	static const struct rig_alteration list[] = {
		{"alter table t add partition (partition p3 values less than "
		 "(300))",
		 RIG_CALM},
		{"alter table t reorganize partition p2, p3 into (partition p4 "
		 "values less than (300))",
		 RIG_CALM},
		{"alter table t truncate partition p4", RIG_HEALS},
		{"alter table t drop partition p4", RIG_HEALS},
		{"create table x(id int primary key, a int); alter table t "
		 "exchange partition p1 with table x",
		 RIG_HEALS},
		{"create table n like t; rename table t to o, n to t",
		 RIG_HEALS},
		{"create table m like t; alter table t rename to q; do "
		 "sleep(0.3); rename table m to t",
		 RIG_HEALS},
		{"drop table t; do sleep(0.3); create table t(id int primary "
		 "key, a int)",
		 RIG_HEALS},
		{0},
	};

	alter_open(&rig, "others");
	rig_stop(&rig);
	rig_run(&rig, "drop table t; create table t(id int primary key, "
		      "a int) partition by range (id) (partition p1 "
		      "values less than (100), partition p2 values less "
		      "than (200))");
	rig.n_tables = 0;
	rig_plan(&rig, 1, "t", true);
	rig_plan(&rig, 2, "calm", true);
	value_buf_free(&rig.position);
	alter_load(&rig);
	alter_while_read(&rig, list);
	rig_close(&rig);
}

/* A dump that is read back is older than what the others have: they win. */
static void test_a_table_that_was_made_anew_is_refilled(void **state)
{
	alter_open(&rig, "anew");
	rig.tables[0].is_two_way = true;
	rig_run(&rig, "drop table t; create table t(id int primary key, "
		      "a int, b int, n decimal(10,2), v varchar(20), e "
		      "enum('x','y')); insert into t (id) values (1)");
	rig_await_error(&rig, ERR_GAP, "another table has taken its name");
	alter_start(&rig);
	assert_true(alter_is_healing(&rig, true));
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_table_that_gets_other_rows_heals),
		cmocka_unit_test(test_a_table_that_was_made_anew_is_refilled),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
