/* What people are told of two sides: rows of each, who lacks which row, and
 * which values differ; but not of a row that is under way. */
#include "node/diff/differ.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "declare.h"
#include "heal_sides.h"
#include "tests/unit/unit.h"

enum { ROWS_MAX = 50 };

struct rig {
	struct declare declare;
	struct catalog *catalog;
	struct connector_secrets secrets; /* carries the sides */
	struct sides sides;
	struct differ differ;
	size_t rows_max;
	Synod__Admin__CompareTable result;
	int64_t now_us;
	uint64_t arrived;
	void (*each_wait)(struct rig *r);
};

static uint64_t decided(void *ctx)
{
	return 7;
}

static uint64_t arrived(void *ctx, uint32_t sync_id)
{
	assert_int_equal(sync_id, 1);
	return ((struct rig *)ctx)->arrived;
}

static int64_t now_us(void *ctx)
{
	return ((struct rig *)ctx)->now_us;
}

static const struct connector *find_connector(void *ctx, const char *type)
{
	return &sides_connector;
}

static int setup(void **state)
{
	struct rig *r = mem_zero(1, sizeof *r);

	declare_pair(&r->declare);
	r->catalog = catalog_of(&r->declare.d);
	r->secrets.ctx = &r->sides;
	sides_init(&r->sides);
	r->differ.spec = (struct task_spec){.catalog = r->catalog,
					    .target = {.secrets = &r->secrets},
					    .scratch = "/tmp"};
	r->differ.ports = (struct task_ports){.ctx = r,
					      .decided = decided,
					      .arrived = arrived,
					      .now_us = now_us,
					      .connector = find_connector};
	r->arrived = 7;
	r->rows_max = ROWS_MAX;
	r->differ.sync_id = r->differ.table_id = 1;
	*state = r;
	return 0;
}

static int teardown(void **state)
{
	struct rig *r = *state;

	differ_clear(&r->differ);
	assert_int_equal(r->sides.n_open_readers, 0);
	catalog_free(r->catalog);
	declare_free(&r->declare);
	sides_clear(&r->sides);
	free(r);
	return 0;
}

/* To the end, or to an error. */
static int run(struct rig *r, struct err *e)
{
	int64_t wait_us = 0;
	int rc;

	differ_init(&r->differ, r->rows_max);
	while ((rc = differ_step(&r->differ, &wait_us, e)) > 0) {
		r->now_us += wait_us;
		if (wait_us && r->each_wait)
			r->each_wait(r);
	}
	r->result = *r->differ.results[0];
	return rc;
}

static const Synod__Admin__CompareRow *row_of(struct rig *r, const char *key)
{
	for (size_t i = 0; i < r->differ.report.n; i++)
		if (strcmp(r->differ.report.rows[i].row->key, key) == 0)
			return r->differ.report.rows[i].row;
	fail_msg("nothing is told of %s", key);
	return NULL;
}

static void make_equal(struct rig *r)
{
	for (int i = 0; i < SIDES_ROWS; i++)
		r->sides.rows[1][i] = r->sides.rows[0][i];
}

/* -- tests ----------------------------------------------------------------- */
static void test_each_row_says_who_lacks_it_or_what_differs(void **state)
{
	struct rig *r = *state;
	struct err e;

	assert_int_equal(run(r, &e), 0);
	assert_int_equal(r->result.n_differing, 3);
	assert_int_equal(r->differ.report.n, 3);
	const Synod__Admin__CompareRow *row = row_of(r, "id=7");
	assert_int_equal(row->n_lacking, 0);
	assert_int_equal(row->n_fields, 1);
	assert_string_equal(row->fields[0]->name, "name");
	assert_int_equal(row->fields[0]->n_values, 2);
	assert_string_equal(row->fields[0]->values[0], "paris: 1");
	assert_string_equal(row->fields[0]->values[1], "rome: 1007");
	row = row_of(r, "id=8");
	assert_int_equal(row->n_fields, 0);
	assert_int_equal(row->n_lacking, 1);
	assert_string_equal(row->lacking[0], "paris");
	assert_string_equal(row_of(r, "id=9")->lacking[0], "rome");
}

