/* A definition compared with the one in force: the lines of the plan, ids that
 * stay, the hash. */
#include <stdio.h>

#include "cluster/core/definitions/definition.h"
#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/resend.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"a", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"a", "items", "name", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"a", "items", "qty", "INTEGER", VALUE_INT64, .is_nullable = true},
	{"b", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"b", "items", "qty", "INTEGER", VALUE_INT64, .is_nullable = true},
	{"b", "items", "name", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"a", "orders", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"a", "orders", "sum", "INTEGER", VALUE_INT64, .is_key = false},
	{"b", "orders", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"b", "orders", "sum", "INTEGER", VALUE_INT64, .is_key = false},
	{.table = NULL},
};

#define TWO                                    \
	"synod: 1\n"                           \
	"connections:\n"                       \
	"  a: { type: sqlite, path: /a.db }\n" \
	"  b: { type: sqlite, path: /b.db }\n"
#define STOCK                   \
	"syncs:\n"              \
	"  stock:\n"            \
	"    between: [a, b]\n" \
	"    tables: [items]\n"
static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = columns};
	return 0;
}

static void plan_next(struct fake_plan *first, struct fake_plan *next,
		      const char *a, const char *b, bool prune)
{
	fake_first(first, a);
	assert_string_equal(first->shown, "");
	fake_plan(next, b, first->plan.definition, prune);
	assert_string_equal(next->shown, "");
	assert_int_equal(next->code, 0);
}

