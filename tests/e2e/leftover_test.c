/* A row that only leaves a site takes nothing along there, and changes nothing,
 * whatever the foreign keys say: it waits until what refers to it has gone. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

#define TABLES                                                               \
	"CREATE TABLE client (id bigint PRIMARY KEY, till bigint, payer "    \
	"bigint, FOREIGN KEY (payer) REFERENCES client (id) ON DELETE SET "  \
	"NULL); CREATE TABLE sale (id bigint PRIMARY KEY, till bigint, "     \
	"client bigint, n bigint, FOREIGN KEY (client) REFERENCES client "   \
	"(id) ON DELETE SET NULL); CREATE TABLE line (id bigint PRIMARY "    \
	"KEY, till bigint, sale bigint, FOREIGN KEY (sale) REFERENCES sale " \
	"(id) ON DELETE CASCADE)"
#define WHOLE(table) "ALTER TABLE " table " REPLICA IDENTITY FULL; "
#define ALL_WHOLE WHOLE("client") WHOLE("sale") WHOLE("line")
#define HELD(table) "      - { table: " table ", holds: { b: till = 1 } }\n"

static struct rig rig;

static void wait_rows(const struct side *side, const char *rows, int64_t n)
{
	char sql[256];

	snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", rows);
	acts_wait_number(&rig.stage, side, sql, n);
}

/* Each client pays for himself, and has a sale with a line. */
static void open_shop(enum side_kind kind)
{
	char text[4096];

	rig_open(&rig, SIDE_POSTGRES, kind);
	rig_run_both(&rig, TABLES);
	if (kind == SIDE_POSTGRES)
		link_once(&rig.b, ALL_WHOLE);
	link_once(&rig.a, ALL_WHOLE
		  "INSERT INTO client SELECT i, 1, i FROM generate_series(1, "
		  "40) i; INSERT INTO sale SELECT id, 1, id, 0 FROM client; "
		  "INSERT INTO line SELECT id, 1, id FROM sale");
	snprintf(text, sizeof text,
		 "synod: 1\nconnections:\n%s%ssyncs:\n  sales:\n"
		 "    between: [a, b]\n    tables:\n" HELD("client")
			 HELD("sale") HELD("line"),
		 rig.a.yaml, rig.b.yaml);
	stage_define(&rig.stage, text);
	stage_wait_running(&rig.stage);
	wait_rows(&rig.b, "line", 40);
}

static void leave(enum side_kind kind)
{
	open_shop(kind);

	/* What leaves together goes at once, also with the parents in front. */
	link_once(&rig.a, "UPDATE client SET till = 2 WHERE id > 3; UPDATE "
			  "sale SET till = 2 WHERE id > 3; UPDATE line SET "
			  "till = 2 WHERE id > 3");
	wait_rows(&rig.b, "client", 3);
	assert_int_equal(
		acts_metric(&rig.stage,
			    "synod_dlq_total{sync=\"sales\",side=\"b\"}"),
		0);

	link_once(&rig.b, "UPDATE client SET till = 2 WHERE id = 1");
	link_once(&rig.a, "UPDATE sale SET till = 2 WHERE id = 2; "
			  "DELETE FROM sale WHERE id = 3");
	wait_rows(&rig.b, "line WHERE id = 3", 0);
	acts_wait_letters(&rig.stage, 2);
	link_once(&rig.b, "UPDATE sale SET till = 2, n = 7 WHERE id = 1; "
			  "UPDATE line SET till = 2");

	wait_rows(&rig.a, "sale WHERE client = 1 AND n = 7", 1);
	wait_rows(&rig.a, "line WHERE till = 2", 39);
	wait_rows(&rig.b, "sale", 0);
	wait_rows(&rig.b, "client", 2);
	acts_wait_letters(&rig.stage, 0);

	/* So it is with a table that the site has made meanwhile. */
	link_once(&rig.b, "CREATE TABLE note (id bigint PRIMARY KEY, client "
			  "bigint, FOREIGN KEY (client) REFERENCES client (id) "
			  "ON DELETE CASCADE); INSERT INTO note VALUES (1, 2)");
	link_once(&rig.a, "UPDATE client SET till = 2 WHERE id = 2");
	acts_wait_letters(&rig.stage, 1);
	wait_rows(&rig.b, "note", 1);
	link_once(&rig.b, "DELETE FROM note");
	wait_rows(&rig.b, "client", 1);
	acts_wait_letters(&rig.stage, 0);
	rig_check(&rig);
	rig_close(&rig);
}

static void test_a_row_leaves_sqlite_alone(void **state)
{
	leave(SIDE_SQLITE);
}

static void test_a_row_leaves_postgres_alone(void **state)
{
	leave(SIDE_POSTGRES);
}

static void test_a_row_leaves_mariadb_alone(void **state)
{
	leave(SIDE_MARIADB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_row_leaves_sqlite_alone),
		cmocka_unit_test(test_a_row_leaves_postgres_alone),
		cmocka_unit_test(test_a_row_leaves_mariadb_alone),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
