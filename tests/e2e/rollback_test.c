/* Data directories are rolled back in place, as by disk snapshots, while the
 * databases go on. Each case has a two-way sync and a one-way sync from a to b,
 * and applications that write all the time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/refound_shop.h"

/* -- snapshots ------------------------------------------------------------- */
/* Of running nodes, all at one moment. */
static void take_snapshots(struct shop *s)
{
	struct fleet *f = s->stage->fleet;
	char line[TEXT_MAX];

	for (unsigned i = 0; i < STAGE_NODES; i++)
		fleet_freeze(f, i);
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		(void)snprintf(line, sizeof line, "cp -a %s snapshot%u",
			       fleet_data(f, i), i);
		shop_expect(s, line, 0, "");
	}
	for (unsigned i = 0; i < STAGE_NODES; i++)
		fleet_thaw(f, i);
}

/* The identity file keeps its inode, as it does on a disk that is restored. */
static void roll_back(struct shop *s, unsigned node)
{
	const char *data = fleet_data(s->stage->fleet, node);
	char line[TEXT_MAX];

	fleet_kill(s->stage->fleet, node);
	(void)snprintf(line, sizeof line,
		       "find %s -type f ! -name identity -delete && "
		       "cp -a snapshot%u/. %s",
		       data, node, data);
	shop_expect(s, line, 0, "");
}

static void roll_back_all(struct shop *s)
{
	stage_kill_all(s->stage);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		roll_back(s, i);
}

/* -- the stop, and the way out --------------------------------------------- */
static void expect_stop(struct shop *s, const char *evidence)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (bool is_told = false; !is_told;) {
		const struct acts_said said = acts_synodctl(
			s->stage, SYNODCTL_PATH, "status -o json");

		is_told = strstr(said.text, "was rolled back") &&
			  strstr(said.text, evidence) &&
			  strstr(said.text, "--recover --yes");
		if (!is_told)
			stage_nap_until(s->stage, until_ms, "status: %s",
					said.text);
		free(said.text);
	}
}

static void recover(struct shop *s)
{
	stage_kill_all(s->stage);
	shop_expect(s, SYNODD_PATH " --config n1.yaml --recover --yes", 0,
		    "only member");
	shop_count_until_healed(s);
	shop_expect_outage_kept(s);
	shop_finish(s);
}

/* -- all nodes ------------------------------------------------------------- */
static void lose_history(enum side_kind a, enum side_kind b)
{
	struct shop s = {0};

	shop_open(&s, a, b);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	roll_back_all(&s);
	shop_write_without_a_cluster(&s);

	stage_start_all(s.stage);

	expect_stop(&s, "");
	recover(&s);
}

static void test_rollback_of_sqlite_and_postgres_is_noticed(void **state)
{
	lose_history(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_rollback_of_postgres_and_mariadb_nightly(void **state)
{
	lose_history(SIDE_POSTGRES, SIDE_MARIADB);
}

static void test_rollback_of_mariadb_and_sqlite_nightly(void **state)
{
	lose_history(SIDE_MARIADB, SIDE_SQLITE);
}

static int64_t highest_checkpoint(const struct side *postgres)
{
	return link_number_once(
		postgres, "SELECT max(applied_index) FROM synod.checkpoint");
}

/* The databases are away until the log is longer than the lost one, and the
 * nodes have started once more. */
static void test_a_log_that_has_grown_again_is_noticed(void **state)
{
	struct shop s = {0};
	char line[TEXT_MAX];

	shop_open(&s, SIDE_POSTGRES, SIDE_POSTGRES);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	roll_back_all(&s);
	shop_write_without_a_cluster(&s);
	const int64_t n =
		highest_checkpoint(&s.rig.a) + highest_checkpoint(&s.rig.b);

	rig_stop_postgres(&s.rig, 0);
	rig_stop_postgres(&s.rig, 1);
	stage_start_all(s.stage);
	stage_wait_ready(s.stage);
	stage_wait_logged(s.stage, "state=retrying");
	(void)snprintf(line, sizeof line,
		       "seq %lld | " SYNODCTL_PATH
		       " log append - --timeout 100s --endpoint %s",
		       (long long)n, fleet_url(s.stage->fleet, 0));
	shop_expect(&s, line, 0, "");
	stage_kill_all(s.stage);
	rig_start_postgres(&s.rig, 0);
	rig_start_postgres(&s.rig, 1);

	stage_start_all(s.stage);

	expect_stop(&s, "ahead of the change log");
	recover(&s);
}

/* In the lost log every task had got another owner. */
static void test_epochs_of_a_lost_log_are_noticed_nightly(void **state)
{
	static const char *const tasks[] = {"a/capture", "b/capture",
					    "pair/a/apply", "pair/b/apply",
					    "copy/b/apply"};
	struct shop s = {0};

	shop_open(&s, SIDE_SQLITE, SIDE_POSTGRES);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	for (size_t i = 0; i < sizeof tasks / sizeof tasks[0]; i++)
		acts_move(s.stage, tasks[i],
			  (stage_owner(s.stage, tasks[i]) + 1) % STAGE_NODES);
	stage_wait_running(s.stage);
	roll_back_all(&s);
	shop_write_without_a_cluster(&s);

	stage_start_all(s.stage);

	expect_stop(&s, "newer");
	recover(&s);
}

/* -- one of three ---------------------------------------------------------- */
/* The leader stays, and believes that the node has what it had acknowledged.
 * Afterwards that node is needed for every commit. */
static void test_one_node_that_was_rolled_back_catches_up(void **state)
{
	struct shop s = {0};

	shop_open(&s, SIDE_SQLITE, SIDE_SQLITE);
	take_snapshots(&s);
	shop_write_with_the_old_cluster(&s);
	const unsigned leader = stage_leader(s.stage);
	const unsigned node = (leader + 1) % STAGE_NODES;

	roll_back(&s, node);
	stage_start(s.stage, node);
	stage_wait_ready(s.stage);
	fleet_kill(s.stage->fleet, leader);
	shop_count(&s, &s.rig.a);
	shop_count(&s, &s.rig.b);

	rig_settle(&s.rig);
	rig_wait_equal(&s.rig, SALES);
	assert_int_equal(shop_number_of(&s, COUNTED), s.n_counted);
	assert_false(stage_log_says(s.stage, node, "was rolled back"));
	stage_start(s.stage, leader);
	shop_finish(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_rollback_of_sqlite_and_postgres_is_noticed),
		cmocka_unit_test(test_rollback_of_postgres_and_mariadb_nightly),
		cmocka_unit_test(test_rollback_of_mariadb_and_sqlite_nightly),
		cmocka_unit_test(test_a_log_that_has_grown_again_is_noticed),
		cmocka_unit_test(test_epochs_of_a_lost_log_are_noticed_nightly),
		cmocka_unit_test(test_one_node_that_was_rolled_back_catches_up),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	if (!getenv("SYNOD_TEST"))
		cmocka_set_skip_filter("*_nightly");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
