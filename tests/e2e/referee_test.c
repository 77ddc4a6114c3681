/* Conflicts that a script decides are decided by who leads. The leader is
 * killed while he does: each conflict is decided once, by whoever leads next.
 */
#include <stdio.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { ROWS = 400, KILLS = 3 };

static const char lines[] = "    between: [a, b]\n"
			    "    tables:\n"
			    "      - { table: work, conflicts: { fields: { n: "
			    "{ script: sum } } } }\n"
			    "scripts: { sum: 'return a.value + b.value' }\n";

static void fill(struct rig *r)
{
	struct side_link *link;

	rig_run_both(r, "CREATE TABLE work (id BIGINT PRIMARY KEY, n BIGINT)");
	link_once(&r->b, "ALTER TABLE work REPLICA IDENTITY FULL");
	rig_sync(r, lines);
	link = link_dial(&r->a);
	link_must(link, "BEGIN");
	for (int i = 1; i <= ROWS; i++)
		link_mustf(link, "INSERT INTO work VALUES (%d, 0)", i);
	link_must(link, "COMMIT");
	side_hang_up(link);
	acts_wait_number(&r->stage, &r->b, "SELECT count(*) FROM work", ROWS);
}

/* One side adds what the other one does not: were a script's answer taken
 * twice, or lost, the sum would tell. */
static void disagree(struct rig *r, int by)
{
	acts_pause(&r->stage, "pair", "", true);
	link_oncef(&r->a, "UPDATE work SET n = %d", by);
	link_oncef(&r->b, "UPDATE work SET n = %d", 10 * by);
	acts_pause(&r->stage, "pair", "", false);
}

/* The first answers are there, most are not. */
static void wait_first(struct rig *r, const char *sql)
{
	struct side_link *link = link_dial(&r->a);

	for (int i = 0; link_number(link, sql) == 0; i++) {
		if (i > STAGE_WAIT_MS)
			stage_fail(&r->stage, "no script is heard");
		stage_nap_ms(1);
	}
	side_hang_up(link);
}

static unsigned kill_leader(struct rig *r)
{
	unsigned leader = stage_leader(&r->stage);

	fleet_kill(r->stage.fleet, leader);
	*fleet_asked(r->stage.fleet) = (leader + 1) % STAGE_NODES;
	return leader;
}

static void test_scripts_outlive_who_asks_them(void **state)
{
	const struct side *sides[2];
	char sql[96];
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	fill(&r);
	sides[0] = &r.a;
	sides[1] = &r.b;
	for (int by = 1; by <= KILLS; by++) {
		snprintf(sql, sizeof sql,
			 "SELECT count(*) FROM work WHERE n = %d", 11 * by);
		disagree(&r, by);
		wait_first(&r, sql);
		unsigned killed = kill_leader(&r);
		for (int i = 0; i < 2; i++)
			acts_wait_number(&r.stage, sides[i], sql, ROWS);
		stage_start(&r.stage, killed);
		stage_wait_ready(&r.stage);
	}
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_scripts_outlive_who_asks_them),
	};

	return cmocka_run_group_tests_name("e2e.referee", tests, NULL, NULL);
}
