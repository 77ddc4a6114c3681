/* Texts that a server takes for one key have one text in the log, and no others
 * have it. */
#include "connectors/common/value/fold_key.h"

#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* As utf8mb4_unicode_ci has them: two bytes for each part. */
static const struct {
	uint32_t character;
	const char *weight;
} weights[] = {
	{'A', "Aa"},      {'a', "Aa"},      {0xe4, "Aa"}, /* ä */
	{'B', "Bb"},      {'b', "Bb"},      {'S', "Ss"},  {'s', "Ss"},
	{' ', "  "},      {0xa0, "  "},     /* a blank that stays */
	{1, ""},                            /* nothing */
	{0xdf, "SsSs"},                     /* ß */
	{0x4e2d, "xxyy"}, {0x4e2e, "xxzz"}, /* parts that are no characters */
};

static const struct fold *make(const char *collation, bool pads)
{
	struct fold *f = fold_new(collation, pads);

	for (size_t i = 0; i < sizeof weights / sizeof weights[0]; i++)
		fold_weigh(f, weights[i].character,
			   bytes_of(weights[i].weight));
	fold_publish(f);
	return fold_find(collation);
}

static void assert_folds(const struct fold *f, const char *text,
			 const char *wanted)
{
	struct value_buf out = {0};

	fold_text(f, bytes_of(text), &out);
	value_buf_put(&out, "", 1);
	assert_string_equal((const char *)out.data, wanted);
	value_buf_free(&out);
}

static void test_fold_has_one_text_for_equals(void **state)
{
	const struct fold *f = make("one", true);

	assert_folds(f, "AB", "ab");
	assert_folds(f,
		     "\xc3\xa4"
		     "b",
		     "ab");
	assert_folds(f, "\xc3\x9f", "ss");
	assert_folds(f, "SS", "ss");
	assert_folds(f, "a\x01", "a");
	assert_folds(f, "a \xc2\xa0", "a");
	assert_folds(f, " a", " a");
	assert_folds(f, "\xe4\xb8\xad", "\xe4\xb8\xad");
	assert_folds(f, "\xe4\xb8\xae", "\xe4\xb8\xae");
	assert_folds(f, "\xf4\x8f\xbf\xbf", "\xf4\x8f\xbf\xbf");
	assert_folds(f, "", "");
}

static void test_fold_keeps_blanks_that_count(void **state)
{
	assert_folds(make("two", false), "A ", "a ");
}

static void test_fold_is_made_once(void **state)
{
	const struct fold *f = make("three", true);

	assert_ptr_equal(make("three", false), f);
	assert_null(fold_find("four"));
}

static void test_fold_key_leaves_the_values_alone(void **state)
{
	static char name[] = "one", none[] = "";
	Synod__Definition__Field fields[2];
	Synod__Definition__Field *list[] = {&fields[0], &fields[1]};
	Synod__Definition__Table table;
	struct value values[2] = {{.state = VALUE_SET,
				   .type = VALUE_TEXT,
				   .bytes = {(const uint8_t *)"AB ", 3}},
				  int_value(7)};
	struct value_buf key = {0};
	struct value got;

	make("one", true);
	synod__definition__table__init(&table);
	synod__definition__field__init(&fields[0]);
	synod__definition__field__init(&fields[1]);
	fields[0].is_key = true;
	fields[0].collation = name;
	fields[1].collation = none;
	table.fields = list;
	table.n_fields = 2;
	fold_key(&table, values, &key);
	struct value_reader r = value_reader(value_buf_view(&key));
	assert_true(value_read(&r, &got) && r.at == r.end);
	assert_int_equal(got.bytes.len, 2);
	assert_memory_equal(got.bytes.data, "ab", 2);
	assert_memory_equal(values[0].bytes.data, "AB ", 3);
	value_buf_free(&key);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fold_has_one_text_for_equals),
		cmocka_unit_test(test_fold_keeps_blanks_that_count),
		cmocka_unit_test(test_fold_is_made_once),
		cmocka_unit_test(test_fold_key_leaves_the_values_alone),
	};

	return cmocka_run_group_tests_name("connectors.fold_key", tests, NULL,
					   NULL);
}
