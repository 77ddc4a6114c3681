/* synodctl repair run, journal and undo, and `repair: auto`, over real
 * databases. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { DONE = 0, FAILED = 1, USAGE = 2, CHANGED = 4, DIFFERENT = 6 };

#define CUST                                                         \
	"CREATE TABLE cust(id INTEGER PRIMARY KEY, n INTEGER, mail " \
	"VARCHAR(80) UNIQUE)"
#define ONE_WAY "    from: a\n    to: b\n"
#define TWO_WAY "    between: [a, b]\n"
#define TABLES "    tables: [cust]\n"

static const char ROWS[] = "SELECT id, n, mail FROM cust ORDER BY id";
static const char SUM[] = "SELECT sum(id * n) FROM cust";
static const char COUNT[] = "SELECT count(*) FROM cust";

/* The number that follows `text` in what the command prints. */
static uint64_t expect(struct rig *r, const char *words, int code,
		       const char *text)
{
	char line[256];

	(void)snprintf(line, sizeof line, "reconcile %s 2>&1", words);
	const struct acts_said said =
		acts_synodctl(&r->stage, SYNODCTL_PATH, line);
	const char *found = strstr(said.text, text);

	if (said.code != code || !found)
		stage_fail(&r->stage,
			   "%s ended with %d, or lacks '%s': %.3000s", words,
			   said.code, text, said.text);
	const uint64_t number = strtoull(found + strlen(text), NULL, 10);

	free(said.text);
	return number;
}

static void expect_of(struct rig *r, const char *verb, uint64_t id, int code,
		      const char *text)
{
	char words[128];

	(void)snprintf(words, sizeof words, "%s %" PRIu64 " --yes -o tsv", verb,
		       id);
	expect(r, words, code, text);
}

/* Gives the id of the repair. */
static uint64_t repair(struct rig *r, const char *flags)
{
	char words[128];

	(void)snprintf(words, sizeof words, "repair pair --yes %s", flags);
	return expect(r, words, DONE, "synodctl repair undo ");
}

/* Rows 1 to n_rows with n = 1, on both sides. */
static void begin(struct rig *r, int n_rows, const char *lines)
{
	link_oncef(&r->a,
		   "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		   "FROM s WHERE i < %d) INSERT INTO cust (id, n, mail) SELECT "
		   "i, 1, 'm' || i FROM s",
		   n_rows);
	rig_define(r, lines);
	acts_wait_number(&r->stage, &r->b, COUNT, n_rows);
	stage_wait_running(&r->stage);
}

/* The apply task notices by itself when a replica has other first or last keys,
 * fewer rows, or changes in the rows that it wrote first or last. These rows
 * keep the edits of a test in between. */
static void add_last_rows(struct rig *r)
{
	link_once(&r->a, "INSERT INTO cust VALUES (101, 0, 'x'), (102, 0, "
			 "'y'), (103, 0, 'z')");
	rig_wait_equal(r, ROWS);
}

/* As a write of Synod's own, which the triggers of SQLite do not record. */
static void write_uncaptured(const struct side *sqlite, const char *sql)
{
	link_oncef(
		sqlite,
		"BEGIN IMMEDIATE; UPDATE _synod_state SET applying = (SELECT "
		"side FROM _synod_capture); %s; UPDATE _synod_state SET "
		"applying = ''; COMMIT",
		sql);
}

