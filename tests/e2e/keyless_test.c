/* Tables without a primary key: by a unique index, or by the whole row. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { EQUAL = 0, FAILED = 1, DIFFERENT = 6, DOUBLINGS = 13 };

static const char ONE_WAY[] = "    from: a\n    to: b\n    tables: all\n";
static const char HITS[] = "SELECT n, count(*), sum(length(path)), "
			   "sum(CASE WHEN is_upper = 1 THEN 1 ELSE 0 END) FROM "
			   "(SELECT coalesce(n, -1) AS n, path, CASE WHEN "
			   "replace(path, 'X', '') = '' THEN 1 END AS is_upper "
			   "FROM hit) h GROUP BY n ORDER BY n";

static void expect(struct rig *r, const char *words, int code, const char *text)
{
	const struct acts_said said =
		acts_synodctl(&r->stage, SYNODCTL_PATH, words);

	if (said.code != code || !strstr(said.text, text))
		stage_fail(&r->stage, "%s ended with %d: %s", words, said.code,
			   said.text);
	free(said.text);
}

static void expect_comparison(struct rig *r, int code, const char *text)
{
	expect(r, "sync compare pair -o table 2>&1", code, text);
}

static void open_hits(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	rig_run_both(r, "CREATE TABLE hit (path VARCHAR(20), n INTEGER)");
	link_want_whole_rows(&r->a, "hit");
}

/* Runs an UPDATE or DELETE on one of the rows that meet the condition. */
static void change_one(const struct side *s, const char *change,
		       const char *where)
{
	const char *id = s->kind == SIDE_POSTGRES ? "ctid" : "rowid";

	if (s->kind == SIDE_MARIADB)
		link_oncef(s, "%s WHERE %s LIMIT 1", change, where);
	else
		link_oncef(
			s,
			"%s WHERE %s = (SELECT %s FROM hit WHERE %s LIMIT 1)",
			change, id, id, where);
}

static void replicates_duplicates(struct rig *r)
{
	link_once(&r->a,
		  "INSERT INTO hit VALUES ('p', 1), ('p', 1), ('p', 1), "
		  "(NULL, NULL), (NULL, NULL), ('x', 2), ('x ', 2), ('X', 2)");
	rig_sync(r, ONE_WAY);
	rig_wait_equal(r, HITS);
	change_one(&r->a, "UPDATE hit SET n = 3", "n = 1");
	change_one(&r->a, "DELETE FROM hit", "n IS NULL");
	change_one(&r->a, "DELETE FROM hit", "length(path) = 2");
	change_one(&r->a, "DELETE FROM hit", "replace(path, 'X', '') = ''");
	link_once(&r->a, "INSERT INTO hit VALUES ('q', 4), ('q', 4)");
	rig_wait_equal(r, HITS);
	expect_comparison(r, EQUAL, "hit");
}

/* The load overlaps inserts, updates and deletes. The node dies three times,
 * during the load or after it. */
static void loads_under_writers(struct rig *r)
{
	link_once(&r->a, "INSERT INTO hit VALUES ('p', 0), ('p', 1)");
	for (int i = 0; i < DOUBLINGS; i++)
		link_oncef(
			&r->a,
			"INSERT INTO hit SELECT path, (n + %d) %% 50 FROM hit",
			i);
	rig_define(r, ONE_WAY);
	for (int i = 0; i < 60; i++) {
		link_oncef(&r->a, "INSERT INTO hit VALUES ('p', %d)", i);
		change_one(&r->a, "UPDATE hit SET n = 99", "n = 30");
		change_one(&r->a, "DELETE FROM hit", "n = 40");
		if (i % 20 == 10)
			stage_restart_owner(&r->stage, "a/capture");
	}
	link_once(&r->a, "UPDATE hit SET path = 'many' WHERE n = 25");
	rig_wait_equal(r, HITS);
	expect_comparison(r, EQUAL, "hit");
}

static void in_each_direction(void (*run)(struct rig *r))
{
	static const enum side_kind kinds[] = {SIDE_SQLITE, SIDE_POSTGRES,
					       SIDE_MARIADB, SIDE_SQLITE};

	for (int i = 0; i < 3; i++) {
		struct rig r;

		open_hits(&r, kinds[i], kinds[i + 1]);
		run(&r);
		rig_finish(&r);
	}
}

