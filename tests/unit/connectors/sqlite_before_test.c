/* What was changed comes out of a SQLite file as well, for two-way tables. */
#include "connectors/interface/connector.h"
#include "sqlite_fixture.h"

static const char people[] =
	"CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT, n INTEGER);"
	"INSERT INTO p VALUES (1, 'a', 1), (2, NULL, 2)";

static struct capture_handle *begin(struct fixture *f, bool is_two_way)
{
	fixture_open(f, people);
	fixture_table(f, 1, "p")->is_two_way = is_two_way;
	struct capture_handle *h = fixture_capture(f, 1, NULL);
	assert_string_equal(fixture_poll(f, h, 0), "");
	return h;
}

/* REPLACE takes the place of a row without a word, so an insert is not told to
 * be one. */
static void test_before_says_nothing_of_an_insert(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, true);

	assert_told(&f, h,
		    "INSERT INTO p VALUES (3, 'c', 3);"
		    "REPLACE INTO p VALUES (1, 'd', 4);"
		    "INSERT INTO p VALUES (3, 'x', 9)"
		    " ON CONFLICT(id) DO UPDATE SET n = 9",
		    "[put 1 (3, \"c\", 3) put 1 (1, \"d\", 4) put 1 (3, \"c\", "
		    "9) was 2:3]");
	fixture_end(&f, h);
}

static void test_before_knows_who_came_into_where(void **state)
{
	const struct value two = int_value(2);
	struct fixture f;

	fixture_open(&f, people);
	struct connector_table *t = fixture_table(&f, 1, "p");
	t->is_two_way = true;
	fixture_where(&f, t, 2, SYNOD__DEFINITION__COMPARISON__OP__GE, &two);
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	(void)fixture_poll(&f, h, 0);
	assert_told(&f, h, "UPDATE p SET n = 3",
		    "[put 1 (1, \"a\", 3) new put 1 (2, NULL, 3) was 2:2]");
	assert_told(&f, h, "UPDATE p SET n = 0 WHERE id = 2", "[delete 1 {2}]");
	fixture_end(&f, h);
}

/* The triggers that made them did not know that `where` would ask for n. */
static void test_before_keeps_records_from_before_where(void **state)
{
	const struct value one = int_value(1);
	struct fixture f;
	struct capture_handle *h = begin(&f, true);

	fixture_exec(&f, "DELETE FROM p WHERE id = 1; UPDATE p SET id = 7");
	connector_sqlite.capture.close(h);

	fixture_where(&f, &f.tables[0], 2,
		      SYNOD__DEFINITION__COMPARISON__OP__GE, &one);
	h = fixture_capture(&f, 2, &f.position);

	assert_string_equal(fixture_poll(&f, h, 1000),
			    "[delete 1 {1} delete 1 {2} moved to 7 "
			    "put 1 (7, NULL, 2) new moved]");
	assert_told(&f, h,
		    "INSERT INTO p VALUES (3, 'c', NULL);"
		    "DELETE FROM p WHERE id = 3; DELETE FROM p",
		    "[delete 1 {7}]");
	fixture_end(&f, h);
}

/* Triggers that do not tell it are in the file, and records of theirs: these
 * come as they are, and the triggers are replaced. */
static void test_before_replaces_older_triggers(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, false);

	fixture_exec(&f, "UPDATE p SET n = 5 WHERE id = 1;"
			 "UPDATE p SET id = 3, n = 6 WHERE id = 2");
	connector_sqlite.capture.close(h);
	f.tables[0].is_two_way = true;
	h = fixture_capture(&f, 2, &f.position);
	assert_told(&f, h, "UPDATE p SET n = 7 WHERE id = 1",
		    "[put 1 (1, \"a\", 5) delete 1 {2} moved to 3 put 1 (3, "
		    "NULL, 6) new moved put 1 (1, \"a\", 7) was 2:5]");
	fixture_end(&f, h);
}

/* What no field could hold was there before, and somebody put it right. */
static void test_before_passes_over_a_value_that_was_none(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, true);

	fixture_exec(&f, "UPDATE p SET n = 'no number' WHERE id = 1;"
			 "DELETE FROM \"_synod_1_change\" WHERE seq = "
			 "(SELECT max(seq) FROM \"_synod_1_change\")");
	assert_told(&f, h, "UPDATE p SET n = 3 WHERE id = 1",
		    "[put 1 (1, \"a\", 3)]");
	fixture_end(&f, h);
}

/* The statement and a trigger on the row each changed a part: both are told,
 * though the newer trigger runs first. */
static void test_before_with_a_trigger_on_the_same_row(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, true);

	fixture_exec(&f, "CREATE TRIGGER stamp AFTER UPDATE OF name ON p BEGIN"
			 " UPDATE p SET n = 99 WHERE id = NEW.id; END");
	(void)fixture_poll(&f, h, 0);
	fixture_exec(&f, "UPDATE p SET name = 'z' WHERE id = 1");
	const char *text = fixture_poll(&f, h, 1000);
	assert_contains(text, "1:\"a\"");
	assert_contains(text, "2:1");
	assert_contains(text, "put 1 (1, \"z\", 99) was");
	fixture_end(&f, h);
}

/* SQLite does not tell transactions apart, so what was written while nobody
 * read is one. Whose write of a row is the later one depends on its own time.
 */
static void test_before_gives_each_change_its_time(void **state)
{
	static const int64_t seconds[] = {1000, 1000, 5000};
	struct fixture f;
	struct change_reader r;
	struct change_txn t;
	struct change c;
	struct capture_handle *h = begin(&f, true);

	assert_told(&f, h,
		    "UPDATE p SET n = 10 WHERE id = 1;"
		    "DELETE FROM p WHERE id = 2;"
		    "UPDATE \"_synod_1_change\" SET at = 1000000"
		    " WHERE op % 8 <> 5;"
		    "INSERT INTO p VALUES (3, 'c', 30);"
		    "UPDATE \"_synod_1_change\" SET at = 5000000"
		    " WHERE at > 5000000 AND op % 8 <> 5",
		    "[put 1 (1, \"a\", 10) was 2:1 delete 1 {2} put 1 (3, "
		    "\"c\", 30)]");
	change_reader_init(&r, value_buf_view(&f.writer.buf));
	assert_int_equal(change_next_txn(&r, &t), 1);
	assert_int_equal(t.stamp_us, 5000 * INT64_C(1000000));
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(change_next(&r, &c), 1);
		assert_int_equal(c.stamp_us, seconds[i] * 1000000);
	}
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_before_keeps_records_from_before_where),
		cmocka_unit_test(test_before_says_nothing_of_an_insert),
		cmocka_unit_test(test_before_knows_who_came_into_where),
		cmocka_unit_test(test_before_replaces_older_triggers),
		cmocka_unit_test(test_before_passes_over_a_value_that_was_none),
		cmocka_unit_test(test_before_with_a_trigger_on_the_same_row),
		cmocka_unit_test(test_before_gives_each_change_its_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
