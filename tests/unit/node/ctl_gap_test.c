/* What people see of loads and gaps: how far a table is, what was lost, which
 * rows were told again, and which conflicts came of it. */
#include <stdio.h>
#include <stdlib.h>

#include "ctl_work_node.h"
#include "tests/unit/unit.h"

#define ONE "--endpoint ipc:///n1 "

/* -- progress -------------------------------------------------------------- */

static void set_healing(struct work *w, Synod__Admin__TableProgress *p)
{
	Synod__Admin__TaskInfo *t = &w->tasks[0];

	work_text(&t->state, "healing");
	work_text(&t->problem, "GAP: table items is being compared "
			       "with the other sides");
	work_text(&t->table_healing, "items");
	t->n_tables_healing = 2;
	t->n_compared = 120000;
	t->n_to_compare = 800000;
	t->n_differing = 3;
	t->heal_per_second = 12000;
	t->heal_left_us = 57000000;
	synod__admin__table_progress__init(p);
	work_text(&p->connection, "berlin");
	work_text(&p->state, "healing");
	p->n_done = 120000;
	p->n_estimate = 800000;
	p->n_differing = 3;
	p->per_second = 12000;
	p->left_us = 57000000;
	work_text(&w->table.state, "healing");
	work_text(&w->sync.state, "healing");
}

static void test_healing_is_shown_table_by_table(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;
	Synod__Admin__TableProgress p, *list[] = {&p};

	set_healing(w, &p);
	w->table.n_progress = 1;
	w->table.progress = list;
	assert_done(f, ONE "sync show stock -o table");
	assert_contains(f->out, "resync   berlin/capture: table items: about "
				"120000 of 800000 rows, ");
	assert_contains(f->out, "/s, 57 s remaining, 3 differ\n");
	assert_contains(
		f->out,
		"items  resynchronizing  berlin: resynchronizing: about 120000 "
		"of 800000 rows, ");
	assert_done(f, ONE "sync show stock -o json");
	json_t *all = fake_json(f);
	json_t *table = json_array_get(
		json_object_get(json_object_get(all, "summary"), "tables"), 0);
	assert_int_equal(
		json_integer_value(json_object_get(table, "rows_done")),
		120000);
	assert_int_equal(
		json_integer_value(json_object_get(table, "rows_estimated")),
		800000);
	assert_int_equal(
		json_integer_value(json_object_get(table, "rows_differing")),
		3);
	assert_true(json_number_value(json_object_get(table, "left_s")) == 57);
	json_decref(all);
	assert_done(f, ONE "status -o table");
	assert_contains(f->out, "health   WARN");
	assert_contains(
		f->out,
		"problem  changes in berlin were not captured; resynchronizing "
		"table items: about 120000 of 800000 rows, ");
	assert_contains(f->out, "next     synodctl gap list\n");
}

static void test_what_cannot_heal_says_why(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_text(&w->tasks[0].state, "gap");
	work_text(&w->tasks[0].problem, "NETWORK: could not connect to paris");
	work_text(&w->tasks[0].hint, "synodctl connection test paris");
	assert_done(f, ONE "status -o table");
	assert_contains(f->out,
			"problem  changes in berlin were not captured, "
			"and its tables are not resynchronized yet: NETWORK: "
			"could not connect to paris\n"
			"next     synodctl connection test paris\n");
}

static void test_problem_of_a_replica_is_no_gap(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_text(&w->tasks[0].state, "gap");
	work_text(&w->tasks[0].problem, "network: paris does not answer");
	w->tasks[0].is_of_replica = true;

	assert_done(f, ONE "status -o table");

	assert_contains(f->out, "problem  paris does not answer\n");
	assert_lacks(f->out, "were not captured");
}

static void test_time_left_is_left_out_when_nobody_knows(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	w->tasks[0].n_tables_loading = 1;
	w->tasks[0].n_loaded = 900;
	w->tasks[0].n_to_load = 400; /* it was too low */
	w->tasks[0].load_per_second = 300;
	assert_done(f, ONE "sync show stock -o table");
	assert_contains(f->out, "loading  berlin/capture: 900 rows, ");
	assert_lacks(f->out, "left");
}

/* -- gap ------------------------------------------------------------------- */

static void test_gaps_are_read_off_their_events(void **state)
{
	struct fake *f = *state;

	assert_prints(
		f, ONE "gap list -o tsv --no-headers",
		"berlin\t2026-11-21T05:30:00.000000Z\thealed\t12\t90.000000\t"
		"slot synod_1 is not there any more\n"
		"berlin\t2026-11-21T05:31:40.000000Z\thealing\t\t\t"
		"the server was restored\n"
		"paris\t2026-11-21T05:31:50.000000Z\tgap\t\t\t"
		"the file was replaced\n");
	assert_prints(f, ONE "gap list berlin -n 1 -o name", "berlin\n");
	assert_prints(f, ONE "gap list rome", "");
}

static void test_rows_behind_a_gap_come_in_pages(void **state)
{
	struct fake *f = *state;

	assert_prints(
		f, ONE "gap show berlin --from 810 --all -o tsv --no-headers",
		"816\t2026-11-21T05:30:00.000000Z\tstock\titems\t"
		"sku='A-1'\tyes\tqty=7\n"
		"816\t2026-11-21T05:30:00.000000Z\tstock\titems\t"
		"sku='A-2'\tyes\tqty=7\n"
		"817\t2026-11-21T05:30:00.000000Z\tstock\titems\t"
		"sku='A-3'\tno\t\n");
	assert_contains(
		f->err,
		"the change log starts at entry 815 and the gap was detected "
		"at entry 810: earlier rows are no longer retained");
	assert_done(f, ONE "gap show berlin --from 810 -n 2");
	assert_contains(f->err, "more rows exist; use --all to show them");
}

static void test_a_gap_that_nobody_knows_is_an_error(void **state)
{
	struct fake *f = *state;

	assert_fails(f, ONE "gap show rome", EXIT_FAILED,
		     "no gap of rome was found");
	assert_exit(f, ONE "gap show berlin --from 3", EXIT_FAILED);
	assert_exit(f, ONE "gap show", EXIT_USAGE);
}

/* -- conflicts ------------------------------------------------------------- */

static void test_conflicts_of_a_gap_can_be_chosen(void **state)
{
	struct fake *f = *state;
	struct work *w = f->ctx;

	work_text(&w->conflicts[1].kind, "gap");
	work_text(&w->conflicts[3].kind, "gap");
	work_text(&w->conflicts[3].table, "orders");
	assert_prints(f, ONE "conflict list --kind gap -o name", "41\n43\n");
	assert_prints(f, ONE "conflict list --kind gap --table orders -o name",
		      "43\n");
	assert_fails(f, ONE "conflict list --kind gpa", EXIT_USAGE,
		     "update_update, insert_insert");
	assert_done(f, ONE "conflict show 41 -o table");
	assert_contains(f->out, "origin    found while resynchronizing after a "
				"lost replication position");
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, work_setup, work_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_healing_is_shown_table_by_table),
		TEST(test_what_cannot_heal_says_why),
		TEST(test_problem_of_a_replica_is_no_gap),
		TEST(test_time_left_is_left_out_when_nobody_knows),
		TEST(test_gaps_are_read_off_their_events),
		TEST(test_rows_behind_a_gap_come_in_pages),
		TEST(test_a_gap_that_nobody_knows_is_an_error),
		TEST(test_conflicts_of_a_gap_can_be_chosen),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
