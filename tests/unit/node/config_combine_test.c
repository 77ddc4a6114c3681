/* Texts of definitions become one that says the same. */
#include "node/config/combine.h"

#include <stdlib.h>

#include "tests/unit/unit.h"

/* Frees m. */
static void assert_prints(struct config_combine *m, const char *expected)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	assert_non_null(out);
	assert_null(config_combine_take_scripts(m));
	config_combine_print(m, out);
	fclose(out);
	assert_string_equal(text, expected);
	free(text);
	config_combine_free(m);
}

static void test_each_is_of_the_newest_text_that_names_it(void **state)
{
	struct config_combine *m = config_combine_new();

	config_combine_add(m, "syncs: { a: { from: new } }\n"
			      "scripts: { used: new, unused: x }\n");
	config_combine_add(
		m, "syncs:\n"
		   "  a: { from: old }\n"
		   "  b: { tables: [{ conflicts: { script: used } }] }\n"
		   "  gone: { from: old }\n"
		   "scripts: { used: old }\n");

	assert_true(config_combine_take(m, "syncs", "a"));
	assert_true(config_combine_take(m, "syncs", "b"));
	assert_false(config_combine_take(m, "connections", "a"));

	assert_prints(m, "synod: 1\n"
			 "syncs:\n"
			 "  a:\n"
			 "    from: new\n"
			 "  b:\n"
			 "    tables:\n"
			 "      -\n"
			 "        conflicts:\n"
			 "          script: used\n"
			 "scripts:\n"
			 "  used: new\n");
}

static void test_values_come_back_as_they_were(void **state)
{
	static const char printed[] =
		"synod: 1\n"
		"syncs:\n"
		"  s:\n"
		"    \"a: b\": \"it's \\\"#\\\\\"\n"
		"    odd: \"\\u0009\\u0085\\u2028\xc3\xa4\"\n"
		"    empty: \"\"\n"
		"    none: []\n"
		"    lines: |\n"
		"      if a then\n"
		"\n"
		"        b end\n";
	const char *const texts[] = {
		"syncs: { s: { 'a: b': 'it''s \"#\\', odd: \"\\t\\N\\L\\xe4\", "
		"empty: '', none: [], lines: \"if a then\\n\\n  b end\\n\" } }",
		printed};

	for (size_t i = 0; i < 2; i++) {
		struct config_combine *m = config_combine_new();

		config_combine_add(m, texts[i]);
		assert_true(config_combine_take(m, "syncs", "s"));
		assert_prints(m, printed);
	}
}

static void test_a_script_that_no_text_has_is_named(void **state)
{
	struct config_combine *m = config_combine_new();

	config_combine_add(
		m,
		"syncs:\n"
		"  column: { conflicts: { fields: { script: queue } } }\n"
		"  rule: { conflicts: { fields: { n: { script: sum } } } }\n");

	assert_true(config_combine_take(m, "syncs", "column"));
	assert_null(config_combine_take_scripts(m));
	assert_true(config_combine_take(m, "syncs", "rule"));
	assert_string_equal(config_combine_take_scripts(m), "sum");
	config_combine_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_is_of_the_newest_text_that_names_it),
		cmocka_unit_test(test_values_come_back_as_they_were),
		cmocka_unit_test(test_a_script_that_no_text_has_is_named),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
