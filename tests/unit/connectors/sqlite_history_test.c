/* What lasts: schema changes, owners that are replaced, what is purged and
 * forgotten, histories that end. */
#include "connectors/interface/connector.h"
#include "proto/definition_types.h"
#include "sqlite_fixture.h"

#include <stdio.h>
#include <stdlib.h>

static const char people[] = "CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT,"
			     " email TEXT UNIQUE)";

static void test_history_new_unique_index_is_covered(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct err e = {0};

	fixture_exec(&f, "CREATE UNIQUE INDEX u ON p(name COLLATE NOCASE)"
			 " WHERE name <> ''");
	assert_int_equal(fixture_poll_code(&f, h, &e), 0);
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	assert_told(
		&f, h, "INSERT OR REPLACE INTO p VALUES (2, 'A', NULL)",
		"[put 1 (1, \"a\", NULL) delete 1 {1} put 1 (2, \"A\", NULL)]");
	fixture_end(&f, h);
}

/* SQLite adds no primary key later, so many a join table has none. */
static void test_history_unique_index_does_for_a_key(void **state)
{
	static const char tags[] =
		"CREATE TABLE p(note TEXT, tag INT NOT NULL, post INT NOT NULL,"
		" code TEXT UNIQUE);"
		"CREATE UNIQUE INDEX x ON p(post, tag) WHERE post > 0;"
		"CREATE UNIQUE INDEX both ON p(post, tag);"
		"CREATE UNIQUE INDEX three ON p(post, tag, code)";
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, tags, "p");
	struct err e = {0};

	assert_told(&f, h,
		    "INSERT INTO p VALUES ('a', 1, 2, 'x');"
		    "INSERT OR REPLACE INTO p VALUES ('b', 1, 2, 'x');"
		    "DELETE FROM p",
		    "[put 1 (1, 2, \"a\", \"x\") put 1 (1, 2, \"b\", \"x\") "
		    "delete 1 {1, 2}]");
	fixture_exec(&f, "DROP INDEX both");
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_SCHEMA);
	assert_true(e.about.is_away);
	assert_contains(e.text, "unique index on its key was dropped");
	fixture_exec(&f, "CREATE UNIQUE INDEX again ON p(tag, post)");
	assert_int_equal(fixture_poll_code(&f, h, &e), 0);
	fixture_end(&f, h);
}

static void test_history_table_created_anew_is_noticed(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct err e = {0};

	fixture_exec(&f, "CREATE TABLE q(id INTEGER PRIMARY KEY, name TEXT,"
			 " email TEXT UNIQUE); DROP TABLE p;"
			 "ALTER TABLE q RENAME TO p");
	assert_poll_fails(&f, h, ERR_GAP, "\"p\"");
	/* Another node finds the same. */
	connector_sqlite.capture.close(h);
	h = fixture_capture_open(&f, 2);
	assert_int_equal(fixture_start(&f, h, &e), ERR_GAP);
	assert_contains(e.text, "\"p\"");
	/* Paused, then resumed: it is loaded again. */
	connector_sqlite.capture.close(h);
	f.n_tables = 0;
	h = fixture_capture(&f, 3, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0), "");
	connector_sqlite.capture.close(h);
	f.n_tables = 1;
	f.tables[0].wants_load = true;
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	h = fixture_capture(&f, 4, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "{read 1 (1, \"a\", NULL)}");
	fixture_end(&f, h);
}

static void test_history_retyped_column_is_noticed(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");

	fixture_exec(&f, "ALTER TABLE p RENAME COLUMN name TO label");
	assert_poll_fails(&f, h, ERR_SCHEMA, "\"name\"");
	fixture_end(&f, h);
}

/* -- columns that nobody planned for --------------------------------------- */
static void grow(struct fixture *f, const char *column)
{
	Synod__Definition__Side *side = fixture_side(&f->tables[0]);
	char **list =
		arena_alloc(&f->arena, (side->n_ignored + 1) * sizeof(*list));

	for (size_t i = 0; i < side->n_ignored; i++)
		list[i] = side->ignored[i];
	list[side->n_ignored++] = arena_strdup(&f->arena, column);
	side->ignored = list;
}

