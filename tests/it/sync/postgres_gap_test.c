/* The history that a capture lost: which of them are seen, and where it goes
 * on. */
#include "tests/it/connector/postgres_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/unit/applicable.h"

static struct rig gap_rig;

static uint64_t epoch = 10;

/* The capture, by its next owner. */
static void gap_start(void)
{
	rig_start(&gap_rig, ++epoch);
}

/* Two tables, t(id, a) and u(id), that are followed; the row (1, 'x') of t is
 * in the position. */
static void gap_open(const char *name)
{
	rig_open(&gap_rig, name);
	rig_run(&gap_rig, "create table t(id int primary key, a text); "
			  "create table u(id int primary key)");
	rig_plan(&gap_rig, 1, "t", true);
	rig_plan(&gap_rig, 2, "u", true);
	gap_start();
	rig_await_loaded(&gap_rig);
	rig_run(&gap_rig, "insert into t values (1, 'x')");
	rig_expect(&gap_rig, "local put 1 1,\"x\"\n");
}

/* So many tables heal. */
static void gap_expect_healing(size_t n, bool is_rewound)
{
	struct capture_healing list[4];

	assert_int_equal(
		connector_postgres.capture.healing(gap_rig.capture, list, 4),
		n);
	for (size_t i = 0; i < n; i++)
		assert_int_equal(list[i].is_rewound, is_rewound);
}

/* Start is refused, or soon the poll; the text says what was lost. */
static void gap_expect(const char *text)
{
	rig_expect_gap(&gap_rig, ++epoch, text);
}

/* As the task does: a new handle says where to go on, and goes on there. */
static void gap_leave(bool is_rewound)
{
	bool is = !is_rewound;
	struct err e;

	rig_must(rig_try_open(&gap_rig, ++epoch, &e), &e);
	rig_must(rig_try_leave_gap(&gap_rig, &is, &e), &e);
	assert_int_equal(is, is_rewound);
	gap_start();
}

static void test_a_slot_made_anew_heals(void **state)
{
	gap_open("anew");
	rig_stop(&gap_rig);
	postgres_rig_drop_slot(&gap_rig);
	rig_run(&gap_rig, "update t set a = 'gap'");
	postgres_rig_create_slot(&gap_rig);
	gap_expect("re-created");
	gap_leave(false);
	gap_expect_healing(2, false);
	rig_probe(&gap_rig, 1, (const int64_t[]){1}, 1, false);
	rig_expect(&gap_rig, "heal read 1 1,\"gap\"\n");
	rig_close(&gap_rig);
}

static void test_a_slot_that_lost_its_wal_heals(void **state)
{
	char sql[256];

	gap_open("lost");
	rig_stop(&gap_rig);
	postgres_rig_super(&gap_rig,
			   "alter system set max_slot_wal_keep_size = '1MB'");
	postgres_rig_super(&gap_rig, "select pg_reload_conf()");
	snprintf(sql, sizeof sql,
		 "select wal_status = 'lost' from pg_replication_slots where "
		 "slot_name = 'synod_01234567_lost'");
	for (int i = 0; i < 10; i++) {
		rig_run(&gap_rig, "update t set a = a || 'y'");
		postgres_rig_super(&gap_rig, "select pg_switch_wal()");
		postgres_rig_super(&gap_rig, "checkpoint");
		if (strcmp(rig_text(&gap_rig, sql), "t") == 0)
			break;
	}
	gap_expect("max_slot_wal_keep_size");
	postgres_rig_super(&gap_rig,
			   "alter system reset max_slot_wal_keep_size");
	postgres_rig_super(&gap_rig, "select pg_reload_conf()");
	gap_leave(false);
	gap_expect_healing(2, false);
	rig_run(&gap_rig, "insert into t values (3, 'on')");
	rig_expect(&gap_rig, "local put 1 3,\"on\"\n");
	rig_close(&gap_rig);
}

