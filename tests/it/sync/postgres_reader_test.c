/* A table read in the order of its key, and rows of it found. */
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "connectors/kinds.h"
#include "tests/it/connector/postgres_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct rig rig;
static struct reader_handle *reader;
static struct err why;

/* What came: "key:last value" each, or the number alone. */
static char seen[1 << 16];
static size_t n_seen;
static struct value_buf keys[64];
static size_t n_keys;

static void must(int error)
{
	if (error < 0)
		fail_msg("%s: %s", err_name(error), why.text);
}

static void take(void *ctx, const struct reader_row *row)
{
	char text[128];
	size_t len = strlen(seen);

	n_seen++;
	if (n_keys < sizeof keys / sizeof *keys)
		value_buf_put(&keys[n_keys++], row->key.data, row->key.len);
	for (uint32_t i = 0; i < row->n_values && len < sizeof seen - 256;
	     i++) {
		if (row->values[i].state == VALUE_SET)
			value_print(&row->values[i], text, sizeof text);
		else
			snprintf(text, sizeof text, "null");
		snprintf(seen + len, sizeof seen - len, "%s%s", i ? "," : " ",
			 text);
		len = strlen(seen);
	}
	if (!row->is_in && len < sizeof seen - 256)
		snprintf(seen + len, sizeof seen - len, "!");
}

static const struct reader_sink sink = {.row = take};

static void forget(void)
{
	seen[0] = 0;
	n_seen = 0;
	for (size_t i = 0; i < n_keys; i++)
		value_buf_free(&keys[i]);
	n_keys = 0;
}

static void open_reader(const char *database, const char *sql)
{
	rig_open_with(&rig, database, sql);
	must(connector_postgres.read.open(&rig.target, &rig.tables[0], &reader,
					  &why));
}

static void close_reader(void)
{
	connector_postgres.read.close(reader);
	reader = NULL;
	forget();
	rig_close(&rig);
}

static void read_all(size_t max)
{
	int more = 1;

	while (more) {
		more = connector_postgres.read.next(reader, max, &sink, &why);
		must(more);
	}
}

static void find_seen(void)
{
	struct bytes list[64];
	size_t n = n_keys;

	for (size_t i = 0; i < n; i++)
		list[i] = (struct bytes){keys[i].data, keys[i].len};
	seen[0] = 0;
	n_seen = 0;
	n_keys = sizeof keys / sizeof *keys; /* those stay */
	must(connector_postgres.read.find(reader, list, n, &sink, &why));
	n_keys = n;
}

static void test_reader_reads_many_and_large_rows(void **state)
{
	open_reader("many", "create table t(id int primary key, v text); "
			    "insert into t select i, repeat('x', (i % 7) * "
			    "10000) from generate_series(1, 3000) i; analyze "
			    "t");
	read_all(1000);
	assert_int_equal(n_seen, 3000);
	assert_int_equal(connector_postgres.read.estimate(reader), 3000);
	close_reader();
}

/* By its statistics, few rows follow any of the new keys. */
static void test_a_grown_table_is_read_only_once(void **state)
{
	enum { ROWS = 30000 };
	const int64_t until_ms = rig_now_ms() + RIG_WAIT_MS;
	long n_read = 0;

	open_reader("grown",
		    "create table t(id int primary key, v text) with "
		    "(autovacuum_enabled = off); insert into t select i, 'old' "
		    "from generate_series(1, 5000) i order by md5(i::text); "
		    "analyze t; insert into t select i, 'new' from "
		    "generate_series(5001, 30000) i");
	read_all(1000);
	assert_int_equal(n_seen, ROWS);
	/* A session reports its counts when it ends, at the latest. */
	connector_postgres.read.close(reader);
	reader = NULL;
	while (n_read < ROWS) {
		assert_true(rig_now_ms() < until_ms);
		n_read = strtol(
			rig_text(
				&rig,
				"select seq_tup_read + idx_tup_fetch "
				"from pg_stat_user_tables where relname = 't'"),
			NULL, 10);
	}
	assert_in_range(n_read, ROWS, 2 * ROWS);
	close_reader();
}

static void test_reader_finds_rows_by_their_keys(void **state)
{
	open_reader("find",
		    "create table t(a text, b numeric, c bytea, v text, "
		    "primary key (a, b, c)); insert into t values "
		    "(E'q\"\\\\,{}', 1.50, '\\x00ff', 'odd'), ('', 0, '', "
		    "'empty'), ('NULL', 'NaN', '\\x41', 'words')");
	read_all(100);
	assert_int_equal(n_seen, 3);
	find_seen();
	assert_int_equal(n_seen, 3);
	assert_non_null(strstr(seen, "\"odd\""));
	rig_run(&rig, "delete from t where v = 'words'");
	find_seen();
	assert_int_equal(n_seen, 2);
	close_reader();
}

