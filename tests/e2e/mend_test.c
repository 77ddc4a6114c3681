/* A one-way copy holds what its definition says: whatever its owner does to it,
 * and whatever the definition becomes. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

#define COLUMNS "(id INTEGER PRIMARY KEY, n INTEGER, mail VARCHAR(40))"
#define CUST "CREATE TABLE cust" COLUMNS
#define CALM "CREATE TABLE calm(id INTEGER PRIMARY KEY)"
#define ONE_WAY "    from: a\n    to: b\n"
/* With verification, rows that may be manual edits are only reported. */
#define UNVERIFIED "    reconcile: off\n"

static const char PLAIN[] = ONE_WAY "    tables: [cust, calm]\n";
static const char ROWS[] = "SELECT id, n, mail FROM cust ORDER BY id";
static const char LETTERS[] = "synod_dlq_total{sync=\"pair\",side=\"b\"}";
static const char APPLIED[] =
	"synod_apply_events_total{sync=\"pair\",side=\"b\"}";
static const char COUNT[] = "SELECT count(*) FROM cust";

/* Without verification, only the task that wrote a row notices its loss. On a
 * busy machine, uneven round trips would move that task to another node. */
static void pin_apply_task(struct rig *r)
{
	char words[64];

	(void)snprintf(words, sizeof words,
		       "sync move pair/b/apply --to n%u --wait --yes",
		       stage_owner(&r->stage, "pair/b/apply") + 1);
	struct acts_said said = acts_synodctl(&r->stage, SYNODCTL_PATH, words);
	assert_int_equal(said.code, 0);
	free(said.text);
}

/* Rows 1 to 20, n as their id. */
static void begin(struct rig *r, enum side_kind a, enum side_kind b,
		  const char *lines)
{
	rig_open(r, a, b);
	rig_run_both(r, CUST ";" CALM);
	struct side_link *l = link_dial(&r->a);
	for (int i = 1; i <= 20; i++)
		link_mustf(l, "INSERT INTO cust VALUES (%d, %d, 'a@b')", i, i);
	side_hang_up(l);
	rig_sync(r, lines);
	pin_apply_task(r);
	acts_wait_number(&r->stage, &r->b, COUNT, 20);
}

/* -- what its owner does --------------------------------------------------- */
/* It is emptied, and a new row hides that; then an older table takes its place
 * while nothing is written. */
static void lose_rows(enum side_kind a, enum side_kind b)
{
	struct rig r;

	begin(&r, a, b, PLAIN);

	link_once(&r.b, "DELETE FROM cust");
	link_once(&r.a, "INSERT INTO cust VALUES (21, 21, 'new')");
	rig_wait_equal(&r, ROWS);
	acts_wait_event(&r.stage, "copy_lost");
	acts_wait_event(&r.stage, "copy_mended");
	assert_int_equal(stage_gap_rows(&r.stage, "a"), 20);

	link_once(&r.b, b == SIDE_POSTGRES ? "CREATE TABLE public.older" COLUMNS
					   : "CREATE TABLE older" COLUMNS);
	link_once(&r.b, "INSERT INTO older SELECT * FROM cust;"
			"UPDATE older SET n = 0 WHERE id = 7;"
			"UPDATE older SET id = 0 - 5 WHERE id = 8;"
			"DROP TABLE cust; ALTER TABLE older RENAME TO cust");
	rig_wait_equal(&r, ROWS);
	assert_int_equal(stage_gap_rows(&r.stage, "a"), 23);
	rig_finish(&r);
}

