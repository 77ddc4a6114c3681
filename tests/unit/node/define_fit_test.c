/* A source without a schema gets its fields from its target and from the text.
 */
#include <stdio.h>

#include "connectors/interface/connector.h"
#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"crm", "price", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"crm", "price", "price", "REAL", VALUE_F64, .is_nullable = true},
	{"crm", "price", "stock", "INTEGER", VALUE_INT64, .preset = "7"},
	{"crm", "reading", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"crm", "reading", "machine", "TEXT", VALUE_TEXT, .is_key = false},
	{"crm", "reading", "at", "INTEGER", VALUE_INT64, .is_key = false},
	{"crm", "reading", "celsius", "REAL", VALUE_F64, .is_key = false},
	{.table = NULL},
};
static struct connector bus;

static int setup(void **state)
{
	fake_world = (struct fake_world){
		.columns = columns, .level = LEVEL_NOW, .kind = &bus};
	bus = *fake_connector(0);
	bus.type = "bus";
	bus.kind = NATIVE_NONE;
	bus.traits.gives_what_fits = true;
	return 0;
}

static const char *text_of(const char *table)
{
	static char text[1024];

	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n  crm: { type: sqlite, path: /a }\n"
		 "  bus: { type: bus, path: /b }\nsyncs:\n"
		 "  s: { from: bus, to: crm, tables: [%s] }\n",
		 table);
	return text;
}

/* "*sku text=|": key, name, type and default of each field. */
static void assert_fields(const Synod__Definition__Definition *d,
			  const char *wanted)
{
	const Synod__Definition__Table *t = d->syncs[0]->tables[0];
	char text[256] = "";

	assert_int_equal(t->sides[0]->n_declared, t->n_fields);
	for (size_t i = 0; i < t->n_fields; i++)
		snprintf(text + strlen(text), sizeof text - strlen(text),
			 "%s%s %s=%s|", t->fields[i]->is_key ? "*" : "",
			 t->sides[0]->columns[i],
			 value_type_name((enum value_type)t->fields[i]->type),
			 t->sides[0]->declared[i]->preset);
	assert_string_equal(text, wanted);
}

static void expect(const char *table, const char *fields)
{
	struct fake_plan p;

	assert_fields(fake_next(&p, text_of(table), NULL, false), fields);
	fake_plan_clear(&p);
}

static void test_fields_are_those_of_the_target(void **state)
{
	expect("{ bus: 'p*.csv', crm: price }",
	       "*sku text=|price f64=|stock int64=7|");
	expect("{ bus: erp.prices, crm: price, key: { bus: sku, crm: sku }, "
	       "fields: [sku, { bus: netto, crm: price }] }",
	       "*sku text=|netto f64=|");
	expect("{ bus: 'plant/{machine}/temperature', crm: reading, key: "
	       "[machine, at], fields: [machine, at, { bus: v, crm: celsius }] "
	       "}",
	       "*machine text=|*at int64=|v f64=|");
	expect("{ table: reading, key: [machine, { bus: $time, crm: at }] }",
	       "*machine text=|*$time int64=|celsius f64=|");
}

static void test_new_field_leaves_the_others_their_defaults(void **state)
{
	struct fake_plan a, b;

	fake_next(&a, text_of("{ table: price, except: [price] }"), NULL,
		  false);

	assert_fields(fake_next(&b, text_of("price"), &a, false),
		      "*sku text=|stock int64=7|price f64=|");
	fake_plan_clear(&a);
	fake_plan_clear(&b);
}

static void test_stated_type_is_told_from_that_of_the_target(void **state)
{
	struct fake_plan a, b;

	fake_next(&a, text_of("price"), NULL, false);

	const Synod__Definition__Definition *d = fake_next(
		&b, text_of("{ table: price, types: { stock: integer } }"), &a,
		false);

	Synod__Definition__Declared **declared =
		d->syncs[0]->tables[0]->sides[0]->declared;
	assert_false(declared[1]->is_stated);
	assert_true(declared[2]->is_stated);
	fake_plan_clear(&a);
	fake_plan_clear(&b);
}

static void test_what_does_not_fit_is_named(void **state)
{
	assert_refused(text_of("prize"),
		       "table 'prize' does not exist on 'crm'");
	assert_refused(text_of("all"), "list each table by name");
	assert_refused(text_of("{ table: price, fields: [cost] }"),
		       "column 'cost' does not exist");
	assert_refused(text_of("{ table: price, types: { cost: text } }"),
		       "'cost' is not a field");
	assert_shows(text_of("{ table: price, types: { price: cash } }"),
		     "'cash' is not a valid type");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fields_are_those_of_the_target),
		cmocka_unit_test(
			test_new_field_leaves_the_others_their_defaults),
		cmocka_unit_test(
			test_stated_type_is_told_from_that_of_the_target),
		cmocka_unit_test(test_what_does_not_fit_is_named),
	};

	return cmocka_run_group_tests(tests, setup, NULL);
}