static int try_checksum(size_t max_rows, struct reader_checksum *out)
{
	const struct reader_range range = {.max_rows = max_rows, .seed = 7};

	must(connector_postgres.read.checksum_start(reader, &range, &why));
	return connector_postgres.read.checksum_finish(reader, out, &why);
}

static uint64_t checksum(void)
{
	struct reader_checksum sum = {0};

	must(try_checksum(10, &sum));
	return sum.sum;
}

static void test_checksums_match_across_oids_widths_and_settings(void **state)
{
	static const char rest[] =
		"m mood, l mood[], i interval, c char(3), z timestamptz); "
		"insert into t values "
		"(1, 'a', 'ok', '{ok}', '1 day', 'x', '2024-01-01 00:00+00')";
	static const char *const changes[] = {
		"m = null",       "l = '{}'",
		"l = null",       "l = '{null}'",
		"i = '24 hours'", "c = ''",
		"c = null",       "z = z + '1 microsecond'"};
	char sql[512];

	snprintf(sql, sizeof sql,
		 "create type mood as enum ('ok'); create table t(id int "
		 "primary key, v varchar(5), %s",
		 rest);
	open_reader("narrow", sql);
	uint64_t before = checksum();

	close_reader();
	snprintf(sql, sizeof sql,
		 "alter database wide set timezone = 'Asia/Tokyo'; alter "
		 "database wide set intervalstyle = iso_8601; "
		 "create type mood as enum ('bad', 'ok'); create table t(id "
		 "bigint primary key, v text, %s",
		 rest);
	open_reader("wide", sql);
	assert_true(checksum() == before);
	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		snprintf(sql, sizeof sql, "update t set %s", changes[i]);
		rig_run(&rig, sql);
		assert_true(checksum() != before);
		before = checksum();
	}
	close_reader();
}

static void test_a_range_of_citext_keys_ends_in_their_order(void **state)
{
	struct reader_checksum sum = {0};

	open_reader("folded",
		    "create extension citext; create table t(id citext primary "
		    "key); "
		    "insert into t values ('a'), ('B'), ('c'), ('D')");
	must(try_checksum(2, &sum));
	connector_postgres.read.seek(reader, sum.last);
	read_all(10);
	assert_string_equal(seen, " \"c\" \"D\"");
	close_reader();
}

/* A TRUNCATE gets its lock between two ranges, and ends the scan early. */
static void scan_in_ranges(const char *database, const char *create)
{
	enum { ROWS = 8000 }; /* 7 to a page */
	char sql[512];
	int more = 1;

	(void)snprintf(sql, sizeof sql,
		       "%s; insert into t select i, repeat('x', 1000) from "
		       "generate_series(1, %d) i",
		       create, ROWS);
	open_reader(database, sql);
	connector_postgres.read.seek(reader, (struct bytes){0});
	read_all(1000);
	assert_int_equal(n_seen, ROWS);

	forget();
	must(connector_postgres.read.turn(reader, &rig.tables[0], &why));
	connector_postgres.read.seek(reader, (struct bytes){0});
	while (more) {
		more = connector_postgres.read.next(reader, 1000, &sink, &why);
		must(more);
		rig_run(&rig, "do $$ begin lock table t nowait; truncate t; "
			      "exception when lock_not_available then end $$");
	}
	assert_in_range(n_seen, 1, ROWS / 2);
	close_reader();
}

static void test_keyless_scan_releases_its_lock_between_ranges(void **state)
{
	scan_in_ranges("ranges", "create table t(i int, v text)");
	scan_in_ranges("partitions",
		       "create table t(i int, v text) partition by hash (i); "
		       "create table t0 partition of t for values with "
		       "(modulus 2, remainder 0); create table t1 partition of "
		       "t for values with (modulus 2, remainder 1)");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_reader_reads_many_and_large_rows),
		cmocka_unit_test(test_a_grown_table_is_read_only_once),
		cmocka_unit_test(test_reader_finds_rows_by_their_keys),
		cmocka_unit_test(
			test_keyless_scan_releases_its_lock_between_ranges),
		cmocka_unit_test(
			test_checksums_match_across_oids_widths_and_settings),
		cmocka_unit_test(
			test_a_range_of_citext_keys_ends_in_their_order),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
