/* Values that a column would change are refused, with the reason; names of
 * types are taken apart; JSON texts that mean the same are the same. */
#include "connectors/common/types/limit.h"

#include "connectors/common/value/json.h"
#include "connectors/common/value/text.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { PG = NATIVE_POSTGRES, MY = NATIVE_MARIADB, LITE = NATIVE_SQLITE };

static const struct {
	int kind;
	const char *native;
	enum value_type type;
	const char *text;
	bool is_taken, is_taken_lossy;
} cases[] = {
	{PG, "smallint", VALUE_INT64, "32767", true, true},
	{PG, "smallint", VALUE_INT64, "32768", false, false},
	{PG, "integer", VALUE_INT64, "-2147483648", true, true},
	{PG, "integer", VALUE_INT64, "-2147483649", false, false},
	{PG, "bigint", VALUE_INT64, "-9223372036854775808", true, true},
	{LITE, "integer", VALUE_INT64, "9223372036854775807", true, true},
	{MY, "int(10) unsigned", VALUE_INT64, "4294967295", true, true},
	{MY, "int(10) unsigned", VALUE_INT64, "-1", false, false},
	{MY, "mediumint(9)", VALUE_INT64, "8388608", false, false},
	{MY, "year(4)", VALUE_INT64, "1900", false, false},
	{MY, "bigint(20) unsigned", VALUE_UINT64, "18446744073709551615", true,
	 true},
	{PG, "numeric(20,0)", VALUE_UINT64, "18446744073709551615", true, true},
	{PG, "numeric(19,0)", VALUE_UINT64, "9999999999999999999", true, true},
	{PG, "numeric(19,0)", VALUE_UINT64, "10000000000000000000", false,
	 false},
	{PG, "numeric(10,2)", VALUE_DECIMAL, "99999999.99", true, true},
	{PG, "numeric(10,2)", VALUE_DECIMAL, "100000000", false, false},
	{PG, "numeric(10,2)", VALUE_DECIMAL, "1.234", false, true},
	{PG, "numeric(10,2)", VALUE_DECIMAL, "1.230", true, true},
	{PG, "numeric(10,2)", VALUE_DECIMAL, "NaN", true, true},
	{PG, "numeric(10,2)", VALUE_DECIMAL, "Infinity", false, false},
	{PG, "numeric", VALUE_DECIMAL, "-Infinity", true, true},
	{PG, "numeric(2,-2)", VALUE_DECIMAL, "1200", true, true},
	{PG, "numeric(2,-2)", VALUE_DECIMAL, "1210", false, true},
	{PG, "numeric(2,4)", VALUE_DECIMAL, "0.0012", true, true},
	{MY, "decimal(5,2)", VALUE_DECIMAL, "NaN", false, false},
	{MY, "decimal(5,2) unsigned", VALUE_DECIMAL, "-1.00", false, false},
	{MY, "decimal", VALUE_DECIMAL, "0.5", false, true},
	{MY, "double", VALUE_F64, "NaN", false, false},
	{MY, "double", VALUE_F64, "inf", false, false},
	{MY, "double(16,4)", VALUE_F64, "0.3333", true, true},
	{MY, "double(16,4)", VALUE_F64, "1.57", true, true},
	{MY, "double(16,4)", VALUE_F64, "0.3333333333333333", false, true},
	{MY, "double(16,4)", VALUE_F64, "999999999999.9999", true, true},
	{MY, "double(16,4)", VALUE_F64, "1e12", false, false},
	{MY, "float(7,2)", VALUE_F32, "0.67", true, true},
	{MY, "float(7,2)", VALUE_F32, "0.6666667", false, true},
	{MY, "float(7,2)", VALUE_F64, "0.6700000166893005", true, true},
	{LITE, "DOUBLE(16,4)", VALUE_F64, "0.3333333333333333", true, true},
	{LITE, "REAL", VALUE_F64, "-0", false, false},
	{LITE, "REAL", VALUE_F64, "inf", true, true},
	{PG, "double precision", VALUE_F64, "-0", true, true},
	{PG, "character varying(3)", VALUE_TEXT, "\xf0\x9f\x98\x80\xc3\xa4z",
	 true, true},
	{PG, "character varying(3)", VALUE_TEXT, "abc ", false, false},
	{PG, "character(3)", VALUE_TEXT, "ab", true, true},
	{PG, "character(3)", VALUE_TEXT, "ab ", false, true},
	{PG, "real", VALUE_F64, "0.1", false, true},
	{PG, "real", VALUE_F64, "0.25", true, true},
	{PG, "mood('ok','it''s')", VALUE_TEXT, "ok", true, true},
	{PG, "mood('ok','it''s')", VALUE_TEXT, "bad", false, false},
	{MY, "enum('a','b')", VALUE_ENUM, "", true, true},
	{MY, "enum('a','b')", VALUE_TEXT, "", true, true},
	{MY, "enum('a','b')", VALUE_ENUM, "c", false, false},
	{PG, "mood('a','b')", VALUE_ENUM, "", false, false},
	{MY, "year(4)", VALUE_INT64, "0", true, true},
	{LITE, "sqlite:numeric", VALUE_DECIMAL, "1234567890123.45", true, true},
	{LITE, "sqlite:numeric", VALUE_DECIMAL, "12345678901234.567", false,
	 false},
	{MY, "char(3) character set utf8mb4 collate utf8mb4_bin", VALUE_TEXT,
	 "ab ", false, true},
	{MY, "varchar(3) character set utf8mb3 collate utf8mb3_bin", VALUE_TEXT,
	 "\xf0\x9f\x98\x80", false, false},
	{MY, "varchar(3) character set utf8mb3 collate utf8mb3_bin", VALUE_TEXT,
	 "\xe2\x82\xac", true, true},
	{MY, "varchar(3) character set latin1 collate latin1_bin", VALUE_TEXT,
	 "\xc3\xa4", true, true},
	{MY, "varchar(3) character set latin1 collate latin1_bin", VALUE_TEXT,
	 "\xe2\x82\xac\xc5\xb8", true, true},
	{MY, "varchar(3) character set latin1 collate latin1_bin", VALUE_TEXT,
	 "\xc4\x80", false, false},
	{MY, "binary(2)", VALUE_BYTES, "\\x01", false, false},
	{MY, "varbinary(2)", VALUE_BYTES, "\\x010203", false, false},
	{PG, "bit(3)", VALUE_BIT, "10", false, false},
	{PG, "bit varying(3)", VALUE_BIT, "10", true, true},
	{PG, "date", VALUE_DATE, "4713-11-24 BC", true, true},
	{PG, "date", VALUE_DATE, "4714-11-23 BC", false, false},
	{MY, "date", VALUE_DATE, "0001-01-01", true, true},
	{MY, "date", VALUE_DATE, "0001-12-31 BC", false, false},
	{MY, "date", VALUE_DATE, "9999-12-31", true, true},
	{MY, "date", VALUE_DATE, "infinity", false, false},
	{PG, "time without time zone", VALUE_TIME, "24:00:00", true, true},
	{PG, "time without time zone", VALUE_TIME, "24:00:01", false, false},
	{PG, "time(0) without time zone", VALUE_TIME, "12:00:00.5", false,
	 true},
	{MY, "time(6)", VALUE_TIME, "-838:59:59.999999", true, true},
	{MY, "time(6)", VALUE_TIME, "839:00:00", false, false},
	{MY, "timestamp(6)", VALUE_TIMESTAMP, "2038-01-19 03:14:07+00", true,
	 true},
	{MY, "timestamp(6)", VALUE_TIMESTAMP, "2106-02-07 06:28:15+00", true,
	 true},
	{MY, "timestamp(6)", VALUE_TIMESTAMP, "2106-02-07 06:28:16+00", false,
	 false},
	{MY, "datetime", VALUE_DATETIME, "2024-01-01 00:00:00.1", false, true},
	{PG, "timestamp(3) with time zone", VALUE_TIMESTAMP,
	 "1969-12-31 23:59:59.9995+00", false, true},
	{PG, "timestamp(3) with time zone", VALUE_TIMESTAMP,
	 "1969-12-31 23:59:59.999+00", true, true},
	{PG, "interval year to month", VALUE_INTERVAL, "1 day", false, true},
	{PG, "interval(2)", VALUE_INTERVAL, "00:00:00.125", false, true},
	{PG, "s.\"e(\"('a','it''s')", VALUE_ENUM, "it's", true, true},
	{PG, "s.\"e(\"('a','it''s')", VALUE_ENUM, "b", false, false},
	{PG, "jsonb", VALUE_JSON, "{\"a\": [1, {\"a\": 1}]}", true, true},
	{PG, "jsonb", VALUE_JSON, "{\"a\": 1, \"\\u0061\": 2}", false, false},
	{PG, "jsonb", VALUE_JSON, "\"\\u0000\"", false, false},
	{PG, "json", VALUE_JSON, "{\"a\": 1, \"a\": 2}", true, true},
};

