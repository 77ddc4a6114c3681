/* A file with many tables: what is done for each does not go through all, and
 * the application gets its turn while they are set up. */
#include "connectors/interface/connector.h"
#include "sqlite_fixture.h"

#include <stdio.h>
#include <string.h>

/* More than one transaction of the set-up takes. */
enum { N = 130 };

static struct fixture f;
static struct connector_table tables[N];
static int64_t n_scanned; /* rows that no index led to */
static int n_commits;
static const char *behind_first; /* what the application does behind it */

static int on_done(unsigned what, void *ctx, void *stmt, void *took)
{
	n_scanned +=
		sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_FULLSCAN_STEP, 1);
	if (strcmp(sqlite3_sql(stmt), "COMMIT") == 0 && ++n_commits == 1 &&
	    behind_first)
		fixture_exec(&f, behind_first);
	return 0;
}

static int on_open(sqlite3 *conn, char **text, const void *api)
{
	return sqlite3_trace_v2(conn, SQLITE_TRACE_PROFILE, on_done, NULL);
}

/* Without a WAL no gate keeps the application from acting within on_done. */
static int set_up(void **state)
{
	char text[96];

	fixture_open(
		&f,
		"PRAGMA journal_mode=DELETE; PRAGMA synchronous=OFF; BEGIN");
	for (unsigned i = 0; i < N; i++) {
		(void)snprintf(
			text, sizeof text,
			"CREATE TABLE shelf%u(id INTEGER PRIMARY KEY, n INT)",
			i);
		fixture_exec(&f, text);
	}
	fixture_exec(&f, "INSERT INTO shelf0 VALUES (1, 5); COMMIT");
	const struct connector_table *like = fixture_table(&f, 1, "shelf0");
	for (unsigned i = 0; i < N; i++) {
		struct connector_table *t = &tables[i];

		t->table = arena_copy(&f.arena, like->table, sizeof *t->table);
		t->side = arena_copy(&f.arena, like->side, sizeof *t->side);
		(void)snprintf(text, sizeof text, "shelf%u", i);
		fixture_def(t)->id = i + 1;
		fixture_side(t)->table = arena_strdup(&f.arena, text);
	}
	n_scanned = n_commits = 0;
	behind_first = NULL;
	return sqlite3_auto_extension((void (*)(void))on_open);
}

static int tear_down(void **state)
{
	sqlite3_reset_auto_extension();
	fixture_close(&f);
	return 0;
}

static int open_capture(uint64_t epoch, struct capture_handle **h)
{
	struct capture_setup setup = fixture_capture_setup(&f, epoch);
	struct err e = {0};

	setup.tables = tables;
	setup.n_tables = N;
	int rc = connector_sqlite.capture.open(&setup, h, &e);
	return rc ? rc
		  : connector_sqlite.capture.start(*h, (struct bytes){0}, &e);
}

static void test_many_are_set_up_in_several_transactions(void **state)
{
	struct capture_handle *h = NULL;

	behind_first =
		"CREATE TABLE late(id); INSERT INTO shelf0 VALUES (2, 6)";
	assert_int_equal(open_capture(1, &h), 0);

	assert_in_range(n_commits, 2, N);
	assert_string_equal(fixture_poll(&f, h, 0), "");
	fixture_exec(&f, "INSERT INTO shelf129 VALUES (3, 7)");
	assert_string_equal(fixture_poll(&f, h, 60000), "[put 130 (3, 7)]");
	connector_sqlite.capture.close(h);
}

static void test_a_column_that_is_remade_meanwhile_is_a_gap(void **state)
{
	struct capture_handle *h = NULL;
	struct err e = {0};
	int rc = 0;

	behind_first =
		"ALTER TABLE shelf0 DROP n; ALTER TABLE shelf0 ADD n INT";
	assert_int_equal(open_capture(1, &h), 0);

	for (int64_t end_ms = fixture_now_ms() + 30000;
	     rc == 0 && fixture_now_ms() < end_ms;)
		rc = fixture_poll_code(&f, h, &e);
	assert_int_equal(rc, ERR_GAP);
	connector_sqlite.capture.close(h);
}

static void test_a_newer_owner_ends_the_set_up(void **state)
{
	struct capture_handle *h = NULL;

	behind_first = "UPDATE _synod_capture SET epoch = 2";

	assert_int_equal(open_capture(1, &h), ERR_FENCED);
}

/* The first transaction renews triggers, and the second one never commits. */
static void test_an_interrupted_set_up_is_no_gap(void **state)
{
	struct capture_setup setup = fixture_capture_setup(&f, 3);
	struct capture_handle *h = NULL;
	struct err e = {0};

	fixture_exec(&f, "INSERT INTO shelf1 VALUES (1, NULL)");
	assert_int_equal(open_capture(1, &h), 0);
	fixture_poll(&f, h, 0);
	connector_sqlite.capture.close(h);
	tables[0].wants_events = true;
	n_commits = 0;
	behind_first = "UPDATE _synod_capture SET epoch = 3";
	assert_int_equal(open_capture(2, &h), ERR_FENCED);

	setup.tables = tables;
	setup.n_tables = N;
	assert_int_equal(connector_sqlite.capture.open(&setup, &h, &e), 0);
	assert_int_equal(fixture_start(&f, h, &e), 0);
	connector_sqlite.capture.close(h);
}

/* A unique index needs more triggers. Nothing is purged before the restart. */
static void test_renewed_triggers_are_no_gap(void **state)
{
	struct err e = {0};

	fixture_exec(&f, "INSERT INTO shelf0 VALUES (2, NULL); DELETE FROM "
			 "shelf0 WHERE id = 1");
	struct capture_handle *h = fixture_capture(&f, 1, NULL);

	fixture_poll(&f, h, 0);
	fixture_exec(&f, "CREATE UNIQUE INDEX one ON shelf0(n)");
	fixture_exec(&f, "INSERT INTO shelf0 VALUES (3, NULL)");
	assert_string_equal(fixture_poll(&f, h, 60000), "[put 1 (3, NULL)]");
	connector_sqlite.capture.close(h);

	h = fixture_capture_open(&f, 2);
	assert_int_equal(fixture_start(&f, h, &e), 0);
	connector_sqlite.capture.close(h);
}

static void test_many_cost_no_scan_each(void **state)
{
	static struct connector_look looks[N];
	struct connector_findings found = {.arena = &f.arena};
	struct capture_handle *h = NULL;
	struct err e = {0};

	assert_int_equal(open_capture(1, &h), 0);
	connector_sqlite.capture.close(h);
	for (size_t i = 0; i < N; i++)
		looks[i].name = tables[i].side->table;
	int64_t n_objects =
		fixture_number(&f, "SELECT count(*) FROM sqlite_schema");
	n_scanned = n_commits = 0;

	assert_int_equal(connector_sqlite.describe_all(&f.target, looks, N,
						       &f.arena, &e),
			 0);
	assert_int_equal(
		connector_sqlite.check(&f.target, tables, N, &found, &e), 0);
	assert_int_equal(open_capture(2, &h), 0);
	fixture_poll(&f, h, 0);

	/* Each transaction counts them once. */
	assert_in_range(n_scanned, n_objects, (30 + n_commits) * n_objects);
	connector_sqlite.capture.close(h);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_many_are_set_up_in_several_transactions),
		TEST(test_a_column_that_is_remade_meanwhile_is_a_gap),
		TEST(test_a_newer_owner_ends_the_set_up),
		TEST(test_an_interrupted_set_up_is_no_gap),
		TEST(test_renewed_triggers_are_no_gap),
		TEST(test_many_cost_no_scan_each),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
