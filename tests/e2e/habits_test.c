/* What frameworks and administrators have made a habit of, each on a small
 * table: both sides end as the application expects them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

#define ALL "    between: [a, b]\n    tables: all\n"

static void load(struct rig *r, const char *lines)
{
	rig_define(r, lines);
	rig_wait_equal(r, "SELECT id FROM t ORDER BY id");
	stage_wait_running(&r->stage);
}

static void write_apart(struct rig *r, const char *at_a, const char *at_b)
{
	acts_pause(&r->stage, "pair", "", true);
	acts_wait_view(&r->stage,
		       &(struct acts_view){"pair", "paused", "", ""});
	link_once(&r->a, at_a);
	link_once(&r->b, at_b);
	acts_pause(&r->stage, "pair", "", false);
}

static void test_moments_keep_the_form_of_their_column(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	link_once(&r.a,
		  "CREATE TABLE t (id INT PRIMARY KEY, sequelize DATETIME, "
		  "django DATETIME, iso DATETIME, prisma DATETIME);"
		  "INSERT INTO t VALUES (1, '2026-12-24 04:28:24.738 +00:00', "
		  "'2026-12-24 04:28:24.738120', '2026-12-24T04:28:24.738Z', "
		  "1798086504738)");
	link_once(&r.b,
		  "CREATE TABLE t (id int PRIMARY KEY, sequelize timestamptz, "
		  "django timestamptz, iso timestamp, prisma timestamp)");
	load(&r, ALL);
	link_once(&r.b, "UPDATE t SET sequelize = sequelize + '262 ms', iso = "
			"prisma + '2 ms', prisma = iso + '1 ms'");
	acts_wait_number(
		&r.stage, &r.a,
		"SELECT count(*) FROM t WHERE sequelize = '2026-12-24 "
		"04:28:25.000 +00:00' AND django = '2026-12-24 "
		"04:28:24.738120' AND iso = '2026-12-24T04:28:24.740Z' AND "
		"prisma = 1798086504739",
		1);
	rig_close(&r);
}

static void test_columns_of_a_check_are_merged_as_one(void **state)
{
	static const enum side_kind kinds[] = {SIDE_SQLITE, SIDE_POSTGRES,
					       SIDE_MARIADB};
	struct rig r;

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
		rig_open(&r, kinds[i], SIDE_SQLITE);
		link_once(&r.a, "CREATE TABLE t (id INT PRIMARY KEY, net INT, "
				"tax INT, gross INT, note INT CHECK (note > "
				"0), CHECK (net + tax = gross)); INSERT INTO t "
				"VALUES (1, 100, 19, 119, 1)");
		link_once(&r.b, "CREATE TABLE t (id INT PRIMARY KEY, net INT, "
				"tax INT, gross INT, note INT)");
		load(&r, ALL);
		write_apart(&r, "UPDATE t SET net = 200, gross = 219, note = 2",
			    "UPDATE t SET tax = 7, gross = 107");
		rig_wait_equal(&r, "SELECT * FROM t");
		acts_wait_number(&r.stage, &r.b, "SELECT note FROM t", 2);
		rig_finish(&r);
	}
}

/* Its gap goes with its pause. Were it left all the same, nothing would explain
 * it but an older server, whose rows lose. */
static void test_a_rebuilt_table_costs_the_others_nothing(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY, n INT); CREATE "
			 "TABLE other (id INT PRIMARY KEY)");
	link_once(&r.a, "INSERT INTO t VALUES (1, 0)");
	load(&r, ALL);
	link_once(&r.a, "DROP TABLE other; CREATE TABLE public.other (id INT "
			"PRIMARY KEY)");
	stage_wait_logged(&r.stage, "event=gap_found ");
	link_once(&r.a, "UPDATE t SET n = 1");
	acts_wait_number(&r.stage, &r.b, "SELECT n FROM t", 1);
	rig_close(&r);
}

/* Nobody is asked, and what the application does right behind it counts. */
static void rebuild_by_copy(enum side_kind kind, const char *make_copy)
{
	static const char rows[] = "SELECT * FROM t ORDER BY id";
	struct rig r;

	rig_open(&r, kind, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY, n INT)");
	link_once(&r.a, "INSERT INTO t VALUES (1, 1), (2, 2), (3, 4)");
	load(&r, ALL);

	link_once(&r.a, make_copy);
	link_once(&r.a, "INSERT INTO fresh SELECT * FROM t WHERE id > 1; DROP "
			"TABLE t; ALTER TABLE fresh RENAME TO t");
	link_once(&r.a, "UPDATE t SET n = 8 WHERE id = 2");
	link_once(&r.b, "INSERT INTO t VALUES (4, 16)");

	acts_wait_number(&r.stage, &r.b, "SELECT sum(n) FROM t", 28);
	rig_wait_equal(&r, rows);
	rig_close(&r);
}

