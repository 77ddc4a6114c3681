/* A table read for a comparison. */
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "sqlite_fixture.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Rows that came, as text: key, "-" for one that takes no part. */
struct seen {
	char text[512];
	size_t len, n;
	struct bytes last;
};

static void see(void *ctx, const struct reader_row *row)
{
	struct seen *s = ctx;
	char value[64];
	struct value key[2];

	int n = change_key_values(row->key, key, 2);
	assert_true(n > 0);
	s->n++;
	if (s->len + 80 > sizeof(s->text))
		return;
	s->len += (size_t)snprintf(s->text + s->len, sizeof(s->text) - s->len,
				   "%s%s", s->len ? " " : "",
				   row->is_in ? "" : "-");
	for (int i = 0; i < n; i++)
		s->len += (size_t)snprintf(
			s->text + s->len, sizeof(s->text) - s->len, "%s%s",
			i ? "," : "",
			value_print(&key[i], value, sizeof(value)));
	s->len += (size_t)snprintf(s->text + s->len, sizeof(s->text) - s->len,
				   "=%s",
				   value_print(&row->values[row->n_values - 1],
					       value, sizeof(value)));
}

static struct reader_handle *open_reader(struct fixture *f)
{
	struct reader_handle *h = NULL;
	struct err e = {0};

	if (connector_sqlite.read.open(&f->target, &f->tables[0], &h, &e))
		fail_msg("%s", e.text);
	return h;
}

static int next(struct reader_handle *h, size_t max, struct seen *s)
{
	const struct reader_sink sink = {s, see};
	struct err e = {0};
	int rc = connector_sqlite.read.next(h, max, &sink, &e);

	if (rc < 0)
		fail_msg("%s", e.text);
	return rc;
}

static void test_reader_reads_in_the_order_of_the_key(void **state)
{
	struct fixture f;
	struct seen s = {0};

	fixture_open(&f, "CREATE TABLE p(a TEXT NOT NULL, b INTEGER NOT NULL,"
			 " v TEXT, PRIMARY KEY(a, b)) WITHOUT ROWID;"
			 "INSERT INTO p VALUES ('y', 1, 'd'), ('x', 10, 'c'),"
			 " ('x', 9, 'b'), ('X', 7, 'a')");
	fixture_table(&f, 1, "p");
	struct reader_handle *h = open_reader(&f);
	assert_int_equal(connector_sqlite.read.estimate(h), 4);
	int n_calls = 0;
	while (next(h, 2, &s))
		n_calls++;
	assert_int_equal(n_calls, 2);
	assert_string_equal(s.text,
			    "\"X\",7=\"a\" \"x\",9=\"b\" \"x\",10=\"c\" "
			    "\"y\",1=\"d\"");
	connector_sqlite.read.close(h);
	fixture_close(&f);
}

static void test_reader_finds_keys(void **state)
{
	struct fixture f;
	struct seen s = {0};
	const struct reader_sink sink = {&s, see};
	struct value_buf keys[3] = {{0}};
	struct bytes list[3];
	struct err e = {0};

	/* A key that folds case is refused by check; one that comes later
	 * must not find another row. */
	fixture_open(&f, "CREATE TABLE p(k TEXT NOT NULL PRIMARY KEY"
			 " COLLATE NOCASE, v TEXT);"
			 "INSERT INTO p VALUES ('a', '1'), ('B', '2')");
	fixture_table(&f, 1, "p");
	struct reader_handle *h = open_reader(&f);
	const char *const texts[3] = {"a", "b", "none"};
	for (int i = 0; i < 3; i++) {
		struct value v = text_value(texts[i]);

		change_key(&keys[i], &v, 1);
		list[i] = (struct bytes){keys[i].data, keys[i].len};
	}
	assert_int_equal(connector_sqlite.read.find(h, list, 3, &sink, &e), 0);
	assert_string_equal(s.text, "\"a\"=\"1\"");
	for (int i = 0; i < 3; i++)
		value_buf_free(&keys[i]);
	connector_sqlite.read.close(h);
	fixture_close(&f);
}

/* Another connection holds the file: the reader waits, until it is told not to.
 */
static void *tell(void *ctx)
{
	connector_sqlite.read.interrupt(ctx);
	return NULL;
}

