/* A side that has nothing gets the tables of the other one, with what refers to
 * what, and then their rows. */
#include <stdio.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

/* Two of them refer to each other, one to itself; the order of their names
 * would not do. */
#define TEAM                                                               \
	"CREATE TABLE team (id INTEGER PRIMARY KEY, name VARCHAR(40) NOT " \
	"NULL DEFAULT 'it''s new' UNIQUE, chief INTEGER"
#define CHIEF "FOREIGN KEY (chief) REFERENCES worker(id)"
static const char *const schema[] = {
	"CREATE TABLE worker (id INTEGER PRIMARY KEY, team INTEGER, boss "
	"INTEGER, FOREIGN KEY (team) REFERENCES team(id), FOREIGN KEY (boss) "
	"REFERENCES worker(id))",
	"CREATE TABLE part (id INTEGER PRIMARY KEY, price REAL DEFAULT 0.5, "
	"note TEXT)",
	"CREATE TABLE line (job INTEGER NOT NULL, part INTEGER NOT NULL, n "
	"INTEGER, PRIMARY KEY (job, part), FOREIGN KEY (job) REFERENCES "
	"worker(id), FOREIGN KEY (part) REFERENCES part(id) ON DELETE "
	"CASCADE)",
};
static const char *const rows[] = {
	"INSERT INTO team VALUES (1, 'a', NULL), (2, 'b', NULL)",
	"INSERT INTO worker VALUES (1, 1, NULL), (2, 2, 1), (3, 1, 2)",
	"UPDATE team SET chief = id",
	"INSERT INTO part VALUES (1, 1.5, 'x'), (2, 2.5, NULL)",
	"INSERT INTO line VALUES (1, 1, 10), (3, 2, 20)",
};

static void create(const struct side *s)
{
	bool is_sqlite = s->kind == SIDE_SQLITE;
	bool is_mariadb = s->kind == SIDE_MARIADB;

	link_once(s, is_sqlite ? TEAM ", " CHIEF ")" : TEAM ")");
	for (size_t i = 0; i < sizeof schema / sizeof schema[0]; i++)
		link_once(s, schema[i]);
	if (!is_sqlite)
		link_once(s, "ALTER TABLE team ADD " CHIEF);
	link_once(s, is_mariadb ? "CREATE TABLE `Odd one` (id INTEGER PRIMARY "
				  "KEY, `a b` TEXT)"
				: "CREATE TABLE \"Odd one\" (id INTEGER "
				  "PRIMARY KEY, \"a b\" TEXT)");
	link_once(s, is_mariadb ? "INSERT INTO `Odd one` VALUES (1, 'it''s')"
				: "INSERT INTO \"Odd one\" VALUES (1, "
				  "'it''s')");
	if (s->kind == SIDE_POSTGRES)
		link_once(s, "ALTER TABLE team REPLICA IDENTITY FULL; ALTER "
			     "TABLE part REPLICA IDENTITY FULL; ALTER TABLE "
			     "\"Odd one\" REPLICA IDENTITY FULL");
	for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
		link_once(s, rows[i]);
}

static const char ALL[] =
	"SELECT 1 AS t, id AS a, chief AS b FROM team UNION ALL SELECT 2, id, "
	"team FROM worker UNION ALL SELECT 3, id, boss FROM worker UNION ALL "
	"SELECT 4, id, length(note) FROM part UNION ALL SELECT 5, part, n FROM "
	"line ORDER BY 1, 2, 3";

static void define(struct rig *r)
{
	char text[8192];

	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n%s%ssyncs:\n  pair:\n    between: "
		 "[a, b]\n    tables: all\n",
		 r->a.yaml, r->b.yaml);
	acts_define_creating(&r->stage, text);
}

/* What a side is asked: how many foreign keys it has, and for a text. */
static const char *const count_keys[] = {
	[SIDE_SQLITE] =
		"SELECT count(*) FROM sqlite_schema s, "
		"pragma_foreign_key_list(s.name) WHERE s.type = 'table'",
	[SIDE_POSTGRES] =
		"SELECT count(*) FROM pg_constraint WHERE contype = 'f'",
	[SIDE_MARIADB] = "SELECT count(*) FROM information_schema."
			 "referential_constraints WHERE constraint_schema = "
			 "DATABASE()",
};
static const char *const odd_length[] = {
	[SIDE_SQLITE] =
		"SELECT coalesce(sum(length(\"a b\")), 0) FROM \"Odd one\"",
	[SIDE_POSTGRES] =
		"SELECT coalesce(sum(length(\"a b\")), 0) FROM \"Odd one\"",
	[SIDE_MARIADB] =
		"SELECT coalesce(sum(length(`a b`)), 0) FROM `Odd one`",
};

static void try_pair(enum side_kind from, enum side_kind into)
{
	struct rig r;

	rig_open(&r, from, into);
	create(&r.a);
	if (into == SIDE_POSTGRES)
		link_once(&r.b, "GRANT CREATE ON SCHEMA public TO synod");
	define(&r);
	stage_wait_running(&r.stage);
	rig_wait_equal(&r, ALL);
	acts_wait_number(&r.stage, &r.b, count_keys[into], 5);
	acts_wait_number(&r.stage, &r.b, odd_length[into], 4);
	/* And back: what was made there takes part in both directions. */
	link_once(&r.b, "INSERT INTO worker VALUES (4, 1, 3)");
	link_once(&r.b, "UPDATE part SET note = 'longer' WHERE id = 2");
	rig_wait_equal(&r, ALL);
	/* Again: nothing is left to be made. */
	define(&r);
	rig_finish(&r);
}

static void test_postgres_gets_what_it_lacks(void **state)
{
	try_pair(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_mariadb_gets_what_it_lacks(void **state)
{
	try_pair(SIDE_POSTGRES, SIDE_MARIADB);
}

/* What PostgreSQL keeps beside its tables: all of it in a database that has
 * nothing, and rows that refer to each other in a circle. */
static void test_schemas_and_types_come_along(void **state)
{
	static const char *const made[] = {
		"CREATE SCHEMA sales",
		"CREATE TYPE sales.state AS ENUM ('new', 'it''s: paid')",
		"CREATE TYPE size AS (wide integer, high integer)",
		"CREATE DOMAIN cents AS bigint CHECK (value >= 0)",
		"CREATE TABLE sales.item (id integer PRIMARY KEY, s "
		"sales.state, old sales.state[], z size, price cents, rest "
		"cents[], next integer REFERENCES sales.item DEFERRABLE "
		"INITIALLY DEFERRED)",
		"ALTER TABLE sales.item REPLICA IDENTITY FULL",
		"GRANT USAGE ON SCHEMA sales TO synod",
		"GRANT ALL ON sales.item TO synod",
		("INSERT INTO sales.item VALUES (1, 'new', '{new}', '(1,2)', "
		 "5, '{7}', 2), (2, 'it''s: paid', NULL, NULL, NULL, NULL, "
		 "1)")};
	static const char all[] = "SELECT id, s, old, z, price, rest, next "
				  "FROM sales.item ORDER BY id";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	for (size_t i = 0; i < sizeof made / sizeof made[0]; i++)
		link_once(&r.a, made[i]);
	link_once(&r.b, "GRANT CREATE ON SCHEMA public TO synod");
	define(&r);
	rig_wait_equal(&r, all);
	acts_wait_number(&r.stage, &r.b,
			 "SELECT count(*) FROM pg_constraint WHERE condeferred",
			 1);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_gets_what_it_lacks),
		cmocka_unit_test(test_mariadb_gets_what_it_lacks),
		cmocka_unit_test(test_schemas_and_types_come_along),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