static void test_lost_rows_of_postgres_come_back(void **state)
{
	lose_rows(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_lost_rows_of_mariadb_come_back(void **state)
{
	lose_rows(SIDE_SQLITE, SIDE_MARIADB);
}

static void test_lost_rows_of_sqlite_come_back(void **state)
{
	lose_rows(SIDE_SQLITE, SIDE_SQLITE);
}

/* Behind it the copy's task has looked at all tables: "bell" is the last, and
 * the first round may have begun earlier. */
static void wait_looked(struct rig *r)
{
	static const char count[] = "SELECT count(*) FROM bell";

	for (int round = 0; round < 2; round++) {
		link_once(&r->b, "DELETE FROM bell");
		acts_wait_number(&r->stage, &r->b, count, 1);
	}
}

/* "cust" gets the rows of an older dump, under the same first and last key.
 * "calm" loses one in the middle, and its owner's row stays. */
static void restore_table(enum side_kind copy, const char *emptying)
{
	static const char calm[] = "SELECT sum(id) FROM calm";
	struct rig r;

	rig_open(&r, SIDE_SQLITE, copy);
	rig_run_both(&r, CUST ";" CALM
			      "; CREATE TABLE bell(id INTEGER PRIMARY KEY)");
	link_once(&r.a, "INSERT INTO cust (id) VALUES (1), (2), (3), (4), (9);"
			"INSERT INTO calm VALUES (1), (2), (3), (4), (5), (6);"
			"INSERT INTO bell VALUES (1)");
	link_once(&r.b, "INSERT INTO calm VALUES (100)");
	rig_sync(&r, ONE_WAY UNVERIFIED "    tables: [cust, calm, bell]\n");
	pin_apply_task(&r);
	acts_wait_number(&r.stage, &r.b, calm, 121);
	link_once(&r.a, "UPDATE cust SET n = 1 WHERE id = 2;"
			"UPDATE cust SET id = 5 WHERE id = 3");
	rig_wait_equal(&r, ROWS);
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM bell", 1);
	wait_looked(&r);

	link_oncef(
		&r.b,
		"BEGIN; %s cust; INSERT INTO cust (id) VALUES (1), (2), (3), "
		"(4), (9); DELETE FROM calm WHERE id = 4; COMMIT",
		emptying);

	rig_wait_equal(&r, ROWS);
	acts_wait_number(&r.stage, &r.b, calm, 121);
	rig_finish(&r);
}

static void test_older_rows_of_postgres_are_noticed(void **state)
{
	restore_table(SIDE_POSTGRES, "DELETE FROM");
}

static void test_older_rows_behind_a_truncate_are_noticed(void **state)
{
	restore_table(SIDE_POSTGRES, "TRUNCATE");
}

static void test_older_rows_of_mariadb_are_noticed(void **state)
{
	restore_table(SIDE_MARIADB, "DELETE FROM");
}

static void test_older_rows_of_sqlite_are_noticed(void **state)
{
	restore_table(SIDE_SQLITE, "DELETE FROM");
}

static void test_own_rows_outlive_a_vacuum(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	rig_run_both(&r, CUST ";" CALM);
	link_once(&r.a, "INSERT INTO cust (id) VALUES (5)");
	link_once(&r.b, "INSERT INTO cust (id) VALUES (1), (9)");
	rig_define(&r, PLAIN);
	acts_wait_number(&r.stage, &r.b, COUNT, 3);

	/* It is VACUUM FULL within a transaction: no look comes between. */
	link_once(&r.b, "BEGIN; DELETE FROM cust WHERE id = 5;"
			"CLUSTER cust USING cust_pkey; COMMIT");

	acts_wait_event(&r.stage, "copy_mended");
	acts_wait_number(&r.stage, &r.b, COUNT, 3);
	rig_finish(&r);
}

static void remove_file(const struct side *s)
{
	static const char *const ends[] = {"", "-wal", "-shm"};
	char path[sizeof s->where + 8];

	for (size_t i = 0; i < 3; i++) {
		snprintf(path, sizeof path, "%s%s", s->where, ends[i]);
		unlink(path);
	}
}

static void test_anew_file_is_filled_while_nothing_is_written(void **state)
{
	struct rig r;

	begin(&r, SIDE_SQLITE, SIDE_SQLITE, PLAIN);
	/* The rows are visible before the file is synced. If it is removed
	 * until then, the write fails and is repeated: nothing was lost. */
	acts_wait_metric_from(&r.stage, APPLIED, 20);

	remove_file(&r.b);
	link_once(&r.b, CUST ";" CALM);

	rig_wait_equal(&r, ROWS);
	acts_wait_event(&r.stage, "copy_lost");
	link_once(&r.a, "DELETE FROM cust WHERE id = 3");
	rig_wait_equal(&r, ROWS);
	rig_finish(&r);
}

static void test_anew_table_is_noticed_by_the_next_owner(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, CUST "; CREATE TABLE bell(id INTEGER PRIMARY KEY)");
	link_once(&r.a, "INSERT INTO cust (id) VALUES (1), (2), (3);"
			"INSERT INTO bell VALUES (1)");
	rig_define(&r, ONE_WAY "    tables: [cust, bell]\n");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM bell", 1);
	/* The next owner knows only what this one has put into the log. */
	wait_looked(&r);
	stage_kill_all(&r.stage);

	link_once(&r.b, "DROP TABLE cust;" CUST);
	link_once(&r.a, "INSERT INTO cust VALUES (21, 21, 'new')");
	stage_start_all(&r.stage);

	rig_wait_equal(&r, ROWS);
	rig_finish(&r);
}

/* The table that refers is declared first. No row has to wait as a letter. */
static void test_related_rows_come_and_go_in_their_order(void **state)
{
	static const char all[] = "SELECT 1, id FROM bill UNION ALL SELECT 2, "
				  "id FROM line ORDER BY 1, 2";
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE bill(id INTEGER PRIMARY KEY);"
			 "CREATE TABLE line(id INTEGER PRIMARY KEY, bill "
			 "INTEGER REFERENCES bill(id));"
			 "CREATE TABLE bell(id INTEGER PRIMARY KEY)");
	rig_sync(&r, ONE_WAY UNVERIFIED "    tables: [line, bill, bell]\n");
	pin_apply_task(&r);
	link_once(&r.a, "INSERT INTO bill VALUES (1);"
			"INSERT INTO line VALUES (1, 1);"
			"INSERT INTO bell VALUES (1)");
	rig_wait_equal(&r, all);
	/* A loss between the looks at the two would be found in two rounds. */
	wait_looked(&r);

	link_once(&r.b, "BEGIN IMMEDIATE; DELETE FROM line; DELETE FROM bill;"
			"INSERT INTO bill VALUES (2);"
			"INSERT INTO line VALUES (2, 2); COMMIT");

	rig_wait_equal(&r, all);
	assert_int_equal(acts_metric(&r.stage, LETTERS), 0);
	rig_finish(&r);
}

