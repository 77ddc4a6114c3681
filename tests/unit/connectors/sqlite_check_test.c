/* What a SQLite file looks like, and what stands in the way. */
#include "sqlite_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/thread.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/sqlite/check.h"

static struct connector_findings check(struct fixture *f)
{
	struct connector_findings out = {.arena = &f->arena};
	struct err e = {0};

	if (connector_sqlite.check(&f->target, f->tables, f->n_tables, &out,
				   &e))
		fail_msg("%s", e.text);
	return out;
}

static bool has(const struct connector_findings *f, bool is_fatal,
		const char *text)
{
	for (size_t i = 0; i < f->n; i++) {
		if (f->list[i].is_fatal == is_fatal &&
		    strstr(f->list[i].text, text))
			return true;
	}
	return false;
}

static void test_check_describes_columns(void **state)
{
	struct fixture f;
	struct connector_schema s;
	struct err e = {0};

	fixture_open(&f, "CREATE TABLE \"odd \"\"name\"(b TEXT, a INTEGER,"
			 " c AS (b || 'x'), d DECIMAL(9,2) NOT NULL, e BLOB,"
			 " f REAL, g BOOLEAN, PRIMARY KEY (a, b))");
	assert_int_equal(connector_sqlite.describe(&f.target, "odd \"name",
						   &f.arena, &s, &e),
			 0);
	assert_int_equal(s.n, 7);
	assert_string_equal(s.columns[0].name, "b");
	assert_true(s.columns[0].is_key && s.columns[1].is_key);
	assert_false(s.columns[2].is_key);
	assert_true(s.columns[2].is_generated);
	assert_int_equal(s.columns[0].type, VALUE_TEXT);
	assert_int_equal(s.columns[1].type, VALUE_INT64);
	assert_int_equal(s.columns[3].type, VALUE_NATIVE);
	assert_false(s.columns[3].is_nullable);
	assert_int_equal(s.columns[4].type, VALUE_BYTES);
	assert_int_equal(s.columns[5].type, VALUE_F64);
	assert_int_equal(s.columns[6].type, VALUE_BOOL);
	assert_int_equal(
		connector_sqlite.describe(&f.target, "none", &f.arena, &s, &e),
		ERR_NOTFOUND);
	fixture_close(&f);
}

/* A name is a name, whatever stands in it. */
static void test_check_odd_names_work_throughout(void **state)
{
	struct fixture f;

	fixture_open(&f, "CREATE TABLE \"o'd \"\"t\"(\"select\" INTEGER PRIMARY"
			 " KEY, \"a\"\"b'c\" TEXT UNIQUE)");
	struct connector_table *t = fixture_table(&f, 1, "o'd \"t");
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	(void)fixture_poll(&f, h, 0);
	assert_told(&f, h, "INSERT INTO \"o'd \"\"t\" VALUES (1, 'x')",
		    "[put 1 (1, \"x\")]");
	struct value v[] = {int_value(2), text_value("y'; DROP TABLE")};
	struct apply_row row = fixture_row(&f, t, CHANGE_PUT, v);
	struct apply_group g = {.rows = &row, .n = 1, .to_index = 1};
	struct apply_rejects rejects = {0};
	struct err e = {0};
	struct apply_handle *a = fixture_apply(&f, 1, NULL);
	assert_int_equal(connector_sqlite.apply.submit(a, &g, &rejects, &e), 0);
	assert_string_equal(fixture_poll(&f, h, 1000), "@69:1");
	connector_sqlite.apply.close(a);
	fixture_end(&f, h);
}

