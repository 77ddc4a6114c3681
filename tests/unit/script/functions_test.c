/* Hashes, texts, dates and JSON. What is expected of hashes is that of FIPS
 * 180-2 and RFC 4231; of dates, what PostgreSQL says. */
#include <stdio.h>
#include <string.h>

#include "connectors/interface/target.h"
#include "script_fixture.h"
#include "tests/unit/unit.h"

struct sample {
	const char *text, *result; /* as tostring has it */
};

static void must_give(struct fixture *f, const char *v,
		      const struct sample *list)
{
	const struct value value = value_of_text(VALUE_TEXT, v);
	char text[512];

	for (; list->text; list++) {
		snprintf(text, sizeof text,
			 "tostring(%s) == [==[%s]==] or error(tostring(%s))",
			 list->text, list->result, list->text);
		if (fixture_run(f, text, &value, 0))
			fail_msg("%s: %s", list->text, f->e.text);
	}
}
#define GIVES(f, v, ...) \
	must_give(f, v, (const struct sample[]){__VA_ARGS__, {0}})

static void test_sha256_is_that_of_the_text(void **state)
{
	struct fixture *f = *state;

	GIVES(f, "abc",
	      {"sha256(v)", "ba7816bf8f01cfea414140de5dae2223"
			    "b00361a396177a9cb410ff61f20015ad"},
	      {"sha256('')", "e3b0c44298fc1c149afbf4c8996fb924"
			     "27ae41e4649b934ca495991b7852b855"},
	      {"sha256(42) == sha256('42')", "true"},
	      {"sha256(decimal('1.50')) == sha256('1.50')", "true"});
	assert_fails(f, "sha256(true)", NULL, VALUE_TEXT, ERR_DATA, "string");
	assert_fails(f, "sha256()", NULL, VALUE_TEXT, ERR_DATA, "expected");
}

static int get_secret(void *ctx, const char *reference, char *buf, size_t cap,
		      struct err *e)
{
	if (strcmp(reference, "secret://pepper") != 0)
		return err_set(e, ERR_NOTFOUND, "it is not on this node");
	snprintf(buf, cap, "Jefe");
	return 0;
}

static void test_hmac_takes_its_key_from_a_secret(void **state)
{
	static const struct connector_secrets secrets = {.get = get_secret};
	const struct script_source rule = {
		.name = "rule",
		.text = "hmac(row.a, 'secret://pepper')",
		.parameters = "row"};
	struct fixture *f = *state;
	int function;

	script_secrets(f->script, &secrets);
	GIVES(f, "what do ya want for nothing?",
	      {"hmac(trim(v), 'secret://pepper')",
	       "5bdcc146bf60754e6a042426089575c7"
	       "5a003f089d2739839dec58b964ec3843"},
	      {"hmac(nil, 'secret://pepper')", "nil"});
	assert_fails(f, "hmac(v, 'Jefe')", NULL, VALUE_TEXT, ERR_INVALID,
		     "secret://NAME");
	assert_fails(f, "hmac(v, 'secret://salt')", NULL, VALUE_TEXT,
		     ERR_PERMISSION, "not on this node");
	assert_int_equal(
		script_compile(f->script, &rule, &function, NULL, &f->e),
		ERR_INVALID);
}

