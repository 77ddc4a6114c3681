/* A table as it stands, for a comparison: in the order of its key, and rows of
 * it by their keys. */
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

const struct CMUnitTest suite_reader[] = {
	cmocka_unit_test(test_reader_gives_all_rows_in_the_order_of_the_key),
	cmocka_unit_test(test_reader_reads_many_rows_and_finds_one),
	cmocka_unit_test(test_reader_goes_on_behind_a_search),
	cmocka_unit_test(test_reader_sees_what_is_committed),
	cmocka_unit_test(test_reader_says_what_is_outside_of_where),
	cmocka_unit_test(test_reader_names_a_table_that_is_gone),
	{0},
};
