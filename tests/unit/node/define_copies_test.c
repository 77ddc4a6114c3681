/* Copies that are put back, and keys that servers number. */
#include <stdio.h>

#include "base/bytes.h"
#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/resend.h"
#include "proto/value.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"a", "ev", "id", "INTEGER", VALUE_INT64, .is_key = true,
	 .is_counted = true},
	{"b", "ev", "id", "INTEGER", VALUE_INT64, .is_key = true,
	 .is_counted = true},
	{"c", "ev", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"a", "p", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"a", "p", "mail", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"a", "p", "born", "TEXT", VALUE_TEXT, .is_nullable = false},
	{"b", "p", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"b", "p", "mail", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"b", "p", "born", "TEXT", VALUE_TEXT, .is_nullable = false},
	{.table = NULL},
};

#define THREE                                  \
	"synod: 1\n"                           \
	"connections:\n"                       \
	"  a: { type: sqlite, path: /a.db }\n" \
	"  b: { type: sqlite, path: /b.db }\n" \
	"  c: { type: sqlite, path: /c.db }\n"
#define COPY(to) THREE "syncs: { rep: { from: a, to: " to ", tables: [ev] } }\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){
		.columns = columns, .has_types = true, .level = LEVEL_NOW};
	return 0;
}

static uint32_t load_of(const Synod__Definition__Definition *d)
{
	return resend_stamp(d->syncs[0]->tables[0]->sides[0]);
}

static void test_a_copy_that_is_put_back_is_compared(void **state)
{
	struct fake_plan made, gone, back, more;

	assert_int_equal(load_of(fake_next(&made, COPY("b"), NULL, true)), 0);
	assert_int_equal(made.plan.definition->n_copies, 0);
	assert_int_equal(fake_next(&gone, THREE, &made, true)->n_copies, 1);
	assert_int_equal(load_of(fake_next(&back, COPY("b"), &gone, true)),
			 RESEND_COMPARISON_STEP);
	assert_int_equal(back.plan.definition->n_copies, 0);
	assert_contains(
		back.lines,
		"rows that the source does not have will be deleted from it");
	/* One of them may have rows of its own. */
	assert_int_equal(load_of(fake_next(&more, COPY("[b, c]"), &gone, true)),
			 0);
	fake_plan_clear(&more);
	fake_plan_clear(&back);
	fake_plan_clear(&gone);
	fake_plan_clear(&made);
}

static void test_of_two_ways_the_plan_says_what_comes_back(void **state)
{
	static const char both[] =
		THREE "syncs: { s: { between: [a, b], tables: [ev] } }\n";
	struct fake_plan made, gone, back, copy;

	(void)fake_next(&made, both, NULL, true);
	(void)fake_next(&gone, THREE, &made, true);
	assert_int_equal(load_of(fake_next(&back, both, &gone, true)), 0);
	assert_contains(back.lines,
			"deleted on only one side since then will reappear");
	/* What b has made since is no copy. */
	assert_int_equal(load_of(fake_next(&copy, COPY("b"), &gone, true)), 0);
	fake_plan_clear(&copy);
	fake_plan_clear(&back);
	fake_plan_clear(&gone);
	fake_plan_clear(&made);
}

#define PEOPLE(sync, table)                                                  \
	THREE "syncs: { rep: { " sync ", tables: [{ table: p" table " }] } " \
	      "}\n"
#define ONE_WAY "from: a, to: b"

static const Synod__Definition__Table *table_of(const struct fake_plan *p)
{
	return p->plan.definition->syncs[0]->tables[0];
}

static void assert_says(struct fake_plan *p, const char *text)
{
	assert_contains(p->lines, text);
}

static void test_another_filter_is_compared_in_place_of_a_load(void **state)
{
	struct fake_plan made, less, left;

	(void)fake_next(&made, PEOPLE(ONE_WAY, ""), NULL, true);
	(void)fake_next(&less, PEOPLE(ONE_WAY, ", where: { a: id > 5 }"), &made,
			true);
	(void)fake_next(
		&left,
		PEOPLE(ONE_WAY, ", where: { a: id > 5, on_leave: keep }"),
		&made, true);

	assert_int_equal(resend_since(0, table_of(&less)->sides[0]),
			 RESEND_COMPARISON);
	assert_int_equal(resend_since(0, table_of(&less)->sides[1]),
			 RESEND_COMPARISON);
	assert_says(&less, "rows that the source lacks or the filter excludes "
			   "are deleted");
	assert_says(&left, "rows that no longer match the filter are kept");
	fake_plan_clear(&left);
	fake_plan_clear(&less);
	fake_plan_clear(&made);
}

static void test_a_column_that_goes_is_cleared_or_said_to_stay(void **state)
{
	static const char text[] = PEOPLE(ONE_WAY, ", fields: [id]");
	struct fake_plan made, less, again;

	(void)fake_next(&made, PEOPLE(ONE_WAY, ""), NULL, true);
	(void)fake_next(&less, text, &made, true);
	(void)fake_next(&again, text, &less, true);

	assert_says(&less, "column mail is no longer synced; its values in");
	assert_says(&less, "the values of column born remain in b");
	assert_says(&less, "ALTER TABLE \"p\" DROP COLUMN \"born\";");
	assert_int_equal(table_of(&again)->id, table_of(&less)->id);
	assert_int_equal(table_of(&again)->sides[1]->n_cleared, 1);
	assert_string_equal(table_of(&again)->sides[1]->cleared[0], "mail");
	fake_plan_clear(&again);
	fake_plan_clear(&less);
	fake_plan_clear(&made);
}

