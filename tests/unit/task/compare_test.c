/* The comparison of a table's sides, over tables in memory that the test
 * changes while it is under way. */
#include "node/task/reconcile/compare/compare.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/catalog.h"
#include "connectors/interface/connector.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "node/task/reconcile/compare/compare_row.h"
#include "node/task/spool.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { SIDES = 2, ROWS_MAX = 300000, SLOW_FIND_US = 5000000 };

/* -- tables in memory ------------------------------------------------------ */
/* Row k of a side: its value; 0: it is not there. */
static int64_t *rows[SIDES];
static bool *is_out[SIDES];
static size_t n_rows;
static int fail_in; /* calls until a reader breaks; 0: never */
/* A row of the first side that only a scan without seek finds; 0: none. */
static size_t moving_row;
static int n_snapshots;        /* readers that were closed without a seek */
static int n_look_ups;         /* on the first side */
static int64_t *slow_clock_us; /* not NULL: each look-up advances it */

struct reader_handle {
	size_t side, at;
	bool has_sought;
};

static int fake_open(const struct connector_target *t,
		     const struct connector_table *table,
		     struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);

	h->side = table->side->connection_id - 1;
	*out = h;
	return 0;
}

static void give(const struct reader_handle *h, size_t k,
		 const struct reader_sink *sink)
{
	struct value values[2] = {
		int_value((int64_t)k),
		int_value(rows[h->side][k]),
	};
	struct value_buf key = {0};

	if (rows[h->side][k] == 0 ||
	    (k && k == moving_row && h->side == 0 && h->has_sought))
		return;
	change_key(&key, values, 1);
	sink->row(sink->ctx,
		  &(struct reader_row){.key = {key.data, key.len},
				       .values = values,
				       .n_values = 2,
				       .is_in = !is_out[h->side][k]});
	value_buf_free(&key);
}

static int broken(struct err *e)
{
	if (fail_in == 0 || --fail_in > 0)
		return 0;
	return err_set(e, ERR_NETWORK, "the line is cut");
}

static int fake_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	for (size_t i = 0; i < max && h->at < n_rows; i++)
		give(h, h->at++, sink);
	int rc = broken(e);
	return rc ? rc : h->at < n_rows;
}

static int fake_find(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	n_look_ups += h->side == 0;
	if (slow_clock_us)
		*slow_clock_us += SLOW_FIND_US;
	for (size_t i = 0; i < n; i++) {
		struct value v;
		assert_int_equal(change_key_values(keys[i], &v, 1), 1);
		give(h, (size_t)v.i64, sink);
	}
	return broken(e);
}

static void fake_seek(struct reader_handle *h, struct bytes after)
{
	struct value v = {.i64 = -1};

	if (after.len)
		assert_int_equal(change_key_values(after, &v, 1), 1);
	h->at = (size_t)(v.i64 + 1);
	h->has_sought = true;
}

static uint64_t fake_estimate(struct reader_handle *h)
{
	return n_rows;
}

static void fake_interrupt(struct reader_handle *h)
{
}

static void fake_close(struct reader_handle *h)
{
	n_snapshots += !h->has_sought;
	free(h);
}

static struct connector fake = {
	.type = "fake",
	.read.open = fake_open,
	.read.next = fake_next,
	.read.find = fake_find,
	.read.estimate = fake_estimate,
	.read.interrupt = fake_interrupt,
	.read.close = fake_close,
};

/* -- a comparison ---------------------------------------------------------- */
struct rig {
	Synod__Definition__Field fields[2], *field_list[2];
	Synod__Definition__Side sides[SIDES];
	Synod__Definition__Table table;
	struct connector_table tables[SIDES];
	struct compare_side compared[SIDES];
	struct compare_spec spec;
	int64_t now_us;
	bool has_arrived;
	/* What arrives when it is waited for: before anything is read, and
	 * behind that. */
	void (*arrive_first)(void), (*arrive)(void);
	struct compare *c;
	/* Keys that were given out. */
	int64_t *given;
	size_t n_given;
};

static uint64_t take_mark(void *ctx)
{
	return 7;
}

static bool has_arrived(void *ctx, uint64_t mark)
{
	struct rig *r = ctx;
	struct compare_figures f;

	assert_int_equal(mark, 7);
	compare_figures_of(r->c, &f);
	void (*arrive)(void) = f.n_read ? r->arrive : r->arrive_first;
	if (arrive)
		arrive();
	return r->has_arrived || f.n_read == 0;
}