/* -- what the definition becomes ------------------------------------------- */
static void define_cust(struct rig *r, const char *settings)
{
	char lines[512];

	snprintf(lines, sizeof lines,
		 ONE_WAY "    tables: [calm, { table: cust, %s }]\n", settings);
	rig_define(r, lines);
}

static void test_filter_moves_only_the_rows_that_it_concerns(void **state)
{
	struct rig r;

	begin(&r, SIDE_POSTGRES, SIDE_SQLITE, PLAIN);
	link_once(&r.a, "ALTER TABLE cust REPLICA IDENTITY FULL");

	define_cust(&r, "where: { a: n > 5 }");
	acts_wait_number(&r.stage, &r.b, "SELECT min(id) FROM cust", 6);
	define_cust(&r, "where: { a: n > 3 and n < 20 }");

	acts_wait_number(&r.stage, &r.b, "SELECT sum(id) FROM cust", 184);
	assert_int_equal(stage_gap_rows(&r.stage, "a"), 5 + 2 + 1);
	rig_finish(&r);
}

static void define_both(struct rig *r, const char *settings)
{
	char lines[512];

	snprintf(lines, sizeof lines,
		 "    between: [a, b]\n    conflicts: { default: queue }\n"
		 "    tables: [{ table: cust, %s }]\n",
		 settings);
	rig_define(r, lines);
}

static void begin_both(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	rig_run_both(r, CUST);
	link_want_whole_rows(&r->a, "cust");
	link_once(&r->a, "INSERT INTO cust (id, n) VALUES (1, 1), (2, 2), (4, "
			 "4), (8, 8), (16, 16)");
}

