/* What the files target writes, the folder source reads back unchanged. */
#include <stdlib.h>

#include "connectors/common/value/text.h"
#include "connectors/files/sheet.h"
#include "tests/unit/connectors/drop_rig.h"

#define FIRST "00000000000000000007-00000000000000000008-0123abcd-2-0002.csv"
#define SECOND "00000000000000000009-00000000000000000009-0123abcd-2-0001.csv"

enum { FIELDS_MAX = 8 };

static const struct sheet_style styles[] = {
	{SHEET_CSV, .guards_formulas = true},
	{SHEET_CSV, .guards_formulas = false},
	{SHEET_NDJSON, .quotes_numbers = false},
	{SHEET_NDJSON, .quotes_numbers = true}};
#define N_STYLES (sizeof styles / sizeof styles[0])

static struct sheet_layout layout;
static struct sheet sheet;

static void begin_sheet(const struct sheet_style *style)
{
	struct rig *r = &the.rig;
	const struct warehouse_table t = warehouse_table_of(
		&r->table, &(struct warehouse_options){0}, &r->arena);

	assert_int_equal(sheet_lay_out(&t, style, &r->arena, &layout, NULL), 0);
	sheet_init(&sheet, &layout);
}

static struct value value_of(enum value_type type, const char *text)
{
	struct value v = {.state = VALUE_NULL};

	if (text)
		assert_int_equal(text_to_value(type, bytes_of_text(text),
					       &the.rig.arena, &v, NULL),
				 0);
	return v;
}

/* The table has two fields, of which `unchanged` may name the second. */
static void add_line(const char *op, const char *id, const char *text,
		     const char *unchanged)
{
	struct value values[FIELDS_MAX] = {0}, *own = values + layout.table.n;

	values[0] = value_of(VALUE_INT64, id);
	values[1] = value_of(
		(enum value_type)the.rig.definition.fields[1]->type, text);
	if (unchanged)
		values[1] = (struct value){.state = VALUE_UNCHANGED};
	for (size_t i = 0; i < SHEET__OWN; i++)
		own[i].state = VALUE_NULL;
	own[SHEET_OP] = value_of(VALUE_TEXT, op);
	own[SHEET_UNCHANGED] = value_of(VALUE_TEXT, unchanged);
	assert_int_equal(sheet_add(&sheet, values, &the.rig.arena, NULL), 0);
}

static void end_sheet(const char *name)
{
	fclose(begin_file(name, sheet_end(&sheet)));
	sheet_clear(&sheet);
}

static void read_back(const char *field, const char *const *texts,
		      const struct sheet_style *style)
{
	struct value_buf wanted = {0};
	char fields[PATH_BYTES];

	snprintf(fields, sizeof fields, "*id int64|%s", field);
	begin_table(fields, "decimal_mark=comma encoding=CP1251 missing=null");
	begin_sheet(style);
	for (; *texts; texts++) {
		add_line("load", "1", *texts, NULL);
		value_buf_put(&wanted, "put 1,", strlen("put 1,"));
		value_buf_put(&wanted, *texts, strlen(*texts));
		value_buf_put(&wanted, ";", 1);
	}
	add_line("insert", "2", NULL, NULL);
	value_buf_put(&wanted, "put 2,NULL;", sizeof "put 2,NULL;");
	end_sheet(FIRST);

	assert_string_equal(take(SIZE_MAX), (const char *)wanted.data);
	value_buf_free(&wanted);
	end();
}

static void test_values_of_all_types_come_back(void **state)
{
	static const char *const columns[][18] = {
		{"specversion text", "", "+1 555", "-x", "@a", "=SUM(A1)", "'s",
		 "'=1", "\ta", "\r\nb\rc\n", "\\N", " \"q\", ", "=\"007\"",
		 "true", "\303\244\360\237\230\200\001\032",
		 "__debezium_unavailable_value"},
		{"v text", "'=1", "''"},
		{"v bytes", "\\x", "\\xf800", "\\x5c"},
		{"v decimal", "1.500", "-0.001", "NaN", "-Infinity"},
		{"v f64", "1.234", "1e+300", "-0", "NaN", "-Infinity"},
		{"v f32", "0.1", "3.4028235e+38"},
		{"v int64", "-9223372036854775808"},
		{"v uint64", "18446744073709551615"},
		{"v bool", "t", "f"},
		{"v date", "2026-01-02", "0044-03-15 BC", "12000-01-01",
		 "-infinity"},
		{"v time", "24:00:00", "-838:59:59", "00:00:00.000001"},
		{"v datetime", "0001-01-01 00:00:00.5", "infinity"},
		{"v timestamp", "1969-12-31 23:59:59.999999+00", "-infinity"},
		{"v interval", "-1 years -2 mons +3 days -00:00:00.5"},
		{"v uuid", "00112233-4455-6677-8899-aabbccddeeff"},
		{"v json", "{\"a\": \"\\n\"}", "\"text\"", "null", "-1"},
		{"v enum", "", "-"},
		{"v bit", "0010", ""},
		{"v native", "{1,NULL}", "-$1.00"}};

	for (size_t i = 0; i < sizeof columns / sizeof columns[0]; i++)
		for (size_t j = 0; j < N_STYLES; j++)
			read_back(columns[i][0], columns[i] + 1, &styles[j]);
}