static void test_a_slot_that_was_idle_names_the_setting(void **state)
{
	gap_open("idle");
	if (strcmp(rig_text(&gap_rig, "show server_version_num"), "180000") <
	    0) {
		rig_close(&gap_rig);
		not_applicable("the server is too old");
	}
	rig_stop(&gap_rig);
	postgres_rig_super(
		&gap_rig, "alter system set idle_replication_slot_timeout = 1");
	postgres_rig_super(&gap_rig, "select pg_reload_conf()");
	postgres_rig_super(
		&gap_rig,
		"do $$ begin for i in 1..600 loop exit when exists (select "
		"from "
		"pg_replication_slots where slot_name like '%_idle' and "
		"inactive_since < clock_timestamp() - interval '1 s'); perform "
		"pg_sleep(0.1); end loop; end $$");
	postgres_rig_super(&gap_rig, "checkpoint");
	postgres_rig_super(&gap_rig,
			   "alter system reset idle_replication_slot_timeout");
	postgres_rig_super(&gap_rig, "select pg_reload_conf()");
	gap_expect("idle_replication_slot_timeout");
	rig_close(&gap_rig);
}

/* While it is read: whoever drops it ends us first. */
static void test_a_slot_dropped_between_polls_is_a_gap(void **state)
{
	gap_open("polls");
	postgres_rig_super(&gap_rig,
			   "select pg_terminate_backend(active_pid) from "
			   "pg_replication_slots where slot_name = "
			   "'synod_01234567_polls'");
	postgres_rig_drop_slot(&gap_rig);
	rig_await_error(&gap_rig, ERR_NETWORK, "");
	gap_expect("no longer exists");
	rig_close(&gap_rig);
}

static void test_a_table_left_out_of_the_publication_heals(void **state)
{
	gap_open("taken");
	rig_stop(&gap_rig);
	rig_run(&gap_rig,
		"alter publication synod_01234567_taken drop table t");
	rig_run(&gap_rig, "insert into t values (2, 'gap')");
	rig_run(&gap_rig, "insert into u values (1)");
	gap_expect("public.t was removed from publication");
	/* And put back, as if nothing had been. */
	rig_run(&gap_rig, "alter publication synod_01234567_taken add table t");
	rig_run(&gap_rig, "insert into t values (3, 'on')");
	gap_expect("public.t was removed from publication");
	gap_leave(false);
	/* Of the other nothing was missed, and it is told as ever. */
	gap_expect_healing(1, false);
	rig_expect(&gap_rig, "local put 2 1\nlocal put 1 3,\"on\"\n");
	rig_probe(&gap_rig, 1, (const int64_t[]){2}, 1, false);
	rig_expect(&gap_rig, "heal read 1 2,\"gap\"\n");
	rig_close(&gap_rig);
}

/* What went out with the load may be gone since: it begins anew, and the table
 * heals behind it. */
static void test_a_load_that_missed_changes_begins_anew(void **state)
{
	struct err e;

	rig_open(&gap_rig, "begun");
	rig_run(&gap_rig, "create table t(id int primary key, a text); "
			  "create table u(id int primary key); "
			  "insert into t select i, 'x' from "
			  "generate_series(1, 3000) i");
	rig_plan(&gap_rig, 1, "t", true);
	rig_plan(&gap_rig, 2, "u", true);
	gap_start();
	while (gap_rig.n_lines == 0)
		assert_true(rig_poll(&gap_rig, 1 << 10, 20, &e) >= 0);
	assert_non_null(strstr(gap_rig.lines, "read 1 2,\"x\""));
	assert_null(strstr(gap_rig.lines, "read 1 3000,"));
	rig_clear(&gap_rig);
	rig_stop(&gap_rig);
	rig_run(&gap_rig,
		"alter publication synod_01234567_begun drop table t");
	rig_run(&gap_rig, "delete from t where id = 1; update t set a = "
			  "'gap' where id = 2");
	gap_expect("public.t was removed from publication");
	gap_leave(false);
	gap_expect_healing(1, false);
	rig_await_loaded(&gap_rig);
	assert_non_null(strstr(gap_rig.lines, "read 1 2,\"gap\""));
	assert_non_null(strstr(gap_rig.lines, "read 1 3000,"));
	gap_expect_healing(1, false);
	rig_clear(&gap_rig);
	rig_probe(&gap_rig, 1, (const int64_t[]){1}, 1, false);
	rig_expect(&gap_rig, "heal absent 1 1\n");
	rig_close(&gap_rig);
}

