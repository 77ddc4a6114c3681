/* What the stream says of the rows that were changed reaches the log, for
 * two-way tables: all of it with REPLICA IDENTITY FULL. */
#include "tests/it/connector/postgres_rig.h"

#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct rig rig;

static struct connector_table *begin(const char *database, const char *sql)
{
	rig_open(&rig, database);
	rig_run(&rig, sql);
	struct connector_table *t = rig_plan(&rig, 7, "t", false);
	t->is_two_way = true;
	rig_start(&rig, 10);
	return t;
}

static void test_before_tells_what_was_changed(void **state)
{
	begin("changed", "create table t(id int primary key, a text, n int);"
			 "alter table t replica identity full");
	rig_run(&rig, "insert into t values (1, 'x', 5), (2, null, 6)");
	rig_run(&rig, "update t set n = n + 1 where id = 1");
	rig_run(&rig, "update t set a = 'y', n = null where id = 2");
	rig_run(&rig, "update t set a = a where id = 2");
	rig_run(&rig, "update t set id = 3, n = 1 where id = 2");
	rig_run(&rig, "delete from t where id = 1");

	rig_expect(&rig, "local put 7 1,\"x\",5 new put 7 2,null,6 new\n"
			 "local put 7 1,\"x\",6 was 2:5\n"
			 "local put 7 2,\"y\",null was 1:null 2:6\n"
			 "local put 7 2,\"y\",null was\n"
			 "local delete 7 2 moved put 7 3,\"y\",1 new moved\n"
			 "local delete 7 1\n");
	rig_close(&rig);
}

/* A value that is kept outside of the row is in the old row alone. */
static void test_before_knows_large_values_that_stayed(void **state)
{
	begin("large", "create table t(id int primary key, n int, big text); "
		       "alter table t alter big set storage external; alter "
		       "table t replica identity full");
	rig_run(&rig, "insert into t values (1, 1, repeat('q', 9000))"
		      "; update t set n = 2; update t set big = 'q'");
	rig_wait(&rig, 1);
	assert_non_null(strstr(rig.lines, " was 1:1 put"));
	assert_non_null(strstr(rig.lines, " put 7 1,2,\"q\" was 2:\"qqqq"));
	rig_close(&rig);
}

static void test_before_is_untold_without_the_identity(void **state)
{
	begin("identity", "create table t(id int primary key, n int)");
	rig_run(&rig, "insert into t values (1, 1)");
	rig_run(&rig, "update t set n = 2");
	rig_run(&rig, "update t set id = 2");
	rig_expect(&rig, "local put 7 1,1 new\n"
			 "local put 7 1,2\n"
			 "local delete 7 1 moved "
			 "put 7 2,2 new moved\n");
	rig_close(&rig);
}

static int tear_down(void **state)
{
	postgres_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_before_tells_what_was_changed),
		cmocka_unit_test(test_before_knows_large_values_that_stayed),
		cmocka_unit_test(test_before_is_untold_without_the_identity),
	};

	return cmocka_run_group_tests(tests, NULL, tear_down);
}
