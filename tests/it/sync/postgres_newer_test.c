/* The PostgreSQL connector does not write over what somebody has just changed
 * and the log does not have; and what an apply task keeps for that comes back
 * with the capture. */
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/guard.h"
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/omitted.h"

enum { IN_SETS = 40 };

static void open_watching(const char *name)
{
	sink.may_mark = true;
	sink_open(name, "");
	rig_run(&sink.target, "insert into t select i, 'old' from "
			      "generate_series(1, 100) i");
	rig_start(&sink.target, 1);
	sink_reopen(11);
	assert_true(
		connector_postgres.apply.local_changes.has_marks(sink.apply));
}

static void close_watching(void)
{
	sink.may_mark = sink.writes_over = sink.are_there = false;
	sink.mark = (struct bytes){0};
	rig_stop(&sink.target);
	sink_close();
}

/* As the apply task does when it reads the log. */
static void learn(size_t n_lines)
{
	struct rig *r = &sink.target;

	rig_wait(r, n_lines);
	rig_clear(r);
	connector_postgres.apply.local_changes.learn(
		sink.apply, (struct bytes){r->writers.data, r->writers.len});
	r->writers.len = 0;
}

/* Rows first..first + n - 1, in one group. */
static int write_rows(enum change_op op, int64_t first, int n,
		      struct apply_rejects *rejects)
{
	struct change_writer w;

	sink_begin(&w);
	for (int i = 0; i < n; i++)
		sink_add(&w, op, first + i, "new");
	return sink_write(sink.apply, &w, true, rejects);
}

