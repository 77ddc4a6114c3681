/* The transaction of sysbench's oltp_write_only on four MariaDB tables: it
 * updates an indexed column, updates another column, and deletes and reinserts
 * a row. As with the default distribution of sysbench 1.0, three in four keys
 * fall into 1% of a table. */
#include "bench/workload.h"

static const char tables[] =
	"CREATE TABLE sbtest1 (id integer AUTO_INCREMENT PRIMARY KEY, "
	"k integer NOT NULL DEFAULT 0, c char(120) NOT NULL DEFAULT '', "
	"pad char(60) NOT NULL DEFAULT '', KEY (k)) ENGINE = InnoDB;"
	"CREATE TABLE sbtest2 LIKE sbtest1; CREATE TABLE sbtest3 LIKE sbtest1;"
	"CREATE TABLE sbtest4 LIKE sbtest1";

static const char fill[] =
	"CREATE PROCEDURE fill(n_rows bigint) "
	"FOR t IN 1 .. 4 DO "
	"EXECUTE IMMEDIATE concat('INSERT INTO sbtest', t, "
	"' SELECT seq, 1 + floor(rand() * ', n_rows DIV 4, '), "
	"left(sha2(rand(), 512), 119), left(sha2(rand(), 256), 59) "
	"FROM seq_1_to_', n_rows DIV 4); "
	"END FOR";

/* A statement in a routine cannot take its table from a variable. */
#define STEPS(table)                                                          \
	"CASE step WHEN 1 THEN UPDATE " table " SET k = k + 1 WHERE id = i; " \
	"WHEN 2 THEN UPDATE " table " SET c = text WHERE id = i; "            \
	"ELSE DELETE FROM " table " WHERE id = i; INSERT INTO " table         \
	" VALUES (i, 1 + floor(rand() * n), text, right(text, 59)); "         \
	"END CASE; "
#define STEPS_1 STEPS("sbtest1")
#define STEPS_2 STEPS("sbtest2")
#define STEPS_3 STEPS("sbtest3")
#define STEPS_4 STEPS("sbtest4")

/* clang-format off */
static const char transact[] =
	"CREATE PROCEDURE transact(n_rows bigint, side integer, n_sides integer) "
	"BEGIN "
		"DECLARE n integer DEFAULT n_rows DIV 4 DIV n_sides; "
		"DECLARE i integer; "
		"DECLARE text char(119); "
		"FOR step IN 1 .. 3 DO "
			"SET i = side * n + 1 + floor(n * IF(rand() < 0.75, "
					"0.495 + rand() / 100, rand())), "
				"text = left(sha2(rand(), 512), 119); "
			"CASE floor(rand() * 4) "
			"WHEN 0 THEN " STEPS_1
			"WHEN 1 THEN " STEPS_2
			"WHEN 2 THEN " STEPS_3
			"ELSE " STEPS_4
			"END CASE; "
		"END FOR; "
		"SET @n_changes = 4; "
	"END";
/* clang-format on */

static const char *const scripts[] = {tables, fill, transact, NULL};

const struct workload workload_sysbench = {
	.name = "sysbench",
	.kind = SIDE_MARIADB,
	.n_rows = 100000,
	.tables = {"sbtest1", "sbtest2", "sbtest3", "sbtest4", WORKLOAD_MARKS},
	.scripts = scripts};
