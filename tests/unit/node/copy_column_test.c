#include "node/ctl/replicate/copy_column.h"

#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "tests/unit/unit.h"

struct typed {
	enum native_kind kind;
	enum value_type type;
	const char *native;
};

#define PG(type, native)                              \
	{                                             \
		NATIVE_POSTGRES, VALUE_##type, native \
	}
#define MY(type, native)                             \
	{                                            \
		NATIVE_MARIADB, VALUE_##type, native \
	}
#define LITE(type, native)                          \
	{                                           \
		NATIVE_SQLITE, VALUE_##type, native \
	}

struct example {
	struct typed source, target;
	const char *given;
	const char *expected; /* the result's text, or a part of the error */
};

/* A text that is not of the source's type is a raw value, as from a codec. */
static int convert(const struct example *x, struct value_buf *text,
		   struct err *e)
{
	const struct connector_column from = {.type = x->source.type,
					      .native = x->source.native};
	const struct connector_column into = {.type = x->target.type,
					      .native = x->target.native};
	const struct copy_column c =
		copy_column_pair((struct contract_side){x->source.kind, &from},
				 (struct contract_side){x->target.kind, &into});
	const struct raw_value raw = {x->source.kind, RAW_VALUE_TEXT,
				      bytes_of_text(x->given)};
	struct arena arena;
	struct value v;

	arena_init(&arena, 256);
	if (text_to_value(c.source.type, raw.body, &arena, &v, NULL))
		raw_value_make(&raw, &arena, &v);
	int rc = copy_column_convert(&c, &v, &arena, e);

	rc = rc ? rc : value_to_text(&v, text, e);
	value_buf_put(text, "", 1);
	arena_free(&arena);
	return rc;
}

static void test_a_value_takes_the_type_of_the_target(void **state)
{
	static const struct example examples[] = {
		{MY(TEXT, "text"), PG(BYTES, "bytea"), "ab", "\\x6162"},
		{MY(BOOL, "tinyint(1)"), PG(INT64, "smallint"), "2", "2"},
		{MY(BOOL, "tinyint(1)"), PG(BOOL, "boolean"), "1", "t"},
		{MY(DATE, "date"), PG(TEXT, "text"), "0000-00-00",
		 "0000-00-00"},
		{MY(INT64, "int"), PG(F64, "double precision"), "7", "7"},
		{PG(BOOL, "boolean"), MY(TEXT, "text"), "t", "1"},
		{PG(NATIVE, "inet"), LITE(TEXT, "TEXT"), "::1", "::1"},
		{LITE(TEXT, "TEXT"), PG(UUID, "uuid"),
		 "123e4567e89b42d3a456426614174000",
		 "123e4567-e89b-42d3-a456-426614174000"},
	};

	for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
		struct value_buf text = {0};
		struct err e = {0};

		assert_int_equal(convert(&examples[i], &text, &e), 0);
		assert_string_equal(text.data, examples[i].expected);
		value_buf_free(&text);
	}
}

static void test_a_value_is_never_altered_to_fit(void **state)
{
	static const struct example examples[] = {
		{MY(INT64, "bigint"), PG(F64, "double precision"),
		 "9007199254740993", "would round"},
		{MY(F64, "double"), PG(F32, "real"), "0.123456789012",
		 "would round"},
		{MY(DECIMAL, "decimal(9,3)"), PG(DECIMAL, "numeric(9,2)"),
		 "1.005", "numeric(9,2)"},
		{MY(BOOL, "tinyint(1)"), PG(BOOL, "boolean"), "2",
		 "not a valid bool"},
		{MY(DATE, "date"), PG(DATE, "date"), "0000-00-00", "date"},
		{MY(BYTES, "blob"), PG(TEXT, "text"), "\\xff", "UTF-8"},
		{MY(BYTES, "blob"), PG(TEXT, "text"), "\\x00", "NUL"},
		{PG(BIT, "bit(3)"), MY(INT64, "int"), "101", "bit string"},
		{PG(TEXT, "text"), MY(TEXT, "varchar(2)"), "abc", "varchar(2)"},
		{PG(DATETIME, "timestamp"), MY(DATETIME, "datetime"),
		 "2024-02-29 00:00:00.5", "would round"},
	};

	for (size_t i = 0; i < sizeof examples / sizeof *examples; i++) {
		struct value_buf text = {0};
		struct err e = {0};

		assert_int_equal(convert(&examples[i], &text, &e), ERR_DATA);
		assert_contains(e.text, examples[i].expected);
		value_buf_free(&text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_value_takes_the_type_of_the_target),
		cmocka_unit_test(test_a_value_is_never_altered_to_fit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
