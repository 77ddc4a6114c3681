/* A kind of system that nobody knows by name is planned by its table alone. */
#include <stdio.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"a", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"b", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"b", "stock", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"a", "news", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"a", "sums", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"a", "sums", "made", "TEXT", VALUE_TEXT, .is_generated = true},
	{"a", "heap", "sku", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"a", "InvoiceLine", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{.table = NULL},
};
static struct connector other;

static int setup(void **state)
{
	fake_world = (struct fake_world){
		.columns = columns, .level = LEVEL_UNTOLD, .kind = &other};
	other = *fake_connector(0);
	other.type = "other";
	return 0;
}

static void plan(struct fake_plan *p, const char *type, const char *sync)
{
	char text[512];

	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n  a: { type: sqlite, path: /a }\n"
		 "  b: { type: %s, path: /b }\nsyncs:\n  s: { %s }\n",
		 type, sync);
	fake_first(p, text);
}

/* says: a part of the problem; "": there is none. */
static void expect(const char *type, const char *sync, const char *says)
{
	struct fake_plan p;

	plan(&p, type, sync);
	if (says[0] ? !strstr(p.shown, says) : p.shown[0] != 0)
		fail_msg("%s: wanted \"%s\", got: %s", sync, says, p.shown);
	fake_plan_clear(&p);
}

#define TO "from: a, to: b, tables: [items]"

static void test_definition_says_what_a_new_kind_does_not_tell(void **state)
{
	struct fake_plan p;

	other.traits.tells_cascades = false;
	plan(&p, "other", TO);

	Synod__Definition__Connection **k = p.plan.definition->connections;
	assert_int_equal(k[0]->untold, 0);
	assert_int_equal(catalog_untold(k[0]), UNTOLD_INSERTS);
	assert_int_equal(catalog_untold(k[1]),
			 UNTOLD_INSERTS | UNTOLD_CASCADES);
	fake_plan_clear(&p);
	fake_world.level = LEVEL_UNTOLD - 1;
	expect("other", TO, "type other requires all nodes to be upgraded");
}

/* Else their definitions would get a field that a released node refuses. */
static void test_released_kinds_tell_what_old_logs_assume(void **state)
{
	static char types[][12] = {"sqlite", "postgresql", "mariadb", "mysql"};

	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
		const Synod__Definition__Connection k = {.type = types[i]};
		const struct connector *c = connectors_find(types[i]);
		uint32_t untold = catalog_untold(&k);

		assert_int_equal(c->traits.tells_inserts,
				 !(untold & UNTOLD_INSERTS));
		assert_int_equal(c->traits.tells_cascades,
				 !(untold & UNTOLD_CASCADES));
	}
}

/* A released node would get a task of a kind that it does not have. */
static void test_no_later_kind_is_taken_at_the_released_level(void **state)
{
	fake_world.level = LEVEL_UNTOLD - 1;
	for (size_t i = 0; connectors_at(i); i++) {
		const struct connector *c = connectors_at(i);

		if (c->kind != NATIVE_NONE)
			continue;
		other.traits = c->traits;
		expect("other", TO,
		       "type other requires all nodes to be upgraded");
	}
}

static void test_groups_of_each_kind_are_whole(void **state)
{
	struct connector c = connector_postgres;

	for (size_t i = 0; connectors_at(i); i++)
		if (connector_flaw(connectors_at(i)))
			fail_msg("%s: %s", connectors_at(i)->type,
				 connector_flaw(connectors_at(i)));
	c.alter.run = NULL;
	assert_string_equal(connector_flaw(&c), "alter");
	c.apply.monitor.count = NULL;
	assert_string_equal(connector_flaw(&c), "traces");
	c.read = (struct connector_read){0};
	assert_string_equal(connector_flaw(&c), "healing");
}

static void test_new_kind_is_among_those_that_there_are(void **state)
{
	expect("othre", TO,
	       "did you mean 'other'? allowed: "
	       "sqlite|postgresql|mariadb|other");
}

#define FROM "from: b, to: a, tables: [items]"
#define BOTH "between: [a, b], tables: [items]"

static void test_kind_without_capture_is_no_source(void **state)
{
	other.capture = (struct connector_capture){0};
	expect("other", TO, "");
	expect("other", FROM, "'b' is of type other, which cannot be a source");
	expect("other", BOTH, "cannot be a source");
}

