/* Our transactions come between those of an application. */
#include "connectors/sqlite/gate.h"

#include <string.h>

#include "base/thread.h"
#include "connectors/sqlite/db.h"
#include "sqlite_fixture.h"

static const char account[] = "PRAGMA journal_mode=WAL; CREATE TABLE a(id "
			      "INTEGER PRIMARY KEY, n INT);"
			      "INSERT INTO a VALUES (1, 0)";

static void open_db(struct fixture *f, struct db *db)
{
	struct err e = {0};

	fixture_open(f, account);
	assert_int_equal(sqlite_db_open(db, &f->target, DB_WRITE, &e), 0);
	sqlite_db_call(db, 0);
}

static void close_db(struct fixture *f, struct db *db)
{
	sqlite_db_close(db);
	fixture_close(f);
}

static void test_gate_is_shut_when_nobody_is_in_a_transaction(void **state)
{
	struct fixture f;
	struct db db;

	open_db(&f, &db);
	fixture_exec(&f, "BEGIN; SELECT n FROM a");
	assert_false(sqlite_gate_take(&db.gate));
	fixture_exec(&f, "UPDATE a SET n = n + 1; COMMIT");
	assert_true(sqlite_gate_take(&db.gate));
	sqlite_gate_give(&db.gate);
	fixture_exec(&f, "BEGIN; SELECT n FROM a; UPDATE a SET n = 2; COMMIT");
	close_db(&f, &db);
}

/* -- many transactions ----------------------------------------------------- */
enum { TIMES = 300 };

/* As a framework writes it: any error is one that its user sees. */
static void *count_up(void *ctx)
{
	static const char *const steps[] = {
		"BEGIN", "SELECT n FROM a",
		"UPDATE a SET n = n + 1 WHERE id = 1", "COMMIT"};
	const char *path = ctx;
	intptr_t n_failed = 0;
	sqlite3 *conn = NULL;

	n_failed += sqlite3_open(path, &conn) != SQLITE_OK;
	for (int i = 0; i < TIMES; i++)
		for (size_t s = 0; s < sizeof steps / sizeof *steps; s++)
			n_failed += sqlite3_exec(conn, steps[s], NULL, NULL,
						 NULL) != SQLITE_OK;
	sqlite3_close(conn);
	return (void *)n_failed;
}

static void test_gate_lets_no_transaction_fail(void **state)
{
	struct fixture f;
	struct db db;
	struct err e = {0};
	pthread_t application;
	void *n_failed = NULL;

	open_db(&f, &db);
	assert_int_equal(pthread_create(&application, NULL, count_up, f.path),
			 0);
	for (int i = 0; i < TIMES; i++) {
		sqlite_db_call(&db, 0);
		assert_int_equal(sqlite_db_begin(&db, &e), 0);
		assert_int_equal(
			sqlite_db_exec(&db, "UPDATE a SET n = n + 1", &e), 0);
		assert_int_equal(sqlite_db_commit(&db, &e), 0);
	}
	assert_int_equal(pthread_join(application, &n_failed), 0);
	assert_ptr_equal(n_failed, NULL);
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 2 * TIMES);
	close_db(&f, &db);
}

/* -- somebody who stays in one --------------------------------------------- */
static void test_gate_waits_for_nobody_for_ever(void **state)
{
	struct fixture f;
	struct db db;
	struct err e = {0};

	open_db(&f, &db);
	fixture_exec(&f, "BEGIN; SELECT n FROM a");
	/* What can wait does not disturb him. */
	sqlite_db_call(&db, 20);
	assert_int_equal(sqlite_db_begin(&db, &e), ERR_BUSY);
	sqlite_db_call(&db, 0);
	assert_int_equal(sqlite_db_begin(&db, &e), 0);
	assert_false(db.gate.is_shut);
	assert_int_equal(sqlite_db_exec(&db, "UPDATE a SET n = 7", &e), 0);
	assert_int_equal(sqlite_db_commit(&db, &e), 0);
	fixture_exec(&f, "COMMIT");
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 7);
	close_db(&f, &db);
}

/* A transaction of ours that is left open keeps nobody from reading. */
static void test_gate_lets_in_before_the_end(void **state)
{
	struct fixture f;
	struct db db;
	struct err e = {0};

	open_db(&f, &db);
	assert_int_equal(sqlite_db_begin(&db, &e), 0);
	assert_true(db.gate.is_shut);
	assert_int_equal(sqlite_db_exec(&db, "UPDATE a SET n = 7", &e), 0);
	sqlite_db_let_in(&db);
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 0);
	assert_int_equal(sqlite_db_exec(&db, "UPDATE a SET n = n + 1", &e), 0);
	assert_int_equal(sqlite_db_commit(&db, &e), 0);
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 8);
	close_db(&f, &db);
}

