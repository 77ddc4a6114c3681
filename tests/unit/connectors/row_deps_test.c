/* Rows that refer to rows: who can be written, and in which order. */
#include "connectors/interface/row_deps.h"

#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/apply_row.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static const struct row_deps_key key = {
	.parent = "t", .n = 1, .columns = {"id"}};

/* A row of that name, which refers to another one that is not there yet; 0: to
 * none. */
static void add(struct row_deps *r, uint64_t name, uint64_t parent)
{
	size_t row = row_deps_add_row(r);

	row_deps_provide(r, row, name);
	if (parent)
		row_deps_require(r, row, parent, &key);
}

static void test_parent_comes_first(void **state)
{
	struct row_deps *r = row_deps_new();
	size_t out[3];

	add(r, 1, 3);
	add(r, 2, 1);
	add(r, 3, 0);
	assert_int_equal(row_deps_ready(r, out), 3);
	assert_int_equal(out[0], 2);
	assert_int_equal(out[1], 0);
	assert_int_equal(out[2], 1);
	row_deps_free(r);
}

static void test_orphan_waits_with_all_that_refer_to_it(void **state)
{
	struct row_deps *r = row_deps_new();
	size_t out[4];

	add(r, 1, 9); /* nobody brings it */
	add(r, 2, 1);
	add(r, 3, 2);
	add(r, 4, 0);
	assert_int_equal(row_deps_ready(r, out), 1);
	assert_int_equal(out[0], 3);
	assert_ptr_equal(row_deps_blocker(r, 2), &key);
	assert_null(row_deps_blocker(r, 3));
	row_deps_free(r);
}

static void test_circle_goes_together(void **state)
{
	struct row_deps *r = row_deps_new();
	size_t out[4];

	add(r, 5, 1); /* refers to the circle */
	add(r, 1, 2);
	add(r, 2, 1);
	add(r, 3, 3); /* to itself */
	assert_int_equal(row_deps_ready(r, out), 4);
	assert_int_equal(out[0], 2);
	assert_int_equal(out[1], 1);
	assert_int_equal(out[2], 0);
	row_deps_free(r);
}

static void test_long_chain_is_no_deep_one(void **state)
{
	enum { N = 100000 };
	struct row_deps *r = row_deps_new();
	size_t *out = mem_zero(N, sizeof *out);

	for (uint64_t i = 1; i <= N; i++)
		add(r, i, i < N ? i + 1 : 0);
	assert_int_equal(row_deps_ready(r, out), N);
	assert_int_equal(out[0], N - 1);
	free(out);
	row_deps_free(r);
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
	const struct row_deps_target ask = {.fit = fit_second};
	struct row_deps *r = row_deps_new();
	size_t out[2];

	assert_int_equal(row_deps_add_rows(r, &ask, rows, 2, NULL), 0);
	assert_int_equal(row_deps_ready(r, out), 1);
	assert_int_equal(out[0], 1);
	row_deps_free(r);
}

/* -- facts ----------------------------------------------------------------- */
static void test_fact_is_read_as_it_was_written(void **state)
{
	const struct foreign_key_fact fact = {.child_id = 7,
					      .parent_id = 12,
					      .n = 2,
					      .fields = {0, 3},
					      .parent_fields = {1, 0},
					      .on_delete = FOREIGN_KEY_CASCADE,
					      .on_update =
						      FOREIGN_KEY_SET_NULL};
	struct foreign_key_fact again;
	struct arena arena;

	arena_init(&arena, 256);
	assert_true(foreign_key_fact_read(foreign_key_fact_text(&fact, &arena),
					  &again));
	assert_memory_equal(&fact, &again, sizeof fact);
	assert_false(foreign_key_fact_read("7 12 1", &again));
	assert_false(foreign_key_fact_read("7 12 9 0 1 1", &again));
	assert_false(foreign_key_fact_read("7 12 1 0 1 x", &again));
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
	struct foreign_keys r = {.arena = &arena};
	foreign_keys_add_trigger(&r, tables, 2, &tables[1], guard);
	foreign_keys_order(&r, tables, 2, order);
	assert_int_equal(order[0], 1);
	r.n = 0;
	struct foreign_key *k = foreign_keys_add(&r);
	k->child = &tables[1];
	k->parent = &tables[0];
	foreign_keys_add_trigger(&r, tables, 2, &tables[1], guard);
	foreign_keys_order(&r, tables, 2, order);
	assert_int_equal(order[0], 0);
	arena_free(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_a_trigger_asks_comes_behind),
		cmocka_unit_test(test_parent_comes_first),
		cmocka_unit_test(test_orphan_waits_with_all_that_refer_to_it),
		cmocka_unit_test(test_circle_goes_together),
		cmocka_unit_test(test_a_row_waits_for_a_column_that_holds_it),
		cmocka_unit_test(test_long_chain_is_no_deep_one),
		cmocka_unit_test(test_fact_is_read_as_it_was_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
