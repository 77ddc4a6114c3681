/* A table as it stands, for a comparison: in the order of its key, and rows of
 * it by their keys. */
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "tests/it/connector/suite.h"

#include <stdio.h>
#include <string.h>

static struct reader_handle *reader;
/* The first rows that came; "!" is behind one that takes no part. */
static char seen[256];
static size_t n_seen;
static struct bytes keys[3];

static void take(void *ctx, const struct reader_row *row)
{
	if (n_seen < sizeof keys / sizeof *keys)
		keys[n_seen] = (struct bytes){
			arena_copy(&rig->arena, row->key.data, row->key.len),
			row->key.len};
	n_seen++;
	rig_print(seen, sizeof seen, row->values, (int)row->n_values);
	size_t len = strlen(seen);
	snprintf(seen + len, sizeof seen - len, row->is_in ? " " : "! ");
}

static const struct reader_sink to = {.row = take};

static int try_open(void)
{
	reader = NULL;
	seen[0] = '\0';
	n_seen = 0;
	return rig_kind.connector->read.open(&rig->target, &rig->tables[0],
					     &reader, &sink.why);
}

/* True: there may be more. */
static bool next(size_t max)
{
	int n = rig_kind.connector->read.next(reader, max, &to, &sink.why);

	sink_must(n < 0 ? n : 0);
	return n;
}

static void find(const struct bytes *list, size_t n)
{
	sink_must(
		rig_kind.connector->read.find(reader, list, n, &to, &sink.why));
}

static void expect_seen(const char *text)
{
	assert_string_equal(seen, text);
	seen[0] = '\0';
}

/* The rest of the table is this. */
static void expect_rest(size_t max, const char *text)
{
	for (int i = 0; next(max); i++)
		assert_true(i < 20);
	rig_kind.connector->read.close(reader);
	expect_seen(text);
}

static void test_reader_gives_all_rows_in_the_order_of_the_key(void **state)
{
	suite_open("create table t(a bigint not null, b varchar(5) not null, v "
		   "text, primary key (a, b)); insert into t values (1, 'z', "
		   "'p'), (2, 'y', null), (2, 'x', 'q')");
	sink_must(try_open());
	expect_rest(1, "1,\"z\",\"p\" 2,\"x\",\"q\" 2,\"y\",null ");
}

static void test_reader_reads_many_rows_and_finds_one(void **state)
{
	suite_open("create table t(a varchar(5) not null, b bigint not null, "
		   "primary key (a, b)); insert into t select concat('k', (seq "
		   "% 3)), seq from seq_1_to_200; analyze table t");
	sink_must(try_open());
	assert_true(rig_kind.connector->read.estimate(reader) > 100);
	for (int i = 0; next(30); i++)
		assert_true(i < 19);
	assert_int_equal(n_seen, 200);
	assert_memory_equal(seen, "\"k0\",3 \"k0\",6 ", 14);
	seen[0] = '\0';
	find(&keys[1], 1);
	expect_seen("\"k0\",6 ");
	rig_kind.connector->read.close(reader);
}

static void test_reader_finds_rows_by_other_columns(void **state)
{
	const uint32_t fields[] = {1, 2};
	const struct value values[] = {
		{.state = VALUE_SET, .type = VALUE_INT64, .i64 = 7},
		{.state = VALUE_SET,
		 .type = VALUE_TEXT,
		 .bytes = {(const uint8_t *)"it's", 4}},
		sink_int(8),
		sink_text("x"),
		sink_int(7),
		sink_text("x")};
	struct reader_match match = {fields, values, 2, 10, 1};
	const struct connector_read *read = &rig_kind.connector->read;

	suite_open("create table t(id bigint primary key, a bigint, b "
		   "varchar(5)); insert into t values (1, 7, 'x'), (2, 7, "
		   "'it''s'), (3, 8, 'it''s'), (4, null, null), (5, 7, null)");
	sink_must(try_open());
	sink_must(read->find_by(reader, &match, &to, &sink.why));
	expect_seen("2,7,\"it's\" ");
	match.n_tuples = 3;
	n_seen = 0;
	sink_must(read->find_by(reader, &match, &to, &sink.why));
	assert_int_equal(n_seen, 2);
	match.n = match.n_tuples = 1;
	match.max_rows = 2;
	n_seen = 0;
	sink_must(read->find_by(reader, &match, &to, &sink.why));
	assert_int_equal(n_seen, 2);
	read->close(reader);
}

static const char three[] = "create table t(id bigint primary key, a text); "
			    "insert into t values (1, 'a'), (2, 'b'), (3, 'c')";