/* Each side lets more rows go, and others no more. 32 and 64 are b's own. */
static void test_where_of_two_ways_writes_what_is_missing(void **state)
{
	static const char sum[] = "SELECT sum(id) FROM cust";
	struct rig r;

	begin_both(&r, SIDE_POSTGRES, SIDE_MARIADB);
	link_once(&r.b, "INSERT INTO cust (id, n) VALUES (32, 0), (64, 50)");
	define_both(&r, "where: { a: n > 3, b: n < 50 }");
	acts_wait_number(&r.stage, &r.a, sum, 31 + 32);
	acts_wait_number(&r.stage, &r.b, sum, 28 + 96);
	stage_wait_running(&r.stage);

	define_both(&r, "where: { a: n > 1 and n < 16, b: n > 0 }");

	acts_wait_number(&r.stage, &r.a, sum, 31 + 96);
	acts_wait_number(&r.stage, &r.b, sum, 30 + 96);
	assert_int_equal(stage_gap_rows(&r.stage, "a"), 1);
	assert_int_equal(stage_gap_rows(&r.stage, "b"), 1);
	rig_finish(&r);
}

static void keep_conflict(const char *settings)
{
	struct rig r;

	begin_both(&r, SIDE_SQLITE, SIDE_SQLITE);
	define_both(&r, "fields: [id, n, mail]");
	rig_wait_equal(&r, ROWS);
	stage_wait_running(&r.stage);
	rig_write_apart(&r, "UPDATE cust SET n = 30 WHERE id = 2",
			"UPDATE cust SET n = 40 WHERE id = 2");
	answer_free(acts_wait_conflicts(&r.stage, 1));

	define_both(&r, settings);
	link_once(&r.b, "DELETE FROM cust WHERE id = 1");

	acts_resolve_only(&r.stage, "b");
	acts_wait_number(&r.stage, &r.a, "SELECT sum(n) FROM cust", 28 + 40);
	acts_wait_number(&r.stage, &r.b, "SELECT sum(n) FROM cust", 28 + 40);
	rig_finish(&r);
}

static void test_conflict_outlives_another_where_and_fewer_fields(void **state)
{
	keep_conflict("where: { b: n > 0 }");
	keep_conflict("fields: [id, n]");
}

static void define_related(struct rig *r, const char *way, const char *holds)
{
	char lines[512];

	snprintf(lines, sizeof lines,
		 "%s    tables:\n"
		 "      - { table: bill, holds: { b: %s } }\n"
		 "      - { table: line, holds: { b: %s } }\n",
		 way, holds, holds);
	rig_define(r, lines);
}

/* Rows of one shop go, those of another come; none has to wait as a letter. */
static void hold_others(const char *way)
{
	static const char sum[] = "SELECT (SELECT sum(id) FROM bill) + "
				  "(SELECT sum(id) FROM line)";
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r,
		     "CREATE TABLE bill(id INTEGER PRIMARY KEY, shop INTEGER);"
		     "CREATE TABLE line(id INTEGER PRIMARY KEY, shop INTEGER, "
		     "bill INTEGER REFERENCES bill(id))");
	link_once(&r.a, "INSERT INTO bill VALUES (1, 1), (2, 2), (4, 3);"
			"INSERT INTO line VALUES (10, 1, 1), (20, 2, 2), "
			"(40, 3, 4)");
	define_related(&r, way, "shop < 3");
	acts_wait_number(&r.stage, &r.b, sum, 33);
	stage_wait_running(&r.stage);
	const int64_t n_letters = acts_metric(&r.stage, LETTERS);

	define_related(&r, way, "shop > 1");

	acts_wait_number(&r.stage, &r.b, sum, 66);
	acts_wait_number(&r.stage, &r.a, sum, 77);
	assert_int_equal(acts_metric(&r.stage, LETTERS), n_letters);
	rig_close(&r);
}

static void test_holds_of_a_copy_lets_children_go_first(void **state)
{
	hold_others(ONE_WAY);
}

static void test_holds_of_two_ways_lets_children_go_first(void **state)
{
	hold_others("    between: [a, b]\n");
}

static void test_column_that_is_taken_out_leaves_the_copy(void **state)
{
	struct rig r;

	begin(&r, SIDE_SQLITE, SIDE_SQLITE, PLAIN);

	define_cust(&r,
		    "fields: [id, { column: n, to_b: v * 2, from_b: v // 2 }]");

	acts_wait_number(&r.stage, &r.b, "SELECT count(mail) FROM cust", 0);
	acts_wait_number(&r.stage, &r.b, "SELECT sum(n) FROM cust", 420);
	rig_finish(&r);
}

