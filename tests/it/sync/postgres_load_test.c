/* The load of the PostgreSQL connector, beyond the suite: transactions that
 * readers do not see yet. */
#include "tests/it/connector/postgres_rig.h"

#include <string.h>

#include <libpq-fe.h>

#include "base/clock.h"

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

/* A commit waits for a standby that never answers: the stream tells of it, and
 * readers do not see it. */
static PGconn *commit_unseen(const char *sql)
{
	struct clock clock = clock_system();

	PGconn *c = rig_kind.dial(&rig);
	PQclear(PQexec(c, "set statement_timeout = 200"));
	/* The servers' processes learn of the standby one by one. */
	for (int64_t start_us = 0, i = 0;
	     clock_mono_us(&clock) - start_us < 200000; i++) {
		assert_true(i < 10000);
		start_us = clock_mono_us(&clock);
		PQclear(PQexec(c, "insert into d values (1)"));
		if (clock_mono_us(&clock) - start_us >= 200000)
			break;
	}
	PQclear(PQexec(c, "set statement_timeout = 0"));
	assert_int_equal(PQsendQuery(c, sql), 1);
	int64_t end_us = clock_mono_us(&clock) + 5000000;
	while (strcmp(rig_text(&rig, "select count(*) from pg_stat_activity "
				     "where wait_event = 'SyncRep'"),
		      "1") != 0)
		assert_true(clock_mono_us(&clock) < end_us);
	return c;
}

static void test_load_leaves_out_what_the_stream_knows_better(void **state)
{
	rig_open(&rig, "unseen");
	rig_run(&rig, "create table t(id int primary key, a text); "
		      "create table d(n int); insert into t values "
		      "(1, 'old'), (2, 'old')");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	postgres_rig_super(&rig, "alter system set synchronous_standby_names "
				 "= 'nobody'");
	postgres_rig_super(&rig, "select pg_reload_conf()");
	PGconn *c = commit_unseen("update t set a = 'new' where id = 1");
	assert_string_equal(rig_text(&rig, "select a from t where id = 1"),
			    "old");

	rig_expect(&rig, "local put 7 1,\"new\"\n"
			 "load read 7 2,\"old\"\n");
	assert_int_equal(rig_figures(&rig).n_tables_loading, 0);

	postgres_rig_super(&rig, "alter system reset "
				 "synchronous_standby_names");
	postgres_rig_super(&rig, "select pg_reload_conf()");
	PQclear(PQgetResult(c)); /* let go */
	PQfinish(c);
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