/* The others may have rows of it that were told before the load, or that are
 * theirs. */
static void test_a_table_paused_before_its_load_heals_behind_it(void **state)
{
	const uint32_t paused[] = {1};
	struct err e;

	rig_open(&gap_rig, "early");
	rig_run(&gap_rig, "create table t(id int primary key, a text); "
			  "create table u(id int primary key)");
	rig_plan(&gap_rig, 2, "u", true);
	rig_plan(&gap_rig, 1, "t", true);
	gap_start();
	while (gap_rig.position.len == 0)
		assert_true(rig_poll(&gap_rig, 1 << 10, 0, &e) >= 0);
	assert_false(connector_postgres.capture.has_loaded(
		(struct bytes){gap_rig.position.data, gap_rig.position.len},
		1));
	gap_rig.n_tables = 1;
	gap_rig.paused = paused;
	gap_rig.n_paused = 1;
	rig_start(&gap_rig, 2);
	rig_run(&gap_rig, "insert into u values (7)");
	rig_wait(&gap_rig, 1);
	gap_rig.n_tables = 2;
	gap_rig.n_paused = 0;
	rig_start(&gap_rig, 3);
	rig_await_loaded(&gap_rig);
	gap_expect_healing(1, false);
	rig_close(&gap_rig);
}

/* Who took it out of the publication ended before the position was kept: it was
 * not dropped for that, and its rows count. */
static void test_a_table_paused_twice_is_no_other_table(void **state)
{
	const uint32_t paused[] = {1};

	rig_open(&gap_rig, "twice");
	rig_run(&gap_rig, "create table t(id int primary key, a text); "
			  "create table u(id int primary key); "
			  "insert into t values (1, 'x')");
	rig_plan(&gap_rig, 2, "u", true);
	rig_plan(&gap_rig, 1, "t", true);
	gap_start();
	rig_await_loaded(&gap_rig);
	rig_clear(&gap_rig);
	gap_rig.n_tables = 1;
	gap_rig.paused = paused;
	gap_rig.n_paused = 1;
	rig_start(&gap_rig, 2);
	rig_stop(&gap_rig);
	rig_start(&gap_rig, 3);
	rig_run(&gap_rig, "insert into u values (7)");
	rig_wait(&gap_rig, 1);
	gap_rig.n_tables = 2;
	gap_rig.n_paused = 0;
	rig_start(&gap_rig, 4);
	gap_expect_healing(1, false);
	rig_close(&gap_rig);
}

/* While it is read, too: what is missing comes from nowhere else. */
static void test_a_table_taken_out_between_polls_is_a_gap(void **state)
{
	gap_open("slipped");
	rig_run(&gap_rig, "alter publication synod_01234567_slipped drop "
			  "table t");
	rig_run(&gap_rig, "insert into t values (2, 'gap')");
	rig_run(&gap_rig, "alter publication synod_01234567_slipped add "
			  "table t");
	rig_await_error(&gap_rig, ERR_GAP, "table public.t was removed from");
	gap_leave(false);
	gap_expect_healing(1, false);
	rig_close(&gap_rig);
}

/* Filled beside the old one, which stays: the publication still has that. */
static void test_a_table_that_took_the_name_is_a_gap(void **state)
{
	gap_open("swapped");
	rig_run(&gap_rig,
		"create table n(like t including all); "
		"insert into n values (2, 'new'); "
		"alter table t rename to o; alter table n rename to t");
	rig_run(&gap_rig, "insert into o values (9, 'old')");
	rig_await_error(&gap_rig, ERR_GAP, "replaced by another table");
	gap_leave(false);
	gap_expect_healing(1, false);
	rig_probe(&gap_rig, 1, (const int64_t[]){1, 2}, 2, false);
	rig_expect(&gap_rig, "heal absent 1 1 read 1 2,\"new\"\n");
	rig_run(&gap_rig, "insert into o values (10, 'old')");
	rig_run(&gap_rig, "insert into t values (3, 'on')");
	rig_expect(&gap_rig, "local put 1 3,\"on\"\n");
	rig_close(&gap_rig);
}

