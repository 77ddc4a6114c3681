/* A file that became an older one, or another: how that is noticed, and what
 * heals. */
#include "sqlite_heal.h"

#include <stdio.h>
#include <unistd.h>

#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/sqlite/db.h"

/* All of a file into another one, which others may have open. */
static void copy(sqlite3 *from, sqlite3 *to)
{
	sqlite3_backup *b = sqlite3_backup_init(to, "main", from, "main");

	assert_non_null(b);
	assert_int_equal(sqlite3_backup_step(b, -1), SQLITE_DONE);
	assert_int_equal(sqlite3_backup_finish(b), SQLITE_OK);
}

static void copy_path(const struct fixture *f, char path[128])
{
	(void)snprintf(path, 128, "%s/copy", f->dir);
}

static void back_up(const struct fixture *f)
{
	char path[128];
	sqlite3 *to = NULL;

	copy_path(f, path);
	assert_int_equal(sqlite3_open(path, &to), SQLITE_OK);
	copy(f->db, to);
	assert_int_equal(sqlite3_close(to), SQLITE_OK);
}

/* Records tell their time in milliseconds, and no restore is faster. */
static void put_back(const struct fixture *f)
{
	const int64_t until_us = connector_wall_us() + 2000;
	char path[128];
	sqlite3 *from = NULL;

	while (connector_wall_us() < until_us)
		(void)sqlite3_sleep(1);
	copy_path(f, path);
	assert_int_equal(sqlite3_open(path, &from), SQLITE_OK);
	copy(from, f->db);
	assert_int_equal(sqlite3_close(from), SQLITE_OK);
	(void)unlink(path);
}

static void test_heal_older_copy_over_the_open_file(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct err e = {0};
	bool is_rewound = false;

	back_up(&f);
	fixture_exec(&f, "INSERT INTO p VALUES (3, 'c')");
	(void)fixture_poll(&f, h, 1000);
	put_back(&f);
	/* Its writes get the numbers of those that are lost, and more. */
	fixture_exec(&f, "INSERT INTO p VALUES (5, 'e')");
	fixture_exec(&f, "INSERT INTO p VALUES (6, 'f')");
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_GAP);
	connector_sqlite.capture.close(h);
	h = fixture_capture_open(&f, 2);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1r 2r");
	assert_true(is_rewound);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "[put 1 (5, \"e\") put 1 (6, \"f\")]");
	assert_int_equal(heal_ask(h, 1, 3, false), 0);
	assert_int_equal(heal_ask(h, 1, 5, true), 0);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "~absent 1 {3} read 1 (5, \"e\")~");
	fixture_end(&f, h);
}

/* The log confirms what it has of the lost history only behind the restore. */
static void test_heal_writes_behind_a_restore_are_not_purged(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct err e = {0};
	bool is_rewound = false;

	fixture_exec(&f, "UPDATE p SET name = 'in the copy' WHERE id = 1");
	back_up(&f);
	for (int i = 0; i < 3; i++)
		fixture_exec(&f, "INSERT INTO p(name) VALUES ('lost')");
	(void)fixture_poll(&f, h, 1000);
	put_back(&f);
	fixture_exec(&f, "DELETE FROM p WHERE id = 2");

	assert_int_equal(fixture_confirm(&f, h, &e), 0);
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_GAP);
	connector_sqlite.capture.close(h);
	h = fixture_capture_open(&f, 2);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1r 2r");

	assert_string_equal(fixture_poll(&f, h, 0), "[delete 1 {2}]");
	fixture_end(&f, h);
}

