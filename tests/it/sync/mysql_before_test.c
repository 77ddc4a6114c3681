/* What the binlog says of the rows that were changed reaches the log, for
 * two-way tables. */
#include "tests/it/connector/mysql_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static struct rig rig;

static void begin(const char *database, const char *sql)
{
	rig_open(&rig, database);
	rig_run(&rig, sql);
	rig_plan(&rig, 7, "t", false)->is_two_way = true;
	rig_start(&rig, 10);
}

static void test_before_tells_what_was_changed(void **state)
{
	begin("changed", "create table t(id int primary key, a text, n int)");
	rig_run(&rig, "insert into t values (1, 'x', 5), (2, null, 6)");
	rig_run(&rig, "update t set n = n + 1");
	rig_run(&rig, "update t set a = 'y', n = null where id = 2");
	rig_run(&rig, "replace into t values (1, 'z', 6)");
	rig_run(&rig, "delete from t where id = 1");

	rig_expect(&rig, "local put 7 1,\"x\",5 new put 7 2,null,6 new\n"
			 "local put 7 1,\"x\",6 was 2:5 "
			 "put 7 2,null,7 was 2:6\n"
			 "local put 7 2,\"y\",null was 1:null 2:7\n"
			 "local put 7 1,\"z\",6 was 1:\"x\"\n"
			 "local delete 7 1\n");
	rig_close(&rig);
}

static void test_before_tells_of_a_new_key(void **state)
{
	begin("moves", "create table t(id int primary key, a int)");
	rig_run(&rig, "insert into t values (1, 1)");
	rig_run(&rig, "update t set id = 2, a = 3");
	rig_expect(&rig, "local put 7 1,1 new\n"
			 "local delete 7 1 moved put 7 2,3 new moved\n");
	rig_close(&rig);
}

/* A session may keep the old values to itself; what it changes all the same is
 * told whole when it writes every column. */
static void test_before_is_untold_where_the_session_hides_it(void **state)
{
	begin("minimal", "create table t(id int primary key, a int)");
	rig_run(&rig, "insert into t values (1, 1)");
	rig_run(&rig, "set binlog_row_image = 'MINIMAL'; "
		      "update t set a = 2 where id = 1");
	rig_expect(&rig, "local put 7 1,1 new\nlocal put 7 1,2\n");
	rig_close(&rig);
}

static int end_server(void **state)
{
	mysql_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_before_tells_what_was_changed),
		cmocka_unit_test(test_before_tells_of_a_new_key),
		cmocka_unit_test(
			test_before_is_untold_where_the_session_hides_it),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, end_server);
}
