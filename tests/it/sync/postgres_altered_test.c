/* An ALTER that gives rows other values, which no change tells: the table
 * heals, whether it was read meanwhile or not. One that leaves them alone costs
 * nothing. */
#include "tests/it/connector/postgres_rig.h"

#include <stdio.h>
#include <string.h>

#include "proto/level.h"

static struct rig rig;
static uint64_t epoch;
static int last_id;

static void settle(void)
{
	rig_await_loaded(&rig);
	rig_clear(&rig);
}

static void open_rig(const char *name)
{
	epoch = 10;
	last_id = 2;
	rig_open(&rig, name);
	rig_run(&rig, "create table t(id int primary key, a int, b "
		      "int, n numeric(10,2), v varchar(20)); "
		      "create table calm(id int primary key); "
		      "insert into t values (1, 1, 2, 3.14, 'x'), "
		      "(2, 3, 4, 2.72, 'y')");
	rig_plan(&rig, 1, "t", true);
	rig_plan(&rig, 2, "calm", true);
	rig_start(&rig, ++epoch);
	settle();
}

static size_t n_healing(void)
{
	struct capture_healing list[4];
	size_t n = connector_postgres.capture.healing(rig.capture, list, 4);

	if (n) {
		assert_int_equal(n, 1);
		assert_int_equal(list[0].table_id, 1);
		assert_false(list[0].is_restore);
	}
	return n;
}

/* As if everything had been compared. */
static void heal(void)
{
	struct err e;

	const struct capture_probe probe = {.table_id = 1, .is_last = true};
	rig_must(connector_postgres.capture.probe(rig.capture, &probe, &e), &e);
	while (n_healing())
		assert_true(rig_poll(&rig, 1 << 18, 20, &e) >= 0);
	settle();
}

/* Polls past a row behind the ALTER, which has the table described anew. 0, or
 * the error that came. */
static int poll_past_row(void)
{
	char sql[64];
	struct err e;
	int n = 0;

	snprintf(sql, sizeof sql, "insert into t(id) values (%d)", ++last_id);
	rig_run(&rig, sql);
	while (n >= 0 && rig.n_lines == 0)
		n = rig_poll(&rig, 1 << 18, 100, &e);
	if (n >= 0)
		n = rig_poll(&rig, 1 << 18, 0, &e);
	rig_clear(&rig);
	return n < 0 ? n : 0;
}

struct alteration {
	const char *sql;
	bool is_healed;
};
static const struct alteration changes[] = {
	{"alter table t alter a type int using a * 100", true},
	{"alter table t alter n type numeric(10,1)", true},
	{"alter table t rename a to x; alter table t rename b to a; "
	 "alter table t rename x to b",
	 true},
	{"alter table t alter a type bigint", true}, /* or it was computed */
	{"alter table t add column fresh text", false},
	{"alter table t add column preset int default 7", false},
	{"alter table t alter v type varchar(40)", false},
	{"alter table t alter n type numeric(12,1)", false},
	{"alter table t alter v set default 'z'", false},
	{"alter table t add check (id > 0)", false},
	{"analyze t", false},
};

/* What it held is lost, and no change says so: the others still have it. */
static void test_a_column_made_anew_is_filled_by_the_others(void **state)
{
	struct capture_healing list[4];

	open_rig("refilled");
	rig_run(&rig, "alter table t drop column v; alter table t "
		      "add column v varchar(20)");
	assert_int_equal(poll_past_row(), ERR_BUSY);
	rig_start(&rig, ++epoch);
	assert_int_equal(
		connector_postgres.capture.healing(rig.capture, list, 4), 1);
	assert_true(list[0].is_restore);
	rig_close(&rig);
}

static void test_other_values_are_noticed_while_it_is_read(void **state)
{
	open_rig("running");
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		rig_run(&rig, changes[i].sql);
		int error = poll_past_row();
		if (error != (changes[i].is_healed ? ERR_BUSY : 0))
			fail_msg("%s: %s", changes[i].sql, err_name(error));
		if (error) {
			rig_start(&rig, ++epoch);
			assert_int_equal(n_healing(), 1);
			heal();
		}
		assert_int_equal(n_healing(), 0);
	}
	rig_close(&rig);
}

static void test_other_values_are_noticed_by_the_next_start(void **state)
{
	open_rig("stopped");
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		rig_stop(&rig);
		rig_run(&rig, changes[i].sql);
		/* Who died before the log had its first position was nobody. */
		rig_start(&rig, ++epoch);
		rig_start(&rig, ++epoch);
		if ((n_healing() == 1) != changes[i].is_healed)
			fail_msg("%s", changes[i].sql);
		if (changes[i].is_healed)
			heal();
		settle();
		rig_start(&rig, ++epoch);
		assert_int_equal(n_healing(), 0);
	}
	rig_close(&rig);
}