static void test_limit_refuses_what_would_change(void **state)
{
	struct arena arena;

	arena_init(&arena, 4096);
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct native n = native_parse((enum native_kind)cases[i].kind,
					       cases[i].native);
		struct bytes text = bytes_of(cases[i].text);
		struct value v;
		struct limit l;
		struct err e = {0};
		const char *why = NULL;
		assert_int_equal(
			text_to_value(cases[i].type, text, &arena, &v, &e), 0);
		assert_true(limit_of(&n, cases[i].type, false, &l, &why));
		int rc = limit_check(&l, &v, false, &e);
		int lossy = limit_check(&l, &v, true, &e);
		if ((rc == 0) != cases[i].is_taken ||
		    (lossy == 0) != cases[i].is_taken_lossy)
			fail_msg("%s into %s: %d, lossy %d", cases[i].text,
				 cases[i].native, rc, lossy);
		if (rc)
			assert_true(rc == ERR_DATA && e.text[0]);
	}
	arena_free(&arena);
}

static void test_limit_keys_are_the_same_bytes(void **state)
{
	struct native n = native_parse(NATIVE_POSTGRES, "numeric(10,2)");
	struct value v = {.state = VALUE_SET,
			  .type = VALUE_DECIMAL,
			  .bytes = {(const uint8_t *)"1.5", 3}};
	const char *why = NULL;
	struct limit l;

	assert_true(limit_of(&n, VALUE_DECIMAL, true, &l, &why));
	assert_int_equal(limit_check(&l, &v, false, NULL), ERR_DATA);
	v.bytes = (struct bytes){(const uint8_t *)"1.50", 4};
	assert_int_equal(limit_check(&l, &v, false, NULL), 0);
	n = native_parse(NATIVE_MARIADB, "varchar(9) character set utf8mb4 "
					 "collate utf8mb4_bin");
	v = (struct value){.state = VALUE_SET,
			   .type = VALUE_TEXT,
			   .bytes = {(const uint8_t *)"a ", 2}};
	assert_true(limit_of(&n, VALUE_TEXT, true, &l, &why));
	/* The server is not let take it for 'a'. */
	assert_true(l.folds && !l.folds_case);
	assert_int_equal(limit_check(&l, &v, false, NULL), 0);
	assert_true(limit_of(&n, VALUE_TEXT, false, &l, &why));
	assert_int_equal(limit_check(&l, &v, false, NULL), 0);
	n = native_parse(NATIVE_POSTGRES, "numeric(20,2)");
	assert_false(limit_of(&n, VALUE_UINT64, false, &l, &why));
	assert_non_null(why);
}

