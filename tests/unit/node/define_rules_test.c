/* Rules of conflicts in definitions: what may be written, what becomes of it,
 * and what a plan says when it changes. */
#include <string.h>

#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"
#include "tests/unit/unit.h"

#define BOTH(name, native, type)                                      \
	{"a", "items", name, native, type, .is_nullable = true},      \
	{                                                             \
		"b", "items", name, native, type, .is_nullable = true \
	}

static const struct fake_column columns[] = {
	{"a", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"b", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	BOTH("name", "TEXT", VALUE_TEXT),
	BOTH("qty", "INTEGER", VALUE_INT64),
	BOTH("updated_at", "DATETIME", VALUE_DATETIME),
	BOTH("labels", "JSON", VALUE_JSON),
	BOTH("unit price", "DECIMAL", VALUE_DECIMAL),
	BOTH("lockVersion", "INTEGER", VALUE_INT64),
	{"a", "orders", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"b", "orders", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"a", "orders", "qty", "INTEGER", VALUE_INT64, .is_key = false},
	{"b", "orders", "qty", "INTEGER", VALUE_INT64, .is_key = false},
	{.table = NULL},
};

#define TWO                                    \
	"synod: 1\n"                           \
	"connections:\n"                       \
	"  a: { type: sqlite, path: /a.db }\n" \
	"  b: { type: sqlite, path: /b.db }\n" \
	"syncs:\n"                             \
	"  s:\n"                               \
	"    between: [a, b]\n"
#define ITEMS TWO "    tables: [items]\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = columns};
	return 0;
}

static const Synod__Definition__Table *plan_table(struct fake_plan *p,
						  const char *text, size_t i)
{
	fake_first(p, text);
	assert_string_equal(p->shown, "");
	assert_int_equal(p->code, 0);
	assert_non_null(p->plan.definition);
	return p->plan.definition->syncs[0]->tables[i];
}

static const Synod__Definition__Field *
field_of(const Synod__Definition__Table *t, const char *name)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (strcmp(t->fields[i]->name, name) == 0)
			return t->fields[i];
	fail_msg("there is no field %s", name);
	return NULL;
}

/* -- what becomes of it ---------------------------------------------------- */