static void test_one_of_identical_rows_changes(void **state)
{
	in_each_direction(replicates_duplicates);
}

static void test_load_neither_loses_nor_doubles(void **state)
{
	in_each_direction(loads_under_writers);
}

static void test_lost_slot_reloads_the_table(void **state)
{
	struct rig r;

	open_hits(&r, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&r.a, "INSERT INTO hit VALUES ('p', 1), ('p', 1), ('q', 2)");
	rig_sync(&r, ONE_WAY);
	rig_wait_equal(&r, HITS);
	rig_run_as_admin(
		&r, 0,
		"DELETE FROM hit WHERE n = 2; INSERT INTO hit VALUES ('p', 1); "
		"DO $$ BEGIN LOOP BEGIN PERFORM "
		"pg_terminate_backend(active_pid) "
		"FROM pg_replication_slots WHERE active; PERFORM "
		"pg_drop_replication_slot(slot_name) FROM "
		"pg_replication_slots; "
		"EXIT; EXCEPTION WHEN object_in_use THEN PERFORM "
		"pg_sleep(0.01); "
		"END; END LOOP; END $$");
	rig_wait_equal(&r, HITS);
	acts_wait_event(&r.stage, "gap_healed");
	expect(&r, "events", 0, "; 3 rows were re-sent");
	expect(&r, "gap show a", 0, "(all rows)");
	rig_finish(&r);
}

static void test_comparison_counts_duplicates(void **state)
{
	struct rig r;

	open_hits(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a, "INSERT INTO hit VALUES ('p', 1), ('p', 1), ('p', 1)");
	rig_sync(&r, ONE_WAY);
	rig_wait_equal(&r, HITS);
	link_once(&r.b, "INSERT INTO hit VALUES ('p', 1), ('p', 1)");
	expect_comparison(&r, DIFFERENT, "hit");
	rig_close(&r);
}

