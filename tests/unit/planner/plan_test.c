/* What the planner makes of particular histories: how few statements they take,
 * and which changes stay apart. notation.h explains the histories. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/planner/parts.h"
#include "connectors/common/planner/plan.h"
#include "node/task/apply/gather/net_batch.h"
#include "tests/unit/planner/notation.h"
#include "tests/unit/unit.h"

/* As "p1 p2, -c1": the statements with their rows. */
static void expect_statements(const struct plan_statement *list, size_t n,
			      const char *expected)
{
	char text[512] = "";
	size_t len = 0;

	for (size_t i = 0; i < n; i++)
		for (size_t j = 0; j < list[i].n; j++) {
			const struct apply_row *row = list[i].rows[j];
			const char *gap = j ? " " : i ? ", " : "";

			len += (size_t)snprintf(
				text + len, sizeof text - len, "%s%s%c%d", gap,
				row->change.op == CHANGE_DELETE ? "-" : "",
				table_letters[list[i].table->place],
				(int)row->values[ID].i64);
		}
	assert_string_equal(text, expected);
}

static void expect_plan(const char *history, const char *expected)
{
	const struct model *model = read_history(history);
	const struct plan_request request = {model, rig.rows, rig.n,
					     DEPENDENCIES_MERGE};

	assert_int_equal(plan_make(&request, &rig.w->arena, &rig.plan, NULL),
			 0);
	expect_statements(rig.plan.statements, rig.plan.n_statements, expected);
}

/* -- foreign keys ---------------------------------------------------------- */
static void test_an_update_merges_into_the_insert_before_the_children(void **s)
{
	add_unique(PARENT);
	add_foreign_key(PARENT, FOREIGN_KEY_CASCADE);
	expect_plan("+p1:1 +c1>1 +p2:2 +c2>2 ~p1:1 +p3:3 +c3>3 ~p2:2",
		    "p1 p2 p3, c1 c2 c3");
}

static void test_a_reference_to_a_newer_parent_is_not_merged(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	expect_plan("~c1>1 +p2 ~c1>2", "p2, c1, c1");
	expect_plan("+p2 ~c1>1 ~c1>2", "p2, c1");
}

static void test_old_rows_are_deleted_together_while_new_ones_come(void **state)
{
	add_unique(PARENT);
	add_unique(CHILD);
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	expect_plan("+p8:8 +c8:8>8 -c1 -p1 +p9:9 +c9:9>9 -c2 -p2",
		    "-c1 -c2, -p1 -p2, p8 p9, c8 c9");
}

static void test_a_cascade_divides_only_the_tables_that_it_reaches(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_CASCADE);
	expect_plan("~o2 ~c1>2 -p1 +c2>2 ~o1 ~o2", "c1, o1 o2, -p1, c2");
}

static void test_a_value_that_children_follow_is_not_skipped(void **state)
{
	add_unique(PARENT);
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	rig.keys.list[1].parent_columns[0] = "code";
	rig.keys.list[1].on_update = FOREIGN_KEY_SET_NULL;
	expect_plan("~p1:2 ~p1:1 ~p1:1 -p1", "p1, p1, -p1");
	expect_plan("~p1 -p1", "p1, -p1");
	expect_plan("~p1 ~p1:3", "p1, p1");
}

static void test_a_parent_that_follows_its_child_is_written_first(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	expect_plan("+c1>3 +c2>1 +c3", "c3 c1 c2");
	assert_true(rig.plan.statements[0].is_ordered);
	assert_false(rig.plan.statements[0].is_atomic);
}

static void test_rows_that_reference_each_other_share_a_statement(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	expect_plan("+c1>2 +c2>1 +o1", "o1, c1 c2");
	assert_true(rig.plan.statements[1].is_atomic);
	expect_plan("~o1 -c2 -c1 -c3 ~o2", "-c2 -c1 -c3, o1 o2");
	assert_true(rig.plan.statements[0].is_atomic);
}

/* -- unique values --------------------------------------------------------- */
static void test_unknown_old_values_keep_updates_in_log_order(void **state)
{
	expect_plan("~p3:1 ~p1:2 ~p2:3", "p1 p2 p3");
	add_unique(PARENT);
	expect_plan("~p3:1 ~p1:2 ~p3:1 ~p2:3", "p3 p1 p2");
	assert_true(rig.plan.statements[0].is_ordered);
}

static void test_a_swap_keeps_its_temporary_value(void **state)
{
	add_unique(PARENT);
	expect_plan("~p1:9 ~p2:1 ~p1:2", "p1 p2, p1");
}

