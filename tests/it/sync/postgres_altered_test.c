/* What PostgreSQL can do to a table beyond the ALTERs of the suite. */
#include "tests/it/connector/alter.h"
#include "tests/it/connector/postgres_rig.h"

#include "proto/level.h"

static struct rig rig;

/* What it held is lost, and no change says so: the others still have it. */
static void test_a_column_made_anew_is_filled_by_the_others(void **state)
{
	alter_open(&rig, "refilled");
	rig_run(&rig, "alter table t drop column v; alter table t "
		      "add column v varchar(20)");
	assert_int_equal(alter_poll_past_row(&rig), ERR_BUSY);
	alter_start(&rig);
	assert_true(alter_is_healing(&rig, true));
	rig_close(&rig);
}

/* A VACUUM FULL leaves other files, and what comes behind it another
 * definition: together they would look like a new type. */
static void test_new_files_alone_are_no_other_values(void **state)
{
	alter_open(&rig, "files");
	postgres_rig_super(&rig, "vacuum full t");
	assert_int_equal(alter_poll_past_row(&rig), 0);
	rig_run(&rig, "alter table t alter b set default 1");
	assert_int_equal(alter_poll_past_row(&rig), 0);
	alter_start(&rig);
	assert_int_equal(rig_healing(&rig), 0);
	rig_close(&rig);
}

static void test_other_values_do_not_hide_behind_our_widening(void **state)
{
	alter_open(&rig, "ours");
	rig_stop(&rig);
	rig_run(&rig, "alter table t alter b type int using b * 100");
	alter_widen(&rig, "b");
	alter_start(&rig);
	assert_true(alter_is_healing(&rig, false));
	rig_close(&rig);
}

/* What comes into a partition is told; what comes or goes with one is not. */
static const struct rig_alteration partitions[] = {
	{"create table p4 partition of t for values from (400) to (500)",
	 RIG_CALM},
	{"create table p5(like t including all); "
	 "alter table t attach partition p5 for values from (500) to (600)",
	 RIG_CALM},
	{"create table p6(like t including all); insert into p6 values (600); "
	 "alter table t attach partition p6 for values from (600) to (700)",
	 RIG_HEALS},
	{"truncate p1", RIG_HEALS},
	{"alter table t detach partition p2", RIG_HEALS},
	{"drop table p6", RIG_HEALS},
	{"analyze t", RIG_CALM},
	{0},
};

static void open_partitioned(const char *name)
{
	rig_open(&rig, name);
	rig_run(&rig,
		"create table t(id int primary key) partition by range (id); "
		"create table p0 partition of t for values from (0) to (100); "
		"create table p1 partition of t for values from (100) to "
		"(200); "
		"create table p2 partition of t for values from (200) to "
		"(300); "
		"insert into t values (100), (200)");
	rig.level = LEVEL_NOW;
	rig_plan(&rig, 1, "t", true);
	alter_load(&rig);
}

/* Nothing in the stream says so: the next look at the catalog does. */
static void test_rows_that_go_with_a_partition_are_noticed(void **state)
{
	open_partitioned("partitions");
	rig_run(&rig, "truncate p1");
	rig_await_error(&rig, ERR_BUSY, "");
	alter_start(&rig);
	assert_true(alter_is_healing(&rig, false));
	rig_close(&rig);
}

static void test_the_next_start_knows_of_partitions(void **state)
{
	open_partitioned("partitions_stopped");
	alter_while_stopped(&rig, partitions);
	rig_close(&rig);
}

static void test_a_table_without_a_load_is_compared(void **state)
{
	alter_open(&rig, "unloaded");
	rig.level = LEVEL_NOW;
	rig_stop(&rig);
	value_buf_free(&rig.position);
	rig.position = (struct value_buf){0};
	rig.tables[0].wants_load = false;
	alter_load(&rig);
	rig_run(&rig, "alter table t alter a type int using -a");
	alter_start(&rig);
	assert_int_equal(rig_healing(&rig), 1);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_column_made_anew_is_filled_by_the_others),
		cmocka_unit_test(test_new_files_alone_are_no_other_values),
		cmocka_unit_test(
			test_rows_that_go_with_a_partition_are_noticed),
		cmocka_unit_test(test_the_next_start_knows_of_partitions),
		cmocka_unit_test(
			test_other_values_do_not_hide_behind_our_widening),
		cmocka_unit_test(test_a_table_without_a_load_is_compared),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
