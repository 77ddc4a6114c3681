/* Decisions about conflicts: by a person, by a script, and taken back. */

#include "cluster/core/ledger/conflict/dropped.h"
#include "ledger_pair.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

struct decision {
	Synod__Command__Resolve body;
	Synod__Command__Command command;
	struct value_buf change;
};

static struct decision *decide(struct decision *d, uint64_t id)
{
	*d = (struct decision){0};
	synod__command__resolve__init(&d->body);
	synod__command__command__init(&d->command);
	d->body.conflict_id = id;
	d->body.time_us = 1000;
	d->body.author = (char *)(uintptr_t) "ann";
	d->command.body_case = SYNOD__COMMAND__COMMAND__BODY_RESOLVE;
	d->command.resolve = &d->body;
	return d;
}

static void say(struct decision *d, enum change_op op, int64_t uid)
{
	struct rig_row w = row(uid);

	rig_encode(&d->change, op, 1, &w);
	d->body.change.data = d->change.data;
	d->body.change.len = d->change.len;
}

static bool take(struct rig *r, struct decision *d)
{
	bool is_taken = rig_take(r, &d->command);

	value_buf_free(&d->change);
	return is_taken;
}

static void fight(struct rig *r, Synod__Definition__Policy__Rule rule)
{
	r->pair->policy->rule = rule;
	put(r, WEST, 7, 100);
	put(r, EAST, 8, 200);
}

static void test_resolve_takes_a_row_of_its_own(void **state)
{
	struct rig *r = *state;
	struct decision d;

	fight(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	say(decide(&d, 1), CHANGE_PUT, 9);
	assert_true(take(r, &d));
	assert_int_equal(sent(r, r->index, WEST), 9);
	assert_int_equal(sent(r, r->index, EAST), 9);
	assert_int_equal(first_conflict(r).state, CONFLICT_RESOLVED);
	assert_true(first_conflict(r).result.len > 0);
	say(decide(&d, 1), CHANGE_PUT, 9);
	assert_false(take(r, &d)); /* it is decided */
}

static void test_resolve_refuses_another_row(void **state)
{
	struct rig *r = *state;
	struct rig_row other = {.is_there = true, .key = 2, .uid = 9};
	struct decision d;

	fight(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	decide(&d, 1);
	rig_encode(&d.change, CHANGE_PUT, 1, &other);
	d.body.change.data = d.change.data;
	d.body.change.len = d.change.len;
	assert_false(take(r, &d));
	assert_int_equal(first_conflict(r).state, CONFLICT_OPEN);
}

static void test_a_pick_does_not_revive_a_version_deleted_since(void **state)
{
	struct rig *r = *state;
	struct decision d;

	r->pair->policy->rule = SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	erase(r, WEST, 100);
	put(r, EAST, 8, 200);
	erase(r, EAST, 300);
	decide(&d, 1)->body.connection_id = EAST;
	assert_false(take(r, &d));
	assert_int_equal(first_conflict(r).state, CONFLICT_OPEN);
	decide(&d, 1)->body.connection_id = EAST;
	d.body.is_forced = true;
	assert_true(take(r, &d));
	assert_int_equal(sent(r, r->index, WEST), 8);
}

static void test_undo_puts_fields_back(void **state)
{
	struct rig *r = *state;
	struct decision d;

	fight(r, SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
	echo(r, EAST, r->index);
	echo(r, WEST, r->index);
	assert_int_equal(figures(r).n_rows, 0);
	say(decide(&d, 1), CHANGE_PATCH, 7);
	assert_false(take(r, &d)); /* a verdict is no open conflict */
	say(decide(&d, 1), CHANGE_PATCH, 7);
	d.body.is_undo = true;
	assert_true(take(r, &d));
	assert_int_equal(sent(r, r->index, WEST), 7);
	assert_int_equal(sent(r, r->index, EAST), 7);
	assert_int_equal(first_conflict(r).state, CONFLICT_UNDONE);
	/* The journal has the row that came of it, and not only some fields. */
	assert_int_equal(change_op_of(first_conflict(r).result), CHANGE_PUT);
	say(decide(&d, 1), CHANGE_PATCH, 7);
	d.body.is_undo = true;
	assert_false(take(r, &d)); /* once */
	/* East did not have it when it was sent: what it does next is new. */
	put(r, EAST, 10, 300);
	assert_int_equal(figures(r).n_conflicts, 2);
}

static void test_a_script_without_an_answer_asks_a_person(void **state)
{
	struct rig *r = *state;
	struct decision d;

	r->pair->policy->script = (char *)(uintptr_t) "choose";
	fight(r, SYNOD__DEFINITION__POLICY__RULE__SCRIPT);
	assert_int_equal(first_conflict(r).state, CONFLICT_SCRIPT);
	assert_int_equal(figures(r).n_conflicts_open, 1);
	decide(&d, 1);
	d.body.is_given_up = true;
	d.body.reason = (char *)(uintptr_t) "it did not end";
	assert_true(take(r, &d));
	assert_int_equal(first_conflict(r).state, CONFLICT_OPEN);
	assert_string_equal(first_conflict(r).reason, "it did not end");
	decide(&d, 1);
	d.body.is_given_up = true;
	assert_false(take(r, &d));
	decide(&d, 1);
	d.body.connection_id = WEST;
	assert_true(take(r, &d));
	assert_int_equal(figures(r).n_conflicts_open, 0);
}

static void drop_table_with_open_conflict(struct rig *r)
{
	fight(r, SYNOD__DEFINITION__POLICY__RULE__QUEUE);
	/* The catalog keeps a dropped table until the targets have passed it.
	 */
	((struct catalog_table *)(uintptr_t)catalog_table(r->catalog, 1))
		->is_current = false;
	const struct ledger_world world = rig_world(r);

	ledger_follow(&r->ledger, &world);
	r->pair->n_tables = 0;
	pair_declare(r);
	assert_null(catalog_table(r->catalog, 1));
	assert_int_equal(figures(r).n_conflicts_open, 0);
}

static void test_a_conflict_outlives_its_table(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;

	drop_table_with_open_conflict(r);
	assert_int_equal(first_conflict(r).state, CONFLICT_RESOLVED);
	assert_string_equal(dropped_read(&r->kv, 1, &r->declare.arena)->name,
			    "items");
	r->declare.d.n_syncs = 0;
	pair_declare(r);
	assert_false(ledger_next_conflict(&r->kv, 1, &c));
	assert_null(dropped_read(&r->kv, 1, &r->declare.arena));
}

static void test_an_older_cluster_drops_it_with_its_table(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;

	r->level = LEVEL_JOURNAL - 1;
	drop_table_with_open_conflict(r);
	assert_false(ledger_next_conflict(&r->kv, 1, &c));
	assert_null(dropped_read(&r->kv, 1, &r->declare.arena));
}

#define PAIR(test) \
	cmocka_unit_test_setup_teardown(test, pair_setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PAIR(test_resolve_takes_a_row_of_its_own),
		PAIR(test_resolve_refuses_another_row),
		PAIR(test_a_pick_does_not_revive_a_version_deleted_since),
		PAIR(test_undo_puts_fields_back),
		PAIR(test_a_script_without_an_answer_asks_a_person),
		PAIR(test_a_conflict_outlives_its_table),
		PAIR(test_an_older_cluster_drops_it_with_its_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
