/* Rows that refer to rows: who can be written, in which order, and how a group
 * is settled where the system looks at each row by itself. */
#include "connectors/refs.h"

#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "connectors/references.h"
#include "connectors/settle.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static const struct refs_key key = {.parent = "t", .n = 1, .columns = {"id"}};

/* A row of that name, which refers to another one that is not there yet; 0: to
 * none. */
static void add(struct refs *r, uint64_t name, uint64_t parent)
{
	size_t row = refs_row(r);

	refs_brings(r, row, name);
	if (parent)
		refs_needs(r, row, parent, &key);
}

static void test_parent_comes_first(void **state)
{
	struct refs *r = refs_new();
	size_t out[3];

	add(r, 1, 3);
	add(r, 2, 1);
	add(r, 3, 0);
	assert_int_equal(refs_ready(r, out), 3);
	assert_int_equal(out[0], 2);
	assert_int_equal(out[1], 0);
	assert_int_equal(out[2], 1);
	refs_free(r);
}

static void test_orphan_waits_with_all_that_refer_to_it(void **state)
{
	struct refs *r = refs_new();
	size_t out[4];

	add(r, 1, 9); /* nobody brings it */
	add(r, 2, 1);
	add(r, 3, 2);
	add(r, 4, 0);
	assert_int_equal(refs_ready(r, out), 1);
	assert_int_equal(out[0], 3);
	assert_ptr_equal(refs_waits(r, 2), &key);
	assert_null(refs_waits(r, 3));
	refs_free(r);
}

static void test_circle_goes_together(void **state)
{
	struct refs *r = refs_new();
	size_t out[4];

	add(r, 5, 1); /* refers to the circle */
	add(r, 1, 2);
	add(r, 2, 1);
	add(r, 3, 3); /* to itself */
	assert_int_equal(refs_ready(r, out), 4);
	assert_int_equal(out[0], 2);
	assert_int_equal(out[1], 1);
	assert_int_equal(out[2], 0);
	refs_free(r);
}

static void test_long_chain_is_no_deep_one(void **state)
{
	enum { N = 100000 };
	struct refs *r = refs_new();
	size_t *out = mem_zero(N, sizeof *out);

	for (uint64_t i = 1; i <= N; i++)
		add(r, i, i < N ? i + 1 : 0);
	assert_int_equal(refs_ready(r, out), N);
	assert_int_equal(out[0], N - 1);
	free(out);
	refs_free(r);
}

/* No row brings what it needs, be it written with as many as there are. */
static int fit_second(void *ctx, const struct apply_row *rows, size_t n,
		      bool *is_fit, struct err *e)
{
	is_fit[1] = true;
	return 0;
}

static void test_a_row_waits_for_a_column_that_holds_it(void **state)
{
	const Synod__Definition__Table table = {.id = 1};
	const struct connector_table t = {.table = &table};
	const struct apply_row rows[2] = {{.table = &t, .is_unfit = true},
					  {.table = &t, .is_unfit = true}};
	const struct refs_ask ask = {.fit = fit_second};
	struct refs *r = refs_new();
	size_t out[2];

	assert_int_equal(refs_look(r, &ask, rows, 2, NULL), 0);
	assert_int_equal(refs_ready(r, out), 1);
	assert_int_equal(out[0], 1);
	refs_free(r);
}

/* -- one by one ------------------------------------------------------------ */
enum { ROWS = 800 };

/* Row i refers to row parent[i] (or ROWS: to none); a system that looks at
 * once.
 */
struct there {
	size_t parent[ROWS], n_writes;
	size_t order[ROWS]; /* when it was written, from 1 */
	bool is_there[ROWS], is_refused[ROWS], may_join, may_yield;
	struct value_buf keys[ROWS];
	struct apply_row rows[ROWS];
};

