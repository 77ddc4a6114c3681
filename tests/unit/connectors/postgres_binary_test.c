/* Values and arrays as the server's types receive them, byte by byte: what it
 * would read as another value, it would take without a word. */
#include "connectors/postgres/binary.h"

#include <stdio.h>
#include <string.h>

#include "proto/calendar.h"
#include "tests/unit/unit.h"

#define TEXT(text)                                        \
	{                                                 \
		(const uint8_t *)(text), sizeof(text) - 1 \
	}
#define DAYS_2000 10957

enum {
	BOOL = 16,
	BYTEA = 17,
	INT8 = 20,
	INT2 = 21,
	INT4 = 23,
	JSON = 114,
	FLOAT4 = 700,
	FLOAT8 = 701,
	VARCHAR = 1043,
	DATE = 1082,
	TIME = 1083,
	TIMESTAMPTZ = 1184,
	INTERVAL = 1186,
	NUMERIC = 1700,
	UUID = 2950,
	JSONB = 3802,
	MOOD = 70000, /* an enum of the application */
};

static struct schema_column column(uint32_t oid, enum value_type type)
{
	return (struct schema_column){.oid = oid, .type = type};
}

/* In hex, the first four bytes (a length, or NULL) apart. */
static const char *print(const struct value_buf *buf)
{
	static char text[256];
	size_t at = 0;

	for (size_t i = 0; i < buf->len; i++)
		at += (size_t)snprintf(text + at, sizeof text - at, "%s%02x",
				       i == 4 ? " " : "", buf->data[i]);
	return text;
}

static const struct {
	uint32_t oid;
	struct value value;
	const char *hex;
} written[] = {
	{BOOL, {.type = VALUE_BOOL, .boolean = true}, "00000001 01"},
	{INT2, {.type = VALUE_INT64, .i64 = INT16_MIN}, "00000002 8000"},
	{INT4, {.type = VALUE_INT64, .i64 = -2}, "00000004 fffffffe"},
	{INT8,
	 {.type = VALUE_INT64, .i64 = INT64_MAX},
	 "00000008 7fffffffffffffff"},
	{FLOAT4, {.type = VALUE_F32, .f32 = 1.5F}, "00000004 3fc00000"},
	{FLOAT8, {.type = VALUE_F64, .f64 = -0.0}, "00000008 8000000000000000"},
	/* Groups of four digits, the power of the first, the sign, how
	 * many digits are shown; then the groups. */
	{NUMERIC,
	 {.type = VALUE_DECIMAL, .bytes = TEXT("-12345.60")},
	 "0000000e 00030001400000020001"
	 "0929"
	 "1770"},
	{NUMERIC,
	 {.type = VALUE_DECIMAL, .bytes = TEXT("0.00")},
	 "0000000c 0002000000000002"
	 "0000"
	 "0000"},
	{NUMERIC,
	 {.type = VALUE_DECIMAL, .bytes = TEXT("NaN")},
	 "00000008 00000000c0000000"},
	{NUMERIC,
	 {.type = VALUE_DECIMAL, .bytes = TEXT("-Infinity")},
	 "00000008 00000000f0000000"},
	{VARCHAR,
	 {.type = VALUE_TEXT, .bytes = TEXT("a\\\"")},
	 "00000003 615c22"},
	{BYTEA,
	 {.type = VALUE_BYTES, .bytes = TEXT("\0\xff")},
	 "00000002 00ff"},
	{DATE, {.type = VALUE_DATE, .i64 = DAYS_2000 - 1}, "00000004 ffffffff"},
	{DATE, {.type = VALUE_DATE, .i64 = INT64_MAX}, "00000004 7fffffff"},
	{TIME, {.type = VALUE_TIME, .i64 = 1}, "00000008 0000000000000001"},
	{TIMESTAMPTZ,
	 {.type = VALUE_TIMESTAMP, .i64 = DAYS_2000 * CALENDAR_DAY_US + 2},
	 "00000008 0000000000000002"},
	{TIMESTAMPTZ,
	 {.type = VALUE_TIMESTAMP, .i64 = INT64_MIN},
	 "00000008 8000000000000000"},
	{INTERVAL,
	 {.type = VALUE_INTERVAL,
	  .interval = {.months = -1, .days = 2, .us = 3}},
	 "00000010 000000000000000300000002ffffffff"},
	{UUID,
	 {.type = VALUE_UUID, .uuid = {1, 2, 3, [15] = 16}},
	 "00000010 01020300000000000000000000000010"},
	{JSON, {.type = VALUE_JSON, .bytes = TEXT("{}")}, "00000002 7b7d"},
	{JSONB, {.type = VALUE_JSON, .bytes = TEXT("{}")}, "00000003 017b7d"},
	{MOOD, {.type = VALUE_ENUM, .bytes = TEXT("ok")}, "00000002 6f6b"},
};