static void test_operations_come_back(void **state)
{
	static const char *const told[] = {
		"truncate;", "put 1,a;", "patch 1,-;", "move 2,-;",
		"delete 2;", "put 3,b;", "delete 3;",  ""};

	for (size_t j = 0; j < N_STYLES; j++) {
		char all[PATH_BYTES] = "", wanted[PATH_BYTES] = "";

		begin_table("*id int64|v text", "missing=null");
		begin_sheet(&styles[j]);
		add_line("truncate", NULL, NULL, NULL);
		add_line("insert", "1", "a", NULL);
		add_line("update", "1", NULL, "[\"v\"]");
		add_line("delete", "1", NULL, NULL);
		add_line("insert", "2", NULL, "[\"v\"]");
		add_line("delete", "2", "a", NULL);
		add_line("insert", "3", "b", NULL);
		add_line("delete", "3", NULL, NULL);
		end_sheet(FIRST);

		/* Each step has a new owner. */
		for (size_t i = 0; i < sizeof told / sizeof told[0]; i++) {
			size_t len = strlen(all), at = strlen(wanted);

			snprintf(all + len, sizeof all - len, "%s", take(1));
			snprintf(wanted + at, sizeof wanted - at, "%s",
				 told[i]);
		}
		assert_string_equal(all, wanted);
		end();
	}
}

static void test_partitions_are_read_in_the_order_of_the_log(void **state)
{
	begin_table("*id int64|v text", "");
	assert_int_equal(mkdir(path_of("commit_date=2026-01-02"), 0700), 0);
	assert_int_equal(
		mkdir(path_of("commit_date=2026-01-02/commit_hour=00"), 0700),
		0);
	begin_sheet(styles);
	add_line("update", "1", "new", NULL);
	end_sheet("commit_date=2026-01-02/commit_hour=00/" SECOND);
	pass_time();
	begin_sheet(styles);
	add_line("insert", "1", "old", NULL);
	end_sheet(FIRST);

	assert_string_equal(take(SIZE_MAX), "put 1,old;put 1,new;");
	assert_string_equal(take(SIZE_MAX), "");
	end();
}

static void test_folder_of_a_schema_and_table_is_read(void **state)
{
	begin_table("*id int64|v text", "");
	the.rig.side.table = arena_strdup(&the.rig.arena, "public.item");
	assert_string_equal(take(SIZE_MAX), "");
	assert_int_equal(mkdir(path_of("public.item"), 0700), 0);
	begin_sheet(styles);
	add_line("insert", "1", "a", NULL);
	end_sheet("public.item/" FIRST);

	assert_string_equal(take(SIZE_MAX), "put 1,a;");
	assert_string_equal(take(SIZE_MAX), "");
	end();
}

static void test_guard_is_written_and_others_keep_theirs(void **state)
{
	begin_table("*id int64|v text", "");
	begin_sheet(styles);
	add_line("load", "1", "=1", NULL);
	assert_non_null(
		memmem(sheet.text.data, sheet.text.len, ",\"'=1\",", 7));
	sheet_clear(&sheet);

	put_file("a.csv", "\"id\",\"v\"\r\n1,\"'=1\"\r\n");

	assert_string_equal(take(SIZE_MAX), "put 1,'=1;");
	end();
}

static void test_table_of_history_gets_each_line(void **state)
{
	begin_table("*n int64|_synod_op text", "");
	put_file("a.csv", "{\"n\":1,\"_synod_op\":\"delete\"}\n");

	assert_string_equal(take(SIZE_MAX), "put 1,delete;");
	end();
}

static void test_large_value_comes_back(void **state)
{
	enum { LEN = 3 << 20 };
	char *text = memset(mem_zero(1, LEN + 1), 'x', LEN);

	begin_table("*id int64|v text", "");
	the.rig.w.apart_min = 1;
	the.rig.w.is_apart_later = true;
	begin_sheet(styles);
	add_line("load", "1", text, NULL);
	end_sheet(FIRST);

	assert_int_equal(strlen(take(SIZE_MAX)), strlen("put 1,;") + LEN);
	free(text);
	end();
}

/* The footer's element of the column v in Thrift: BYTE_ARRAY, optional, its
 * name, UTF8, and the logical type STRING. Spark refuses UUID and TIME. */
static void test_parquet_has_only_types_that_spark_reads(void **state)
{
	static const char calendar[] = "org.apache.spark.version\x18\0053.0.0";
	static const char element[] =
		"\x15\x0c\x25\x02\x18\x01v\x25\x00\x4c\x1c\x00\x00";
	static const char *const columns[][2] = {
		{"*id int64|v uuid", "00112233-4455-6677-8899-aabbccddeeff"},
		{"*id int64|v time", "23:59:59.5"}};

	for (size_t i = 0; i < 4; i++) {
		const bool is_native = i % 2;

		begin_table(columns[i / 2][0], "");
		begin_sheet(&(struct sheet_style){
			SHEET_PARQUET, .has_native_types = is_native});
		add_line("load", "1", columns[i / 2][1], NULL);
		const struct bytes file = sheet_end(&sheet);

		assert_int_equal(
			!memmem(file.data, file.len, element, sizeof element),
			is_native);
		assert_non_null(memmem(file.data, file.len, calendar,
				       strlen(calendar)));
		sheet_clear(&sheet);
		end();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_values_of_all_types_come_back),
		cmocka_unit_test(test_operations_come_back),
		cmocka_unit_test(
			test_partitions_are_read_in_the_order_of_the_log),
		cmocka_unit_test(test_folder_of_a_schema_and_table_is_read),
		cmocka_unit_test(test_guard_is_written_and_others_keep_theirs),
		cmocka_unit_test(test_table_of_history_gets_each_line),
		cmocka_unit_test(test_large_value_comes_back),
		cmocka_unit_test(test_parquet_has_only_types_that_spark_reads),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