static int write_row(void *ctx, size_t i, bool is_last, struct err *e)
{
	struct there *t = ctx;

	t->n_writes++;
	bool is_stopped = t->parent[i] < ROWS && !t->is_there[t->parent[i]];
	t->is_there[i] = !is_stopped;
	t->order[i] = t->n_writes;
	t->is_refused[i] = is_stopped && is_last;
	if (!is_stopped || is_last)
		return 0;
	return t->may_yield ? SETTLE_WANTS_VALUE : SETTLE_WAITS;
}

static int join_rows(void *ctx, const size_t *rows, size_t n, struct err *e)
{
	struct there *t = ctx;

	for (size_t i = 0; i < n && t->may_join; i++)
		t->is_there[rows[i]] = true;
	return t->may_join;
}

/* Whoever wants its value has it free now. */
static int yield_row(void *ctx, size_t i, struct err *e)
{
	struct there *t = ctx;

	for (size_t j = 0; j < ROWS && t->may_yield; j++)
		if (t->parent[j] == i)
			t->parent[j] = ROWS;
	return 0;
}

static struct there *open_there(void)
{
	struct there *t = mem_zero(1, sizeof *t);

	for (size_t i = 0; i < ROWS; i++) {
		const struct value v = int_value((int64_t)i);
		change_key(&t->keys[i], &v, 1);
		t->rows[i].change.op = CHANGE_PUT;
		t->rows[i].change.key =
			(struct bytes){t->keys[i].data, t->keys[i].len};
		t->parent[i] = ROWS;
	}
	return t;
}

/* As far as no parent is missing. */
static int run_rows(void *ctx, size_t first, size_t *n, struct err *e)
{
	struct there *t = ctx;
	size_t i = first;

	while (i < first + *n &&
	       (t->parent[i] == ROWS || t->is_there[t->parent[i]]))
		t->is_there[i++] = true;
	*n = i - first;
	return 0;
}

static bool has_refused(void *ctx)
{
	const struct there *t = ctx;

	for (size_t i = 0; i < ROWS; i++)
		if (t->is_refused[i])
			return true;
	return false;
}

static void settle(struct there *t)
{
	static const Synod__Definition__Table declared = {.id = 1};
	static const struct connector_table table = {.table = &declared};
	const struct apply_group g = {.rows = t->rows, .n = ROWS};
	const struct settle s = {.ctx = t,
				 .g = &g,
				 .write = write_row,
				 .join = join_rows,
				 .yield = yield_row};

	for (size_t i = 0; i < ROWS; i++)
		if (!t->rows[i].table)
			t->rows[i].table = &table;
	assert_int_equal(settle_rows(&s, NULL), 0);
}

static void close_there(struct there *t)
{
	for (size_t i = 0; i < ROWS; i++)
		value_buf_free(&t->keys[i]);
	free(t);
}

/* Only what stops a run is asked by itself. */
static void test_rows_are_written_in_runs(void **state)
{
	struct there *t = open_there();
	const struct apply_group g = {.rows = t->rows, .n = ROWS};
	const struct settle s = {.ctx = t,
				 .g = &g,
				 .write = write_row,
				 .run = run_rows,
				 .is_enough = has_refused,
				 .join = join_rows,
				 .yield = yield_row};

	t->parent[1] = ROWS - 1;
	assert_int_equal(settle_rows(&s, NULL), 0);
	assert_int_equal(t->n_writes, 2);
	for (size_t i = 0; i < ROWS; i++)
		assert_true(t->is_there[i]);
	/* Somebody waits for what is locked: the rest comes next time. */
	memset(t->is_there, 0, sizeof t->is_there);
	t->is_refused[0] = true;
	assert_int_equal(settle_rows(&s, NULL), 0);
	assert_false(t->is_there[0]);
	close_there(t);
}

static void test_chain_that_comes_backwards_needs_two_turns(void **state)
{
	struct there *t = open_there();

	for (size_t i = 0; i + 1 < ROWS; i++)
		t->parent[i] = i + 1;
	settle(t);
	for (size_t i = 0; i < ROWS; i++)
		assert_true(t->is_there[i]);
	assert_true(t->n_writes <= 2 * ROWS);
	close_there(t);
}