static void test_kind_without_apply_is_no_target(void **state)
{
	other.apply = (struct connector_apply){0};
	expect("other", FROM, "");
	expect("other", TO, "cannot be a target");
}

static void test_two_ways_need_a_checkpoint_and_a_comparison(void **state)
{
	expect("other", BOTH, "");
	other.traits.stores_checkpoint = false;
	expect("other", BOTH, "cannot be synced bidirectionally");
	other.traits.stores_checkpoint = true;
	other.read = (struct connector_read){0};
	expect("other", BOTH, "cannot be synced bidirectionally");
	expect("other", TO, "");
}

static void test_kind_without_alter_gets_no_columns_or_tables(void **state)
{
	other.alter = (struct connector_altering){0};
	expect("other", FROM ", schema: evolve", "");
	expect("other", TO ", schema: evolve",
	       "does not support adding columns");
	fake_world.creates = true;
	expect("other", "from: a, to: b, tables: [news]",
	       "Synod cannot create tables on a connection of type other");
}

static void test_cut_over_needs_a_readable_target_and_its_level(void **state)
{
	other.kind = NATIVE_SQLITE;
	fake_world.level = LEVEL_COMPLETE_LOG - 1;
	expect("other", TO ", mode: shadow, flags: { items: off }", "");
	other.kind = NATIVE_NONE;
	expect("other", TO ", mode: shadow", "requires all nodes");
	expect("other", TO ", flags: { items: off }", "requires all nodes");
	fake_world.level = LEVEL_COMPLETE_LOG;
	expect("other", TO ", mode: shadow, flags: { items: off }", "");
	other.read = (struct connector_read){0};
	expect("other", TO ", mode: shadow", "cannot be read back");
	expect("other", TO ", flags: { items: off }", "cannot be read back");
}

static void test_kind_that_takes_what_comes_needs_no_table(void **state)
{
	other.traits.takes_what_comes = true;
	expect("other", "from: a, to: b, tables: [news]", "");
	expect("other", "from: a, to: b, tables: [stock]",
	       "table 'stock' does not exist on 'a'");
	expect("other", "from: a, to: b, tables: all", "");
}

static void test_missing_key_is_told_of_the_source_alone(void **state)
{
	struct fake_plan p;

	other.traits.takes_what_comes = true;
	plan(&p, "other", "from: a, to: b, tables: [heap]");

	assert_contains(p.shown, "of 'a' has no primary key");
	assert_null(strstr(p.shown, "of 'b' has no primary key"));
	fake_plan_clear(&p);
}

static void test_place_for_one_writer_gets_no_second(void **state)
{
	static const struct {
		const char *path, *second;
		unsigned n_failed;
	} cases[] = {{"/c", "from: a, to: b, tables: [news]", 1},
		     {"/b", "from: a, to: c, tables: [news]", 1},
		     {"/c", "from: a, to: c, tables: [news]", 0}};
	static const struct connector_option options[] = {
		{.name = "path"}, {.name = "user"}, {.name = NULL}};
	static const char *const sole_options[] = {"path", NULL};

	other.traits.takes_what_comes = true;
	other.options = options;
	other.sole_options = sole_options;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct fake_plan p;
		char text[512];

		snprintf(text, sizeof text,
			 "synod: 1\nconnections:\n"
			 "  a: { type: sqlite, path: /a }\n"
			 "  b: { type: other, path: /b }\n"
			 "  c: { type: other, path: %s, user: x }\n"
			 "syncs:\n  s: { " TO " }\n  t: { %s }\n",
			 cases[i].path, cases[i].second);
		fake_first(&p, text);

		assert_string_equal(p.shown, "");
		assert_int_equal(p.plan.n_failed, cases[i].n_failed);
		if (cases[i].n_failed)
			assert_contains(
				p.lines,
				"the path /b, which allows only one writer, "
				"but sync s already writes to it through b");
		fake_plan_clear(&p);
	}
}

static bool warns(const char *sync, const char *text)
{
	struct fake_plan p;

	plan(&p, "other", sync);
	bool does = strstr(p.lines, text);
	fake_plan_clear(&p);
	return does;
}

