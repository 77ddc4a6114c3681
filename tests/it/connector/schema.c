/* Schema changes: a capture stops in front of what nobody has told it of, with
 * everything before given, and goes on there with a new plan. And a table heals
 * whose rows an ALTER has changed (alter.h). */
#include "tests/it/connector/alter.h"
#include "tests/it/connector/suite.h"
#include "tests/unit/applicable.h"

static void follow(bool stops_at_news)
{
	suite_open("create table t(id bigint primary key, a varchar(5))")
		->stops_at_news = stops_at_news;
	suite_start();
	rig_run(rig, "insert into t values (0, null)");
	rig_expect(rig, "local put 1 0,null\n");
}

/* The same position, with the table as it is now. */
static void plan_anew(void)
{
	rig_stop(rig);
	rig->n_tables = 0;
	rig_plan(rig, 1, "t", false)->stops_at_news = true;
	suite_start();
}

static void test_schema_a_new_column_stops_the_stream(void **state)
{
	follow(true);
	rig_run(rig, "insert into t values (1, 'x')");
	/* The others stop as soon as they see it, and complete what is left. */
	if (!suite_has(RIG_ROWS_AS_THEY_WERE))
		rig_expect(rig, "local put 1 1,\"x\"\n");
	rig_run(rig, "alter table t add column b bigint");
	rig_run(rig, "insert into t values (2, 'y', 5)");
	rig_run(rig, "insert into t values (3, 'z', 6)");
	rig_expect_stop(
		rig,
		suite_has(RIG_ROWS_AS_THEY_WERE) ? "local put 1 1,\"x\"\n" : "",
		rig_kind.says.new_column);
	plan_anew();
	rig_expect(rig, "local put 1 2,\"y\",5\nlocal put 1 3,\"z\",6\n");
}

static void test_schema_who_does_not_ask_is_not_stopped(void **state)
{
	follow(false);
	rig_run(rig, "alter table t add column b bigint");
	rig_run(rig, "insert into t values (2, 'y', 5)");
	rig_expect(rig, "local put 1 2,\"y\"\n");
}

static void test_schema_an_ignored_column_is_no_news(void **state)
{
	static char name[] = "b", *ignored = name;

	follow(true);
	rig_side(&rig->tables[0])->ignored = &ignored;
	rig_side(&rig->tables[0])->n_ignored = 1;
	rig_run(rig, "alter table t add column b bigint");
	rig_run(rig, "insert into t values (2, 'y', 5)");
	rig_expect(rig, "local put 1 2,\"y\"\n");
	/* Nor is one that came and went. A file cannot tell it from one that
	 * was made anew, and heals. */
	if (!suite_has(RIG_SERVER))
		return;
	rig_stop(rig);
	rig_run(rig, "alter table t add column c bigint");
	rig_run(rig, "insert into t values (3, 'z', 5, 6)");
	rig_run(rig, "alter table t drop column c");
	suite_start();
	rig_expect(rig, "local put 1 3,\"z\"\n");
}

static void test_schema_a_wider_column_stops_the_stream(void **state)
{
	suite_needs(RIG_WIDTHS);
	suite_open("create table t(id bigint primary key, a varchar(5), n int)")
		->stops_at_news = true;
	suite_start();
	rig_run(rig, "alter table t modify a varchar(9)");
	rig_run(rig, "insert into t values (1, 'too long', 1)");
	rig_expect_stop(rig, "", rig_kind.says.wider_column);
	plan_anew();
	rig_expect(rig, "local put 1 1,\"too long\",1\n");
}

static void
test_schema_rows_of_the_past_say_nothing_of_new_columns(void **state)
{
	suite_needs(RIG_ROWS_AS_THEY_WERE);
	follow(true);
	rig_stop(rig);
	rig_run(rig, "insert into t values (1, 'x')");
	rig_run(rig, "update t set a = 'y' where id = 1");
	rig_run(rig, "alter table t add column b bigint default 7");
	rig_run(rig, "insert into t values (2, 'z', null), (3, 'z', 22)");
	plan_anew();
	rig_expect(rig, "local put 1 1,\"x\"\nlocal put 1 1,\"y\"\n"
			"local put 1 2,\"z\",null put 1 3,\"z\",22\n");
}

/* -- values that no change tells ------------------------------------------- */
static const struct rig_alteration alterations[] = {
	{"alter table t modify n decimal(10,1)", RIG_HEALS},
	{"alter table t rename column a to x; alter table t rename column b to "
	 "a; alter table t rename column x to b",
	 RIG_HEALS},
	{"alter table t add column fresh text", RIG_CALM},
	{"alter table t add column preset int default 7", RIG_CALM},
	{"alter table t modify v varchar(40)", RIG_CALM_IF_READ},
	{"alter table t modify n decimal(12,1)", RIG_CALM_IF_READ},
	{0},
};

static void open_altered(void)
{
	if (!rig_kind.alterations)
		not_applicable("tables cannot be altered");
	alter_open(rig, NULL);
}

static void test_schema_other_values_are_noticed_at_once(void **state)
{
	open_altered();
	alter_while_read(rig, alterations);
	alter_while_read(rig, rig_kind.alterations);
}

static void test_schema_other_values_are_noticed_at_a_start(void **state)
{
	open_altered();
	alter_while_stopped(rig, alterations);
	alter_while_stopped(rig, rig_kind.alterations);
}

/* Every row is written anew, and says the same: whether it is read meanwhile or
 * not, and when it is done again. */
static void test_schema_a_column_that_we_widen_has_its_values(void **state)
{
	open_altered();
	for (int i = 0; i < 2; i++) {
		alter_widen(rig, "a");
		assert_int_equal(alter_poll_past_row(rig), 0);
		alter_start(rig);
		assert_int_equal(rig_healing(rig), 0);
	}
	rig_stop(rig);
	alter_widen(rig, "b");
	alter_start(rig);
	assert_int_equal(alter_poll_past_row(rig), 0);
	assert_int_equal(rig_healing(rig), 0);
}

const struct CMUnitTest suite_schema[] = {
	cmocka_unit_test(test_schema_a_new_column_stops_the_stream),
	cmocka_unit_test(test_schema_who_does_not_ask_is_not_stopped),
	cmocka_unit_test(test_schema_an_ignored_column_is_no_news),
	cmocka_unit_test(test_schema_a_wider_column_stops_the_stream),
	cmocka_unit_test(
		test_schema_rows_of_the_past_say_nothing_of_new_columns),
	cmocka_unit_test(test_schema_other_values_are_noticed_at_once),
	cmocka_unit_test(test_schema_other_values_are_noticed_at_a_start),
	cmocka_unit_test(test_schema_a_column_that_we_widen_has_its_values),
	{0},
};