static void test_rows_that_refer_to_each_other_are_joined(void **state)
{
	struct there *t = open_there();

	t->may_join = true;
	t->parent[3] = 7;
	t->parent[7] = 3;
	t->parent[8] = 7;
	settle(t);
	for (size_t i = 0; i < ROWS; i++)
		assert_true(t->is_there[i] && !t->is_refused[i]);
	close_there(t);
}

static void test_who_cannot_be_joined_is_refused_alone(void **state)
{
	struct there *t = open_there();

	t->parent[3] = 7;
	t->parent[7] = 3;
	settle(t);
	for (size_t i = 0; i < ROWS; i++)
		assert_int_equal(t->is_refused[i], i == 3 || i == 7);
	close_there(t);
}

/* A later change of a row never comes in front of an earlier one. */
static void test_changes_of_one_row_keep_their_order(void **state)
{
	struct there *t = open_there();

	t->rows[2].change.key = t->rows[0].change.key;
	t->parent[0] = 5;
	t->parent[2] = 0; /* stopped if it came first */
	settle(t);
	assert_true(t->is_there[0] && t->is_there[2]);
	close_there(t);
}

static void test_a_row_keeps_its_order_under_another_key(void **state)
{
	struct there *t = open_there();

	/* 0: a row; 1: it gets the key of 7; 2: which is deleted. */
	t->parent[0] = 5;
	t->rows[1].change.op = CHANGE_MOVE;
	t->rows[1].change.old_key = t->rows[0].change.key;
	t->rows[1].change.key = t->rows[7].change.key;
	t->rows[2].change.op = CHANGE_DELETE;
	t->rows[2].change.key = t->rows[7].change.key;
	settle(t);
	assert_true(t->order[0] < t->order[1]);
	assert_true(t->order[1] < t->order[2]);
	assert_true(t->order[2] < t->order[7]);
	close_there(t);
}

static void test_no_row_passes_the_end_of_its_table(void **state)
{
	struct there *t = open_there();

	t->parent[0] = 5;
	t->rows[1].change.op = CHANGE_TRUNCATE;
	t->rows[1].change.key = (struct bytes){0};
	t->rows[5].change.table_id = 9; /* of another one */
	settle(t);
	assert_true(t->order[5] < t->order[0]);
	assert_true(t->order[0] < t->order[1]);
	assert_true(t->order[1] < t->order[2]);
	close_there(t);
}

static void test_rows_that_exchange_values_let_go_of_them(void **state)
{
	struct there *t = open_there();

	t->may_yield = true;
	t->parent[3] = 7;
	t->parent[7] = 3;
	settle(t);
	assert_true(t->is_there[3] && t->is_there[7]);
	close_there(t);
}

/* Rows of two tables with the same short keys, and those of one never come. */
static void test_rows_wait_for_none_of_another_table(void **state)
{
	struct there *t = open_there();

	for (size_t i = 0; i < ROWS / 2; i++) {
		t->rows[i].change.table_id = 5;
		t->rows[i].change.op = CHANGE_PATCH;
		t->parent[i] = i;
		t->rows[ROWS / 2 + i].change.table_id = 6;
		t->rows[ROWS / 2 + i].change.key = t->rows[i].change.key;
	}
	settle(t);
	for (size_t i = 0; i < ROWS; i++)
		assert_int_equal(t->is_refused[i], i < ROWS / 2);
	assert_true(t->n_writes <= 4 * ROWS);
	close_there(t);
}

