/* The trace of a copy, over a table in memory: what it notices, what it takes
 * for our own doing, and what that costs. */
#include "node/task/apply/trace.h"

#include "proto/limits.h"
#include "tests/unit/unit.h"

enum { ROWS = 100, LOOK_US = LIMIT_SIGHT_MS * 1000 };

struct rig {
	struct trace trace;
	uint64_t rows[ROWS]; /* 0: not there */
	uint64_t n_more, touch;
	int n_finds, n_counts, error;
	int64_t now_us;
};

static int find(void *ctx, struct bytes key, uint64_t *digest)
{
	struct rig *r = ctx;

	r->n_finds++;
	*digest = r->rows[key.data[0]];
	return r->error;
}

static int count(void *ctx, uint64_t *n)
{
	struct rig *r = ctx;

	r->n_counts++;
	*n = r->n_more;
	for (size_t i = 0; i < ROWS; i++)
		*n += r->rows[i] != 0;
	return 0;
}

static int look(struct rig *r)
{
	r->now_us += LOOK_US;
	return trace_check(&r->trace,
			   &(struct trace_table){r, find, count, r->now_us},
			   r->touch);
}

/* By the task; 0 deletes the row. */
static void put(struct rig *r, uint8_t key, uint64_t value)
{
	const struct change c = {.op = value ? CHANGE_PUT : CHANGE_DELETE,
				 .key = {&key, 1}};

	trace_send(&r->trace, &c);
	r->rows[key] = value;
	assert_int_equal(
		trace_take(&r->trace,
			   &(struct trace_table){r, find, count, r->now_us}),
		0);
}

static void begin(struct rig *r)
{
	*r = (struct rig){0};
	for (int i = 0; i < ROWS; i++)
		put(r, (uint8_t)i, 1);
	assert_int_equal(look(r), TRACE_WHOLE);
	r->n_finds = r->n_counts = 0;
}

static void test_trace_takes_own_writes_for_no_loss(void **state)
{
	struct rig r;

	begin(&r);

	for (unsigned i = 0; i < 1000; i++) {
		put(&r, (uint8_t)(i * i % 13), i % 3 ? i : 0);
		if (i % 7 == 0)
			assert_int_equal(look(&r), TRACE_WHOLE);
	}
	trace_free(&r.trace);
}

static void test_trace_asks_nothing_of_a_table_at_rest(void **state)
{
	struct rig r;

	begin(&r);

	assert_int_equal(look(&r), TRACE_WHOLE);

	assert_int_equal(r.n_finds + r.n_counts, 0);
	trace_free(&r.trace);
}

static void test_trace_outlives_writes_behind_a_restore(void **state)
{
	struct rig r;

	begin(&r);
	for (uint8_t i = 10; i < 15; i++) {
		put(&r, i, 2);
		assert_int_equal(look(&r), TRACE_WHOLE);
	}

	for (uint8_t i = 10; i < 15; i++)
		r.rows[i] = 1;
	for (uint8_t i = 20; i < 50; i++)
		put(&r, i, 3);

	assert_int_equal(look(&r), TRACE_UNDONE);
	trace_free(&r.trace);
}

static void test_trace_asks_again_behind_an_error(void **state)
{
	struct rig r;

	begin(&r);
	put(&r, 50, 0);
	assert_int_equal(look(&r), TRACE_WHOLE);

	r.rows[50] = r.touch = 1;
	r.error = ERR_BUSY;
	assert_int_equal(look(&r), ERR_BUSY);
	r.error = 0;

	assert_int_equal(look(&r), TRACE_UNDONE);
	trace_free(&r.trace);
}

static void test_trace_misses_a_row_and_minds_no_new_one(void **state)
{
	struct rig r;

	begin(&r);

	r.n_more = r.touch = 1;
	assert_int_equal(look(&r), TRACE_WHOLE);
	r.rows[50] = r.touch = 0;

	assert_int_equal(look(&r), TRACE_ALTERED);
	trace_free(&r.trace);
}

static void test_trace_knows_when_a_comparison_hides_it(void **state)
{
	uint8_t key = ROWS - 1;
	struct change c = {.op = CHANGE_READ, .key = {&key, 1}};
	struct rig r;

	begin(&r);

	assert_true(trace_is_hidden_by(&r.trace, &c));
	key = 50;
	assert_false(trace_is_hidden_by(&r.trace, &c));
	trace_free(&r.trace);
}

static void test_trace_counts_a_large_table_once(void **state)
{
	struct rig r;

	begin(&r);
	r.n_more = LIMIT_COUNT_ROWS;

	for (r.touch = 1; r.touch < 100; r.touch++)
		assert_int_equal(look(&r), TRACE_WHOLE);

	assert_int_equal(r.n_counts, 1);
	trace_free(&r.trace);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_trace_takes_own_writes_for_no_loss),
		cmocka_unit_test(test_trace_asks_nothing_of_a_table_at_rest),
		cmocka_unit_test(test_trace_outlives_writes_behind_a_restore),
		cmocka_unit_test(test_trace_asks_again_behind_an_error),
		cmocka_unit_test(test_trace_misses_a_row_and_minds_no_new_one),
		cmocka_unit_test(test_trace_knows_when_a_comparison_hides_it),
		cmocka_unit_test(test_trace_counts_a_large_table_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
