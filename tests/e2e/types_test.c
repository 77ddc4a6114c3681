/* Every type that both sides can hold, with values at its edges, arrives as it
 * was, both ways; a pair that would lose is refused when it is planned. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

static const char POSTGRES_TABLE[] =
	"CREATE TYPE mood AS ENUM ('sad', 'ok', 'it''s \"fine\"');"
	"CREATE TABLE t (id bigint PRIMARY KEY, b boolean, i2 smallint, "
	"i4 integer, i8 bigint, n numeric, n2 numeric(20,4), f4 real, "
	"f8 double precision, tx text, vc varchar(30), ch char(5), by bytea, "
	"d date, ti time, dt timestamp, tz timestamptz, iv interval, u uuid, "
	"j json, jb jsonb, m mood, bi bit(5), vb bit varying(9), ia int[], "
	"ta text[], ip inet, r int4range, p point, ms macaddr);"
	"ALTER TABLE t REPLICA IDENTITY FULL";

static const char *const POSTGRES_ROWS[] = {
	"(1, true, 32767, 2147483647, 9223372036854775807, "
	"123456789012345678901234567890.123456789, 9999999999999999.9999, "
	"3.4028235e38, 1.7976931348623157e308, 'ä€😀', 'v', 'c', "
	"'\\x00ff10', '9999-12-31', '24:00:00', '294246-12-31 "
	"23:59:59.999999', "
	"'2024-02-29 12:00:00.000001+14', '178000000 years', "
	"'00000000-0000-0000-0000-000000000000', '{\"b\": 1,  \"a\": [1.10]}', "
	"'{\"b\": 1, \"a\": [1.10]}', 'it''s \"fine\"', B'10101', B'1', "
	"'{{1,2},{3,NULL}}', '{\"a,b\",\"c\\\"d\",NULL,\"\"}', "
	"'192.168.0.1/24', '[1,10)', '(1.5,-2)', '08:00:2b:01:02:03')",
	"(2, false, -32768, -2147483648, -9223372036854775808, 'NaN', -0.0001, "
	"'-Infinity', 'NaN', '', '', '', '\\x', '4713-01-01 BC', '00:00', "
	"'-infinity', 'infinity', '-1 mon 2 days -03:04:05.678901', "
	"'ffffffff-ffff-ffff-ffff-ffffffffffff', 'null', '\"\\u0041\"', 'sad', "
	"B'00000', B'', '{}', '{}', '::1', 'empty', '(0,0)', "
	"'ff:ff:ff:ff:ff:ff')",
	"(3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, "
	"NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, "
	"NULL, NULL, NULL, NULL, NULL, NULL, NULL)",
	"(4, true, 0, 0, 0, 1.10, 1.10, 1e-45, 5e-324, "
	"E'tab\\tnew\\nline \\\\ ''quote''', 'x', 'abcde', '\\x5c27', "
	"'1970-01-01', '23:59:59.999999', '0001-01-01 00:00:00 BC', "
	"'1969-12-31 23:59:59.999999+00', '0', "
	"'12345678-9abc-def0-1234-56789abcdef0', '[]', '[]', 'ok', B'11111', "
	"B'101010101', '[2:3]={1,2}', '{x}', '10.0.0.0/8', '(,5)', "
	"'(1e300,1e-300)', '00:00:00:00:00:00')",
};

static const char ALL[] = "SELECT * FROM t ORDER BY id";

static void insert(const struct side *s, const char *row)
{
	link_oncef(s, "INSERT INTO t VALUES %s", row);
}

/* Two rows by the load, one from each side by the stream, then an update. */
static void test_postgres_types_arrive_as_they_were(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&r, POSTGRES_TABLE);
	insert(&r.a, POSTGRES_ROWS[0]);
	insert(&r.b, POSTGRES_ROWS[1]);
	rig_sync(&r, "    between: [a, b]\n    tables: [t]\n");
	insert(&r.a, POSTGRES_ROWS[2]);
	insert(&r.b, POSTGRES_ROWS[3]);
	rig_wait_equal(&r, ALL);
	struct side_link *b = link_dial(&r.b);
	assert_int_equal(link_number(b, "SELECT count(*) FROM t"), 4);
	link_must(b, "UPDATE t SET tx = repeat('long ', 100000), i4 = 5 "
		     "WHERE id = 1");
	rig_wait_equal(&r, ALL);
	/* Only a short column changes: the long one must stay. */
	link_must(b, "UPDATE t SET i4 = 6 WHERE id = 1");
	rig_wait_equal(&r, ALL);
	struct side_link *a = link_dial(&r.a);
	assert_int_equal(
		link_number(a, "SELECT length(tx) FROM t WHERE id = 1 AND "
			       "i4 = 6"),
		500000);
	side_hang_up(a);
	side_hang_up(b);
	rig_finish(&r);
}

