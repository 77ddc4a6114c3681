/* synodctl verify run, status and report over real databases: a replica is
 * edited by hand, and commands, health and metrics name what differs. */
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { EQUAL = 0, FAILED = 1, UNHEALTHY = 5, DIFFERENT = 6, NODES = 3 };

static const char ROWS[] = "SELECT id,n FROM person ORDER BY id";

/* The output of a command that must end with that code; the caller frees it. */
static char *output_of(struct rig *r, const char *words, int code)
{
	const struct acts_said said =
		acts_synodctl(&r->stage, SYNODCTL_PATH, words);

	if (said.code != code)
		stage_fail(&r->stage, "%s ended with %d: %.2000s", words,
			   said.code, said.text);
	return said.text;
}

static size_t count_parts(const char *text, const char *part)
{
	size_t n = 0;

	for (text = strstr(text, part); text; text = strstr(text + 1, part))
		n++;
	return n;
}

static void must_print(struct rig *r, const char *words, int code,
		       const char *part)
{
	char *text = output_of(r, words, code);

	if (!strstr(text, part))
		stage_fail(&r->stage, "%s lacks %s: %.2000s", words, part,
			   text);
	free(text);
}

static void open_replica(struct rig *r)
{
	rig_open(r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_run_both(r, "CREATE TABLE person (id BIGINT PRIMARY KEY, n BIGINT, "
			"mail TEXT)");
	link_once(&r->a, "INSERT INTO person SELECT i, 0, 'secret' || i "
			 "FROM generate_series(1, 2000) i");
	rig_sync(r, "    from: a\n    to: b\n    tables:\n"
		    "      - table: person\n        fields:\n"
		    "          - { a: n, b: n }\n"
		    "          - { a: mail, b: mail, to_b: sha256(v) }\n"
		    "    reconcile: { repair: never }\n");
	rig_wait_equal(r, ROWS);
}

/* More rows than a page has. */
static void check_export(struct rig *r)
{
	char *csv = output_of(r, "reconcile report pair -o csv", EQUAL);

	assert_int_equal(count_parts(csv, ",missing,,a,(present),b,(absent),"),
			 1201);
	assert_int_equal(count_parts(csv, ",id=101,changed,n,a,0,b,-5,"), 1);
	assert_int_equal(
		count_parts(csv,
			    ",id=102,changed,mail,a,(withheld),b,(withheld),"),
		1);
	assert_int_equal(count_parts(csv, ",id=9000,extra,,b,(present),a,"), 1);
	assert_int_equal(count_parts(csv, "(absent),dead letter 1,"), 1);
	assert_int_equal(count_parts(csv, "\r\n"), 1 + 1204);
	assert_int_equal(count_parts(csv, "secret"), 0);
	free(csv);
}

static void check_compare_withholds(struct rig *r)
{
	char *json = output_of(r, "sync compare pair -o json", DIFFERENT);

	assert_int_not_equal(count_parts(json, "(withheld)"), 0);
	assert_int_equal(count_parts(json, "secret"), 0);
	free(json);
}

static void test_edits_of_a_replica_are_reported(void **state)
{
	struct rig r;

	open_replica(&r);
	must_print(&r, "reconcile run pair -o table", EQUAL, "pair  equal");

	/* Without `repair: never`, the apply task may notice the loss first and
	 * resynchronize the table. */
	link_once(&r.b, "DELETE FROM person WHERE id BETWEEN 201 AND 1400");
	link_once(&r.b, "UPDATE person SET n = -5 WHERE id = 101");
	link_once(&r.b, "UPDATE person SET mail = 'x' WHERE id = 102");
	link_once(&r.b, "INSERT INTO person VALUES (9000, 0, NULL)");
	link_once(&r.b, "CREATE TRIGGER closed BEFORE INSERT ON person BEGIN "
			"SELECT raise(ABORT, 'closed'); END");
	link_once(&r.a, "INSERT INTO person VALUES (3000, 0, 'secret')");
	acts_wait_letters(&r.stage, 1);
	must_print(&r, "reconcile run pair --table person -o json", DIFFERENT,
		   "\"differing\": 1204");

	acts_wait_metric(&r.stage,
			 "synod_reconcile_differences{sync=\"pair\","
			 "table=\"public.person\",kind=\"changed\"}",
			 NODES * INT64_C(2));
	must_print(&r, "status --exit-code", UNHEALTHY,
		   "next     synodctl verify report pair");
	must_print(&r, "reconcile status -o csv", EQUAL, ",1204,1201,1,2,");
	check_compare_withholds(&r);
	/* The result is replicated, and another node reads the values. */
	fleet_kill(r.stage.fleet, 0);
	check_export(&r);
	stage_start(&r.stage, 0);
	stage_wait_ready(&r.stage);
	must_print(&r, "audit list -o csv", EQUAL, "reconcile run");

	/* A replay brings the next verification forward. */
	link_once(&r.b, "DROP TRIGGER closed");
	acts_on_letters(&r.stage, "pair", true);
	acts_wait_metric(&r.stage,
			 "synod_reconcile_differences{sync=\"pair\","
			 "table=\"public.person\",kind=\"missing\"}",
			 NODES * INT64_C(1200));
	rig_close(&r);
}

static void test_a_paused_table_is_not_equal(void **state)
{
	struct rig r;

	open_replica(&r);
	/* The node that has the request dies before or while it verifies. */
	const struct acts_said filed = acts_synodctl(
		&r.stage, SYNODCTL_PATH, "reconcile run pair --wait 1ms");
	free(filed.text);
	stage_restart_owner(&r.stage, "a/capture");
	must_print(&r, "reconcile run pair -o table", EQUAL, "pair  equal");

	acts_pause(&r.stage, "pair", "person", true);
	must_print(&r, "reconcile run pair -o table", FAILED, "pair  paused");
	must_print(&r, "reconcile report -o csv", EQUAL,
		   "person,,paused,,,,,,the table is paused");
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_edits_of_a_replica_are_reported),
		cmocka_unit_test(test_a_paused_table_is_not_equal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
