/* The MariaDB connector reads: order, resume, marks of our own, and what
 * becomes of what the binlog does not tell. */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"

static struct rig rig;

static void test_capture_gives_transactions_in_order(void **state)
{
	rig_open(&rig, "orders");
	rig_run(&rig, "create table t(id int primary key, a text)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);

	rig_run(&rig, "insert into t values (1, 'x'), (2, null)");
	rig_run(&rig, "update t set a = 'y' where id = 2");
	rig_run(&rig, "delete from t where id = 1");
	rig_run(&rig, "update t set id = 3");
	rig_run(&rig, "truncate t");

	rig_expect(&rig, "local put 7 1,\"x\" put 7 2,null\n"
			 "local put 7 2,\"y\"\n"
			 "local delete 7 1\n"
			 "local delete 7 2 put 7 3,\"y\"\n"
			 "local truncate 7 \n");
	rig_close(&rig);
}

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

static void test_capture_resumes_behind_the_position(void **state)
{
	rig_open(&rig, "resume");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");

	/* Not taken by the log, and read again: from where the log stands. */
	rig_run(&rig, "insert into t values (2)");
	struct value_buf before = {0};
	value_buf_put(&before, rig.position.data, rig.position.len);
	while (rig.n_lines < 1)
		assert_true(rig_poll(&rig, 1 << 18, 100, NULL) >= 0);
	rig_clear(&rig);
	value_buf_free(&rig.position);
	rig.position = before;
	rig_run(&rig, "flush binary logs");
	rig_run(&rig, "insert into t values (3)");
	rig_start(&rig, 11);
	rig_expect(&rig, "local put 7 2\nlocal put 7 3\n");
	rig_close(&rig);
}

/* A transaction larger than a batch: parts, each resumable by another owner,
 * and not a change lost or twice. */
static void test_capture_cuts_and_resumes_within_a_transaction(void **state)
{
	char expect[64];
	struct err e;

	rig_open(&rig, "cut");
	rig_run(&rig, "create table t(id int primary key, a text)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t select seq, repeat('z', 100) from "
		      "seq_1_to_300");

	/* Its last part is a whole transaction again. */
	for (uint64_t epoch = 11; !rig.lines || !strstr(rig.lines, "local");
	     epoch++) {
		assert_true(epoch < 100);
		assert_true(rig_poll(&rig, 4096, 1000, &e) >= 0);
		rig_start(&rig, epoch); /* killed, taken over */
	}
	assert_true(rig.n_lines >= 6);
	const char *at = rig.lines;
	for (int i = 1; i <= 300; i++) {
		snprintf(expect, sizeof expect, "put 7 %d,", i);
		at = strstr(at, expect);
		assert_non_null(at);
		assert_null(strstr(at + 1, expect));
	}
	assert_true(strncmp(rig.lines, "part", 4) == 0);
	rig_clear(&rig);
	rig_run(&rig, "delete from t where id = 5");
	rig_expect(&rig, "local delete 7 5\n");
	rig_close(&rig);
}

/* Who gets a part can write nothing before the rest has come. */
static void test_capture_cuts_no_small_transaction(void **state)
{
	char sql[128];
	struct err e;

	rig_open(&rig, "small");
	rig_run(&rig, "create table t(id int primary key, a text)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	for (int i = 0; i < 40; i++) {
		snprintf(sql, sizeof sql,
			 "insert into t select %d + seq, repeat('z', 100) from "
			 "seq_1_to_10",
			 10 * i);
		rig_run(&rig, sql);
	}
	while (!rig.lines || !strstr(rig.lines, "put 7 400,"))
		assert_true(rig_poll(&rig, 4096, 1000, &e) >= 0);
	assert_null(strstr(rig.lines, "part"));
	rig_close(&rig);
}

#define CHECKPOINT_COLUMNS                                                     \
	"_synod_checkpoint(cluster char(32) character set ascii, task bigint " \
	"unsigned, epoch bigint unsigned, applied_index bigint unsigned, "     \
	"session bigint unsigned, primary key (cluster, task))"

static void test_capture_knows_our_own_writes(void **state)
{
	rig_open(&rig, "echo");
	rig_run(&rig, "create table t(id int primary key); create table "
		      "if not exists " CHECKPOINT_COLUMNS);
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);

	rig_run(&rig, "begin; insert into _synod_checkpoint values ("
		      "'0123456789abcdef0123456789abcdef', 129, 1, 5, 0); "
		      "insert into t values (1); commit");
	rig_run(&rig, "begin; update _synod_checkpoint set applied_index = "
		      "6; insert into t values (2); commit");
	rig_run(&rig, "begin; insert into _synod_checkpoint values ("
		      "'another cluster', 129, 1, 5, 0); insert into t "
		      "values (3); commit");
	rig_expect(&rig, "echo 129 5\necho 129 6\nlocal put 7 3\n");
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
	struct capture_figures f;
	connector_mariadb.capture.figures(rig.capture, &f);
	assert_int_equal(f.n_loaded, 3);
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
	int n = 0;

	rig_run(&rig, sql);
	for (int i = 0; n >= 0 && i < 100; i++)
		n = rig_poll(&rig, RIG_BATCH, 50, &e);
	if (n != ERR_SCHEMA || !strstr(e.text, text))
		fail_msg("%s: %s instead of %s", err_name(n), e.text, text);
	/* Where it stands, it stands on; taken over, it says so again. */
	n = rig_try_start(&rig, 20, &e);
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
	expect_schema("rename table other to o, t to u", "table t: it was "
							 "renamed");
	begin_odd("cascades");
	expect_schema(
		"insert into other values (2); alter table t add foreign key "
		"(a) references other(id) "
		"on delete cascade",
		"table t: it got a foreign key");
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

static void test_capture_takes_over_and_ends_the_older(void **state)
{
	struct rig old;
	struct err e;

	rig_open(&rig, "takeover");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");

	old = rig;
	rig.capture = NULL;
	rig.lines = NULL;
	rig.position = (struct value_buf){0};
	value_buf_put(&rig.position, old.position.data, old.position.len);
	rig_start(&rig, 11);
	rig_run(&rig, "insert into t values (2)");
	rig_expect(&rig, "local put 7 2\n");

	/* It wakes and is told. */
	int n = 0;
	for (int i = 0; n >= 0 && i < 200; i++)
		n = rig_poll(&old, RIG_BATCH, 50, &e);
	assert_true(n == ERR_BUSY || n == ERR_NETWORK);
	rig_clear(&old);
	rig_stop(&old);
	value_buf_free(&old.position);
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

static void test_capture_heals_behind_a_gap(void **state)
{
	rig_open(&rig, "heals");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
	rig_run(&rig, "insert into t values (1, 1), (2, 2)");
	rig_expect(&rig, "local put 7 1,1 put 7 2,2\n");
	rig_stop(&rig);

	/* Purged: what the server has is newer. */
	rig_run(&rig, "insert into t values (3, 3); delete from t where "
		      "id = 1");
	mysql_rig_purge(&rig);
	rig_expect_gap(&rig, 11, "was purged");
	assert_false(rig_leave_gap(&rig, 12));
	assert_int_equal(rig_healing(&rig), 1);
	rig_run(&rig, "insert into t values (4, 4)");
	rig_probe(&rig, 7, (int64_t[]){1, 3}, 2, false);
	rig_expect(&rig, "local put 7 4,4\n"
			 "heal absent 7 1 read 7 3,3\n");
	rig_probe(&rig, 7, NULL, 0, true);
	while (rig_healing(&rig))
		assert_true(rig_poll(&rig, RIG_BATCH, 20, NULL) >= 0);
	rig_start(&rig, 13); /* and the position says so */
	assert_int_equal(rig_healing(&rig), 0);

	/* Rows alone move the position, or nobody would take them. */
	assert_int_equal(rig.n_lines, 0);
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
	rig_probe(&rig, 7, NULL, 0, true);
	while (rig_healing(&rig))
		assert_true(rig_poll(&rig, RIG_BATCH, 20, NULL) >= 0);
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
		skip(); /* it repairs the end itself */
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
		skip();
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
		skip();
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

static int begin_server(void **state)
{
	mysql_rig_server(my_server_is_mysql() ? MYSQL_RIG_GTIDS : NULL);
	return 0;
}

static int end_server(void **state)
{
	mysql_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_capture_gives_transactions_in_order),
		cmocka_unit_test(
			test_capture_believes_no_session_that_it_is_yesterday),
		cmocka_unit_test(test_capture_resumes_behind_the_position),
		cmocka_unit_test(
			test_capture_cuts_and_resumes_within_a_transaction),
		cmocka_unit_test(test_capture_cuts_no_small_transaction),
		cmocka_unit_test(test_capture_knows_our_own_writes),
		cmocka_unit_test(test_capture_loads_and_follows),
		cmocka_unit_test(
			test_capture_names_tables_that_it_cannot_follow),
		cmocka_unit_test(test_capture_passes_what_is_not_ours),
		cmocka_unit_test(test_capture_takes_over_and_ends_the_older),
		cmocka_unit_test(test_capture_says_that_history_is_gone),
		cmocka_unit_test(
			test_capture_passes_the_end_of_a_crashed_binlog),
		cmocka_unit_test(test_capture_goes_on_behind_a_large_event),
		cmocka_unit_test(test_capture_heals_behind_a_gap),
		cmocka_unit_test(test_capture_tells_another_server),
		cmocka_unit_test(test_capture_passes_a_purge_of_what_it_had),
		cmocka_unit_test(test_capture_passes_gtids_with_tags),
		cmocka_unit_test(
			test_capture_goes_on_when_a_domain_was_deleted),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, begin_server, end_server);
}