/* SQLite has few types; texts hold the rest, exactly. */
static void test_mixed_types_arrive_as_they_were(void **state)
{
	static const char pg[] =
		"CREATE TABLE t (id bigint PRIMARY KEY, b boolean, i8 bigint, "
		"n numeric, f8 double precision, tx text, by bytea, d date, "
		"tz timestamptz, u uuid, j json, o jsonb);"
		"ALTER TABLE t REPLICA IDENTITY FULL";
	static const char lite[] =
		"CREATE TABLE t (id INTEGER PRIMARY KEY, b BOOLEAN, i8 "
		"INTEGER, "
		"n TEXT, f8 REAL, tx TEXT, by BLOB, d TEXT, tz TEXT, u TEXT, "
		"j TEXT, o JSON)";
	/* What both clients print alike, so that rows can be compared. */
	static const char same[] =
		"SELECT id, i8, n, tx, u, j, o FROM t ORDER BY id";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	struct side_link *a = link_dial(&r.a), *b = link_dial(&r.b);
	link_must(a, pg);
	link_must(b, "PRAGMA journal_mode=WAL");
	link_must(b, lite);
	link_must(a,
		  "INSERT INTO t VALUES (1, true, 9223372036854775807, "
		  "12345678901234567890.1234567890, 0.1, 'ä€😀', '\\x00ff', "
		  "'2024-02-29', '2024-02-29 12:00:00.000001+00', "
		  "'12345678-9abc-def0-1234-56789abcdef0', '{\"a\":  1.10}', "
		  "'{\"a\": [1.10, null]}')");
	rig_sync(&r, "    between: [a, b]\n    tables: [t]\n");
	rig_wait_equal(&r, same);
	link_must(b, "INSERT INTO t SELECT id + 1, b, -i8 - 1, '-' || n, "
		     "f8 * 3, tx || 'x', by, d, tz, u, j, o FROM t");
	rig_wait_equal(&r, same);
	/* SQLite makes a number of one that stands alone. */
	link_must(b, "INSERT INTO t (id, o) VALUES (-1, 5), (-2, '\"5\"'), "
		     "(-3, 'true'), (-4, 'null')");
	link_must(a, "INSERT INTO t (id, o) VALUES (-5, '5.25'), (-6, "
		     "'\"5\"'), (-7, 'true'), (-8, 'null')");
	rig_wait_equal(&r, same);
	link_must(a, "DELETE FROM t WHERE id < 0");
	rig_wait_equal(&r, same);
	assert_int_equal(link_number(a, "SELECT count(*) FROM t"), 2);
	/* The rest, by what each side says of it. */
	assert_int_equal(link_number(b,
				     "SELECT count(*) FROM t WHERE b = 1 AND "
				     "by = x'00ff' AND d = '2024-02-29'"),
			 2);
	assert_int_equal(link_number(a,
				     "SELECT count(*) FROM t WHERE b AND by = "
				     "'\\x00ff' AND d = '2024-02-29' AND "
				     "tz = '2024-02-29 12:00:00.000001+00'"),
			 2);
	assert_int_equal(link_number(a, "SELECT count(*) FROM t WHERE f8 = "
					"0.30000000000000004::float8"),
			 1);
	side_hang_up(a);
	side_hang_up(b);
	rig_finish(&r);
}

/* numeric has digits behind the point. */
static void test_a_pair_that_loses_is_refused(void **state)
{
	char text[4096];
	Synod__Admin__DefineRequest body;
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	struct side_link *a = link_dial(&r.a), *b = link_dial(&r.b);
	link_must(a, "CREATE TABLE t (id bigint PRIMARY KEY, n numeric);"
		     "ALTER TABLE t REPLICA IDENTITY FULL");
	link_must(b, "PRAGMA journal_mode=WAL");
	link_must(b, "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)");
	snprintf(text, sizeof(text),
		 "synod: 1\nconnections:\n%s%ssyncs:\n  pair:\n"
		 "    between: [a, b]\n    tables: [t]\n",
		 r.a.yaml, r.b.yaml);
	synod__admin__define_request__init(&body);
	body.action = SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN;
	body.text = text;
	body.file = command_text("t.yaml");
	Synod__Admin__Response *answer = acts_ask_define(&r.stage, &body);
	assert_true(answer->define->n_problems + answer->define->n_failed > 0);
	/* It names the column, and where in the definition it stands. */
	assert_non_null(strstr(answer->define->problems, "t.yaml:"));
	assert_non_null(strstr(answer->define->problems, "'n'"));
	answer_free(answer);
	side_hang_up(a);
	side_hang_up(b);
	rig_close(&r);
}