static void test_one_way_follows_its_plan_and_is_undone(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	rig_run_both(&r, CUST);
	begin(&r, 20, ONE_WAY TABLES);
	add_last_rows(&r);
	link_once(&r.b, "BEGIN; UPDATE cust SET n = 50 WHERE id IN (5, 6);"
			"UPDATE cust SET id = 50 WHERE id = 9;"
			"INSERT INTO cust VALUES (9, 1, 'other');"
			"UPDATE cust SET mail = NULL WHERE id = 12;"
			"UPDATE cust SET mail = 'm12' WHERE id = 13;"
			"UPDATE cust SET mail = 'm13' WHERE id = 12; COMMIT");
	const int64_t damaged = link_number_once(&r.b, SUM);

	expect(&r, "repair pair", USAGE,
	       "0 to insert, 5 to update, 1 to delete");
	expect(&r, "repair pair --from b", USAGE, "b cannot win");
	const uint64_t plan =
		expect(&r, "repair pair --dry-run", DONE, "--plan ");

	assert_int_equal(link_number_once(&r.b, SUM), damaged);
	/* Neither is part of that plan. */
	link_once(&r.b, "UPDATE cust SET n = 60 WHERE id IN (6, 7)");
	expect_of(&r, "repair pair --plan", plan, DIFFERENT, "2 rows differ");
	assert_int_equal(link_number_once(&r.b, SUM), 210 + 59 * (6 + 7));

	const uint64_t id = repair(&r, "");

	rig_wait_equal(&r, ROWS);
	expect_of(&r, "journal", id, DONE, "id=6\tb\tupdate\tn=60\tn=1");
	link_once(&r.a, "UPDATE cust SET n = 2 WHERE id = 7");
	rig_wait_equal(&r, ROWS);
	expect_of(&r, "undo", id, CHANGED,
		  "id=7\tb\tupdate\tn=60\tn=1\tskipped: changed since the "
		  "repair");
	assert_int_equal(link_number_once(&r.b, SUM), 210 + 59 * 6 + 7);
	assert_int_equal(link_number_once(&r.a, SUM), 210 + 7);
	expect(&r, "journal", DONE, "pair\tundo\tfinished");
	rig_finish(&r);
}

static void test_one_way_resynchronization_leaves_an_undo(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, CUST);
	begin(&r, 20, ONE_WAY TABLES);
	add_last_rows(&r);
	link_once(&r.b, "UPDATE cust SET n = 50 WHERE id = 6");
	expect_of(&r, "undo", repair(&r, ""), DONE, "1 updated");

	link_once(&r.b, "DELETE FROM cust WHERE id <> 6");
	acts_wait_number(&r.stage, &r.b, COUNT, 23);
	acts_wait_event(&r.stage, "copy_mended");

	assert_int_equal(link_number_once(&r.b, SUM), 210 + 49 * 6);
	repair(&r, "");
	rig_wait_equal(&r, ROWS);
	rig_finish(&r);
}

static void test_one_way_undo_names_a_refused_row(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, CUST);
	begin(&r, 20, ONE_WAY TABLES);
	add_last_rows(&r);
	link_once(&r.b, "UPDATE cust SET n = -1 WHERE id IN (6, 7)");
	const uint64_t id = repair(&r, "");

	link_once(&r.b,
		  "CREATE TRIGGER sane BEFORE UPDATE ON cust WHEN new.id = 6 "
		  "AND new.n < 0 BEGIN SELECT raise(ABORT, 'negative'); END");
	expect_of(&r, "undo", id, CHANGED,
		  "id=6\tb\tupdate\tn=-1\tn=1\trejected: dead letter 1");
	assert_int_equal(link_number_once(&r.b, SUM), 210 - 2 * 7);

	link_once(&r.b, "DROP TRIGGER sane");
	acts_on_letters(&r.stage, "pair", true);
	acts_wait_number(&r.stage, &r.b, SUM, 210 - 2 * (6 + 7));
	acts_wait_letters(&r.stage, 0);
	expect_of(&r, "journal", id, DONE,
		  "id=6\tb\tupdate\tn=-1\tn=1\tundone");
	rig_finish(&r);
}

/* With other settings, these edits make the apply task resynchronize. */
static void test_one_way_never_only_reports_edits(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, CUST);
	begin(&r, 20, ONE_WAY TABLES "    reconcile: { repair: never }\n");
	add_last_rows(&r);
	expect(&r, "run pair", DONE, "all sides are equal");
	link_once(&r.b, "BEGIN; DELETE FROM cust WHERE id IN (1, 10, 103);"
			"UPDATE cust SET n = 5 WHERE id > 100; COMMIT");
	const int64_t edited = link_number_once(&r.b, SUM);

	acts_wait_event(&r.stage, "differences_found");
	expect(&r, "run pair", DIFFERENT, "5 rows differ");
	assert_int_equal(link_number_once(&r.b, SUM), edited);

	link_once(&r.b, "DELETE FROM cust");
	rig_wait_equal(&r, ROWS);
	rig_finish(&r);
}

