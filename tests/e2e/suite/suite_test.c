/* The cases that every connector passes in each direction that it has. In each
 * the data ends whole, or `status` names the problem within 10 seconds.
 *
 *   test_e2e_suite ADAPTER   the cases; SYNOD_TEST='source_*' picks some
 *   test_e2e_suite           checks that every kind has an adapter
 *
 * Cases go on with the nodes and the server of the one before, if that one has
 * left them in order. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/suite/adapters.h" /* written by health.cmake */
#include "tests/e2e/suite/suite.h"
#include "tests/unit/applicable.h"

enum { N_USUAL = 1000, TIMES = 10, N_ROUND = 50 };

#define X(name) extern const struct suite_adapter suite_##name;
SUITE_ADAPTERS
#undef X
#define X(name) &suite_##name,
static const struct suite_adapter *const adapters[] = {SUITE_ADAPTERS NULL};
#undef X

static struct suite suite;
static bool as_source = true, as_target = false;

/* -- before and after a case ----------------------------------------------- */
static int usual_count(void)
{
	return suite.adapter->n_usual ? suite.adapter->n_usual : N_USUAL;
}

static struct suite *begin_fresh(void **state, bool is_tight)
{
	suite_close(&suite);
	suite.is_source = *(const bool *)*state;
	suite.is_tight = is_tight;
	suite_open(&suite);
	return &suite;
}

/* The sync runs, and its target is whole. */
static struct suite *begin_running(void **state)
{
	struct suite *s = &suite;

	if (!s->is_open || s->is_spoiled ||
	    s->is_source != *(const bool *)*state) {
		suite_put(begin_fresh(state, false), N_ROUND);
		assert_true(suite_define(s));
		suite_wait_whole(s, false);
	}
	s->is_spoiled = true;
	suite_wait_well(s);
	return s;
}

static void end_in_order(struct suite *s)
{
	struct err e = {0};

	if (fleet_check_alive(s->rig.stage.fleet, &e))
		stage_fail(&s->rig.stage, "%s", e.text);
	s->is_spoiled = false;
}

/* -- the cases ------------------------------------------------------------- */
/* Half of them are there before the sync, and half come in one burst. */
static void ten_times_the_records(void **state)
{
	struct suite *s = begin_fresh(state, false);
	const int n = TIMES * usual_count() / 2;

	suite_put(s, n);
	assert_true(suite_define(s));
	suite_wait_whole(s, false);
	suite_put(s, n);
	suite_wait_whole(s, false);
	end_in_order(s);
}

static void restart_of_the_nodes(void **state)
{
	struct suite *s = begin_running(state);

	suite_put(s, N_ROUND);
	stage_kill_all(&s->rig.stage);
	suite_put(s, N_ROUND);
	stage_start_all(&s->rig.stage);
	stage_wait_ready(&s->rig.stage);

	suite_wait_whole(s, false);
	end_in_order(s);
}

/* A target has work waiting meanwhile; nobody can write to such a source. */
static void expect_outage(struct suite *s)
{
	if (!s->is_source)
		suite_put(s, N_ROUND);
	suite_wait_problem(s);
}

static void expect_recovery(struct suite *s)
{
	suite_put(s, N_ROUND);
	suite_wait_whole(s, false);
	end_in_order(s);
}

static void restart_of_the_server(void **state)
{
	if (!suite.adapter->set_down)
		not_applicable("there is no server to restart");
	struct suite *s = begin_running(state);

	suite_put(s, N_ROUND);
	s->adapter->set_down(s, true);
	expect_outage(s);
	s->adapter->set_down(s, false);
	expect_recovery(s);
}

static void frozen_server(void **state)
{
	if (!suite.adapter->set_frozen)
		not_applicable("there is no server to freeze");
	struct suite *s = begin_running(state);

	if (!s->adapter->set_frozen(s, true)) {
		end_in_order(s);
		not_applicable("the source cannot be frozen");
	}
	expect_outage(s);
	s->adapter->set_frozen(s, false);
	expect_recovery(s);
}

/* All nodes die, and a script of the shell gets each data directory as $1. */
static void on_data_directories(struct suite *s, const char *script)
{
	struct stage *stage = &s->rig.stage;

	stage_kill_all(stage);
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		const char *const argv[] = {
			"sh", "-ec", script, "sh", fleet_data(stage->fleet, i),
			NULL};
		const struct process_spec spec = {.argv = argv,
						  .log_path = "/dev/stderr"};
		struct process shell = {0};
		int status = 0;

		assert_int_equal(process_start(&shell, &spec, NULL), 0);
		assert_int_equal(process_wait(&shell, STAGE_WAIT_MS, &status),
				 0);
		assert_int_equal(status, 0);
	}
}

/* The first node answers, and goes on alone. */
static void recover(struct suite *s)
{
	struct stage *stage = &s->rig.stage;
	const struct acts_said said =
		acts_synodctl(stage, SYNODCTL_PATH, "cluster recover --yes");

	if (said.code != 0 || !strstr(said.text, "n1 is restarting"))
		stage_fail(stage, "cluster recover: %s", said.text);
	free(said.text);
	for (unsigned i = 1; i < STAGE_NODES; i++)
		fleet_kill(stage->fleet, i);
	stage_wait_logged(stage, "is now the only member of a new cluster");
}