static void test_history_stops_in_front_of_a_new_column(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct err e = {0};

	f.tables[0].stops_at_news = true;
	connector_sqlite.capture.close(h);
	h = fixture_capture(&f, 2, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0), "");
	fixture_exec(&f, "ALTER TABLE p ADD COLUMN age INTEGER;"
			 "INSERT INTO p VALUES (1, 'a', NULL, 50)");
	for (int i = 0; i < 2; i++) {
		assert_int_equal(fixture_poll_code(&f, h, &e), ERR_SCHEMA);
		assert_int_equal(f.writer.buf.len, 0);
		assert_contains(e.text, "\"p\"");
		assert_contains(e.text, "\"age\"");
	}
	connector_sqlite.capture.close(h);
	/* It is not wanted: what stood behind it comes. */
	grow(&f, "AGE");
	h = fixture_capture(&f, 3, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0), "[put 1 (1, \"a\", NULL)]");
	fixture_end(&f, h);
}

static void test_history_stops_at_another_declaration(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct err e = {0};

	f.tables[0].stops_at_news = true;
	connector_sqlite.capture.close(h);
	h = fixture_capture(&f, 2, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0), "");
	fixture_exec(&f, "PRAGMA writable_schema=ON;"
			 "UPDATE sqlite_schema SET sql = replace(sql,"
			 " 'name TEXT', 'name VARCHAR(30)') WHERE name = 'p';"
			 "PRAGMA writable_schema=OFF;"
			 "CREATE TABLE other(x)");
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_SCHEMA);
	assert_contains(e.text, "\"p\"");
	assert_contains(e.text, "\"name\"");
	fixture_end(&f, h);
}

static void test_history_older_epoch_is_fenced(void **state)
{
	struct fixture f;
	struct capture_handle *old = fixture_begin(&f, people, "p");
	struct capture_handle *new = fixture_capture(&f, 2, &f.position);
	struct capture_setup setup = fixture_capture_setup(&f, 1);
	struct capture_handle *none = NULL;
	struct value_buf stood = {0};
	struct err e = {0};

	value_buf_set(&stood, value_buf_view(&f.position));
	assert_int_equal(fixture_poll_code(&f, old, &e), ERR_FENCED);
	assert_int_equal(connector_sqlite.capture.open(&setup, &none, &e),
			 ERR_FENCED);
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	fixture_exec(&f, "INSERT INTO p VALUES (2, 'a', NULL)");
	(void)fixture_poll(&f, new, 1000);
	assert_int_equal(fixture_confirm(&f, old, &e), ERR_FENCED);
	/* Also when the newer one has purged where the older one stands. */
	assert_int_equal(fixture_confirm(&f, new, &e), 0);
	assert_int_equal(fixture_poll_code(&f, old, &e), ERR_FENCED);
	assert_int_equal(
		connector_sqlite.capture.start(old, value_buf_view(&stood), &e),
		ERR_FENCED);
	value_buf_free(&stood);
	connector_sqlite.capture.close(old);
	fixture_end(&f, new);
}

static void test_history_purges_what_is_confirmed(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct err e = {0};
	struct value_buf old = {0};

	value_buf_put(&old, f.position.data, f.position.len);
	for (int i = 0; i < 3; i++)
		fixture_exec(&f, "INSERT INTO p(name) VALUES ('a')");
	(void)fixture_poll(&f, h, 1000);
	assert_int_equal(fixture_confirm(&f, h, &e), 0);
	assert_int_equal(
		fixture_number(&f, "SELECT count(*) FROM _synod_1_change"), 1);
	/* Where we stood before can no more be gone on from. */
	assert_int_equal(
		connector_sqlite.capture.start(h, value_buf_view(&old), &e),
		ERR_GAP);
	assert_int_equal(fixture_start(&f, h, &e), 0);
	value_buf_free(&old);
	fixture_end(&f, h);
}

static void test_history_forget_leaves_nothing(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct apply_handle *a = fixture_apply(&f, 1, NULL);
	struct err e = {0};

	connector_sqlite.capture.close(h);
	connector_sqlite.apply.close(a);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(
			connector_sqlite.forget(&f.target, FIXTURE_TASK, &e),
			0);
		assert_int_equal(
			connector_sqlite.forget(&f.target, FIXTURE_APPLY, &e),
			0);
	}
	assert_int_equal(fixture_number(&f, "SELECT count(*) FROM sqlite_schema"
					    " WHERE name LIKE '%synod%'"),
			 0);
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	fixture_close(&f);
}

