/* The comparison by key ranges, over tables in memory that have checksums, a
 * key order of their own and a clock that advances with the rows read. */
#include "node/task/reconcile/compare/compare.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/rng.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { SIDES_MAX = 3, STILL_US = 2000000 };

struct side {
	int64_t *values;  /* by key; 0: no such row */
	bool is_reversed; /* its key order */
	uint64_t salt;    /* its representation, which only checksums see */
	uint64_t n_fetched, n_summed;
	int64_t filtered; /* a key that its filter excludes; 0: none */
};

static struct {
	size_t n_keys, n_sides;
	struct side sides[SIDES_MAX];
	int64_t now_us, row_us, busy_us, longest_call_us;
	bool refuses_checksums;
	void (*on_find)(void);
	/* What is committed when a watermark is taken arrives lag_us later. */
	int64_t lag_us;
	void (*on_arrival)(void);

	Synod__Definition__Field fields[2], *field_list[2];
	Synod__Definition__Side definitions[SIDES_MAX];
	Synod__Definition__Table table;
	struct connector_table tables[SIDES_MAX];
	struct compare_side compared[SIDES_MAX];
	struct compare_spec spec;
	struct compare *c;
	unsigned *n_given; /* by key */
	struct compare_difference last_given;
	size_t largest_batch;
} w;

/* -- the connector --------------------------------------------------------- */
struct reader_handle {
	struct side *side;
	size_t place;
	struct value_buf key;
	struct reader_checksum sum;
};

/* Between a key and its place in the side's order, in both directions. */
static size_t reorder(const struct side *s, size_t n)
{
	return s->is_reversed ? w.n_keys - 1 - n : n;
}

static size_t decode_key(struct bytes key)
{
	struct value v;

	assert_int_equal(change_key_values(key, &v, 1), 1);
	return (size_t)v.i64;
}

static struct bytes encode_key(struct reader_handle *h, size_t key)
{
	const struct value v = int_value((int64_t)key);

	h->key.len = 0;
	change_key(&h->key, &v, 1);
	return value_buf_view(&h->key);
}

static void spend(size_t n_rows)
{
	const int64_t us = (int64_t)n_rows * w.row_us;

	w.now_us += us;
	w.busy_us += us;
	if (us > w.longest_call_us)
		w.longest_call_us = us;
}

static int fake_open(const struct connector_target *t,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e)
{
	*out = mem_zero(1, sizeof **out);
	(*out)->side = &w.sides[table->side->connection_id - 1];
	return 0;
}

static bool give_row(struct reader_handle *h, size_t key,
		     const struct reader_sink *sink)
{
	const struct value values[] = {int_value((int64_t)key),
				       int_value(h->side->values[key])};

	if (!h->side->values[key])
		return false;
	h->side->n_fetched++;
	sink->row(sink->ctx,
		  &(struct reader_row){encode_key(h, key), values, 2,
				       !key || (int64_t)key !=
						       h->side->filtered});
	return true;
}

static void fake_seek(struct reader_handle *h, struct bytes after)
{
	h->place = after.len ? reorder(h->side, decode_key(after)) + 1 : 0;
}

static int fake_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	size_t n = 0;

	while (n < max && h->place < w.n_keys)
		n += give_row(h, reorder(h->side, h->place++), sink);
	spend(n);
	return n == max;
}

static int fake_find(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	if (w.on_find)
		w.on_find();
	for (size_t i = 0; i < n; i++)
		give_row(h, decode_key(keys[i]), sink);
	spend(n);
	return 0;
}

static int fake_checksum_start(struct reader_handle *h,
			       const struct reader_range *range, struct err *e)
{
	if (w.refuses_checksums)
		return err_set(e, ERR_REFUSED, "permission denied");
	h->sum = (struct reader_checksum){0};
	fake_seek(h, range->after);
	while (h->sum.n_rows < range->max_rows && h->place < w.n_keys) {
		const size_t key = reorder(h->side, h->place++);
		const int64_t row[] = {(int64_t)key, h->side->values[key]};

		if (!row[1])
			continue;
		h->sum.sum += digest64_seed(row, sizeof row,
					    range->seed + h->side->salt);
		if (++h->sum.n_rows == range->max_rows)
			h->sum.last = encode_key(h, key);
	}
	h->side->n_summed += h->sum.n_rows;
	spend(h->sum.n_rows);
	return 0;
}

static int fake_checksum_finish(struct reader_handle *h,
				struct reader_checksum *out, struct err *e)
{
	*out = h->sum;
	return 0;
}

static uint64_t fake_estimate(struct reader_handle *h)
{
	return 0;
}

static void fake_close(struct reader_handle *h)
{
	value_buf_free(&h->key);
	free(h);
}

