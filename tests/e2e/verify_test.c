/* Continuous verification: the schedule finds what was changed by hand, goes on
 * after a fail-over, and never counts a change that is in flight. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

#define CUST "CREATE TABLE cust(id INTEGER PRIMARY KEY, n INTEGER)"
#define ONE_WAY "    from: a\n    to: b\n    tables: [cust]\n"
#define TWO_WAY "    between: [a, b]\n    tables: [cust]\n"

static const char COUNT[] = "SELECT count(*) FROM cust";

/* The first table of the sync, as the overview shows it. */
struct seen {
	bool is_running, is_complete;
	uint64_t n_rows, n_read, n_missing, n_extra, n_changed, n_differing;
	uint64_t n_verified_total, answered_index;
	char failure[256];
};

static struct seen look_at(struct rig *r, const char *sync)
{
	Synod__Admin__Response *answer = acts_overview(&r->stage, sync);
	const Synod__Admin__TableVerification *v =
		answer->overview->syncs[0]->verification->tables[0];
	struct seen seen = {
		.is_running = v->is_running,
		.is_complete =
			v->result ==
			SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__COMPLETE,
		.n_rows = v->n_rows,
		.n_read = v->n_read,
		.n_missing = v->n_missing,
		.n_extra = v->n_extra,
		.n_changed = v->n_changed,
		.n_differing = v->n_missing + v->n_extra + v->n_changed,
		.n_verified_total = v->n_verified_total,
		.answered_index = v->answered_index};

	(void)snprintf(seen.failure, sizeof seen.failure, "%s%s", v->failure,
		       v->obstacle_text);
	answer_free(answer);
	return seen;
}

static struct seen look(struct rig *r)
{
	return look_at(r, "pair");
}

/* Looks again after a nap; fails the test at the deadline. */
static struct seen look_again(struct rig *r, int64_t until_ms,
			      const struct seen *last)
{
	stage_nap_until(&r->stage, until_ms,
			"the verification has %d differences; failure: '%s'",
			(int)last->n_differing, last->failure);
	return look(r);
}

static struct seen wait_differing(struct rig *r, uint64_t n)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct seen seen = look(r);

	while (!seen.is_complete || seen.n_differing != n)
		seen = look_again(r, until_ms, &seen);
	return seen;
}

/* Returns the index of the request. */
static uint64_t ask_run(struct rig *r)
{
	Synod__Admin__ReconcileRequest body;
	Synod__Admin__Request request = SYNOD__ADMIN__REQUEST__INIT;
	char sync[] = "pair";

	synod__admin__reconcile_request__init(&body);
	body.action = SYNOD__ADMIN__RECONCILE_REQUEST__ACTION__RUN;
	body.sync = sync;
	request.body_case = SYNOD__ADMIN__REQUEST__BODY_RECONCILE;
	request.reconcile = &body;
	Synod__Admin__Response *answer = stage_ask(&r->stage, &request);
	const uint64_t index = answer->done->index;

	answer_free(answer);
	return index;
}

static struct seen wait_answered(struct rig *r, uint64_t index)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct seen seen = look(r);

	while (seen.answered_index < index)
		seen = look_again(r, until_ms, &seen);
	return seen;
}

static void insert_rows(struct rig *r, int n_rows)
{
	link_oncef(&r->a,
		   "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		   "FROM s WHERE i < %d) INSERT INTO cust SELECT i, i FROM s",
		   n_rows);
}

/* Rows 1 to n_rows at a, and the sync until b has them. */
static void begin(struct rig *r, int n_rows, const char *lines)
{
	rig_run_both(r, CUST);
	insert_rows(r, n_rows);
	rig_define(r, lines);
	acts_wait_number(&r->stage, &r->b, COUNT, n_rows);
	stage_wait_running(&r->stage);
}

static void test_schedule_reports_what_was_changed_by_hand(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	begin(&r, 20, ONE_WAY "    reconcile: { every: 1s, share: 50% }\n");
	assert_int_equal(wait_differing(&r, 0).n_rows, 20);

	link_once(&r.b, "BEGIN; UPDATE cust SET n = 0 WHERE id = 5;"
			"DELETE FROM cust WHERE id = 9;"
			"INSERT INTO cust VALUES (99, 1); COMMIT");
	const struct seen seen = wait_differing(&r, 3);

	assert_int_equal(seen.n_changed, 1);
	assert_int_equal(seen.n_missing, 1);
	assert_int_equal(seen.n_extra, 1);
	acts_wait_event(&r.stage, "differences_found");

	link_once(&r.b, "BEGIN; UPDATE cust SET n = 5 WHERE id = 5;"
			"INSERT INTO cust VALUES (9, 9);"
			"DELETE FROM cust WHERE id = 99; COMMIT");
	wait_differing(&r, 0);
	acts_wait_event(&r.stage, "differences_gone");
	rig_finish(&r);
}

