/* The sample of a replica, over a table in memory: what it notices, what it
 * takes for our own doing, and what that costs. */
#include "node/task/apply/check/sample.h"

#include <string.h>

#include "base/map.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"
#include "tests/unit/unit.h"

enum { ROWS = 100, LOOK_US = LIMIT_SIGHT_MS * 1000 };

struct rig {
	struct apply apply;
	struct target_stage target;
	struct task_spec spec;
	struct task_ports ports;
	struct connector_table table;
	struct replica_sample sample;
	uint64_t rows[ROWS]; /* 0: not there */
	uint64_t n_more, touch;
	int n_finds, n_counts, error;
	int n_until_emptied; /* queries; 0: never */
	int64_t now_us;
};

static void begin_query(struct rig *r)
{
	if (r->n_until_emptied && --r->n_until_emptied == 0)
		memset(r->rows, 0, sizeof r->rows);
}

static int find(struct apply_handle *h, const struct apply_row *row,
		uint64_t *digest, struct err *e)
{
	struct rig *r = (struct rig *)h;

	begin_query(r);
	r->n_finds++;
	*digest = r->rows[row->change.key.data[0]];
	return r->error;
}

static int count(struct apply_handle *h, size_t table, uint64_t *n,
		 struct err *e)
{
	struct rig *r = (struct rig *)h;

	begin_query(r);
	r->n_counts++;
	*n = r->n_more;
	for (size_t i = 0; i < ROWS; i++)
		*n += r->rows[i] != 0;
	return 0;
}

static int64_t now_us(void *ctx)
{
	return ((const struct rig *)ctx)->now_us;
}

static int look(struct rig *r)
{
	r->now_us += LOOK_US;
	return sample_check(&r->sample, &r->apply, 0, r->touch);
}

/* By the task; 0 deletes the row. */
static void put(struct rig *r, uint8_t key, uint64_t value)
{
	const struct change c = {.op = value ? CHANGE_PUT : CHANGE_DELETE,
				 .key = {&key, 1}};

	sample_send(&r->sample, &c);
	sample_end(&r->sample, true);
	r->rows[key] = value;
	assert_int_equal(sample_read_back(&r->sample, &r->apply, 0), 0);
}

static void begin(struct rig *r)
{
	static const struct connector connector = {
		.apply = {.monitor.find = find, .monitor.count = count}};
	static Synod__Definition__Table table = {.id = 1};

	*r = (struct rig){.spec = {.connector = &connector},
			  .ports = {.ctx = r, .now_us = now_us},
			  .table = {.table = &table}};
	r->apply.spec = &r->spec;
	r->apply.ports = &r->ports;
	r->apply.handle = (struct apply_handle *)r;
	r->apply.tables.list = &r->table;
	r->apply.tables.n = 1;
	r->apply.target = &r->target;
	r->target.extra.tables = &r->table;
	for (int i = 0; i < ROWS; i++)
		put(r, (uint8_t)i, 1);
	assert_int_equal(look(r), SAMPLE_INTACT);
	r->n_finds = r->n_counts = 0;
}

static void test_sample_takes_own_writes_for_no_loss(void **state)
{
	struct rig r;

	begin(&r);

	for (unsigned i = 0; i < 1000; i++) {
		put(&r, (uint8_t)(i * i % 13), i % 3 ? i : 0);
		if (i % 7 == 0)
			assert_int_equal(look(&r), SAMPLE_INTACT);
	}
	sample_free(&r.sample);
}

static void test_sample_asks_nothing_of_a_table_at_rest(void **state)
{
	struct rig r;

	begin(&r);

	assert_int_equal(look(&r), SAMPLE_INTACT);

	assert_int_equal(r.n_finds + r.n_counts, 0);
	sample_free(&r.sample);
}

static void test_sample_outlives_writes_behind_a_restore(void **state)
{
	struct rig r;

	begin(&r);
	for (uint8_t i = 10; i < 15; i++) {
		put(&r, i, 2);
		assert_int_equal(look(&r), SAMPLE_INTACT);
	}

	for (uint8_t i = 10; i < 15; i++)
		r.rows[i] = 1;
	for (uint8_t i = 20; i < 50; i++)
		put(&r, i, 3);

	assert_int_equal(look(&r), SAMPLE_REPLACED);
	sample_free(&r.sample);
}

static void test_sample_asks_again_behind_an_error(void **state)
{
	struct rig r;

	begin(&r);
	put(&r, 50, 0);
	assert_int_equal(look(&r), SAMPLE_INTACT);

	r.rows[50] = r.touch = 1;
	r.error = ERR_BUSY;
	assert_int_equal(look(&r), ERR_BUSY);
	r.error = 0;

	assert_int_equal(look(&r), SAMPLE_REVIVED);
	sample_free(&r.sample);
}

