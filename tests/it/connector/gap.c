/* Gaps: a source that lost what was not read says so, goes on at once, and
 * heals by rows that are looked up. */
#include "connectors/interface/connector.h"
#include "proto/level.h"
#include "tests/it/connector/suite.h"

/* Two tables are followed; the rows 1 and 2 of t are in the position. */
static void follow(void)
{
	suite_open("create table t(id bigint primary key, a text); create "
		   "table u(id bigint primary key)")
		->wants_load = true;
	rig_plan(rig, 2, "u", true);
	suite_start();
	rig_await_loaded(rig);
	rig_run(rig, "insert into t values (1, 'x'), (2, 'y')");
	rig_expect(rig, "local put 1 1,\"x\" put 1 2,\"y\"\n");
}

static void lose(const char *sql)
{
	rig_stop(rig);
	rig_kind.lose(rig, sql);
	rig_expect_gap(rig, 100, rig_kind.says.gap);
}

/* As the task does: a new handle says where to go on, and goes on there. */
static void leave(void)
{
	struct capture_healing list[RIG_TABLES];
	struct err e;

	rig_must(rig_try_open(rig, 100, &e), &e);
	assert_false(rig_leave_gap(rig, 101));
	assert_int_equal(rig_kind.connector->capture.healing(rig->capture, list,
							     RIG_TABLES),
			 rig->n_tables);
	for (size_t i = 0; i < rig->n_tables; i++)
		assert_false(list[i].is_rewound);
}

static struct value_buf position_now(void)
{
	struct value_buf copy = {0};

	value_buf_put(&copy, rig->position.data, rig->position.len);
	return copy;
}

static void test_gap_is_told_and_heals(void **state)
{
	const struct rig_probe last = {.table_id = 1, .is_last = true};
	struct err e;

	follow();
	lose("insert into t values (3, 'gap'); delete from t where id = 1");
	leave();
	/* The stream goes on at once, whatever heals. */
	rig_run(rig, "insert into t values (4, 'on')");
	rig_expect(rig, "local put 1 4,\"on\"\n");
	rig_probe(rig, 1, (const int64_t[]){1, 3, 9}, 3, false);
	rig_expect(rig, "heal absent 1 1 read 1 3,\"gap\" absent 1 9\n");
	struct value_buf before = position_now();
	rig_heal(rig, 1);
	assert_int_equal(rig_healing(rig), 1);
	assert_int_equal(rig_try_probe(rig, &last, &e), ERR_INVALID);
	/* And the next start knows that. */
	rig_start(rig, 102);
	assert_int_equal(rig_healing(rig), 1);
	rig_heal(rig, 2);
	assert_int_equal(rig_healing(rig), 0);
	rig_start(rig, 103);
	assert_int_equal(rig_healing(rig), 0);
	assert_int_equal(rig->n_lines, 0);
	/* The position before it says the contrary. */
	value_buf_free(&rig->position);
	rig->position = before;
	rig_start(rig, 104);
	assert_int_equal(rig_healing(rig), 2);
}

/* The source rests: that rows were told is all that the position can say, and
 * what comes without a new one is not proposed. */
static void test_gap_every_look_moves_the_position(void **state)
{
	follow();
	lose("update t set a = 'gap'");
	leave();
	for (int64_t id = 1; id <= 2; id++) {
		struct value_buf before = {0};
		rig_probe(rig, 1, &id, 1, false);
		while (rig->n_lines == 0) {
			value_buf_free(&before);
			before = position_now();
			assert_true(rig_poll(rig, RIG_BATCH, 20, NULL) >= 0);
		}
		assert_int_not_equal(
			bytes_compare((struct bytes){before.data, before.len},
				      (struct bytes){rig->position.data,
						     rig->position.len}),
			0);
		value_buf_free(&before);
		rig_expect(rig, id == 1 ? "heal read 1 1,\"gap\"\n"
					: "heal read 1 2,\"gap\"\n");
	}
}

/* What the stream brings while a row is looked up is newer than what was
 * found. */
