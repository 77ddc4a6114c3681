/* The MariaDB connector reads, beyond the suite: old values, and what becomes
 * of what the binlog does not tell or has lost. */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "connectors/kinds.h"
#include "tests/unit/applicable.h"

static struct rig rig;

static int64_t next_stamp(void)
{
	struct value_buf position = {0};
	struct change_writer w;
	struct change_reader r;
	struct change_txn txn;

	change_writer_init(&w);
	for (int i = 0; w.buf.len == 0; i++) {
		assert_true(i < RIG_WAIT_MS / 100);
		assert_int_equal(connector_mariadb.capture.poll(
					 rig.capture, RIG_BATCH, 100, &w,
					 &position, NULL),
				 0);
	}
	change_reader_init(&r, (struct bytes){w.buf.data, w.buf.len});
	assert_int_equal(change_next_txn(&r, &txn), 1);
	change_writer_free(&w);
	value_buf_free(&position);
	return txn.stamp_us;
}

static void test_capture_believes_no_session_that_it_is_yesterday(void **state)
{
	const int64_t hour_us = (int64_t)3600 * 1000 * 1000;

	rig_open(&rig, "past");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	int64_t first_us = next_stamp();
	/* Two heartbeats: the first one may have come late. */
	assert_int_equal(rig_poll(&rig, RIG_BATCH, 1000, NULL), 0);

	rig_run(&rig, "set timestamp = unix_timestamp() - 36000; "
		      "insert into t values (2); set timestamp = default");

	assert_true(next_stamp() > first_us - hour_us);
	rig_close(&rig);
}

static void test_capture_loads_and_follows(void **state)
{
	rig_open(&rig, "loads");
	rig_run(&rig, "create table t(a enum('z','b'), b float, c int, "
		      "primary key (a, b)); insert into t values "
		      "('z', 0.1, 1), ('b', 0.3, 2), ('b', 0.1, 3)");
	rig_plan(&rig, 7, "t", true)->load_chunk = 1;
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	assert_int_equal(rig_figures(&rig).n_loaded, 3);
	rig_run(&rig, "insert into t values ('z', 5, 4)");
	rig_expect(&rig, "load read 7 \"b\",0.1,3\n"
			 "load read 7 \"b\",0.3,2\n"
			 "load read 7 \"z\",0.1,1\n"
			 "local put 7 \"z\",5,4\n");
	rig_close(&rig);
}

/* What stops a table: the error names it. */
static void expect_schema(const char *sql, const char *text)
{
	struct err e = {0};

	rig_run(&rig, sql);
	rig_await_error(&rig, ERR_SCHEMA, text);
	/* Where it stands, it stands on; taken over, it says so again. */
	int n = rig_try_start(&rig, 20, &e);
	while (n >= 0)
		n = rig_poll(&rig, RIG_BATCH, 50, &e);
	assert_int_equal(n, ERR_SCHEMA);
	rig_close(&rig);
}

static void begin_odd(const char *database)
{
	rig_open(&rig, database);
	rig_run(&rig, "create table t(id int primary key, a int, c int "
		      "default 4); create "
		      "table other(id int primary key)");
	rig_plan(&rig, 7, "t", false)->is_two_way = true;
	rig_start(&rig, 10);
	rig_run(&rig, "insert into other values (1)");
	rig_run(&rig, "insert into t values (1, 1, 1), (2, 2, 2)");
	rig_expect(&rig, "local put 7 1,1,1 new put 7 2,2,2 new\n");
}

static void test_capture_names_tables_that_it_cannot_follow(void **state)
{
	begin_odd("images");
	expect_schema("set binlog_row_image = minimal; update t set a = 3",
		      "table t: a session with binlog_row_image");
	begin_odd("renamed");
	expect_schema("rename table other to o, t to u",
		      "table t no longer exists");
	begin_odd("cascades");
	expect_schema(
		"insert into other values (2); alter table t add foreign key "
		"(a) references other(id) "
		"on delete cascade",
		"table t now has a cascading foreign key");
}

