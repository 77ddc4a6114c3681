/* `tables: all` between real servers that name things in their own ways: what
 * all sides have is kept equal, a table that both get later joins by itself,
 * and one that cannot take part costs only itself. */

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

static const char LINES[] =
	"    between: [a, b]\n"
	"    tables: [all, { table: film, except: [note] }]\n"
	"    except: [log_*]\n"
	"    names: alike\n";

static const char MADE_A[] =
	"CREATE TABLE invoice_line (invoice_line_id int PRIMARY KEY, qty int);"
	"CREATE TABLE film (id int PRIMARY KEY, length int, note int);"
	"CREATE TABLE log_a (id int PRIMARY KEY);"
	"CREATE TABLE visit (page int);"
	"INSERT INTO invoice_line VALUES (1, 10);"
	"INSERT INTO film VALUES (1, 90, 7);"
	"INSERT INTO log_a VALUES (1)";
static const char *const MADE_B[] = {
	"CREATE TABLE InvoiceLine (InvoiceLineId INT PRIMARY KEY, Qty INT)",
	"CREATE TABLE film (id INT PRIMARY KEY, length INT, note INT)",
	"CREATE TABLE log_a (id INT PRIMARY KEY)",
	"CREATE TABLE visit (page INT)",
	"INSERT INTO InvoiceLine VALUES (2, 20)",
};

static void test_all_tables_and_those_that_come(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_MARIADB);
	struct side_link *a = link_dial(&r.a), *b = link_dial(&r.b);
	link_must(a, MADE_A);
	for (size_t i = 0; i < sizeof MADE_B / sizeof MADE_B[0]; i++)
		link_must(b, MADE_B[i]);
	rig_sync(&r, LINES);
	acts_wait_number(&r.stage, &r.a, "SELECT sum(qty) FROM invoice_line",
			 30);
	acts_wait_number(&r.stage, &r.b, "SELECT sum(Qty) FROM InvoiceLine",
			 30);
	acts_wait_number(&r.stage, &r.b,
			 "SELECT count(*) FROM film WHERE length = 90 AND note "
			 "IS NULL",
			 1);
	/* On one side first: it has to wait for the other. */
	link_must(a, "CREATE TABLE public.late (id int PRIMARY KEY, v int); "
		     "INSERT INTO public.late VALUES (1, 5)");
	link_must(b, "CREATE TABLE Late (ID INT PRIMARY KEY, V INT)");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM Late", 1);
	link_must(b, "INSERT INTO Late VALUES (2, 6)");
	acts_wait_number(&r.stage, &r.a, "SELECT sum(v) FROM public.late", 11);
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM log_a", 0);
	side_hang_up(a);
	side_hang_up(b);
	rig_close(&r);
}

static void test_all_leaves_out_what_sqlite_cannot_take(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r,
		     "CREATE TABLE book (id INT PRIMARY KEY);"
		     "CREATE TABLE tag (name TEXT COLLATE NOCASE PRIMARY KEY)");
	link_once(&r.a, "INSERT INTO book VALUES (1)");
	rig_define(&r, "    between: [a, b]\n    tables: all\n");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM book", 1);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_tables_and_those_that_come),
		cmocka_unit_test(test_all_leaves_out_what_sqlite_cannot_take),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