static void test_sample_misses_a_row_and_minds_no_new_one(void **state)
{
	struct rig r;

	begin(&r);

	r.n_more = r.touch = 1;
	assert_int_equal(look(&r), SAMPLE_INTACT);
	r.rows[50] = r.touch = 0;

	assert_int_equal(look(&r), SAMPLE_EDITED);
	sample_free(&r.sample);
}

static void test_sample_knows_when_a_comparison_hides_it(void **state)
{
	uint8_t key = ROWS - 1;
	struct change c = {.op = CHANGE_READ, .key = {&key, 1}};
	struct rig r;

	begin(&r);

	assert_true(sample_is_overwritten_by(&r.sample, &c));
	key = 50;
	assert_false(sample_is_overwritten_by(&r.sample, &c));
	sample_free(&r.sample);
}

static void test_sample_counts_a_large_table_once(void **state)
{
	struct rig r;

	begin(&r);
	r.n_more = LIMIT_COUNT_ROWS;

	for (r.touch = 1; r.touch < 100; r.touch++)
		assert_int_equal(look(&r), SAMPLE_INTACT);

	assert_int_equal(r.n_counts, 1);
	sample_free(&r.sample);
}

static void test_sample_misses_an_anchor_unless_we_deleted_it(void **state)
{
	struct reader_handle *reader = NULL;
	struct rig r;

	begin(&r);
	put(&r, ROWS - 1, 0);
	assert_int_equal(sample_check_anchors(&r.sample, &r.apply, 0, &reader),
			 SAMPLE_INTACT);

	r.rows[0] = 0;

	assert_int_equal(sample_check_anchors(&r.sample, &r.apply, 0, &reader),
			 SAMPLE_REPLACED);
	sample_free(&r.sample);
}

static void empty_at_query(int query, bool is_read_back)
{
	struct rig r;

	begin(&r);
	if (!is_read_back)
		sample_forget_recent(&r.sample);
	r.touch = 1;
	r.n_until_emptied = query;

	assert_int_equal(look(&r) > SAMPLE_INTACT, is_read_back);

	assert_true(r.sample.is_emptied);
	sample_free(&r.sample);
}

static void test_sample_notices_emptying_at_any_query(void **state)
{
	for (int query = 1; query <= SAMPLE_RING_ROWS + 1; query++) {
		empty_at_query(query, true);
		empty_at_query(query, false);
	}
}

static void test_sample_is_not_emptied_by_edits_or_by_us(void **state)
{
	struct rig r;

	begin(&r);
	for (int i = 10; i < ROWS - 1; i++)
		put(&r, (uint8_t)i, 0);
	assert_int_equal(look(&r), SAMPLE_INTACT);
	assert_false(r.sample.is_emptied);

	r.rows[ROWS - 1] = 0;
	r.touch = 1;

	assert_int_equal(look(&r), SAMPLE_EDITED);
	assert_false(r.sample.is_emptied);
	sample_free(&r.sample);
}

static void test_rows_of_different_tables_have_different_digests(void **state)
{
	enum { TABLES = 4, KEYS = 2000 };
	struct map *digests = map_new();
	struct value_buf key = {0};

	for (uint32_t i = 0; i < TABLES * KEYS; i++) {
		const struct value v = {.state = VALUE_SET,
					.type = VALUE_INT64,
					.i64 = i / TABLES};

		key.len = 0;
		change_key(&key, &v, 1);
		const uint64_t d =
			task_row_digest(1 + i % TABLES, value_buf_view(&key));

		map_put(digests, (struct bytes){(const uint8_t *)&d, sizeof d},
			(struct bytes){0});
	}
	assert_int_equal(map_count(digests), TABLES * KEYS);
	value_buf_free(&key);
	map_free(digests);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sample_takes_own_writes_for_no_loss),
		cmocka_unit_test(test_sample_asks_nothing_of_a_table_at_rest),
		cmocka_unit_test(test_sample_outlives_writes_behind_a_restore),
		cmocka_unit_test(test_sample_asks_again_behind_an_error),
		cmocka_unit_test(test_sample_misses_a_row_and_minds_no_new_one),
		cmocka_unit_test(test_sample_knows_when_a_comparison_hides_it),
		cmocka_unit_test(test_sample_counts_a_large_table_once),
		cmocka_unit_test(test_sample_notices_emptying_at_any_query),
		cmocka_unit_test(test_sample_is_not_emptied_by_edits_or_by_us),
		cmocka_unit_test(
			test_sample_misses_an_anchor_unless_we_deleted_it),
		cmocka_unit_test(
			test_rows_of_different_tables_have_different_digests),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
