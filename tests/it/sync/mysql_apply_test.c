/* The MariaDB connector writes: all or nothing, and which rows stand in the
 * way. */
#include "tests/it/connector/guard.h"
#include "tests/it/connector/mysql_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <mysql.h>

#include "base/clock.h"
#include "base/thread.h"
#include "connectors/common/planner/model.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/mysql/apply.h"

/* To empty a table takes as long as it is large: longer than any other call may
 * take, and whoever gives up on it never gets behind it. */
static void test_apply_waits_while_a_table_is_emptied(void **state)
{
	const struct change_row all = {.op = CHANGE_TRUNCATE, .table_id = 1};
	struct change_writer w;
	char trigger[128];

	sink_open("emptied", "");
	rig_run(&sink.target, "insert into t values (1, 'one')");
	snprintf(trigger, sizeof(trigger),
		 "create trigger slow before delete on t for each row "
		 "set @slept = sleep(%d)",
		 CONNECTOR_CALL_MS / 1000 + 1);
	rig_run(&sink.target, trigger);
	sink_begin(&w);
	change_add(&w, &all);
	sink_accept(&w, true);
	sink_expect_rows("");
	sink_close();
}

/* The setup script does not grant it. Only MariaDB then shows that a table has
 * no trigger. */
static void test_apply_sees_triggers_without_the_privilege(void **state)
{
	sink_open("unseen", "");
	rig_run(&sink.target, "revoke trigger on unseen.* from u_unseen");
	sink_reopen(11);
	assert_int_equal(sink.apply->model->tables[0].facts.has_triggers,
			 !sink.apply->session.flavour.is_mariadb);
	rig_run(&sink.target, "create trigger stamp before insert on t for "
			      "each row set new.a = 'x'");
	sink_reopen(12);
	assert_true(sink.apply->model->tables[0].facts.has_triggers);
	sink_close();
}

/* ON DUPLICATE KEY UPDATE alone would write over row 1. */
static void refuse_second(void)
{
	struct change_writer w;

	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 2, "x");
	sink_refuse(&w, true, 1);
	assert_non_null(strstr(sink.rejects.list[0].text, "by_name"));
}

static void test_apply_never_writes_over_another_row(void **state)
{
	struct change_writer w;

	sink_open("d_unique", ", unique key by_name (a)");
	rig_run(&sink.target, "insert into t values (1, 'x')");
	refuse_second();
	sink_expect_rows("1=x");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "y");
	sink_add(&w, CHANGE_PUT, 2, "x");
	sink_accept(&w, true);
	sink_expect_rows("1=y,2=x");
	sink_close();
}

/* Keys that take a NULL for a value of the server's own. */
static void test_apply_never_writes_over_a_numbered_row(void **state)
{
	sink_open("d_numbers", ", unique key by_name (a)");
	rig_run(&sink.target, "alter table t modify id bigint auto_increment");
	rig_run(&sink.target, "insert into t values (1, 'x')");
	refuse_second();
	sink_expect_rows("1=x");
	sink_close();
}

static void test_apply_never_writes_over_a_row_of_a_moment(void **state)
{
	const struct value values[2] = {{.state = VALUE_SET,
					 .type = VALUE_TIMESTAMP,
					 .i64 = 86400000000},
					sink_text("x")};
	struct change_writer w;
	struct value_buf key = {0};

	rig_open(&sink.target, "d_moments");
	rig_run(&sink.target, "create table t(id timestamp(6) not null "
			      "primary key, a varchar(100), unique key "
			      "by_name (a))");
	rig_run(&sink.target, "insert into t values ('2020-01-01', 'x')");
	rig_plan(&sink.target, 1, "t", false);
	sink_must(sink_open_apply(10, &sink.apply));
	sink_begin(&w);
	change_key(&key, values, 1);
	change_add(&w, &(struct change_row){.op = CHANGE_PUT,
					    .table_id = 1,
					    .key = {key.data, key.len},
					    .values = values,
					    .n_values = 2});
	sink_refuse(&w, true, 1);
	assert_non_null(strstr(sink.rejects.list[0].text, "by_name"));
	sink_expect_rows("2020-01-01 00:00:00.000000=x");
	value_buf_free(&key);
	sink_close();
}

static void test_apply_fails_of_values_are_told(void **state)
{
	static const uint8_t long_text[101] = {0};
	struct change_writer w;

	sink_open("d_values", "");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "good");
	sink_add_text(&w, CHANGE_PUT, 2, (struct bytes){long_text, 101});
	sink_add_text(&w, CHANGE_PUT, 3, (struct bytes){long_text, 100});
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, 1);
	assert_non_null(strstr(sink.rejects.list[0].text, "column a"));
	/* What the plan does not know: a trigger of the customer's. */
	rig_run(&sink.target, "create trigger no before insert on t for each "
			      "row if new.a = 'no' then signal sqlstate "
			      "'45000' set message_text = 'never'; end if");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 4, "no");
	sink_refuse(&w, true, 1);
	assert_non_null(strstr(sink.rejects.list[0].text, "never"));
	sink_expect_rows("");
	sink_close();
}