static void test_check_lists_tables_without_ours(void **state)
{
	struct fixture f;
	const char *names[8];
	struct err e = {0};
	char text[256];

	fixture_open(&f, "CREATE TABLE b(id INTEGER PRIMARY KEY AUTOINCREMENT);"
			 "CREATE TABLE a(id); CREATE VIEW v AS SELECT 1");
	fixture_table(&f, 1, "b");
	connector_sqlite.capture.close(fixture_capture(&f, 1, NULL));
	assert_int_equal(
		connector_sqlite.tables(&f.target, &f.arena, names, 8, &e), 2);
	assert_string_equal(names[0], "a");
	assert_string_equal(names[1], "b");
	assert_int_equal(
		connector_sqlite.test(&f.target, text, sizeof(text), &e), 0);
	assert_contains(text, "2 tables");
	fixture_close(&f);
}

static void test_check_finds_what_stands_in_the_way(void **state)
{
	struct fixture f;

	fixture_open(&f, "PRAGMA journal_mode=DELETE;"
			 "CREATE TABLE n(id TEXT COLLATE NOCASE PRIMARY KEY);"
			 "CREATE TABLE k(id INTEGER PRIMARY KEY, a TEXT);"
			 "CREATE UNIQUE INDEX x ON k(lower(a));"
			 "CREATE TABLE z(id INTEGER, a TEXT);"
			 "CREATE TABLE g(id INTEGER PRIMARY KEY, a AS (id));"
			 "CREATE TABLE y(id PRIMARY KEY)");
	fixture_table(&f, 1, "n");
	fixture_table(&f, 2, "k");
	fixture_def(fixture_table(&f, 3, "z"))->fields[0]->is_key = true;
	fixture_table(&f, 4, "g");
	fixture_table(&f, 5, "y");
	struct connector_findings out = check(&f);
	assert_true(has(&out, true, "BINARY"));
	assert_true(has(&out, false, "\"x\""));
	assert_true(has(&out, true, "neither a primary key nor"));
	assert_true(has(&out, true, "generated"));
	assert_true(has(&out, true, "no definite type"));
	assert_true(has(&out, false, "journal_mode"));
	fixture_exec(&f, "DROP TABLE z");
	out = check(&f);
	assert_true(has(&out, true, "the table does not exist"));
	fixture_close(&f);
}

/* The repair is run as it is printed, and the finding is gone. */
static void assert_repairs(struct fixture *f, const char *text)
{
	struct connector_findings out = check(f);
	const char *repair = NULL;

	for (size_t i = 0; i < out.n; i++) {
		if (strstr(out.list[i].text, text))
			repair = out.list[i].repair;
	}
	if (!repair) {
		fail_msg("nobody repairs: %s", text);
		return;
	}
	fixture_exec(f, repair);
	out = check(f);
	assert_false(has(&out, true, text));
	assert_false(has(&out, false, text));
}

static void test_check_repairs_repair(void **state)
{
	struct fixture f;

	fixture_open(&f, "PRAGMA journal_mode=DELETE;"
			 "CREATE TABLE \"z \"\"q\"(id INTEGER, a TEXT);"
			 "CREATE TABLE k(id INTEGER PRIMARY KEY, a TEXT);"
			 "CREATE UNIQUE INDEX \"x \"\"i\" ON k(lower(a));"
			 "CREATE TABLE l(id INTEGER);"
			 "CREATE TRIGGER \"g \"\"t\" AFTER INSERT ON k WHEN "
			 "new.id > 0 OR new.id < 0 BEGIN UPDATE k SET a = 'x' "
			 "WHERE id = new.id; END; CREATE TRIGGER search AFTER "
			 "INSERT ON k BEGIN INSERT INTO l VALUES (new.id); "
			 "END");
	fixture_def(fixture_table(&f, 1, "z \"q"))->fields[0]->is_key = true;
	fixture_table(&f, 2, "k");
	assert_repairs(&f, "neither a primary key nor");
	assert_repairs(&f, "is on an expression");
	assert_repairs(&f, "modifies replicated data (a)");
	assert_repairs(&f, "journal_mode is delete");
	struct connector_findings out = check(&f);
	assert_int_equal(out.n, 0);
	fixture_close(&f);
}

/* The repaired trigger asks a table of ours: it runs before we were ever there,
 * and when we are gone, and not while we write. */
