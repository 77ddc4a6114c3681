/* Those that write to a MariaDB: the older one is fenced, wherever it stands;
 * who waits can be interrupted; and what was there may be another thing when
 * they come back. */
#include "tests/it/connector/mysql_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <mysql.h>

#include "base/clock.h"
#include "base/thread.h"

static void test_apply_fences_an_older_epoch(void **state)
{
	struct apply_handle *newer;
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("fence", "");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "old");
	sink_must(sink_write(sink.apply, &w, true, &rejects));
	sink_must(sink_open_apply(11, &newer));
	assert_int_equal(sink.applied, 1);

	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 2, "zombie");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects),
			 ERR_FENCED);
	sink_expect_rows("1=old");
	/* Nor may a place be left out or written twice. */
	sink.applied = 7;
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 2, "hole");
	assert_int_equal(sink_write(newer, &w, true, &rejects), ERR_FENCED);
	struct apply_handle *again = NULL;
	assert_int_equal(sink_open_apply(10, &again), ERR_FENCED);
	assert_null(again);
	sink_must(sink_open_apply(12, &again));
	assert_int_equal(sink.applied, 1);
	connector_mariadb.apply.close(again);
	connector_mariadb.apply.close(newer);
	sink_close();
}

/* A frozen owner in the middle of its transaction holds the checkpoint. */
static void test_apply_ends_an_owner_that_stands_still(void **state)
{
	struct clock clock = clock_system();
	struct apply_handle *newer;
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("frozen", "");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "zombie");
	sink_must(sink_write_piece(sink.apply, &w, SINK_FIRST, &rejects));
	int64_t before_us = clock_mono_us(&clock);
	sink_must(sink_open_apply(11, &newer));
	assert_true(clock_mono_us(&clock) - before_us < 4000000);
	assert_int_equal(sink.applied, 0);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 2, "zombie");
	int error = sink_write_piece(sink.apply, &w, SINK_LAST, &rejects);
	assert_int_equal(error, ERR_NETWORK);
	sink_expect_rows("");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 3, "new");
	sink_must(sink_write(newer, &w, true, &rejects));
	sink_expect_rows("3=new");
	connector_mariadb.apply.close(newer);
	sink_close();
}

/* Its number stands in the checkpoint, as it may behind a restart. */
static void test_apply_ends_nobody_of_another_account(void **state)
{
	static const char let_go[] = "do sleep(2); commit";
	struct apply_handle *newer = NULL;
	MYSQL *other = mysql_init(NULL);

	sink_open("stranger", "");
	rig_run(&sink.target, "grant super, process on *.* to u_stranger");
	assert_non_null(mysql_real_connect(
		other, NULL, MY_SERVER_USER, "", "stranger", 0,
		my_server_socket(sink.target.server), CLIENT_MULTI_STATEMENTS));
	assert_int_equal(mysql_query(other, "update _synod_checkpoint set "
					    "session = connection_id()"),
			 0);
	assert_int_equal(mysql_query(other, "begin"), 0);
	assert_int_equal(
		mysql_query(other,
			    "update _synod_checkpoint set epoch = epoch"),
		0);
	assert_int_equal(mysql_send_query(other, let_go, sizeof let_go - 1), 0);

	int error = sink_open_apply(11, &newer);

	assert_true(error == 0 || error == ERR_BUSY);
	assert_int_equal(mysql_read_query_result(other), 0);
	assert_int_equal(mysql_next_result(other), 0);
	mysql_close(other);
	if (newer)
		connector_mariadb.apply.close(newer);
	sink_close();
}

struct blocked {
	struct thread thread;
	struct apply_handle *handle;
	int error;
	struct err why;
};

static void *blocked_run(void *ctx)
{
	struct blocked *b = ctx;
	struct apply_rejects rejects;
	struct rig_group g;
	struct change_writer w;

	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "late");
	change_end(&w);
	rig_group(&sink.target, (struct bytes){w.buf.data, w.buf.len}, true,
		  &g);
	g.group.to_index = 1;
	b->error = connector_mariadb.apply.write(b->handle, &g.group, &rejects,
						 &b->why);
	free(g.rows);
	change_writer_free(&w);
	return NULL;
}

