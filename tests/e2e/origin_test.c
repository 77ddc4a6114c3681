/* What a target of events is told of PostgreSQL (a) and MariaDB (b), as
 * connectors/lines writes it down. The cases build on each other. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/lines_file.h"
#include "tests/e2e/rig.h"

static const char TEXT[] =
	"synod: 1\nconnections:\n%s%s"
	"  pg: { type: lines, path: %s/pg }\n"
	"  my: { type: lines, path: %s/my }\n"
	"  late: { type: lines, path: %s/late }\n"
	"  mix: { type: lines, path: %s/mix }\n"
	"syncs:\n"
	"  one: { from: %s, to: %s, tables: all }\n"
	"  two: { from: %s, to: my, tables: ['i*'] }\n"
	"  both: { from: a, to: [mix, b], tables: [price] }\n";

static const char LOSE_SLOT[] =
	"DO $$ BEGIN LOOP BEGIN "
	"PERFORM pg_terminate_backend(active_pid) FROM pg_replication_slots "
	"WHERE active; "
	"PERFORM pg_drop_replication_slot(slot_name) FROM "
	"pg_replication_slots; EXIT; "
	"EXCEPTION WHEN object_in_use THEN PERFORM pg_sleep(0.01); "
	"END; END LOOP; END $$";

static struct rig r;

static void define(const char *targets)
{
	const char *dir = fleet_dir(r.stage.fleet);

	stage_definef(&r.stage, TEXT, r.a.yaml, r.b.yaml, dir, dir, dir, dir,
		      r.a.name, targets, r.b.name);
}

static struct lines_found wait_line(const char *name, const char *text)
{
	return lines_wait(&r.stage, name, text);
}

/* The number behind `label` in the line that has the text. */
static uint64_t number_in(const char *name, const char *text, const char *label)
{
	const struct lines_found found = wait_line(name, text);
	const char *at = strstr(found.line, label);

	assert_non_null(at);
	return strtoull(at + strlen(label), NULL, 10);
}

static int setup(void **state)
{
	rig_open_program(&r, SIDE_POSTGRES, SIDE_MARIADB, SYNODD_TESTING);
	rig_run_both(&r, "CREATE TABLE item (id int PRIMARY KEY, note "
			 "varchar(20), size int);"
			 "INSERT INTO item VALUES (1, 'one', 1), (2, 'two', "
			 "2), (3, 'three', 3);"
			 "CREATE TABLE price (id int PRIMARY KEY, cents int)");
	link_once(&r.a, "INSERT INTO price VALUES (1, 7)");
	link_once(&r.a,
		  "ALTER TABLE item REPLICA IDENTITY FULL;"
		  "CREATE TABLE keyless (n int);"
		  "CREATE TABLE \"Page\" (id int PRIMARY KEY, body text);"
		  "CREATE TABLE whole (id int PRIMARY KEY, body text);"
		  "ALTER TABLE whole REPLICA IDENTITY FULL;"
		  "CREATE TABLE memo (id int PRIMARY KEY, bad text, n int);"
		  "ALTER TABLE memo REPLICA IDENTITY FULL;"
		  "ALTER TABLE \"Page\" ALTER body SET STORAGE EXTERNAL");
	lines_append(&r.stage, "pg", "");
	lines_append(&r.stage, "my", "");
	lines_append(&r.stage, "late", "");
	lines_append(&r.stage, "mix", "");
	define("pg");
	stage_wait_running(&r.stage);
	return 0;
}

static int teardown(void **state)
{
	rig_close(&r);
	return 0;
}

static void test_load_says_where_it_begins_and_ends(void **state)
{
	assert_int_equal(number_in("my", " read id=1 ", " load="), 3);
	assert_int_equal(number_in("my", " read id=2 ", " load="), 0);
	assert_int_equal(number_in("my", " read id=3 ", " load="), 12);
	assert_true(number_in("pg", " read id=1 ", " load=") & 2);
	assert_true(number_in("pg", " read id=3 ", " load=") & 4);
	wait_line("pg", ".public.item integer character varying(20) integer |");
}