static int64_t now_us(void *ctx)
{
	struct rig *r = ctx;

	return r->now_us;
}

static void describe(struct rig *r)
{
	synod__definition__table__init(&r->table);
	for (int i = 0; i < 2; i++) {
		synod__definition__field__init(&r->fields[i]);
		r->fields[i].type = VALUE_INT64;
		r->field_list[i] = &r->fields[i];
	}
	r->fields[0].is_key = true;
	r->table.fields = r->field_list;
	r->table.n_fields = 2;
	for (uint32_t i = 0; i < SIDES; i++) {
		synod__definition__side__init(&r->sides[i]);
		r->sides[i].connection_id = i + 1;
		r->tables[i].table = &r->table;
		r->tables[i].side = &r->sides[i];
		r->compared[i].connector = &fake;
		r->compared[i].table = &r->tables[i];
	}
}

/* Both sides have n rows, row k with the value k + 1. */
static void rig_init(struct rig *r, size_t n)
{
	*r = (struct rig){.has_arrived = true};
	n_rows = n;
	fail_in = n_snapshots = 0;
	moving_row = 0;
	for (size_t s = 0; s < SIDES; s++) {
		rows[s] = mem_zero(n + 1, sizeof(int64_t));
		is_out[s] = mem_zero(n + 1, sizeof(bool));
		for (size_t k = 0; k < n; k++)
			rows[s][k] = (int64_t)k + 1;
	}
	describe(r);
	r->spec = (struct compare_spec){
		.sides = r->compared,
		.n_sides = SIDES,
		.folder = "/tmp",
		.ctx = r,
		.watermark = take_mark,
		.has_arrived = has_arrived,
		.now_us = now_us,
	};
	r->c = compare_new(&r->spec);
}

static void rig_free(struct rig *r)
{
	compare_free(r->c);
	free(r->given);
	for (size_t s = 0; s < SIDES; s++) {
		free(rows[s]);
		free(is_out[s]);
	}
}

static void take(struct rig *r)
{
	const struct bytes *keys;
	size_t n;

	while ((n = compare_take(r->c, &keys, 1000)) > 0) {
		r->given =
			mem_grow(r->given, (r->n_given + n) * sizeof *r->given);
		for (size_t i = 0; i < n; i++) {
			struct value v;
			assert_int_equal(change_key_values(keys[i], &v, 1), 1);
			r->given[r->n_given++] = v.i64;
		}
	}
}

