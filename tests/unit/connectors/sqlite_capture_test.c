/* What other programs write to a SQLite file comes out as changes. */
#include "sqlite_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/sqlite/capture.h"
#include "proto/definition.pb-c.h"

static const char people[] = "CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT,"
			     " email TEXT UNIQUE)";

static void test_capture_key_change_is_delete_and_put(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	(void)fixture_poll(&f, h, 1000);
	assert_told(&f, h, "UPDATE p SET id = 7",
		    "[delete 1 {1} moved to 7 put 1 (7, \"a\", NULL)]");
	assert_told(&f, h, "UPDATE p SET rowid = 8",
		    "[delete 1 {7} moved to 8 put 1 (8, \"a\", NULL)]");
	fixture_end(&f, h);
}

/* recursive_triggers is off: no DELETE trigger fires for row 1. */
static void test_capture_replace_deletes_the_other_row(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', 'same'),"
			 " (2, 'b', 'other')");
	(void)fixture_poll(&f, h, 1000);
	assert_told(&f, h, "INSERT OR REPLACE INTO p VALUES (3, 'c', 'same')",
		    "[delete 1 {1} put 1 (3, \"c\", \"same\")]");
	assert_told(&f, h,
		    "UPDATE OR REPLACE p SET email = 'same' WHERE id = 2",
		    "[delete 1 {3} put 1 (2, \"b\", \"same\")]");
	assert_told(&f, h,
		    "PRAGMA recursive_triggers=ON;"
		    "INSERT OR REPLACE INTO p VALUES (4, 'd', 'same')",
		    "[delete 1 {2} put 1 (4, \"d\", \"same\")]");
	fixture_end(&f, h);
}

/* A key that SQLite chooses is not known before the row is there: it says -1, a
 * key that a row may have. */
static void test_capture_replace_knows_no_key_to_come(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");

	fixture_exec(&f, "INSERT INTO p VALUES (-1, 'none', 'same'),"
			 " (5, 'b', 'other')");
	(void)fixture_poll(&f, h, 1000);
	assert_told(&f, h, "REPLACE INTO p(name, email) VALUES ('c', 'same')",
		    "[delete 1 {-1} put 1 (6, \"c\", \"same\")]");
	assert_told(&f, h, "REPLACE INTO p VALUES (-1, 'd', 'other')",
		    "[delete 1 {5} put 1 (-1, \"d\", \"other\")]");
	assert_told(&f, h, "REPLACE INTO p VALUES (-1, 'e', 'other')",
		    "[put 1 (-1, \"e\", \"other\")]");
	fixture_end(&f, h);
}

/* As above, and what is replaced was perhaps another side's. */
static void test_capture_where_with_replaced_rows(void **state)
{
	struct fixture f;
	struct value two = int_value(2);

	fixture_open(&f, "CREATE TABLE w(id INTEGER PRIMARY KEY, g INTEGER,"
			 " u TEXT UNIQUE, v TEXT UNIQUE)");
	fixture_where(&f, fixture_table(&f, 1, "w"), 1,
		      SYNOD__DEFINITION__COMPARISON__OP__EQ, &two);
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	(void)fixture_poll(&f, h, 0);
	fixture_exec(&f, "INSERT INTO w VALUES (-1, 2, 'a', 'b')");
	(void)fixture_poll(&f, h, 1000);
	assert_told(&f, h, "REPLACE INTO w VALUES (-1, 2, 'a', 'b')",
		    "[put 1 (-1, 2, \"a\", \"b\")]");
	assert_told(&f, h, "REPLACE INTO w(g, u, v) VALUES (2, 'a', 'b')",
		    "[delete 1 {-1} put 1 (0, 2, \"a\", \"b\")]");
	assert_told(&f, h, "REPLACE INTO w VALUES (0, 3, 'a', 'c')",
		    "[delete 1 {0}]");
	fixture_end(&f, h);
}

static void test_capture_ignored_conflict_deletes_nothing(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', 'same')");
	(void)fixture_poll(&f, h, 1000);
	fixture_exec(&f, "INSERT OR IGNORE INTO p VALUES (3, 'c', 'same')");
	fixture_exec(&f, "INSERT INTO p VALUES (3, 'c', 'same')"
			 " ON CONFLICT(email) DO UPDATE SET name = 'up'");
	assert_int_not_equal(sqlite3_exec(f.db,
					  "INSERT INTO p VALUES"
					  " (3, 'c', 'same')",
					  NULL, NULL, NULL),
			     SQLITE_OK);
	assert_told(&f, h, "INSERT INTO p VALUES (4, 'd', 'more')",
		    "[put 1 (1, \"up\", \"same\") put 1 (4, \"d\", \"more\")]");
	fixture_end(&f, h);
}

