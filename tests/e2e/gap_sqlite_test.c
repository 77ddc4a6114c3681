/* Gaps of SQLite: triggers that are dropped, a file that becomes an older one.
 */
#include <stdio.h>
#include <stdlib.h>

#include <sqlite3.h>

#include "tests/e2e/gap.h"

/* Our triggers go, and rows with them, in one transaction. */
static void sqlite_drops_triggers(struct gap_round *r)
{
	struct side_rows rows;
	struct err e = {0};
	char sql[16384];
	size_t n = 0;

	link_must(r->at_a, "BEGIN IMMEDIATE");
	if (side_query(r->at_a,
		       "SELECT name FROM sqlite_schema WHERE type = 'trigger'"
		       " AND tbl_name = 'item'",
		       &rows, &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	assert_true(rows.n >= 3);
	for (size_t i = 0; i < rows.n; i++)
		n += (size_t)snprintf(sql + n, sizeof(sql) - n,
				      "DROP TRIGGER \"%s\";", rows.rows[i]);
	side_rows_free(&rows);
	(void)snprintf(sql + n, sizeof(sql) - n, "%sCOMMIT",
		       gap_changes("gap"));
	link_must(r->at_a, sql);
}

static void copy_file(struct gap_round *r, const char *from, const char *to)
{
	sqlite3 *a = NULL, *b = NULL;
	int rc = SQLITE_BUSY;

	assert_int_equal(sqlite3_open(from, &a), SQLITE_OK);
	assert_int_equal(sqlite3_open(to, &b), SQLITE_OK);
	(void)sqlite3_busy_timeout(a, STAGE_WAIT_MS);
	(void)sqlite3_busy_timeout(b, STAGE_WAIT_MS);
	sqlite3_backup *copy = sqlite3_backup_init(b, "main", a, "main");
	assert_non_null(copy);
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	while ((rc = sqlite3_backup_step(copy, -1)) == SQLITE_BUSY ||
	       rc == SQLITE_LOCKED)
		stage_nap_until(&r->rig.stage, until, "%s stays locked", to);
	assert_int_equal(rc, SQLITE_DONE);
	assert_int_equal(sqlite3_backup_finish(copy), SQLITE_OK);
	assert_int_equal(sqlite3_close(a), SQLITE_OK);
	assert_int_equal(sqlite3_close(b), SQLITE_OK);
}

static const char *copy_path(const struct gap_round *r)
{
	static char path[FLEET_PATH_MAX + 16];

	(void)snprintf(path, sizeof(path), "%s/backup", r->rig.dir);
	return path;
}

static void sqlite_backs_up(struct gap_round *r)
{
	copy_file(r, r->rig.a.where, copy_path(r));
}

/* As .restore does, while we have the file open. */
static void sqlite_restores(struct gap_round *r)
{
	copy_file(r, copy_path(r), r->rig.a.where);
}

/* -- which ----------------------------------------------------------------- */
static const struct gap triggers_dropped = {
	.name = "SQLite, triggers dropped",
	.a = SIDE_SQLITE,
	.b = SIDE_SQLITE,
	.happen = sqlite_drops_triggers,
};

static const struct gap older_copy = {
	.name = "SQLite, an older copy put back",
	.a = SIDE_SQLITE,
	.b = SIDE_SQLITE,
	.is_restore = true,
	.before = sqlite_backs_up,
	.happen = sqlite_restores,
};

static void test_sqlite_heals_behind_lost_triggers(void **state)
{
	gap_heals(&triggers_dropped);
}

static void test_sqlite_heals_behind_an_older_copy(void **state)
{
	gap_heals(&older_copy);
}

static void test_sqlite_heals_when_its_owner_dies(void **state)
{
	gap_heals_without_its_owner(&triggers_dropped);
}

static void test_sqlite_restores_when_its_owner_dies(void **state)
{
	gap_heals_without_its_owner(&older_copy);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sqlite_heals_behind_lost_triggers),
		cmocka_unit_test(test_sqlite_heals_behind_an_older_copy),
		cmocka_unit_test(test_sqlite_heals_when_its_owner_dies),
		cmocka_unit_test(test_sqlite_restores_when_its_owner_dies),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.gap_sqlite", tests, NULL, NULL);
}
