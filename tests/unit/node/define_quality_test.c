/* Quality rules in definitions: what may be written, which tables they are of,
 * and what a plan says when they change. */

#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"
#include "tests/unit/unit.h"

#define COLUMN(table, name, type, key)                       \
	{"a", table, name, "X", type, .is_key = (key)},      \
	{                                                    \
		"b", table, name, "X", type, .is_key = (key) \
	}

static const struct fake_column columns[] = {
	COLUMN("items", "sku", VALUE_TEXT, true),
	COLUMN("items", "qty", VALUE_INT64, false),
	COLUMN("items", "unit price", VALUE_DECIMAL, false),
	COLUMN("orders", "id", VALUE_INT64, true),
	COLUMN("orders", "qty", VALUE_INT64, false),
	{.table = NULL},
};

#define HEAD                                   \
	"synod: 1\n"                           \
	"connections:\n"                       \
	"  a: { type: sqlite, path: /a.db }\n" \
	"  b: { type: sqlite, path: /b.db }\n" \
	"syncs:\n"                             \
	"  s:\n"
#define ONE_WAY              \
	HEAD "    from: a\n" \
	     "    to: b\n"   \
	     "    tables: [items, orders]\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = columns};
	return 0;
}

static void test_a_rule_is_of_the_tables_that_have_its_fields(void **state)
{
	struct fake_plan p;

	fake_first(&p,
		   ONE_WAY "    quality:\n"
			   "      - { name: qty, check: row.qty >= 0 }\n"
			   "      - name: price\n"
			   "        check: 'row[\"unit price\"] ~= nil'\n"
			   "        on_fail: stop\n"
			   "      - { name: few, check: row.qty < 9, "
			   "on_fail: null, fields: [qty], table: orders }\n");
	assert_string_equal(p.shown, "");
	Synod__Definition__Table **t = p.plan.definition->syncs[0]->tables;
	assert_int_equal(t[0]->n_quality, 2);
	assert_int_equal(t[1]->n_quality, 2);
	assert_string_equal(t[0]->quality[0]->name, "qty");
	assert_string_equal(t[0]->quality[0]->check, "row.qty >= 0");
	assert_int_equal(t[0]->quality[1]->on_fail,
			 SYNOD__DEFINITION__QUALITY__ON_FAIL__STOP);
	assert_string_equal(t[1]->quality[1]->name, "few");
	assert_int_equal(t[1]->quality[1]->on_fail,
			 SYNOD__DEFINITION__QUALITY__ON_FAIL__CLEAR);
	assert_string_equal(t[1]->quality[1]->fields[0], "qty");
	fake_plan_clear(&p);
}

static void test_a_wrong_expression_is_shown_where_it_stands(void **state)
{
	assert_refused(ONE_WAY "    quality:\n"
			       "      - { name: q, check: row.qty >> }\n",
		       "t.yaml:11:37: error: q: ");
	assert_refused(ONE_WAY "    quality:\n"
			       "      - { name: q, check: rov.qty > 0 }\n",
		       "t.yaml:11:27: error: q: unknown name 'rov'");
	assert_refused(
		ONE_WAY "    quality:\n"
			"      - { name: q, check: 'type(row) == 1' }\n",
		"t.yaml:11:33: error: access the fields of the row by name");
	assert_refused(ONE_WAY "    quality:\n"
			       "      - name: q\n"
			       "        check: row.qyt >= 0\n"
			       "        table: items\n",
		       "t.yaml:12:20: error: 'qyt' is not a field of 'items'");
	assert_refused(ONE_WAY "    quality:\n"
			       "      - { name: q, check: row.sku > row.id }\n",
		       "no table of sync 's' has all the fields that 'q' uses");
}

static void test_a_rule_says_what_it_can_do(void **state)
{
	assert_refused(HEAD "    between: [a, b]\n"
			    "    tables: [items]\n"
			    "    quality:\n"
			    "      - { name: q, check: row.qty > 0, on_fail: "
			    "null, fields: [qty] }\n",
		       "'null' is only allowed in one-way syncs");
	assert_refused(ONE_WAY "    quality:\n"
			       "      - { name: q, check: row.qty > 0, "
			       "on_fail: null }\n",
		       "on_fail: null requires the fields to set to NULL");
	assert_refused(ONE_WAY "    quality:\n"
			       "      - { name: q, check: row.qty > 0, "
			       "fields: [qty] }\n",
		       "'fields' requires on_fail: null");
	assert_refused(ONE_WAY "    quality:\n"
			       "      - { name: q, check: row.qty > 0, "
			       "on_fail: null, fields: [sku] }\n",
		       "'sku' is part of the key of 'items'");
	assert_refused(ONE_WAY "    quality:\n"
			       "      - { name: q, check: row.qty > 0 }\n"
			       "      - { name: q, check: row.qty > 1 }\n",
		       "t.yaml:12:9: error: two rules have this name");
	assert_refused(ONE_WAY "    quality: [{ name: q }]\n",
		       "'syncs.s.quality.*.check' is missing");
}

static void test_another_rule_loads_nothing(void **state)
{
	struct fake_plan first, second;

	fake_first(&first, ONE_WAY);
	fake_plan(&second,
		  ONE_WAY "    quality: { name: q, check: row.sku ~= '' }\n",
		  first.plan.definition, false);
	assert_string_equal(second.lines,
			    "~ table s/items | live | quality  none  ->"
			    "  q: row.sku ~= '' (dlq)\n");
	fake_plan_clear(&first);
	fake_plan_clear(&second);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(
			test_a_rule_is_of_the_tables_that_have_its_fields,
			setup),
		cmocka_unit_test_setup(
			test_a_wrong_expression_is_shown_where_it_stands,
			setup),
		cmocka_unit_test_setup(test_a_rule_says_what_it_can_do, setup),
		cmocka_unit_test_setup(test_another_rule_loads_nothing, setup),
	};

	return cmocka_run_group_tests_name("define_quality", tests, NULL, NULL);
}