static void test_capture_passes_what_is_not_ours(void **state)
{
	begin_odd("others");
	rig_run(&rig, "xa start 'y'; update other set id = 3; xa end "
		      "'y'; xa prepare 'y'; xa commit 'y'");
	rig_run(&rig, "create table more as select * from t");
	rig_run(&rig, "create table old(id int primary key) engine = "
		      "myisam; insert into old values (1)");
	rig_run(&rig, "alter table t add column b int first");
	rig_run(&rig, "insert into t values (9, 3, 4, 5)");
	rig_run(&rig, "begin; savepoint s; insert into t values (9, 5, "
		      "6, 6); rollback to s; insert into t values (9, 7, 8, 9);"
		      " commit; drop table other, old");
	rig_expect(&rig, "local put 7 3,4,5 new\n"
			 "local put 7 7,8,9 new\n");
	rig_close(&rig);
}

static void test_capture_says_that_history_is_gone(void **state)
{
	rig_open(&rig, "gaps");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");
	rig_stop(&rig);

	/* Purged while we were away. */
	rig_run(&rig, "insert into t values (2)");
	mysql_rig_purge(&rig);
	rig_expect_gap(&rig, 12, "was purged");
	/* Reset: what comes then has numbers that we know already. */
	value_buf_free(&rig.position);
	rig.position = (struct value_buf){0};
	rig_start(&rig, 13);
	rig_run(&rig, "insert into t values (5)");
	rig_expect(&rig, "local put 7 5\n");
	rig_stop(&rig);
	rig_run(&rig, "reset master");
	rig_run(&rig, "insert into t values (6)");
	rig_expect_gap(&rig, 14, "reset or restored");
	rig_close(&rig);
}

static void test_capture_heals_behind_a_reset(void **state)
{
	rig_open(&rig, "heals");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_run(&rig, "insert into t values (1, 1), (2, 2)");
	rig_expect(&rig, "local put 7 1,1 put 7 2,2\n");

	/* A server that goes on without its binlog has what it had. */
	rig_run(&rig, "insert into t values (5, 5)");
	rig_expect(&rig, "local put 7 5,5\n");
	rig_stop(&rig);
	rig_run(&rig, "create table _synod_checkpoint(cluster char(32), "
		      "task bigint, epoch bigint, applied_index bigint, "
		      "session bigint); insert into _synod_checkpoint "
		      "values ('0123456789abcdef0123456789abcdef', 99, "
		      "1, 55, 0), ('another', 99, 1, 66, 0)");
	rig_run(&rig, "reset master");
	rig_expect_gap(&rig, 14, "reset or restored");
	assert_false(rig_leave_gap(&rig, 15));
	rig_expect(&rig, "echo 99 55\n");
	rig_probe(&rig, 7, (int64_t[]){2}, 1, false);
	struct value_buf was = {0};
	value_buf_put(&was, rig.position.data, rig.position.len);
	rig_expect(&rig, "heal read 7 2,2\n");
	assert_true(was.len != rig.position.len ||
		    memcmp(was.data, rig.position.data, was.len) != 0);
	value_buf_free(&was);
	rig_heal(&rig, 7);
	assert_int_equal(rig_healing(&rig), 0);
	rig_close(&rig);
}

/* Less than it had, behind a new start: what others have is newer. */
static void test_capture_tells_another_server(void **state)
{
	struct err e;

	rig_open(&rig, "restored");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_run(&rig, "insert into t values (2, 2)");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_expect(&rig, "load read 7 2,2\n");
	rig_run(&rig, "insert into t values (1, 1)");
	rig_expect(&rig, "local put 7 1,1\n");
	rig_stop(&rig);
	if (my_server_stop(rig.server, &e) ||
	    my_server_start(rig.server, NULL, &e))
		fail_msg("%s", e.text);
	rig_run(&rig, "reset master");
	rig_expect_gap(&rig, 14, "reset or restored");
	assert_true(rig_leave_gap(&rig, 15));
	rig_probe(&rig, 7, (int64_t[]){2}, 1, true);
	rig_expect(&rig, "restore read 7 2,2\n");
	rig_close(&rig);
}

/* The last binlog of a server that died has no end, and may lack some bytes. */
static void crash(off_t lacks)
{
	char path[MY_SERVER_TEXT_MAX];
	struct stat file;
	struct err e;

	size_t len = (size_t)snprintf(path, sizeof path, "%s",
				      rig_text(&rig, "select @@datadir"));
	snprintf(path + len, sizeof path - len, "%s",
		 rig_text(&rig, "show master status"));
	if (my_server_crash(rig.server, &e))
		fail_msg("%s", e.text);
	assert_int_equal(stat(path, &file), 0);
	assert_int_equal(truncate(path, file.st_size - lacks), 0);
	if (my_server_start(rig.server, NULL, &e))
		fail_msg("%s", e.text);
}