/* A search within a scan moves it nowhere. */
static void test_reader_goes_on_behind_a_search(void **state)
{
	suite_open(three);
	const struct bytes list[] = {rig_key(rig, 1), rig_key(rig, 9),
				     rig_key(rig, 2)};
	sink_must(try_open());
	assert_true(next(2));
	expect_seen("1,\"a\" 2,\"b\" ");
	find(list, 3);
	expect_seen("1,\"a\" 2,\"b\" ");
	expect_rest(2, "3,\"c\" ");
}

/* What is committed before a call is seen by it, and no writer waits. */
static void test_reader_sees_what_is_committed(void **state)
{
	suite_open(three);
	sink_must(try_open());
	assert_true(next(1));
	rig_run(rig, "update t set a = 'B' where id = 2; insert into t values "
		     "(4, 'd')");
	expect_rest(1, "1,\"a\" 2,\"B\" 3,\"c\" 4,\"d\" ");
}

static void test_reader_says_what_is_outside_of_where(void **state)
{
	suite_where(suite_open(three), "b");
	sink_must(try_open());
	expect_rest(10, "1,\"a\"! 2,\"b\" 3,\"c\"! ");
}

static void test_reader_names_a_table_that_is_gone(void **state)
{
	suite_open(three);
	rig_run(rig, "drop table t");
	assert_int_equal(try_open(), ERR_SCHEMA);
	suite_expect_in(sink.why.text, rig_kind.says.table);
	assert_null(reader);
}

static void test_reader_continues_after_a_key(void **state)
{
	suite_open(three);
	sink_must(try_open());
	rig_kind.connector->read.seek(reader, rig_key(rig, 2));
	(void)next(1);
	expect_seen("3,\"c\" ");
	rig_kind.connector->read.seek(reader, (struct bytes){0});
	expect_rest(2, "1,\"a\" 2,\"b\" 3,\"c\" ");
}

/* -- checksums ------------------------------------------------------------- */
static struct reader_checksum checksum(struct bytes after, size_t max_rows)
{
	const struct connector_read *read = &rig_kind.connector->read;
	struct reader_checksum sum = {0};

	sink_must(read->checksum_start(
		reader, &(struct reader_range){after, max_rows, 7}, &sink.why));
	sink_must(read->checksum_finish(reader, &sum, &sink.why));
	sum.last.data = sum.last.len ? arena_copy(&rig->arena, sum.last.data,
						  sum.last.len)
				     : NULL;
	return sum;
}

static void test_checksums_cover_each_row_once(void **state)
{
	struct reader_checksum sum = {0};
	uint64_t n_rows = 0;

	suite_open("create table t(a varchar(5) not null, b bigint not null, "
		   "primary key (a, b)); insert into t select concat('k', (seq "
		   "% 3)), seq from seq_1_to_200");
	sink_must(try_open());
	for (int i = 0; i < 7; i++) {
		sum = checksum(sum.last, 30);
		assert_int_equal(sum.n_rows, i < 6 ? 30 : 20);
		assert_int_equal(sum.last.len > 0, i < 6);
		n_rows += sum.n_rows;
	}
	assert_int_equal(n_rows, 200);

	rig_kind.connector->read.seek(reader, checksum(sum.last, 199).last);
	expect_rest(5, "\"k2\",200 ");
}

static void test_a_checksum_ignores_rows_outside_its_range(void **state)
{
	suite_open(three);
	sink_must(try_open());
	const uint64_t before = checksum(rig_key(rig, 1), 1).sum;

	rig_run(rig, "update t set a = 'x' where id <> 2");
	assert_true(checksum(rig_key(rig, 1), 1).sum == before);
	rig_run(rig, "update t set a = 'x' where id = 2");
	assert_true(checksum(rig_key(rig, 1), 1).sum != before);
	const struct reader_checksum end = checksum(rig_key(rig, 3), 1);

	assert_int_equal(end.n_rows + end.last.len, 0);
	rig_kind.connector->read.close(reader);
}

/* Each list is a content of the table; no two may have the same checksum. */
static void expect_distinct(const char *columns, const char *const *contents)
{
	uint64_t sums[32];
	char sql[512];

	snprintf(sql, sizeof sql, "create table t(id bigint primary key, %s)",
		 columns);
	suite_open(sql);
	sink_must(try_open());
	for (size_t i = 0; contents[i]; i++) {
		assert_true(i < sizeof sums / sizeof *sums);
		snprintf(sql, sizeof sql,
			 "delete from t; insert into t values %s", contents[i]);
		rig_run(rig, sql);
		sums[i] = checksum((struct bytes){0}, 10).sum;
		for (size_t k = 0; k < i; k++)
			if (sums[k] == sums[i])
				fail_msg("%s has the checksum of %s",
					 contents[i], contents[k]);
		rig_run(rig, sql);
		assert_true(checksum((struct bytes){0}, 10).sum == sums[i]);
	}
	rig_kind.connector->read.close(reader);
}