static void test_each_rule_reaches_its_field(void **state)
{
	struct fake_plan p;
	const Synod__Definition__Table *t = plan_table(
		&p,
		ITEMS "    base: keep\n"
		      "    conflicts:\n"
		      "      default: { last-write-wins: updated_at }\n"
		      "      fields:\n"
		      "        name: { script: pick }\n"
		      "        qty: { merge: add-deltas }\n"
		      "        labels: { merge: union }\n"
		      "        updated_at: { merge: max }\n"
		      "        unit price: { authority: b }\n"
		      "      delete_vs_update: update-wins\n"
		      "      key_vs_update: queue\n"
		      "scripts: { pick: 'return a' }\n",
		0);
	const Synod__Definition__Sync *s = p.plan.definition->syncs[0];

	assert_true(s->keeps_base);
	assert_int_equal(s->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
	assert_string_equal(s->policy->by, "updated_at");
	assert_false(s->policy->is_whole);
	assert_int_equal(s->policy->delete_vs_update,
			 SYNOD__DEFINITION__POLICY__DELETE_RULE__UPDATE_WINS);
	assert_int_equal(s->policy->key_vs_update,
			 SYNOD__DEFINITION__POLICY__DELETE_RULE__DELETE_QUEUE);
	assert_null(t->policy);
	assert_null(field_of(t, "sku")->policy);
	assert_int_equal(field_of(t, "name")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__SCRIPT);
	assert_string_equal(field_of(t, "name")->policy->script, "pick");
	assert_int_equal(field_of(t, "qty")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS);
	assert_int_equal(field_of(t, "labels")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__UNION);
	assert_int_equal(field_of(t, "updated_at")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__MAX);
	assert_int_equal(field_of(t, "unit price")->authority_id, 2);
	assert_null(field_of(t, "unit price")->policy);
	assert_string_equal(p.plan.definition->scripts[0]->text, "return a");
	fake_plan_clear(&p);
}

/* Else a form that was read before both sides changed the row would pass. */
static void test_an_optimistic_lock_counts_what_each_side_did(void **state)
{
	struct fake_plan p;
	const Synod__Definition__Table *t =
		plan_table(&p, ITEMS "    base: keep\n", 0);

	assert_int_equal(field_of(t, "lockVersion")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS);
	assert_null(field_of(t, "qty")->policy);
	fake_plan_clear(&p);
	/* Nobody knows what it was counted from. */
	t = plan_table(&p, ITEMS, 0);
	assert_null(field_of(t, "lockVersion")->policy);
	fake_plan_clear(&p);
	t = plan_table(&p,
		       ITEMS "    base: keep\n"
			     "    conflicts:\n"
			     "      fields: { lockVersion: { merge: max } }\n",
		       0);
	assert_int_equal(field_of(t, "lockVersion")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__MAX);
	fake_plan_clear(&p);
}

/* What a table does not say is as its sync says. */
static void test_a_table_says_what_is_different(void **state)
{
	struct fake_plan p;
	const Synod__Definition__Table *items =
		plan_table(&p,
			   TWO "    tables:\n"
			       "      - table: items\n"
			       "        conflicts:\n"
			       "          default: first-write-wins\n"
			       "          fields: { qty: queue }\n"
			       "      - orders\n"
			       "    conflicts:\n"
			       "      default: { prefer: b }\n"
			       "      delete_vs_update: delete-wins\n"
			       "      fields: { qty: { merge: add-deltas } }\n",
			   0);
	const Synod__Definition__Table *orders =
		p.plan.definition->syncs[0]->tables[1];

	assert_int_equal(items->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS);
	assert_int_equal(items->policy->delete_vs_update,
			 SYNOD__DEFINITION__POLICY__DELETE_RULE__DELETE_WINS);
	assert_int_equal(field_of(items, "qty")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	assert_null(orders->policy);
	assert_int_equal(field_of(orders, "qty")->policy->rule,
			 SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS);
	fake_plan_clear(&p);
}

/* -- what does not fit ----------------------------------------------------- */

static void test_a_rule_must_fit_the_type_of_its_field(void **state)
{
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { name: { merge: add-deltas } }\n",
		       "t.yaml:10:23: error: rule add-deltas cannot be used "
		       "with 'name' of 'items' [config.types]\n"
		       "   10 |       fields: { name: { merge: add-deltas } }\n"
		       "      |                       ^\n"
		       "      = the rule requires a numeric field\n");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { qty: { merge: union } }\n",
		       "rule union cannot be used with 'qty'");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { labels: { merge: max } }\n",
		       "rule max cannot be used with 'labels'");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { qty: { merge: longest } }\n",
		       "rule longest cannot be used with 'qty'");
	assert_refused(ITEMS "    conflicts:\n"
			     "      default: { last-write-wins: name }\n",
		       "rule last-write-wins cannot be used with 'name'");
	assert_refused(ITEMS "    conflicts: { fields: { sku: queue } }\n",
		       "rule queue cannot be used with 'sku'");
}

static void test_what_a_rule_names_must_be_there(void **state)
{
	assert_refused(
		ITEMS "    conflicts: { fields: { nmae: queue } }\n",
		"t.yaml:9:28: error: no table of sync 's' has a field 'nmae' "
		"[config.reference]\n"
		"    9 |     conflicts: { fields: { nmae: queue } }\n"
		"      |                            ^\n"
		"      = did you mean 'name'?\n");
	assert_refused(TWO "    tables:\n"
			   "      - { table: items, conflicts: { fields: { "
			   "qyt: queue } } }\n",
		       "'qyt' is not a field of 'items' [config.reference]");
	assert_refused(ITEMS "    conflicts:\n"
			     "      default: { last-write-wins: updated }\n",
		       "'updated' is not a field of 'items'");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { qty: { prefer: c } }\n",
		       "'c' is not a connection of sync 's'");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { qty: { script: pikc } }\n"
			     "scripts: { pick: 'return a' }\n",
		       "script 'pikc' is not defined [config.reference]");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { qty: { script: pick } }\n",
		       "script 'pick' is not defined [config.reference]");
	assert_refused(TWO "    tables: all\n"
			   "    conflicts:\n"
			   "      fields: { name: { script: pick } }\n",
		       "script 'pick' is not defined [config.reference]");
}