static void test_capture_passes_the_end_of_a_crashed_binlog(void **state)
{
	if (my_server_is_mysql())
		not_applicable("MySQL repairs the binlog itself");
	rig_open(&rig, "crashed");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_stop(&rig);

	rig_run(&rig, "insert into t values (1)");
	crash(0);
	rig_run(&rig, "insert into t values (2)");
	rig_start(&rig, 11);
	rig_expect(&rig, "local put 7 1\nlocal put 7 2\n");
	rig_stop(&rig);

	rig_run(&rig, "insert into t values (3)");
	rig_run(&rig, "insert into t values (4)");
	crash(10);
	rig_start(&rig, 12);
	rig_await_error(&rig, ERR_GAP, "truncated");
	assert_false(rig_leave_gap(&rig, 13));
	assert_int_equal(rig_healing(&rig), 1);
	rig_close(&rig);
}

/* An UPDATE has both images, so its event may be larger than any packet of a
 * session. The server does not say then what stands behind it. */
static void test_capture_goes_on_behind_a_large_event(void **state)
{
	char file[MY_SERVER_TEXT_MAX];
	struct err e;

	rig_open(&rig, "large");
	rig_run(&rig, "set global max_allowed_packet = 1048576");
	rig_run(&rig, "create table t(id int primary key, a int, "
		      "b longtext)");
	rig_run(&rig, "insert into t values (1, 1, repeat('x', 800000))");
	rig_run(&rig, "update t set a = 2");

	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_wait(&rig, 1);
	rig_clear(&rig);
	rig_run(&rig, "update t set a = 3");
	rig_wait(&rig, 1);
	rig_clear(&rig);

	rig_stop(&rig);
	rig_run(&rig, "insert into t values (2, 2, null)");
	rig_start(&rig, 11);
	rig_expect(&rig, "local put 7 2,2,null\n");
	rig_stop(&rig);
	if (my_server_stop(rig.server, &e) ||
	    my_server_start(rig.server, NULL, &e))
		fail_msg("%s", e.text);
	rig_run(&rig, "set global max_allowed_packet = 1048576");
	rig_run(&rig, "insert into t values (3, 3, null)");
	rig_start(&rig, 12);
	rig_expect(&rig, "local put 7 3,3,null\n");
	rig_stop(&rig);

	/* Another file of that name begins in another second. */
	snprintf(file, sizeof file, "%s", rig_text(&rig, "show master status"));
	rig_text(&rig, "select sleep(1.1)");
	rig_run(&rig, "reset master");
	while (strcmp(rig_text(&rig, "show master status"), file) != 0)
		rig_run(&rig, "flush binary logs");
	rig_run(&rig, "update t set a = 4");
	rig_expect_gap(&rig, 13, "reset or restored");
	assert_false(rig_leave_gap(&rig, 14));
	rig_run(&rig, "set global max_allowed_packet = default");
	rig_close(&rig);
}

/* What was purged had been read. */
static void test_capture_passes_a_purge_of_what_it_had(void **state)
{
	rig_open(&rig, "purges");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1, 1)");
	rig_expect(&rig, "local put 7 1,1\n");
	rig_stop(&rig);
	mysql_rig_purge(&rig);
	rig_run(&rig, "insert into t values (2, 2)");
	rig_start(&rig, 11);
	rig_expect(&rig, "local put 7 2,2\n");
	rig_close(&rig);
}

/* MySQL, from 8.3 on: a kind of event that the client library does not know. */
static void test_capture_passes_gtids_with_tags(void **state)
{
	if (mysql_rig_mysql(mysql_rig_server(NULL)) < 80300)
		not_applicable("tags need MySQL 8.3");
	rig_open(&rig, "tagged");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "set gtid_next = 'AUTOMATIC:blue'; insert into t "
		      "values (1, 1); set gtid_next = 'AUTOMATIC'; "
		      "insert into t values (2, 2)");
	rig_expect(&rig, "local put 7 1,1\nlocal put 7 2,2\n");
	rig_close(&rig);
}