/* What the types do not describe, and keys that the server takes for one. */
static void test_equal_tables_of_mariadb_hold_equal_values(void **state)
{
	static const char table[] =
		"CREATE TABLE t (k varchar(40) CHARACTER SET utf8mb4 COLLATE "
		"utf8mb4_general_ci PRIMARY KEY, state tinyint(1), seen "
		"datetime NOT NULL DEFAULT '0000-00-00 00:00:00', day date, y "
		"year, c char(2))";
	static const char all[] =
		"SELECT k, state, seen, day, y, c FROM t ORDER BY k";
	struct rig r;

	rig_open(&r, SIDE_MARIADB, SIDE_MARIADB);
	struct side_link *a = link_dial(&r.a), *b = link_dial(&r.b);
	link_must(a, "SET sql_mode = ''");
	link_must(b, "SET sql_mode = ''");
	link_must(a, table);
	link_must(b, table);
	link_must(a, "INSERT INTO t VALUES ('Draft', 3, '0000-00-00 00:00:00', "
		     "'2024-00-00', 0, 'DE'), ('blank ', 1, '2024-05-05 "
		     "10:00:00', NULL, 1999, 'f')");
	rig_sync(&r, "    between: [a, b]\n    tables: [t]\n");
	rig_wait_equal(&r, all);
	assert_int_equal(link_number(b, "SELECT state FROM t WHERE k = "
					"'draft' AND seen = 0"),
			 3);
	/* The same row, in another spelling. */
	link_must(b, "UPDATE t SET k = 'DRAFT', state = 2 WHERE k = 'draft'");
	link_must(a, "INSERT INTO t (k, state) VALUES ('Other', -1)");
	rig_wait_equal(&r, all);
	assert_int_equal(link_number(a, "SELECT state FROM t WHERE k = "
					"BINARY 'DRAFT'"),
			 2);
	link_must(a, "DELETE FROM t WHERE k = 'OTHER'");
	link_must(a, "UPDATE t SET seen = now() WHERE k = 'blank'");
	rig_wait_equal(&r, all);
	assert_int_equal(link_number(b, "SELECT count(*) FROM t"), 2);
	side_hang_up(a);
	side_hang_up(b);
	rig_finish(&r);
}

/* Whatever stands there; and prices, which SQLite keeps in its own way. */
static void test_odd_values_cost_their_own_row(void **state)
{
	static const char lite[] =
		"CREATE TABLE t (id INTEGER PRIMARY KEY, day DATE, price "
		"DECIMAL(10,2), code CHAR(3))";
	static const char pg[] =
		"CREATE TABLE t (id integer PRIMARY KEY, day date, price "
		"numeric(10,2), code char(3)); ALTER TABLE t REPLICA IDENTITY "
		"FULL";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	struct side_link *a = link_dial(&r.a), *b = link_dial(&r.b);
	link_must(a, pg);
	link_must(b, "PRAGMA journal_mode=WAL");
	link_must(b, lite);
	link_must(b, "INSERT INTO t VALUES (1, '', 1, 'a'), (2, '2024-02-29', "
		     "19.9, 'DE')");
	rig_sync(&r, "    between: [a, b]\n    tables: [t]\n");
	link_must(b, "INSERT INTO t VALUES (3, '24.12.2026', 2, 'b'), (4, "
		     "'2024-03-01', 0.1 + 0.2, 'c')");
	link_must(a, "INSERT INTO t VALUES (5, '2024-03-02', 20.50, 'x')");
	acts_wait_number(&r.stage, &r.a,
			 "SELECT count(*) FROM t WHERE id IN (2, 4, 5)", 3);
	acts_wait_number(
		&r.stage, &r.b,
		"SELECT count(*) FROM t WHERE id = 5 AND price = 20.5 AND "
		"code = 'x'",
		1);
	assert_int_equal(link_number(a, "SELECT count(*) FROM t"), 3);
	assert_int_equal(link_number(a, "SELECT count(*) FROM t WHERE price IN "
					"(19.90, 0.30)"),
			 2);
	side_hang_up(a);
	side_hang_up(b);
	rig_close(&r);
}

/* Two sides write one key in two spellings, and neither knows of the other. */
static void test_a_citext_key_is_one_in_any_spelling(void **state)
{
	static const char table[] = "CREATE EXTENSION citext; CREATE TABLE t "
				    "(k citext PRIMARY KEY, n int)";
	static const char all[] = "SELECT lower(k), n FROM t ORDER BY 1";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	struct side_link *a = link_dial(&r.a), *b = link_dial(&r.b);
	link_must(a, table);
	link_must(b, table);
	rig_sync(&r, "    between: [a, b]\n    tables: [t]\n");

	link_must(a, "BEGIN; INSERT INTO t VALUES ('kim', 1), ('a', 0)");
	link_must(b, "BEGIN; INSERT INTO t VALUES ('KIM', 2), ('b', 0)");
	link_must(a, "COMMIT");
	link_must(b, "COMMIT");

	acts_wait_number(&r.stage, &r.a, "SELECT count(*) FROM t", 3);
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM t", 3);
	rig_wait_equal(&r, all);
	side_hang_up(a);
	side_hang_up(b);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_types_arrive_as_they_were),
		cmocka_unit_test(test_mixed_types_arrive_as_they_were),
		cmocka_unit_test(test_a_pair_that_loses_is_refused),
		cmocka_unit_test(
			test_equal_tables_of_mariadb_hold_equal_values),
		cmocka_unit_test(test_a_citext_key_is_one_in_any_spelling),
		cmocka_unit_test(test_odd_values_cost_their_own_row),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.types", tests, NULL, NULL);
}
