/* Purge requests, what holds them back, and the reports of the nodes. */
#include "cluster/core/storage/purge.h"

#include "cluster/core/control/command.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "entries.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { BERLIN = 1, PARIS = 2, STOCK = 1, ITEMS = 1, DUE = 1000 };

static uint64_t last_index(const struct machine *m)
{
	return m->next_index - 1;
}

static int setup(void **state)
{
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;

	machine_setup(state);
	level.level = LEVEL_NOW;
	c.body_case = SYNOD__COMMAND__COMMAND__BODY_LEVEL;
	c.level = &level;
	machine_command(*state, &c);
	entry_member(*state, 1, "n1");
	entry_member(*state, 2, "n2");
	return 0;
}

static void add_sync(struct machine *m)
{
	struct declare d;

	declare_init(&d);
	declare_connection(&d, BERLIN, "berlin");
	declare_connection(&d, PARIS, "paris");
	declare_table(&d, declare_sync(&d, STOCK, "stock", 6, true), ITEMS,
		      "items");
	entry_revision(m, 0, &d);
	declare_free(&d);
	entry_assign(m, task_apply_id(STOCK, BERLIN), 1, 0);
	entry_assign(m, task_apply_id(STOCK, PARIS), 1, 0);
}

static void catch_up(struct machine *m, uint32_t connection_id)
{
	const uint32_t id = task_apply_id(STOCK, connection_id);

	entry_checkpoint(m, id, tasks_find(&m->control.tasks, id)->epoch,
			 last_index(m));
}

static void give(struct machine *m, Synod__Command__Purge *body)
{
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	c.body_case = SYNOD__COMMAND__COMMAND__BODY_PURGE;
	c.purge = body;
	machine_command(m, &c);
	assert_int_equal(control_refusal(&m->control)->code, 0);
}

/* True: a round has begun. */
static bool advance(struct machine *m, int64_t time_us)
{
	Synod__Command__Purge body;

	synod__command__purge__init(&body);
	body.time_us = time_us;
	give(m, &body);
	return purge_round(&m->kv).index == last_index(m);
}

static void report(struct machine *m, uint64_t node_id, int64_t time_us,
		   const char *problem)
{
	Synod__Command__Purge body;

	synod__command__purge__init(&body);
	body.step = SYNOD__COMMAND__PURGE__STEP__REPORT;
	body.time_us = time_us;
	body.node_id = node_id;
	body.round = purge_round(&m->kv).index;
	body.upto = purge_round(&m->kv).upto;
	body.problem = command_text(problem);
	give(m, &body);
}

static const struct purge_status *status_of(struct machine *m, uint64_t entry)
{
	static struct purge_status status;

	purge_status(&m->kv, entry, DUE, &status);
	return &status;
}

static void test_a_request_waits_for_its_time_and_every_member(void **state)
{
	struct machine *m = *state;

	assert_int_equal(status_of(m, 2)->phase, PURGE_NONE);
	purge_request(&m->kv, 2, DUE);
	purge_request(&m->kv, 3, DUE + 1);
	assert_false(advance(m, DUE - 1));
	assert_true(advance(m, DUE));
	assert_false(advance(m, DUE));
	assert_int_equal(status_of(m, 3)->phase, PURGE_SCHEDULED);
	report(m, 1, 2000, "");
	report(m, 2, 2001, "no room");
	assert_string_equal(status_of(m, 2)->obstacle,
			    "waiting for node n2: no room");

	/* One node skips a round; the other keeps its earlier time. */
	assert_true(advance(m, DUE + 1));
	report(m, 2, 3000, "");
	report(m, 2, 3001, "");
	assert_string_equal(status_of(m, 3)->obstacle, "waiting for node n1");
	report(m, 1, 4000, "");
	assert_int_equal(status_of(m, 2)->members[0].purged_us, 2000);
	assert_int_equal(status_of(m, 2)->done_us, 3000);
	assert_int_equal(status_of(m, 3)->done_us, 4000);
}

