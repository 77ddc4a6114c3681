/* Two sides change what belongs together, and neither knows of the other yet.
 * All of it comes together again, and only what a person must decide waits for
 * one. */

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

static const char ALL[] = "SELECT 1, id, 0 FROM customer UNION ALL SELECT 2, "
			  "id, customer FROM invoice ORDER BY 1, 2";
static const char SEATS[] = "SELECT id, seat FROM guest ORDER BY id";

static void open_pair(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	rig_run_both(r, "CREATE TABLE customer(id INTEGER PRIMARY KEY)");
	rig_run_both(r, "CREATE TABLE invoice(id INTEGER PRIMARY KEY, customer "
			"INTEGER NOT NULL, FOREIGN KEY (customer) REFERENCES "
			"customer(id) ON UPDATE CASCADE)");
	rig_run_both(r, "CREATE TABLE guest(id INTEGER PRIMARY KEY, seat "
			"INTEGER UNIQUE)");
	link_once(&r->a, "INSERT INTO customer VALUES (1), (2), (3)");
	rig_define(r, "    between: [a, b]\n    tables: [customer, invoice, "
		      "guest]\n");
	rig_wait_equal(r, ALL);
	stage_wait_running(&r->stage);
}

static void try_kinds(enum side_kind a, enum side_kind b)
{
	struct rig r;

	open_pair(&r, a, b);
	/* It stays for its invoice. */
	rig_write_apart(&r, "DELETE FROM customer WHERE id = 1",
			"INSERT INTO invoice VALUES (10, 1)");
	acts_wait_number(&r.stage, &r.a,
			 "SELECT count(*) FROM invoice WHERE customer = 1", 1);
	rig_wait_equal(&r, ALL);
	/* The invoice goes along. */
	rig_write_apart(&r, "UPDATE customer SET id = 12 WHERE id = 2",
			"INSERT INTO invoice VALUES (20, 2)");
	acts_wait_number(&r.stage, &r.a,
			 "SELECT count(*) FROM invoice WHERE customer = 12", 1);
	rig_wait_equal(&r, ALL);
	acts_wait_letters(&r.stage, 0);
	rig_finish(&r);
}

static void test_parents_and_children_come_together(void **state)
{
	try_kinds(SIDE_POSTGRES, SIDE_MARIADB);
}

static void test_parents_and_children_come_together_in_sqlite(void **state)
{
	try_kinds(SIDE_POSTGRES, SIDE_SQLITE);
}

/* Who gives the value up need not say so. */
static void test_a_clash_is_over_when_one_gives_way(void **state)
{
	struct rig r;

	open_pair(&r, SIDE_POSTGRES, SIDE_MARIADB);
	rig_write_apart(&r, "INSERT INTO guest VALUES (1, 7)",
			"INSERT INTO guest VALUES (2, 7)");
	answer_free(acts_wait_conflicts(&r.stage, 1));
	link_once(&r.b, "UPDATE guest SET seat = 8 WHERE id = 2");
	acts_wait_number(&r.stage, &r.a, "SELECT count(*) FROM guest", 2);
	rig_wait_equal(&r, SEATS);
	answer_free(acts_wait_conflicts(&r.stage, 0));
	acts_wait_letters(&r.stage, 0);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_parents_and_children_come_together),
		cmocka_unit_test(
			test_parents_and_children_come_together_in_sqlite),
		cmocka_unit_test(test_a_clash_is_over_when_one_gives_way),
	};

	return cmocka_run_group_tests_name("e2e.apart", tests, NULL, NULL);
}
