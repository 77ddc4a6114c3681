/* Columns that are dropped, renamed or made again while our triggers name them:
 * no statement is refused, and nothing is lost behind it. */
#include "connectors/interface/connector.h"
#include "sqlite_heal.h"

static struct capture_handle *begin(struct fixture *f, bool is_two_way)
{
	fixture_open(f, "CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT,"
			" age INT UNIQUE, note TEXT);"
			"INSERT INTO p VALUES (1, 'a', 10, 'x'),"
			" (2, 'b', 20, 'y')");
	fixture_table(f, 1, "p");
	f->tables[0].is_two_way = is_two_way;
	struct capture_handle *h = fixture_capture(f, 1, NULL);
	(void)fixture_poll(f, h, 0);
	return h;
}

static void drop(bool is_two_way, const char *expected)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, is_two_way);

	fixture_exec(&f, "UPDATE p SET note = 'z' WHERE id = 1;"
			 "ALTER TABLE p DROP COLUMN note;"
			 "UPDATE p SET name = 'c' WHERE id = 2;"
			 "INSERT INTO p VALUES (3, 'd', 30);"
			 "DELETE FROM p WHERE id = 1");
	assert_poll_fails(&f, h, ERR_SCHEMA, "note");
	connector_sqlite.capture.close(h);

	/* The other side has dropped it, too. */
	fixture_def(&f.tables[0])->fields[3]->is_retired = true;
	f.tables[0].side->columns[3] = (char[]){""};
	h = fixture_capture(&f, 2, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0), expected);
	fixture_end(&f, h);
}

static void test_drop_waits_and_goes_on(void **state)
{
	drop(false, "[put 1 (1, \"a\", 10, NULL) put 1 (2, \"c\", 20, NULL) "
		    "put 1 (3, \"d\", 30, NULL) delete 1 {1}]");
	drop(true, "[put 1 (1, \"a\", 10, NULL) was "
		   "put 1 (2, \"c\", 20, NULL) was 1:\"b\" "
		   "put 1 (3, \"d\", 30, NULL) delete 1 {1}]");
}

/* The index goes in the same breath, before our triggers can follow. */
static void test_drop_of_a_unique_column(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, true);
	struct err e = {0};

	fixture_exec(&f, "CREATE UNIQUE INDEX u ON p(name)");
	assert_int_equal(fixture_poll_code(&f, h, &e), 0);
	fixture_exec(&f, "DROP INDEX u; ALTER TABLE p DROP COLUMN name;"
			 "INSERT OR REPLACE INTO p VALUES (3, 20, 'z')");
	connector_sqlite.capture.close(h);
	fixture_def(&f.tables[0])->fields[1]->is_retired = true;
	f.tables[0].side->columns[1] = (char[]){""};
	h = fixture_capture(&f, 2, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "[delete 1 {2} put 1 (3, NULL, 20, \"z\")]");
	fixture_end(&f, h);
}

/* Records from before our triggers know the name have what stands there now. */
static void test_drop_not_but_rename(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, true);
	char renamed[] = "remark";
	struct err e = {0};

	fixture_exec(&f, "ALTER TABLE p RENAME COLUMN note TO remark;"
			 "UPDATE p SET remark = 'z' WHERE id = 1;"
			 "INSERT INTO p VALUES (3, 'c', 30, 'w')");
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_SCHEMA);
	connector_sqlite.capture.close(h);
	fixture_side(&f.tables[0])->columns[3] = renamed;
	h = fixture_capture(&f, 2, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "[put 1 (1, \"a\", 10, \"z\") was 3:\"x\" "
			    "put 1 (3, \"c\", 30, \"w\")]");
	fixture_end(&f, h);
}

/* -- dropped and made again ------------------------------------------------ */
static const char again[] = "BEGIN; ALTER TABLE p DROP COLUMN name;"
			    "ALTER TABLE p ADD COLUMN name TEXT; COMMIT";

static void assert_heals(struct fixture *f, struct capture_handle *h)
{
	struct err e = {0};
	bool is_rewound = true;

	assert_int_equal(fixture_start(f, h, &e), ERR_GAP);
	assert_string_equal(heal_leave(f, h, &is_rewound), "1");
	assert_false(is_rewound);
	(void)fixture_poll(f, h, 0);
	assert_int_equal(heal_ask(h, 1, 2, false), 0);
	assert_string_equal(fixture_poll(f, h, 0), "+read 1 (2, NULL)+");
	/* Once is enough. */
	connector_sqlite.capture.close(h);
	connector_sqlite.capture.close(fixture_capture(f, 9, &f->position));
}

static void test_drop_and_again_heals(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);

	fixture_exec(&f, again);
	fixture_exec(&f, "UPDATE p SET name = 'new' WHERE id = 1");
	assert_poll_fails(&f, h, ERR_GAP, "\"p\"");
	connector_sqlite.capture.close(h);
	h = fixture_capture_open(&f, 2);
	assert_heals(&f, h);
	fixture_close(&f);
}

static void test_drop_and_again_while_nobody_looks(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);

	connector_sqlite.capture.close(h);
	fixture_exec(&f, again);
	/* Who sees it first may be killed before it says so. */
	connector_sqlite.capture.close(fixture_capture_open(&f, 2));
	h = fixture_capture_open(&f, 3);
	assert_heals(&f, h);
	fixture_close(&f);
}

/* A row that has its value still shows that the column is the old one. */
static void test_drop_of_others_is_no_gap(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, false);
	struct err e = {0};

	fixture_exec(&f, "CREATE TABLE a(x); CREATE TABLE b(x); DROP TABLE a;"
			 "UPDATE p SET note = 'new' WHERE id = 1");
	assert_int_equal(fixture_poll_code(&f, h, &e), 0);
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_drop_waits_and_goes_on),
		cmocka_unit_test(test_drop_of_a_unique_column),
		cmocka_unit_test(test_drop_not_but_rename),
		cmocka_unit_test(test_drop_and_again_heals),
		cmocka_unit_test(test_drop_and_again_while_nobody_looks),
		cmocka_unit_test(test_drop_of_others_is_no_gap),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