/* As when the whole cluster is started from snapshots of its disks. */
static void own_state_rolled_back(void **state)
{
	enum { N_LOST_ROUNDS = 8 };
	struct suite *s = begin_running(state);

	on_data_directories(s, "cp -a --sparse=always \"$1\" \"$1.old\"");
	stage_start_all(&s->rig.stage);
	stage_wait_ready(&s->rig.stage);
	for (int i = 0; i < N_LOST_ROUNDS; i++) {
		suite_put(s, N_ROUND / 2);
		suite_wait_whole(s, false);
	}
	/* The identity file keeps its inode, as on a disk that is restored. */
	on_data_directories(s, "find \"$1\" -type f ! -name identity -delete; "
			       "cp -a --sparse=always \"$1.old/.\" \"$1\"");
	suite_put(s, N_ROUND);
	stage_start_all(&s->rig.stage);
	stage_wait_ready(&s->rig.stage);
	s->may_repeat = true; /* a repair sends rows again */

	const bool has_stopped = !suite_wait_whole(s, true);

	if (has_stopped)
		recover(s);
	suite_put(s, N_ROUND);
	/* A recovery pauses the tables of an API. */
	suite_wait_whole(
		s,
		has_stopped &&
			connectors_find(s->adapter->type)->traits.uses_adapter);
}

static void tight_limits(void **state)
{
	if (suite.adapter->has_no_limits)
		not_applicable("the target has no limits");
	struct suite *s = begin_fresh(state, true);

	suite_put(s, usual_count());
	assert_true(suite_define(s));
	if (!suite_wait_whole(s, true))
		return;
	suite_put(s, usual_count());
	suite_wait_whole(s, true);
}

/* The number that follows `text` in what the command prints. */
static unsigned long long reconcile(struct suite *s, const char *words,
				    const char *text)
{
	const struct acts_said said =
		acts_synodctl(&s->rig.stage, SYNODCTL_PATH, words);
	const char *found = strstr(said.text, text);

	if (said.code != 0 || !found)
		stage_fail(&s->rig.stage, "%s: %s", words, said.text);
	const unsigned long long n = strtoull(found + strlen(text), NULL, 10);

	free(said.text);
	return n;
}

/* The target has a wrong record and an extra one, and lacks one: the source has
 * corrected them by writes that its triggers took for Synod's own. */
static void repair_and_undo(void **state)
{
	static const char repair[] = "reconcile repair pair --yes 2>&1";
	static const char each[] = "1 inserted, 1 updated, 1 deleted";
	char undo[64];

	if (!connectors_find(suite.adapter->type)->read.open)
		not_applicable("the target cannot be read");
	struct suite *s = begin_fresh(state, false);

	suite_put(s, N_ROUND);
	link_once(&s->rig.a, "UPDATE item SET n = 0 WHERE ref = 2;"
			     "UPDATE item SET ref = 9999 WHERE ref = 3");
	assert_true(suite_define(s));
	reconcile(s, "reconcile run pair 2>&1", "all sides are equal");
	link_oncef(
		&s->rig.a,
		"BEGIN IMMEDIATE; UPDATE _synod_state SET applying = (SELECT "
		"side FROM _synod_capture); UPDATE item SET ref = 3 WHERE "
		"ref = 9999; UPDATE item SET n = %d * ref; UPDATE "
		"_synod_state SET applying = ''; COMMIT",
		SUITE_FACTOR);

	(void)snprintf(undo, sizeof undo, "reconcile undo %llu --yes 2>&1",
		       reconcile(s, repair, "repair undo "));
	suite_wait_whole(s, false);
	reconcile(s, undo, each);
	reconcile(s, repair, each);
	end_in_order(s);
}

/* -- no kind is left out --------------------------------------------------- */
static void test_every_kind_has_an_adapter(void **state)
{
	for (const struct connector *const *k = connectors_all; *k; k++) {
		bool has_source = false, has_target = false;

		for (size_t i = 0; adapters[i]; i++) {
			if (strcmp(adapters[i]->type, (*k)->type) != 0)
				continue;
			has_source |= adapters[i]->put != NULL;
			has_target |= adapters[i]->read != NULL;
		}
		if (((*k)->capture.open && !has_source) ||
		    ((*k)->apply.open && !has_target))
			fail_msg("type %s lacks an adapter in tests/e2e/suite "
				 "for one of its directions",
				 (*k)->type);
	}
}

static int close_suite(void **state)
{
	suite_close(&suite);
	return 0;
}

#define CASE(as, fn)                                  \
	{                                             \
#as "_" #fn, fn, NULL, NULL, &as_##as \
	}
#define CASES(as)                                                         \
	CASE(as, ten_times_the_records), CASE(as, restart_of_the_nodes),  \
		CASE(as, restart_of_the_server), CASE(as, frozen_server), \
		CASE(as, own_state_rolled_back), CASE(as, tight_limits)

int main(int argc, char **argv)
{
	const struct CMUnitTest kinds[] = {
		cmocka_unit_test(test_every_kind_has_an_adapter)};
	const struct CMUnitTest sources[] = {CASES(source)};
	const struct CMUnitTest targets[] = {CASES(target),
					     CASE(target, repair_and_undo)};
	int n_failed = 0;

	if (argc < 2)
		return cmocka_run_group_tests(kinds, NULL, NULL);
	for (size_t i = 0; adapters[i]; i++)
		if (strcmp(adapters[i]->name, argv[1]) == 0)
			suite.adapter = adapters[i];
	if (!suite.adapter) {
		(void)fprintf(stderr, "there is no adapter %s\n", argv[1]);
		return 2;
	}
	/* No other thread runs yet.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	if (suite.adapter->put)
		n_failed += cmocka_run_group_tests(sources, NULL, close_suite);
	if (suite.adapter->read)
		n_failed += cmocka_run_group_tests(targets, NULL, close_suite);
	return n_failed != 0;
}
