/* Constants, and tables that several syncs have. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/constraint/slice.h"
#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/resend.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"a", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"b", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"c", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"c", "sale", "shop", "TEXT", VALUE_TEXT, .is_key = true},
	{"c", "till", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"c", "till", "shop", "INTEGER", VALUE_INT64, .is_key = true},
	{"c", "flat", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"c", "flat", "shop", "TEXT", VALUE_TEXT, .is_key = false},
	{"c", "flat", "share", "REAL", VALUE_F64, .is_key = false},
	{.table = NULL},
};

#define THREE                                  \
	"synod: 1\n"                           \
	"connections:\n"                       \
	"  a: { type: sqlite, path: /a.db }\n" \
	"  b: { type: sqlite, path: /b.db }\n" \
	"  c: { type: sqlite, path: /c.db }\n" \
	"syncs:\n"
#define INTO(from, table, field)                                \
	"  " from ": { from: " from ", to: c, tables: [{ " from \
	": sale, c: " table ", fields: [all, " field "] }] }\n"
#define SHOP(from, table, value) \
	INTO(from, table, "{ c: shop, value: " value " }")

static int setup(void **state)
{
	fake_world = (struct fake_world){
		.columns = columns, .has_types = true, .level = LEVEL_NOW};
	return 0;
}

static void refused(const char *text, const struct fake_plan *before,
		    const char *words)
{
	struct fake_plan p;

	fake_plan(&p, text, before ? before->plan.definition : NULL, false);
	if (p.plan.definition || !strstr(p.shown, words))
		fail_msg("not '%s' but: %s", words, p.shown);
	fake_plan_clear(&p);
}

static void test_a_constant_has_the_type_of_its_column(void **state)
{
	struct fake_plan p;

	const Synod__Definition__Definition *d = fake_next(
		&p, THREE SHOP("a", "sale", "7") SHOP("b", "till", "7"), NULL,
		false);

	for (size_t i = 0; i < 2; i++) {
		const Synod__Definition__Table *t = d->syncs[i]->tables[0];
		assert_int_equal(t->n_fields, 1);
		assert_int_equal(t->sides[0]->n_constants, 0);
		assert_int_equal(t->sides[1]->n_constants, 1);
		assert_true(t->sides[1]->constants[0]->is_key);
		assert_int_equal(slice_value(t->sides[1]->constants[0]).type,
				 i ? VALUE_INT64 : VALUE_TEXT);
	}
	fake_plan_clear(&p);
}

static void test_what_is_no_constant_is_refused(void **state)
{
	refused(THREE SHOP("a", "till", "berlin"), NULL,
		"cannot store the constant 'berlin'");
	refused(THREE INTO("a", "flat", "{ c: share, value: 0.5 }"), NULL,
		"an integer or text type");
	refused(THREE INTO("a", "sale", "{ c: shp, value: x }"), NULL,
		"did you mean 'shop'");
	refused(THREE INTO("a", "sale", "{ c: country, value: x }"), NULL,
		"add it to the table and to its primary key");
	refused(THREE INTO("a", "sale", "{ value: x }"), NULL, "has no column");
	refused(THREE SHOP("a", "sale", "[x]"), NULL, "a single value");
	refused(THREE SHOP("a", "sale", "''"), NULL, "has no value");
	refused(THREE INTO("a", "sale", "{ a: id, value: 1 }"), NULL,
		"'a' is the source");
	refused(THREE SHOP("a", "sale", "x }, { column: SHOP, value: y"), NULL,
		"two constants");
	refused(THREE SHOP("a", "sale", "x }, { a: id, c: shop"), NULL,
		"has a constant and cannot also be a field");
	refused(THREE "  s: { between: [a, c], tables: [{ table: sale, fields: "
		      "[{ c: shop, value: x }] }] }\n",
		NULL, "only allowed on the target of a one-way sync");
	fake_world.level = LEVEL_SITES - 1;
	refused(THREE SHOP("a", "sale", "x"), NULL,
		"requires all nodes to be upgraded");
}

static void test_a_target_is_shared_by_constants_of_its_key(void **state)
{
	struct fake_plan first, p;

	fake_next(&first, THREE SHOP("a", "sale", "Köln"), NULL, false);
	fake_next(&p, THREE SHOP("b", "sale", "Kiel"), &first, false);

	refused(THREE SHOP("b", "sale", "'koln '"), &first,
		"a different constant");
	refused(THREE SHOP("a", "till", "1") SHOP("b", "till", "'+1'"), NULL,
		"a different constant");
	refused(THREE SHOP("a", "flat", "x") SHOP("b", "flat", "y"), NULL,
		"add 'shop' to the target's primary key");
	refused(THREE SHOP("a", "flat", "x") INTO("b", "flat", "id"), NULL,
		"{ c: COLUMN, value: ... }");
	fake_plan_clear(&p);
	fake_plan_clear(&first);
}

static void test_another_constant_is_another_table(void **state)
{
	struct fake_plan first, same, other;

	uint32_t id =
		fake_next(&first, THREE SHOP("a", "sale", "x"), NULL, false)
			->syncs[0]
			->tables[0]
			->id;

	assert_int_equal(
		fake_next(&same, THREE SHOP("a", "sale", "x"), &first, false)
			->syncs[0]
			->tables[0]
			->id,
		id);
	assert_int_not_equal(
		fake_next(&other, THREE SHOP("a", "sale", "y"), &first, false)
			->syncs[0]
			->tables[0]
			->id,
		id);
	assert_contains(other.lines, "rows with shop = x are left unchanged");
	fake_plan_clear(&other);
	fake_plan_clear(&same);
	fake_plan_clear(&first);
}

static void test_a_pattern_means_what_may_be_shared(void **state)
{
#define ALL(name, from, to, more)                                              \
	"  " name ": { from: " from ", to: " to ", tables: [{ table: '*'" more \
	" }] }\n"
#define OF(value) ", fields: [all, { c: shop, value: " value " }]"
	static const char *const texts[] = {
		THREE ALL("s", "a", "c", OF("x")) ALL("t", "b", "c", OF("y")),
		THREE ALL("s", "a", "b", "") SHOP("a", "till", "1")};

	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		struct fake_plan p;
		const Synod__Definition__Definition *d =
			fake_next(&p, texts[i], NULL, false);

		assert_int_equal(d->syncs[0]->n_tables, 1);
		assert_int_equal(d->syncs[1]->n_tables, 1);
		fake_plan_clear(&p);
	}
}

static void test_what_a_sync_writes_is_no_source(void **state)
{
	refused(THREE "  s: { between: [a, b], tables: [sale] }\n" SHOP(
			"a", "sale", "x"),
		NULL, "Synod does not capture its own writes");
	refused(THREE "  s: { from: b, to: a, tables: [sale] }\n" SHOP(
			"a", "sale", "x"),
		NULL, "Synod does not capture its own writes");
	refused(THREE "  s: { from: a, to: c, tables: [{ a: sale, c: flat }, { "
		      "a: sale, c: till }] }\n",
		NULL, "in another form, use a separate sync");
}

static void test_a_connection_may_be_called_value(void **state)
{
	static const struct fake_column two[] = {
		{"a", "t", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"value", "t", "no", "INTEGER", VALUE_INT64, .is_key = true},
		{.table = NULL}};
	struct fake_plan p;

	fake_world.columns = two;
	const Synod__Definition__Definition *d = fake_next(
		&p,
		"synod: 1\nconnections:\n  a: { type: sqlite, path: /a.db }\n"
		"  value: { type: sqlite, path: /v.db }\n"
		"syncs: { s: { from: a, to: value, tables: [{ table: t, "
		"fields: [{ a: id, value: no }] }] } }\n",
		NULL, false);

	assert_string_equal(d->syncs[0]->tables[0]->sides[1]->columns[0], "no");
	fake_plan_clear(&p);
}

static void test_a_site_that_is_put_back_is_compared(void **state)
{
#define SITES(list)                                                   \
	"synod: 1\nconnections:\n"                                    \
	"  s: { type: sqlite, path: /$site.db, sites: [" list "] }\n" \
	"  c: { type: sqlite, path: /c.db }\n"                        \
	"syncs:\n" SHOP("s", "sale", "$site")
	static const struct fake_column shops[] = {
		{"s-1", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"s-2", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"s-3", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"c", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"c", "sale", "shop", "TEXT", VALUE_TEXT, .is_key = true},
		{.table = NULL}};
	struct fake_plan made, gone, back;

	fake_world.columns = shops;
	(void)fake_next(&made, SITES("1, 2"), NULL, false);
	(void)fake_next(&gone, SITES("1"), &made, false);
	const Synod__Definition__Definition *d =
		fake_next(&back, SITES("1, 2, 3"), &gone, false);

	assert_int_equal(d->n_syncs, 3);
	for (size_t i = 0; i < d->n_syncs; i++)
		assert_int_equal(
			resend_stamp(d->syncs[i]->tables[0]->sides[1]) != 0,
			strcmp(d->syncs[i]->name, "s-2") == 0);
	fake_plan_clear(&back);
	fake_plan_clear(&gone);
	fake_plan_clear(&made);
}

static void test_a_target_is_shared_by_another_unique_key(void **state)
{
	static const struct fake_column serial[] = {
		{"a", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"b", "sale", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"c", "sale", "no", "INTEGER", VALUE_INT64, .is_key = true,
		 .is_counted = true},
		{"c", "sale", "id", "INTEGER", VALUE_INT64, .is_key = false},
		{"c", "sale", "shop", "TEXT", VALUE_TEXT, .is_key = false},
		{.table = NULL}};
	static const struct fake_key unique[] = {{"c", "sale", "shop", NULL},
						 {.table = NULL}};
	static const char text[] =
		THREE SHOP("a", "sale", "x") SHOP("b", "sale", "y");
	struct fake_plan p;

	fake_world.columns = serial;
	refused(text, NULL, "or to a unique key");
	fake_world.keys = unique;
	const Synod__Definition__Definition *d =
		fake_next(&p, text, NULL, false);

	assert_true(d->syncs[1]->tables[0]->sides[1]->constants[0]->is_key);
	fake_plan_clear(&p);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, setup)
	const struct CMUnitTest tests[] = {
		TEST(test_a_target_is_shared_by_another_unique_key),
		TEST(test_a_site_that_is_put_back_is_compared),
		TEST(test_a_constant_has_the_type_of_its_column),
		TEST(test_what_is_no_constant_is_refused),
		TEST(test_a_target_is_shared_by_constants_of_its_key),
		TEST(test_another_constant_is_another_table),
		TEST(test_a_pattern_means_what_may_be_shared),
		TEST(test_what_a_sync_writes_is_no_source),
		TEST(test_a_connection_may_be_called_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