/* The rows of the earliest event differences_found. */
static uint64_t wait_first_found(struct rig *r)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	uint64_t index = UINT64_MAX, n_rows = 0;

	while (n_rows == 0) {
		Synod__Admin__Response *answer = acts_events(&r->stage);

		for (size_t i = 0; i < answer->events->n_events; i++) {
			const Synod__Admin__Event *e =
				answer->events->events[i];

			if (strcmp(e->type, "differences_found") != 0 ||
			    e->index >= index)
				continue;
			index = e->index;
			n_rows = e->n_rows;
		}
		answer_free(answer);
		stage_nap_until(&r->stage, until_ms, "no difference is found");
	}
	return n_rows;
}

/* Of two rows that are changed meanwhile, only the one after the cursor is
 * found by the resumed run. The restart may cause another run, which finds
 * both. */
static void test_next_owner_resumes_at_the_cursor(void **state)
{
	enum { N_ROWS = 100000 };
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	begin(&r, N_ROWS, ONE_WAY "    reconcile: off\n");
	rig_define(&r, ONE_WAY "    reconcile: { every: 1s, share: 1% }\n");
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct seen seen = look(&r);

	while (seen.n_read == 0)
		seen = look_again(&r, until_ms, &seen);
	const unsigned owner = stage_owner(&r.stage, "a/capture");

	fleet_kill(r.stage.fleet, owner);
	link_oncef(&r.b, "UPDATE cust SET n = 0 WHERE id IN (2, %d)",
		   N_ROWS - 1);
	stage_start(&r.stage, owner);
	stage_wait_ready(&r.stage);
	rig_define(&r, ONE_WAY "    reconcile: { share: 100% }\n");

	assert_int_equal(wait_first_found(&r), 1);
	seen = wait_answered(&r, ask_run(&r));
	assert_int_equal(seen.n_rows, N_ROWS);
	assert_int_equal(seen.n_changed, 2);
	rig_finish(&r);
}

/* The other sync shows that the schedule has had its time. */
static void test_off_reads_nothing_unless_asked(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_SQLITE);
	rig_run_both(&r, "CREATE TABLE calm(id INTEGER PRIMARY KEY)");
	link_once(&r.a, "INSERT INTO calm VALUES (1)");
	begin(&r, 20,
	      ONE_WAY "    reconcile: off\n"
		      "  calm:\n    from: a\n    to: b\n    tables: [calm]\n"
		      "    reconcile: { every: 1s }\n");
	link_once(&r.b, "UPDATE cust SET n = 0 WHERE id = 5");
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	while (look_at(&r, "calm").n_verified_total < 3)
		stage_nap_until(&r.stage, until_ms, "calm is not verified");
	struct seen seen = look(&r);

	assert_int_equal(seen.n_verified_total, 0);
	assert_false(seen.is_running);
	seen = wait_answered(&r, ask_run(&r));
	assert_int_equal(seen.n_changed, 1);
	rig_finish(&r);
}

static void test_run_names_a_pause_and_a_dead_side(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	begin(&r, 20, ONE_WAY);
	acts_pause(&r.stage, "pair", "", true);
	link_once(&r.a, "UPDATE cust SET n = 0");

	struct seen seen = wait_answered(&r, ask_run(&r));

	assert_false(seen.is_complete);
	assert_int_equal(seen.n_differing, 0);
	assert_non_null(strstr(seen.failure, "paused"));

	acts_pause(&r.stage, "pair", "", false);
	seen = wait_answered(&r, ask_run(&r));
	assert_true(seen.is_complete);
	assert_int_equal(seen.n_differing, 0);

	rig_stop_postgres(&r, 1);
	seen = wait_answered(&r, ask_run(&r));
	assert_false(seen.is_complete);
	assert_int_equal(strncmp(seen.failure, "b: ", 3), 0);
	rig_start_postgres(&r, 1);
	rig_finish(&r);
}