static void test_equal_sides_have_the_same_rows(void **state)
{
	struct rig *r = *state;
	struct err e;

	make_equal(r);
	assert_int_equal(run(r, &e), 0);
	assert_int_equal(r->result.n_differing, 0);
	assert_int_equal(r->differ.report.n, 0);
	assert_int_equal(r->result.n_sides, 2);
	for (size_t i = 0; i < 2; i++)
		assert_int_equal(r->result.sides[i]->n_rows, SIDES_ROWS - 1);
}

static void test_rows_beyond_the_limit_are_counted(void **state)
{
	struct rig *r = *state;
	struct err e;

	r->rows_max = 1;
	assert_int_equal(run(r, &e), 0);
	assert_int_equal(r->differ.report.n, 1);
	assert_int_equal(r->result.n_differing, 3);
}

static void test_given_keys_are_described_without_a_scan(void **state)
{
	struct rig *r = *state;
	struct arena arena;
	struct bytes keys[3];
	struct err e;

	arena_init(&arena, 1024);
	for (int i = 0; i < 3; i++) {
		struct value_buf buf = {0};

		change_key(
			&buf,
			&(struct value){VALUE_SET, VALUE_INT64, .i64 = 8 - i},
			1);
		keys[i] = value_buf_end(&buf, &arena);
		value_buf_free(&buf);
	}
	r->differ.keys = keys;
	r->differ.n_keys = 3;

	assert_int_equal(run(r, &e), 0);

	arena_free(&arena);
	assert_int_equal(r->differ.n_read, 0);
	assert_int_equal(r->differ.report.n, 2);
	assert_string_equal(r->differ.report.rows[0].row->key, "id=8");
	const Synod__Admin__CompareField *f = row_of(r, "id=7")->fields[0];
	assert_string_equal(f->values[1], "rome: 1007");
}

static void arrive_late(struct rig *r)
{
	if (r->now_us < 3000000)
		return;
	make_equal(r);
	r->arrived = 7;
}

static void test_what_arrives_late_is_no_difference(void **state)
{
	struct rig *r = *state;
	struct err e;

	r->arrived = 6;
	r->each_wait = arrive_late;
	assert_int_equal(run(r, &e), 0);
	assert_int_equal(r->result.n_differing, 0);
	assert_int_equal(r->result.n_moving, 0);
	assert_int_equal(r->differ.report.n, 0);
}

static void test_a_side_that_is_away_is_named(void **state)
{
	struct rig *r = *state;
	struct err e;

	r->sides.is_away = true;
	assert_int_equal(run(r, &e), ERR_NETWORK);
	assert_string_equal(e.text, "rome: rome is not reached");
	assert_int_equal(r->differ.failed_id, 2);
}

static bool is_unreadable(const Synod__Definition__Connection *c,
			  const char *table)
{
	return strcmp(c->name, "rome") == 0;
}

static const struct connector *find_unreadable(void *ctx, const char *type)
{
	static struct connector kind;

	kind = sides_connector;
	kind.trees.is_unreadable = is_unreadable;
	return &kind;
}

static void test_a_side_that_is_only_written_is_not_compared(void **state)
{
	struct rig *r = *state;
	struct err e = {0};

	r->differ.ports.connector = find_unreadable;

	assert_int_equal(run(r, &e), 0);
	assert_non_null(strstr(r->result.problem,
			       "rome: the table cannot be read back"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_each_row_says_who_lacks_it_or_what_differs),
		TEST(test_equal_sides_have_the_same_rows),
		TEST(test_rows_beyond_the_limit_are_counted),
		TEST(test_given_keys_are_described_without_a_scan),
		TEST(test_what_arrives_late_is_no_difference),
		TEST(test_a_side_that_is_away_is_named),
		TEST(test_a_side_that_is_only_written_is_not_compared),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