static void test_filled_target_is_left_out_and_not_equal(void **state)
{
	struct rig r;

	open_hits(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE item (id INTEGER PRIMARY KEY)");
	link_once(&r.b, "INSERT INTO hit VALUES ('kept', 1)");
	rig_sync(&r, ONE_WAY);
	expect_comparison(&r, FAILED, "excluded: ");
	assert_int_equal(link_number_once(&r.b, "SELECT count(*) FROM hit"), 1);
	rig_finish(&r);
}

static void test_unique_index_serves_as_key_both_ways(void **state)
{
	static const char TAGS[] = "SELECT code, n FROM tag ORDER BY code";
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	rig_run_both(&r, "CREATE TABLE tag (code INTEGER NOT NULL UNIQUE, "
			 "n INTEGER)");
	link_want_whole_rows(&r.b, "tag");
	rig_sync(&r, "    between: [a, b]\n    tables: all\n");
	link_once(&r.a, "INSERT INTO tag VALUES (1, 1), (2, 2)");
	rig_wait_equal(&r, TAGS);
	link_once(&r.b, "UPDATE tag SET n = 3 WHERE code = 1");
	rig_wait_equal(&r, TAGS);
	rig_finish(&r);
}

static void test_table_without_identity_is_not_published(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE item (id INTEGER PRIMARY KEY)");
	rig_run_both(&r, "CREATE TABLE hit (path VARCHAR(20), n INTEGER)");
	link_once(&r.a, "INSERT INTO hit VALUES ('p', 1), ('p', 1)");
	rig_sync(&r, ONE_WAY);
	link_once(&r.a, "UPDATE hit SET n = 2");
	expect(&r, "connection setup a --sql", 0,
	       "\"hit\" REPLICA IDENTITY FULL");
	link_want_whole_rows(&r.a, "hit");
	rig_sync(&r, ONE_WAY);
	rig_wait_equal(&r, HITS);
	rig_finish(&r);
}

static void test_setup_has_the_repair_of_a_filled_target(void **state)
{
	struct rig r;

	open_hits(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE item (id INTEGER PRIMARY KEY)");
	link_once(&r.b, "INSERT INTO hit VALUES ('kept', 1)");
	rig_sync(&r, ONE_WAY);
	expect(&r, "connection setup b --sql", 0, "-- DELETE FROM \"hit\"");
	rig_finish(&r);
}

static void test_plan_warns_of_old_rows_only_with_a_key(void **state)
{
	char path[FLEET_PATH_MAX + 16];
	struct rig r;

	open_hits(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a, "CREATE TABLE item (id INTEGER PRIMARY KEY)");
	(void)snprintf(path, sizeof path, "%s/out.yaml",
		       fleet_dir(r.stage.fleet));
	FILE *file = fopen(path, "w");
	assert_non_null(file);
	(void)fprintf(file,
		      "synod: 1\nconnections:\n%s"
		      "  out: { type: files, path: %s }\nsyncs:\n"
		      "  s: { from: a, to: out, tables: [hit, item] }\n",
		      r.a.yaml, fleet_dir(r.stage.fleet));
	assert_int_equal(fclose(file), 0);
	const struct acts_said said = acts_synodctl(
		&r.stage, SYNODCTL_PATH, "config plan -f out.yaml 2>&1");
	assert_non_null(strstr(said.text, "item: its events"));
	assert_null(strstr(said.text, "hit: its events"));
	free(said.text);
	rig_close(&r);
}

static void test_dead_letters_keep_the_count(void **state)
{
	struct rig r;

	open_hits(&r, SIDE_SQLITE, SIDE_POSTGRES);
	link_once(&r.b, "ALTER TABLE hit ADD CONSTRAINT small CHECK (n < 5)");
	rig_sync(&r, ONE_WAY);
	link_once(&r.a, "INSERT INTO hit VALUES ('p', 7), ('p', 7), ('p', 7)");
	acts_wait_letters(&r.stage, 3);
	change_one(&r.a, "DELETE FROM hit", "n = 7");
	acts_wait_letters(&r.stage, 4);
	link_once(&r.b, "ALTER TABLE hit DROP CONSTRAINT small");
	acts_on_letters(&r.stage, "pair", true);
	rig_wait_equal(&r, HITS);
	acts_wait_letters(&r.stage, 0);
	rig_finish(&r);
}

static void test_two_way_is_refused_with_a_sync_that_works(void **state)
{
	static const char WAY_OUT[] =
		"{ from: a, to: [b], tables: [{ a: hit, b: hit }] }";
	char path[FLEET_PATH_MAX + 16];
	struct rig r;

	open_hits(&r, SIDE_SQLITE, SIDE_SQLITE);
	(void)snprintf(path, sizeof path, "%s/two.yaml",
		       fleet_dir(r.stage.fleet));
	FILE *file = fopen(path, "w");
	assert_non_null(file);
	(void)fprintf(file,
		      "synod: 1\nconnections:\n%s%ssyncs:\n"
		      "  pair: { between: [a, b], tables: [hit] }\n",
		      r.a.yaml, r.b.yaml);
	assert_int_equal(fclose(file), 0);
	const struct acts_said said = acts_synodctl(
		&r.stage, SYNODCTL_PATH, "config plan -f two.yaml 2>&1");
	assert_int_not_equal(said.code, 0);
	assert_non_null(strstr(said.text, WAY_OUT));
	free(said.text);

	link_once(&r.a, "INSERT INTO hit VALUES ('p', 1), ('p', 1)");
	stage_definef(&r.stage,
		      "synod: 1\nconnections:\n%s%ssyncs:\n  pair: %s\n",
		      r.a.yaml, r.b.yaml, WAY_OUT);
	rig_wait_equal(&r, HITS);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_of_identical_rows_changes),
		cmocka_unit_test(test_load_neither_loses_nor_doubles),
		cmocka_unit_test(test_lost_slot_reloads_the_table),
		cmocka_unit_test(test_comparison_counts_duplicates),
		cmocka_unit_test(test_filled_target_is_left_out_and_not_equal),
		cmocka_unit_test(test_unique_index_serves_as_key_both_ways),
		cmocka_unit_test(test_table_without_identity_is_not_published),
		cmocka_unit_test(test_setup_has_the_repair_of_a_filled_target),
		cmocka_unit_test(test_plan_warns_of_old_rows_only_with_a_key),
		cmocka_unit_test(test_dead_letters_keep_the_count),
		cmocka_unit_test(
			test_two_way_is_refused_with_a_sync_that_works),
	};

	if (getenv("SYNOD_TEST"))
		cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