static void assert_same_json(const char *a, const char *b, bool is_same)
{
	struct arena arena;
	struct bytes x = {0}, y = {0};

	arena_init(&arena, 4096);
	assert_true(json_canonical(bytes_of(a), &arena, &x));
	assert_true(json_canonical(bytes_of(b), &arena, &y));
	if ((bytes_compare(x, y) == 0) != is_same)
		fail_msg("%s and %s", a, b);
	arena_free(&arena);
}

static void test_json_compares_by_meaning(void **state)
{
	static const char *const bad[] = {
		"",    "{",       "[1,]",        "01",  "1.",
		"+1",  "\"\t\"",  "\"\\ud800\"", "nul", "{1:2}",
		"1 2", "\"\\x\"", "{\"a\":}",    "[",   "-"};
	const char *why = NULL;

	assert_same_json("{\"b\":1, \"a\" : [1.10]}", "{\"a\":[1.1],\"b\":1e0}",
			 true);
	assert_same_json("{\"a\":1,\"a\":2}", "{\"a\":2}", true);
	assert_same_json("\"\\u0041\\ud83d\\ude00\\/\"",
			 "\"A\xf0\x9f\x98\x80/\"", true);
	assert_same_json("1e400", "10e399", true);
	assert_same_json("-0.0", "0", true);
	assert_same_json("[1,2]", "[2,1]", false);
	assert_same_json("[1]", "[[1]]", false);
	assert_same_json("\"1\"", "1", false);
	assert_same_json("true", "\"true\"", false);
	assert_same_json("{\"a\":null}", "{}", false);
	assert_same_json("[\"a,b\"]", "[\"a\",\"b\"]", false);
	for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
		if (json_is_unchanged(bytes_of(bad[i]), &why))
			fail_msg("%s was taken", bad[i]);
}