static void test_deletes_stay_as_long_as_they_are_kept(void **state)
{
	struct rig r;

	begin(&r, SIDE_POSTGRES, SIDE_SQLITE,
	      ONE_WAY UNVERIFIED
	      "    deletes: keep\n    tables: [cust, calm]\n");

	link_once(&r.a, "DELETE FROM cust WHERE id = 1;"
			"UPDATE cust SET id = 102 WHERE id = 2");
	link_once(&r.a, "TRUNCATE cust;"
			"INSERT INTO cust VALUES (200, 0, NULL)");
	acts_wait_number(&r.stage, &r.b, "SELECT sum(id) FROM cust", 510);
	/* Row 200 may not have been read back yet, but a new first row is
	 * always noticed. The source no longer has row 1. */
	link_once(&r.b, "DELETE FROM cust WHERE id IN (1, 200)");
	acts_wait_event(&r.stage, "copy_mended");
	acts_wait_number(&r.stage, &r.b, "SELECT sum(id) FROM cust", 509);

	rig_define(&r, PLAIN);
	rig_wait_equal(&r, ROWS);
	rig_finish(&r);
}

static void try_key_of_a_kept_row(enum side_kind copy)
{
	struct rig r;

	begin(&r, SIDE_SQLITE, copy,
	      ONE_WAY "    deletes: keep\n    tables: [cust, calm]\n");

	link_once(&r.a, "DELETE FROM cust WHERE id = 20");
	link_once(&r.a, "UPDATE cust SET id = 20 WHERE id = 19");
	link_once(&r.a, "UPDATE cust SET id = 101 WHERE id = 1");

	acts_wait_number(&r.stage, &r.b, "SELECT sum(id) FROM cust", 310);
	acts_wait_letters(&r.stage, 1);
	acts_wait_number(&r.stage, &r.b, "SELECT sum(n) FROM cust", 210);

	link_once(&r.b, "UPDATE cust SET id = 0 WHERE id = 20");
	link_once(&r.a, "UPDATE cust SET n = 50 WHERE id = 20");
	acts_wait_letters(&r.stage, 0);
	acts_wait_number(&r.stage, &r.b, "SELECT sum(n) FROM cust", 260);
	rig_finish(&r);
}

static void test_kept_rows_stay_for_a_new_key(void **state)
{
	try_key_of_a_kept_row(SIDE_SQLITE);
	try_key_of_a_kept_row(SIDE_POSTGRES);
	try_key_of_a_kept_row(SIDE_MARIADB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_kept_rows_stay_for_a_new_key),
		cmocka_unit_test(test_lost_rows_of_postgres_come_back),
		cmocka_unit_test(test_lost_rows_of_mariadb_come_back),
		cmocka_unit_test(test_lost_rows_of_sqlite_come_back),
		cmocka_unit_test(test_older_rows_of_postgres_are_noticed),
		cmocka_unit_test(test_older_rows_behind_a_truncate_are_noticed),
		cmocka_unit_test(test_older_rows_of_mariadb_are_noticed),
		cmocka_unit_test(test_older_rows_of_sqlite_are_noticed),
		cmocka_unit_test(test_where_of_two_ways_writes_what_is_missing),
		cmocka_unit_test(
			test_conflict_outlives_another_where_and_fewer_fields),
		cmocka_unit_test(test_own_rows_outlive_a_vacuum),
		cmocka_unit_test(
			test_anew_file_is_filled_while_nothing_is_written),
		cmocka_unit_test(test_anew_table_is_noticed_by_the_next_owner),
		cmocka_unit_test(
			test_filter_moves_only_the_rows_that_it_concerns),
		cmocka_unit_test(test_related_rows_come_and_go_in_their_order),
		cmocka_unit_test(test_holds_of_a_copy_lets_children_go_first),
		cmocka_unit_test(test_holds_of_two_ways_lets_children_go_first),
		cmocka_unit_test(test_column_that_is_taken_out_leaves_the_copy),
		cmocka_unit_test(test_deletes_stay_as_long_as_they_are_kept),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