static void test_each_change_comes_with_its_old_row_and_place(void **state)
{
	static const char *const texts[] = {
		" insert id=4 note=\"a\" size=4 |",
		" put id=4 note=\"b\" size=4 was id=4 note=\"a\" size=4 |",
		" delete key=4 heir=5 was id=4 note=\"b\" size=4 |",
		" delete key=5 was id=5 note=\"b\" size=4 |",
		" insert id=5 note=\"c\" size=5 |"};
	static const char *const files[] = {"pg", "my"};

	rig_run_both(&r, "BEGIN; INSERT INTO item VALUES (4, 'a', 4);"
			 "UPDATE item SET note = 'b' WHERE id = 4;"
			 "UPDATE item SET id = 5 WHERE id = 4;"
			 "DELETE FROM item WHERE id = 5;"
			 "INSERT INTO item VALUES (5, 'c', 5); COMMIT");

	for (size_t i = 0; i < 2; i++) {
		for (size_t j = 0; j < 5; j++)
			assert_int_equal(
				number_in(files[i], texts[j], " order="),
				j + 1);
		wait_line(files[i],
			  " insert id=5 note=\"b\" size=4 old_key=4 |");
	}
	assert_true(number_in("pg", texts[0], " at=") <
		    number_in("pg", texts[1], " at="));
	acts_wait_number(&r.stage, &r.a, "SELECT xmin FROM item WHERE id = 5",
			 (int64_t)number_in("pg", texts[0], " txn="));
	assert_non_null(strstr(wait_line("my", texts[0]).line, " gtid=0-"));
}

static void test_key_changes_in_two_rows_without_the_large_value(void **state)
{
	link_once(&r.a, "INSERT INTO \"Page\" VALUES (1, repeat('x', 5000))");
	acts_wait_letters(&r.stage, 1);
	acts_on_letters(&r.stage, "one", false);
	acts_wait_letters(&r.stage, 0);

	link_once(&r.a, "UPDATE \"Page\" SET id = 2");

	wait_line("pg", " delete key=1 heir=2 was id=1 |");
	assert_non_null(strstr(wait_line("pg", " insert id=2 old_key=1 |").line,
			       ".public.Page "));
}

static void test_large_old_value_comes_with_its_content(void **state)
{
	link_once(&r.a, "INSERT INTO whole VALUES (1, repeat('old', 1000000))");
	acts_wait_letters(&r.stage, 1);
	acts_on_letters(&r.stage, "one", false);
	acts_wait_letters(&r.stage, 0);

	link_once(&r.a, "UPDATE whole SET body = 'new'");

	wait_line("pg", " put id=1 body=\"new\" was id=1 body=\"oldold");
}

/* A line has room for them once the long column is gone. */
static void test_replayed_letters_are_as_they_were_made(void **state)
{
	static const char *const texts[] = {"memo insert id=1 n=1 |",
					    "memo put id=1 n=2 was id=1 n=1 |",
					    "memo delete key=1 was id=1 n=2 |"};

	link_once(&r.a, "BEGIN; INSERT INTO memo VALUES (2, '', 0), "
			"(1, repeat('x', 300), 1);"
			"UPDATE memo SET n = 2 WHERE id = 1;"
			"DELETE FROM memo WHERE id = 1; COMMIT");
	acts_wait_letters(&r.stage, 3);
	link_once(&r.a,
		  "ALTER TABLE memo DROP bad; INSERT INTO memo VALUES (3, 0)");
	wait_line("pg", "memo insert id=3 n=0 |");

	acts_on_letters(&r.stage, "one", true);

	const char *const mate = "memo insert id=2 ";
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(wait_line("pg", texts[i]).commit_us,
				 wait_line("pg", mate).commit_us);
		assert_int_equal(number_in("pg", texts[i], " txn="),
				 number_in("pg", mate, " txn="));
		assert_int_equal(number_in("pg", texts[i], " order="), i + 2);
		assert_true(number_in("pg", texts[i], " at=") >
			    number_in("pg", mate, " at="));
	}
}

static void test_large_transaction_keeps_its_order(void **state)
{
	link_once(&r.a, "BEGIN; INSERT INTO whole SELECT n, 'many' FROM "
			"generate_series(10, 20009) n; TRUNCATE whole; COMMIT");

	assert_int_equal(number_in("pg", "whole truncate ", " order="), 20001);
	assert_int_equal(number_in("pg", " insert id=15009 ", " order="),
			 15000);
	assert_int_equal(lines_find(&r.stage, "pg", "\"many\"").n, 20000);
}