static void test_a_publication_made_anew_heals(void **state)
{
	gap_open("pub");
	rig_stop(&gap_rig);
	rig_run(&gap_rig, "drop publication synod_01234567_pub");
	rig_run(&gap_rig, "insert into t values (2, 'gap')");
	gap_expect("was dropped");
	rig_run(&gap_rig, "create publication synod_01234567_pub for table t, "
			  "u, synod.checkpoint with "
			  "(publish_via_partition_root = true)");
	gap_expect("was dropped and re-created");
	gap_leave(false);
	gap_expect_healing(2, false);
	rig_run(&gap_rig, "insert into t values (3, 'on')");
	rig_expect(&gap_rig, "local put 1 3,\"on\"\n");
	rig_close(&gap_rig);
}

static void test_a_publication_that_tells_less_is_a_gap(void **state)
{
	gap_open("less");
	rig_run(&gap_rig, "alter publication synod_01234567_less set "
			  "(publish = 'insert')");
	rig_run(&gap_rig, "update t set a = 'gap'");
	rig_await_error(&gap_rig, ERR_GAP, "altered to omit some operations");
	gap_leave(false);
	gap_expect_healing(2, false);
	rig_probe(&gap_rig, 1, (const int64_t[]){1}, 1, false);
	rig_expect(&gap_rig, "heal read 1 1,\"gap\"\n");
	rig_run(&gap_rig, "update t set a = 'on'");
	rig_expect(&gap_rig, "local put 1 1,\"on\"\n");
	rig_close(&gap_rig);
}

static void test_an_older_state_of_the_server_is_a_restore(void **state)
{
	struct err e;

	gap_open("older");
	rig_stop(&gap_rig);
	rig_must(pg_server_backup(gap_rig.server, &e), &e);
	gap_start();
	rig_run(&gap_rig, "insert into t values (2, 'lost')");
	rig_expect(&gap_rig, "local put 1 2,\"lost\"\n");
	rig_stop(&gap_rig);
	rig_must(pg_server_restore(gap_rig.server, &e), &e);
	/* Its WAL is longer than what we know of it: only what happened says
	 * that it is another one. */
	postgres_rig_super(&gap_rig, "select pg_switch_wal()");
	rig_run(&gap_rig, "insert into t values (4, 'new')");
	gap_expect("differs from the one captured");
	gap_leave(true);
	gap_expect_healing(2, true);
	rig_probe(&gap_rig, 1, (const int64_t[]){1, 2}, 2, false);
	rig_expect(&gap_rig, "restore read 1 1,\"x\" absent 1 2\n");
	rig_heal(&gap_rig, 1);
	gap_expect_healing(1, true);
	/* And once more, without any WAL behind it. */
	rig_run(&gap_rig, "insert into t select i, 'more' from "
			  "generate_series(100, 40000) i");
	rig_wait(&gap_rig, 1);
	rig_stop(&gap_rig);
	rig_must(pg_server_restore(gap_rig.server, &e), &e);
	gap_expect("restored to an earlier state");
	gap_leave(true);
	gap_expect_healing(2, true);
	rig_close(&gap_rig);
}

/* It has all that it told us: nothing of it is taken back. */
static void test_a_promoted_server_goes_on(void **state)
{
	struct err e;

	gap_open("prom");
	rig_stop(&gap_rig);
	rig_must(pg_server_promote(gap_rig.server, &e), &e);
	rig_run(&gap_rig, "insert into t values (3, 'on')");
	gap_start();
	rig_expect(&gap_rig, "local put 1 3,\"on\"\n");
	rig_stop(&gap_rig);
	rig_must(pg_server_promote(gap_rig.server, &e), &e);
	postgres_rig_super(&gap_rig,
			   "select pg_drop_replication_slot(slot_name) from "
			   "pg_replication_slots");
	gap_expect("was promoted and has all captured changes");
	gap_leave(false);
	gap_expect_healing(2, false);
	rig_close(&gap_rig);
}