static void test_gap_a_row_that_changes_is_left_to_the_stream(void **state)
{
	static const int64_t ids[] = {1, 2, 3};

	follow();
	lose("insert into t values (3, 'z')");
	leave();
	void *session = rig_kind.dial(rig);
	rig_run_in(rig, session,
		   "begin; update t set a = 'newer' where id = 2; delete from "
		   "t where id = 3");
	rig_probe(rig, 1, ids, 3, false);
	bool waits = rig_kind.waits_for_writers && rig_kind.waits_for_writers();
	/* Found as they were, or not yet: its transaction is not over. */
	if (waits)
		assert_int_equal(rig_poll(rig, RIG_BATCH, 100, NULL), 0);
	else
		rig_expect(
			rig,
			"heal read 1 1,\"x\" read 1 2,\"y\" read 1 3,\"z\"\n");
	rig_run_in(rig, session, "commit");
	rig_kind.hang_up(session);
	rig_expect(rig, waits ? "local put 1 2,\"newer\" delete 1 3\nheal read "
				"1 1,\"x\"\n"
			      : "local put 1 2,\"newer\" delete 1 3\n");
	rig_probe(rig, 1, ids, 3, false);
	rig_expect(rig, "heal read 1 1,\"x\" read 1 2,\"newer\" absent 1 3\n");
}

static void test_gap_a_row_outside_of_where_is_absent(void **state)
{
	static const int64_t ids[] = {1, 2, 3};

	follow();
	suite_where(&rig->tables[0], "x");
	lose("update t set a = 'out' where id = 2");
	leave();
	rig_probe(rig, 1, ids, 3, false);
	rig_expect(rig, "heal read 1 1,\"x\" absent 1 2 absent 1 3\n");
	/* It left, and the others keep it: nothing is said of it. */
	rig_side(&rig->tables[0])->keeps_left = true;
	rig_start(rig, 102);
	rig_probe(rig, 1, ids, 3, false);
	rig_expect(rig, "heal read 1 1,\"x\" absent 1 3\n");
}

static void test_gap_a_table_that_was_loading_is_loaded_anew(void **state)
{
	const struct rig_probe last = {.table_id = 1, .is_last = true};
	struct connector_table *t =
		suite_open("create table t(id bigint primary key); insert into "
			   "t select seq from seq_1_to_300");
	struct err e;

	t->wants_load = true;
	t->load_chunk = 50;
	suite_start();
	rig_wait(rig, 1);
	assert_int_equal(rig->n_lines, 1);
	assert_int_equal(rig_figures(rig).n_tables_loading, 1);
	rig_clear(rig);
	lose("delete from t where id = 3");
	/* It heals, too: what it had given before may be gone since. */
	if (!suite_has(RIG_HEALS_IN_LOAD)) {
		assert_false(rig_leave_gap(rig, 100));
		rig_await_error(rig, ERR_GAP, "");
	}
	leave();
	rig_wait(rig, 1);
	suite_expect_in(rig->lines, "read 1 1 read 1 2 read 1 4");
	rig_heal(rig, 1);
	assert_int_equal(rig_try_probe(rig, &last, &e), ERR_INVALID);
}

/* Its sides may differ on purpose. */
static void test_gap_of_a_table_without_a_load_is_left_to_a_person(void **state)
{
	bool is_rewound;
	struct err e;

	follow();
	rig->level = LEVEL_COMPLETE_LOG - 1;
	rig->tables[0].wants_load = false;
	lose("delete from t");
	rig_must(rig_try_open(rig, 100, &e), &e);
	assert_int_equal(rig_try_leave_gap(rig, &is_rewound, &e), ERR_SCHEMA);
	suite_expect_in(e.text, "table ");
	suite_expect_in(e.text, rig_kind.says.table);
}

const struct CMUnitTest suite_gap[] = {
	cmocka_unit_test(test_gap_is_told_and_heals),
	cmocka_unit_test(test_gap_every_look_moves_the_position),
	cmocka_unit_test(test_gap_a_row_that_changes_is_left_to_the_stream),
	cmocka_unit_test(test_gap_a_row_outside_of_where_is_absent),
	cmocka_unit_test(test_gap_a_table_that_was_loading_is_loaded_anew),
	cmocka_unit_test(
		test_gap_of_a_table_without_a_load_is_left_to_a_person),
	{0},
};