static int by_value(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

/* To the end; how many errors there were on the way. */
static int run(struct rig *r)
{
	int64_t wait_us = 0;
	int n_errors = 0, rc;
	struct err e;

	while ((rc = compare_step(r->c, &wait_us, &e)) != 0) {
		n_errors += rc < 0;
		assert_true(n_errors < 10);
		r->now_us += wait_us;
		take(r);
	}
	if (r->n_given > 1)
		qsort(r->given, r->n_given, sizeof *r->given, by_value);
	return n_errors;
}

static void assert_given(const struct rig *r, size_t n, const int64_t *keys)
{
	assert_int_equal(r->n_given, n);
	for (size_t i = 0; i < n; i++)
		assert_int_equal(r->given[i], keys[i]);
}

/* -- what it finds --------------------------------------------------------- */
static void test_equal_tables_give_nothing(void **state)
{
	struct rig r;
	struct compare_figures f;

	rig_init(&r, 5000);
	assert_int_equal(run(&r), 0);
	assert_given(&r, 0, NULL);
	compare_figures_of(r.c, &f);
	assert_int_equal(f.n_read, 10000);
	assert_int_equal(f.n_estimate, 10000);
	assert_int_equal(f.n_differing, 0);
	rig_free(&r);
}

static void test_of_two_ways_a_row_may_come_from_beyond_where(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	r.tables[0].is_two_way = true;
	is_out[0][3] = is_out[0][4] = true;
	rows[0][4] = 99;
	assert_int_equal(run(&r), 0);
	assert_given(&r, 1, (const int64_t[]){4});
	rig_free(&r);
}

static void test_changed_missing_and_new_rows_are_found(void **state)
{
	struct rig r;

	rig_init(&r, 5000);
	rows[0][7] = 99;
	rows[0][4000] = 0;
	rows[1][4999] = 0;
	run(&r);
	assert_given(&r, 3, (int64_t[]){7, 4000, 4999});
	rig_free(&r);
}

/* More than one bucket, and more than one batch. */
static void test_a_large_table_is_joined_by_buckets(void **state)
{
	struct rig r;

	rig_init(&r, ROWS_MAX);
	for (size_t k = 0; k < n_rows; k += 3)
		rows[1][k] = -1;
	run(&r);
	assert_int_equal(r.n_given, n_rows / 3);
	for (size_t i = 0; i < r.n_given; i++)
		assert_int_equal(r.given[i], 3 * i);
	rig_free(&r);
}

static void test_a_row_that_takes_no_part_is_none(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	is_out[0][1] = true; /* it left: the other side is to lose it */
	is_out[1][2] = true;
	rows[0][2] = 0; /* it was never ours */
	is_out[0][3] = is_out[1][3] = true;
	run(&r);
	assert_given(&r, 1, (int64_t[]){1});
	rig_free(&r);
	rig_init(&r, 10);
	is_out[0][1] = true;
	r.sides[0].keeps_left = true;
	run(&r);
	assert_given(&r, 0, NULL);
	rig_free(&r);
}

/* -- while changes are on their way ---------------------------------------- */
static void arrive_late(void)
{
	rows[1][3] = rows[0][3];
}

static void test_what_was_on_its_way_is_no_difference(void **state)
{
	struct rig r;
	struct compare_figures f;

	rig_init(&r, 10);
	r.arrive = arrive_late;
	rows[0][3] = 77;
	rows[0][5] = 88;
	run(&r);
	assert_given(&r, 1, (int64_t[]){5});
	compare_figures_of(r.c, &f);
	assert_int_equal(f.n_differing, 1);
	rig_free(&r);
}

static void arrive_in_vain(void)
{
	rows[1][3] = 4;
}

/* One side told the row, and not that it deleted it. */
static void test_what_was_on_its_way_and_is_gone_is_a_difference(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	r.arrive_first = arrive_in_vain;
	rows[0][3] = rows[1][3] = 0;
	run(&r);
	assert_given(&r, 1, (int64_t[]){3});
	rig_free(&r);
}

static void never_rest(void)
{
	rows[0][3]++;
}

static void test_a_row_that_never_rests_is_given_at_last(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	r.arrive = never_rest;
	rows[0][3] = 77;
	run(&r);
	assert_given(&r, 1, (int64_t[]){3});
	rig_free(&r);
}

/* -- for people ------------------------------------------------------------ */
static struct compare_figures run_still(struct rig *r)
{
	struct compare_figures f;

	compare_free(r->c);
	r->spec.still_us = 2000000;
	r->c = compare_new(&r->spec);
	run(r);
	compare_figures_of(r->c, &f);
	return f;
}

static void test_a_difference_that_stands_still_is_real(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	rows[0][3] = 77;
	assert_int_equal(run_still(&r).n_differing, 1);
	assert_given(&r, 1, (int64_t[]){3});
	assert_int_equal(compare_rows(r.c, 0), 10);
	assert_true(r.now_us >= 2000000);
	rig_free(&r);
}

static int count_look_ups(size_t n_differing, bool is_slow)
{
	struct rig r;

	rig_init(&r, 100);
	for (size_t k = 0; k < n_differing; k++)
		rows[0][k] = 777;
	n_look_ups = 0;
	slow_clock_us = is_slow ? &r.now_us : NULL;
	const uint64_t n_found = run_still(&r).n_differing;

	slow_clock_us = NULL;
	assert_int_equal(n_found, n_differing);
	rig_free(&r);
	return n_look_ups;
}

/* The last look follows the watermark. */
static void test_a_scanned_side_is_sampled_while_that_is_cheap(void **state)
{
	const int n_costly = fake.read.seek ? 16 : 1;

	assert_int_equal(count_look_ups(1, false), 16 + 1);
	assert_int_equal(count_look_ups(100, false), n_costly + 1);
	assert_int_equal(count_look_ups(1, true), n_costly + 1);
}

static void test_people_hear_of_no_row_that_never_rests(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	r.arrive = never_rest;
	rows[0][3] = 77;
	struct compare_figures f = run_still(&r);
	assert_given(&r, 0, NULL);
	assert_int_equal(f.n_differing, 0);
	assert_int_equal(f.n_moving, 1);
	rig_free(&r);
}

/* Its change may be what has not arrived, though it stands still. */
static void test_nothing_is_real_while_changes_are_under_way(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	r.has_arrived = false;
	rows[0][3] = 77;
	struct compare_figures f = run_still(&r);
	assert_given(&r, 0, NULL);
	assert_int_equal(f.n_moving, 1);
	rig_free(&r);
}

/* Somebody who is far behind does not hold it up for ever. */
static void test_it_waits_for_arrivals_only_so_long(void **state)
{
	struct rig r;

	rig_init(&r, 10);
	r.has_arrived = false;
	rows[0][3] = 77;
	run(&r);
	assert_given(&r, 1, (int64_t[]){3});
	assert_true(r.now_us >= 5000000 && r.now_us < 20000000);
	rig_free(&r);
}

static uint64_t count_keyless_differences(struct rig *r)
{
	struct compare_figures f;
	const struct bytes *keys;
	int64_t wait_us = 0;
	struct err e;
	int rc;

	compare_free(r->c);
	r->fields[0].is_key = false;
	r->spec.still_us = 1000;
	r->c = compare_new(&r->spec);
	while ((rc = compare_step(r->c, &wait_us, &e)) > 0) {
		r->now_us += wait_us;
		(void)compare_take(r->c, &keys, 1000);
	}
	assert_int_equal(rc, 0);
	compare_figures_of(r->c, &f);
	return f.n_differing;
}

static void test_only_a_snapshot_confirms_a_keyless_difference(void **state)
{
	struct rig r;

	if (!fake.read.seek)
		return; /* every scan is a snapshot */
	rig_init(&r, 10);
	rows[0][3] = 77;
	r.arrive = arrive_late;
	assert_int_equal(count_keyless_differences(&r), 0);
	assert_int_equal(n_snapshots, 0);

	moving_row = 5;
	rows[1][7] = 0;
	assert_int_equal(count_keyless_differences(&r), 1);
	assert_int_equal(n_snapshots, SIDES);
	rig_free(&r);
}

/* -- errors ---------------------------------------------------------------- */
static void test_it_goes_on_behind_an_error(void **state)
{
	for (int at = 1; at < 12; at++) {
		struct rig r;
		struct compare_figures f;

		rig_init(&r, 3500);
		rows[0][7] = 99;
		rows[1][3400] = 0;
		fail_in = at;
		assert_in_range(run(&r), 0, 1);
		assert_given(&r, 2, (int64_t[]){7, 3400});
		compare_figures_of(r.c, &f);
		assert_int_equal(f.n_read, 6999);
		rig_free(&r);
	}
}

static int stuck_next(struct reader_handle *h, size_t max,
		      const struct reader_sink *sink, struct err *e)
{
	return 1;
}

static void test_a_reader_that_cannot_advance_fails(void **state)
{
	struct connector stuck = fake;
	struct err e = {0};
	int64_t wait_us;
	struct rig r;
	int rc = 1;

	if (!fake.read.seek)
		return; /* a scan has no position */
	rig_init(&r, 10);
	stuck.read.next = stuck_next;
	r.compared[1].connector = &stuck;
	while (rc > 0)
		rc = compare_step(r.c, &wait_us, &e);
	assert_int_equal(rc, ERR_DATA);
	assert_contains(e.text, "a key that cannot be read");
	rig_free(&r);
}

static void test_no_folder_is_said(void **state)
{
	struct rig r;
	int64_t wait_us;
	struct err e = {0};

	if (fake.read.seek)
		return; /* ranges need no spool */
	rig_init(&r, 10);
	r.spec.folder = "/nowhere/at/all";
	compare_free(r.c);
	r.c = compare_new(&r.spec);
	int rc = 1;
	while (rc > 0)
		rc = compare_step(r.c, &wait_us, &e);
	assert_int_equal(rc, ERR_IO);
	assert_contains(e.text, "/nowhere/at/all");
	rig_free(&r);
}

/* -- the spool ------------------------------------------------------------- */
static void test_spool_gives_back_what_it_got(void **state)
{
	enum { LISTS = 3, RECORDS = 3000 };
	struct spool *s = NULL;
	struct value_buf out = {0};
	size_t count[LISTS] = {0}, sum = 0;
	char large[3 * SPOOL_BLOCK_BYTES];

	assert_int_equal(spool_open(&s, "/tmp", LISTS, NULL), 0);
	memset(large, 'x', sizeof large);
	for (size_t i = 0; i < RECORDS; i++) {
		struct bytes b = {(const uint8_t *)large, i % 97};
		if (i == 1500)
			b.len = sizeof large;
		count[i % LISTS]++;
		sum += b.len;
		assert_int_equal(spool_put(s, i % LISTS, b, NULL), 0);
	}
	for (size_t l = 0; l < LISTS; l++) {
		out.len = 0;
		assert_int_equal(spool_read(s, l, &out, NULL), 0);
		struct value_reader in = value_reader(value_buf_view(&out));
		for (; in.at != in.end; count[l]--) {
			sum -= value_read_bytes(&in).len;
			assert_false(in.is_bad);
		}
		assert_int_equal(count[l], 0);
	}
	assert_int_equal(sum, 0);
	value_buf_free(&out);
	spool_close(s);
}

static uint64_t lossy_digest(const struct value *v)
{
	Synod__Definition__Field field, *fields[] = {&field};
	Synod__Definition__Table table;
	struct value value = *v;
	const struct reader_row row = {.values = &value, .n_values = 1};
	struct value_buf buf = {0};

	synod__definition__field__init(&field);
	synod__definition__table__init(&table);
	field.is_lossy = true;
	table.fields = fields;
	table.n_fields = 1;
	uint64_t digest = compare_digest(&table, &row, &buf);
	value_buf_free(&buf);
	return digest;
}

/* A system that fills a text up, or rounds a time, loses nothing else. */
static void test_what_may_lose_is_compared_as_far_as_it_is_kept(void **state)
{
	const struct value one = text_value("one"),
			   filled = text_value("one  "),
			   other = text_value("other"),
			   null = {.state = VALUE_NULL};
	const struct value exact = {
		.state = VALUE_SET, .type = VALUE_TIMESTAMP, .i64 = 1234567};
	struct value rounded = exact;

	rounded.i64 = 1235000;
	assert_true(lossy_digest(&one) == lossy_digest(&filled));
	assert_true(lossy_digest(&one) != lossy_digest(&other));
	assert_true(lossy_digest(&one) != lossy_digest(&null));
	assert_true(lossy_digest(&exact) == lossy_digest(&rounded));
	assert_true(lossy_digest(&exact) != lossy_digest(&null));
}

static void test_a_kept_row_that_left_holds_is_no_difference(void **state)
{
	struct rig r;

	rig_init(&r, 1);
	for (int keeps = 0; keeps < 2; keeps++) {
		struct compare_cell cells[SIDES] = {
			{.foreign = catalog_bit(2),
			 .digest = 1,
			 .is_there = true,
			 .is_in = true},
			{.digest = 2, .is_there = true, .is_in = true}};

		r.table.keeps_deleted = keeps;
		compare_parts(cells, r.compared, SIDES);
		assert_int_equal(compare_differs(cells, SIDES, &r.tables[0]),
				 !keeps);
	}
	rig_free(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_of_two_ways_a_row_may_come_from_beyond_where),
		cmocka_unit_test(
			test_a_kept_row_that_left_holds_is_no_difference),
		cmocka_unit_test(
			test_what_may_lose_is_compared_as_far_as_it_is_kept),
		cmocka_unit_test(test_equal_tables_give_nothing),
		cmocka_unit_test(test_changed_missing_and_new_rows_are_found),
		cmocka_unit_test(test_a_large_table_is_joined_by_buckets),
		cmocka_unit_test(test_a_row_that_takes_no_part_is_none),
		cmocka_unit_test(test_what_was_on_its_way_is_no_difference),
		cmocka_unit_test(
			test_what_was_on_its_way_and_is_gone_is_a_difference),
		cmocka_unit_test(test_a_row_that_never_rests_is_given_at_last),
		cmocka_unit_test(test_a_difference_that_stands_still_is_real),
		cmocka_unit_test(
			test_a_scanned_side_is_sampled_while_that_is_cheap),
		cmocka_unit_test(test_people_hear_of_no_row_that_never_rests),
		cmocka_unit_test(
			test_nothing_is_real_while_changes_are_under_way),
		cmocka_unit_test(test_it_waits_for_arrivals_only_so_long),
		cmocka_unit_test(test_it_goes_on_behind_an_error),
		cmocka_unit_test(test_no_folder_is_said),
		cmocka_unit_test(test_a_reader_that_cannot_advance_fails),
		cmocka_unit_test(
			test_only_a_snapshot_confirms_a_keyless_difference),
		cmocka_unit_test(test_spool_gives_back_what_it_got),
	};

	const int n_failed =
		cmocka_run_group_tests_name("full scan", tests, NULL, NULL);

	fake.read.seek = fake_seek;
	return n_failed +
	       cmocka_run_group_tests_name("ranges", tests, NULL, NULL);
}