static void test_a_table_that_is_rebuilt_by_a_copy_goes_on(void **state)
{
	rebuild_by_copy(SIDE_POSTGRES,
			"CREATE TABLE public.fresh (LIKE t INCLUDING ALL)");
	rebuild_by_copy(SIDE_MARIADB, "CREATE TABLE fresh LIKE t");
}

static const char in_place[] = "ALTER TABLE t ALTER n TYPE numeric(12,2)";
static const char by_a_copy[] =
	"CREATE TABLE public.fresh (id INT PRIMARY KEY, n numeric(12,2)); "
	"INSERT INTO fresh SELECT * FROM t; DROP TABLE t; ALTER TABLE fresh "
	"RENAME TO t";

/* A write to a fresh copy is not captured. If the other side were rebuilt
 * before that write arrived, either row could win (see story.swaps). */
static void await_uncaptured_write(struct rig *r, const char *migration)
{
	if (migration == by_a_copy)
		acts_wait_number(&r->stage, &r->b,
				 "SELECT n FROM t WHERE id = 1", 1);
}

/* Users go on writing on the side that migrates later. */
static void retype(const char *migration)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY, n INT)");
	link_once(&r.a, "INSERT INTO t VALUES (1, 0), (2, 0)");
	load(&r, ALL);

	link_once(&r.a, migration);
	link_once(&r.a, "UPDATE t SET n = 1 WHERE id = 1");
	acts_wait_pending(&r.stage, "public.t");
	await_uncaptured_write(&r, migration);
	link_once(
		&r.b,
		"UPDATE t SET n = 2 WHERE id = 2; INSERT INTO t VALUES (3, 4)");
	link_once(&r.b, migration);

	acts_wait_number(&r.stage, &r.b, "SELECT sum(n)::int FROM t", 7);
	rig_wait_equal(&r, "SELECT * FROM t ORDER BY id");
	rig_close(&r);
}

/* The stream of the later side has not come to its writes when it migrates. */
static void retype_unread(enum side_kind kind, const char *migration)
{
	struct rig r;

	rig_open(&r, kind, kind);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY, n INT)");
	link_once(&r.a, "INSERT INTO t VALUES (1, 0), (2, 0)");
	load(&r, ALL);
	link_once(&r.a, migration);
	link_once(&r.a, "UPDATE t SET n = 1 WHERE id = 1");
	acts_wait_pending(&r.stage, kind == SIDE_POSTGRES ? "public.t" : "t");
	await_uncaptured_write(&r, migration);

	stage_kill_all(&r.stage);
	link_once(
		&r.b,
		"UPDATE t SET n = 2 WHERE id = 2; INSERT INTO t VALUES (3, 4)");
	link_once(&r.b, migration);
	stage_start_all(&r.stage);

	acts_wait_number(&r.stage, &r.a, "SELECT floor(sum(n)) FROM t", 7);
	rig_wait_equal(&r, "SELECT * FROM t ORDER BY id");
	rig_close(&r);
}

static void test_postgres_is_read_in_the_type_that_it_had(void **state)
{
	retype_unread(SIDE_POSTGRES, in_place);
	retype_unread(SIDE_POSTGRES, by_a_copy);
}

static void test_mariadb_is_read_in_the_type_that_it_had(void **state)
{
	retype_unread(SIDE_MARIADB, "ALTER TABLE t MODIFY n decimal(12,2)");
}

static void test_a_column_that_gets_another_type_loses_nothing(void **state)
{
	retype(in_place);
	retype(by_a_copy);
}

static void test_a_locked_table_is_named(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY)");
	load(&r, ALL);
	struct side_link *holder = link_dial(&r.b);
	link_must(holder, "BEGIN; LOCK t IN SHARE MODE");
	link_once(&r.a, "INSERT INTO t VALUES (1)");
	stage_wait_logged(&r.stage,
			  "state=running code=locked why=\"table public.t");
	side_hang_up(holder);
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM t", 1);
	rig_close(&r);
}