static void test_texts_count_characters(void **state)
{
	struct fixture *f = *state;

	GIVES(f, "Zoë@例え.jp", {"left(v, 3)", "Zoë"}, {"left(v, 0)", ""},
	      {"right(v, 5)", "例え.jp"}, {"right(v, 99)", "Zoë@例え.jp"},
	      {"find(v, '例')", "5"}, {"find(v, 'x')", "nil"},
	      {"v:starts_with('Zoë')", "true"},
	      {"ends_with(v, '.de')", "false"}, {"ends_with('p', v)", "false"},
	      {"split(v, '@', 2)", "例え.jp"}, {"split(v, '.', -1)", "jp"},
	      {"split(v, '@', 3)", "nil"}, {"split(v, '@', -3)", "nil"},
	      {"split('a,,b', ',', 2)", ""}, {"#split('a,,b,', ',')", "4"},
	      {"replace(v, '.', '..')", "Zoë@例え..jp"},
	      {"replace('aaa', 'aa', '')", "a"}, {"replace('a', '', 'x')", "a"},
	      {"unhex('5a6fC3AB')", "Zoë"}, {"unhex('')", ""},
	      {"lpad(42, 5, 0)", "00042"}, {"rpad('ë', 4, 'äö')", "ëäöä"},
	      {"lpad('long', 2)", "long"}, {"mask(v, 1, 3)", "Z*****.jp"},
	      {"mask(v, 0, 2, '•')", "•••••••jp"}, {"mask('ab', 1, 1)", "**"},
	      {"mask('äb')", "**"}, {"coalesce(nil, false, 1)", "false"},
	      {"nullif('', '')", "nil"}, {"nullif(decimal('0.0'), 0)", "nil"},
	      {"nullif(1, 2)", "1"});
	assert_fails(f, "left('a', -1)", NULL, VALUE_TEXT, ERR_DATA,
		     "negative");
	assert_fails(f, "lpad('a', 3, '')", NULL, VALUE_TEXT, ERR_DATA,
		     "empty");
	assert_fails(f, "unhex('abc')", NULL, VALUE_TEXT, ERR_DATA, "pairs");
	assert_fails(f, "unhex('0x')", NULL, VALUE_TEXT, ERR_DATA, "pairs");
	assert_fails(f, "split('a', '')", NULL, VALUE_TEXT, ERR_DATA, "empty");
}

static void test_dates_have_parts_and_forms(void **state)
{
	struct fixture *f = *state;

	GIVES(f, "2027-01-03 14:31:07.5", {"date.year(v)", "2027"},
	      {"date.quarter(v)", "1"}, {"date.month(v)", "1"},
	      {"date.day(v)", "3"}, {"date.week(v)", "53"},
	      {"date.weekday(v)", "7"}, {"date.yearday('2024-12-31')", "366"},
	      {"date.hour(v)", "14"}, {"date.minute('09:05')", "5"},
	      {"date.second(v)", "7"},
	      {"date.day('2026-03-01T01:00:00+02:00')", "28"},
	      {"date.hour('1969-12-31 23:59:59')", "23"},
	      {"date.format(v, '%d.%m.%y %H:%M:%S.%f')",
	       "03.01.27 14:31:07.500000"},
	      {"date.format(v, '%G-W%V-%u %Y-Q%q %j %%')",
	       "2026-W53-7 2027-Q1 003 %"},
	      {"date.format(v, '%A %a %B %b')", "Sunday Sun January Jan"},
	      {"date.trunc(v)", "2027-01-03"},
	      {"date.trunc(v, 'hour')", "2027-01-03 14:00:00"},
	      {"date.trunc(v, 'week')", "2026-12-28"},
	      {"date.trunc('2026-08-31', 'month')", "2026-08-01"},
	      {"date.trunc('2026-08-31', 'quarter')", "2026-07-01"},
	      {"date.trunc('2026-08-31', 'year')", "2026-01-01"},
	      {"date.trunc('infinity', 'month')", "infinity"},
	      {"date.epoch('1969-12-31 23:59:59.5')", "-1"},
	      {"date.from_epoch(1700000000)", "2023-11-14 22:13:20+00"});
	assert_gives(f, "date.trunc('2026-08-31 10:00:00+00', 'month')", NULL,
		     VALUE_DATE, "2026-08-01");
	assert_fails(f, "date.year('0000-00-00')", NULL, VALUE_INT64, ERR_DATA,
		     "expected a date");
	assert_fails(f, "date.year('infinity')", NULL, VALUE_INT64, ERR_DATA,
		     "out of range");
	assert_fails(f, "date.format('2026-01-01', '%')", NULL, VALUE_TEXT,
		     ERR_DATA, "% must be followed by");
	assert_fails(f, "date.trunc('2026-01-01', 'age')", NULL, VALUE_TEXT,
		     ERR_DATA, "quarter or year");
	assert_fails(f, "date.yaer(v)", NULL, VALUE_TEXT, ERR_INVALID, "yaer");
}

