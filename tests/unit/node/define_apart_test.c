/* Two databases that were filled apart: one number is two things, and one row
 * takes the place of another. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "define_fake.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"a", "customer", "id", "INTEGER", VALUE_INT64, .is_key = true,
	 .is_counted = true},
	{"a", "customer", "name", "TEXT", VALUE_TEXT, .is_key = false},
	{"a", "customer", "state", "TEXT", VALUE_TEXT, .is_key = false},
	{"b", "customer", "id", "INTEGER", VALUE_INT64, .is_key = true,
	 .is_counted = true},
	{"b", "customer", "name", "TEXT", VALUE_TEXT, .is_key = false},
	{"b", "customer", "state", "TEXT", VALUE_TEXT, .is_key = false},
	{.table = NULL},
};

#define TEXT(more)                             \
	"synod: 1\n"                           \
	"connections:\n"                       \
	"  a: { type: sqlite, path: /a.db }\n" \
	"  b: { type: sqlite, path: /b.db }\n" \
	"syncs: { s: { between: [a, b], tables: [customer]" more " } }\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){
		.columns = columns, .has_types = true, .level = LEVEL_NOW};
	return 0;
}

/* What stands in the way of the text with these rows; free it. */
static char *failed(const char *text, const struct fake_row *rows, size_t *n)
{
	struct fake_plan p;

	fake_world.rows = rows;
	fake_next(&p, text, NULL, false);
	char *lines = mem_strdup(p.lines);
	*n = p.plan.n_failed;
	fake_plan_clear(&p);
	return lines;
}

static void test_other_rows_under_the_same_numbers_stop_the_plan(void **state)
{
	static const struct fake_row rows[] = {
		{"a", "customer", 1, {"Ann", "new"}},
		{"a", "customer", 2, {"Bob", "new"}},
		{"b", "customer", 1, {"Chloe", "new"}},
		{"b", "customer", 2, {"Denis", "new"}},
		{"b", "customer", 3, {"Eve", "new"}},
		{.table = NULL}};
	size_t n;

	char *lines = failed(TEXT(""), rows, &n);
	assert_int_equal(n, 1);
	assert_contains(lines, "customer: 2 of 2 keys that exist on both sides "
			       "identify different rows");
	free(lines);
	/* Somebody has said whose rows count. */
	free(failed(TEXT(", initial: { authority: a }"), rows, &n));
	assert_int_equal(n, 0);
	free(failed(TEXT(", initial: { load: none }"), rows, &n));
	assert_int_equal(n, 0);
}

/* A dump that was restored, and both went on. */
static void test_a_copy_that_was_used_since_passes(void **state)
{
	static const struct fake_row rows[] = {
		{"a", "customer", 1, {"Ann", "new"}},
		{"a", "customer", 2, {"Bob", "new"}},
		{"a", "customer", 3, {"Chloe", "new"}},
		{"b", "customer", 1, {"Ann", "paid"}},
		{"b", "customer", 2, {"Bob", "paid"}},
		{"b", "customer", 3, {"Chloe", "gone"}},
		{.table = NULL}};
	size_t n;

	char *lines = failed(TEXT(""), rows, &n);
	assert_int_equal(n, 0);
	assert_lacks(lines, "!");
	free(lines);
}

static void test_a_side_without_rows_passes(void **state)
{
	static const struct fake_row rows[] = {
		{"b", "customer", 1, {"Ann", "new"}}, {.table = NULL}};
	size_t n;

	char *lines = failed(TEXT(""), rows, &n);
	assert_int_equal(n, 0);
	assert_lacks(lines, "have rows");
	free(lines);
}

static const struct fake_row on_both[] = {{"a", "customer", 1, {"Ann", "new"}},
					  {"b", "customer", 1, {"Ann", "paid"}},
					  {.table = NULL}};

static void test_the_plan_says_whose_rows_win_at_first(void **state)
{
	static const char *const cases[][2] = {
		{TEXT(""),
		 "both sides have rows; where rows with the same key differ, "
		 "the row of a wins, but its empty columns get the other row's "
		 "values; "
		 "at most the last 100000 losing rows are recorded: "
		 "synodctl conflict "
		 "list s --kind initial"},
		{TEXT(", conflicts: { default: { prefer: b } }"),
		 "row of b wins, but its empty columns get the other row's "
		 "values; at most the last"},
		{TEXT(", conflicts: { fields: { state: { authority: b } } }"),
		 "differ, column rules resolve customer.state; in the other "
		 "columns the row of a wins"},
		{TEXT(", initial: { authority: b }"),
		 "row of b wins, including its NULLs; rows that lose to this "
		 "authority are not recorded as conflicts"}};
	size_t n;

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char *lines = failed(cases[i][0], on_both, &n);
		assert_contains(lines, cases[i][1]);
		free(lines);
	}
}

static void test_without_a_first_load_nothing_is_said_of_it(void **state)
{
	struct fake_plan first, next;
	size_t n;

	char *lines = failed(TEXT(", initial: { load: none }"), on_both, &n);
	fake_next(&first, TEXT(""), NULL, false);
	fake_next(&next, TEXT(""), &first, false);

	assert_lacks(lines, "have rows");
	assert_contains(first.lines, "have rows");
	assert_lacks(next.lines, "have rows");
	free(lines);
	fake_plan_clear(&next);
	fake_plan_clear(&first);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup(name, setup)
		TEST(test_other_rows_under_the_same_numbers_stop_the_plan),
		TEST(test_a_copy_that_was_used_since_passes),
		TEST(test_a_side_without_rows_passes),
		TEST(test_the_plan_says_whose_rows_win_at_first),
		TEST(test_without_a_first_load_nothing_is_said_of_it),
#undef TEST
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