/* Nothing else in it asks for old values. */
static void test_the_lock_of_a_narrow_table_counts_both(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_run_both(&r,
		     "CREATE TABLE t (id INT PRIMARY KEY, lock_version INT)");
	link_once(&r.a, "INSERT INTO t VALUES (1, 0)");
	load(&r, ALL);
	write_apart(&r, "UPDATE t SET lock_version = 1",
		    "UPDATE t SET lock_version = 2");
	acts_wait_number(&r.stage, &r.a, "SELECT lock_version FROM t", 3);
	rig_wait_equal(&r, "SELECT * FROM t");
	rig_close(&r);
}

static void test_json_of_two_sqlite_files_is_united(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY, names JSON)");
	link_once(&r.a, "INSERT INTO t VALUES (1, json_object('en', 1))");
	load(&r, ALL "    conflicts: {fields: {names: {merge: union}}}\n");
	write_apart(&r, "UPDATE t SET names = json_set(names, '$.de', 2)",
		    "UPDATE t SET names = json_set(names, '$.fr', 4)");
	rig_wait_equal(&r, "SELECT * FROM t");
	acts_wait_number(&r.stage, &r.b,
			 "SELECT sum(value) FROM t, json_each(names)", 7);
	rig_close(&r);
}

static void test_global_settings_of_mariadb_do_no_harm(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_MARIADB, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY)");
	link_once(&r.a, "INSERT INTO t SELECT seq FROM seq_1_to_5000");
	rig_run_as_admin(&r, 0,
			 "SET GLOBAL completion_type = 1, GLOBAL "
			 "max_join_size = 1000");
	rig_define(&r, ALL);
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM t", 5000);
	rig_close(&r);
}

/* Rows that arrived would be counted again if its checkpoint were lost on the
 * way, and come back as changes if it were not known for ours. */
static void test_our_table_leaves_the_database_of_mariadb(void **state)
{
	static const char lines[] =
		ALL "    conflicts: {fields: {n: {merge: add-deltas}}}\n";
	static const char ours[] =
		"SELECT count(*) FROM information_schema.tables WHERE "
		"table_schema = DATABASE() AND table_name <> 't'";
	struct rig r;

	rig_open(&r, SIDE_MARIADB, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE t (id INT PRIMARY KEY, n INT)");
	link_once(&r.b, "INSERT INTO t VALUES (1, 0)");
	load(&r, lines);
	acts_wait_number(&r.stage, &r.a, ours, 1);
	rig_run_as_admin(&r, 0, "GRANT ALL ON apart.* TO synod");
	char *end = strrchr(r.a.yaml, '}');
	(void)snprintf(end, (size_t)(r.a.yaml + sizeof r.a.yaml - end),
		       ", schema: apart }\n");

	for (int i = 0; i < 40; i++) {
		rig_run_both(&r, "UPDATE t SET n = n + 1");
		if (i == 20)
			rig_define(&r, lines);
	}

	acts_wait_number(&r.stage, &r.a, ours, 0);
	link_once(&r.b, "INSERT INTO t VALUES (2, 1000)");
	acts_wait_number(&r.stage, &r.a, "SELECT sum(n) FROM t", 1080);
	rig_wait_equal(&r, "SELECT * FROM t ORDER BY id");
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_moments_keep_the_form_of_their_column),
		cmocka_unit_test(test_columns_of_a_check_are_merged_as_one),
		cmocka_unit_test(test_a_rebuilt_table_costs_the_others_nothing),
		cmocka_unit_test(
			test_a_table_that_is_rebuilt_by_a_copy_goes_on),
		cmocka_unit_test(test_our_table_leaves_the_database_of_mariadb),
		cmocka_unit_test(
			test_a_column_that_gets_another_type_loses_nothing),
		cmocka_unit_test(test_postgres_is_read_in_the_type_that_it_had),
		cmocka_unit_test(test_mariadb_is_read_in_the_type_that_it_had),
		cmocka_unit_test(test_a_locked_table_is_named),
		cmocka_unit_test(test_the_lock_of_a_narrow_table_counts_both),
		cmocka_unit_test(test_json_of_two_sqlite_files_is_united),
		cmocka_unit_test(test_global_settings_of_mariadb_do_no_harm),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	cmocka_set_skip_filter(getenv("SYNOD_SKIP"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
