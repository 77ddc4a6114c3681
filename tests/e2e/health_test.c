/* What the commands say of tasks that make no progress, and that a pinned task
 * stays where it is. tests/e2e/suite has the stalls of each connector. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/limits.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"
#include "tests/unit/unit.h"

#define APPLY "pair/b/apply"
#define TABLE "CREATE TABLE item (id INTEGER PRIMARY KEY)"
#define ROWS "SELECT count(*) FROM item"

enum { LOOK_MS = 200, MORE_MS = 2500, TEXT_BYTES = 128 };

static struct rig rig;

static void open_pair(enum side_kind target, const char *lines)
{
	rig_open(&rig, SIDE_SQLITE, target);
	rig_run_both(&rig, TABLE);
	rig_sync(&rig, lines);
}

/* Until the command prints the text and ends with this code. */
static void wait_said(const char *words, const char *text, int code)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	static char seen[8192];

	for (;; stage_nap_ms(LOOK_MS)) {
		const struct acts_said said =
			acts_synodctl(&rig.stage, SYNODCTL_PATH, words);

		(void)snprintf(seen, sizeof seen, "%s", said.text);
		free(said.text);
		if (said.code == code && strstr(seen, text))
			return;
		stage_nap_until(&rig.stage, until_ms, "%s gives %d:\n%s", words,
				said.code, seen);
	}
}

static void expect_no_stall(void)
{
	Synod__Admin__Response *r = acts_overview(&rig.stage, "");

	for (size_t i = 0; i < r->overview->n_tasks; i++)
		if (r->overview->tasks[i]->stuck_us)
			stage_fail(&rig.stage, "%s: %s",
				   r->overview->tasks[i]->name,
				   r->overview->tasks[i]->phase_doing);
	answer_free(r);
}

/* -- stalls ---------------------------------------------------------------- */
static void test_rest_pause_and_period_are_no_stall(void **state)
{
	rig_open(&rig, SIDE_POSTGRES, SIDE_SQLITE);
	rig_run_both(&rig, TABLE);
	stage_definef(&rig.stage,
		      "synod: 1\nconnections:\n%s%s"
		      "  lake: { type: files, path: %s, every: 1h }\n"
		      "syncs:\n  pair: { from: a, to: b, tables: [item] }\n"
		      "  slow: { from: a, to: lake, tables: [item] }\n",
		      rig.a.yaml, rig.b.yaml, rig.dir);
	stage_wait_running(&rig.stage);
	link_once(&rig.a, "INSERT INTO item VALUES (1)");
	acts_wait_number(&rig.stage, &rig.b, ROWS, 1);
	acts_pause(&rig.stage, "pair", "", true);

	link_once(&rig.a, "INSERT INTO item VALUES (2)");

	for (const int64_t until_ms = stage_now_ms() + LIMIT_STUCK_MS + MORE_MS;
	     stage_now_ms() < until_ms; stage_nap_ms(LOOK_MS))
		expect_no_stall();
	rig_finish(&rig);
}

static void test_a_target_that_hangs_is_stalled_everywhere(void **state)
{
	open_pair(SIDE_POSTGRES, "    { from: a, to: b, tables: [item] }\n");
	/* No lock timeout ends this wait. */
	link_once(
		&rig.b,
		"CREATE TABLE public.gate (); CREATE FUNCTION hang() RETURNS "
		"trigger "
		"LANGUAGE plpgsql AS 'BEGIN WHILE NOT EXISTS (SELECT FROM "
		"public.gate) LOOP PERFORM pg_sleep(0.1); END LOOP; RETURN "
		"NEW; END'; CREATE TRIGGER hang BEFORE INSERT ON item FOR EACH "
		"ROW EXECUTE FUNCTION hang(); ALTER TABLE item ENABLE ALWAYS "
		"TRIGGER hang");

	link_once(&rig.a, "INSERT INTO item VALUES (1)");

	wait_said("status --exit-code -o table",
		  "problem  " APPLY " has made no progress for", 5);
	wait_said("sync show pair -o json", "\"state\": \"stalled\"", 0);
	wait_said("sync list -o json", "\"state\": \"degraded\"", 0);
	wait_said("check sync", "has made no progress", 1);
	acts_wait_metric_from(&rig.stage,
			      "synod_task_stalled_seconds{task=\"" APPLY "\"}",
			      LIMIT_STUCK_MS / 1000);
	link_once(&rig.b, "INSERT INTO public.gate DEFAULT VALUES");
	acts_wait_number(&rig.stage, &rig.b, ROWS, 1);
	wait_said("check sync", "OK", 0);
	rig_finish(&rig);
}

