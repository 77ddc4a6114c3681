/* A table joins a capture while a transaction that has written it is open. */
#include <string.h>

#include <libpq-fe.h>

#include "tests/it/connector/postgres_rig.h"

static void run(PGconn *c, const char *sql)
{
	PGresult *r = PQexec(c, sql);

	assert_int_equal(PQresultStatus(r), PGRES_COMMAND_OK);
	PQclear(r);
}

static void test_changes_behind_an_open_transaction_are_told(void **state)
{
	static struct rig rig;
	struct err e = {0};

	rig_open_with(&rig, "adding",
		      "create table t(id int primary key); create "
		      "table late(id int primary key)");
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 1 1\n");
	PGconn *open = PQconnectdb(pg_server_conninfo(rig.server, "adding"));
	run(open, "begin; insert into late values (1)");

	rig_plan(&rig, 2, "late", false);
	int error = rig_try_start(&rig, 11, &e);
	run(open, "insert into late values (2); commit");
	PQfinish(open);
	/* A server that would miss them has us wait. */
	if (error) {
		assert_int_equal(error, ERR_BUSY);
		rig_start(&rig, 11);
	}
	rig_run(&rig, "insert into late values (3); insert into t "
		      "values (2)");

	while (!rig.lines || !strstr(rig.lines, "put 1 2"))
		rig_wait(&rig, rig.n_lines + 1);
	assert_non_null(strstr(rig.lines, "put 2 3"));
	rig_close(&rig);
	postgres_rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_changes_behind_an_open_transaction_are_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
