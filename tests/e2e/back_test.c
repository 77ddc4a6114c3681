/* Two-way tables are taken out of the definition and put back: what each side
 * did meanwhile is made up for. */
#include <stdlib.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

static const char WITH[] = "    between: [a, b]\n    tables: all\n";
static const char WITHOUT[] = "    between: [a, b]\n    tables: [calm]\n";
static const char ROWS[] = "SELECT 1, id, n FROM bill UNION ALL SELECT 2, id, "
			   "bill FROM line ORDER BY 1, 2";
/* A digit for each of the bills 1 to 9: its n. */
static const char DIGITS[] = "SELECT coalesce(sum(n * weight), 0) FROM bill";

/* The tasks of both have begun anew. */
static void wait_begun(struct rig *r)
{
	link_once(&r->a, "INSERT INTO calm VALUES (1)");
	link_once(&r->b, "INSERT INTO calm VALUES (2)");
	rig_wait_equal(r, "SELECT id FROM calm ORDER BY id");
}

static void take_out(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	rig_run_both(r, "CREATE TABLE calm(id INTEGER PRIMARY KEY);"
			"CREATE TABLE bill(id INTEGER PRIMARY KEY, weight "
			"INTEGER, n INTEGER);"
			"CREATE TABLE line(id INTEGER PRIMARY KEY, bill "
			"INTEGER, FOREIGN KEY (bill) REFERENCES bill(id))");
	link_once(&r->a, "INSERT INTO bill VALUES (1, 100000000, 1), (2, "
			 "10000000, 1), (3, 1000000, 1), (4, 100000, 1), (5, "
			 "10000, 1), (6, 1000, 1), (7, 100, 1);"
			 "INSERT INTO line VALUES (1, 1), (2, 2), (7, 7)");
	rig_define(r, WITH);
	acts_wait_number(&r->stage, &r->b, "SELECT count(*) FROM line", 3);
	rig_wait_equal(r, ROWS);
	stage_wait_running(&r->stage);
	rig_define(r, WITHOUT);
	wait_begun(r);
}

static void end_with(struct rig *r, int64_t digits, int64_t lines)
{
	acts_wait_number(&r->stage, &r->a, DIGITS, digits);
	acts_wait_number(&r->stage, &r->a, "SELECT sum(id) FROM line", lines);
	rig_wait_equal(r, ROWS);
	acts_wait_letters(&r->stage, 0);
	rig_finish(r);
}

static void work_apart(enum side_kind a, enum side_kind b)
{
	struct rig r;

	take_out(&r, a, b);
	link_once(&r.a, "DELETE FROM line WHERE id = 1;"
			"DELETE FROM bill WHERE id IN (1, 5);"
			"UPDATE bill SET n = 2 WHERE id IN (3, 6, 7);"
			"INSERT INTO bill VALUES (8, 10, 2);"
			"INSERT INTO line VALUES (80, 8)");
	link_once(&r.b, "DELETE FROM line WHERE id = 2;"
			"DELETE FROM bill WHERE id IN (2, 6);"
			"UPDATE bill SET n = 3 WHERE id IN (4, 5, 7);"
			"INSERT INTO bill VALUES (9, 1, 3);"
			"INSERT INTO line VALUES (900, 9)");

	rig_define(&r, WITH);

	/* A change outlives a delete; of two changes the first side's counts.
	 */
	end_with(&r, 2332223, 987);
}

static void test_postgres_and_mariadb_make_up_for_it(void **state)
{
	work_apart(SIDE_POSTGRES, SIDE_MARIADB);
}

static void test_mariadb_and_sqlite_make_up_for_it(void **state)
{
	work_apart(SIDE_MARIADB, SIDE_SQLITE);
}

static void test_sqlite_and_postgres_make_up_for_it(void **state)
{
	work_apart(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_a_side_that_was_emptied_is_filled_again(void **state)
{
	struct rig r;

	take_out(&r, SIDE_SQLITE, SIDE_SQLITE);
	link_once(&r.a, "DELETE FROM line; DELETE FROM bill");

	rig_define(&r, WITH);

	end_with(&r, 111111100, 10);
}

/* The row is told at once; that its child went before, when b has its turn. */
static void test_a_row_may_be_deleted_before_its_child_is_healed(void **state)
{
	struct rig r;

	take_out(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	link_once(&r.b, "DELETE FROM line WHERE id = 1");
	rig_define(&r, WITH);
	link_once(&r.b, "UPDATE bill SET n = 2 WHERE id = 7");
	acts_wait_number(&r.stage, &r.a, DIGITS, 111111200);

	link_once(&r.b, "DELETE FROM bill WHERE id = 1");

	end_with(&r, 11111200, 9);
}

static void test_it_may_be_taken_out_again_before_it_has_healed(void **state)
{
	struct rig r;

	take_out(&r, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&r.b, "DELETE FROM bill WHERE id = 3; UPDATE bill SET n = 2 "
			"WHERE id = 4");
	rig_define(&r, WITH);
	rig_define(&r, WITHOUT);

	rig_define(&r, WITH);

	end_with(&r, 110211100, 10);
}

static void test_two_new_rows_of_one_number_are_left_to_a_person(void **state)
{
	static const char with[] = "    between: [a, b]\n    tables: all\n    "
				   "initial: {authority: a}\n";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(
		&r,
		"CREATE TABLE calm(id INTEGER PRIMARY KEY); CREATE TABLE t(id "
		"serial PRIMARY KEY, n INTEGER); INSERT INTO t(n) VALUES (0)");
	link_once(&r.a, "UPDATE t SET n = 1");
	rig_define(&r, with);
	acts_wait_number(&r.stage, &r.b, "SELECT n FROM t", 1);
	stage_wait_running(&r.stage);
	rig_define(&r, WITHOUT);
	wait_begun(&r);
	link_once(&r.a, "UPDATE t SET n = 2; INSERT INTO t(n) VALUES (10)");
	link_once(&r.b, "INSERT INTO t(n) VALUES (20)");

	rig_define(&r, with);

	acts_wait_number(&r.stage, &r.b, "SELECT sum(n) FROM t", 12);
	acts_resolve_only(&r.stage, "b");
	acts_wait_number(&r.stage, &r.a, "SELECT sum(n) FROM t", 22);
	acts_wait_number(&r.stage, &r.b, "SELECT sum(n) FROM t", 22);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_and_mariadb_make_up_for_it),
		cmocka_unit_test(test_mariadb_and_sqlite_make_up_for_it),
		cmocka_unit_test(test_sqlite_and_postgres_make_up_for_it),
		cmocka_unit_test(test_a_side_that_was_emptied_is_filled_again),
		cmocka_unit_test(
			test_a_row_may_be_deleted_before_its_child_is_healed),
		cmocka_unit_test(
			test_it_may_be_taken_out_again_before_it_has_healed),
		cmocka_unit_test(
			test_two_new_rows_of_one_number_are_left_to_a_person),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
