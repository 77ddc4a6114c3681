/* Tables that change while they are captured: where the stream stops, what it
 * says of rows of the past, and columns that come from other systems. */
#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/postgres_rig.h"

#include <stdio.h>
#include <string.h>

static struct rig rig;
static uint64_t epoch = 10;
static struct err why;

static void must(int error)
{
	if (error < 0)
		fail_msg("%s: %s", err_name(error), why.text);
}

static void open_rig(const char *name, const char *sql)
{
	rig_open_with(&rig, name, sql)->stops_at_news = true;
	rig_start(&rig, ++epoch);
}

/* The same position, with the table as it is now. */
static void go_on(bool stops)
{
	rig_stop(&rig);
	rig.n_tables = 0;
	rig_plan(&rig, 1, "t", false)->stops_at_news = stops;
	rig_start(&rig, ++epoch);
}

static void test_a_new_column_within_a_transaction_cuts_it(void **state)
{
	open_rig("news2", "create table t(id int primary key, a text)");
	rig_run(&rig, "insert into t values (1, 'x'); alter table t "
		      "add column b int; insert into t values (2, "
		      "'y', 5)");
	rig_expect_stop(&rig, "part put 1 1,\"x\"\n", "column b was added");
	go_on(true);
	rig_expect(&rig, "local put 1 2,\"y\",5\n");
	rig_close(&rig);
}

static void test_a_wider_column_stops_the_stream(void **state)
{
	open_rig("news4", "create table t(id int primary key, a varchar(4), n "
			  "numeric(5,2), i int)");
	rig_run(&rig, "alter table t alter column a type varchar(9)");
	rig_run(&rig, "insert into t values (1, 'too long')");
	rig_expect_stop(&rig, "", "column a was widened");
	go_on(true);
	rig_expect(&rig, "local put 1 1,\"too long\",null,null\n");
	rig_run(&rig, "alter table t alter column n type numeric(6,2)");
	rig_run(&rig, "insert into t values (2, '', 1000, 1)");
	rig_expect_stop(&rig, "", "column n was widened");
	go_on(true);
	rig_expect(&rig, "local put 1 2,\"\",1000.00,1\n");
	rig_run(&rig, "alter table t alter column i type bigint");
	rig_run(&rig, "insert into t values (3, '', 1, 10000000000)");
	rig_expect_stop(&rig, "", "column i was widened");
	/* Who does not ask is not told. */
	go_on(false);
	rig_run(&rig, "alter table t alter column a type text");
	rig_run(&rig, "insert into t values (4, 'x', 1, 1)");
	rig_expect(&rig, "local put 1 3,\"\",1.00,10000000000\n"
			 "local put 1 4,\"x\",1.00,1\n");
	rig_close(&rig);
}

/* b came behind c and stands in front of it. */
static void expect_hole(const char *database, const char *b, const char *lines)
{
	char sql[96];

	snprintf(sql, sizeof sql, "alter table t add column b text %s", b);
	open_rig(database, "create table t(id int primary key, a text)");
	rig_poll(&rig, 1 << 18, 100, &why);
	rig_stop(&rig);
	rig_run(&rig, "alter table t add column c text");
	rig_run(&rig, "insert into t values (1, 'x', 'c')");
	rig_run(&rig, "update t set id = 2");
	rig_run(&rig, sql);
	rig.n_tables = 0;
	rig_plan(&rig, 1, "t", false)->stops_at_news = true;
	Synod__Definition__Side *side = rig_side(&rig.tables[0]);
	char *last = side->columns[3];
	side->columns[3] = side->columns[2];
	side->columns[2] = last;
	rig_start(&rig, ++epoch);
	rig_expect(&rig, lines);
	rig_close(&rig);
}

static void test_a_hole_in_the_middle_was_null_or_is_a_patch(void **state)
{
	expect_hole("news6", "",
		    "local put 1 1,\"x\",null,\"c\"\n"
		    "local delete 1 1 put 1 2,\"x\",null,\"c\"\n");
	/* What the default made of it is not said. */
	expect_hole("news8", "default 'd'",
		    "local patch 1 1,\"x\",absent,\"c\"\n"
		    "local move 1 1 to 2,\"x\",absent,\"c\"\n");
}

/* What it held is lost, and no change says so. */
static void test_a_column_made_anew_is_gone(void **state)
{
	open_rig("news7", "create table t(id int primary key, a text)");
	rig_run(&rig, "insert into t values (1, 'x')");
	rig_expect(&rig, "local put 1 1,\"x\"\n");
	rig_run(&rig, "alter table t drop column a");
	rig_run(&rig, "insert into t values (2)");
	rig_run(&rig, "alter table t add column a text");
	rig_expect_stop(&rig, "", "table public.t: column a no longer exists");
	assert_int_equal(rig_try_start(&rig, ++epoch, &why), ERR_SCHEMA);
	assert_non_null(strstr(why.text, "public.t"));
	rig_close(&rig);
}