static void test_reader_can_be_interrupted(void **state)
{
	struct fixture f;
	struct seen s = {0};
	const struct reader_sink sink = {&s, see};
	struct err e = {0};
	pthread_t thread;

	fixture_open(&f, "CREATE TABLE p(id INTEGER PRIMARY KEY, v TEXT);"
			 "INSERT INTO p VALUES (1, 'a');"
			 "PRAGMA journal_mode=DELETE");
	fixture_table(&f, 1, "p");
	struct reader_handle *h = open_reader(&f);
	f.busy_option.value = f.options[1]->value;
	fixture_exec(&f, "BEGIN EXCLUSIVE");
	int64_t begin_ms = fixture_now_ms();
	assert_int_equal(pthread_create(&thread, NULL, tell, h), 0);
	assert_int_equal(connector_sqlite.read.next(h, 10, &sink, &e),
			 ERR_CLOSED);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_true(fixture_now_ms() - begin_ms < 1500);
	fixture_exec(&f, "COMMIT");
	assert_int_equal(next(h, 10, &s), 0);
	assert_int_equal(s.n, 1);
	connector_sqlite.read.close(h);
	fixture_close(&f);
}

static void add_first_value(void *ctx, const struct reader_row *row)
{
	*(int64_t *)ctx += row->values[0].i64;
}

/* The sum of column n. The last row is deleted after the first call. */
static int64_t sum_keyless(const char *sql)
{
	struct fixture f;
	struct err e = {0};
	int64_t sum = 0;
	const struct reader_sink sink = {&sum, add_first_value};
	int rc;

	fixture_open(&f, sql);
	fixture_table(&f, 1, "p");
	struct reader_handle *h = open_reader(&f);

	connector_sqlite.read.seek(h, (struct bytes){0});
	while ((rc = connector_sqlite.read.next(h, 2, &sink, &e)) == 1)
		fixture_exec(&f, "DELETE FROM p WHERE n = 1000");
	assert_int_equal(rc, 0);
	connector_sqlite.read.close(h);
	fixture_close(&f);
	return sum;
}

static void test_keyless_scan_lets_writers_in(void **state)
{
	assert_int_equal(
		sum_keyless("PRAGMA journal_mode=DELETE; CREATE TABLE p(n "
			    "INTEGER); INSERT INTO p(rowid, n) VALUES (-5, 1), "
			    "(0, 10), (7, 10), (8, 1000), "
			    "(9223372036854775807, 100)"),
		121);
	/* This column hides the rowid, so the table is read in one snapshot. */
	assert_int_equal(
		sum_keyless("CREATE TABLE p(n INTEGER, _ROWID_ INTEGER); "
			    "INSERT INTO p(n) VALUES (1), (10), (10), (1000)"),
		1021);
}

/* A key position, a copy of a keyless table and an old schema are forgotten. */
static void test_one_session_reads_several_tables(void **state)
{
	const struct connector_read *read = &connector_sqlite.read;
	struct fixture f;
	struct err e = {0};
	int64_t sum = 0;
	const struct reader_sink sink = {&sum, add_first_value};

	fixture_open(&f, "CREATE TABLE p(n INTEGER PRIMARY KEY); "
			 "INSERT INTO p VALUES (1), (2)");
	fixture_table(&f, 1, "p");
	struct reader_handle *h = open_reader(&f);

	fixture_exec(&f, "CREATE TABLE q(n INTEGER); "
			 "INSERT INTO q VALUES (10), (20)");
	fixture_table(&f, 2, "q");
	for (size_t i = 1; i <= 4; i++) {
		assert_int_equal(read->turn(h, &f.tables[i % 2], &e), 0);
		assert_int_equal(read->next(h, 1, &sink, &e), 1);
	}
	assert_int_equal(sum, 22);
	fixture_exec(&f, "DROP TABLE q");
	assert_int_equal(read->turn(h, &f.tables[1], &e), ERR_SCHEMA);
	read->close(h);
	fixture_close(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_reader_reads_in_the_order_of_the_key),
		cmocka_unit_test(test_reader_finds_keys),
		cmocka_unit_test(test_keyless_scan_lets_writers_in),
		cmocka_unit_test(test_one_session_reads_several_tables),
		cmocka_unit_test(test_reader_can_be_interrupted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