/* What the old one had told, and the standby had not got by then. */
static void test_a_promoted_server_without_the_last_changes(void **state)
{
	struct err e;

	gap_open("tail");
	rig_stop(&gap_rig);
	rig_must(pg_server_backup(gap_rig.server, &e), &e);
	gap_start();
	rig_run(&gap_rig, "insert into t values (2, 'lost')");
	rig_expect(&gap_rig, "local put 1 2,\"lost\"\n");
	rig_stop(&gap_rig);
	rig_must(pg_server_restore(gap_rig.server, &e), &e);
	rig_must(pg_server_promote(gap_rig.server, &e), &e);
	rig_run(&gap_rig, "insert into t select i, 'more' from "
			  "generate_series(100, 400) i");
	gap_expect("lacks changes that were already captured");
	gap_leave(true);
	gap_expect_healing(2, true);
	rig_close(&gap_rig);
}

/* A crash of the server forgets what it was told of us: what comes again is
 * known, and nothing of it is given twice. */
static void test_a_crash_of_the_server_is_no_gap(void **state)
{
	struct err e;

	gap_open("crash");
	rig_run(&gap_rig, "insert into t values (2, 'a'); ");
	rig_run(&gap_rig, "insert into t values (3, 'b')");
	rig_expect(&gap_rig, "local put 1 2,\"a\"\nlocal put 1 3,\"b\"\n");
	rig_stop(&gap_rig);
	rig_must(pg_server_crash(gap_rig.server, &e), &e);
	rig_must(pg_server_start(gap_rig.server, &e), &e);
	gap_start();
	rig_run(&gap_rig, "insert into t values (4, 'c')");
	rig_expect(&gap_rig, "local put 1 4,\"c\"\n");
	rig_close(&gap_rig);
}

static bool is_check_blocked(void)
{
	return strcmp(rig_text(
			      &gap_rig,
			      "select count(*) from pg_locks where not granted "
			      "and relation = 'pg_publication_rel'::regclass"),
		      "1") == 0;
}

/* A lock stands for the time that the check takes with thousands of tables. */
static void test_changes_flow_while_the_publication_is_checked(void **state)
{
	struct err e;
	char sql[96];

	gap_open("slow");
	snprintf(sql, sizeof sql, "alter role \"%s\" superuser", gap_rig.user);
	postgres_rig_super(&gap_rig, sql);
	void *locker = rig_kind.dial(&gap_rig);
	const int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;

	rig_run_in(&gap_rig, locker,
		   "begin; lock table pg_catalog.pg_publication_rel");
	while (!is_check_blocked()) {
		assert_true(rig_now_ms() < end_ms);
		assert_true(rig_poll(&gap_rig, RIG_BATCH, 20, &e) >= 0);
	}
	rig_run(&gap_rig, "insert into t values (2, 'y')");
	rig_expect(&gap_rig, "local put 1 2,\"y\"\n");
	assert_true(is_check_blocked());

	rig_run_in(
		&gap_rig, locker,
		"alter publication synod_01234567_slow drop table u; commit");
	rig_await_error(&gap_rig, ERR_GAP, "public.u was removed");
	rig_kind.hang_up(locker);
	rig_close(&gap_rig);
}

int main(void)
{
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_slot_made_anew_heals),
		cmocka_unit_test(test_a_slot_that_lost_its_wal_heals),
		cmocka_unit_test(test_a_slot_that_was_idle_names_the_setting),
		cmocka_unit_test(test_a_slot_dropped_between_polls_is_a_gap),
		cmocka_unit_test(
			test_a_table_left_out_of_the_publication_heals),
		cmocka_unit_test(test_a_load_that_missed_changes_begins_anew),
		cmocka_unit_test(
			test_a_table_paused_before_its_load_heals_behind_it),
		cmocka_unit_test(test_a_table_paused_twice_is_no_other_table),
		cmocka_unit_test(test_a_table_taken_out_between_polls_is_a_gap),
		cmocka_unit_test(
			test_changes_flow_while_the_publication_is_checked),
		cmocka_unit_test(test_a_table_that_took_the_name_is_a_gap),
		cmocka_unit_test(test_a_publication_made_anew_heals),
		cmocka_unit_test(test_a_publication_that_tells_less_is_a_gap),
		cmocka_unit_test(
			test_an_older_state_of_the_server_is_a_restore),
		cmocka_unit_test(test_a_crash_of_the_server_is_no_gap),
		/* The server is another one from here on. */
		cmocka_unit_test(test_a_promoted_server_goes_on),
		cmocka_unit_test(
			test_a_promoted_server_without_the_last_changes),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