/* The task goes from node to node meanwhile. */
static void test_a_target_that_is_not_reached_turns_critical(void **state)
{
	open_pair(SIDE_POSTGRES, "    { from: a, to: b, tables: [item] }\n");

	rig_stop_postgres(&rig, 1);
	link_once(&rig.a, "INSERT INTO item VALUES (1)");

	wait_said("check sync --warn 5s --crit 8s", "pair lags", 2);
	rig_close(&rig);
}

static void test_a_task_that_its_target_fences_does_not_run(void **state)
{
	open_pair(SIDE_SQLITE, "    { from: a, to: b, tables: [item] }\n");
	link_once(&rig.a, "INSERT INTO item VALUES (1)");
	acts_wait_number(&rig.stage, &rig.b, ROWS, 1);

	link_once(&rig.b, "UPDATE _synod_checkpoint SET epoch = epoch + 1000");
	link_once(&rig.a, "INSERT INTO item VALUES (2)");

	wait_said("sync show pair -o table", "fenced", 0);
	wait_said("check sync --warn 5s --crit 6s", "pair lags", 2);
	rig_close(&rig);
}

/* -- pins ------------------------------------------------------------------ */
static void wait_owner(unsigned node, bool is_owner)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	while ((stage_owner(&rig.stage, APPLY) == node) != is_owner)
		stage_nap_until(&rig.stage, until_ms, "the task does not move");
}

static void test_a_pinned_task_returns_to_its_node(void **state)
{
	char words[TEXT_BYTES];

	open_pair(SIDE_SQLITE, "    { from: a, to: b, tables: [item] }\n");
	const unsigned node =
		(stage_owner(&rig.stage, APPLY) + 1) % STAGE_NODES;
	(void)snprintf(words, sizeof words,
		       "sync move " APPLY " --to n%u --wait --yes", node + 1);
	wait_said(words, APPLY, 0);

	stage_kill_all(&rig.stage);
	stage_start(&rig.stage, (node + 1) % STAGE_NODES);
	stage_start(&rig.stage, (node + 2) % STAGE_NODES);
	wait_owner(node, false);
	stage_start(&rig.stage, node);

	wait_owner(node, true);
	wait_said("sync show pair -o table", "\npinned   " APPLY " to n", 0);
	wait_said("sync move " APPLY " --unpin", APPLY, 0);
	acts_wait_event(&rig.stage, "task_unpinned");
	wait_said("sync move " APPLY " --unpin", "", 1);
	wait_said(words, "is pinned there", 0);
	acts_wait_event(&rig.stage, "task_pinned");
	wait_said("sync show pair -o table", "\npinned   " APPLY " to n", 0);
	assert_int_equal(stage_owner(&rig.stage, APPLY), node);
	rig_finish(&rig);
}

/* The filter keeps the table paused. Going on would empty the column on the
 * other side. */
static void test_a_column_that_is_back_is_warned_of(void **state)
{
	char words[TEXT_BYTES];

	rig_open(&rig, SIDE_SQLITE, SIDE_POSTGRES);
	rig_run_both(&rig,
		     "CREATE TABLE item (id bigint PRIMARY KEY, n bigint)");
	link_once(&rig.b, "ALTER TABLE item REPLICA IDENTITY FULL");
	rig_sync(&rig, "    { from: b, to: a, tables: [{ table: item, where: { "
		       "b: n is null } }] }\n");
	link_once(&rig.b, "ALTER TABLE item DROP COLUMN n");
	link_once(&rig.b, "INSERT INTO item VALUES (1)");
	(void)snprintf(words, sizeof words, "schema show %u -o table",
		       acts_wait_pending(&rig.stage, "public.item"));

	link_once(&rig.b, "ALTER TABLE item ADD COLUMN n bigint");

	wait_said(words, "column n was dropped and exists again", 0);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rest_pause_and_period_are_no_stall),
		cmocka_unit_test(
			test_a_target_that_hangs_is_stalled_everywhere),
		cmocka_unit_test(
			test_a_target_that_is_not_reached_turns_critical),
		cmocka_unit_test(
			test_a_task_that_its_target_fences_does_not_run),
		cmocka_unit_test(test_a_pinned_task_returns_to_its_node),
		cmocka_unit_test(test_a_column_that_is_back_is_warned_of),
	};

	/* No other thread runs yet.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
