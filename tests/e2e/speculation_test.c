/* The quorum is lost after the target has received a change speculatively.
 * Nobody sees the change, its row is released, and it arrives once the quorum
 * is back. */
#include <sys/wait.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { ROUNDS = 50, ROUND_MS = 1000 };

#define RESULT(name)                                                     \
	"synod_apply_speculative_total{sync=\"pair\",side=\"b\",result=" \
	"\"" name "\"}"

static const char all_rows[] = "SELECT id, n FROM item ORDER BY id";

/* A leader that runs both tasks gets the change into its own log alone. */
static unsigned gather_tasks(struct stage *s)
{
	static const char *const tasks[] = {"a/capture", "pair/b/apply"};
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const unsigned leader = stage_leader(s);

	for (size_t i = 0; i < 2; i++) {
		if (stage_owner(s, tasks[i]) != leader)
			acts_move(s, tasks[i], leader);
		while (stage_owner(s, tasks[i]) != leader)
			stage_nap_until(s, until_ms, "%s stays", tasks[i]);
	}
	stage_wait_running(s);
	return leader;
}

static void wait_until_speculating(struct rig *r)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const int64_t before = acts_metric(&r->stage, RESULT("committed"));

	do {
		stage_nap_until(&r->stage, until_ms, "it never speculates");
		link_once(&r->a, "UPDATE item SET n = n + 1 WHERE id = 0");
		rig_wait_equal(r, all_rows);
	} while (acts_metric(&r->stage, RESULT("committed")) == before);
}

/* Returns when all its threads have stopped. */
static void freeze(struct fleet *f, unsigned node)
{
	siginfo_t info;

	fleet_freeze(f, node);
	assert_int_equal(
		waitid(P_PID, (id_t)fleet_pid(f, node), &info, WSTOPPED), 0);
}

static void set_followers(struct rig *r, unsigned leader, bool are_frozen)
{
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		if (i != leader && are_frozen)
			freeze(r->stage.fleet, i);
		else if (i != leader)
			fleet_thaw(r->stage.fleet, i);
	}
}

/* A row keeps the ID of a writer that was rolled back. False: the task did not
 * speculate, as when the leader stepped down first. */
static bool watch_row(struct side_link *b, int id)
{
	const int64_t until_ms = stage_now_ms() + ROUND_MS;
	bool is_touched = false;

	while (!is_touched && stage_now_ms() < until_ms) {
		is_touched = link_numberf(
			b, "SELECT (xmax <> 0)::int FROM item WHERE id = %d",
			id);
		assert_int_equal(
			link_numberf(b, "SELECT n FROM item WHERE id = %d", id),
			0);
	}
	return is_touched;
}

static bool lose_quorum(struct rig *r, int id)
{
	struct side_link *a = link_dial(&r->a), *b = link_dial(&r->b);
	const unsigned leader = gather_tasks(&r->stage);

	wait_until_speculating(r);
	set_followers(r, leader, true);
	link_mustf(a, "UPDATE item SET n = 1 WHERE id = %d", id);
	const bool is_touched = watch_row(b, id);

	assert_int_equal(
		link_numberf(b, "SELECT n FROM item WHERE id = %d FOR UPDATE",
			     id),
		0);
	set_followers(r, leader, false);
	side_hang_up(a);
	side_hang_up(b);
	stage_wait_ready(&r->stage);
	rig_wait_equal(r, all_rows);
	return is_touched;
}

static void test_nothing_shows_without_a_quorum(void **state)
{
	struct rig r;
	int id = 1;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&r, "CREATE TABLE item (id BIGINT PRIMARY KEY, n BIGINT)");
	link_oncef(&r.a, "INSERT INTO item SELECT generate_series(0, %d), 0",
		   ROUNDS);
	rig_sync(&r, "    from: a\n    to: b\n    tables: [item]\n");
	rig_wait_equal(&r, all_rows);
	while (!lose_quorum(&r, id))
		if (++id > ROUNDS)
			stage_fail(&r.stage,
				   "no change was sent speculatively");
	acts_wait_metric_from(&r.stage, RESULT("timeout"), 1);
	wait_until_speculating(&r);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_nothing_shows_without_a_quorum),
	};

	return cmocka_run_group_tests_name("e2e.speculation", tests, NULL,
					   NULL);
}