static void test_apply_can_be_interrupted(void **state)
{
	struct clock clock = clock_system();
	struct blocked b = {0};
	struct err e;

	sink_open("interrupt", "");
	rig_run(&sink.target, "insert into t values (1, 'held')");
	b.handle = sink.apply;
	/* The administrator holds the row, and waits for it to be known. */
	MYSQL *c = mysql_init(NULL);
	assert_non_null(mysql_real_connect(
		c, NULL, MY_SERVER_USER, "", sink.target.database, 0,
		my_server_socket(sink.target.server), 0));
	assert_int_equal(mysql_query(c, "begin"), 0);
	assert_int_equal(mysql_query(c, "update t set a = 'mine'"), 0);
	sink_must(thread_start(&b.thread, "blocked", blocked_run, &b, &e));
	/* The server looks for new waits only if nobody asked for 100 ms. */
	const struct timespec nap = {.tv_nsec = 150000000};
	int64_t end_us = clock_mono_us(&clock) + 4000000;
	do {
		nanosleep(&nap, NULL);
		assert_true(clock_mono_us(&clock) < end_us);
	} while (strcmp(rig_text(&sink.target,
				 "select count(*) from "
				 "information_schema.innodb_trx where "
				 "trx_state = 'LOCK WAIT'"),
			"1") != 0);
	int64_t before_us = clock_mono_us(&clock);
	connector_mariadb.apply.interrupt(sink.apply);
	thread_join(&b.thread);
	if (b.error != ERR_CLOSED)
		fail_msg("%s: %s", err_name(b.error), b.why.text);
	assert_true(clock_mono_us(&clock) - before_us < 1000000);
	mysql_close(c);
	sink_expect_rows("1=held");
	sink_close();
}

struct opener {
	struct thread thread;
	uint32_t task_id;
	int error;
	struct err why;
};

static void *opener_run(void *ctx)
{
	struct opener *o = ctx;
	const struct apply_setup setup = {.target = sink.target.target,
					  .tables = sink.target.tables,
					  .n_tables = sink.target.n_tables,
					  .task_id = o->task_id,
					  .epoch = 1};
	struct apply_handle *h = NULL;
	uint64_t index;

	o->error = connector_mariadb.apply.open(&setup, &h, &index, &o->why);
	connector_mariadb.apply.close(h);
	return NULL;
}

static void test_apply_tasks_may_begin_together(void **state)
{
	static struct opener openers[6];

	rig_open(&sink.target, "together");
	rig_run(&sink.target, "create table t(id bigint primary key)");
	rig_plan(&sink.target, 1, "t", false);
	for (int round = 0; round < 3; round++) {
		for (uint32_t i = 0; i < 6; i++) {
			openers[i] = (struct opener){.task_id = 65 + i * 64};
			sink_must(thread_start(&openers[i].thread, "opener",
					       opener_run, &openers[i],
					       &sink.why));
		}
		for (size_t i = 0; i < 6; i++)
			thread_join(&openers[i].thread);
		for (size_t i = 0; i < 6; i++)
			if (openers[i].error)
				fail_msg("%s", openers[i].why.text);
		rig_run(&sink.target, "drop table _synod_checkpoint");
	}
	rig_close(&sink.target);
}

static void test_apply_survives_a_restart_of_the_server(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("again", "");
	sink_must(my_server_crash(sink.target.server, &sink.why));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "x");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects),
			 ERR_NETWORK);
	connector_mariadb.apply.close(sink.apply);
	sink.apply = NULL;
	assert_int_equal(sink_open_apply(11, &sink.apply), ERR_NETWORK);
	sink_must(my_server_start(sink.target.server, NULL, &sink.why));
	sink_must(sink_open_apply(11, &sink.apply));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "x");
	sink_must(sink_write(sink.apply, &w, true, &rejects));
	sink_expect_rows("1=x");
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_apply_fences_an_older_epoch),
		cmocka_unit_test(test_apply_ends_an_owner_that_stands_still),
		cmocka_unit_test(test_apply_ends_nobody_of_another_account),
		cmocka_unit_test(test_apply_can_be_interrupted),
		cmocka_unit_test(test_apply_tasks_may_begin_together),
		cmocka_unit_test(test_apply_survives_a_restart_of_the_server),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