static const struct connector fake = {
	.type = "fake",
	.read = {.open = fake_open,
		 .next = fake_next,
		 .find = fake_find,
		 .seek = fake_seek,
		 .checksum_start = fake_checksum_start,
		 .checksum_finish = fake_checksum_finish,
		 .estimate = fake_estimate,
		 .close = fake_close}};

/* -- a comparison ---------------------------------------------------------- */
static uint64_t take_watermark(void *ctx)
{
	return (uint64_t)w.now_us;
}

static bool has_arrived(void *ctx, uint64_t watermark)
{
	if (w.now_us < (int64_t)watermark + w.lag_us)
		return false;
	if (w.on_arrival)
		w.on_arrival();
	return true;
}

static int64_t now_us(void *ctx)
{
	return w.now_us;
}

/* Equal tables, in which row k has the value k + 1. */
static void set_up(size_t n_keys, size_t n_sides)
{
	memset(&w, 0, sizeof w);
	w.n_keys = n_keys;
	w.n_sides = n_sides;
	w.n_given = mem_zero(n_keys, sizeof *w.n_given);
	synod__definition__table__init(&w.table);
	for (size_t i = 0; i < 2; i++) {
		synod__definition__field__init(&w.fields[i]);
		w.fields[i].type = VALUE_INT64;
		w.field_list[i] = &w.fields[i];
	}
	w.fields[0].is_key = true;
	w.table.fields = w.field_list;
	w.table.n_fields = 2;
	for (uint32_t i = 0; i < n_sides; i++) {
		w.sides[i].values = mem_zero(n_keys, sizeof(int64_t));
		for (size_t k = 0; k < n_keys; k++)
			w.sides[i].values[k] = (int64_t)k + 1;
		synod__definition__side__init(&w.definitions[i]);
		w.definitions[i].connection_id = i + 1;
		w.tables[i] = (struct connector_table){
			.table = &w.table, .side = &w.definitions[i]};
		w.compared[i] = (struct compare_side){.connector = &fake,
						      .table = &w.tables[i]};
	}
	w.spec = (struct compare_spec){.sides = w.compared,
				       .n_sides = n_sides,
				       .watermark = take_watermark,
				       .has_arrived = has_arrived,
				       .now_us = now_us,
				       .still_us = STILL_US};
}

static int tear_down(void **state)
{
	compare_free(w.c);
	free(w.n_given);
	for (size_t i = 0; i < w.n_sides; i++)
		free(w.sides[i].values);
	memset(&w, 0, sizeof w);
	return 0;
}

/* False: the comparison has ended. */
static bool step(void)
{
	const struct bytes *keys;
	int64_t wait_us;

	if (!w.c)
		w.c = compare_new(&w.spec);
	const int rc = compare_step(w.c, &wait_us, NULL);
	const size_t n = compare_take(w.c, &keys, SIZE_MAX);

	assert_true(rc >= 0);
	w.now_us += wait_us;
	for (size_t i = 0; i < n; i++) {
		w.n_given[decode_key(keys[i])]++;
		w.last_given = compare_differences(w.c)[i];
	}
	if (n > w.largest_batch)
		w.largest_batch = n;
	return rc > 0;
}

static void run(void)
{
	for (size_t n_steps = 0; step(); n_steps++)
		assert_true(n_steps < 1000000);
}

static struct compare_figures figures(void)
{
	struct compare_figures f;

	compare_figures_of(w.c, &f);
	return f;
}

/* Each row that differs was given once, no other was, and all were counted. */
static void expect_exact_result(void)
{
	uint64_t n_rows[SIDES_MAX] = {0}, n_differing = 0;

	for (size_t k = 0; k < w.n_keys; k++) {
		bool differs = false;

		for (size_t i = 0; i < w.n_sides; i++) {
			differs |= w.sides[i].values[k] != w.sides[0].values[k];
			n_rows[i] += w.sides[i].values[k] != 0;
		}
		if (w.n_given[k] != differs)
			fail_msg("row %zu was given %u times", k, w.n_given[k]);
		n_differing += differs;
	}
	for (size_t i = 0; i < w.n_sides; i++)
		assert_int_equal(compare_rows(w.c, i), n_rows[i]);
	assert_int_equal(figures().n_differing, n_differing);
}

/* As the next owner of the task would, from the cursor alone. */
static void fail_over(void)
{
	struct value_buf cursor = {0};

	compare_cursor(w.c, &cursor);
	assert_true(cursor.len < 100);
	compare_free(w.c);
	w.spec.cursor = value_buf_view(&cursor);
	w.c = compare_new(&w.spec);
	value_buf_free(&cursor);
}

