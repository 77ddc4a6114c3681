/* kill -9 of nodes and frozen owners that wake up, while both databases are
 * written to: every row arrives exactly once, which a trigger of the
 * application counts. */
#include <stdlib.h>

#include "base/rng.h"
#include "tests/e2e/audit.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

enum {
	/* Of each pair of databases; two pairs are tested. SYNOD_KILLS: as
	 * many, and a third as many freezes. */
	KILLS = 52,
	PROGRESS_ROWS = 20,
	PROGRESS_MS = 120000,
};

struct round {
	struct rig rig;
	struct load *writers[2];
	struct side_link *at_a, *at_b; /* what has arrived */
	struct rng rng;
};

/* Rows of the other side that are here. */
static int64_t arrived(struct round *r, bool at_b)
{
	return link_numberf(at_b ? r->at_b : r->at_a,
			    "SELECT count(*) FROM item WHERE id %s %d",
			    at_b ? "<" : ">=", RIG_FIRST_B);
}

/* Both directions go on. */
static void must_progress(struct round *r, const char *after)
{
	int64_t until = stage_now_ms() + PROGRESS_MS;
	int64_t a = arrived(r, false) + PROGRESS_ROWS;
	int64_t b = arrived(r, true) + PROGRESS_ROWS;

	while (arrived(r, false) < a || arrived(r, true) < b) {
		if (stage_now_ms() > until)
			stage_fail(&r->rig.stage, "nothing arrives after %s",
				   after);
		stage_nap_ms(10);
	}
}

static void kill_one(struct round *r)
{
	unsigned i = (unsigned)rng_below(&r->rng, STAGE_NODES);

	fleet_kill(r->rig.stage.fleet, i);
	must_progress(r, "a kill");
	stage_start(&r->rig.stage, i);
	stage_wait_ready(&r->rig.stage);
}

static void wait_taken_over(struct round *r, const char *task, unsigned from)
{
	int64_t until = stage_now_ms() + PROGRESS_MS;

	while (stage_owner(&r->rig.stage, task) == from) {
		if (stage_now_ms() > until)
			stage_fail(&r->rig.stage, "%s stays with a frozen node",
				   task);
		stage_nap_ms(10);
	}
}

/* The owner of a task sleeps until another one has taken it over and goes on;
 * then it wakes up, in the middle of what it did. A process that sleeps with
 * the lock of a SQLite file holds up whoever writes to it, the application,
 * too: there the new owner goes on when the old one lets go. */
static void freeze_owner(struct round *r)
{
	static const char *const tasks[] = {"a/capture", "b/capture",
					    "pair/a/apply", "pair/b/apply"};
	const char *task = tasks[rng_below(&r->rng, 4)];
	unsigned i = stage_owner(&r->rig.stage, task);

	fleet_freeze(r->rig.stage.fleet, i);
	*fleet_asked(r->rig.stage.fleet) = (i + 1) % STAGE_NODES;
	wait_taken_over(r, task, i);
	if (r->rig.a.kind == SIDE_POSTGRES)
		must_progress(r, "a freeze");
	fleet_thaw(r->rig.stage.fleet, i);
	must_progress(r, "a thaw");
	stage_wait_ready(&r->rig.stage);
}

static void setup(struct round *r, enum side_kind a, enum side_kind b)
{
	rig_open(&r->rig, a, b);
	rng_init(&r->rng, rig_seed());
	rig_create_table(&r->rig, "item");
	audit_create(&r->rig.a, "item");
	audit_create(&r->rig.b, "item");
	rig_sync(&r->rig, "    between: [a, b]\n    tables: [item]\n");
	r->at_a = link_dial(&r->rig.a);
	r->at_b = link_dial(&r->rig.b);
	rig_start_appending(&r->rig, 100, r->writers);
}

static void finish(struct round *r)
{
	load_stop(r->writers, 2);
	rig_wait_equal(&r->rig, "SELECT id,uid FROM item ORDER BY id");
	size_t n = audit_check(&r->rig.stage, &r->rig.a, r->writers, 2);
	assert_int_equal(audit_check(&r->rig.stage, &r->rig.b, r->writers, 2),
			 n);
	print_message("%zu rows, each written once on each side\n", n);
	rig_check(&r->rig);
	side_hang_up(r->at_a);
	side_hang_up(r->at_b);
	load_free(r->writers, 2);
	rig_close(&r->rig);
}

static void exactly_once(enum side_kind a, enum side_kind b)
{
	const unsigned long n =
		(unsigned long)stage_setting("SYNOD_KILLS", KILLS);
	struct round r = {0};

	setup(&r, a, b);
	for (unsigned long i = 0; i < n; i++)
		kill_one(&r);
	for (unsigned long i = 0; i < n / 3; i++)
		freeze_owner(&r);
	finish(&r);
}

static void test_sqlite_rows_arrive_once(void **state)
{
	exactly_once(SIDE_SQLITE, SIDE_SQLITE);
}

static void test_postgres_rows_arrive_once(void **state)
{
	exactly_once(SIDE_POSTGRES, SIDE_POSTGRES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sqlite_rows_arrive_once),
		cmocka_unit_test(test_postgres_rows_arrive_once),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.kill", tests, NULL, NULL);
}