static void test_json_scan_stops_at_every_escape(void **state)
{
	static const uint8_t fillers[] = {' ', '#', ']', 0x7f, 0x80, 0xff};
	uint8_t text[19];

	for (size_t f = 0; f < sizeof fillers; f++)
		for (size_t at = 0; at < sizeof text; at++)
			for (unsigned c = 0; c <= UINT8_MAX; c++) {
				memset(text, fillers[f], sizeof text);
				text[at] = (uint8_t)c;
				assert_int_equal(
					json_plain_len(text, sizeof text),
					json_needs_escape(c) ? at
							     : sizeof text);
			}
}

static void test_json_in_doubles_keeps_doubles(void **state)
{
	static const struct {
		const char *text;
		bool is_kept;
	} texts[] = {
		{"[0, -0.0, 1.50, 1e300, 0.1, -2.5e-7]", true},
		{"[18446744073709551615, -9223372036854775808]", true},
		{"{\"a\": \"0.12345678901234567890\", \"b\": 1e22}", true},
		{"18446744073709551617", false},
		{"[0.12345678901234567890]", false},
		{"1e400", false},
		{"{\"a\": 1, \"a\": 2}", false},
	};
	const char *why;

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		if (json_is_unchanged_in_doubles(bytes_of(texts[i].text),
						 &why) != texts[i].is_kept)
			fail_msg("%s: %s", texts[i].text, why ? why : "kept");
}

static void test_native_takes_names_apart(void **state)
{
	struct native n =
		native_parse(NATIVE_POSTGRES, "timestamp(3) with time zone");

	assert_string_equal(n.base, "timestamp with time zone");
	assert_int_equal(n.first, 3);
	n = native_parse(NATIVE_MARIADB, "enum('a','(''b'',)') character set "
					 "latin1 collate latin1_bin");
	assert_string_equal(n.base, "enum");
	assert_string_equal(n.charset, "latin1");
	assert_string_equal(n.collation, "latin1_bin");
	assert_true(native_has_label(
		&n, (struct bytes){(const uint8_t *)"('b',)", 6}));
	assert_false(
		native_has_label(&n, (struct bytes){(const uint8_t *)"b", 1}));
	n = native_parse(NATIVE_MARIADB, "BIGINT(20) UNSIGNED ZEROFILL");
	assert_string_equal(n.base, "bigint");
	assert_true(n.is_unsigned);
	n = native_parse(NATIVE_SQLITE, "sqlite:numeric");
	assert_true(n.is_dynamic);
	assert_string_equal(n.base, "numeric");
	n = native_parse(NATIVE_SQLITE, "FLOATING POINT");
	assert_string_equal(n.base, "integer");
	n = native_parse(NATIVE_POSTGRES, "numeric(10,2)[]");
	assert_string_equal(n.base, "numeric[]");
}

/* A key is looked for as it stands in the table. */
static void test_native_values_are_told_as_people_know_them(void **state)
{
	const struct value v = {.state = VALUE_SET,
				.type = VALUE_NATIVE,
				.bytes = {(const uint8_t *)"t7f", 3}};
	const struct value bare = native_bare(&v, "sqlite:numeric");

	assert_int_equal(bare.bytes.len, 2);
	assert_memory_equal(bare.bytes.data, "7f", 2);
	assert_int_equal(native_bare(&v, "inet").bytes.len, 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_limit_refuses_what_would_change),
		cmocka_unit_test(test_limit_keys_are_the_same_bytes),
		cmocka_unit_test(test_json_compares_by_meaning),
		cmocka_unit_test(test_json_scan_stops_at_every_escape),
		cmocka_unit_test(test_json_in_doubles_keeps_doubles),
		cmocka_unit_test(test_native_takes_names_apart),
		cmocka_unit_test(
			test_native_values_are_told_as_people_know_them),
	};

	return cmocka_run_group_tests_name("connectors.limit", tests, NULL,
					   NULL);
}