static void test_other_replicas_are_verified_without_a_dead_one(void **state)
{
	struct side c;
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	side_sqlite(&c, "c", r.dir);
	rig_run_both(&r, CUST);
	link_once(&c, CUST);
	insert_rows(&r, 20);
	stage_definef(&r.stage,
		      "synod: 1\nconnections:\n%s%s%ssyncs:\n  pair:\n"
		      "    from: a\n    to: [b, c]\n    tables: [cust]\n",
		      r.a.yaml, r.b.yaml, c.yaml);
	acts_wait_number(&r.stage, &r.b, COUNT, 20);
	acts_wait_number(&r.stage, &c, COUNT, 20);
	rig_stop_postgres(&r, 1);

	struct seen seen = wait_answered(&r, ask_run(&r));

	assert_int_equal(seen.n_rows, 20);
	assert_int_equal(strncmp(seen.failure, "b: ", 3), 0);

	link_once(&c, "UPDATE cust SET n = 0 WHERE id = 5");
	seen = wait_answered(&r, ask_run(&r));
	if (seen.n_changed != 1)
		stage_fail(&r.stage, "the row was not found: %s", seen.failure);
	rig_start_postgres(&r, 1);
	rig_finish(&r);
}

/* The WAL sender of b stands still, so its capture lags without an error. */
static void test_change_that_is_not_captured_yet_is_no_difference(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	begin(&r, 20, TWO_WAY);
	const pid_t sender = (pid_t)link_number_once(
		&r.b,
		"SELECT coalesce(max(active_pid), 0) FROM "
		"pg_replication_slots WHERE database = current_database()");

	assert_true(sender > 1);
	assert_int_equal(kill(sender, SIGSTOP), 0);
	link_once(&r.b, "UPDATE cust SET n = 0 WHERE id = 5");
	const uint64_t index = ask_run(&r);
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct seen seen = look(&r);

	while (!seen.is_running && seen.answered_index < index)
		seen = look_again(&r, until_ms, &seen);
	assert_int_equal(kill(sender, SIGCONT), 0);

	assert_int_equal(wait_answered(&r, index).n_differing, 0);
	rig_finish(&r);
}

/* On each side one writer churns many rows, and one updates a few hot ones. */
static void verify_under_load(enum side_kind a, enum side_kind b)
{
	enum { N_RUNS = 20, N_WRITERS = 4, N_KEYS = 300, N_HOT = 3 };
	static const char *const prefixes[N_WRITERS] = {"p", "q", "r", "s"};
	struct load *writers[N_WRITERS];
	struct rig r;

	rig_open(&r, a, b);
	rig_create_table(&r, "item");
	load_put_rows(&r.a, N_KEYS);
	rig_sync(&r, "    between: [a, b]\n    tables: [item]\n");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM item", N_KEYS);
	for (unsigned i = 0; i < N_WRITERS; i++)
		writers[i] = load_start(&(struct load_spec){
			.side = i % 2 ? &r.b : &r.a,
			.table = "item",
			.kind = i < 2 ? LOAD_CHURN : LOAD_REGISTER,
			.prefix = prefixes[i],
			.n_keys = i < 2 ? N_KEYS : N_HOT,
			.per_second = i < 2 ? 5 : 50,
			.seed = rig_seed() + i});
	load_await(writers, N_WRITERS, 3);

	for (int i = 0; i < N_RUNS; i++) {
		const struct seen seen = wait_answered(&r, ask_run(&r));

		assert_string_equal(seen.failure, "");
		assert_int_equal(seen.n_differing, 0);
	}
	load_stop(writers, N_WRITERS);
	load_free(writers, N_WRITERS);
	rig_finish(&r);
}

static void test_no_false_alarm_between_two_postgres(void **state)
{
	verify_under_load(SIDE_POSTGRES, SIDE_POSTGRES);
}

static void test_no_false_alarm_between_postgres_and_mariadb(void **state)
{
	verify_under_load(SIDE_POSTGRES, SIDE_MARIADB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_schedule_reports_what_was_changed_by_hand),
		cmocka_unit_test(test_next_owner_resumes_at_the_cursor),
		cmocka_unit_test(test_off_reads_nothing_unless_asked),
		cmocka_unit_test(test_run_names_a_pause_and_a_dead_side),
		cmocka_unit_test(
			test_change_that_is_not_captured_yet_is_no_difference),
		cmocka_unit_test(
			test_other_replicas_are_verified_without_a_dead_one),
		cmocka_unit_test(test_no_false_alarm_between_two_postgres),
		cmocka_unit_test(
			test_no_false_alarm_between_postgres_and_mariadb),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