static void test_rows_are_locked_in_key_order_if_not_written_so(void **state)
{
	rig.facts[PARENT].needs_lock_order = true;
	expect_plan("~p3:1 +p4:4 ~p1:2", "p1 p3 p4");
	assert_int_equal(rig.plan.n_locks, 0);
	add_unique(PARENT);
	expect_plan("~p3:1 +p4:4 ~p1:2", "p3 p1 p4");
	expect_statements(rig.plan.locks, rig.plan.n_locks, "p1 p3");
}

/* -- missing facts --------------------------------------------------------- */
static void test_nothing_passes_a_row_with_a_trigger(void **state)
{
	rig.facts[CHILD].has_triggers = true;
	expect_plan("~p2 ~p1 ~c2 ~c1 ~c1 ~p1", "p1 p2, c2 c1, c1, p1");
	assert_true(rig.plan.has_triggers);
}

static void test_keys_with_several_spellings_keep_their_order(void **state)
{
	rig.facts[PARENT].has_exact_key = false;
	expect_plan("=p2 =p1 -p3 =p4 =p4", "p2 p1, -p3, p4, p4");
}

static void test_a_delete_is_dropped_only_if_the_insert_replaces_all(void **s)
{
	expect_plan("-p1 +p1", "p1");
	rig.facts[PARENT].has_unknown_children = true;
	expect_plan("-p1 +p1", "-p1, p1");
	rig.facts[PLAIN].has_only_fields = false;
	expect_plan("-o1 +o1", "-o1, o1");
}

static void test_a_key_change_divides_its_table_and_the_children(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	expect_plan("~o1 ~c1>2 #p1 ~c1>1 ~o1", "c1, o1, p1, c1");
}

/* -- parts and net batches ------------------------------------------------- */
static void test_only_dependent_rows_are_late(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	const struct model *model =
		read_history("+p1 ~o1 +c9>7 ~o2 +c1>1 +c2>7 ~o1 ~o3");
	const struct apply_group g = {
		.rows = rig.rows, .n = rig.n, .to_index = rig.n};
	struct dependencies d;

	assert_int_equal(parts_prepare(model, &g, &d, NULL), 1);
	const struct plan_parts parts =
		parts_cut(&d, rig.rows, 2, &rig.w->arena);

	dependencies_clear(&d);
	assert_int_equal(parts.ends[0], 4);
	assert_memory_equal(parts.is_late + 4, ((bool[]){1, 0, 1, 0}), 4);
	assert_int_equal(parts.n_critical, 6);
}

static size_t count_net(const char *history, bool is_one_transaction)
{
	const struct model *model = read_history(history);
	const struct net_table tables[] = {{.model = &model->tables[PARENT]},
					   {.model = &model->tables[CHILD]}};
	struct net_batch *batch = net_batch_new(tables, 2);

	for (size_t i = 0; i < rig.n; i++) {
		const struct net_change c = {
			.change = rig.rows[i].change,
			.table = rig.rows[i].change.table_id - 1};

		assert_int_equal(net_batch_add(batch, &c), 0);
		if (!is_one_transaction)
			net_batch_commit(batch);
	}
	const size_t n = net_batch_finish(batch);

	net_batch_free(batch);
	return n;
}

static void test_a_net_batch_overwrites_a_row_that_is_replaced(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	assert_int_equal(count_net("-p1 +p1", true), 1);
	assert_int_equal(count_net("-p1 +p1", false), 2);
	assert_int_equal(count_net("=c1>1 -c1 =c1>1 =c1>2", false), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_an_update_merges_into_the_insert_before_the_children),
		TEST(test_a_reference_to_a_newer_parent_is_not_merged),
		TEST(test_old_rows_are_deleted_together_while_new_ones_come),
		TEST(test_a_cascade_divides_only_the_tables_that_it_reaches),
		TEST(test_a_value_that_children_follow_is_not_skipped),
		TEST(test_a_parent_that_follows_its_child_is_written_first),
		TEST(test_rows_that_reference_each_other_share_a_statement),
		TEST(test_unknown_old_values_keep_updates_in_log_order),
		TEST(test_a_swap_keeps_its_temporary_value),
		TEST(test_rows_are_locked_in_key_order_if_not_written_so),
		TEST(test_nothing_passes_a_row_with_a_trigger),
		TEST(test_keys_with_several_spellings_keep_their_order),
		TEST(test_a_delete_is_dropped_only_if_the_insert_replaces_all),
		TEST(test_a_key_change_divides_its_table_and_the_children),
		TEST(test_only_dependent_rows_are_late),
		TEST(test_a_net_batch_overwrites_a_row_that_is_replaced),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