static void test_capture_cascades(void **state)
{
	struct fixture f;
	struct capture_handle *h = NULL;

	fixture_open(&f, "CREATE TABLE a(id INTEGER PRIMARY KEY);"
			 "CREATE TABLE b(id INTEGER PRIMARY KEY, a INTEGER"
			 " REFERENCES a ON DELETE CASCADE ON UPDATE CASCADE);"
			 "INSERT INTO a VALUES (1); INSERT INTO b VALUES"
			 " (10, 1)");
	fixture_table(&f, 1, "a");
	fixture_table(&f, 2, "b");
	h = fixture_capture(&f, 1, NULL);
	(void)fixture_poll(&f, h, 0);
	fixture_exec(&f, "UPDATE a SET id = 2");
	const char *text = fixture_poll(&f, h, 1000);
	assert_contains(text, "delete 1 {1}");
	assert_contains(text, "put 2 (10, 2)");
	fixture_exec(&f, "DELETE FROM a");
	text = fixture_poll(&f, h, 1000);
	assert_contains(text, "delete 2 {10}");
	assert_contains(text, "delete 1 {2}");
	fixture_end(&f, h);
}

/* A trigger of the application that runs before ours must not leave an older
 * image behind a newer one. */
static void test_capture_row_that_another_trigger_changes(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");

	fixture_exec(&f, "CREATE TRIGGER z AFTER INSERT ON p BEGIN"
			 " UPDATE p SET name = name || '!' WHERE id = NEW.id;"
			 " END; CREATE TRIGGER y AFTER UPDATE ON p"
			 " WHEN NEW.name LIKE '%gone%' BEGIN"
			 " DELETE FROM p WHERE id = NEW.id; END");
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	const char *text = fixture_poll(&f, h, 1000);
	const char *last = strrchr(text, '(');
	assert_non_null(last);
	assert_string_equal(last, "(1, \"a!\", NULL)]");
	fixture_exec(&f, "UPDATE p SET name = 'gone'");
	text = fixture_poll(&f, h, 1000);
	assert_string_equal(text, "[delete 1 {1}]");
	fixture_end(&f, h);
}

/* A value that does not fit costs its row alone, and is never changed. */
static void test_capture_misfit_names_row_and_not_the_value(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(
		&f, "CREATE TABLE n(id INTEGER PRIMARY KEY, v INTEGER)", "n");
	struct change_reader r;
	struct change_txn txn;
	struct change_unread why;
	struct change c;

	fixture_exec(&f, "INSERT INTO n VALUES (7, 'many'), (8, 8)");
	(void)fixture_poll(&f, h, 1000);
	change_reader_init(&r, value_buf_view(&f.writer.buf));
	assert_int_equal(change_next_txn(&r, &txn), 1);
	assert_int_equal(change_next(&r, &c), 1);
	assert_int_equal(change_why_unread(&c, &why), 0);
	assert_int_equal(why.field, 1);
	assert_null(memmem(why.why.data, why.why.len, "many", 4));
	assert_int_equal(change_next(&r, &c), 1);
	assert_int_equal(c.op, CHANGE_PUT);
	fixture_end(&f, h);
}

/* Rows without a key come first, and are no end to the load. */
static void test_capture_loads_past_rows_without_a_key(void **state)
{
	struct fixture f;

	fixture_open(&f, "CREATE TABLE k(id TEXT PRIMARY KEY, v INTEGER);"
			 "INSERT INTO k VALUES (NULL, 1), (NULL, 2),"
			 " (NULL, 3), ('a', 4), ('b', 5), (x'00', 6)");
	fixture_table(&f, 1, "k")->wants_load = true;
	f.tables[0].load_chunk = 2;
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	unsigned n_reads = 0, n_unread = 0;
	for (int i = 0; i < 10; i++) {
		const char *text = fixture_poll(&f, h, 0);
		for (const char *p = text; (p = strstr(p, "read ")); p++)
			n_reads++;
		for (const char *p = text; (p = strstr(p, "unread ")); p++)
			n_unread++;
	}
	n_reads -= n_unread;
	assert_true(n_unread > 0);
	assert_int_equal(n_reads, 2);
	fixture_end(&f, h);
}

static void test_capture_where_with_leaving_rows(void **state)
{
	struct fixture f;
	struct value two = int_value(2);

	fixture_open(&f, "CREATE TABLE w(id INTEGER PRIMARY KEY, g INTEGER)");
	fixture_where(&f, fixture_table(&f, 1, "w"), 1,
		      SYNOD__DEFINITION__COMPARISON__OP__EQ, &two);
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	(void)fixture_poll(&f, h, 0);
	assert_told(&f, h, "INSERT INTO w VALUES (1, 1), (2, 2), (3, 2)",
		    "[put 1 (2, 2) put 1 (3, 2)]");
	assert_told(&f, h, "UPDATE w SET g = 3 WHERE id = 2", "[delete 1 {2}]");
	assert_told(&f, h, "UPDATE w SET g = 2 WHERE id = 1", "[put 1 (1, 2)]");
	assert_told(&f, h, "INSERT OR REPLACE INTO w VALUES (3, 9)",
		    "[delete 1 {3}]");
	fixture_exec(&f, "DELETE FROM w WHERE id = 2");
	assert_string_equal(fixture_poll(&f, h, 0), "");
	fixture_end(&f, h);
}

/* Connections that come and go, and one that stays: total_changes() tells them
 * apart, so that each is a transaction of its own. */