static void test_one_way_claims_nothing_unverified(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, CUST);
	begin(&r, 5, ONE_WAY TABLES);
	expect(&r, "repair pair --plan 1", CHANGED, "has no rows left");
	expect(&r, "repair pair --yes", DONE, "nothing to repair");

	const struct acts_said said =
		acts_synodctl(&r.stage, SYNODCTL_PATH, "sync pause pair --yes");

	assert_int_equal(said.code, DONE);
	free(said.text);
	expect(&r, "repair pair --yes", FAILED, "the sync is paused");
	rig_finish(&r);
}

static void test_two_way_keeps_rows_unless_a_side_is_named(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_MARIADB);
	rig_run_both(&r, CUST);
	begin(&r, 10, TWO_WAY TABLES);
	write_uncaptured(&r.a, "DELETE FROM cust WHERE id = 4");
	rig_run_as_admin(
		&r, 1,
		"SET sql_log_bin = 0; UPDATE cust SET n = 9 WHERE id = "
		"2; DELETE FROM cust WHERE id = 3");

	const uint64_t id = repair(&r, "");

	rig_wait_equal(&r, ROWS);
	assert_int_equal(link_number_once(&r.a, SUM), 55);
	expect_of(&r, "undo", id, DONE, "0 inserted, 1 updated, 2 deleted");
	assert_int_equal(link_number_once(&r.a, SUM), 55 - 4);
	assert_int_equal(link_number_once(&r.b, SUM), 55 - 3 + 8 * 2);

	repair(&r, "--from b");
	rig_wait_equal(&r, ROWS);
	assert_int_equal(link_number_once(&r.a, SUM), 55 - 3 + 8 * 2);
	rig_finish(&r);
}

/* The cascade would take the extra child without a journal entry. */
static void test_related_rows_are_all_journaled(void **state)
{
	static const char lines[] = "SELECT sum(id) FROM line";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&r,
		     CUST "; CREATE TABLE line(id INTEGER PRIMARY KEY, cust "
			  "INTEGER REFERENCES cust ON DELETE CASCADE, "
			  "body TEXT)");
	begin(&r, 10, ONE_WAY "    tables: [line, cust]\n");
	add_last_rows(&r);
	/* The apply task samples the first and last rows, but not row 40. */
	link_once(&r.a,
		  "INSERT INTO line VALUES (1, 1), (2, 1), (3, 1), (40, 5), "
		  "(97, 1), (98, 1), (99, 1)");
	acts_wait_number(&r.stage, &r.b, lines, 340);
	link_once(&r.b,
		  "BEGIN; DELETE FROM cust WHERE id = 5;"
		  "INSERT INTO cust VALUES (50, 1, 'w'); INSERT INTO line "
		  "VALUES (70, 50, repeat('x', 3000000)); COMMIT");

	const uint64_t id = repair(&r, "");

	assert_int_equal(link_number_once(&r.b, lines), 340);
	stage_kill_all(&r.stage);
	stage_start_all(&r.stage);
	stage_wait_ready(&r.stage);
	expect_of(&r, "undo", id, DONE, "2 inserted, 0 updated, 2 deleted");
	assert_int_equal(link_number_once(&r.b, lines), 340 - 40 + 70);
	assert_int_equal(
		link_number_once(&r.b, "SELECT sum(length(body)) FROM line"),
		3000000);
	rig_finish(&r);
}

