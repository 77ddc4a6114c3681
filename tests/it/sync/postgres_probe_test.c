/* What a capture says of rows that are looked up behind a gap. */
#include "tests/it/sync/postgres_gap.h"

#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <libpq-fe.h>

/* What the stream brings while a row is looked up is newer than what was
 * found. */
static void test_a_row_that_changes_is_left_to_the_stream(void **state)
{
	gap_open("race");
	rig_run(&gap_rig, "insert into t values (2, 'y'), (3, 'z')");
	rig_stop(&gap_rig);
	postgres_rig_drop_slot(&gap_rig);
	gap_leave(false);
	PGconn *c = PQconnectdb(
		pg_server_conninfo(gap_rig.server, gap_rig.database));
	PQclear(PQexec(c, "begin; update t set a = 'newer' where id = 2; "
			  "delete from t where id = 3"));
	rig_probe(&gap_rig, 1, (const int64_t[]){1, 2, 3}, 3, false);
	/* Found as they were: its transaction is not over. */
	rig_expect(&gap_rig, "heal read 1 1,\"x\" read 1 2,\"y\" read 1 "
			     "3,\"z\"\n");
	PQclear(PQexec(c, "commit"));
	PQfinish(c);
	rig_expect(&gap_rig, "local put 1 2,\"newer\" delete 1 3\n");
	rig_probe(&gap_rig, 1, (const int64_t[]){1, 2, 3}, 3, false);
	rig_expect(&gap_rig,
		   "heal read 1 1,\"x\" read 1 2,\"newer\" absent 1 3\n");
	rig_close(&gap_rig);
}

static void test_a_row_outside_of_where_is_absent(void **state)
{
	uint8_t raw[8];
	struct value_buf seven = {0};
	const struct value value = {
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = 7};
	Synod__Definition__Comparison where, *list = &where;

	gap_open("outside");
	value_write(&seven, &value);
	memcpy(raw, seven.data, seven.len);
	synod__definition__comparison__init(&where);
	where.field = 0;
	where.op = SYNOD__DEFINITION__COMPARISON__OP__LT;
	where.value.data = raw;
	where.value.len = seven.len;
	value_buf_free(&seven);
	Synod__Definition__Side *side = rig_side(&gap_rig.tables[0]);
	side->where = &list;
	side->n_where = 1;
	rig_run(&gap_rig, "insert into t values (8, 'out')");
	rig_stop(&gap_rig);
	postgres_rig_drop_slot(&gap_rig);
	gap_leave(false);
	rig_probe(&gap_rig, 1, (const int64_t[]){1, 8}, 2, false);
	rig_expect(&gap_rig, "heal read 1 1,\"x\" absent 1 8\n");
	/* It left, and the others keep it: nothing is said of it. */
	side->keeps_left = true;
	gap_start();
	rig_probe(&gap_rig, 1, (const int64_t[]){8, 1}, 2, false);
	rig_expect(&gap_rig, "heal read 1 1,\"x\"\n");
	side->n_where = 0;
	rig_close(&gap_rig);
}

static void test_a_table_that_was_loading_is_loaded_anew(void **state)
{
	struct err e;

	rig_open(&gap_rig, "again");
	rig_run(&gap_rig, "create table t(id int primary key); insert "
			  "into t select generate_series(1, 300)");
	rig_plan(&gap_rig, 1, "t", true)->load_chunk = 50;
	gap_start();
	rig_wait(&gap_rig, 1);
	assert_int_equal(gap_rig.n_lines, 1);
	struct capture_figures figures;
	connector_postgres.capture.figures(gap_rig.capture, &figures);
	assert_int_equal(figures.n_tables_loading, 1);
	rig_clear(&gap_rig);
	rig_stop(&gap_rig);
	postgres_rig_drop_slot(&gap_rig);
	gap_leave(false);
	/* What it had given before may be gone since. */
	gap_expect_healing(1, false);
	assert_true(rig_poll(&gap_rig, 1 << 18, 0, &e) >= 0);
	rig_wait(&gap_rig, 1);
	assert_non_null(strstr(gap_rig.lines, "read 1 1 read 1 2"));
	rig_heal(&gap_rig, 1);
	assert_int_equal(rig_try_probe(&gap_rig,
				       &(struct rig_probe){.table_id = 1,
							   .is_last = true},
				       &e),
			 ERR_INVALID);
	rig_close(&gap_rig);
}

/* The source rests: that rows were told is all that the position can say. */
static void test_the_position_moves_with_rows_that_are_told(void **state)
{
	struct err e;

	gap_open("rest");
	rig_run(&gap_rig, "insert into t values (2, 'y')");
	rig_wait(&gap_rig, 1);
	rig_stop(&gap_rig);
	postgres_rig_drop_slot(&gap_rig);
	gap_leave(false);
	for (int64_t id = 1; id <= 2; id++) {
		rig_probe(&gap_rig, 1, &id, 1, false);
		struct value_buf before = {0};
		rig_clear(&gap_rig);
		while (gap_rig.n_lines == 0) {
			value_buf_free(&before);
			value_buf_put(&before, gap_rig.position.data,
				      gap_rig.position.len);
			assert_true(rig_poll(&gap_rig, 1 << 18, 20, &e) >= 0);
		}
		assert_true(before.len != gap_rig.position.len ||
			    memcmp(before.data, gap_rig.position.data,
				   before.len) != 0);
		value_buf_free(&before);
	}
	rig_close(&gap_rig);
}

static void test_what_began_without_a_load_is_left_to_a_person(void **state)
{
	struct value_buf to = {0};
	bool is_restore;
	struct err e;

	gap_open("person");
	gap_rig.tables[1].wants_load = false;
	rig_stop(&gap_rig);
	postgres_rig_drop_slot(&gap_rig);
	const struct capture_setup setup = {.target = gap_rig.target,
					    .tables = gap_rig.tables,
					    .n_tables = 2,
					    .task_id = 1,
					    .epoch = 1000};
	rig_must(connector_postgres.capture.open(&setup, &gap_rig.capture, &e),
		 &e);
	assert_int_equal(connector_postgres.capture.leave_gap(
				 gap_rig.capture,
				 (struct bytes){gap_rig.position.data,
						gap_rig.position.len},
				 &to, &is_restore, &e),
			 ERR_SCHEMA);
	assert_non_null(strstr(e.text, "table public.u"));
	assert_int_equal(to.len, 0);
	rig_close(&gap_rig);
}

static int tear_down(void **state)
{
	postgres_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_row_that_changes_is_left_to_the_stream),
		cmocka_unit_test(test_a_row_outside_of_where_is_absent),
		cmocka_unit_test(test_a_table_that_was_loading_is_loaded_anew),
		cmocka_unit_test(
			test_the_position_moves_with_rows_that_are_told),
		cmocka_unit_test(
			test_what_began_without_a_load_is_left_to_a_person),
	};

	return cmocka_run_group_tests(tests, NULL, tear_down);
}