static void expect_newer(enum change_op op, int64_t first, int n, size_t row)
{
	struct apply_rejects rejects;

	assert_int_equal(write_rows(op, first, n, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 1);
	assert_int_equal(rejects.list[0].verdict, APPLY_NEWER);
	assert_int_equal(rejects.list[0].row, row);
	apply_rejects_clear(&rejects);
}

static void expect_written(enum change_op op, int64_t first, int n)
{
	struct apply_rejects rejects;

	sink_must(write_rows(op, first, n, &rejects));
}

static void test_rows_changed_just_now_are_told(void **state)
{
	static const enum change_op ops[] = {CHANGE_PUT, CHANGE_PATCH,
					     CHANGE_DELETE};

	open_watching("newer");
	rig_run(&sink.target, "update t set a = 'mine' where id = 7");
	for (size_t i = 0; i < 3; i++) {
		expect_newer(ops[i], 7, 1, 0);
		expect_newer(ops[i], 5, IN_SETS, 2);
	}
	sink_expect("select count(*) from t where a = 'old'", "99");
	expect_written(CHANGE_PUT, 8, IN_SETS);
	expect_written(CHANGE_PUT, 101, IN_SETS);

	sink.writes_over = true;
	expect_written(CHANGE_PUT, 7, 1);
	sink_expect("select a from t where id = 7", "new");
	close_watching();
}

/* Not there, though the log says that they are. */
static void test_rows_deleted_just_now_are_told(void **state)
{
	open_watching("deleted");
	sink.are_there = true;
	expect_written(CHANGE_PUT, 1, 1);
	expect_written(CHANGE_PUT, 1, IN_SETS);
	rig_run(&sink.target, "delete from t where id = 7");
	expect_newer(CHANGE_PUT, 7, 1, 0);
	expect_newer(CHANGE_PUT, 5, IN_SETS, 2);
	sink_expect("select count(*) from t where id = 7", "0");
	/* A verdict may bring it back. */
	sink.are_there = false;
	expect_written(CHANGE_PUT, 5, IN_SETS);
	sink_expect("select a from t where id = 7", "new");
	close_watching();
}

static void test_rows_that_the_log_has_are_written(void **state)
{
	open_watching("known");
	rig_run(&sink.target, "update t set a = 'mine' where id = 7");
	expect_newer(CHANGE_PUT, 7, 1, 0);
	learn(1);
	expect_written(CHANGE_PUT, 7, 1);
	/* What we wrote ourselves is known at once. */
	expect_written(CHANGE_PUT, 7, 1);
	expect_written(CHANGE_PATCH, 5, IN_SETS);
	close_watching();
}

/* The stream does not tell subtransactions. When ours comes back, they are old.
 */
static void test_whoever_was_before_us_is_known_when_we_come_back(void **state)
{
	open_watching("before");
	rig_run(&sink.target,
		"begin; savepoint s; update t set a = 'mine' where id "
		"= 7; release s; commit");
	learn(1);
	expect_newer(CHANGE_PUT, 7, 1, 0);
	expect_written(CHANGE_PUT, 8, 1);
	learn(1);
	expect_written(CHANGE_PUT, 7, 1);
	close_watching();
}

/* A swap of unique values is written in savepoints. Its rows must not look like
 * an application's changes, or the next transaction would skip them. */
static void test_rows_of_our_savepoints_are_written(void **state)
{
	enum { ROWS = 100 };
	struct change_writer w;

	open_watching("savepoints");
	rig_run(&sink.target,
		"update t set a = id; alter table t add unique (a)");
	sink_reopen(12);
	for (int round = 0; round < 2; round++) {
		sink_begin(&w);
		for (int id = 1; id <= ROWS; id++) {
			char other[16];

			(void)snprintf(other, sizeof other, "%d",
				       ROWS + 1 - id);
			sink_add(&w, CHANGE_PUT, id, other);
		}
		sink_add(&w, round ? CHANGE_PUT : CHANGE_READ, ROWS + 1, "x");
		sink_accept(&w, false);
	}
	sink_expect("select a from t where id = 1", "100");
	close_watching();
}

static void test_rows_of_our_large_transaction_are_written(void **state)
{
	static const enum sink_piece pieces[] = {SINK_FIRST, SINK_NEXT,
						 SINK_LAST};
	struct apply_rejects rejects;
	struct change_writer w;

	open_watching("pieces");
	for (int i = 0; i < 3; i++) {
		sink_begin(&w);
		sink_add(&w, CHANGE_PUT, i + 1, "piece");
		sink_must(
			sink_write_piece(sink.apply, &w, pieces[i], &rejects));
		if (pieces[i] == SINK_FIRST)
			rig_run(&sink.target,
				"update t set a = 'mine' where id = 4");
	}
	expect_newer(CHANGE_PUT, 1, 4, 3);
	expect_written(CHANGE_PUT, 1, 3);
	close_watching();
}

/* A frozen row keeps its writer's number for ever, and the numbers go round.
 * Its page is written back with one that is yet to come. */
static void test_rows_of_long_ago_are_written(void **state)
{
	open_watching("ancient");
	rig_run(&sink.target, "truncate t; insert into t values (7, "
			      "'old')");
	rig_run(&sink.target, "vacuum freeze t");
	postgres_rig_super(
		&sink.target,
		"checkpoint; set ignore_checksum_failure = on; set "
		"client_min_messages = error; select lo_from_bytea(1, "
		"set_byte(page, get_byte(page, 24) + get_byte(page, 25) % 128 "
		"* 256 + 3, 1)) from pg_read_binary_file("
		"pg_relation_filepath('t')) page; truncate t; select "
		"lo_export(1, pg_relation_filepath('t')); reindex table t");
	sink_expect("select age(xmin) < -16000000 from t", "t");

	rig_run(&sink.target, "insert into t values (8, 'mine')");
	expect_newer(CHANGE_PUT, 7, 2, 1);
	expect_written(CHANGE_PUT, 7, 1);

	sink_expect("select a from t where id = 7", "new");
	close_watching();
}

static void test_marks_come_with_the_echo(void **state)
{
	struct value_buf mark = {0};
	struct bytes key;
	uint32_t table_id;

	open_watching("marks");
	mark_begin(&mark, sink.applied + 1);
	mark_add(&mark, 9, (struct bytes){(const uint8_t *)"k\0'", 3});
	sink.mark = (struct bytes){mark.data, mark.len};
	expect_written(CHANGE_PUT, 1, 1);
	sink.mark = (struct bytes){0};
	expect_written(CHANGE_PUT, 1, 1);
	learn(2);
	struct bytes kept = {sink.target.kept.data, sink.target.kept.len};
	struct bytes rows = omitted_list_rows(kept, SINK_TASK, 1);
	assert_true(omitted_next(&rows, &table_id, &key));
	assert_int_equal(table_id, 9);
	assert_memory_equal(key.data, "k\0'", 3);
	assert_int_equal(omitted_list_rows(kept, SINK_TASK, 2).len, 0);
	value_buf_free(&mark);
	close_watching();
}

/* A checkpoint that an older program made. */
static void test_an_older_checkpoint_gets_marks(void **state)
{
	open_watching("older");
	connector_postgres.apply.close(sink.apply);
	rig_run(&sink.target, "alter table synod.checkpoint drop column mark");
	sink.may_mark = false;
	sink_must(sink_open_apply(12, &sink.apply));
	assert_false(
		connector_postgres.apply.local_changes.has_marks(sink.apply));
	expect_written(CHANGE_PUT, 1, 1);
	connector_postgres.apply.close(sink.apply);
	sink.may_mark = true;
	sink_must(sink_open_apply(13, &sink.apply));
	assert_true(
		connector_postgres.apply.local_changes.has_marks(sink.apply));
	expect_written(CHANGE_PUT, 1, 1);
	learn(2);
	close_watching();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_guarded_writes_find_unexpected_rows),
		cmocka_unit_test(test_rows_changed_just_now_are_told),
		cmocka_unit_test(test_rows_deleted_just_now_are_told),
		cmocka_unit_test(test_rows_that_the_log_has_are_written),
		cmocka_unit_test(
			test_whoever_was_before_us_is_known_when_we_come_back),
		cmocka_unit_test(test_rows_of_our_savepoints_are_written),
		cmocka_unit_test(
			test_rows_of_our_large_transaction_are_written),
		cmocka_unit_test(test_rows_of_long_ago_are_written),
		cmocka_unit_test(test_marks_come_with_the_echo),
		cmocka_unit_test(test_an_older_checkpoint_gets_marks),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