/* Each version refuses values with new numbers: no list has them all. A server
 * that cannot write at all is another thing. */
static void test_apply_parts_a_bad_row_from_a_bad_server(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("unlisted", "");
	rig_run(&sink.target,
		"create trigger odd before insert on t for each row if "
		"new.a = 'odd' then signal sqlstate 'HY000' set "
		"mysql_errno = 3905; elseif new.a = 'full' then signal "
		"sqlstate 'HY000' set mysql_errno = 1026; end if");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "good");
	sink_add(&w, CHANGE_PUT, 2, "odd");
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, 1);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 3, "full");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects),
			 ERR_SYSTEM);
	assert_int_equal(rejects.n, 0);
	sink_close();
}

/* A migration alters both sides, and the rows that need it come at once: what
 * was known of the column refuses them, and whoever opens the target anew does
 * not. */
static void test_apply_knows_a_column_that_was_made_wider(void **state)
{
	static const uint8_t long_text[120] = "long";
	struct change_writer w;

	sink_open("widened", "");
	rig_run(&sink.target, "alter table t modify a varchar(200) not null");
	sink_begin(&w);
	sink_add_text(&w, CHANGE_PUT, 1, (struct bytes){long_text, 120});
	sink_refuse(&w, false, 1);
	assert_true(sink.rejects.list[0].is_remembered);
	sink_close();
}

/* The target's migration came first, and rows without a value for the new
 * column wait; those of other tables do not. */
static void test_apply_refuses_rows_without_a_new_column(void **state)
{
	struct change_writer w;

	sink_open("grown", "");
	rig_run(&sink.target, "alter table t add column b int not null");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "x");
	sink_refuse(&w, false, 1);
	sink_close();
}

/* A warning that is not about values stops nothing. */
static void test_apply_lives_with_warnings(void **state)
{
	struct change_writer w;

	sink_open("warned", "");
	rig_run(&sink.target, "create trigger hm before insert on t for each "
			      "row signal sqlstate '01000' set message_text = "
			      "'by the way'");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "a");
	sink_add(&w, CHANGE_PUT, 2, "b");
	sink_accept(&w, true);
	sink_expect_rows("1=a,2=b");
	sink_close();
}

static int64_t insert_three(void)
{
	rig_run(&sink.target, "insert into t (a) values (uuid()), "
			      "(uuid()), (uuid())");
	const char *last = rig_text(
		&sink.target, "select concat(min(id), ' ', max(id) - min(id)) "
			      "from (select id from t where length(a) = 36 "
			      "order by id desc limit 3) x");
	char *end;
	int64_t first = strtoll(last, &end, 10);
	assert_string_equal(end, " 2"); /* as drivers work them out */
	return first;
}

/* Rows of another side would take AUTO_INCREMENT along to where that side goes
 * on itself: its next one would have the number of the application's next one
 * here. */
static void test_apply_keeps_to_numbers_of_its_own(void **state)
{
	enum { LOW = 25000000, HIGH = 1050000001 };
	struct apply_rejects rejects;
	struct change_writer w;

	rig_open(&sink.target, "numbers");
	rig_run(&sink.target, "create table t(id int auto_increment "
			      "primary key, a varchar(100) unique)");
	rig_plan(&sink.target, 1, "t", true);
	sink.target.tables[0].is_two_way = true;
	sink_must(sink_open_apply(10, &sink.apply));
	assert_int_equal(insert_three(), 1);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 4, "before anybody parted them");
	sink_accept(&w, false);
	assert_int_equal(insert_three(), 5);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, LOW, "of a sequence");
	sink_accept(&w, false);
	int64_t first = insert_three();
	assert_true(first > 1000000000);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, HIGH, "of another MariaDB");
	sink_must(sink_write_piece(sink.apply, &w, SINK_FIRST, &rejects));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, HIGH + 500, "in the same transaction");
	sink_must(sink_write_piece(sink.apply, &w, SINK_LAST, &rejects));
	first = insert_three();
	assert_true(first > HIGH + 510);
	/* It has seen that, and went on. */
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, first + 100, "in turn");
	sink_accept(&w, false);
	int64_t last = first;
	first = insert_three();
	assert_true(first > last + 110);
	/* A row that is here moves nothing; one that is new does, also when it
	 * was changed before its load has come. */
	sink.are_updates = true;
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, first + 2, "changed there");
	sink_accept(&w, false);
	assert_int_equal(insert_three(), first + 3);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, first + 100, "changed before it was here");
	sink_accept(&w, false);
	sink.are_updates = false;
	assert_true(insert_three() > first + 110);
	assert_string_equal(
		rig_text(&sink.target,
			 "select count(*) from t where length(a) <> 36"),
		"7");
	sink_close();
}

/* What an enum has for a text that was none of its labels. A strict mode does
 * not let it in; what is wrong beside it is refused all the same. */
