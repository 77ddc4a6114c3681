/* Fields that a side holds in another form: what is wrong with an expression is
 * shown at its place, and what is right becomes a mapping with both types. */
#include <stdlib.h>

#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"p", "public.t", "id", "integer", VALUE_INT64, .is_key = true},
	{"p", "public.t", "mail", "text", VALUE_TEXT, .is_nullable = true},
	{"p", "public.t", "status", "text", VALUE_TEXT, .is_nullable = true},
	{"a", "t", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"a", "t", "mail", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"a", "t", "active", "BOOLEAN", VALUE_BOOL, .is_nullable = true},
	{.table = NULL},
};

#define HEAD                                         \
	"synod: 1\n"                                 \
	"connections:\n"                             \
	"  p: { type: postgresql, database: crm }\n" \
	"  a: { type: sqlite, path: /a.db }\n"       \
	"syncs:\n"                                   \
	"  s:\n"                                     \
	"    between: [p, a]\n"                      \
	"    tables:\n"                              \
	"      - table: t\n"                         \
	"        fields:\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = columns, .has_types = true};
	return 0;
}

static void test_mapping_problems_stand_at_their_place(void **state)
{
	assert_shows(HEAD "          - { p: mail, a: mail, to_a: lowr(v) }\n",
		     "t.yaml:11:39: error: to_a: unknown name 'lowr' "
		     "[config.bad_value]\n");
	assert_shows(HEAD "          - { p: mail, a: mail, to_a: 'v ==' }\n",
		     "t.yaml:11:44: error: to_a: ");
	assert_shows(HEAD "          - { p: mail, a: mail, to_b: v }\n",
		     "'b' is not a connection of sync 's'");
	assert_shows(
		HEAD "          - { p: mail, a: mail, from_p: v }\n",
		"'p' is the first connection, so its values are the reference");
}

static void test_mapping_needs_both_ways_where_types_differ(void **state)
{
	assert_shows(HEAD "          - { p: status, a: active, "
			  "to_a: 'v == \"A\"' }\n",
		     "add an expression that converts the value: from_a");
	assert_shows(HEAD "          - { p: status, a: active, "
			  "from_a: 'v and \"A\" or \"I\"' }\n",
		     "add an expression that converts the value: to_a");
}

static void test_mapping_leaves_the_key_alone(void **state)
{
	assert_shows(HEAD "          - { p: id, a: id, to_a: v + 1 }\n",
		     "the key must be the same on all sides");
}

static void test_mapping_has_the_types_of_both_sides(void **state)
{
	struct fake_plan p;

	/* Between two, what goes to the first comes from the other. */
	fake_first(&p,
		   HEAD "          - { p: mail, a: mail, to_a: lower(v) }\n"
			"          - { p: status, a: active, "
			"to_a: 'v == \"A\"', to_p: 'v and \"A\" or \"I\"' }\n");
	assert_string_equal(p.shown, "");
	const Synod__Definition__Table *t =
		p.plan.definition->syncs[0]->tables[0];
	assert_int_equal(t->n_fields, 3);
	assert_int_equal(t->fields[2]->type, VALUE_TEXT);
	assert_int_equal(t->sides[0]->n_mappings, 0);
	assert_int_equal(t->sides[1]->n_mappings, 2);
	const Synod__Definition__Mapping *m = t->sides[1]->mappings[1];
	assert_int_equal(m->field, 2);
	assert_int_equal(m->type, VALUE_BOOL);
	assert_string_equal(m->to, "v == \"A\"");
	assert_string_equal(m->from, "v and \"A\" or \"I\"");
	assert_string_equal(t->sides[1]->mappings[0]->from, "");
	fake_plan_clear(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_mapping_problems_stand_at_their_place),
		cmocka_unit_test(
			test_mapping_needs_both_ways_where_types_differ),
		cmocka_unit_test(test_mapping_leaves_the_key_alone),
		cmocka_unit_test(test_mapping_has_the_types_of_both_sides),
	};

	return cmocka_run_group_tests(tests, setup, NULL);
}
