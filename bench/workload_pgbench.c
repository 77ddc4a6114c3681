/* The TPC-B-like tables and transaction of pgbench: three updates of a balance
 * and an insert into a table without a key. There are no foreign keys. */
#include "bench/workload.h"

/* One branch for 100,000 accounts, and at least one for each side. */
#define SIZES "n_branches integer := greatest(2, n_rows / 100000); "

static const char tables[] =
	"CREATE TABLE pgbench_branches (bid integer PRIMARY KEY, "
	"bbalance integer, filler char(88));"
	"CREATE TABLE pgbench_tellers (tid integer PRIMARY KEY, bid integer, "
	"tbalance integer, filler char(84));"
	"CREATE TABLE pgbench_accounts (aid integer PRIMARY KEY, bid integer, "
	"abalance integer, filler char(84));"
	"CREATE TABLE pgbench_history (tid integer, bid integer, aid integer, "
	"delta integer, mtime timestamp, filler char(22));"
	"ALTER TABLE pgbench_history REPLICA IDENTITY FULL";

/* clang-format off */
static const char fill[] =
	"CREATE PROCEDURE fill(n_rows bigint) LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
	"BEGIN "
		"INSERT INTO pgbench_branches SELECT i, 0 "
			"FROM generate_series(1, n_branches) i; "
		"INSERT INTO pgbench_tellers SELECT i, (i + 9) / 10, 0 "
			"FROM generate_series(1, 10 * n_branches) i; "
		"INSERT INTO pgbench_accounts "
			"SELECT i, (i - 1) * n_branches / n_rows + 1, 0, '' "
			"FROM generate_series(1, n_rows) i; "
	"END $$";
/* clang-format on */

/* clang-format off */
static const char transact[] =
	"CREATE FUNCTION transact(n_rows bigint, side integer, n_sides integer) "
	"RETURNS integer LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
		"account integer := pick(n_rows, side, n_sides); "
		"teller integer := pick(10 * n_branches, side, n_sides); "
		"branch integer := pick(n_branches, side, n_sides); "
		"amount integer := pick(10001, 0, 1) - 5001; "
	"BEGIN "
		"UPDATE pgbench_accounts SET abalance = abalance + amount WHERE aid = account; "
		"UPDATE pgbench_tellers SET tbalance = tbalance + amount WHERE tid = teller; "
		"UPDATE pgbench_branches SET bbalance = bbalance + amount WHERE bid = branch; "
		"INSERT INTO pgbench_history "
			"VALUES (teller, branch, account, amount, localtimestamp); "
		"RETURN 4; "
	"END $$";
/* clang-format on */

static const char *const scripts[] = {tables, fill, transact, NULL};

const struct workload workload_pgbench = {
	.name = "pgbench",
	.kind = SIDE_POSTGRES,
	.n_rows = 200000,
	.tables = {"pgbench_branches", "pgbench_tellers", "pgbench_accounts",
		   "pgbench_history", WORKLOAD_MARKS},
	.scripts = scripts,
	.two_way_script =
		"ALTER TABLE pgbench_history REPLICA IDENTITY DEFAULT, "
		"ADD hid uuid PRIMARY KEY DEFAULT md5(random()::text)::uuid"};
