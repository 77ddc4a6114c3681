/* Names as a person or a session writes them, and as the server has them: in
 * another case, in another charset. */
#include "tests/it/connector/mysql_rig.h"

#include <stdlib.h>

static struct rig rig;

/* As on Windows and on Azure: the server writes all names small. */
static void test_own_writes_are_known_whatever_the_case(void **state)
{
	rig_open(&rig, "Shop");
	rig_run(&rig, "create table Items(id int primary key); create "
		      "table _synod_checkpoint(cluster char(32) "
		      "character set ascii, task bigint unsigned, epoch "
		      "bigint unsigned, applied_index bigint unsigned, "
		      "session bigint unsigned, primary key (cluster, "
		      "task))");
	rig_plan(&rig, 7, "Items", false);
	rig_start(&rig, 10);
	rig_run(&rig, "begin; insert into _synod_checkpoint values ("
		      "'0123456789abcdef0123456789abcdef', 129, 1, 5, 0); "
		      "insert into Items values (1); commit; insert into ITEMS "
		      "values (2)");
	rig_expect(&rig, "echo 129 5\nlocal put 7 2\n");
	rig_close(&rig);
}

static void test_grants_are_known_whatever_the_case(void **state)
{
	rig_open(&rig, "Depot");
	rig_run(&rig, "create table Items(id int primary key)");
	rig_plan(&rig, 7, "Items", false);
	rig_preflight(&rig);
	assert_int_equal(rig.findings.n, 0);
	rig_close(&rig);
}

static void test_ddl_is_known_in_any_charset_and_case(void **state)
{
	static const char *const list[] = {
		"truncate table `\u00f6l`",
		"truncate table \u00d6L",
		"set names latin1; truncate table `\xf6l`",
		"set names cp850; truncate table `\x94l`",
		"set names latin1; truncate table \xd6L",
	};

	rig_open(&rig, "charset");
	rig_run(&rig, "create table `\u00f6l`(id int primary key)");
	rig_plan(&rig, 7, "\u00f6l", false);
	rig_start(&rig, 10);
	for (size_t i = 0; i < sizeof list / sizeof *list; i++) {
		rig_run(&rig, list[i]);
		rig_expect(&rig, "local truncate 7 \n");
	}
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_own_writes_are_known_whatever_the_case),
		cmocka_unit_test(test_grants_are_known_whatever_the_case),
		cmocka_unit_test(test_ddl_is_known_in_any_charset_and_case),
	};

	mysql_rig_server("lower-case-table-names=1\n");
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