static void test_rules_that_do_not_go_together(void **state)
{
	assert_refused(ITEMS "    conflicts:\n"
			     "      default: { merge: union }\n",
		       "this rule applies only to individual fields "
		       "[config.conflict]");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { qty: { prefer: a, merge: max } "
			     "}\n",
		       "more than one rule is specified [config.conflict]");
	assert_refused(ITEMS "    conflicts:\n"
			     "      fields: { qty: {} }\n",
		       "no rule is specified [config.conflict]");
	assert_refused(ITEMS "    conflicts:\n"
			     "      merge: rows\n"
			     "      fields: { qty: queue }\n",
		       "a field has its own rule, but conflicts are resolved "
		       "for whole rows");
	assert_refused("synod: 1\n"
		       "connections:\n"
		       "  a: { type: sqlite, path: /a.db }\n"
		       "  b: { type: sqlite, path: /b.db }\n"
		       "syncs:\n"
		       "  s:\n"
		       "    from: a\n"
		       "    to: b\n"
		       "    tables: [items]\n"
		       "    conflicts: { fields: { qty: { authority: a } } }\n",
		       "an authority is only allowed in bidirectional syncs");
}

/* -- changes --------------------------------------------------------------- */

static void assert_change(const char *was, const char *now,
			  const char *expected)
{
	struct fake_plan a, b;

	fake_first(&a, was);
	assert_string_equal(a.shown, "");
	fake_plan(&b, now, a.plan.definition, false);
	assert_string_equal(b.shown, "");
	assert_string_equal(b.lines, expected);
	assert_int_equal(b.plan.definition->syncs[0]->tables[0]->id, 1);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_rules_change_live(void **state)
{
	assert_change(ITEMS,
		      ITEMS "    conflicts:\n"
			    "      default: { first-write-wins: updated_at }\n"
			    "      merge: rows\n"
			    "      key_vs_update: delete-wins\n"
			    "    base: keep\n",
		      "~ sync s | live | conflicts.default  last-write-wins  "
		      "->  first-write-wins by updated_at\n"
		      "~ sync s | live | conflicts.merge  columns  ->  rows\n"
		      "~ sync s | live | conflicts.key_vs_update  as-delete  "
		      "->  delete-wins\n"
		      "~ sync s | live | base  in-flight  ->  keep\n");
	assert_change(
		ITEMS "    conflicts: { fields: { qty: queue } }\n",
		ITEMS "    conflicts:\n"
		      "      fields:\n"
		      "        qty: { merge: add-deltas }\n"
		      "        name: { authority: a }\n",
		"~ table s/items | live | conflicts.fields.name  default  "
		"->  authority a\n"
		"~ table s/items | live | conflicts.fields.qty  queue  ->  "
		"add-deltas\n");
	assert_change(
		ITEMS,
		TWO "    tables:\n"
		    "      - { table: items, conflicts: { default: queue "
		    "} }\n",
		"~ table s/items | live | conflicts  same as the sync  ->  "
		"queue, merge columns, delete_vs_update as-default, "
		"key_vs_update as-delete\n");
}

#define ASKS "    conflicts: { fields: { name: { script: pick } } }\n"

/* One that a rule names stays, though the next text does not have it. */
static void test_scripts_live_as_long_as_they_are_named(void **state)
{
	assert_change(ITEMS ASKS "scripts: { pick: 'return a' }\n", ITEMS ASKS,
		      "");
	assert_change(ITEMS ASKS "scripts: { pick: 'return a' }\n",
		      ITEMS ASKS "scripts: { pick: 'return b' }\n",
		      "~ script pick | live | the script has changed\n");
	assert_change(ITEMS ASKS "scripts: { pick: 'return a' }\n", ITEMS,
		      "~ table s/items | live | conflicts.fields.name  script "
		      "pick  ->  default\n"
		      "- script pick | live | no rule refers to it\n");
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_each_rule_reaches_its_field),
		TEST(test_an_optimistic_lock_counts_what_each_side_did),
		TEST(test_a_table_says_what_is_different),
		TEST(test_a_rule_must_fit_the_type_of_its_field),
		TEST(test_what_a_rule_names_must_be_there),
		TEST(test_rules_that_do_not_go_together),
		TEST(test_rules_change_live),
		TEST(test_scripts_live_as_long_as_they_are_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