static void test_deletes_are_kept_by_copies_alone(void **state)
{
	struct fake_plan all, but, both;

	(void)fake_next(&all, PEOPLE(ONE_WAY ", deletes: keep", ""), NULL,
			true);
	(void)fake_next(&but,
			PEOPLE(ONE_WAY ", deletes: keep", ", deletes: follow"),
			&all, true);
	fake_plan(&both, PEOPLE("between: [a, b]", ", deletes: keep"), NULL,
		  true);

	assert_true(table_of(&all)->keeps_deleted);
	assert_false(table_of(&but)->keeps_deleted);
	assert_says(&but, "keep  ->  follow; its replicas are resynchronized");
	assert_contains(both.shown, "only allowed in one-way syncs");
	fake_plan_clear(&both);
	fake_plan_clear(&but);
	fake_plan_clear(&all);
}

static const Synod__Definition__Field *key(struct fake_plan *p,
					   const char *sides)
{
	char text[512];

	snprintf(text, sizeof text,
		 THREE "syncs: { s: { between: %s, tables: [ev] } }\n", sides);
	return fake_next(p, text, NULL, true)->syncs[0]->tables[0]->fields[0];
}

static void test_keys_are_numbered_where_two_servers_do(void **state)
{
	struct fake_plan p;

	assert_true(key(&p, "[a, b]")->is_counted);
	assert_true(p.plan.definition->syncs[0]->tables[0]->fields[0]->is_long);
	fake_plan_clear(&p);
	assert_false(key(&p, "[b, c]")->is_counted);
	fake_plan_clear(&p);
	/* Nodes of an older release would not know what it says. */
	fake_world.level = LEVEL_NUMBERS - 1;
	assert_false(key(&p, "[a, b]")->is_counted);
	fake_plan_clear(&p);
}

static void test_kept_rows_are_said_to_keep_their_form(void **state)
{
#define KEPT(more) PEOPLE(ONE_WAY ", deletes: keep", more)
	struct fake_plan made, hashed, less;

	(void)fake_next(&made, KEPT(""), NULL, true);
	(void)fake_next(
		&hashed,
		KEPT(", fields: [all, { column: mail, to_b: sha256(v) }]"),
		&made, true);
	(void)fake_next(&less, KEPT(", where: { a: id > 5 }"), &made, true);

	assert_says(&hashed, "keep the old value of mail");
	assert_lacks(less.lines, "keep the old value");
	fake_plan_clear(&less);
	fake_plan_clear(&hashed);
	fake_plan_clear(&made);
}

#define ON_BOTH(...)             \
	{"a", __VA_ARGS__},      \
	{                        \
		"b", __VA_ARGS__ \
	}
#define LONG_KEY(table)                                             \
	ON_BOTH(table, "id", "bigint", VALUE_INT64, .is_key = true, \
		.is_counted = true)

static void test_a_column_named_after_a_table_limits_its_keys(void **state)
{
	static const struct fake_column shop[] = {
		LONG_KEY("sales"),
		ON_BOTH("sales", "customer_id", "integer", VALUE_INT64,
			.is_nullable = true),
		ON_BOTH("sales", "address_id", "integer", VALUE_INT64,
			.is_nullable = true),
		ON_BOTH("sales", "category_id", "integer", VALUE_INT64,
			.is_nullable = true),
		ON_BOTH("sales", "Shop_ID", "integer", VALUE_INT64,
			.is_nullable = true),
		LONG_KEY("shop"),
		LONG_KEY("customers"),
		LONG_KEY("customers2"),
		LONG_KEY("categories"),
		LONG_KEY("addresses"),
		{.table = NULL},
	};
	struct fake_plan p;

	fake_world.columns = shop;
	const Synod__Definition__Sync *s =
		fake_next(&p,
			  "synod: 1\n"
			  "connections:\n"
			  "  a: { type: postgresql, database: a }\n"
			  "  b: { type: postgresql, database: b }\n"
			  "syncs: { s: { between: [a, b], tables: [sales, "
			  "customers2, shop, customers, categories, "
			  "addresses] } }\n",
			  NULL, true)
			->syncs[0];

	assert_int_equal(s->n_tables, 6);
	for (size_t i = 0; i < s->n_tables; i++)
		assert_int_equal(s->tables[i]->fields[0]->is_long, i < 2);
	fake_plan_clear(&p);
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_kept_rows_are_said_to_keep_their_form),
		TEST(test_a_copy_that_is_put_back_is_compared),
		TEST(test_of_two_ways_the_plan_says_what_comes_back),
		TEST(test_another_filter_is_compared_in_place_of_a_load),
		TEST(test_a_column_that_goes_is_cleared_or_said_to_stay),
		TEST(test_deletes_are_kept_by_copies_alone),
		TEST(test_keys_are_numbered_where_two_servers_do),
		TEST(test_a_column_named_after_a_table_limits_its_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