static void test_same_text_changes_nothing(void **state)
{
	struct fake_plan a, b;

	plan_next(&a, &b, TWO STOCK, TWO STOCK, false);

	assert_string_equal(b.lines, "");
	assert_true(definition_same(&a.plan.definition->base,
				    &b.plan.definition->base));
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_reconcile_is_live_and_keeps_tables(void **state)
{
	struct fake_plan a, b, c;

	fake_world.level = LEVEL_RECONCILE;
	plan_next(&a, &b, TWO STOCK,
		  TWO STOCK "    reconcile: { every: 90m, repair: auto, "
			    "share: 20% }\n",
		  false);
	fake_plan(&c, TWO STOCK "    reconcile: off\n", b.plan.definition,
		  false);

	assert_string_equal(b.lines, "~ sync stock | live | reconcile  every "
				     "6h, repair propose, share 5%  ->  every "
				     "90m, repair auto, share 20%\n");
	assert_contains(c.lines, "share 20%  ->  off\n");
	assert_true(
		definition_same(&a.plan.definition->syncs[0]->tables[0]->base,
				&c.plan.definition->syncs[0]->tables[0]->base));
	fake_plan_clear(&c);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_reconcile_defaults_need_no_new_level(void **state)
{
	struct fake_plan a, b;

	fake_world.level = LEVEL_RECONCILE;
	plan_next(&a, &b, TWO STOCK,
		  TWO STOCK "    reconcile: { every: 6h, repair: propose }\n",
		  false);

	assert_string_equal(b.lines, "");
	assert_null(b.plan.definition->syncs[0]->reconcile);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_an_explicit_interval_and_a_window_are_recorded(void **state)
{
	struct fake_plan a, b;

	fake_world.level = LEVEL_READ_BUDGET;
	plan_next(&a, &b, TWO STOCK,
		  TWO STOCK
		  "    reconcile: { every: 6h, window: \"22:00-06:00\" }\n",
		  false);
	assert_contains(b.lines,
			"every 6h or longer, repair propose, share 5%  ->  "
			"every 6h, repair propose, share 5%, "
			"window 22:00-06:00\n");
	fake_plan_clear(&b);
	fake_plan_clear(&a);
	assert_refused(TWO STOCK "    reconcile: { window: night }\n",
		       "such as 22:00-06:00");
	assert_refused(TWO "syncs:\n  s: { from: a, to: b, tables: [items], "
			   "batch_window: \"06:00-07:00\", "
			   "reconcile: { window: \"22:00-06:00\" } }\n",
		       "does not overlap");
	fake_world.level = LEVEL_READ_BUDGET - 1;
	assert_refused(TWO STOCK "    reconcile: { window: \"22:00-06:00\" }\n",
		       "requires all nodes to be upgraded");
}

static void test_bad_reconcile_is_refused(void **state)
{
	fake_world.level = LEVEL_RECONCILE;
	assert_refused(TWO STOCK "    reconcile: { share: 5 }\n", "such as 5%");
	assert_refused(TWO STOCK "    reconcile: { share: 0% }\n",
		       "1% to 100%");
	assert_refused(TWO STOCK "    reconcile: { every: 0s }\n", "1s to");
	assert_refused(TWO STOCK "    reconcile: { repair: yes }\n",
		       "propose|auto|never");
	assert_refused(TWO STOCK "    reconcile: false\n", "on|off");

	fake_world.level = LEVEL_RECONCILE - 1;
	assert_refused(TWO STOCK "    reconcile: off\n",
		       "requires all nodes to be upgraded");
}

static void test_policy_is_live_and_keeps_ids(void **state)
{
	struct fake_plan a, b;

	plan_next(&a, &b, TWO STOCK,
		  TWO STOCK "    conflicts:\n"
			    "      default: { prefer: b }\n"
			    "      delete_vs_update: update-wins\n",
		  false);

	assert_string_equal(b.lines,
			    "~ sync stock | live | conflicts.default  "
			    "last-write-wins  ->  prefer b\n"
			    "~ sync stock | live | conflicts.delete_vs_update  "
			    "as-default  ->  update-wins\n");
	const Synod__Definition__Sync *s = b.plan.definition->syncs[0];
	assert_int_equal(s->tables[0]->id, 1);
	assert_int_equal(s->policy->prefer_id, 2);
	assert_string_not_equal(a.plan.hash, b.plan.hash);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

/* Somebody ran ALTER TABLE ... REPLICA IDENTITY FULL. */
static void test_a_side_that_tells_more_stays_the_same_table(void **state)
{
	struct fake_plan a, b;

	fake_first(&a, TWO STOCK);
	fake_world.teller = "b";
	fake_plan(&b, TWO STOCK, a.plan.definition, false);

	assert_string_equal(b.lines, "~ table stock/items | live | updates on "
				     "side items include the old values\n");
	const Synod__Definition__Table *t =
		b.plan.definition->syncs[0]->tables[0];
	assert_int_equal(t->id, 1);
	assert_false(t->sides[0]->tells_before);
	assert_true(t->sides[1]->tells_before);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_two_ways_keep_their_id_for_less(void **state)
{
	static const char less[] =
		TWO "syncs:\n  stock:\n    between: [a, b]\n    tables:\n"
		    "      - { table: items, except: [name], where: { b: qty > "
		    "0 } }\n";
	struct fake_plan a, b, again;

	fake_world.level = LEVEL_SITES;
	plan_next(&a, &b, TWO STOCK, less, false);
	fake_plan(&again, less, b.plan.definition, false);

	assert_string_equal(
		b.lines,
		"~ table stock/items | load | - name (its values remain on "
		"each side), where of b has changed; rows that now match are "
		"written where they are missing or differ; nothing is deleted, "
		"so rows that it now filters out, or deleted while they were "
		"filtered out, remain on the other sides\n");
	assert_int_equal(b.plan.definition->syncs[0]->tables[0]->id, 1);
	assert_string_equal(again.lines, "");
	fake_plan_clear(&again);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

/* As long as a node may not know better. */
static void test_other_fields_make_another_table(void **state)
{
	struct fake_plan a, b;

	plan_next(&a, &b, TWO STOCK,
		  TWO "syncs:\n  stock:\n    between: [a, b]\n    tables:\n"
		      "      - { table: items, fields: [sku, qty] }\n",
		  false);

	assert_string_equal(b.lines,
			    "~ table stock/items | reload | - name; its rows "
			    "are reloaded; rows that differ are resolved as in "
			    "an initial load; open conflicts are discarded; "
			    "removed columns keep their values on each side\n");
	assert_int_equal(b.plan.definition->syncs[0]->tables[0]->id, 2);
	assert_int_equal(b.plan.definition->syncs[0]->id, 1);
	assert_int_equal(b.plan.definition->next_table_id, 3);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

/* The same text, and columns that came meanwhile: in front of others on one
 * side, for the sake of the order. */
static const struct fake_column wider[] = {
	{"a", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"a", "items", "loyalty", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"a", "items", "name", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"a", "items", "qty", "INTEGER", VALUE_INT64, .is_nullable = true},
	{"b", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"b", "items", "qty", "INTEGER", VALUE_INT64, .is_nullable = true},
	{"b", "items", "name", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"b", "items", "loyalty", "TEXT", VALUE_TEXT, .is_nullable = true},
	{"c", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
	{"c", "items", "qty", "INTEGER", VALUE_INT64, .is_nullable = true},
	{"c", "items", "name", "TEXT", VALUE_TEXT, .is_nullable = true},
	{.table = NULL},
};

/* It is the same as long as nothing stands under the old name. */
static void test_a_table_that_moved_goes_on(void **state)
{
	static const struct fake_column moved[] = {
		{"a", "goods", "sku", "TEXT", VALUE_TEXT, .is_key = true},
		{"b", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
		{"a", "items", "sku", "TEXT", VALUE_TEXT, .is_key = true},
		{.table = NULL},
	};
	const struct fake_column gone[] = {moved[0], moved[1], {.table = NULL}};
	static const char text[] = TWO "syncs:\n  stock:\n    between: [a, b]\n"
				       "    tables: [{ a: goods, b: items }]\n";
	struct fake_plan a, b, c;

	fake_world.level = LEVEL_MOVED;
	fake_world.columns = moved + 1;
	fake_first(&a, TWO STOCK);
	fake_world.columns = gone;
	fake_plan(&b, text, a.plan.definition, false);
	assert_string_equal(
		b.lines,
		"~ table stock/goods | live | items is renamed to goods\n");
	assert_int_equal(b.plan.definition->syncs[0]->tables[0]->id, 1);
	fake_world.columns = moved;
	fake_plan(&c, text, a.plan.definition, false);
	assert_int_equal(c.plan.definition->syncs[0]->tables[0]->id, 2);
	fake_plan_clear(&c);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_a_column_that_came_is_loaded_in_place(void **state)
{
	struct fake_plan a, b;

	fake_first(&a, TWO STOCK);
	fake_world.columns = wider;
	fake_plan(&b, TWO STOCK, a.plan.definition, false);

	assert_string_equal(b.shown, "");
	assert_string_equal(b.lines, "~ table stock/items | load | + loyalty; "
				     "the new data is loaded\n");
	const Synod__Definition__Table *t =
		b.plan.definition->syncs[0]->tables[0];
	assert_int_equal(t->id, 1);
	assert_int_equal(t->n_fields, 4);
	assert_string_equal(t->fields[1]->name, "name");
	assert_string_equal(t->fields[3]->name, "loyalty");
	for (size_t i = 0; i < 2; i++) {
		assert_string_equal(t->sides[i]->columns[1], "name");
		assert_string_equal(t->sides[i]->columns[3], "loyalty");
		assert_int_equal(resend_stamp(t->sides[i]), 1);
	}
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_a_side_that_came_is_given_rows_by_one(void **state)
{
	struct fake_plan a, b;

	fake_world.columns = wider;
	plan_next(&a, &b,
		  TWO "syncs:\n  stock:\n    between: [a, b]\n"
		      "    tables:\n      - { table: items, fields: "
		      "[sku, qty] }\n",
		  TWO "  c: { type: sqlite, path: /c.db }\n"
		      "syncs:\n  stock:\n    between: [a, b, c]\n"
		      "    tables:\n      - { table: items, fields: "
		      "[sku, qty] }\n",
		  false);

	const Synod__Definition__Table *t =
		b.plan.definition->syncs[0]->tables[0];
	assert_int_equal(t->id, 1);
	assert_int_equal(t->n_sides, 3);
	assert_int_equal(resend_stamp(t->sides[0]), 1);
	assert_int_equal(resend_stamp(t->sides[1]), 0);
	assert_int_equal(resend_stamp(t->sides[2]), 0);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_columns_beside_are_known_unless_follow(void **state)
{
	struct fake_plan a;

	fake_world.columns = wider;
	fake_first(&a, TWO "syncs:\n  stock:\n    between: [a, b]\n"
			   "    schema: evolve\n    tables:\n"
			   "      - { table: items, fields: [sku, qty] }\n");
	assert_string_equal(a.shown, "");
	const Synod__Definition__Sync *s = a.plan.definition->syncs[0];
	const Synod__Definition__Side *side = s->tables[0]->sides[0];
	assert_int_equal(s->schema, SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);
	assert_contains(a.lines, "do not add them there with migrations");
	assert_int_equal(side->n_ignored, 2);
	assert_string_equal(side->ignored[0], "loyalty");
	assert_string_equal(side->ignored[1], "name");
	fake_plan_clear(&a);
}

static void test_added_and_removed_tables(void **state)
{
	struct fake_plan a, b;

	plan_next(&a, &b, TWO STOCK,
		  TWO "syncs:\n  stock:\n    between: [a, b]\n"
		      "    tables: [orders]\n",
		  false);

	assert_string_equal(b.lines,
			    "+ table stock/orders | new | id (key), sum\n"
			    "- table stock/items | destructive | no longer "
			    "synced; its rows are left in place\n");
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_what_is_not_named_stays_or_is_pruned(void **state)
{
	static const char other[] =
		TWO "syncs:\n  orders:\n    between: [a, b]\n"
		    "    tables: [orders]\n";
	struct fake_plan a, b, c;

	plan_next(&a, &b, TWO STOCK, other, false);
	assert_string_equal(b.lines,
			    "+ sync orders | new | a <-> b, 1 table\n"
			    "= sync stock | kept | stays active although it is "
			    "not in this file (--prune removes it)\n");
	assert_int_equal(b.plan.definition->n_syncs, 2);

	fake_plan(&c, other, a.plan.definition, true);
	assert_string_equal(c.lines,
			    "+ sync orders | new | a <-> b, 1 table\n"
			    "- sync stock | destructive | its positions, open "
			    "conflicts and dead letters are deleted; rows in "
			    "the databases are not touched\n");
	assert_int_equal(c.plan.definition->n_syncs, 1);
	assert_int_equal(c.plan.definition->syncs[0]->id, 2);
	fake_plan_clear(&c);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_last_connections_go_when_the_text_says_so(void **state)
{
	struct fake_plan a, b, c;

	plan_next(&a, &b, TWO STOCK, "synod: 1\n", true);
	fake_plan(&c, "synod: 1\nconnections: {}\n", a.plan.definition, true);

	assert_int_equal(b.plan.definition->n_connections, 2);
	assert_contains(b.lines, "`connections: {}` removes it");
	assert_string_equal(c.shown, "");
	assert_int_equal(c.plan.definition->n_connections, 0);
	assert_contains(c.lines, "- connection a | destructive");
	fake_plan_clear(&c);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_kept_sync_holds_its_tables(void **state)
{
	struct fake_plan a, b;

	fake_first(&a, TWO STOCK);
	fake_plan(&b,
		  TWO "syncs:\n  twin:\n    between: [a, b]\n"
		      "    tables: [items]\n",
		  a.plan.definition, false);

	assert_contains(b.shown,
			"cycle: b.items -(twin)-> a.items -(stock)-> b.items");
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_syncs_alone_use_connections_in_force(void **state)
{
	struct fake_plan a, b;

	plan_next(&a, &b, TWO STOCK,
		  "synod: 1\nsyncs:\n  orders:\n    between: [b, a]\n"
		  "    tables: [orders]\n",
		  false);

	assert_int_equal(b.plan.definition->n_connections, 2);
	assert_int_equal(b.plan.definition->syncs[1]->connection_ids[0], 2);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_connection_changes_restart(void **state)
{
	struct fake_plan a, b;

	plan_next(&a, &b, TWO STOCK,
		  "synod: 1\n"
		  "connections:\n"
		  "  a: { type: sqlite, path: /new.db, busy_ms: 7 }\n"
		  "  b: { type: sqlite, path: /b.db }\n" STOCK,
		  false);

	assert_string_equal(b.lines, "~ connection a | restart | path /a.db -> "
				     "/new.db, busy_ms (default) -> 7\n");
	assert_int_equal(b.plan.definition->syncs[0]->tables[0]->id, 1);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

/* Positions are kept by id: another kind of system cannot have the old one. */
static void test_connection_of_another_kind_is_another_one(void **state)
{
	static const struct fake_column moved[] = {
		{"a", "orders", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{"b", "orders", "id", "INTEGER", VALUE_INT64, .is_key = true},
		{.table = NULL},
	};
	static const char text[] = "syncs:\n  s:\n    between: [a, b]\n"
				   "    tables: [orders]\n";
	char first[512], second[512];
	struct fake_plan a, b;

	fake_world.columns = moved;
	snprintf(first, sizeof first, "%s%s", TWO, text);
	snprintf(second, sizeof second,
		 "synod: 1\nconnections:\n"
		 "  a: { type: postgresql, database: x }\n"
		 "  b: { type: sqlite, path: /b.db }\n%s",
		 text);
	plan_next(&a, &b, first, second, false);

	assert_int_equal(b.plan.definition->connections[0]->id, 2);
	assert_int_equal(b.plan.definition->connections[1]->id, 3);
	assert_string_equal(b.plan.definition->connections[1]->name, "a");
	assert_int_equal(b.plan.definition->syncs[0]->tables[0]->id, 2);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

static void test_hash_is_of_both_definitions(void **state)
{
	struct fake_plan a, b, c;

	fake_first(&a, TWO STOCK);
	fake_first(&b, TWO STOCK "    mode: live\n");
	fake_plan(&c, TWO STOCK, a.plan.definition, false);

	assert_string_equal(a.plan.hash, b.plan.hash);
	assert_string_not_equal(a.plan.hash, c.plan.hash);
	fake_plan_clear(&c);
	fake_plan_clear(&b);
	fake_plan_clear(&a);
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_two_ways_keep_their_id_for_less),
		TEST(test_same_text_changes_nothing),
		TEST(test_reconcile_is_live_and_keeps_tables),
		TEST(test_reconcile_defaults_need_no_new_level),
		TEST(test_an_explicit_interval_and_a_window_are_recorded),
		TEST(test_bad_reconcile_is_refused),
		TEST(test_policy_is_live_and_keeps_ids),
		TEST(test_a_side_that_tells_more_stays_the_same_table),
		TEST(test_other_fields_make_another_table),
		TEST(test_a_table_that_moved_goes_on),
		TEST(test_a_column_that_came_is_loaded_in_place),
		TEST(test_a_side_that_came_is_given_rows_by_one),
		TEST(test_columns_beside_are_known_unless_follow),
		TEST(test_added_and_removed_tables),
		TEST(test_what_is_not_named_stays_or_is_pruned),
		TEST(test_last_connections_go_when_the_text_says_so),
		TEST(test_kept_sync_holds_its_tables),
		TEST(test_syncs_alone_use_connections_in_force),
		TEST(test_connection_changes_restart),
		TEST(test_connection_of_another_kind_is_another_one),
		TEST(test_hash_is_of_both_definitions),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