/* -- ranges ---------------------------------------------------------------- */
static void test_equal_tables_are_compared_without_fetching_a_row(void **state)
{
	set_up(100000, 2);
	run();
	expect_exact_result();
	assert_int_equal(w.sides[0].n_fetched + w.sides[1].n_fetched, 0);
	assert_int_equal(w.sides[0].n_summed, 100000);
}

static void test_only_ranges_that_differ_are_fetched(void **state)
{
	set_up(200000, 2);
	w.sides[0].values[50000] = 0;
	w.sides[1].values[120000] = 0;
	w.sides[1].values[199999] = -1;
	run();
	expect_exact_result();
	assert_true(w.sides[0].n_fetched < 5000);
	assert_true(w.now_us < (int64_t)2 * STILL_US); /* confirmed together */
}

static void test_checksums_resume_after_a_long_gap(void **state)
{
	set_up(200000, 3);
	memset(&w.sides[2].values[1000], 0, 5000 * sizeof(int64_t));
	run();
	expect_exact_result();
	assert_true(w.sides[2].n_fetched < 20000);
}

static void test_another_representation_is_no_difference(void **state)
{
	set_up(100000, 2);
	w.sides[1].salt = 1;
	w.sides[1].values[77] = -1;
	run();
	expect_exact_result();
	assert_true(w.sides[0].n_summed < 10000);
}

static void test_rows_are_read_where_checksums_fail(void **state)
{
	set_up(5000, 2);
	w.refuses_checksums = true;
	w.sides[1].values[77] = -1;
	run();
	expect_exact_result();
}

static void test_a_checksum_does_not_hide_a_filtered_row(void **state)
{
	set_up(5000, 2);
	w.definitions[0].n_where = 1;
	w.sides[0].filtered = 77;
	run();
	assert_int_equal(w.n_given[77], 1);
	assert_true(w.last_given.present == catalog_bit(2));
	assert_true(w.last_given.differing == catalog_bit(2));
}

static void test_batches_are_bounded_when_every_row_differs(void **state)
{
	set_up(300000, 2);
	w.spec.still_us = 0;
	memset(w.sides[1].values, 0, w.n_keys * sizeof(int64_t));
	run();
	expect_exact_result();
	assert_true(w.largest_batch < 150000);
}

static void damage_side(struct side *s, struct rng *rng)
{
	s->is_reversed = rng_below(rng, 4) == 0;
	for (uint64_t n = rng_below(rng, 6); n > 0; n--) {
		const size_t from = rng_below(rng, w.n_keys);
		const size_t len = rng_below(rng, 3) ? 1 : rng_below(rng, 2500);
		const int64_t value = -(int64_t)rng_below(rng, 2);

		for (size_t k = from; k < from + len && k < w.n_keys; k++)
			s->values[k] = value;
	}
}

static void test_any_key_order_and_fail_over_give_the_exact_result(void **state)
{
	for (uint64_t seed = 1; seed <= 40; seed++) {
		struct rng rng;

		print_message("seed %d\n", (int)seed);
		rng_init(&rng, seed);
		set_up(1 + rng_below(&rng, 8000), 2 + rng_below(&rng, 2));
		w.row_us = (int64_t)rng_below(&rng, 3) * 2000;
		w.spec.still_us = seed % 2 ? STILL_US : 0;
		for (size_t i = 0; i < w.n_sides; i++)
			damage_side(&w.sides[i], &rng);
		for (int n_left = 3; step();)
			if (rng_below(&rng, 10) == 0 && n_left-- > 0)
				fail_over();
		expect_exact_result();
		tear_down(state);
	}
}

/* -- the cursor ------------------------------------------------------------ */
static void test_a_resumed_comparison_reads_no_row_twice(void **state)
{
	set_up(100000, 2);
	w.row_us = 10;
	while (step())
		if (figures().n_read < 200000)
			fail_over();
	expect_exact_result();
	assert_int_equal(w.sides[0].n_summed, 100000);
}

static void test_a_difference_does_not_hold_the_cursor_back(void **state)
{
	set_up(100000, 2);
	w.row_us = 1000;
	w.sides[1].values[5] = 0;
	while (step() && figures().n_read < 150000)
		continue;
	fail_over();
	assert_int_equal(w.n_given[5], 1);
	assert_true(figures().n_read >= 150000);
	run();
	expect_exact_result();
}

static void test_a_foreign_or_damaged_cursor_starts_again(void **state)
{
	struct value_buf cursor = {0};

	set_up(1000, 2);
	step();
	compare_cursor(w.c, &cursor);
	for (size_t len = 0; len <= cursor.len; len++) {
		compare_free(w.c);
		w.spec.cursor = (struct bytes){cursor.data, len};
		w.c = compare_new(&w.spec);
		assert_int_equal(figures().n_read > 0, len == cursor.len);
	}
	w.table.id++;
	compare_free(w.c);
	w.c = compare_new(&w.spec);
	assert_int_equal(figures().n_read, 0);
	value_buf_free(&cursor);
}

