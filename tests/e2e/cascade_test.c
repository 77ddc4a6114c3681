/* A parent goes on one side while the other one works on its children: what the
 * foreign keys of either make of that, both end with the same. */

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

static const char ALL[] =
	"SELECT 1, id, n FROM shop UNION ALL SELECT 2, id, shop FROM orders "
	"UNION ALL SELECT 3, id, orders FROM line UNION ALL SELECT 4, id, "
	"orders FROM note ORDER BY 1, 2";

/* What b's load has read comes back to a, and would bring rows there that a has
 * deleted by then: a row from b is waited for, which comes behind it. */
static void load_and_pause(struct rig *r, const char *rows)
{
	rig_run_both(r, "CREATE TABLE last(id INTEGER PRIMARY KEY)");
	rig_define(r, "    between: [a, b]\n    tables: all\n");
	rig_wait_equal(r, rows);
	stage_wait_running(&r->stage);
	link_once(&r->b, "INSERT INTO last VALUES (1)");
	acts_wait_number(&r->stage, &r->a, "SELECT count(*) FROM last", 1);
	acts_pause(&r->stage, "pair", "", true);
	acts_wait_view(&r->stage,
		       &(struct acts_view){"pair", "paused", "", ""});
}

static void begin(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	rig_run_both(
		r,
		"CREATE TABLE shop(id INTEGER PRIMARY KEY, n INTEGER);"
		"CREATE TABLE orders(id INTEGER PRIMARY KEY, shop INTEGER, "
		"FOREIGN KEY (shop) REFERENCES shop(id) ON DELETE CASCADE);"
		"CREATE TABLE line(id INTEGER PRIMARY KEY, orders INTEGER, "
		"FOREIGN KEY (orders) REFERENCES orders(id) ON DELETE CASCADE);"
		"CREATE TABLE note(id INTEGER PRIMARY KEY, orders INTEGER, "
		"FOREIGN KEY (orders) REFERENCES orders(id) ON DELETE SET "
		"NULL)");
	link_once(&r->a, "INSERT INTO shop VALUES (1, 0), (2, 0);"
			 "INSERT INTO orders VALUES (1, 1);"
			 "INSERT INTO line VALUES (1, 1);"
			 "INSERT INTO note VALUES (1, 1)");
	load_and_pause(r, ALL);
}

/* Both sides have this line and the note of its number, and no others. */
static void end_with(struct rig *r, int64_t id)
{
	const struct side *sides[] = {&r->a, &r->b};

	acts_pause(&r->stage, "pair", "", false);
	rig_wait_equal(r, ALL);
	for (int i = 0; i < 2; i++) {
		acts_wait_number(&r->stage, sides[i],
				 "SELECT coalesce(sum(id), 0) FROM line", id);
		acts_wait_number(&r->stage, sides[i],
				 "SELECT coalesce(sum(id), 0) FROM note WHERE "
				 "orders = 1",
				 id);
	}
	acts_wait_letters(&r->stage, 0);
	rig_finish(r);
}

/* Our own DELETE takes the new children along, and their stream says nothing.
 */
static void replace_parent(enum side_kind kind)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, kind);
	link_once(&r.a, "REPLACE INTO orders VALUES (1, 2)");
	link_once(&r.b, "INSERT INTO line VALUES (2, 1); INSERT INTO note "
			"VALUES (2, 1)");
	end_with(&r, 2);
}

static void test_children_outlive_a_replace_in_postgres(void **state)
{
	replace_parent(SIDE_POSTGRES);
}

static void test_children_outlive_a_replace_in_sqlite(void **state)
{
	replace_parent(SIDE_SQLITE);
}

/* No change ever names the line or the note. */
static void test_children_come_back_with_a_parent_that_moved_out(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_SQLITE);
	link_once(&r.a, "DELETE FROM shop WHERE id = 1");
	link_once(&r.b, "UPDATE orders SET shop = 2");
	end_with(&r, 1);
}

/* As fixtures are loaded. */
static void test_children_outlive_a_delete_without_checks(void **state)
{
	struct rig r;

	begin(&r, SIDE_MARIADB, SIDE_SQLITE);
	acts_pause(&r.stage, "pair", "", false);
	link_once(&r.a, "SET foreign_key_checks = 0; DELETE FROM orders");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM orders", 0);
	link_once(&r.a, "INSERT INTO orders VALUES (1, 1)");
	end_with(&r, 1);
}

static void test_an_edit_follows_a_key_that_went_along(void **state)
{
	static const char lines[] = "SELECT * FROM line";
	struct rig r;

	rig_open(&r, SIDE_MARIADB, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE orders(id INTEGER PRIMARY KEY);"
			 "CREATE TABLE line(orders INTEGER, n INTEGER, qty "
			 "INTEGER, PRIMARY KEY (orders, n), FOREIGN KEY "
			 "(orders) REFERENCES orders(id) ON UPDATE CASCADE)");
	link_once(&r.a, "INSERT INTO orders VALUES (1); INSERT INTO line "
			"VALUES (1, 1, 0)");
	load_and_pause(&r, lines);
	link_once(&r.a, "UPDATE orders SET id = 2");
	link_once(&r.b, "UPDATE line SET qty = 7");
	acts_pause(&r.stage, "pair", "", false);
	acts_wait_number(&r.stage, &r.a,
			 "SELECT qty FROM line WHERE orders = 2", 7);
	rig_wait_equal(&r, lines);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_children_outlive_a_replace_in_postgres),
		cmocka_unit_test(test_children_outlive_a_replace_in_sqlite),
		cmocka_unit_test(
			test_children_come_back_with_a_parent_that_moved_out),
		cmocka_unit_test(test_children_outlive_a_delete_without_checks),
		cmocka_unit_test(test_an_edit_follows_a_key_that_went_along),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
