/* Columns come and grow: the MariaDB connector gives its tables the columns of
 * other systems, and its capture stops in front of what nobody has told it of,
 * with everything before given. */
#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct rig rig;

/* -- types ----------------------------------------------------------------- */
static void test_types_hold_what_other_columns_have(void **state)
{
	static const struct {
		const char *kind;
		enum value_type type;
		const char *native, *wanted; /* NULL: there is none */
	} cases[] = {
		{"postgresql", VALUE_INT64, "integer", "int"},
		{"postgresql", VALUE_INT64, "bigint", "bigint"},
		{"postgresql", VALUE_BOOL, "boolean", "tinyint(1)"},
		{"postgresql", VALUE_DECIMAL, "numeric(12,3)", "decimal(12,3)"},
		{"postgresql", VALUE_TEXT, "character varying(30)",
		 "varchar(30)"},
		{"postgresql", VALUE_TEXT, "text", "longtext"},
		{"postgresql", VALUE_TIMESTAMP, "timestamp(3) with time zone",
		 "datetime(3)"},
		{"postgresql", VALUE_UUID, "uuid",
		 "char(36) character set ascii"},
		{"postgresql", VALUE_ENUM, "public.mood('a','it''s')",
		 "enum('a','it''s')"},
		{"postgresql", VALUE_BIT, "bit(8)", "bit(8)"},
		{"postgresql", VALUE_BIT, "bit varying(8)", NULL},
		{"sqlite", VALUE_INT64, "INTEGER", "bigint"},
		{"sqlite", VALUE_TEXT, "VARCHAR(30)", "longtext"},
		{"mariadb", VALUE_TEXT,
		 "varchar(9) character set latin1 collate latin1_bin",
		 "varchar(9) character set latin1 collate latin1_bin"},
	};
	char text[256];
	struct err e;

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct connector_column c = {.name = "c",
						   .type = cases[i].type,
						   .native = cases[i].native,
						   .is_nullable = true};
		int error = connector_mariadb.alter.column_type(
			&c, native_kind_of(cases[i].kind), text, sizeof text,
			&e);
		if (!cases[i].wanted) {
			assert_int_equal(error, ERR_INVALID);
			continue;
		}
		if (error)
			fail_msg("%s: %s", cases[i].native, e.text);
		assert_string_equal(text, cases[i].wanted);
	}
}

/* -- alter ----------------------------------------------------------------- */
static int alter(const char *column, const char *native, const char *preset,
		 bool is_new, struct err *e)
{
	const struct connector_alter a = {.table = "t",
					  .column = column,
					  .native = native,
					  .preset = preset,
					  .is_new = is_new};

	return connector_mariadb.alter.column(&rig.target, &a, e);
}

/* MySQL shows fewer quotes, widths and NULLs. */
static const char *shown(const char *mariadb, const char *mysql)
{
	return my_server_is_mysql() ? mysql : mariadb;
}

static void expect_column(const char *name, const char *wanted)
{
	char sql[512];

	snprintf(sql, sizeof sql,
		 "select concat_ws(' ', column_type, character_set_name, "
		 "is_nullable, column_default, column_comment) from "
		 "information_schema.columns where table_schema = '%s' and "
		 "table_name = 't' and column_name = '%s'",
		 rig.database, name);
	assert_string_equal(rig_text(&rig, sql), wanted);
}

static void test_columns_are_added_once(void **state)
{
	struct err e;

	rig_open(&rig, "adds");
	rig_run(&rig, "create table t(id int primary key) character set "
		      "latin1; insert into t values (1)");
	for (int i = 0; i < 2; i++) {
		rig_must(alter("odd `name", "varchar(30)", "'it''s'", true, &e),
			 &e);
		rig_must(alter("n", "decimal(9,2)", "-1.50", true, &e), &e);
		rig_must(alter("ts", "timestamp(3)", NULL, true, &e), &e);
	}
	expect_column("odd `name", shown("varchar(30) utf8mb4 YES 'it''s' ",
					 "varchar(30) utf8mb4 YES it's "));
	expect_column("n", "decimal(9,2) YES -1.50 ");
	assert_string_equal(rig_text(&rig, "select n from t"), "-1.50");
	/* One that is there and holds less is not ours to change. */
	assert_int_equal(alter("n", "decimal(9,3)", NULL, true, &e),
			 ERR_SCHEMA);
	assert_int_equal(alter("x", "int; drop table t", NULL, true, &e),
			 ERR_INVALID);
	assert_int_equal(alter("x", "int", "1; drop table t", true, &e),
			 ERR_INVALID);
	rig_close(&rig);
}

/* MySQL and MariaDB give each other's types, with collations of their own. */
static void test_a_collation_that_is_not_known_is_left_out(void **state)
{
	struct err e = {0};

	rig_open(&rig, "collations");
	rig_run(&rig, "create table t(id int primary key)");
	rig_must(alter("a",
		       "varchar(20) character set utf8mb4 collate "
		       "utf8mb4_klingon_ci",
		       NULL, true, &e),
		 &e);
	rig_must(alter("b",
		       "varchar(20) character set latin1 collate "
		       "latin1_qapla_bin",
		       NULL, true, &e),
		 &e);
	rig_must(alter("c",
		       "varchar(20) character set utf8mb4 collate "
		       "utf8mb4_unicode_ci",
		       NULL, true, &e),
		 &e);
	assert_string_equal(
		rig_text(&rig, "select group_concat(collation_name order by "
			       "column_name) from information_schema.columns "
			       "where table_schema = 'collations' and "
			       "column_name in ('b', 'c')"),
		"latin1_bin,utf8mb4_unicode_ci");
	rig_close(&rig);
}