/* It could not be given the foreign key that a database is asked for. */
static void test_kind_that_takes_what_comes_renames_no_column(void **state)
{
	other.traits.takes_what_comes = true;

	expect("other",
	       "from: a, to: b, tables: [{ table: items, fields: [{ a: sku, b: "
	       "code }] }]",
	       "b uses the column names of its source");
}

static void test_target_of_events_is_warned_of_a_cascade(void **state)
{
	fake_world.facts[0] = (struct fake_fact){
		.connection = "a", .fact = "1 1 1 0 2 0", .needs = true};
	assert_true(warns(TO, "this side needs the same foreign key"));
	fake_world.level = LEVEL_EVENTS;
	other.traits.takes_what_comes = other.traits.wants_events = true;
	assert_false(warns(TO, "check failed"));
	assert_true(warns(TO, "those rows stay unchanged here"));
}

static void expect_target_table(const char *sync, const char *table)
{
	struct fake_plan p;

	plan(&p, "other", sync);
	assert_string_equal(p.shown, "");
	assert_string_equal(
		p.plan.definition->syncs[0]->tables[0]->sides[1]->table, table);
	fake_plan_clear(&p);
}

/* A name other than the source's is the topic, as in earlier releases. */
static void test_alike_name_stays_the_topic(void **state)
{
	fake_world.level = LEVEL_EVENTS;
	other.traits.takes_what_comes = other.traits.wants_events = true;
	expect_target_table(
		"from: a, to: b, names: alike, tables: [invoice_line]",
		"invoice_line");
	expect_target_table(
		"from: a, to: b, names: alike, tables: [invoiceline]",
		"InvoiceLine");
}

static size_t count_fields_of_sums(const char *source)
{
	char text[512];
	struct fake_plan p;

	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n  a: { type: %s, database: a }\n"
		 "  b: { type: other, path: /b }\n"
		 "syncs:\n  s: { from: a, to: b, tables: [sums] }\n",
		 source);
	fake_first(&p, text);
	assert_string_equal(p.shown, "");
	size_t n = p.plan.definition->syncs[0]->tables[0]->n_fields;
	fake_plan_clear(&p);
	return n;
}

static void test_events_have_generated_columns_that_are_told(void **state)
{
	fake_world.level = LEVEL_EVENTS;
	other.traits.takes_what_comes = true;
	assert_int_equal(count_fields_of_sums("mariadb"), 1);

	other.traits.wants_events = true;

	assert_int_equal(count_fields_of_sums("mariadb"), 2);
	assert_int_equal(count_fields_of_sums("postgresql"), 1);
	assert_true(warns("from: a, to: b, tables: [sums]",
			  "the target lacks its generated columns ("));
}

static void test_plan_warns_of_a_kind_that_cannot_heal(void **state)
{
	assert_false(warns(FROM, "connection 'b' is of type other, which "
				 "cannot be resynchronized"));
	other.capture.leave_gap = NULL;
	assert_true(warns(FROM, "connection 'b' is of type other, which cannot "
				"be resynchronized"));
	assert_false(
		warns(TO, "connection 'b' is of type other, which cannot"));
	other.read = (struct connector_read){0};
	assert_true(warns(TO, "b receives all rows again"));
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_definition_says_what_a_new_kind_does_not_tell),
		cmocka_unit_test(test_released_kinds_tell_what_old_logs_assume),
		TEST(test_no_later_kind_is_taken_at_the_released_level),
		cmocka_unit_test(test_groups_of_each_kind_are_whole),
		TEST(test_new_kind_is_among_those_that_there_are),
		TEST(test_kind_without_capture_is_no_source),
		TEST(test_kind_without_apply_is_no_target),
		TEST(test_two_ways_need_a_checkpoint_and_a_comparison),
		TEST(test_kind_without_alter_gets_no_columns_or_tables),
		TEST(test_cut_over_needs_a_readable_target_and_its_level),
		TEST(test_kind_that_takes_what_comes_needs_no_table),
		TEST(test_missing_key_is_told_of_the_source_alone),
		TEST(test_place_for_one_writer_gets_no_second),
		TEST(test_kind_that_takes_what_comes_renames_no_column),
		TEST(test_target_of_events_is_warned_of_a_cascade),
		TEST(test_alike_name_stays_the_topic),
		TEST(test_events_have_generated_columns_that_are_told),
		TEST(test_plan_warns_of_a_kind_that_cannot_heal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
