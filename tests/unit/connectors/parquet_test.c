/* The Parquet writer and reader together. story.parquet compares each of them
 * with pyarrow. */
#include "connectors/common/parquet/writer.h"

#include <math.h>
#include <stdio.h>

#include "connectors/common/parquet/reader.h"
#include "tests/unit/unit.h"

#define BYTES(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define SET(kind, ...) \
	((struct value){.state = VALUE_SET, .type = VALUE_##kind, __VA_ARGS__})
#define TEXT(text) SET(TEXT, .bytes = BYTES(text))
#define N_OF(array) (sizeof(array) / sizeof *(array))
#define A15 "aaaaaaaaaaaaaaa"

enum { N_ROWS = 300000 };

static const struct value null = {.state = VALUE_NULL};
static struct parquet *writer;
static struct parquet_reader *reader;
static struct value_buf file;
static size_t n_reads, n_bytes_read, failing_read;
static struct err e;

static int clear_file(void **state)
{
	parquet_free(writer);
	parquet_reader_close(reader);
	value_buf_free(&file);
	writer = NULL;
	reader = NULL;
	n_reads = n_bytes_read = failing_read = 0;
	return 0;
}

static int read_memory(void *ctx, uint64_t offset, size_t len,
		       struct value_buf *out, struct err *why)
{
	assert_true(offset + len <= file.len);
	if (++n_reads == failing_read)
		return err_set(why, ERR_NETWORK, "the bucket is away");
	n_bytes_read += len;
	value_buf_set(out, (struct bytes){file.data + offset, len});
	return 0;
}

static int open_reader(const struct warehouse_column *columns, size_t n)
{
	parquet_reader_close(reader);
	reader = NULL;
	return parquet_reader_open(
		&(struct parquet_input){NULL, file.len, read_memory}, columns,
		n, &reader, &e);
}

/* Writes a file of one column, and checks that it reads back. */
static struct parquet_stats round_trip(struct warehouse_column column,
				       const struct value *values, size_t n)
{
	static struct warehouse_column c;
	struct value v;

	clear_file(NULL);
	c = column;
	c.name = "c";
	writer = parquet_new(&c, 1);
	for (size_t i = 0; i < n; i++)
		parquet_add(writer, &values[i]);
	assert_int_equal(parquet_rows(writer), n);
	parquet_end(writer, &file);
	assert_int_equal(open_reader(&c, 1), 0);
	assert_int_equal(parquet_reader_rows(reader), n);
	for (size_t i = 0; i < n; i++) {
		assert_int_equal(parquet_reader_next(reader, &v, &e), 1);
		assert_true(value_equal(&v, &values[i]));
	}
	assert_int_equal(parquet_reader_next(reader, &v, &e), 0);
	assert_int_equal(n_reads, 1);
	return parquet_stats(writer, 0);
}

static void assert_bound(struct bytes bound, struct bytes expected)
{
	assert_non_null(bound.data);
	assert_int_equal(bound.len, expected.len);
	assert_memory_equal(bound.data, expected.data, expected.len);
}

static void test_infinite_times_read_back(void **state)
{
	struct value values[] = {SET(DATE, .i64 = INT64_MAX), null,
				 SET(DATE, .i64 = INT64_MIN)};
	const struct parquet_stats s = round_trip(
		(struct warehouse_column){.type = VALUE_DATE}, values, 3);

	assert_int_equal(s.n_nulls, 1);
	assert_bound(s.lower, BYTES("\x01\0\0\x80"));
	assert_bound(s.upper, BYTES("\xff\xff\xff\x7f"));
	values[0].type = values[2].type = VALUE_TIMESTAMP;
	round_trip((struct warehouse_column){.type = VALUE_TIMESTAMP}, values,
		   3);
}

static void test_decimal_bounds_are_minimal(void **state)
{
	const struct value values[] = {SET(DECIMAL, .bytes = BYTES("1.28")),
				       SET(DECIMAL, .bytes = BYTES("0.00")),
				       SET(DECIMAL, .bytes = BYTES("-1.28"))};

	for (int precision = 3; precision <= WAREHOUSE_DIGITS_MAX;
	     precision++) {
		const struct parquet_stats s = round_trip(
			(struct warehouse_column){.type = VALUE_DECIMAL,
						  .precision = precision,
						  .scale = 2,
						  .id = 1},
			values, N_OF(values));

		assert_bound(s.lower, BYTES("\x80"));
		assert_bound(s.upper, BYTES("\x00\x80"));
	}
}

static void test_bounds_omit_nan_and_order_zeros(void **state)
{
	const struct warehouse_column c = {.type = VALUE_F32};
	const struct value values[] = {SET(F32, .f32 = NAN),
				       SET(F32, .f32 = 0.0F),
				       SET(F32, .f32 = -0.0F)};
	struct parquet_stats s = round_trip(c, values, 3);

	assert_int_equal(s.n_nans, 1);
	assert_bound(s.lower, BYTES("\0\0\0\x80"));
	assert_bound(s.upper, BYTES("\0\0\0\0"));
	s = round_trip(c, values, 1);
	assert_null(s.lower.data);
	assert_null(s.upper.data);
}

static void test_text_bounds_are_truncated_by_characters(void **state)
{
	const struct {
		struct value value;
		struct bytes lower, upper;
	} cases[] = {
		{TEXT(""), BYTES(""), BYTES("")},
		{TEXT(A15 "é"), BYTES(A15 "é"), BYTES(A15 "é")},
		{TEXT(A15 "éx"), BYTES(A15 "é"), BYTES(A15 "ê")},
		{TEXT(A15 "\x7fx"), BYTES(A15 "\x7f"), BYTES(A15 "\xc2\x80")},
		{TEXT(A15 "\ud7ffx"), BYTES(A15 "\ud7ff"), BYTES(A15 "\ue000")},
		{TEXT(A15 "\uffffx"), BYTES(A15 "\uffff"),
		 BYTES(A15 "\U00010000")},
		{TEXT(A15 "\U0010ffffx"), BYTES(A15 "\U0010ffff"),
		 BYTES("aaaaaaaaaaaaaab")},
	};

	for (size_t i = 0; i < N_OF(cases); i++) {
		const struct parquet_stats s = round_trip(
			(struct warehouse_column){.type = VALUE_TEXT},
			&cases[i].value, 1);

		assert_bound(s.lower, cases[i].lower);
		assert_bound(s.upper, cases[i].upper);
	}
}

static void test_long_binaries_have_safe_bounds(void **state)
{
	struct warehouse_column c = {.type = VALUE_BYTES};
	uint8_t high[2000];
	struct value values[] = {SET(BYTES, .bytes = {high, sizeof high}),
				 SET(BYTES, .bytes = BYTES("\x7f"))};

	memset(high, 0xff, sizeof high);
	struct parquet_stats s = round_trip(c, values, 2);

	assert_bound(s.lower, BYTES("\x7f"));
	assert_null(s.upper.data);
	high[0] = 0x80;
	c.is_key = true;
	s = round_trip(c, values, 1);
	assert_bound(s.lower, (struct bytes){high, 1024});
	assert_bound(s.upper, BYTES("\x81"));
	values[0].bytes.len = 1024;
	assert_bound(round_trip(c, values, 1).upper, values[0].bytes);
}

/* -- a file of three row groups -------------------------------------------- */
static const struct warehouse_column wide[] = {
	{.name = "n", .type = VALUE_INT64, .id = 1, .is_required = true},
	{.name = "label", .type = VALUE_TEXT, .id = 2},
	{.name = "noise", .type = VALUE_UINT64, .id = 3},
};

/* The dictionary of label overflows in the second row group. */
static void make_row(uint64_t i, struct value *out)
{
	static char label[24];

	snprintf(label, sizeof label, "%zu", i < 200000 ? i % 7 : i);
	out[0] = SET(INT64, .i64 = (int64_t)i);
	out[1] = i % 5 ? SET(TEXT, .bytes = bytes_of_text(label)) : null;
	out[2] = SET(UINT64, .u64 = i * i * UINT64_C(0x9e3779b97f4a7c15));
}

/* Returns the peak of parquet_bytes. */
static size_t write_wide(void)
{
	struct value row[N_OF(wide)];
	size_t peak = 0;

	writer = parquet_new(wide, N_OF(wide));
	for (uint64_t i = 0; i < N_ROWS; i++) {
		make_row(i, row);
		parquet_add(writer, row);
		if (parquet_bytes(writer) > peak)
			peak = parquet_bytes(writer);
	}
	parquet_end(writer, &file);
	return peak;
}

static int expect_row(uint64_t i)
{
	struct value found[N_OF(wide)], expected[N_OF(wide)];
	const int rc = parquet_reader_next(reader, found, &e);

	make_row(i, expected);
	for (size_t k = 0; rc == 1 && k < N_OF(wide); k++)
		assert_true(value_equal(&found[k], &expected[k]));
	return rc;
}

static void test_row_groups_add_up(void **state)
{
	const size_t peak = write_wide();
	const struct parquet_stats s = parquet_stats(writer, 1);

	assert_in_range(peak, file.len * 9 / 10, file.len + (1 << 20));
	assert_in_range(file.cap, file.len, file.len + 1024);
	assert_int_equal(s.n_nulls, N_ROWS / 5);
	assert_bound(s.lower, BYTES("0"));
	assert_bound(s.upper, BYTES("6"));
	assert_bound(parquet_stats(writer, 0).upper,
		     BYTES("\xdf\x93\x04\0\0\0\0\0"));
	assert_int_equal(open_reader(wide, N_OF(wide)), 0);
	for (uint64_t i = 0; i < N_ROWS; i++)
		assert_int_equal(expect_row(i), 1);
	assert_int_equal(expect_row(N_ROWS), 0);
	assert_int_equal(n_reads, 1 + 3);
}

static void test_seeking_fetches_only_its_row_group(void **state)
{
	static const uint64_t rows[] = {262144, 299999, 262145, 0,
					131071, 131072, 200001, 200400};

	write_wide();
	assert_int_equal(open_reader(wide, N_OF(wide)), 0);
	for (size_t i = 0; i < N_OF(rows); i++) {
		parquet_reader_seek(reader, rows[i]);
		assert_int_equal(expect_row(rows[i]), 1);
		if (i == 2) {
			assert_int_equal(n_reads, 2);
			assert_true(n_bytes_read < file.len / 4);
		}
	}
	parquet_reader_seek(reader, UINT64_MAX);
	assert_int_equal(expect_row(0), 0);
}

static void test_errors_of_the_input_pass_through(void **state)
{
	write_wide();
	failing_read = 1;
	assert_int_equal(open_reader(wide, N_OF(wide)), ERR_NETWORK);
	assert_null(reader);
	failing_read = 3;
	assert_int_equal(open_reader(wide, N_OF(wide)), 0);
	assert_int_equal(expect_row(0), ERR_NETWORK);
	assert_string_equal(e.text, "the bucket is away");
	assert_int_equal(expect_row(0), 1);
}

static void test_damaged_files_are_corrupt(void **state)
{
	const struct warehouse_column c = {.name = "c", .type = VALUE_TEXT};
	struct value v = TEXT("some text");

	round_trip(c, &v, 1);
	const size_t len = file.len;

	for (file.len = 0; file.len < len; file.len++)
		assert_int_equal(open_reader(&c, 1), ERR_CORRUPT);
	memset(file.data + 4, 0xff, 20);
	assert_int_equal(open_reader(&c, 1), 0);
	assert_int_equal(parquet_reader_next(reader, &v, &e), ERR_CORRUPT);
}

#define CASE(name) cmocka_unit_test_teardown(name, clear_file)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_infinite_times_read_back),
		CASE(test_decimal_bounds_are_minimal),
		CASE(test_bounds_omit_nan_and_order_zeros),
		CASE(test_text_bounds_are_truncated_by_characters),
		CASE(test_long_binaries_have_safe_bounds),
		CASE(test_row_groups_add_up),
		CASE(test_seeking_fetches_only_its_row_group),
		CASE(test_errors_of_the_input_pass_through),
		CASE(test_damaged_files_are_corrupt),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
