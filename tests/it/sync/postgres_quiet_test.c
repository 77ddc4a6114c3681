/* A server says nothing while it passes over changes that are not published,
 * for longer than any call of ours may take. */
#include "tests/it/connector/postgres_rig.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <libpq-fe.h>

#include "base/thread.h"

enum { SLOW_S = 55 }; /* longer than we bear with a silent server */

struct brake {
	PGconn *conn;
	char sql[160]; /* gives the sender's pid when it is at the commit */
};

/* A hundredth of its time: so few rows are as good as very many. */
static void *slow_down(void *ctx)
{
	const struct brake *b = ctx;
	const struct timespec moment = {.tv_nsec = 10000000};
	const struct timespec rest = {.tv_nsec = 990000000};
	pid_t sender = 0;

	for (int i = 0; !sender && i < RIG_WAIT_MS / 10; i++) {
		PGresult *r = PQexec(b->conn, b->sql);
		if (PQntuples(r) > 0)
			sender = (pid_t)strtol(PQgetvalue(r, 0, 0), NULL, 10);
		PQclear(r);
		nanosleep(&moment, NULL);
	}
	CHECK(sender > 0);
	for (int i = 0; i < SLOW_S; i++) {
		(void)kill(sender, SIGSTOP);
		nanosleep(&rest, NULL);
		(void)kill(sender, SIGCONT);
		nanosleep(&moment, NULL);
	}
	return NULL;
}

static void test_a_long_part_that_is_not_ours_is_waited_for(void **state)
{
	struct rig rig;
	struct thread thread = {0};
	static struct brake brake;

	/* At the commit little is left to do before the first row is sent. */
	postgres_rig_server("logical_decoding_work_mem = 1MB");
	rig_open_with(&rig, "quiet",
		      "create table t(id int primary key); create "
		      "table beside(n int) with (autovacuum_enabled = off)");
	rig_start(&rig, 1);
	rig_run(&rig, "insert into t values (0)");
	rig_expect(&rig, "local put 1 0\n");
	rig_stop(&rig);

	rig_run(&rig, "insert into t values (1); insert into beside "
		      "select generate_series(1, 4000000); insert "
		      "into t values (2)");
	(void)snprintf(
		brake.sql, sizeof brake.sql,
		"select pid from pg_stat_replication where sent_lsn > '%.32s'",
		rig_text(&rig, "select pg_current_wal_lsn() - 50000"));
	brake.conn = PQconnectdb(pg_server_conninfo(rig.server, rig.database));
	rig_start(&rig, 2);
	assert_int_equal(
		thread_start(&thread, "brake", slow_down, &brake, NULL), 0);

	rig_expect(&rig, "local put 1 1 put 1 2\n");
	thread_join(&thread);
	PQfinish(brake.conn);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_long_part_that_is_not_ours_is_waited_for),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