static void test_dates_are_added_to_and_subtracted(void **state)
{
	struct fixture *f = *state;

	GIVES(f, "2024-01-31", {"date.add(v, 30)", "2024-03-01"},
	      {"date.add(v, 1, 'month')", "2024-02-29"},
	      {"date.add(v, -2, 'months')", "2023-11-30"},
	      {"date.add('2024-02-29', 1, 'year')", "2025-02-28"},
	      {"date.add(v, -1, 'hour')", "2024-01-30 23:00:00"},
	      {"date.add('2024-01-31 12:00:00+00', 1, 'week')",
	       "2024-02-07 12:00:00+00"},
	      {"date.diff('2024-03-01', v)", "30"},
	      {"date.diff(v, '2024-02-01 12:00:00')", "-1"},
	      {"date.diff('2024-02-01', v, 'hour')", "24"},
	      {"date.diff('2024-03-30', v, 'month')", "1"},
	      {"date.diff(v, '2024-03-30', 'month')", "-1"},
	      {"date.diff('2042-01-30', v, 'year')", "17"},
	      {"date.diff('2042-01-31', v, 'year')", "18"});
	assert_fails(f, "date.add('2024-01-31', 1 << 62, 'year')", NULL,
		     VALUE_DATE, ERR_DATA, "out of range");
	assert_fails(f, "date.add('2024-01-31', 1 << 63)", NULL, VALUE_DATE,
		     ERR_DATA, "out of range");
}

static void test_json_is_looked_into(void **state)
{
	struct fixture *f = *state;

	GIVES(f,
	      " {\"a\": {\"b\": [1, 2.50, \"\\u00e4\\n\", null, {\"c\": "
	      "true}]},"
	      " \"x.y\": 12345678901234567890.10, \"d\": 1, \"\\u0064\": 2,"
	      " \"$ref\": false} ",
	      {"json.get(v, 'a.b[0]') + 1", "2"},
	      {"json.get(v, '$.a.b[1]') * 2 == 5", "true"},
	      {"json.text(v, 'a.b[1]')", "2.50"},
	      {"json.get(v, 'a.b[2]') == 'ä\\n'", "true"},
	      {"json.get(v, 'a.b[3]')", "nil"},
	      {"json.text(v, 'a.b[3]')", "nil"},
	      {"json.get(v, 'a.b[-1].c') == true", "true"},
	      {"json.get(v, 'a.b[5]')", "nil"},
	      {"json.get(v, 'a.b[-6]')", "nil"},
	      {"json.get(v, 'a[0].z')", "nil"},
	      {"json.get(v, 'a.b[4]')", "{\"c\": true}"},
	      {"json.get(v, '[\"x.y\"]')", "12345678901234567890.10"},
	      {"json.get(v, 'd')", "2"}, {"json.get(v, '$ref')", "false"},
	      {"json.len(v, 'a.b')", "5"}, {"json.len('[ ]')", "0"},
	      {"json.len(v, 'd')", "nil"}, {"json.get('7', '$')", "7"});
	static const char *const bad[] = {"",        "{",     "[1,]", "[,1]",
					  "{\"a\"}", "{1:2}", "01",   "1.",
					  "[1] [2]", "nul",   "\"a",  "\"a\\",
					  "[1}",     "1e+",   NULL};
	for (const char *const *text = bad; *text; text++) {
		struct value v = value_of_text(VALUE_TEXT, *text);
		assert_fails(f, "json.get(v, 'a')", &v, VALUE_TEXT, ERR_DATA,
			     "invalid JSON");
	}
	assert_fails(f, "json.get('{}', 'a[*]')", NULL, VALUE_TEXT, ERR_DATA,
		     "expected a path");
}

static void test_json_is_built(void **state)
{
	struct fixture *f = *state;

	GIVES(f, "a\"\\\nä",
	      {"json.object('t', v, 'n', nil, 'l', json.array(1, 0.5, true))",
	       "{\"t\":\"a\\\"\\\\\\u000aä\",\"n\":null,\"l\":[1,0.5,true]}"},
	      {"json.object('d', decimal('1.50'), 'r', json.raw(' [1] '))",
	       "{\"d\":1.50,\"r\":[1]}"},
	      {"json.get(json.array(v), '[0]') == v", "true"},
	      {"json.object()", "{}"});
	assert_int_equal(fixture_run(f, "json.array(1)", NULL, VALUE_JSON), 0);
	assert_contains(f->text, "[1]");
	assert_fails(f, "json.object('a')", NULL, VALUE_JSON, ERR_DATA,
		     "value");
	assert_fails(f, "json.array(0/0)", NULL, VALUE_JSON, ERR_DATA, "JSON");
	assert_fails(f, "json.array('\\xff')", NULL, VALUE_JSON, ERR_DATA,
		     "UTF-8");
}