static void test_check_guarded_triggers_outlive_us(void **state)
{
	struct fixture f;

	fixture_open(&f, "PRAGMA journal_mode=WAL;"
			 "CREATE TABLE k(id INTEGER PRIMARY KEY, a TEXT);"
			 "CREATE TRIGGER g AFTER INSERT ON k BEGIN UPDATE k "
			 "SET a = 'x' WHERE id = new.id; END");
	fixture_table(&f, 1, "k");
	assert_repairs(&f, "modifies replicated data (a)");
	fixture_exec(&f, "INSERT INTO k VALUES (1, 'a')");
	fixture_exec(&f, "BEGIN; UPDATE _synod_state SET applying = 'c/1'; "
			 "INSERT INTO k VALUES (2, 'a'); UPDATE _synod_state "
			 "SET applying = ''; COMMIT");
	uint64_t applied;
	struct err e = {0};
	connector_sqlite.apply.close(fixture_apply(&f, 1, &applied));
	assert_int_equal(connector_sqlite.forget(&f.target, FIXTURE_APPLY, &e),
			 0);
	fixture_exec(&f, "INSERT INTO k VALUES (3, 'a')");
	assert_string_equal(fixture_query(&f, "SELECT group_concat(a) FROM k"),
			    "x,a,x");
	assert_int_equal(fixture_number(&f,
					"SELECT count(*) FROM sqlite_schema "
					"WHERE name = '_synod_checkpoint'"),
			 0);
	fixture_close(&f);
}

static void test_check_names_what_no_statement_repairs(void **state)
{
	struct fixture f;

	fixture_open(&f, "PRAGMA journal_mode=WAL;"
			 "CREATE TABLE k(id INTEGER PRIMARY KEY, a TEXT, "
			 "rest TEXT NOT NULL, kept INT NOT NULL DEFAULT 1)");
	struct connector_table *t = fixture_table(&f, 1, "k");
	fixture_side(t)->n_columns = fixture_def(t)->n_fields = 2;
	struct connector_findings out = check(&f);
	assert_int_equal(out.n, 1);
	assert_true(has(&out, true,
			"column \"rest\" is not replicated, is NOT NULL"));
	fixture_close(&f);
	assert_true(sqlite_check_is_network(0x6969));
	assert_true(sqlite_check_is_network(0xffffffffff534d42));
	assert_false(sqlite_check_is_network(0xef53));     /* ext4 */
	assert_false(sqlite_check_is_network(0x58465342)); /* xfs */
}

/* access() lets root do everything: it is asked as somebody else. */
static void test_check_wants_a_file_that_can_be_written(void **state)
{
	struct fixture f;

	fixture_open(&f, "CREATE TABLE k(id INTEGER PRIMARY KEY)");
	assert_int_equal(chmod(f.path, 0444), 0);
	assert_int_equal(chmod(f.dir, 0755), 0);
	pid_t pid = fork();
	if (pid == 0) {
		struct connector_findings out = {.arena = &f.arena};
		struct err e = {0};
		if (geteuid() == 0 && setresuid(65534, 65534, 65534))
			_exit(2);
		int rc = connector_sqlite.check(&f.target, NULL, 0, &out, &e);
		_exit(rc == 0 && has(&out, true, "must be writable") ? 0 : 1);
	}
	int status = 0;
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), 0);
	assert_int_equal(chmod(f.path, 0644), 0);
	fixture_close(&f);
}

static void test_check_good_tables_have_no_findings(void **state)
{
	struct fixture f;

	fixture_open(&f, "PRAGMA journal_mode=WAL; CREATE TABLE a(id INTEGER"
			 " PRIMARY KEY, b TEXT UNIQUE); CREATE TABLE b(x TEXT,"
			 " y BLOB, PRIMARY KEY (x, y)) WITHOUT ROWID;"
			 "CREATE TABLE c(id INT PRIMARY KEY, v REAL) STRICT;"
			 "CREATE TABLE d(id UUID PRIMARY KEY)");
	fixture_table(&f, 1, "a");
	fixture_table(&f, 2, "b");
	fixture_table(&f, 3, "c");
	fixture_table(&f, 4, "d");
	struct connector_findings out = check(&f);
	if (out.n)
		fail_msg("%s: %s", out.list[0].table, out.list[0].text);
	fixture_close(&f);
}