static void expect_unseen(const char *database, const char *sql,
			  const char *text)
{
	open_rig(database, "create table t(id int primary key, a varchar(4), "
			   "b int)");
	rig_run(&rig, "insert into t values (1, 'x', 1)");
	rig_expect(&rig, "local put 1 1,\"x\",1\n");
	struct pg_conn *c = postgres_rig_commit_unseen(&rig, sql);
	rig_expect_stop(&rig, "", text);
	postgres_rig_let_go(&rig, c);
	rig_close(&rig);
}

static void test_an_alter_counts_before_the_catalog_shows_it(void **state)
{
	expect_unseen("unseen1",
		      "alter table t drop a; insert into t values (2, 2)",
		      "column a no longer exists");
	expect_unseen(
		"unseen2",
		"alter table t add c int; insert into t values (2, '', 2, 2)",
		"column c was added");
	expect_unseen("unseen3",
		      "alter table t alter a type varchar(9); insert into t "
		      "values (2, 'too long')",
		      "column a was widened");
}

/* -- columns of others ----------------------------------------------------- */
static void expect_type(const char *kind, enum value_type type,
			const char *native, const char *own)
{
	const struct connector_column c = {
		.name = "c", .type = type, .native = native};
	char buf[128] = "";

	int error = connector_postgres.alter.column_type(
		&c, native_kind_of(kind), buf, sizeof buf, &why);
	if (!own) {
		assert_int_equal(error, ERR_INVALID);
		return;
	}
	must(error);
	assert_string_equal(buf, own);
}

static void test_columns_of_others_get_types_that_hold_them(void **state)
{
	static const char my[] = "mariadb", lite[] = "sqlite",
			  pg[] = "postgresql";

	expect_type(my, VALUE_INT64, "int(10) unsigned", "bigint");
	expect_type(my, VALUE_INT64, "int(11)", "integer");
	expect_type(my, VALUE_INT64, "smallint(5) unsigned", "integer");
	expect_type(my, VALUE_UINT64, "bigint(20) unsigned", "numeric(20,0)");
	expect_type(my, VALUE_DECIMAL, "decimal(10,2)", "numeric(10,2)");
	expect_type(my, VALUE_TEXT,
		    "varchar(20) character set utf8mb4 collate utf8mb4_bin",
		    "character varying(20)");
	expect_type(my, VALUE_TEXT, "longtext character set utf8mb4", "text");
	expect_type(my, VALUE_DATETIME, "datetime(3)",
		    "timestamp(3) without time zone");
	expect_type(my, VALUE_TIME, "time(6)", "interval(6)");
	expect_type(my, VALUE_BOOL, "tinyint(1)", "smallint");
	expect_type(my, VALUE_ENUM, "enum('a','b')", NULL);
	expect_type(lite, VALUE_TEXT, "VARCHAR(3)", "text");
	expect_type(lite, VALUE_INT64, "INTEGER", "bigint");
	expect_type(pg, VALUE_TEXT, "character varying(5)",
		    "character varying(5)");
	expect_type(pg, VALUE_ENUM, "public.mood('sad','ok')", "public.mood");
	expect_type(pg, VALUE_NATIVE, "integer[]", "integer[]");
}

static int alter(const char *column, const char *native, const char *preset,
		 bool is_new)
{
	const struct connector_alter a = {.table = "public.t",
					  .column = column,
					  .native = native,
					  .preset = preset,
					  .is_new = is_new};

	return connector_postgres.alter.column(&rig.target, &a, &why);
}

static void test_columns_are_added_and_widened_and_again(void **state)
{
	rig_open(&rig, "alter1");
	rig_run(&rig, "create table t(id int primary key); insert "
		      "into t values (1)");
	for (int i = 0; i < 2; i++) {
		must(alter("odd \" name", "character varying(5)", "'it''s'",
			   true));
		must(alter("n", "numeric(5,2)", "1.5", true));
		must(alter("n", "numeric(9,3)", NULL, false));
	}
	assert_string_equal(rig_text(&rig, "select t::text from t"),
			    "(1,it's,1.500)");
	/* Nothing else can hide in there. */
	assert_int_equal(alter("x", "int; drop table t", NULL, true),
			 ERR_INVALID);
	assert_int_equal(alter("x", "int default 'a'", NULL, true),
			 ERR_INVALID);
	assert_int_equal(alter("x", "int", "'a'; drop table t; --'", true),
			 ERR_INVALID);
	assert_int_equal(alter("x", "int", "'a", true), ERR_INVALID);
	assert_int_equal(alter("x", "no_such_type", NULL, true), ERR_SCHEMA);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_new_column_within_a_transaction_cuts_it),
		cmocka_unit_test(test_a_wider_column_stops_the_stream),
		cmocka_unit_test(
			test_a_hole_in_the_middle_was_null_or_is_a_patch),
		cmocka_unit_test(test_a_column_made_anew_is_gone),
		cmocka_unit_test(
			test_an_alter_counts_before_the_catalog_shows_it),
		cmocka_unit_test(
			test_columns_of_others_get_types_that_hold_them),
		cmocka_unit_test(test_columns_are_added_and_widened_and_again),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