/* -- facts ----------------------------------------------------------------- */
static void test_fact_is_read_as_it_was_written(void **state)
{
	const struct reference_fact fact = {.child_id = 7,
					    .parent_id = 12,
					    .n = 2,
					    .fields = {0, 3},
					    .parent_fields = {1, 0},
					    .on_delete = REFERENCE_CASCADE,
					    .on_update = REFERENCE_SET_NULL};
	struct reference_fact again;
	struct arena arena;

	arena_init(&arena, 256);
	assert_true(reference_fact_read(reference_fact_text(&fact, &arena),
					&again));
	assert_memory_equal(&fact, &again, sizeof fact);
	assert_false(reference_fact_read("7 12 1", &again));
	assert_false(reference_fact_read("7 12 9 0 1 1", &again));
	assert_false(reference_fact_read("7 12 1 0 1 x", &again));
	arena_free(&arena);
}

/* Postings come before the months that are closed, unless they refer to them.
 */
static void test_what_a_trigger_asks_comes_behind(void **state)
{
	static char month[] = "public.month", posting[] = "public.posting";
	static const char guard[] = "if exists (select from month where closed)"
				    " then raise 'closed'; end if;";
	Synod__Definition__Side sides[2] = {{.table = month},
					    {.table = posting}};
	const struct connector_table tables[2] = {{.side = &sides[0]},
						  {.side = &sides[1]}};
	struct arena arena;
	size_t order[2];

	arena_init(&arena, 1024);
	struct references r = {.arena = &arena};
	references_ask(&r, tables, 2, &tables[1], guard);
	references_order(&r, tables, 2, order);
	assert_int_equal(order[0], 1);
	r.n = 0;
	struct reference *k = references_add(&r);
	k->child = &tables[1];
	k->parent = &tables[0];
	references_ask(&r, tables, 2, &tables[1], guard);
	references_order(&r, tables, 2, order);
	assert_int_equal(order[0], 0);
	arena_free(&arena);
}

struct circle {
	bool is_written;
	size_t n_stopped;
};

static int write_below(void *ctx, size_t i, bool is_last, struct err *e)
{
	struct circle *c = ctx;

	c->n_stopped += !c->is_written;
	return c->is_written ? 0 : SETTLE_WAITS;
}

static int join_circle(void *ctx, const size_t *rows, size_t n, struct err *e)
{
	((struct circle *)ctx)->is_written = true;
	return 1;
}

static void test_rows_below_a_circle_are_not_all_stopped(void **state)
{
	enum { N = 16000 };
	struct apply_row *rows = mem_zero(N, sizeof *rows);
	const struct apply_group g = {.rows = rows, .n = N};
	struct circle c = {0};
	const struct settle s = {
		.ctx = &c, .g = &g, .write = write_below, .join = join_circle};

	for (size_t i = 0; i < N; i++)
		rows[i].change.op = CHANGE_READ;
	assert_int_equal(settle_rows(&s, NULL), 0);
	assert_in_range(c.n_stopped, 2, 100);
	free(rows);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_are_written_in_runs),
		cmocka_unit_test(test_what_a_trigger_asks_comes_behind),
		cmocka_unit_test(test_parent_comes_first),
		cmocka_unit_test(test_orphan_waits_with_all_that_refer_to_it),
		cmocka_unit_test(test_circle_goes_together),
		cmocka_unit_test(test_a_row_waits_for_a_column_that_holds_it),
		cmocka_unit_test(test_long_chain_is_no_deep_one),
		cmocka_unit_test(
			test_chain_that_comes_backwards_needs_two_turns),
		cmocka_unit_test(test_rows_that_refer_to_each_other_are_joined),
		cmocka_unit_test(test_who_cannot_be_joined_is_refused_alone),
		cmocka_unit_test(test_changes_of_one_row_keep_their_order),
		cmocka_unit_test(test_a_row_keeps_its_order_under_another_key),
		cmocka_unit_test(test_no_row_passes_the_end_of_its_table),
		cmocka_unit_test(test_rows_that_exchange_values_let_go_of_them),
		cmocka_unit_test(test_rows_wait_for_none_of_another_table),
		cmocka_unit_test(test_fact_is_read_as_it_was_written),
		cmocka_unit_test(test_rows_below_a_circle_are_not_all_stopped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