static void test_filters_mappings_and_keyless_tables(void **state)
{
	static const char hits[] = "SELECT sum(n) FROM hit";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_run_both(&r, CUST "; CREATE TABLE hit(n INTEGER)");
	link_want_whole_rows(&r.a, "hit");
	link_once(&r.a, "INSERT INTO hit VALUES (1), (1), (2);"
			"INSERT INTO cust VALUES (50, -1, 'hidden')");
	begin(&r, 10,
	      ONE_WAY "    tables:\n      - hit\n      - table: cust\n"
		      "        where: { a: n > 0 }\n        fields:\n"
		      "          - { a: n, b: n }\n"
		      "          - { a: mail, b: mail, to_b: sha256(v) }\n");
	link_once(&r.a, "INSERT INTO cust VALUES (101, 1, 'x')");
	acts_wait_number(&r.stage, &r.b, COUNT, 11);
	acts_wait_number(&r.stage, &r.b, hits, 4);
	link_once(&r.b, "BEGIN; UPDATE cust SET n = 9 WHERE id = 5;"
			"UPDATE cust SET mail = 'clear' WHERE id = 6;"
			"INSERT INTO cust VALUES (50, 1, NULL);"
			"UPDATE hit SET n = 7 WHERE n = 2; COMMIT");

	expect(&r, "repair pair --dry-run", DONE, "cannot be undone");
	const uint64_t id = repair(&r, "");

	assert_int_equal(link_number_once(&r.b, hits), 4);
	assert_int_equal(link_number_once(&r.b, COUNT), 11);
	expect_of(&r, "undo", id, CHANGED,
		  "mail=(withheld)\tskipped: cannot be restored");
	assert_int_equal(link_number_once(&r.b, SUM), 55 + 101 + 50 + 8 * 5);
	expect(&r, "run pair --table cust -o csv", DIFFERENT, "id=5,changed,n");
	assert_int_equal(
		link_number_once(&r.b, "SELECT min(length(mail)) FROM cust"),
		64);
	rig_finish(&r);
}

static void test_auto_survives_a_kill_and_knows_when_to_stop(void **state)
{
	enum { N_ROWS = 12000 };
	static const char wrong[] = "SELECT count(*) FROM cust WHERE n = 1";
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, CUST);
	begin(&r, N_ROWS,
	      ONE_WAY TABLES
	      "    reconcile: { every: 2s, repair: auto, share: 100% }\n");
	write_uncaptured(&r.a, "UPDATE cust SET n = 2");
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	while (link_number_once(&r.b, wrong) == N_ROWS)
		stage_nap_until(&r.stage, until_ms, "no repair has begun");
	stage_restart_owner(&r.stage, "a/capture");
	acts_wait_number(&r.stage, &r.b, wrong, 0);
	acts_wait_event(&r.stage, "repair_finished");
	const uint64_t id = expect(&r, "journal -o name", DONE, "");

	expect(&r, "journal", DONE, "\t0\t12000\t0");

	expect_of(&r, "undo", id, DONE, "12000 updated");
	acts_wait_event(&r.stage, "repair_held");
	assert_int_equal(link_number_once(&r.b, wrong), N_ROWS);
	rig_finish(&r);
}

static void test_auto_leaves_an_emptied_source_to_an_operator(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, CUST);
	begin(&r, 5,
	      ONE_WAY TABLES "    reconcile: { every: 1s, repair: auto }\n");
	write_uncaptured(&r.a, "DELETE FROM cust");

	acts_wait_event(&r.stage, "repair_held");
	expect(&r, "journal", DONE, "no repairs are recorded");
	assert_int_equal(link_number_once(&r.b, COUNT), 5);
	repair(&r, "");
	assert_int_equal(link_number_once(&r.b, COUNT), 0);

	rig_define(&r, ONE_WAY TABLES "    reconcile: { repair: never }\n");
	expect(&r, "repair pair --yes", FAILED, "repair: never");
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_way_follows_its_plan_and_is_undone),
		cmocka_unit_test(test_one_way_resynchronization_leaves_an_undo),
		cmocka_unit_test(test_one_way_undo_names_a_refused_row),
		cmocka_unit_test(test_one_way_never_only_reports_edits),
		cmocka_unit_test(test_one_way_claims_nothing_unverified),
		cmocka_unit_test(
			test_two_way_keeps_rows_unless_a_side_is_named),
		cmocka_unit_test(test_related_rows_are_all_journaled),
		cmocka_unit_test(test_filters_mappings_and_keyless_tables),
		cmocka_unit_test(
			test_auto_survives_a_kill_and_knows_when_to_stop),
		cmocka_unit_test(
			test_auto_leaves_an_emptied_source_to_an_operator),
	};

	/* No other thread runs yet.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