static void test_columns_follow_their_source(void **state)
{
	static const struct {
		const char *pg, *my, *values, *line;
	} steps[] = {
		{"ADD more int", "ADD more int", "10, 'x', 1, 7",
		 " insert id=10 note=\"x\" size=1 more=7 |"},
		{"DROP size", "DROP size", "11, 'x', 8",
		 " insert id=11 note=\"x\" more=8 |"},
		{"ALTER note TYPE varchar(40)", "MODIFY note varchar(40)",
		 "12, 'x', 9", "(40) "},
		{"ALTER more TYPE text", "MODIFY more text", "13, 'x', 'y'",
		 " insert id=13 note=\"x\" more=\"y\" |"},
		{"ADD tier int NOT NULL DEFAULT 5",
		 "ADD tier int NOT NULL DEFAULT 5", "14, 'x', 'y', 6",
		 " insert id=14 note=\"x\" more=\"y\" tier=6 |"},
		{"ALTER note TYPE varchar(30) USING upper(note)",
		 "MODIFY note char(30)", "15, 'x', 'y', 6", " insert id=15 "},
	};

	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		link_oncef(&r.a,
			   "ALTER TABLE item %s; INSERT INTO item VALUES (%s)",
			   steps[i].pg, steps[i].values);
		link_oncef(&r.b,
			   "ALTER TABLE item %s; INSERT INTO item VALUES (%s)",
			   steps[i].my, steps[i].values);

		wait_line("pg", steps[i].line);
		wait_line("my", steps[i].line);
	}
}

/* Nor for those of the case before. */
static void test_alter_mends_a_copy_and_sends_no_row_again(void **state)
{
	link_once(&r.a,
		  "ALTER TABLE price ALTER cents TYPE int USING cents * 100;"
		  "INSERT INTO price VALUES (0, 0)");
	acts_wait_number(&r.stage, &r.b, "SELECT max(cents) FROM price", 700);
	link_once(&r.b, "ALTER TABLE price ADD tax int");
	link_once(&r.a, "ALTER TABLE price ADD tax int DEFAULT 19;"
			"INSERT INTO price VALUES (2, 2, 0)");
	acts_wait_number(&r.stage, &r.b, "SELECT sum(tax) FROM price", 38);

	link_once(&r.a, "INSERT INTO price VALUES (3, 3, 0)");
	link_once(&r.b, "DELETE FROM item WHERE id = 15");
	wait_line("mix", " insert id=3 ");
	wait_line("pg", "price insert id=3 ");
	wait_line("my", " delete key=15 ");
	assert_int_equal(lines_find(&r.stage, "mix", " read ").n, 1);
	assert_int_equal(lines_find(&r.stage, "pg", " read ").n, 4);
	assert_int_equal(lines_find(&r.stage, "my", " read ").n, 3);
	stage_wait_logged(&r.stage, "event=table_altered ");
	stage_wait_logged(&r.stage, "they are not re-sent to mix");
	stage_wait_logged(&r.stage, "they are not re-sent to my");
	stage_wait_logged(&r.stage, "in existing rows are not sent to pg");
}

static void test_gap_is_healed_by_all_rows(void **state)
{
	const int n = lines_find(&r.stage, "pg", "item read id=2 ").n;

	rig_run_as_admin(&r, 0, LOSE_SLOT);

	lines_wait_for(&r.stage, "pg", "item read id=2 ", n + 1);
	acts_wait_event(&r.stage, "gap_healed");
	const struct acts_said said =
		acts_synodctl(&r.stage, SYNODCTL_PATH, "gap list a");
	assert_null(strstr(said.text, "resent"));
	free(said.text);
}

static void test_later_target_is_loaded_alone(void **state)
{
	link_once(&r.a, "DELETE FROM \"Page\"");
	wait_line("pg", " delete key=2 ");
	const int n = lines_find(&r.stage, "pg", "item read id=2 ").n;

	define("[pg, late]");

	wait_line("late", "item read id=5 ");
	link_once(&r.a, "INSERT INTO item VALUES (20, 'behind', 1)");
	wait_line("pg", "\"behind\"");
	assert_int_equal(lines_find(&r.stage, "pg", "item read id=2 ").n, n);
}

static void test_places_only_rise(void **state)
{
	lines_expect_rising(&r.stage, "pg");
	lines_expect_rising(&r.stage, "my");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_load_says_where_it_begins_and_ends),
		cmocka_unit_test(
			test_each_change_comes_with_its_old_row_and_place),
		cmocka_unit_test(
			test_key_changes_in_two_rows_without_the_large_value),
		cmocka_unit_test(test_large_old_value_comes_with_its_content),
		cmocka_unit_test(test_replayed_letters_are_as_they_were_made),
		cmocka_unit_test(test_large_transaction_keeps_its_order),
		cmocka_unit_test(test_later_target_is_loaded_alone),
		cmocka_unit_test(test_columns_follow_their_source),
		cmocka_unit_test(
			test_alter_mends_a_copy_and_sends_no_row_again),
		cmocka_unit_test(test_places_only_rise),
		cmocka_unit_test(test_gap_is_healed_by_all_rows),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