/* A VACUUM FULL leaves other files, and what comes behind it another
 * definition: together they would look like a new type. */
static void test_new_files_alone_are_no_other_values(void **state)
{
	open_rig("files");
	postgres_rig_super(&rig, "vacuum full t");
	assert_int_equal(poll_past_row(), 0);
	rig_run(&rig, "alter table t alter b set default 1");
	assert_int_equal(poll_past_row(), 0);
	rig_start(&rig, ++epoch);
	assert_int_equal(n_healing(), 0);
	rig_close(&rig);
}

/* What another side had made wider is made wider here, by us: every row is
 * written anew, and says the same. */
static void test_a_column_that_we_make_wider_has_its_values(void **state)
{
	const struct connector_alter wider = {
		.table = "t", .column = "a", .native = "bigint"};
	struct err e;

	open_rig("ours");
	for (int i = 0; i < 2; i++) {
		rig_must(connector_postgres.alter.column(&rig.target, &wider,
							 &e),
			 &e);
		assert_int_equal(poll_past_row(), 0);
		rig_start(&rig, ++epoch);
		assert_int_equal(n_healing(), 0);
	}
	/* And one of somebody else does not hide behind ours. */
	rig_stop(&rig);
	rig_run(&rig, "alter table t alter b type int using b * 100");
	const struct connector_alter too = {
		.table = "t", .column = "b", .native = "bigint"};
	rig_must(connector_postgres.alter.column(&rig.target, &too, &e), &e);
	rig_start(&rig, ++epoch);
	assert_int_equal(n_healing(), 1);
	rig_close(&rig);
}

/* What comes into a partition is told; what comes or goes with one is not. */
static const struct alteration partitions[] = {
	{"create table p4 partition of t for values from (400) to (500)",
	 false},
	{"create table p5(like t including all); "
	 "alter table t attach partition p5 for values from (500) to (600)",
	 false},
	{"create table p6(like t including all); insert into p6 values (600); "
	 "alter table t attach partition p6 for values from (600) to (700)",
	 true},
	{"truncate p1", true},
	{"alter table t detach partition p2", true},
	{"drop table p6", true},
	{"analyze t", false},
};

static void open_partitioned(const char *name)
{
	epoch = 10;
	last_id = 0;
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
	rig_start(&rig, ++epoch);
	settle();
}

/* Nothing in the stream says so: the next look at the catalog does. */
static void test_rows_that_go_with_a_partition_are_noticed(void **state)
{
	struct err e;
	int n = 0;

	open_partitioned("partitions");
	rig_run(&rig, "truncate p1");
	while (n >= 0)
		n = rig_poll(&rig, 1 << 18, 100, &e);
	assert_int_equal(n, ERR_BUSY);
	rig_start(&rig, ++epoch);
	assert_int_equal(n_healing(), 1);
	rig_close(&rig);
}

static void test_the_next_start_knows_of_partitions(void **state)
{
	open_partitioned("partitions_stopped");
	for (size_t i = 0; i < sizeof partitions / sizeof *partitions; i++) {
		rig_stop(&rig);
		rig_run(&rig, partitions[i].sql);
		rig_start(&rig, ++epoch);
		rig_start(&rig, ++epoch);
		if ((n_healing() == 1) != partitions[i].is_healed)
			fail_msg("%s", partitions[i].sql);
		if (partitions[i].is_healed)
			heal();
		settle();
	}
	rig_close(&rig);
}

/* Its sides may differ on purpose. */
static void test_a_table_without_a_load_is_left_alone(void **state)
{
	open_rig("unloaded");
	rig_stop(&rig);
	value_buf_free(&rig.position);
	rig.position = (struct value_buf){0};
	rig.tables[0].wants_load = false;
	rig_start(&rig, ++epoch);
	settle();
	rig_run(&rig, "alter table t alter a type int using -a");
	assert_int_equal(poll_past_row(), 0);
	rig_start(&rig, ++epoch);
	assert_int_equal(n_healing(), 0);
	rig_close(&rig);
}

static int end(void **state)
{
	postgres_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_other_values_are_noticed_while_it_is_read),
		cmocka_unit_test(
			test_other_values_are_noticed_by_the_next_start),
		cmocka_unit_test(
			test_a_column_made_anew_is_filled_by_the_others),
		cmocka_unit_test(test_new_files_alone_are_no_other_values),
		cmocka_unit_test(
			test_rows_that_go_with_a_partition_are_noticed),
		cmocka_unit_test(test_the_next_start_knows_of_partitions),
		cmocka_unit_test(
			test_a_column_that_we_make_wider_has_its_values),
		cmocka_unit_test(test_a_table_without_a_load_is_left_alone),
	};

	return cmocka_run_group_tests(tests, NULL, end);
}