/* -- pacing ---------------------------------------------------------------- */
static void test_it_takes_its_share_of_time_in_short_calls(void **state)
{
	struct read_budget budget;

	read_budget_init(&budget);
	set_up(100000, 2);
	w.row_us = 50;
	w.spec.share = (struct read_share){&budget, READ_VERIFICATION, 5, 1, 0};
	w.sides[1].values[60000] = 0;
	run();
	expect_exact_result();
	w.now_us += read_budget_wait_us(&w.spec.share, w.now_us);
	assert_in_range(w.busy_us * 1000 / w.now_us, 48, 50);
	assert_in_range(w.longest_call_us, 50000, 200000);
	assert_int_equal(figures().read_us, w.busy_us);
	read_budget_clear(&budget);
}

static void test_turns_together_read_the_table_once(void **state)
{
	struct read_budget budget;
	unsigned n_turns = 1;

	read_budget_init(&budget);
	set_up(100000, 2);
	w.row_us = 50;
	w.spec.share = (struct read_share){&budget, READ_CASCADES, 5, 1, 0};
	w.spec.debt_us_max = 20000000;
	w.sides[1].values[5] = w.sides[0].values[99990] = 0;
	for (run(); figures().is_stopped; run()) {
		w.now_us += read_budget_wait_us(&w.spec.share, w.now_us);
		fail_over();
		n_turns++;
	}
	expect_exact_result();
	assert_in_range(n_turns, 5, 15);
	read_budget_clear(&budget);
}

/* -- rows in flight -------------------------------------------------------- */
static struct rng writer;

/* Each side is seen with either value, as a copy that lags would be. */
static void alternate_rows(void)
{
	for (size_t k = 0; k < 500; k++)
		for (size_t i = 0; i < 2; i++)
			w.sides[i].values[k] =
				1 + (int64_t)rng_below(&writer, 2);
}

static void test_rows_that_alternate_are_no_difference(void **state)
{
	set_up(2000, 2);
	rng_init(&writer, 1);
	w.on_find = alternate_rows;
	alternate_rows();
	w.sides[1].values[1500] = -1;
	run();
	assert_int_equal(w.n_given[1500], 1);
	assert_int_equal(figures().n_differing, 1);
}

/* It is captured one second after it was read, and applied three later. */
static void apply_late_change(void)
{
	if (w.now_us >= 4000000)
		w.sides[1].values[7] = w.sides[0].values[7];
}

static void test_a_change_that_is_captured_late_is_no_difference(void **state)
{
	set_up(100, 2);
	w.sides[0].values[7] = -1;
	w.lag_us = 3000000;
	w.on_arrival = apply_late_change;
	run();
	assert_int_equal(w.n_given[7], 0);
	expect_exact_result();
}

/* While the watermark is under way, the source returns to the copy's value for
 * a second, and then leaves it again. */
static void change_and_change_back(void)
{
	w.sides[0].values[7] = w.now_us / 1000000 == 6 ? 8 : -1;
}

static void test_a_long_lag_hides_nothing_and_raises_no_alarm(void **state)
{
	set_up(100, 2);
	w.sides[0].values[7] = w.sides[0].values[9] = -1;
	w.spec.awaits_arrival = true;
	w.lag_us = 100000000;
	w.on_find = change_and_change_back;
	run();
	assert_int_equal(w.n_given[7], 0);
	assert_int_equal(w.n_given[9], 1);
	assert_int_equal(figures().n_moving, 0);
}

#define CASE(name) cmocka_unit_test_teardown(name, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_equal_tables_are_compared_without_fetching_a_row),
		CASE(test_turns_together_read_the_table_once),
		CASE(test_only_ranges_that_differ_are_fetched),
		CASE(test_checksums_resume_after_a_long_gap),
		CASE(test_another_representation_is_no_difference),
		CASE(test_rows_are_read_where_checksums_fail),
		CASE(test_a_checksum_does_not_hide_a_filtered_row),
		CASE(test_batches_are_bounded_when_every_row_differs),
		CASE(test_any_key_order_and_fail_over_give_the_exact_result),
		CASE(test_a_resumed_comparison_reads_no_row_twice),
		CASE(test_a_difference_does_not_hold_the_cursor_back),
		CASE(test_a_foreign_or_damaged_cursor_starts_again),
		CASE(test_it_takes_its_share_of_time_in_short_calls),
		CASE(test_a_long_lag_hides_nothing_and_raises_no_alarm),
		CASE(test_rows_that_alternate_are_no_difference),
		CASE(test_a_change_that_is_captured_late_is_no_difference),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