/* No two sides may take one number for a new row. */
static void test_check_tells_of_keys_that_sides_number(void **state)
{
	struct fixture f;

	fixture_open(&f, "PRAGMA journal_mode=WAL;"
			 "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT);"
			 "CREATE TABLE u(id TEXT PRIMARY KEY NOT NULL);"
			 "CREATE TABLE a(no INTEGER PRIMARY KEY AUTOINCREMENT, "
			 "a TEXT)");
	fixture_table(&f, 1, "t")->is_two_way = true;
	fixture_table(&f, 2, "u")->is_two_way = true;
	fixture_table(&f, 3, "a")->is_two_way = true;
	const struct connector_findings found = check(&f);
	assert_int_equal(found.n, 2);
	assert_true(has(&found, false, "generates its own values for \"id\""));
	assert_true(has(&found, false, "generates its own key values"));
	assert_non_null(found.list[1].repair);
	fixture_exec(&f, found.list[1].repair);
	fixture_exec(&f, "INSERT INTO a(a) VALUES ('x'), ('y')");
	assert_true(fixture_number(&f, "SELECT min(no) FROM a") > 1000000000);
	assert_int_equal(check(&f).n, 1);
	fixture_close(&f);
}

/* What the application adds to its connections, ours do not have. */
static void test_check_tells_of_functions_of_the_application(void **state)
{
	static const char *const tables[] = {
		"CREATE TRIGGER x AFTER UPDATE OF b ON t BEGIN DELETE FROM u "
		"WHERE id = my_uuid(); END",
		"CREATE TRIGGER x AFTER DELETE ON t BEGIN SELECT my_uuid(); "
		"END",
		"CREATE TRIGGER x AFTER INSERT ON t BEGIN DELETE FROM u WHERE "
		"id = 'a' COLLATE mine; END",
	};

	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		struct fixture f;
		fixture_open(&f, "CREATE TABLE t(a TEXT PRIMARY KEY NOT NULL, "
				 "b, c AS (a || b)); CREATE TABLE u(id)");
		fixture_table(&f, 1, "t");
		struct connector_findings found = check(&f);
		assert_false(
			has(&found, true, "that the application registers"));
		fixture_exec(&f, tables[i]);
		found = check(&f);
		assert_true(
			has(&found, true, "that the application registers"));
		fixture_close(&f);
	}
}

static void test_check_options_are_checked(void **state)
{
	struct fixture f;
	struct err e = {0};
	char text[256];

	fixture_open(&f, "CREATE TABLE a(id)");
	f.busy_option.value = arena_strdup(&f.arena, "soon");
	assert_int_equal(
		connector_sqlite.test(&f.target, text, sizeof(text), &e),
		ERR_INVALID);
	assert_contains(e.text, "busy_timeout_ms");
	f.busy_option.value = arena_strdup(&f.arena, "100");
	f.path_option.value = arena_strdup(&f.arena, "nowhere/at/all.db");
	f.target.base_dir = f.dir;
	assert_int_equal(
		connector_sqlite.test(&f.target, text, sizeof(text), &e),
		ERR_NETWORK);
	assert_contains(e.text, f.dir);
	f.path_option.value = arena_strdup(&f.arena, "a.db");
	assert_int_equal(
		connector_sqlite.test(&f.target, text, sizeof(text), &e), 0);
	fixture_close(&f);
}

/* -- threads --------------------------------------------------------------- */
struct waiting {
	struct fixture *f;
	struct capture_handle *h;
	int code;
};

static void *wait_long(void *ctx)
{
	struct waiting *w = ctx;
	struct value_buf at = {0};
	struct err e = {0};

	w->code = connector_sqlite.capture.poll(w->h, 1000, 20000,
						&w->f->writer, &at, &e);
	value_buf_free(&at);
	return NULL;
}

