/* All three hosts are replaced by others, one after the other, or the cluster
 * shrinks and grows, while both databases are written to and a node is killed
 * at each step: every row arrives exactly once, which a trigger of the
 * application counts. */
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "base/rng.h"
#include "tests/e2e/audit.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

enum {
	/* Of one change: a kill brings steps back that were done. */
	KILLS_MAX = 6,
	DOWN_MS_MAX = 300,
};

struct move {
	struct rig rig;
	struct fleet *fleet;
	struct rng rng;
	unsigned oldest; /* the members are it and all behind it */
	bool is_leaving; /* the oldest one */
	unsigned n_kills;
};

static void must(struct move *m, int rc, const struct err *e)
{
	if (rc)
		stage_fail(&m->rig.stage, "%s", e->text);
}

/* One of those that are there; the new one may not run yet, or the old one no
 * more. */
static void kill_one(struct move *m, const char *step)
{
	unsigned i =
		m->oldest +
		(unsigned)rng_below(&m->rng, fleet_size(m->fleet) - m->oldest);
	long down_ms = (long)rng_below(&m->rng, DOWN_MS_MAX);

	if (!fleet_pid(m->fleet, i))
		i = i == m->oldest ? i + 1 : i - 1;
	print_message("kill -9 %s: %s\n", fleet_name(m->fleet, i), step);
	fleet_kill(m->fleet, i);
	stage_nap_ms(down_ms);
	stage_start(&m->rig.stage, i);
	if (m->is_leaving)
		fleet_forget(m->fleet, m->oldest);
	m->n_kills++;
}

static void follow_steps(struct move *m, uint64_t index)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct work_change now, seen = {0};
	struct err e = {0};

	for (unsigned n = 0;;) {
		must(m, work_change(m->fleet, index, &now, &e), &e);
		if (now.has_ended)
			return;
		if (now.step[0] && strcmp(now.step, seen.step) != 0 &&
		    n++ < KILLS_MAX)
			kill_one(m, now.step);
		if (now.step[0])
			seen = now;
		stage_nap_until(&m->rig.stage, until, "it stays at: %s",
				seen.step);
	}
}

static void expect_oldest_gone(struct move *m)
{
	int status = 0;

	must(m, fleet_wait_end(m->fleet, m->oldest, STAGE_WAIT_MS, &status),
	     &(struct err){.text = "the old node does not stop"});
	assert_true(WIFEXITED(status) && WEXITSTATUS(status) == EX_CONFIG);
	m->oldest++;
}

/* '+': a new node comes; '-': the oldest one goes; '~': both. */
static void change_members(struct move *m, char how)
{
	unsigned new = WORK_NOBODY;
	struct err e = {0};
	uint64_t index;

	m->is_leaving = how != '+';
	if (how != '-')
		must(m, fleet_grow(m->fleet, &new, &e), &e);
	bool is_early = rng_below(&m->rng, 2);
	if (new != WORK_NOBODY && is_early)
		stage_start(&m->rig.stage, new);
	must(m,
	     work_replace(m->fleet, m->is_leaving ? m->oldest : WORK_NOBODY,
			  new, &index, &e),
	     &e);
	kill_one(m, "the wish is recorded");
	if (new != WORK_NOBODY && !is_early)
		stage_start(&m->rig.stage, new);
	follow_steps(m, index);
	if (m->is_leaving)
		expect_oldest_gone(m);
	stage_wait_ready(&m->rig.stage);
}

/* Their files still name hosts that are gone, and lack some that came. */
static void restart_all(struct move *m)
{
	for (unsigned i = m->oldest; i < fleet_size(m->fleet); i++)
		fleet_kill(m->fleet, i);
	for (unsigned i = m->oldest; i < fleet_size(m->fleet); i++)
		stage_start(&m->rig.stage, i);
	stage_wait_ready(&m->rig.stage);
}

static void go_through(enum side_kind kind, const char *changes)
{
	struct load *writers[2];
	struct move m = {0};
	struct rig *r = &m.rig;

	rig_open(r, kind, kind);
	m.fleet = r->stage.fleet;
	rng_init(&m.rng, rig_seed());
	rig_create_table(r, "item");
	audit_create(&r->a, "item");
	audit_create(&r->b, "item");
	rig_sync(r, "    between: [a, b]\n    tables: [item]\n");
	rig_start_appending(r, 100, writers);

	for (const char *how = changes; *how; how++)
		change_members(&m, *how);
	restart_all(&m);

	load_stop(writers, 2);
	rig_wait_equal(r, "SELECT id,uid FROM item ORDER BY id");
	size_t n = audit_check(&r->stage, &r->a, writers, 2);
	assert_int_equal(audit_check(&r->stage, &r->b, writers, 2), n);
	print_message("%zu rows, each written once on each side; %u kills\n", n,
		      m.n_kills);
	load_free(writers, 2);
	rig_finish(r);
}

static void test_sqlite_rows_arrive_once(void **state)
{
	go_through(SIDE_SQLITE, "~~~");
}

static void test_postgres_rows_arrive_once(void **state)
{
	go_through(SIDE_POSTGRES, "~~~");
}

static void test_one_grows_to_five_and_shrinks_to_three(void **state)
{
	go_through(SIDE_POSTGRES, "--++++--");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sqlite_rows_arrive_once),
		cmocka_unit_test(test_postgres_rows_arrive_once),
		cmocka_unit_test(test_one_grows_to_five_and_shrinks_to_three),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.replace", tests, NULL, NULL);
}