/* The file that has the name now was never seen by us. */
static void test_heal_another_file_takes_the_name(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct err e = {0};
	char path[128], end_path[128];
	sqlite3 *new = NULL;
	bool is_rewound = false;

	copy_path(&f, path);
	assert_int_equal(sqlite3_open(path, &new), SQLITE_OK);
	assert_int_equal(sqlite3_exec(new, heal_schema, NULL, NULL, NULL), 0);
	assert_int_equal(sqlite3_close(new), SQLITE_OK);
	assert_int_equal(sqlite3_close(f.db), SQLITE_OK);
	/* As it has to be done: SQLite would read the -wal of the old file into
	 * the new one. */
	(void)snprintf(end_path, sizeof(end_path), "%s-wal", f.path);
	assert_int_equal(unlink(end_path), 0);
	(void)snprintf(end_path, sizeof(end_path), "%s-shm", f.path);
	assert_int_equal(unlink(end_path), 0);
	assert_int_equal(rename(path, f.path), 0);
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_NETWORK);
	connector_sqlite.capture.close(h);
	assert_int_equal(sqlite3_open(f.path, &f.db), SQLITE_OK);
	h = fixture_capture_open(&f, 2);
	assert_int_equal(fixture_start(&f, h, &e), ERR_GAP);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1r 2r");
	assert_true(is_rewound);
	fixture_end(&f, h);
}

static void test_heal_set_up_that_was_removed(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct err e = {0};
	bool is_rewound = false;

	assert_int_equal(connector_sqlite.forget(&f.target, FIXTURE_TASK, &e),
			 0);
	assert_int_equal(fixture_poll_code(&f, h, &e), ERR_GAP);
	connector_sqlite.capture.close(h);
	h = fixture_capture_open(&f, 2);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1r 2r");
	assert_true(is_rewound);
	fixture_end(&f, h);
}

/* The position is an old one, the file is not. */
static void test_heal_purged_records_do_not_make_the_file_old(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct value_buf old = {0};
	struct err e = {0};
	bool is_rewound = true;

	value_buf_put(&old, f.position.data, f.position.len);
	for (int i = 0; i < 3; i++)
		fixture_exec(&f, "INSERT INTO p(name) VALUES ('a')");
	(void)fixture_poll(&f, h, 1000);
	assert_int_equal(fixture_confirm(&f, h, &e), 0);
	value_buf_free(&f.position);
	f.position = old;
	assert_int_equal(fixture_start(&f, h, &e), ERR_GAP);
	assert_string_equal(heal_leave(&f, h, &is_rewound), "1 2");
	assert_false(is_rewound);
	fixture_end(&f, h);
}

/* Checkpoints that moved in the gap: their echoes were passed over. */
static void test_heal_tells_how_far_the_checkpoints_are(void **state)
{
	struct fixture f;
	struct capture_handle *h = heal_begin(&f);
	struct apply_handle *a = fixture_apply(&f, 1, NULL);
	struct apply_rejects rejects = {0};
	struct apply_group g = {.from_index = 0, .to_index = 7};
	struct err e = {0};
	bool is_rewound = false;

	back_up(&f);
	fixture_exec(&f, "INSERT INTO p VALUES (3, 'c')");
	(void)fixture_poll(&f, h, 1000);
	connector_sqlite.capture.close(h);
	connector_sqlite.apply.close(a);
	put_back(&f);
	a = fixture_apply(&f, 2, NULL);
	assert_int_equal(connector_sqlite.apply.submit(a, &g, &rejects, &e), 0);
	connector_sqlite.apply.close(a);
	h = fixture_capture_open(&f, 2);
	(void)heal_leave(&f, h, &is_rewound);
	/* Its record is behind the restore, and is read, too. */
	assert_string_equal(fixture_poll(&f, h, 0), "@69:7 @69:7");
	/* No more. */
	assert_string_equal(fixture_poll(&f, h, 0), "");
	connector_sqlite.capture.close(h);
	h = fixture_capture(&f, 3, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0), "");
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_heal_older_copy_over_the_open_file),
		cmocka_unit_test(
			test_heal_writes_behind_a_restore_are_not_purged),
		cmocka_unit_test(test_heal_another_file_takes_the_name),
		cmocka_unit_test(test_heal_set_up_that_was_removed),
		cmocka_unit_test(
			test_heal_purged_records_do_not_make_the_file_old),
		cmocka_unit_test(test_heal_tells_how_far_the_checkpoints_are),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