static void test_a_task_holds_back_only_what_it_needs(void **state)
{
	struct machine *m = *state;

	add_sync(m);
	const uint64_t entry = last_index(m);

	purge_request(&m->kv, entry, 0);
	catch_up(m, BERLIN);
	assert_false(advance(m, DUE));
	purge_request(&m->kv, 0, 0);
	assert_true(advance(m, DUE));
	assert_int_equal(control_floor(&m->kv), 0);
	assert_int_equal(status_of(m, entry)->phase, PURGE_HELD);
	assert_contains(status_of(m, entry)->obstacle, "stock/paris/apply");
	catch_up(m, PARIS);
	assert_true(advance(m, DUE));
	assert_int_equal(control_floor(&m->kv), entry);
}

static void test_a_held_table_is_named(void **state)
{
	struct machine *m = *state;

	add_sync(m);
	entry_pause(m, STOCK, ITEMS, true);
	entry_drain(m, 2, true);
	const uint64_t entry = last_index(m);

	purge_request(&m->kv, entry, 0);
	catch_up(m, BERLIN);
	catch_up(m, PARIS);
	assert_false(advance(m, DUE));
	assert_contains(status_of(m, entry)->obstacle, "table items");
}

static void test_all_outcomes_go_before_a_round_begins(void **state)
{
	struct machine *m = *state;
	int n_steps = 1;

	add_sync(m);
	/* Each refused batch has an outcome. The older ones get archived. */
	for (int i = 0; i < 3 * CONTROL_SLACK; i++) {
		entry_batch(m, 1, "", "1");
		if (i % 100 == 0)
			catch_up(m, i % 200 ? BERLIN : PARIS);
	}
	const uint64_t entry = last_index(m) - 1;

	purge_request(&m->kv, entry, 0);
	catch_up(m, BERLIN);
	catch_up(m, PARIS);
	while (!advance(m, DUE))
		assert_true(++n_steps < 5);
	assert_true(n_steps > 1);
	for (uint64_t i = 1; i <= entry; i++)
		assert_int_equal(outcome_archive_read(&m->kv, i).len, 0);
	assert_true(outcome_archive_read(&m->kv, entry + 1).len > 0);
}

static void test_a_removed_member_is_listed_but_not_awaited(void **state)
{
	struct machine *m = *state;
	struct control_turn t = {.c = &m->control, .kv = &m->kv};

	purge_request(&m->kv, 2, 0);
	assert_true(advance(m, DUE));
	report(m, 1, 2000, "");
	control_dismiss_member(&t, 2);
	assert_int_equal(status_of(m, 2)->phase, PURGE_DONE);
	assert_true(status_of(m, 2)->members[1].is_removed);
	assert_int_equal(status_of(m, 2)->members[1].purged_us, 0);
}

static void test_a_restore_voids_reports_and_extends_requests(void **state)
{
	struct machine *m = *state;

	purge_request(&m->kv, 2, 0);
	purge_request(&m->kv, 3, DUE + 1);
	assert_true(advance(m, DUE));
	report(m, 1, 2000, "");
	report(m, 2, 2000, "");
	purge_take_over(&m->kv);
	const uint64_t carried = last_index(m);

	assert_int_equal(status_of(m, 2)->phase, PURGE_RUNNING);
	assert_true(purge_can_advance(&m->kv, DUE, UINT64_MAX));
	assert_false(advance(m, DUE));
	assert_false(purge_can_advance(&m->kv, DUE, UINT64_MAX));
	assert_true(advance(m, DUE + 1));
	assert_int_equal(purge_round(&m->kv).upto, carried);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_a_request_waits_for_its_time_and_every_member),
		T(test_a_task_holds_back_only_what_it_needs),
		T(test_a_held_table_is_named),
		T(test_all_outcomes_go_before_a_round_begins),
		T(test_a_removed_member_is_listed_but_not_awaited),
		T(test_a_restore_voids_reports_and_extends_requests),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