static void test_apply_writes_enums_without_a_label(void **state)
{
	struct change_writer w;

	rig_open_with(&sink.target, "labels",
		      "create table t(id bigint primary key, a enum('x','y') "
		      "not null, check (id <> 9 or a = 'x'))");
	sink_must(sink_open_apply(10, &sink.apply));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "x");
	sink_add(&w, CHANGE_PUT, 2, "");
	sink_add(&w, CHANGE_PUT, 3, "");
	sink_add(&w, CHANGE_READ, 4, "");
	sink_accept(&w, false);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "");
	sink_add(&w, CHANGE_PUT, 2, "y");
	sink_add(&w, CHANGE_PATCH, 3, "x");
	sink_add(&w, CHANGE_PATCH, 3, "");
	sink_accept(&w, false);
	sink_expect_rows("1=,2=y,3=,4=");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 5, "");
	sink_add(&w, CHANGE_PUT, 6, "z");
	sink_add(&w, CHANGE_PUT, 9, "");
	sink_refuse(&w, false, 2);
	assert_int_equal(sink.rejects.list[0].row + sink.rejects.list[1].row,
			 1 + 2);
	sink_close();
}

/* More than a packet, and a row that no packet holds. */
static void test_apply_writes_many_and_large_rows(void **state)
{
	enum { ROWS = 5000, LARGE = 3 << 20 };
	struct change_writer w;
	uint8_t *text = mem_alloc(LARGE);

	rig_open_with(&sink.target, "large",
		      "create table t(id bigint primary key, a "
		      "longtext character set utf8mb4); set global "
		      "max_allowed_packet = 2 << 20");
	sink_must(sink_open_apply(10, &sink.apply));
	memset(text, 'x', LARGE);
	sink_begin(&w);
	for (int64_t id = 1; id <= ROWS; id++)
		sink_add_text(&w, id % 3 ? CHANGE_PUT : CHANGE_READ, id,
			      (struct bytes){text, id % 1000 ? 20 : 1 << 20});
	sink_accept(&w, false);
	assert_string_equal(
		rig_text(&sink.target,
			 "select concat_ws(' ', count(*), "
			 "sum(length(a) = 20), max(length(a))) from t"),
		"5000 4995 1048576");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "small");
	sink_add_text(&w, CHANGE_PUT, 2, (struct bytes){text, LARGE});
	sink_refuse(&w, false, 1);
	assert_int_equal(sink.rejects.list[0].row, 1);
	assert_non_null(
		strstr(sink.rejects.list[0].text, "max_allowed_packet"));
	sink_begin(&w);
	for (int64_t id = 1; id <= ROWS; id++)
		sink_add(&w, CHANGE_DELETE, id, NULL);
	sink_accept(&w, false);
	sink_expect_rows("");
	rig_run(&sink.target, "set global max_allowed_packet = 16 << 20");
	free(text);
	sink_close();
}

static void test_apply_goes_on_with_no_group_that_was_undone(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("calls", ", check (a <> 'bad')");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 3, "three");
	sink_must(sink_write_piece(sink.apply, &w, SINK_FIRST, &rejects));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 5, "bad");
	assert_int_equal(sink_write_piece(sink.apply, &w, SINK_LAST, &rejects),
			 ERR_DATA);
	apply_rejects_clear(&rejects);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 4, "four");
	assert_true(sink_write_piece(sink.apply, &w, SINK_LAST, &rejects) != 0);
	sink_expect_rows("");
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
	b->error = connector_mariadb.apply.submit(b->handle, &g.group, &rejects,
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
	MYSQL *c = rig_kind.dial(&sink.target);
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

/* Its number stands in the checkpoint, as it may behind a restart. */
static void test_apply_ends_nobody_of_another_account(void **state)
{
	static const char let_go[] = "do sleep(2); commit";
	struct apply_handle *newer = NULL;

	sink_open("stranger", "");
	rig_run(&sink.target, "grant super, process on *.* to u_stranger");
	MYSQL *other = rig_kind.dial(&sink.target);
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_guarded_writes_find_unexpected_rows),
		cmocka_unit_test(
			test_apply_sees_triggers_without_the_privilege),
		cmocka_unit_test(test_apply_ends_nobody_of_another_account),
		cmocka_unit_test(test_apply_can_be_interrupted),
		cmocka_unit_test(
			test_apply_goes_on_with_no_group_that_was_undone),
		cmocka_unit_test(test_apply_waits_while_a_table_is_emptied),
		cmocka_unit_test(test_apply_refuses_rows_without_a_new_column),
		cmocka_unit_test(test_apply_never_writes_over_another_row),
		cmocka_unit_test(test_apply_never_writes_over_a_numbered_row),
		cmocka_unit_test(
			test_apply_never_writes_over_a_row_of_a_moment),
		cmocka_unit_test(test_apply_fails_of_values_are_told),
		cmocka_unit_test(test_apply_parts_a_bad_row_from_a_bad_server),
		cmocka_unit_test(test_apply_knows_a_column_that_was_made_wider),
		cmocka_unit_test(test_apply_lives_with_warnings),
		cmocka_unit_test(test_apply_writes_many_and_large_rows),
		cmocka_unit_test(test_apply_keeps_to_numbers_of_its_own),
		cmocka_unit_test(test_apply_writes_enums_without_a_label),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