/* A copy of the file that was made earlier takes its place. */
static void test_history_older_copy_is_a_gap(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct err e = {0};
	char sql[160];

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a', NULL)");
	(void)snprintf(sql, sizeof(sql), "VACUUM INTO '%s/copy'", f.dir);
	fixture_exec(&f, sql);
	fixture_exec(&f, "INSERT INTO p VALUES (2, 'b', NULL)");
	(void)fixture_poll(&f, h, 1000);
	connector_sqlite.capture.close(h);
	assert_int_equal(sqlite3_close(f.db), SQLITE_OK);
	(void)snprintf(sql, sizeof(sql), "%s/copy", f.dir);
	assert_int_equal(rename(sql, f.path), 0);
	assert_int_equal(sqlite3_open(f.path, &f.db), SQLITE_OK);
	/* Other writes get the same numbers. */
	fixture_exec(&f, "INSERT INTO p VALUES (3, 'c', NULL)");
	fixture_exec(&f, "INSERT INTO p VALUES (4, 'd', NULL)");
	h = fixture_capture_open(&f, 2);
	assert_int_equal(fixture_start(&f, h, &e), ERR_GAP);
	fixture_end(&f, h);
}

/* -- an apply whose file becomes another one ------------------------------- */
static int write_to(struct apply_handle *a, uint64_t from, uint64_t to,
		    struct err *e)
{
	struct apply_group g = {.from_index = from, .to_index = to};
	struct apply_rejects rejects;

	return connector_sqlite.apply.submit(a, &g, &rejects, e);
}

/* It is read anew and goes on from there; a newer owner it is not. */
static void test_history_older_checkpoint_is_read_anew(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct apply_handle *a = fixture_apply(&f, 3, NULL);
	struct err e = {0};
	uint64_t applied = 0;

	assert_int_equal(write_to(a, 0, 5, &e), 0);
	assert_int_equal(write_to(a, 5, 9, &e), 0);
	fixture_exec(&f, "UPDATE _synod_checkpoint SET applied_index = 5");
	assert_int_equal(write_to(a, 9, 12, &e), ERR_NETWORK);
	connector_sqlite.apply.close(a);
	a = fixture_apply(&f, 3, &applied);
	assert_int_equal(applied, 5);
	fixture_exec(&f, "UPDATE _synod_checkpoint SET epoch = 2");
	assert_int_equal(write_to(a, 5, 9, &e), ERR_NETWORK);
	fixture_exec(&f, "DELETE FROM _synod_checkpoint");
	assert_int_equal(write_to(a, 5, 9, &e), ERR_NETWORK);
	connector_sqlite.apply.close(a);
	a = fixture_apply(&f, 3, NULL);
	fixture_exec(&f, "UPDATE _synod_checkpoint SET epoch = 4");
	assert_int_equal(write_to(a, 0, 9, &e), ERR_FENCED);
	connector_sqlite.apply.close(a);
	fixture_end(&f, h);
}

/* What goes into a file without a name is not written. */
static void test_history_apply_sees_that_its_file_is_gone(void **state)
{
	struct fixture f;
	struct capture_handle *h = fixture_begin(&f, people, "p");
	struct apply_handle *a = fixture_apply(&f, 3, NULL);
	struct err e = {0};
	char path[128];

	(void)snprintf(path, sizeof(path), "%s/away", f.dir);
	assert_int_equal(rename(f.path, path), 0);
	assert_int_equal(write_to(a, 0, 5, &e), ERR_NETWORK);
	assert_int_equal(rename(path, f.path), 0);
	connector_sqlite.apply.close(a);
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_history_new_unique_index_is_covered),
		cmocka_unit_test(test_history_unique_index_does_for_a_key),
		cmocka_unit_test(test_history_table_created_anew_is_noticed),
		cmocka_unit_test(test_history_retyped_column_is_noticed),
		cmocka_unit_test(test_history_stops_in_front_of_a_new_column),
		cmocka_unit_test(test_history_stops_at_another_declaration),
		cmocka_unit_test(test_history_older_epoch_is_fenced),
		cmocka_unit_test(test_history_purges_what_is_confirmed),
		cmocka_unit_test(test_history_forget_leaves_nothing),
		cmocka_unit_test(test_history_older_copy_is_a_gap),
		cmocka_unit_test(test_history_older_checkpoint_is_read_anew),
		cmocka_unit_test(test_history_apply_sees_that_its_file_is_gone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
