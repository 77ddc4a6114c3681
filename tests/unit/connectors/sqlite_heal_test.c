/* Triggers that were lost: how that is noticed, where the capture goes on, and
 * which tables heal. */
#include "connectors/interface/connector.h"
#include "sqlite_heal.h"

static void test_heal_lost_triggers_are_a_gap_of_their_table(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct err e = {0};
	bool is_rewound = true;

	fixture_exec(&f, "INSERT INTO q VALUES (2, 'recorded')");
	heal_drop_triggers(&f);
	fixture_exec(&f, "INSERT INTO p VALUES (3, 'c');"
			 "UPDATE p SET name = 'x' WHERE id = 1;"
			 "DELETE FROM p WHERE id = 2");
	assert_poll_fails(&f, h, ERR_GAP, "\"p\"");
	connector_sqlite.capture.close(h);
	/* It is not forgotten by whoever comes next. */
	h = fixture_capture_open(&f, 2);
	assert_int_equal(fixture_start(&f, h, &e), ERR_GAP);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1");
	assert_false(is_rewound);
	/* The stream goes on where it was; p is captured again. */
	fixture_exec(&f, "INSERT INTO p VALUES (4, 'd')");
	assert_string_equal(fixture_poll(&f, h, 0),
			    "[put 2 (2, \"recorded\") put 1 (4, \"d\")]");
	for (int64_t key = 1; key <= 3; key++)
		assert_int_equal(heal_ask(h, 1, key, false), 0);
	assert_string_equal(
		fixture_poll(&f, h, 0),
		"+read 1 (1, \"x\") absent 1 {2} read 1 (3, \"c\")+");
	fixture_end(&f, h);
}

static void heal_bidirectional(const char *sql, const char *expected)
{
	struct fixture f;
	struct err e = {0};
	bool is_rewound = true;

	fixture_open(&f, heal_schema);
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a'), (2, 'b')");
	struct connector_table *t = fixture_table(&f, 1, "p");

	t->wants_load = t->is_two_way = true;
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	for (int i = 0; i < 3; i++)
		(void)fixture_poll(&f, h, 0);
	heal_drop_triggers(&f);
	fixture_exec(&f, sql);
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_GAP);
	assert_string_equal(heal_leave(&f, h, &is_rewound), expected);
	assert_false(is_rewound);
	fixture_end(&f, h);
}

/* It may have been re-created, and must not empty the other sides. */
static void test_heal_only_an_empty_table_counts_as_restored(void **state)
{
	heal_bidirectional("DELETE FROM p WHERE id = 1", "1");
	heal_bidirectional("DELETE FROM p", "1r");
}

/* SQLite renames them in our triggers, too, and these would record the one for
 * the other. */
static void test_heal_columns_that_changed_names(void **state)
{
	struct fixture f;
	struct err e = {0};
	bool is_rewound = true;

	fixture_open(&f, "CREATE TABLE p(id INTEGER PRIMARY KEY, a TEXT, "
			 "b TEXT, c TEXT); INSERT INTO p VALUES (1, 'a', 'b', "
			 "'c')");
	fixture_table(&f, 1, "p")->wants_load = true;
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	for (int i = 0; i < 3; i++)
		(void)fixture_poll(&f, h, 0);
	fixture_exec(&f, "CREATE TABLE other(x TEXT); ALTER TABLE other RENAME "
			 "COLUMN x TO y; ALTER TABLE other RENAME TO another");
	assert_int_equal(fixture_poll_code(&f, h, &e), 0);
	fixture_exec(&f, "BEGIN; ALTER TABLE p RENAME COLUMN a TO x;"
			 "ALTER TABLE p RENAME COLUMN b TO a;"
			 "ALTER TABLE p RENAME COLUMN x TO b; COMMIT");
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_GAP);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1");
	assert_false(is_rewound);
	fixture_exec(&f, "INSERT INTO p(id, a, b) VALUES (2, 'a', 'b')");
	assert_string_equal(fixture_poll(&f, h, 0),
			    "[put 1 (2, \"a\", \"b\", NULL)]");
	assert_int_equal(heal_ask(h, 1, 1, false), 0);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "+read 1 (1, \"b\", \"a\", \"c\")+");
	fixture_end(&f, h);
}

/* What it missed meanwhile is looked for when it is among the tables again. */
static void test_heal_a_paused_table_heals_when_it_comes_back(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f), *again = NULL;
	struct capture_healing list[FIXTURE_TABLES];
	const uint32_t paused[] = {2};
	struct err e = {0};

	connector_sqlite.capture.close(h);
	f.n_tables = 1;
	struct capture_setup setup = fixture_capture_setup(&f, 2);
	setup.paused = paused;
	setup.n_paused = 1;
	assert_int_equal(connector_sqlite.capture.open(&setup, &again, &e), 0);
	assert_int_equal(fixture_start(&f, again, &e), 0);
	assert_int_equal(connector_sqlite.capture.healing(again, list, 2), 0);
	fixture_exec(&f, "DELETE FROM q; INSERT INTO p VALUES (3, 'c')");
	assert_string_equal(fixture_poll(&f, again, 0), "[put 1 (3, \"c\")]");
	assert_false(connector_sqlite.capture.has_loaded(
		value_buf_view(&f.position), 3));
	connector_sqlite.capture.close(again);
	f.n_tables = 2;
	h = fixture_capture(&f, 3, &f.position);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 2), 1);
	assert_int_equal(list[0].table_id, 2);
	assert_false(list[0].is_rewound);
	assert_true(connector_sqlite.capture.has_loaded(
		value_buf_view(&f.position), 2));
	assert_int_equal(heal_ask(h, 2, 1, true), 0);
	assert_string_equal(fixture_poll(&f, h, 0), "+absent 2 {1}+");
	assert_int_equal(connector_sqlite.capture.healing(h, list, 2), 0);
	fixture_end(&f, h);
}

