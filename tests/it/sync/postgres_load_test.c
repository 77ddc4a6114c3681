/* The load of the PostgreSQL connector, beyond the suite: transactions that
 * readers do not see yet. */
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/postgres_rig.h"

#include <string.h>

#include <libpq-fe.h>

static struct rig rig;

/* A transaction that wrote before the table was published, and ends after: its
 * row is neither in the stream nor, too early, in the chunk. */
static void test_load_waits_for_open_transactions(void **state)
{
	rig_open(&rig, "gate");
	rig_run(&rig, "create table t(id int primary key); create "
		      "table u(id int primary key)");
	rig_plan(&rig, 1, "u", false);
	rig_start(&rig, 10);
	assert_true(rig_poll(&rig, 1000, 100, NULL) >= 0);
	PGconn *c = rig_kind.dial(&rig);
	PQclear(PQexec(c, "begin"));
	PQclear(PQexec(c, "insert into t values (1)"));

	rig_plan(&rig, 2, "t", true);
	rig_start(&rig, 11);
	for (int i = 0; i < 10; i++)
		assert_int_equal(rig_poll(&rig, 1000, 20, NULL), 0);
	PQclear(PQexec(c, "commit"));
	PQfinish(c);
	rig_expect(&rig, "load read 2 1\n");
	rig_close(&rig);
}

/* Told to stop blocking when a change was read already: the caller has nothing
 * of it, so it comes again. */
static void test_load_interrupted_loses_no_change(void **state)
{
	const char *is_sent = "select bool_and(sent_lsn >= "
			      "pg_current_wal_flush_lsn()) from "
			      "pg_stat_replication, "
			      "pg_sleep(0.06)"; /* a chunk is due again, too */
	char text[PG_SERVER_TEXT_MAX] = "";
	struct err e;

	rig_open(&rig, "halt");
	rig_run(&rig, "create table t(id int primary key); create "
		      "table u(id int primary key)");
	rig_plan(&rig, 1, "u", false);
	rig_start(&rig, 10);
	assert_true(rig_poll(&rig, 1000, 100, NULL) >= 0);
	PGconn *c = rig_kind.dial(&rig); /* so that the load has to wait */
	PQclear(PQexec(c, "begin"));
	PQclear(PQexec(c, "insert into t values (1)"));
	rig_plan(&rig, 2, "t", true);
	rig_start(&rig, 11);
	assert_int_equal(rig_poll(&rig, 1000, 20, NULL), 0);
	rig_run(&rig, "insert into u values (5)");
	for (int i = 0; i < 100 && text[0] != 't'; i++)
		assert_int_equal(pg_server_text(rig.server, rig.database,
						is_sent, text, &e),
				 0);
	assert_string_equal(text, "t");

	connector_postgres.capture.interrupt(rig.capture);
	assert_int_equal(rig_poll(&rig, 1000, 20, &e), ERR_CLOSED);
	if (rig_poll(&rig, 1000, 200, &e) < 0)
		rig_start(&rig, 12);
	rig_expect(&rig, "local put 1 5\n");
	PQfinish(c);
	rig_close(&rig);
}

static void test_load_leaves_out_what_the_stream_knows_better(void **state)
{
	rig_open(&rig, "unseen");
	rig_run(&rig, "create table t(id int primary key, a text); "
		      "insert into t values "
		      "(1, 'old'), (2, 'old')");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	PGconn *c = postgres_rig_commit_unseen(
		&rig, "update t set a = 'new' where id = 1");
	assert_string_equal(rig_text(&rig, "select a from t where id = 1"),
			    "old");

	rig_expect(&rig, "local put 7 1,\"new\"\n"
			 "load read 7 2,\"old\"\n");
	assert_int_equal(rig_figures(&rig).n_tables_loading, 0);

	postgres_rig_let_go(&rig, c);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_load_waits_for_open_transactions),
		cmocka_unit_test(test_load_interrupted_loses_no_change),
		cmocka_unit_test(
			test_load_leaves_out_what_the_stream_knows_better),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
