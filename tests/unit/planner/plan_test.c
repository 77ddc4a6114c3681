/* What the planner makes of particular histories: how few statements they take,
 * and which changes stay apart. A history is written as "+c1:7>2 ~p2 -p2", for
 * an insert of child 1 with the unique code 7 and parent 2, an update of parent
 * 2, and its delete. "=" is a write that may be either, "#" a key change from
 * the next higher ID, and "o" a third table without constraints. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/planner/parts.h"
#include "connectors/planner/plan.h"
#include "node/task/apply/net_batch.h"
#include "tests/unit/planner/world.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { PARENT, CHILD, PLAIN, ROWS_MAX = 64 };
static const char table_letters[] = "pco";

static struct {
	struct world *w; /* for its tables and its arena */
	struct model_facts facts[3];
	struct references keys;
	struct apply_row rows[ROWS_MAX];
	size_t n;
	struct plan plan;
} rig;

static int set_up(void **state)
{
	static const bool is_exact[WORLD_COLUMNS] = {true, true, true, true,
						     true};

	memset(&rig, 0, sizeof rig);
	rig.w = world_new(0);
	rig.keys.arena = &rig.w->arena;
	for (size_t i = 0; i < 3; i++)
		rig.facts[i] = (struct model_facts){.table = &rig.w->tables[i],
						    .is_exact = is_exact,
						    .has_exact_key = true,
						    .has_only_fields = true};
	return 0;
}

static int tear_down(void **state)
{
	world_free(rig.w);
	return 0;
}

static void add_unique(size_t table)
{
	*references_add(&rig.keys) = (struct reference){
		.child = &rig.w->tables[table], .n = 1, .columns = {"code"}};
}

static void add_foreign_key(size_t parent, enum reference_action on_delete)
{
	*references_add(&rig.keys) =
		(struct reference){.child = &rig.w->tables[CHILD],
				   .parent = &rig.w->tables[parent],
				   .parent_name = world_table_names[parent],
				   .n = 1,
				   .columns = {"owner"},
				   .parent_columns = {"id"},
				   .on_delete = on_delete};
}

static struct value read_number(const char **at, char prefix)
{
	char *end = NULL;

	if (**at != prefix)
		return (struct value){.state = VALUE_NULL};
	const struct value v = int_value(strtoll(*at + 1, &end, 10));

	*at = end;
	return v;
}

static const char *read_row(const char *at, struct apply_row *row)
{
	const char op = *at++;
	const size_t table =
		(size_t)(strchr(table_letters, *at) - table_letters);
	struct value *v = arena_zero(&rig.w->arena, WORLD_COLUMNS, sizeof *v);
	struct value_buf key = {0}, old_key = {0}, encoded = {0};

	v[ID] = read_number(&at, *at);
	v[CODE] = read_number(&at, ':');
	v[OWNER] = read_number(&at, '>');
	v[OTHER] = v[PAYLOAD] = (struct value){.state = VALUE_NULL};
	const struct value old_id = int_value(v[ID].i64 + 1);
	struct change_row c = {.op = op == '-' ? CHANGE_DELETE : CHANGE_PUT,
			       .table_id = (uint32_t)table + 1,
			       .values = v,
			       .n_values = op == '-' ? 0 : WORLD_COLUMNS,
			       .is_insert = op == '+'};

	change_key(&key, &v[ID], 1);
	c.key = value_buf_end(&key, &rig.w->arena);
	if (op == '#') {
		change_key(&old_key, &old_id, 1);
		c.op = CHANGE_MOVE;
		c.old_key = value_buf_end(&old_key, &rig.w->arena);
	}
	change_encode(&encoded, &c);
	*row = (struct apply_row){.table = &rig.w->tables[table],
				  .index = rig.n,
				  .values = v,
				  .is_end = true,
				  .is_update = op == '~'};
	assert_int_equal(change_decode(value_buf_end(&encoded, &rig.w->arena),
				       &row->change),
			 0);
	return at + (*at == ' ');
}