static void test_gate_opens_between_short_statements(void **state)
{
	struct fixture f;
	struct db db;
	struct err e = {0};

	open_db(&f, &db);
	assert_int_equal(sqlite_db_begin(&db, &e), 0);
	assert_true(db.gate.is_shut);
	db.gate.shut_us -= 1000000; /* It began a second ago. */
	assert_int_equal(sqlite_db_exec(&db, "UPDATE a SET n = 7", &e), 0);
	assert_false(db.gate.is_shut);
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 0);
	assert_int_equal(sqlite_db_commit(&db, &e), 0);
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 7);
	close_db(&f, &db);
}

/* Shut in front of a writer that holds no lock for readers, it would keep all
 * others out for as long as that one writes, or for ever if it needs one. */
static void test_gate_stays_open_beside_a_writer(void **state)
{
	struct fixture f;
	struct db db, writer;
	struct err e = {0};

	open_db(&f, &db);
	assert_int_equal(sqlite_db_open(&writer, &f.target, DB_WRITE, &e), 0);
	assert_int_equal(sqlite_db_begin(&writer, &e), 0);
	sqlite_db_let_in(&writer);
	assert_false(sqlite_gate_take(&db.gate));
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 0);
	assert_int_equal(sqlite_db_commit(&writer, &e), 0);
	assert_true(sqlite_gate_take(&db.gate));
	sqlite_db_close(&writer);
	close_db(&f, &db);
}

/* Else our processes would hand it to each other, and nobody else got in. */
static void test_gate_stays_open_behind_another_one_of_ours(void **state)
{
	struct fixture f;
	struct db db, other;
	struct err e = {0};

	open_db(&f, &db);
	assert_int_equal(sqlite_db_open(&other, &f.target, DB_WRITE, &e), 0);
	fixture_exec(&f, "BEGIN; SELECT n FROM a");
	assert_false(sqlite_gate_take(&db.gate));
	assert_int_equal(db.gate.other_us, 0);
	fixture_exec(&f, "COMMIT");

	assert_true(sqlite_gate_take(&other.gate));
	assert_false(sqlite_gate_take(&db.gate));
	db.gate.other_from_us -= INT64_C(3600) * 1000 * 1000; /* for an hour */
	sqlite_gate_give(&other.gate);

	assert_false(sqlite_gate_take(&db.gate));
	fixture_exec(&f, "UPDATE a SET n = 1");
	sqlite_db_close(&other);
	close_db(&f, &db);
}

/* -- with a rollback journal ----------------------------------------------- */
static const char journaled[] = "PRAGMA journal_mode=DELETE;"
				"CREATE TABLE a(id INTEGER PRIMARY KEY, n INT)";

static void test_gate_reserves_nothing_beside_a_reader(void **state)
{
	struct fixture f;
	struct db db;
	struct err e = {0};

	fixture_open(&f, journaled);
	assert_int_equal(sqlite_db_open(&db, &f.target, DB_FOLLOW, &e), 0);
	fixture_exec(&f, "BEGIN; SELECT n FROM a");
	sqlite_db_call(&db, 20);
	assert_int_equal(sqlite_db_begin(&db, &e), ERR_BUSY);
	fixture_exec(&f, "INSERT INTO a VALUES (1, 0); COMMIT");
	assert_int_equal(sqlite_db_begin(&db, &e), 0);
	assert_int_equal(sqlite_db_exec(&db, "UPDATE a SET n = 7", &e), 0);
	assert_int_equal(sqlite_db_commit(&db, &e), 0);
	assert_int_equal(fixture_number(&f, "SELECT n FROM a"), 7);
	close_db(&f, &db);
}

static void test_a_file_that_is_only_read_keeps_its_mode(void **state)
{
	struct fixture f;

	fixture_open(&f, journaled);
	fixture_table(&f, 1, "a");
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	fixture_poll(&f, h, 0);
	assert_string_equal(fixture_query(&f, "PRAGMA journal_mode"), "delete");
	fixture_exec(
		&f,
		"PRAGMA journal_mode=TRUNCATE; INSERT INTO a VALUES (1, 1)");
	assert_string_equal(fixture_poll(&f, h, 60000), "[put 1 (1, 1)]");
	fixture_exec(&f,
		     "PRAGMA journal_mode=WAL; INSERT INTO a VALUES (2, 2)");
	assert_string_equal(fixture_poll(&f, h, 60000), "[put 1 (2, 2)]");
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_gate_is_shut_when_nobody_is_in_a_transaction),
		cmocka_unit_test(test_gate_lets_no_transaction_fail),
		cmocka_unit_test(test_gate_waits_for_nobody_for_ever),
		cmocka_unit_test(test_gate_lets_in_before_the_end),
		cmocka_unit_test(test_gate_opens_between_short_statements),
		cmocka_unit_test(test_gate_stays_open_beside_a_writer),
		cmocka_unit_test(
			test_gate_stays_open_behind_another_one_of_ours),
		cmocka_unit_test(test_gate_reserves_nothing_beside_a_reader),
		cmocka_unit_test(test_a_file_that_is_only_read_keeps_its_mode),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
