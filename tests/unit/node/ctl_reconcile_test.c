/* synodctl verify run, status, report and repair, and verification in other
 * commands: what they print, and how they end. */
#include <stdio.h>
#include <string.h>

#include "ctl_work_node.h"
#include "tests/unit/unit.h"

#define ONE "--endpoint ipc:///n1 "
#define TWO "--endpoint ipc:///n1,ipc:///n2 "

static Synod__Admin__TableVerification *add_differing(struct fake *f)
{
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, "items");

	v->n_changed = v->n_missing = 1;
	return v;
}

static void add_obstacle(struct fake *f, const char *table,
			 Synod__Admin__TableVerification__Obstacle obstacle,
			 const char *text)
{
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, table);

	v->obstacle = obstacle;
	work_text(&v->obstacle_text, text);
}

static size_t count_lines(const char *text)
{
	size_t n = 0;

	for (; *text; text++)
		n += *text == '\n';
	return n;
}

/* -- run ------------------------------------------------------------------- */

static void test_run_of_equal_sides_ends_with_0(void **state)
{
	struct fake *f = *state;
	const struct work *w = f->ctx;

	work_add_verified(f->ctx, "items");
	assert_prints(f, ONE "reconcile run stock", "");
	assert_err(f, "synodctl: 120 rows verified; all sides are equal\n");
	assert_int_equal(w->reconcile.n_requests, 1);
}

static void test_run_shows_differences_and_ends_with_6(void **state)
{
	struct fake *f = *state;

	add_differing(f);
	assert_exit(f, ONE "-o table reconcile run stock", EXIT_DIFFERENT);
	assert_out(f, "TABLE  SYNC   STATE    VERIFIED             ROWS  "
		      "DIFFERING  MISSING  EXTRA  CHANGED\n"
		      "items  stock  differs  2026-11-21 05:00:00   120  "
		      "        2        1      0        1\n\n"
		      "TABLE  KEY   KIND     FIELD  SIDE    VALUE      "
		      "OTHER-SIDE  OTHER-VALUE  NOTE\n"
		      "items  id=0  changed  name   berlin  \"Anvil\"    "
		      "paris       =1+1         -\n"
		      "items  id=1  missing  -      berlin  (present)  "
		      "paris       (absent)     dead letter 17\n");
	assert_err(f, "synodctl: 2 rows differ; see synodctl verify report "
		      "stock\n");
}

static void test_a_table_that_is_not_verified_fails_the_run(void **state)
{
	struct fake *f = *state;
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, "items");

	add_obstacle(f, "visit", WORK_OBSTACLE(LEFT_OUT), "left out: no key");
	add_obstacle(f, "parts", WORK_OBSTACLE(PAUSED), "the table is paused");
	assert_fails(f, ONE "reconcile run stock", EXIT_FAILED,
		     "table visit was not verified: left out: no key");
	assert_fails(f, ONE "reconcile run stock --table visit", EXIT_FAILED,
		     "left out: no key");
	assert_fails(f, ONE "reconcile run stock --table parts", EXIT_FAILED,
		     "the table is paused  [busy]");
	assert_contains(f->err, "hint: synodctl verify paused stock\n");
	assert_done(f, ONE "reconcile run stock --table ITEMS");
	v->n_changed = 1;
	assert_fails(f, ONE "reconcile run stock", EXIT_DIFFERENT,
		     "table parts (paused)");
}

static void test_only_a_write_only_side_may_be_skipped(void **state)
{
	struct fake *f = *state;
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, "items");
	char *sides[] = {ctl_text("bus")};

	v->unread = sides;
	v->n_unread = 1;
	assert_fails(f, ONE "reconcile run stock", EXIT_FAILED,
		     "not compared: bus");
	v->is_unread_write_only = true;
	assert_fails(f, ONE "reconcile run stock", EXIT_DONE,
		     "table items (partial): not compared: bus");
	v->n_moving = 3;
	assert_fails(f, ONE "reconcile run stock", EXIT_PENDING, "3 rows");
}

static void test_run_works_without_a_schedule(void **state)
{
	struct fake *f = *state;

	add_obstacle(f, "items", WORK_OBSTACLE(OFF), "reconcile: off");
	assert_done(f, ONE "reconcile run stock");
	assert_done(f, ONE "reconcile status");
	assert_contains(f->out, "items\tstock\toff\t");
}

static void test_an_earlier_result_does_not_answer_a_run(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_add_verified(w, "items");
	w->reconcile.is_lagging = true;
	assert_exit(f, ONE "reconcile run stock --wait 1ms", EXIT_PENDING);
	w->reconcile.is_lagging = false;
	w->reconcile.is_slow = true;
	assert_fails(f, ONE "reconcile run stock --wait 1ms", EXIT_PENDING,
		     "continues in the cluster");
}