static const struct model *read_history(const char *history)
{
	for (rig.n = 0; *history;)
		history = read_row(history, &rig.rows[rig.n++]);
	return model_build(rig.facts, 3, &rig.keys, &rig.w->arena);
}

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
	add_foreign_key(PARENT, REFERENCE_CASCADE);
	expect_plan("+p1:1 +c1>1 +p2:2 +c2>2 ~p1:1 +p3:3 +c3>3 ~p2:2",
		    "p1 p2 p3, c1 c2 c3");
}

static void test_a_reference_to_a_newer_parent_is_not_merged(void **state)
{
	add_foreign_key(PARENT, REFERENCE_NOTHING);
	expect_plan("~c1>1 +p2 ~c1>2", "p2, c1, c1");
	expect_plan("+p2 ~c1>1 ~c1>2", "p2, c1");
}

static void test_old_rows_are_deleted_together_while_new_ones_come(void **state)
{
	add_unique(PARENT);
	add_unique(CHILD);
	add_foreign_key(PARENT, REFERENCE_NOTHING);
	expect_plan("+p8:8 +c8:8>8 -c1 -p1 +p9:9 +c9:9>9 -c2 -p2",
		    "-c1 -c2, -p1 -p2, p8 p9, c8 c9");
}

static void test_a_cascade_divides_only_the_tables_that_it_reaches(void **state)
{
	add_foreign_key(PARENT, REFERENCE_CASCADE);
	expect_plan("~o2 ~c1>2 -p1 +c2>2 ~o1 ~o2", "c1, o1 o2, -p1, c2");
}

static void test_a_value_that_children_follow_is_not_skipped(void **state)
{
	add_unique(PARENT);
	add_foreign_key(PARENT, REFERENCE_NOTHING);
	rig.keys.list[1].parent_columns[0] = "code";
	rig.keys.list[1].on_update = REFERENCE_SET_NULL;
	expect_plan("~p1:2 ~p1:1 ~p1:1 -p1", "p1, p1, -p1");
	expect_plan("~p1 -p1", "p1, -p1");
	expect_plan("~p1 ~p1:3", "p1, p1");
}

static void test_a_parent_that_follows_its_child_is_written_first(void **state)
{
	add_foreign_key(CHILD, REFERENCE_NOTHING);
	expect_plan("+c1>3 +c2>1 +c3", "c3 c1 c2");
	assert_true(rig.plan.statements[0].is_ordered);
	assert_false(rig.plan.statements[0].is_atomic);
}

static void test_rows_that_reference_each_other_share_a_statement(void **state)
{
	add_foreign_key(CHILD, REFERENCE_NOTHING);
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
	add_foreign_key(PARENT, REFERENCE_NOTHING);
	expect_plan("~o1 ~c1>2 #p1 ~c1>1 ~o1", "c1, o1, p1, c1");
}

/* -- parts and net batches ------------------------------------------------- */
static void test_only_dependent_rows_are_late(void **state)
{
	add_foreign_key(PARENT, REFERENCE_NOTHING);
	const struct model *model =
		read_history("+p1 ~o1 +c9>7 ~o2 +c1>1 +c2>7 ~o1 ~o3");
	const struct apply_group g = {
		.rows = rig.rows, .n = rig.n, .to_index = rig.n};
	struct dependencies d;

	assert_int_equal(parts_prepare(model, &g, &d, NULL), 1);
	const struct parts parts = parts_cut(&d, rig.rows, 2, &rig.w->arena);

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
	add_foreign_key(PARENT, REFERENCE_NOTHING);
	assert_int_equal(count_net("-p1 +p1", true), 1);
	assert_int_equal(count_net("-p1 +p1", false), 2);
	assert_int_equal(count_net("=c1>1 -c1 =c1>1 =c1>2", false), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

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