static void test_columns_grow_and_keep_the_rest(void **state)
{
	struct err e;

	rig_open(&rig, "grows");
	rig_run(&rig, "create table t(id int primary key, a varchar(10) "
		      "character set latin1 not null default 'x,y' comment "
		      "'it''s (a)' check (a <> 'no'), b enum('p','q') default "
		      "'q', c int unsigned, d int generated always as (c + 1), "
		      "s varchar(5) character set latin1)");
	for (int i = 0; i < 2; i++) {
		rig_must(alter("a", "varchar(60)", NULL, false, &e), &e);
		rig_must(alter("b", "enum('p','q','r')", NULL, false, &e), &e);
		rig_must(alter("c", "bigint unsigned", NULL, false, &e), &e);
		rig_must(alter("s",
			       "varchar(5) character set utf8mb4 collate "
			       "utf8mb4_bin",
			       NULL, false, &e),
			 &e);
	}
	expect_column("a", shown("varchar(60) latin1 NO 'x,y' it's (a)",
				 "varchar(60) latin1 NO x,y it's (a)"));
	expect_column("b", shown("enum('p','q','r') utf8mb4 YES 'q' ",
				 "enum('p','q','r') utf8mb4 YES q "));
	expect_column("c", shown("bigint(20) unsigned YES NULL ",
				 "bigint unsigned YES "));
	expect_column("s", shown("varchar(5) utf8mb4 YES NULL ",
				 "varchar(5) utf8mb4 YES "));
	assert_int_equal(my_server_run(rig.server, rig.database,
				       "insert into t(id, a) values (2, 'no')",
				       &e),
			 ERR_DATA); /* the check is there */
	/* Narrower is wide enough; others are not for us. */
	rig_must(alter("a", "varchar(20)", NULL, false, &e), &e);
	expect_column("a", shown("varchar(60) latin1 NO 'x,y' it's (a)",
				 "varchar(60) latin1 NO x,y it's (a)"));
	assert_int_equal(alter("d", "bigint", NULL, false, &e), ERR_SCHEMA);
	assert_int_equal(alter("zz", "bigint", NULL, false, &e), ERR_SCHEMA);
	rig_close(&rig);
}

static void test_a_locked_table_is_not_waited_for(void **state)
{
	struct err e;

	rig_open(&rig, "locked");
	rig_run(&rig, "create table t(id int primary key)");
	rig_run(&rig, "create event hold on schedule at now() do begin "
		      "start transaction; insert into t values (1); "
		      "do sleep(20); commit; end; "
		      "set global event_scheduler = on");
	while (strcmp(rig_text(&rig, "select count(*) from "
				     "information_schema.processlist where "
				     "info like '%sleep(20)%' and state = "
				     "'User sleep'"),
		      "0") == 0)
		;
	assert_int_equal(alter("n", "int", NULL, true, &e), ERR_BUSY);
	rig_run(&rig, "set global event_scheduler = off");
	rig_close(&rig);
}

/* -- capture --------------------------------------------------------------- */
static void begin(const char *database)
{
	rig_open(&rig, database);
	rig_run(&rig, "create table t(id int primary key, a varchar(5), "
		      "n int)");
	rig_plan(&rig, 7, "t", false)->stops_at_news = true;
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (0, null, null)");
	rig_expect(&rig, "local put 7 0,null,null\n");
}

/* It was wide for a while; the other sides are asked for what it is. */
static void test_capture_passes_a_column_that_was_wider(void **state)
{
	begin("narrower");
	rig_stop(&rig);
	rig_run(&rig, "alter table t modify a text; insert into t values (1, "
		      "'a', 1); alter table t modify a varchar(5); insert into "
		      "t values (2, 'b', 2)");
	rig_start(&rig, 11);
	rig_expect(&rig, "local put 7 1,\"a\",1\n"
			 "local put 7 2,\"b\",2\n");
	rig_close(&rig);
}

static void test_a_column_that_was_made_anew_is_told(void **state)
{
	begin("anew");
	rig_run(&rig, "insert into t values (1, 'a', 1); alter table t "
		      "drop column n, add column n int");
	rig_expect_stop(&rig, "local put 7 1,\"a\",1\n",
			"table t: column n was dropped");
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_types_hold_what_other_columns_have),
		cmocka_unit_test(test_columns_are_added_once),
		cmocka_unit_test(
			test_a_collation_that_is_not_known_is_left_out),
		cmocka_unit_test(test_columns_grow_and_keep_the_rest),
		cmocka_unit_test(test_a_locked_table_is_not_waited_for),
		cmocka_unit_test(test_capture_passes_a_column_that_was_wider),
		cmocka_unit_test(test_a_column_that_was_made_anew_is_told),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