static void test_binary_writes_what_the_server_receives(void **state)
{
	struct value_buf buf = {0};
	struct err e = {0};

	for (size_t i = 0; i < sizeof written / sizeof *written; i++) {
		struct value v = written[i].value;
		const struct schema_column c = column(written[i].oid, v.type);
		v.state = VALUE_SET;
		buf.len = 0;
		assert_true(pg_binary_has(&c, v.type));
		assert_int_equal(pg_binary_put(&c, &v, &buf, &e), 0);
		assert_string_equal(print(&buf), written[i].hex);
		v.state = VALUE_NULL;
		buf.len = 0;
		assert_int_equal(pg_binary_put(&c, &v, &buf, &e), 0);
		assert_string_equal(print(&buf), "ffffffff");
	}
	value_buf_free(&buf);
}

static void test_binary_refuses_what_the_type_does_not_hold(void **state)
{
	static const struct {
		uint32_t oid;
		enum value_type type;
		int64_t number;
	} cases[] = {
		{INT2, VALUE_INT64, INT16_MAX + 1},
		{INT4, VALUE_INT64, (int64_t)INT32_MIN - 1},
		{DATE, VALUE_DATE, INT32_MAX},
		{DATE, VALUE_DATE, INT32_MIN},
		{TIMESTAMPTZ, VALUE_TIMESTAMP, INT64_MIN + 1},
		{NUMERIC, VALUE_INT64, 1}, /* its text would do */
		{INT8, VALUE_TIMESTAMP, 1},
	};
	struct value_buf buf = {0};
	struct err e = {0};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct value v = {.state = VALUE_SET,
					.type = cases[i].type,
					.i64 = cases[i].number};
		const struct schema_column c =
			column(cases[i].oid, cases[i].type);
		assert_int_equal(pg_binary_put(&c, &v, &buf, &e), ERR_DATA);
		assert_int_equal(buf.len, 0);
	}
	value_buf_free(&buf);
}

/* A domain has an oid of its own; what others than PostgreSQL call their own
 * type stays a text. */
static void test_binary_leaves_other_types_to_texts(void **state)
{
	const struct schema_column domain = column(70001, VALUE_INT64);
	const struct schema_column bits = column(1560, VALUE_BIT);
	const struct schema_column money = column(790, VALUE_NATIVE);

	assert_false(pg_binary_has(&domain, VALUE_INT64));
	assert_false(pg_binary_has(&bits, VALUE_BIT));
	assert_false(pg_binary_has(&money, VALUE_NATIVE));
}

static void test_binary_arrays_say_their_type(void **state)
{
	const struct schema_column c = column(INT4, VALUE_INT64);
	struct value_buf buf = {0};

	pg_binary_begin_array(&c, 258, &buf);
	/* Dimensions; may hold NULL; the type; how many; from 1 on. */
	assert_string_equal(print(&buf),
			    "00000001 00000001000000170000010200000001");
	value_buf_free(&buf);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_binary_writes_what_the_server_receives),
		cmocka_unit_test(
			test_binary_refuses_what_the_type_does_not_hold),
		cmocka_unit_test(test_binary_leaves_other_types_to_texts),
		cmocka_unit_test(test_binary_arrays_say_their_type),
	};

	return cmocka_run_group_tests_name("connectors.postgres_binary", tests,
					   NULL, NULL);
}