static void test_null_gives_null(void **state)
{
	static const char *const texts[] = {
		"sha256(v)",           "left(v, 1)",
		"right('a', v)",       "find(v, 'a')",
		"starts_with(v, 'a')", "split(v, ',', 1)",
		"split('a', ',', v)",  "replace('a', 'a', v)",
		"lpad(v, 3)",          "mask(v)",
		"date.year(v)",        "date.format(v, '%Y')",
		"date.trunc(v)",       "date.add('2026-01-01', v)",
		"date.epoch(v)",       "date.diff('2026-01-01', v)",
		"date.from_epoch(v)",  "json.get(v, 'a')",
		"json.text('1', v)",   "json.len(v)",
		"json.raw(v)",         NULL};
	struct fixture *f = *state;
	const struct value v = {.state = VALUE_NULL};

	for (const char *const *text = texts; *text; text++)
		assert_gives(f, *text, &v, VALUE_TEXT, "NULL");
}

static void test_functions_keep_the_limits(void **state)
{
	struct fixture *f = *state;
	char deep[2001] = {0};

	memset(deep, '[', 1000);
	memset(deep + 1000, ']', 1000);
	const struct value v = value_of_text(VALUE_TEXT, deep);
	assert_fails(f, "json.len(v)", &v, VALUE_INT64, ERR_DATA,
		     "invalid JSON");
	assert_fails(f, "lpad('', 1 << 40, v)", &v, VALUE_TEXT, ERR_LIMIT, "");
	assert_fails(f, "replace(v, '[', v)", &v, VALUE_TEXT, ERR_LIMIT, "");
	assert_fails(f, "#split(lpad('', 20000, ','), ',')", &v, VALUE_INT64,
		     ERR_LIMIT, "");
	assert_gives(f, "len(v)", &v, VALUE_INT64, "2000");
}

static void test_names_of_texts_go_before_new_functions(void **state)
{
	struct fixture *f = *state;
	const char *own = "local date, hmac = {mask = 2}, 1 "
			  "return date.mask + hmac + ({json = 4}).json";

	assert_int_equal(fixture_body(f, own, NULL, VALUE_INT64), 0);
	assert_string_equal(f->text, "7");
	assert_int_equal(script_loses(own), SCRIPT_LOSSLESS);
	assert_int_equal(script_loses("row.sha256 .. 'mask'"), SCRIPT_LOSSLESS);
	assert_int_equal(script_loses("date.year(v)"), SCRIPT_RESHAPES);
	assert_int_equal(script_loses("left(sha256(v), 8)"), SCRIPT_HIDES);
	assert_int_equal(script_loses("v:mask()"), SCRIPT_HIDES);
	assert_true(script_is_fixed("rpad('', 8, 'v')"));
	assert_true(script_is_fixed("v and rpad('', len(v), '*')"));
	assert_false(script_is_fixed("rpad(v, 8, '*')"));
	assert_false(script_is_fixed("v and 'Y' or 'N'"));
}

int main(void)
{
#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, fixture_open, fixture_close)
	const struct CMUnitTest tests[] = {
		TEST(test_sha256_is_that_of_the_text),
		TEST(test_hmac_takes_its_key_from_a_secret),
		TEST(test_texts_count_characters),
		TEST(test_dates_have_parts_and_forms),
		TEST(test_dates_are_added_to_and_subtracted),
		TEST(test_json_is_looked_into),
		TEST(test_json_is_built),
		TEST(test_null_gives_null),
		TEST(test_functions_keep_the_limits),
		TEST(test_names_of_texts_go_before_new_functions),
	};
#undef TEST
	return cmocka_run_group_tests(tests, NULL, NULL);
}