/* n1 answers overviews, but is about to stop. */
static void lose_first(struct fake *f, const char *url,
		       const Synod__Admin__Request *request,
		       Synod__Admin__Response *response)
{
	if (strstr(url, "n1") &&
	    request->body_case == SYNOD__ADMIN__REQUEST__BODY_RECONCILE)
		fake_problem(response, ERR_UNKNOWN_FATE, "the node stops", "");
	else
		work_answer(f, url, request, response);
}

static void test_run_goes_on_at_the_next_endpoint(void **state)
{
	struct fake *f = *state;

	add_differing(f);
	f->node = lose_first;
	assert_exit(f, TWO "reconcile run stock", EXIT_DIFFERENT);
	assert_contains(f->out, "Anvil");
}

static void test_an_old_cluster_is_referred_to_sync_compare(void **state)
{
	struct fake *f = *state;

	assert_fails(f, ONE "reconcile status", EXIT_FAILED,
		     "hint: synodctl sync compare stock");
	add_obstacle(f, "items", WORK_OBSTACLE(OLD_LEVEL), "");
	assert_fails(f, ONE "reconcile run stock", EXIT_FAILED,
		     "cluster feature version 4");
	assert_fails(f, ONE "reconcile report", EXIT_FAILED, "sync compare");
}

static void test_wrong_names_are_refused(void **state)
{
	struct fake *f = *state;

	work_add_verified(f->ctx, "a.items");
	work_add_verified(f->ctx, "b.items");
	assert_fails(f, ONE "reconcile run stok", EXIT_FAILED, "'stock'?");
	assert_fails(f, ONE "reconcile run stock --table x", EXIT_FAILED,
		     "table 'x' was not found");
	assert_fails(f, ONE "reconcile run stock --table items", EXIT_USAGE,
		     "ambiguous");
}

/* -- report ---------------------------------------------------------------- */

static void test_report_reads_all_pages(void **state)
{
	struct fake *f = *state;

	add_differing(f)->n_changed = 999;
	assert_done(f, ONE "reconcile report");
	assert_int_equal(count_lines(f->out), 1000);
	assert_true(strstr(f->out, "\tid=99\t") < strstr(f->out, "\tid=100\t"));
	assert_contains(f->out, "\tid=999\t");
	assert_done(f, ONE "reconcile report stock --limit 7");
	assert_int_equal(count_lines(f->out), 7);
	assert_contains(f->err, "7 are shown: --limit");
}

static void test_csv_is_safe_and_names_unverified_tables(void **state)
{
	struct fake *f = *state;

	add_differing(f);
	add_obstacle(f, "visit", WORK_OBSTACLE(LEFT_OUT), "left out: a, b");
	assert_prints(
		f, ONE "reconcile report -o csv",
		"table,key,kind,field,side,value,other_side,other_value,note,"
		"sync,first_seen,dead_letter,conflict\r\n"
		"items,id=0,changed,name,berlin,\"\"\"Anvil\"\"\",paris,'=1+1,,"
		"stock,,,\r\n"
		"items,id=1,missing,,berlin,(present),paris,(absent),dead "
		"letter 17,stock,,17,\r\n"
		"visit,,not_synced,,,,,,\"left out: a, b\",stock,,,\r\n");
}

static void test_a_row_that_is_equal_now_says_so(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	add_differing(f);
	w->reconcile.is_equal_now = true;
	assert_done(f, ONE "reconcile report");
	assert_contains(f->out,
			"id=0\tchanged\t\tberlin\t\tparis\t\tequal now");
}

static void refuse_values(struct fake *f, const char *url,
			  const Synod__Admin__Request *request,
			  Synod__Admin__Response *response)
{
	if (request->body_case == SYNOD__ADMIN__REQUEST__BODY_RECONCILE &&
	    request->reconcile->id)
		fake_problem(response, ERR_NETWORK, "paris: no route", "");
	else
		work_answer(f, url, request, response);
}

static void test_keys_are_reported_when_a_side_is_down(void **state)
{
	struct fake *f = *state;

	add_differing(f);
	f->node = refuse_values;
	assert_fails(f, ONE "reconcile report", EXIT_ENVIRONMENT,
		     "could not be read again: paris: no route");
	assert_int_equal(count_lines(f->out), 2);
	assert_contains(f->out, "not read again");
	assert_exit(f, ONE "reconcile run stock", EXIT_DIFFERENT);
}

/* -- repair ---------------------------------------------------------------- */

static void test_repair_does_not_call_an_unread_table_equal(void **state)
{
	struct fake *f = *state;
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, "items");

	v->n_moving = 3;
	assert_fails(f, ONE "reconcile repair stock --yes", EXIT_DONE,
		     "but 3 rows changed too often");
	v->n_moving = 0;
	v->result = SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__FAILED;
	work_text(&v->failure, "paris: no route");
	v->obstacle = WORK_OBSTACLE(OFF);
	assert_fails(f, ONE "reconcile repair stock --yes", EXIT_FAILED,
		     "could not be verified: paris: no route");
	v->obstacle = WORK_OBSTACLE(LOADING);
	assert_fails(f, ONE "reconcile repair stock --yes", EXIT_FAILED,
		     "could not be verified");
}