static void test_a_checksum_tells_texts_apart(void **state)
{
	expect_distinct("a varchar(20), b varchar(20)",
			(const char *const[]){"(1, null, 'x')",
					      "(1, '', 'x')",
					      "(1, 'x', null)",
					      "(1, 'x', '')",
					      "(1, '-', 'x')",
					      "(1, 'NULL', 'x')",
					      "(1, 'X', '')",
					      "(1, 'x ', '')",
					      "(1, 'e', '')",
					      "(1, '\xc3\xa9', '')",
					      "(1, 'ab', 'c')",
					      "(1, 'a', 'bc')",
					      "(1, 'c', 'ab')",
					      "(1, 'a,b', 'c')",
					      "(1, 'a', 'b,c')",
					      "(1, 'a1:b', 'c')",
					      "(1, 'a', 'b1:c')",
					      "(1, 'a', 'p'), (2, 'b', 'q')",
					      "(1, 'b', 'q'), (2, 'a', 'p')",
					      "(1, 'b', 'p'), (2, 'a', 'q')",
					      "(1, 'a', 'a'), (2, 'a', 'a')",
					      "(1, 'b', 'b'), (2, 'b', 'b')",
					      NULL});
}

static void test_a_checksum_tells_numbers_apart(void **state)
{
	expect_distinct(
		"n bigint, d decimal(12,4), f double precision, g float",
		(const char *const[]){
			"(1, 1, 1, 1, 1)", "(1, 4294967296, 1, 1, 1)",
			"(1, 0, 1, 1, 1)", "(1, null, 1, 1, 1)",
			"(1, 1, -1, 1, 1)", "(1, 1, 1.0001, 1, 1)",
			"(1, 1, 1, 1.0000000000000002, 1)",
			"(1, 1, 1, -1.234567890123457e-300, 1)",
			"(1, 1, 1, -1.234567890123459e-300, 1)",
			"(1, 1, 1, 1, 1.0000001)", "(11, 2, 1, 1, 1)",
			"(1, 12, 1, 1, 1)", NULL});
}

/* They are one local time on the night when summer time ends in Berlin. */
static void test_a_checksum_tells_times_apart(void **state)
{
	expect_distinct(
		"a timestamp(6) null",
		(const char *const[]){"(1, '2024-10-27 00:30:00')",
				      "(1, '2024-10-27 01:30:00')",
				      "(1, '2024-10-27 01:30:00.000001')",
				      "(1, null)", NULL});
}

/* Longer than any limit of GROUP_CONCAT that a session has. */
static void test_a_checksum_covers_the_end_of_a_long_value(void **state)
{
	enum { LEN = 1500000 };
	uint64_t sums[2];

	suite_open(rig_kind.connector->kind == NATIVE_MARIADB
			   ? "create table t(id bigint primary key, a longtext)"
			   : "create table t(id bigint primary key, a text)");
	char *sql = arena_alloc(&rig->arena, LEN + 100);

	sink_must(try_open());
	for (int i = 0; i < 2; i++) {
		snprintf(sql, LEN + 100,
			 "delete from t; insert into t values (1, '%0*d')", LEN,
			 i);
		rig_run(rig, sql);
		sums[i] = checksum((struct bytes){0}, 10).sum;
	}
	assert_true(sums[0] != sums[1]);
	rig_kind.connector->read.close(reader);
}

const struct CMUnitTest suite_reader[] = {
	cmocka_unit_test(test_reader_gives_all_rows_in_the_order_of_the_key),
	cmocka_unit_test(test_reader_reads_many_rows_and_finds_one),
	cmocka_unit_test(test_reader_finds_rows_by_other_columns),
	cmocka_unit_test(test_reader_goes_on_behind_a_search),
	cmocka_unit_test(test_reader_sees_what_is_committed),
	cmocka_unit_test(test_reader_says_what_is_outside_of_where),
	cmocka_unit_test(test_reader_names_a_table_that_is_gone),
	cmocka_unit_test(test_reader_continues_after_a_key),
	cmocka_unit_test(test_checksums_cover_each_row_once),
	cmocka_unit_test(test_a_checksum_ignores_rows_outside_its_range),
	cmocka_unit_test(test_a_checksum_tells_texts_apart),
	cmocka_unit_test(test_a_checksum_tells_numbers_apart),
	cmocka_unit_test(test_a_checksum_tells_times_apart),
	cmocka_unit_test(test_a_checksum_covers_the_end_of_a_long_value),
	{0},
};
