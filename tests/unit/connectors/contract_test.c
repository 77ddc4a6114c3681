/* The table of types: whole, in order, and the same as docs/reference/types.md.
 * Run it with a path to write the page there. */
#include "connectors/common/types/contract.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/interface/describe.h"
#include "tests/unit/unit.h"

#ifndef SYNOD_DOCS
#error "the build says where the documents are"
#endif

static const char *program;

static void test_contract_has_each_type_of_each_kind(void **state)
{
	size_t n;
	const struct contract_row *rows = contract_rows(&n);

	for (int type = VALUE_BOOL; type < VALUE__N; type++) {
		for (int kind = NATIVE_NONE + 1; kind < NATIVE__N; kind++) {
			size_t found = 0;
			for (size_t i = 0; i < n; i++)
				found += (int)rows[i].type == type &&
					 (int)rows[i].kind == kind;
			assert_true(found > 0);
			assert_non_null(contract_home((enum native_kind)kind,
						      (enum value_type)type));
		}
	}
	for (size_t i = 0; i < n; i++) {
		bool is_lossless = rows[i].read == CONTRACT_LOSSLESS &&
				   rows[i].write == CONTRACT_LOSSLESS;
		assert_int_equal(is_lossless, rows[i].condition == NULL);
		if (i > 0)
			assert_true(rows[i].type >= rows[i - 1].type);
	}
}

static void test_contract_page_is_the_table(void **state)
{
	static const char path[] = SYNOD_DOCS "/reference/types.md";
	char *want = NULL, *text = mem_zero(1, 1 << 16);
	size_t len = 0;

	FILE *out = open_memstream(&want, &len);
	assert_non_null(out);
	contract_print(out);
	fclose(out);
	FILE *file = fopen(path, "re");
	size_t got = file ? fread(text, 1, 1 << 16, file) : 0;
	if (file)
		fclose(file);
	if (got != len || memcmp(text, want, len) != 0)
		fail_msg("docs/reference/types.md is not what the table says; "
			 "run: %s "
			 "docs/reference/types.md",
			 program);
	free(text);
	free(want);
}

/* Floats of MariaDB that have a number of digits round as decimals do. */
static void test_contract_judges_the_digits_of_a_float(void **state)
{
	static const struct {
		enum native_kind kind;
		const char *from, *into;
		enum contract_verdict verdict;
	} cases[] = {
		{NATIVE_POSTGRES, "double precision", "double",
		 CONTRACT_CONDITION},
		{NATIVE_POSTGRES, "double precision", "double(16,4)",
		 CONTRACT_CONDITION},
		{NATIVE_MARIADB, "double(16,4)", "double(16,4)",
		 CONTRACT_LOSSLESS},
		{NATIVE_MARIADB, "double(16,4)", "double", CONTRACT_LOSSLESS},
		{NATIVE_MARIADB, "double(16,4)", "double(18,4)",
		 CONTRACT_LOSSLESS},
		{NATIVE_MARIADB, "double(16,4)", "double(16,2)",
		 CONTRACT_LOSSY},
		{NATIVE_MARIADB, "double", "double(16,2)", CONTRACT_CONDITION},
		{NATIVE_MARIADB, "float(7,2)", "double(16,4)",
		 CONTRACT_CONDITION},
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		const struct connector_column from = {.native = cases[i].from};
		const struct connector_column into = {.native = cases[i].into};
		const struct contract_pair pair = {
			.from = {cases[i].kind, &from},
			.into = {NATIVE_MARIADB, &into},
			.type = VALUE_F64};
		struct contract_answer answer;

		contract_judge(&pair, &answer);
		if (answer.verdict != cases[i].verdict ||
		    answer.is_rare != (i == 0))
			fail_msg("%s into %s: %s, %s", cases[i].from,
				 cases[i].into,
				 contract_verdict_name(answer.verdict),
				 answer.reason);
	}
}

static void test_contract_lets_labels_into_a_text(void **state)
{
	const struct connector_column from = {.native = "enum('s','l')"};
	const struct connector_column into = {.native = "text"};
	const struct contract_pair pair = {.from = {NATIVE_MARIADB, &from},
					   .into = {NATIVE_POSTGRES, &into},
					   .type = VALUE_TEXT};
	struct contract_answer answer;

	contract_judge(&pair, &answer);

	assert_true(answer.verdict == CONTRACT_LOSSLESS ||
		    answer.verdict == CONTRACT_CONDITION);
}

static int write_page(const char *path)
{
	FILE *out = fopen(path, "we");

	if (!out)
		return 1;
	contract_print(out);
	return fclose(out) ? 1 : 0;
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_contract_has_each_type_of_each_kind),
		cmocka_unit_test(test_contract_page_is_the_table),
		cmocka_unit_test(test_contract_judges_the_digits_of_a_float),
		cmocka_unit_test(test_contract_lets_labels_into_a_text),
	};

	program = argv[0];
	if (argc > 1)
		return write_page(argv[1]);
	return cmocka_run_group_tests_name("connectors.contract", tests, NULL,
					   NULL);
}