/* n1 is cut off from the others after it has started the undo. */
static void never_finish_at_n1(struct fake *f, const char *url,
			       const Synod__Admin__Request *request,
			       Synod__Admin__Response *response)
{
	work_answer(f, url, request, response);
	if (response->body_case == SYNOD__ADMIN__RESPONSE__BODY_REPAIR)
		response->repair->repairs[0]->n_pending =
			strstr(url, "n1") != NULL;
}

static void test_the_end_of_an_undo_is_learned_from_any_node(void **state)
{
	struct fake *f = *state;

	f->node = never_finish_at_n1;
	assert_fails(f, TWO "reconcile undo 900 --yes", EXIT_DONE, "1 updated");
}

/* -- status ---------------------------------------------------------------- */

static void test_status_shows_schedule_and_progress(void **state)
{
	struct fake *f = *state;
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, "items");

	v->result = SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__NONE;
	v->verified_us = 0;
	v->is_running = true;
	v->n_read = 30;
	v->n_estimate = 120;
	assert_prints(f, ONE "-o table reconcile status stock",
		      "sync     stock   every 6h0m   repair: propose   at most "
		      "5% of a database's time\n\n"
		      "TABLE  SYNC   STATE    VERIFIED  ROWS  DIFFERING  "
		      "PROGRESS              REASON\n"
		      "items  stock  pending  -            -          -  "
		      "about 30 of 120 rows  the first verification has not "
		      "finished yet\n");
}

/* `replicate` has just said that it verified the table. */
static void test_a_new_table_awaits_its_scheduled_verification(void **state)
{
	struct fake *f = *state;
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, "items");

	v->result = SYNOD__ADMIN__TABLE_VERIFICATION__RESULT__NONE;
	f->world.now_us = v->verified_us;
	v->verified_us = 0;
	v->next_us = f->world.now_us + INT64_C(50) * 1000000;
	assert_done(f, ONE "doctor");
	assert_contains(f->out,
			"items: pending, scheduled verification starts in 50");
	v->next_us = f->world.now_us;
	assert_done(f, ONE "doctor");
	assert_contains(f->out, "scheduled verification starts soon");
	assert_done(f, ONE "verify status stock");
	assert_contains(f->out,
			"the first scheduled verification has not started");
}

static void test_differences_are_a_problem_of_health(void **state)
{
	struct fake *f = *state;
	Synod__Admin__TableVerification *v = work_add_verified(f->ctx, "items");

	assert_done(f, ONE "status --exit-code");
	assert_contains(f->out, "items  stock  equal         2026-11-21 05:00");
	v->n_extra = 3;
	assert_exit(f, ONE "status --exit-code", EXIT_UNHEALTHY);
	assert_contains(f->out, "problem  stock: 3 rows differ between the "
				"sides, in table items\n"
				"next     synodctl verify report stock\n");
	assert_done(f, ONE "-o table sync show stock");
	assert_contains(f->out, "items  stock  differs  2026-11-21 05:00:00");
	assert_done(f, ONE "doctor");
	assert_contains(f->out, "\twarn\titems: differs, verified ");
}

static void test_status_stays_short_with_many_tables(void **state)
{
	struct fake *f = *state;

	for (size_t i = 1; i < WORK_VERIFIED; i++)
		work_add_verified(f->ctx, "calm");
	add_differing(f);
	assert_done(f, ONE "status");
	assert_true(count_lines(f->out) < 30);
	assert_contains(f->out, "CHANGED\nitems  stock  differs");
	assert_contains(f->out, "and 242 more (242 equal)");
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, work_setup, work_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_run_of_equal_sides_ends_with_0),
		TEST(test_run_shows_differences_and_ends_with_6),
		TEST(test_a_table_that_is_not_verified_fails_the_run),
		TEST(test_only_a_write_only_side_may_be_skipped),
		TEST(test_run_works_without_a_schedule),
		TEST(test_an_earlier_result_does_not_answer_a_run),
		TEST(test_run_goes_on_at_the_next_endpoint),
		TEST(test_an_old_cluster_is_referred_to_sync_compare),
		TEST(test_wrong_names_are_refused),
		TEST(test_report_reads_all_pages),
		TEST(test_csv_is_safe_and_names_unverified_tables),
		TEST(test_a_row_that_is_equal_now_says_so),
		TEST(test_keys_are_reported_when_a_side_is_down),
		TEST(test_repair_does_not_call_an_unread_table_equal),
		TEST(test_the_end_of_an_undo_is_learned_from_any_node),
		TEST(test_status_shows_schedule_and_progress),
		TEST(test_a_new_table_awaits_its_scheduled_verification),
		TEST(test_differences_are_a_problem_of_health),
		TEST(test_status_stays_short_with_many_tables),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