static void test_capture_goes_on_when_a_domain_was_deleted(void **state)
{
	if (my_server_is_mysql())
		not_applicable("the server is not MariaDB");
	rig_open(&rig, "domains");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "set gtid_domain_id = 5; insert into t values (1, "
		      "1); set gtid_domain_id = 0; insert into t values "
		      "(2, 2)");
	rig_expect(&rig, "local put 7 1,1\nlocal put 7 2,2\n");
	rig_stop(&rig);
	mysql_rig_purge(&rig);
	rig_run(&rig, "flush binary logs delete_domain_id = (5); insert "
		      "into t values (3, 3)");
	rig_start(&rig, 11);
	rig_expect(&rig, "local put 7 3,3\n");
	rig_stop(&rig);
	rig_start(&rig, 12);
	rig_run(&rig, "insert into t values (4, 4)");
	rig_expect(&rig, "local put 7 4,4\n");
	rig_close(&rig);
}

static void begin_two_way(const char *database, const char *sql)
{
	rig_open(&rig, database);
	rig_run(&rig, sql);
	rig_plan(&rig, 7, "t", false)->is_two_way = true;
	rig_start(&rig, 10);
}

static void test_before_tells_a_replace_as_an_update(void **state)
{
	begin_two_way("replaced", "create table t(id int primary key, a text, "
				  "n int); insert into t values (1, 'x', 6)");
	rig_run(&rig, "replace into t values (1, 'z', 6)");
	rig_expect(&rig, "local put 7 1,\"z\",6 was 1:\"x\"\n");
	rig_close(&rig);
}

/* A session may keep the old values to itself; what it changes all the same is
 * told whole when it writes every column. */
static void test_before_is_untold_where_the_session_hides_it(void **state)
{
	begin_two_way("minimal", "create table t(id int primary key, a int)");
	rig_run(&rig, "insert into t values (1, 1)");
	rig_run(&rig, "set binlog_row_image = 'MINIMAL'; "
		      "update t set a = 2 where id = 1");
	rig_expect(&rig, "local put 7 1,1 new\nlocal put 7 1,2\n");
	rig_close(&rig);
}

static void see_nothing(void *ctx, const struct reader_row *row)
{
	fail_msg("a row came");
}

/* The rest of an answer that nobody waited for is not that of the next call. */
static void test_reader_ends_with_a_call_that_was_interrupted(void **state)
{
	struct reader_handle *r = NULL;
	const struct reader_sink sink = {.row = see_nothing};
	struct err e;

	rig_open(&rig, "interrupt");
	rig_run(&rig, "create table t(a int primary key, b varchar(9), "
		      "c int); insert into t values (1, 'x', 2)");
	struct connector_table *t = rig_plan(&rig, 7, "t", false);
	if (connector_mariadb.read.open(&rig.target, t, &r, &e))
		fail_msg("%s", e.text);

	connector_mariadb.read.interrupt(r);
	assert_int_equal(connector_mariadb.read.estimate(r), 0);
	assert_int_equal(connector_mariadb.read.next(r, 30, &sink, &e),
			 ERR_NETWORK);
	connector_mariadb.read.close(r);
	rig_close(&rig);
}

static int begin_server(void **state)
{
	mysql_rig_server(my_server_is_mysql() ? MYSQL_RIG_GTIDS : NULL);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_reader_ends_with_a_call_that_was_interrupted),
		cmocka_unit_test(
			test_before_is_untold_where_the_session_hides_it),
		cmocka_unit_test(test_before_tells_a_replace_as_an_update),
		cmocka_unit_test(
			test_capture_believes_no_session_that_it_is_yesterday),
		cmocka_unit_test(test_capture_loads_and_follows),
		cmocka_unit_test(
			test_capture_names_tables_that_it_cannot_follow),
		cmocka_unit_test(test_capture_passes_what_is_not_ours),
		cmocka_unit_test(test_capture_says_that_history_is_gone),
		cmocka_unit_test(
			test_capture_passes_the_end_of_a_crashed_binlog),
		cmocka_unit_test(test_capture_goes_on_behind_a_large_event),
		cmocka_unit_test(test_capture_heals_behind_a_reset),
		cmocka_unit_test(test_capture_tells_another_server),
		cmocka_unit_test(test_capture_passes_a_purge_of_what_it_had),
		cmocka_unit_test(test_capture_passes_gtids_with_tags),
		cmocka_unit_test(
			test_capture_goes_on_when_a_domain_was_deleted),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, begin_server, rig_tear_down);
}