/* The others may have rows of it that were told before the load, or that are
 * theirs. */
static void test_heal_a_table_paused_before_its_load(void **state)
{
	struct fixture f;
	struct capture_healing list[FIXTURE_TABLES];
	struct capture_handle *h = NULL;
	const uint32_t paused[] = {2};
	struct err e = {0};

	fixture_open(&f, heal_schema);
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a'), (2, 'b')");
	fixture_table(&f, 1, "p")->wants_load = true;
	fixture_table(&f, 2, "q")->wants_load = true;
	f.tables[0].load_chunk = 1;
	h = fixture_capture(&f, 1, NULL);
	assert_string_equal(fixture_poll(&f, h, 0), "{read 1 (1, \"a\")}");
	connector_sqlite.capture.close(h);
	f.n_tables = 1;
	struct capture_setup setup = fixture_capture_setup(&f, 2);
	setup.paused = paused;
	setup.n_paused = 1;
	assert_int_equal(connector_sqlite.capture.open(&setup, &h, &e), 0);
	assert_int_equal(fixture_start(&f, h, &e), 0);
	(void)fixture_poll(&f, h, 0);
	connector_sqlite.capture.close(h);
	f.n_tables = 2;
	h = fixture_capture(&f, 3, &f.position);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 2), 1);
	assert_int_equal(list[0].table_id, 2);
	fixture_end(&f, h);
}

static void test_heal_dies_between_leaving_and_starting(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct value_buf to = {0};
	struct err e = {0};
	bool is_rewound = false;

	heal_drop_triggers(&f);
	connector_sqlite.capture.close(h);
	h = fixture_capture_open(&f, 2);
	assert_int_equal(
		connector_sqlite.capture.leave_gap(
			h, value_buf_view(&f.position), &to, &is_rewound, &e),
		0);
	connector_sqlite.capture.close(h);
	/* Twice: triggers that are installed and not yet told of, too. */
	for (uint64_t epoch = 3; epoch < 5; epoch++) {
		struct capture_healing list[2];

		h = fixture_capture(&f, epoch, &to);
		assert_int_equal(connector_sqlite.capture.healing(h, list, 2),
				 1);
		assert_int_equal(list[0].table_id, 1);
		assert_false(list[0].is_rewound);
		connector_sqlite.capture.close(h);
	}
	h = fixture_capture(&f, 5, &to);
	value_buf_free(&to);
	fixture_end(&f, h);
}

static void test_heal_table_without_a_load_heals_too(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct value_buf to = {0};
	struct err e = {0};
	bool is_rewound = false;

	heal_drop_triggers(&f);
	connector_sqlite.capture.close(h);
	f.tables[0].wants_load = false;
	h = fixture_capture_open(&f, 2);
	assert_int_equal(
		connector_sqlite.capture.leave_gap(
			h, value_buf_view(&f.position), &to, &is_rewound, &e),
		0);
	assert_true(connector_sqlite.capture.owes(value_buf_view(&to), 1, 0));
	value_buf_free(&to);
	fixture_end(&f, h);
}

/* Rows that went out before the gap may be gone: it heals behind its load. */
static void test_heal_interrupted_load_begins_anew(void **state)
{
	struct fixture f;
	struct err e = {0};
	bool is_rewound = false;

	fixture_open(&f, heal_schema);
	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a'), (2, 'b'), (3, 'c')");
	fixture_table(&f, 1, "p")->wants_load = true;
	f.tables[0].load_chunk = 2;
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "{read 1 (1, \"a\") read 1 (2, \"b\")}");
	heal_drop_triggers(&f);
	fixture_exec(&f, "DELETE FROM p WHERE id = 1");
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_GAP);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1");
	assert_int_equal(heal_ask(h, 1, 1, false), ERR_BUSY);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "{read 1 (2, \"b\") read 1 (3, \"c\")}");
	(void)fixture_poll(&f, h, 0);
	assert_int_equal(heal_ask(h, 1, 1, true), 0);
	assert_string_equal(fixture_poll(&f, h, 0), "+absent 1 {1}+");
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_heal_lost_triggers_are_a_gap_of_their_table),
		cmocka_unit_test(
			test_heal_only_an_empty_table_counts_as_restored),
		cmocka_unit_test(test_heal_columns_that_changed_names),
		cmocka_unit_test(
			test_heal_a_paused_table_heals_when_it_comes_back),
		cmocka_unit_test(test_heal_a_table_paused_before_its_load),
		cmocka_unit_test(test_heal_dies_between_leaving_and_starting),
		cmocka_unit_test(test_heal_table_without_a_load_heals_too),
		cmocka_unit_test(test_heal_interrupted_load_begins_anew),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