static void test_capture_certain_boundaries_are_kept(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	sqlite3 *db = NULL;

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	fixture_exec(&f, "INSERT INTO p VALUES (2, 'b', NULL)");
	assert_int_equal(sqlite3_open(f.path, &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db,
				      "BEGIN; INSERT INTO p VALUES"
				      " (3, 'c', NULL); INSERT INTO p"
				      " VALUES (4, 'd', NULL); COMMIT",
				      NULL, NULL, NULL),
			 SQLITE_OK);
	assert_int_equal(sqlite3_close(db), SQLITE_OK);
	const char *text = fixture_poll(&f, h, 1000);
	const char *two = strstr(text, "] [put 1 (3, ");
	assert_non_null(two);
	assert_string_equal(two, "] [put 1 (3, \"c\", NULL) "
				 "put 1 (4, \"d\", NULL)]");
	fixture_end(&f, h);
}

/* A backlog that would never end is cut, between two statements. */
static void test_capture_endless_group_is_cut(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct position at = {0};
	struct err e = {0};
	struct value_buf full = {0};
	char sql[128];

	for (int i = 0; i < 40; i++) {
		int64_t start_ms = fixture_now_ms();

		while (fixture_now_ms() < start_ms + 2)
			; /* each has another time */
		(void)snprintf(sql, sizeof(sql),
			       "INSERT INTO p VALUES (%d, 'some name', NULL)",
			       i);
		fixture_exec(&f, sql);
	}
	assert_int_equal(fixture_poll_bytes(&f, h, 1000, 150)[0], '<');
	/* As if very much of it had gone out already. */
	assert_int_equal(
		sqlite_position_read(&at, value_buf_view(&f.position), &e), 0);
	assert_true(at.part_bytes > 0);
	at.part_bytes = CAPTURE_GROUP_BYTES;
	sqlite_position_write(&at, &full);
	sqlite_position_free(&at);
	connector_sqlite.capture.close(h);
	h = fixture_capture(&f, 1, &full);
	assert_int_equal(fixture_poll_bytes(&f, h, 1000, 150)[0], '[');
	assert_int_equal(fixture_poll_bytes(&f, h, 1000, 150)[0], '<');
	value_buf_free(&full);
	fixture_end(&f, h);
}

/* Applications that trust no schema, or that look at changes(). */
static void test_capture_writers_notice_little(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");

	fixture_exec(&f, "PRAGMA trusted_schema=OFF;"
			 "INSERT INTO p VALUES (5, 'a', 'm')");
	assert_int_equal(sqlite3_changes(f.db), 1);
	assert_int_equal(sqlite3_last_insert_rowid(f.db), 5);
	fixture_exec(&f, "INSERT OR REPLACE INTO p VALUES (9, 'b', 'm')");
	assert_int_equal(sqlite3_last_insert_rowid(f.db), 9);
	assert_string_equal(fixture_query(&f, "INSERT INTO p VALUES"
					      " (10, 'c', 'n') RETURNING id"),
			    "10");
	assert_string_equal(fixture_poll(&f, h, 1000),
			    "[put 1 (5, \"a\", \"m\") delete 1 {5} put 1 "
			    "(9, \"b\", \"m\") put 1 (10, \"c\", \"n\")]");
	fixture_end(&f, h);
}

static void test_capture_names_a_text_that_is_not_utf8(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(
		&f, "CREATE TABLE n(id INTEGER PRIMARY KEY, v TEXT)", "n");
	struct change_reader r;
	struct change_txn txn;
	struct change_unread why;
	struct change c;

	fixture_exec(&f, "INSERT INTO n VALUES (7, CAST(x'47fc' AS TEXT))");
	(void)fixture_poll(&f, h, 1000);
	change_reader_init(&r, value_buf_view(&f.writer.buf));
	assert_int_equal(change_next_txn(&r, &txn), 1);
	assert_int_equal(change_next(&r, &c), 1);
	assert_int_equal(change_why_unread(&c, &why), 0);
	assert_int_equal(why.field, 1);
	assert_non_null(memmem(why.why.data, why.why.len, "UTF-8", 5));
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_capture_key_change_is_delete_and_put),
		cmocka_unit_test(test_capture_replace_deletes_the_other_row),
		cmocka_unit_test(test_capture_replace_knows_no_key_to_come),
		cmocka_unit_test(test_capture_where_with_replaced_rows),
		cmocka_unit_test(test_capture_ignored_conflict_deletes_nothing),
		cmocka_unit_test(test_capture_cascades),
		cmocka_unit_test(test_capture_row_that_another_trigger_changes),
		cmocka_unit_test(
			test_capture_misfit_names_row_and_not_the_value),
		cmocka_unit_test(test_capture_loads_past_rows_without_a_key),
		cmocka_unit_test(test_capture_where_with_leaving_rows),
		cmocka_unit_test(test_capture_certain_boundaries_are_kept),
		cmocka_unit_test(test_capture_endless_group_is_cut),
		cmocka_unit_test(test_capture_writers_notice_little),
		cmocka_unit_test(test_capture_names_a_text_that_is_not_utf8),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