static void test_check_interrupt_of_another_thread(void **state)
{
	struct fixture f;
	struct thread t = {0};

	fixture_open(&f, "CREATE TABLE a(id INTEGER PRIMARY KEY)");
	fixture_table(&f, 1, "a");
	struct waiting w = {.f = &f, .h = fixture_capture(&f, 1, NULL)};
	(void)fixture_poll(&f, w.h, 0);
	int64_t start_ms = fixture_now_ms();
	assert_int_equal(thread_start(&t, "poll", wait_long, &w, NULL), 0);
	connector_sqlite.capture.interrupt(w.h);
	thread_join(&t);
	assert_int_equal(w.code, ERR_CLOSED);
	assert_in_range(fixture_now_ms() - start_ms, 0, 5000);
	connector_sqlite.capture.close(w.h);
	fixture_close(&f);
}

static void test_check_names_a_guard_of_closed_months(void **state)
{
	struct fixture f;

	fixture_open(
		&f,
		"PRAGMA journal_mode=WAL;"
		"CREATE TABLE k(id INTEGER PRIMARY KEY, month INT);"
		"CREATE TABLE closed(month INT);"
		"CREATE TRIGGER g BEFORE INSERT ON k WHEN new.month IN (SELECT "
		"month FROM closed) BEGIN SELECT raise(ABORT, 'closed'); END");
	fixture_table(&f, 1, "k");
	assert_repairs(&f, "rejects rows based on other data (closed)");
	fixture_close(&f);
}

/* As another program has left it. */
static void open_with_schema(struct fixture *f, const char *columns)
{
	char sql[256];

	fixture_open(f, "CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT)");
	fixture_table(f, 1, "t");
	snprintf(
		sql, sizeof(sql),
		"PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = "
		"'CREATE TABLE t(id INTEGER PRIMARY KEY, %s)' WHERE name = 't'",
		columns);
	fixture_exec(f, sql);
}

static void test_check_tells_of_a_function_in_a_check(void **state)
{
	struct fixture f;

	open_with_schema(&f, "v TEXT CHECK (is_iban(v))");

	struct connector_findings found = check(&f);

	assert_true(has(&found, true, "that the application registers"));
	fixture_close(&f);
}

static void test_check_suspects_a_newer_sqlite(void **state)
{
	struct fixture f;
	struct err e = {0};

	open_with_schema(&f, "v TEXT CHECK (v IS WHAT COMES LATER)");
	struct connector_findings found = {.arena = &f.arena};

	connector_sqlite.check(&f.target, f.tables, f.n_tables, &found, &e);

	assert_true(strstr(e.text, "a newer SQLite") ||
		    has(&found, true, "a newer SQLite"));
	fixture_close(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_check_describes_columns),
		cmocka_unit_test(test_check_odd_names_work_throughout),
		cmocka_unit_test(test_check_lists_tables_without_ours),
		cmocka_unit_test(test_check_finds_what_stands_in_the_way),
		cmocka_unit_test(test_check_repairs_repair),
		cmocka_unit_test(test_check_guarded_triggers_outlive_us),
		cmocka_unit_test(test_check_names_what_no_statement_repairs),
		cmocka_unit_test(test_check_wants_a_file_that_can_be_written),
		cmocka_unit_test(test_check_good_tables_have_no_findings),
		cmocka_unit_test(test_check_tells_of_keys_that_sides_number),
		cmocka_unit_test(
			test_check_tells_of_functions_of_the_application),
		cmocka_unit_test(test_check_options_are_checked),
		cmocka_unit_test(test_check_interrupt_of_another_thread),
		cmocka_unit_test(test_check_names_a_guard_of_closed_months),
		cmocka_unit_test(test_check_tells_of_a_function_in_a_check),
		cmocka_unit_test(test_check_suspects_a_newer_sqlite),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
