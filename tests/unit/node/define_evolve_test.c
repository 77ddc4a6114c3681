/* One table that goes on with what its sides have now. */
#include "node/evolution/evolution.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "define_items.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/resend.h"
#include "tests/unit/unit.h"

#define ITEMS SKU("a"), NUMBER("a", "qty"), SKU("b"), NUMBER("b", "qty")
#define COLOUR TEXT("a", "colour")

static const struct fake_column before[] = {ITEMS, END};
static const struct fake_column coloured[] = {ITEMS, COLOUR, END};

#define HEAD                                       \
	"synod: 1\n"                               \
	"connections:\n"                           \
	"  a: { type: postgresql, database: a }\n" \
	"  b: { type: postgresql, database: b }\n" \
	"syncs:\n"                                 \
	"  stock:\n"                               \
	"    between: [a, b]\n"                    \
	"    schema: evolve\n"
static const char same_names[] = HEAD "    tables: [items]\n";
static const char listed[] =
	HEAD "    tables:\n      - { table: items, fields: [sku, qty] }\n";

struct world {
	struct fake_plan plan; /* in force */
	struct define_text *text;
	struct evolution evolution;
	struct evolve_request ask;
	struct err e;
};

static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = before};
	*state = NULL;
	return 0;
}

static void open_world(struct world *w, const char *text)
{
	*w = (struct world){0};
	fake_first(&w->plan, text);
	assert_string_equal(w->plan.shown, "");
	w->text = fake_read(text);
	w->ask.table_id = w->plan.plan.definition->syncs[0]->tables[0]->id;
}

static void close_world(struct world *w)
{
	evolution_clear(&w->evolution);
	define_text_free(w->text);
	fake_plan_clear(&w->plan);
}

static int evolve(struct world *w)
{
	struct define_env env = {.connector = fake_connector,
				 .cluster = "00",
				 .level = fake_world.level,
				 .base_dir = "/data",
				 .current = w->plan.plan.definition};

	evolution_clear(&w->evolution);
	w->e = (struct err){0};
	return evolution_update_table(w->text, &env, &w->ask, &w->evolution,
				      &w->e);
}

static const Synod__Definition__Table *table_of(const struct world *w)
{
	return w->evolution.definition->syncs[0]->tables[0];
}

static void test_only_what_was_shown_is_decided(void **state)
{
	static const struct fake_column retyped[] = {
		ITEMS, NUMBER("a", "colour"), END};
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = coloured;
	w.ask.goal = EVOLVE_APPROVE;
	w.ask.is_look = true;
	assert_int_equal(evolve(&w), 0);
	memcpy(w.ask.hash, w.evolution.hash, sizeof w.ask.hash);
	w.ask.is_look = false;

	fake_world.columns = retyped;
	assert_int_equal(evolve(&w), ERR_CHANGED);
	w.ask.goal = EVOLVE_REJECT;
	assert_int_equal(evolve(&w), ERR_CHANGED);
	w.ask.goal = EVOLVE_APPROVE;
	fake_world.columns = coloured;
	w.ask.revision++;
	assert_int_equal(evolve(&w), ERR_CHANGED);
	assert_int_equal(fake_world.n_altered, 0);
	w.ask.revision--;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(fake_world.n_altered, 1);
	close_world(&w);
}

#define BY_NUMBER(side)                                                 \
	{side, "items", "sku", "INTEGER", VALUE_INT64, .is_key = true}, \
		NUMBER(side, "qty")

static void expect_foreseen(const struct fake_column *now, bool is_another)
{
	struct world w;

	fake_world = (struct fake_world){.columns = before};
	open_world(&w, same_names);
	fake_world.columns = now;
	w.ask.goal = EVOLVE_APPROVE;
	w.ask.is_look = true;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(w.evolution.is_another, is_another);
	assert_int_equal(fake_world.n_altered, 0);
	w.ask.is_look = false;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(w.evolution.is_another, is_another);
	close_world(&w);
}

static void test_a_look_says_whether_all_rows_are_loaded_anew(void **state)
{
	static const struct fake_column retyped[] = {BY_NUMBER("a"),
						     BY_NUMBER("b"), END};
	static const struct fake_column with_more[] = {
		BY_NUMBER("a"), BY_NUMBER("b"), COLOUR, END};
	static const struct fake_column longer_key[] = {
		SKU("a"),
		{"a", "items", "qty", "INTEGER", VALUE_INT64, .is_key = true},
		SKU("b"),
		{"b", "items", "qty", "INTEGER", VALUE_INT64, .is_key = true},
		END};

	expect_foreseen(coloured, false);
	expect_foreseen(retyped, true);
	expect_foreseen(with_more, true);
	expect_foreseen(longer_key, true);
}

static void test_a_column_comes_to_the_other_side(void **state)
{
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = coloured;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(w.evolution.n_ddl, 1);
	assert_string_equal(w.evolution.ddl[0].connection, "b");
	assert_string_equal(w.evolution.ddl[0].text,
			    "ALTER TABLE items ADD COLUMN colour TEXT");
	assert_string_equal(w.evolution.message, "items: + colour TEXT");
	const Synod__Definition__Table *t = table_of(&w);
	assert_int_equal(t->id, w.ask.table_id);
	assert_int_equal(t->n_fields, 3);
	assert_string_equal(t->fields[2]->name, "colour");
	/* It began as NULL everywhere: the stream tells the rest. */
	assert_int_equal(resend_stamp(t->sides[0]), 0);
	assert_int_equal(resend_stamp(t->sides[1]), 0);
	close_world(&w);
}

static void test_a_generated_column_comes_to_events(void **state)
{
	static const struct fake_column columns[] = {
		ITEMS,
		{"a", "items", "sum", "TEXT", VALUE_TEXT, .is_nullable = true,
		 .is_generated = true},
		END};
	struct connector events = *fake_connector(0);
	struct world w;

	events.type = "events";
	events.traits.takes_what_comes = events.traits.wants_events = true;
	fake_world.kind = &events;
	fake_world.level = LEVEL_EVENTS;
	open_world(&w, "synod: 1\nconnections:\n"
		       "  a: { type: mariadb, database: a }\n"
		       "  b: { type: events, path: /b }\n"
		       "syncs:\n  s: { from: a, to: b, tables: [items] }\n");
	fake_world.columns = columns;
	w.ask.goal = EVOLVE_FOLLOW;

	assert_int_equal(evolve(&w), 0);

	assert_int_equal(table_of(&w)->n_fields, 3);
	close_world(&w);
}

/* Else a table that was dropped and made anew would never be whole again. */
static void test_the_type_of_an_expression_is_no_change(void **state)
{
	static const struct fake_column columns[] = {
		ITEMS, COLOUR, NUMBER("b", "colour"), END};
	struct world w;

	fake_world.columns = columns;
	open_world(&w, HEAD
		   "    tables:\n"
		   "      - { table: items, fields: [all, { column: colour, "
		   "to_b: tonumber(v), from_b: tostring(v) }] }\n");
	w.ask.goal = EVOLVE_FOLLOW;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(w.evolution.n_lines, 0);
	assert_null(w.evolution.definition);
	close_world(&w);
}

/* The process died between DDL and revision. */
static void test_it_is_repeated_safely(void **state)
{
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = coloured;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(fake_world.n_altered, 1);
	assert_int_equal(table_of(&w)->n_fields, 3);
	assert_int_equal(resend_stamp(table_of(&w)->sides[0]), 0);
	close_world(&w);
}

/* Somebody alters the other side in the same moment. */
static void test_a_column_that_came_meanwhile_is_still_news(void **state)
{
	static const struct fake_column late = {
		"b", "items", "size", "TEXT", VALUE_TEXT, .is_nullable = true};
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = coloured;
	fake_world.late = &late;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(table_of(&w)->n_fields, 3);
	assert_int_equal(table_of(&w)->sides[1]->n_ignored, 0);
	close_world(&w);
}

static void test_what_is_in_force_is_left_alone(void **state)
{
	struct world w;

	open_world(&w, same_names);
	assert_int_equal(evolve(&w), 0);
	assert_null(w.evolution.definition);
	assert_int_equal(w.evolution.n_ddl, 0);
	close_world(&w);
}

static void test_a_constant_goes_along_and_rows_are_loaded(void **state)
{
	static const struct fake_column now[] = {ITEMS,
						 {"a", "items", "colour",
						  "TEXT", VALUE_TEXT,
						  .preset = "'it''s'::text"},
						 END};
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = now;
	assert_int_equal(evolve(&w), 0);
	assert_string_equal(w.evolution.ddl[0].text,
			    "ALTER TABLE items ADD COLUMN colour TEXT DEFAULT "
			    "'it''s'");
	assert_int_equal(resend_stamp(table_of(&w)->sides[0]), 1);
	assert_true(table_of(&w)->fields[2]->is_nullable);
	close_world(&w);
}

static void assert_pending(const struct fake_column *now, const char *why)
{
	struct world w;

	fake_world.columns = before;
	open_world(&w, same_names);
	fake_world.columns = now;
	assert_int_equal(evolve(&w), ERR_SCHEMA);
	assert_string_equal(w.e.text, why);
	assert_null(w.evolution.definition);
	assert_int_equal(fake_world.n_altered, 0);
	close_world(&w);
}

static void test_what_somebody_has_to_decide(void **state)
{
	static const struct fake_column no_default[] = {
		ITEMS,
		{"a", "items", "colour", "TEXT", VALUE_TEXT, .is_key = false},
		END};
	static const struct fake_column clock[] = {
		ITEMS,
		{"a", "items", "colour", "TEXT", VALUE_TEXT,
		 .is_nullable = true, .preset = "now()"},
		END};
	static const struct fake_column gone[] = {SKU("a"), SKU("b"),
						  NUMBER("b", "qty"), END};

	assert_pending(no_default,
		       "column colour is NOT NULL and has no default; add the "
		       "column on the other sides yourself");
	assert_pending(clock,
		       "the default of column colour is not a simple constant: "
		       "now(); add the column on the other sides yourself");
	assert_pending(gone, "a column was dropped; approve or revert the "
			     "change (synodctl schema pending)");
}

static void test_no_type_there_and_ddl_refused(void **state)
{
	static const struct fake_column place[] = {ITEMS,
						   {"a", "items", "place",
						    "geometry", VALUE_NATIVE,
						    .is_nullable = true},
						   END};
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = place;
	assert_int_equal(evolve(&w), ERR_INVALID);
	assert_string_equal(w.e.text, "b: no type for geometry");
	fake_world.columns = coloured;
	fake_world.alter_code = ERR_PERMISSION;
	assert_int_equal(evolve(&w), ERR_PERMISSION);
	assert_string_equal(w.e.text, "b: it may not be");
	assert_null(w.evolution.definition);
	close_world(&w);
}

static void test_listed_fields_say_what_is_synced(void **state)
{
	struct world w;

	open_world(&w, listed);
	fake_world.columns = coloured;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(fake_world.n_altered, 0);
	assert_int_equal(table_of(&w)->n_fields, 2);
	assert_int_equal(table_of(&w)->sides[0]->n_ignored, 1);
	assert_string_equal(table_of(&w)->sides[0]->ignored[0], "colour");
	assert_string_equal(w.evolution.message, "items: colour is not synced");
	close_world(&w);
}

/* The other side had it for long, and nobody synced it. */
static void test_what_the_other_side_had_is_loaded(void **state)
{
	static const struct fake_column first[] = {ITEMS, TEXT("b", "colour"),
						   END};
	static const struct fake_column now[] = {ITEMS, TEXT("b", "colour"),
						 COLOUR, END};
	struct world w;

	fake_world.columns = first;
	open_world(&w, same_names);
	fake_world.columns = now;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(w.evolution.n_ddl, 0);
	assert_int_equal(table_of(&w)->n_fields, 3);
	assert_int_equal(resend_stamp(table_of(&w)->sides[0]), 1);
	assert_int_equal(resend_stamp(table_of(&w)->sides[1]), 1);
	close_world(&w);
}

static void test_a_person_goes_on_without_it(void **state)
{
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = coloured;
	w.ask.goal = EVOLVE_REJECT;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(fake_world.n_altered, 0);
	assert_int_equal(table_of(&w)->n_fields, 2);
	assert_string_equal(table_of(&w)->sides[0]->ignored[0], "colour");
	close_world(&w);
}

static void test_a_person_takes_a_table_that_lost_a_column(void **state)
{
	static const struct fake_column now[] = {
		SKU("a"), NUMBER("a", "amount"), SKU("b"), NUMBER("b", "qty"),
		END};
	static const struct fake_column back[] = {ITEMS, NUMBER("a", "amount"),
						  NUMBER("b", "amount"), END};
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = now;
	w.ask.goal = EVOLVE_APPROVE;
	w.ask.is_look = true;
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(fake_world.n_altered, 0);
	assert_int_equal(w.evolution.n_lines, 2);
	assert_int_equal(w.evolution.n_ddl, 1);
	assert_false(w.evolution.is_another);
	w.ask.is_look = false;
	assert_int_equal(evolve(&w), 0);
	/* What is on its way, and who made it, is known by the id. */
	const Synod__Definition__Table *t = table_of(&w);
	assert_int_equal(t->id, w.ask.table_id);
	assert_int_equal(t->n_fields, 3);
	assert_true(t->fields[1]->is_retired);
	assert_string_equal(t->sides[0]->columns[1], "");
	assert_string_equal(t->fields[2]->name, "amount");
	assert_string_equal(w.evolution.message,
			    "items: + amount INTEGER, - qty");
	/* The text that has it no more means the same table. */
	struct fake_plan again;
	fake_plan(&again, same_names, w.evolution.definition, true);
	t = again.plan.definition->syncs[0]->tables[0];
	assert_int_equal(t->id, w.ask.table_id);
	assert_int_equal(t->n_fields, 3);
	assert_true(t->fields[1]->is_retired);
	fake_plan_clear(&again);
	/* And when a column of that name comes, it is another one. */
	fake_world.columns = back;
	fake_plan(&again, same_names, w.evolution.definition, true);
	t = again.plan.definition->syncs[0]->tables[0];
	assert_int_equal(t->id, w.ask.table_id);
	assert_int_equal(t->n_fields, 4);
	assert_true(t->fields[1]->is_retired);
	assert_string_equal(t->fields[3]->name, "qty");
	assert_false(t->fields[3]->is_retired);
	fake_plan_clear(&again);
	close_world(&w);
}

static void test_a_side_that_is_down_is_asked_again(void **state)
{
	struct world w;

	open_world(&w, same_names);
	fake_world.columns = coloured;
	fake_world.down = "b";
	assert_int_equal(evolve(&w), ERR_NETWORK);
	assert_int_equal(fake_world.n_altered, 0);
	close_world(&w);
}

static void test_a_wider_column_is_made_wider_there(void **state)
{
	static const struct fake_column varchars[] = {
		ITEMS,
		{"a", "items", "name", "character varying(10)", VALUE_TEXT,
		 .is_nullable = true},
		{"b", "items", "name", "character varying(10)", VALUE_TEXT,
		 .is_nullable = true},
		END};
	static const struct fake_column now[] = {
		ITEMS,
		{"a", "items", "name", "character varying(20)", VALUE_TEXT,
		 .is_nullable = true},
		{"b", "items", "name", "character varying(10)", VALUE_TEXT,
		 .is_nullable = true},
		END};
	struct world w;

	fake_world.has_types = true;
	fake_world.columns = varchars;
	open_world(&w, same_names);
	fake_world.columns = now;
	w.ask.column = "name";
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(w.evolution.n_ddl, 1);
	assert_string_equal(w.evolution.ddl[0].connection, "b");
	assert_string_equal(w.evolution.ddl[0].alter.native,
			    "character varying(20)");
	assert_false(w.evolution.ddl[0].alter.is_new);
	close_world(&w);
}

/* Of what the other side has, its widest type holds nearly all: no NUL. */
static void test_what_is_as_wide_as_it_can_be_is_left_alone(void **state)
{
	static const char text[] = "synod: 1\n"
				   "connections:\n"
				   "  a: { type: sqlite, path: a.db }\n"
				   "  b: { type: postgresql, database: b }\n"
				   "syncs:\n"
				   "  stock:\n"
				   "    between: [a, b]\n"
				   "    schema: evolve\n"
				   "    tables: [items]\n";
	static const struct fake_column names[] = {
		{"a", "items", "id", "INTEGER", VALUE_INT64, .is_key = true},
		TEXT("a", "name"),
		{"b", "items", "id", "bigint", VALUE_INT64, .is_key = true},
		{"b", "items", "name", "text", VALUE_TEXT, .is_nullable = true},
		END};
	struct world w;

	fake_world.has_types = true;
	fake_world.columns = names;
	open_world(&w, text);
	w.ask.column = "name";
	assert_int_equal(evolve(&w), 0);
	assert_int_equal(w.evolution.n_ddl, 0);
	assert_int_equal(fake_world.n_altered, 0);
	close_world(&w);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, setup)
	const struct CMUnitTest tests[] = {
		TEST(test_only_what_was_shown_is_decided),
		TEST(test_a_look_says_whether_all_rows_are_loaded_anew),
		TEST(test_a_column_comes_to_the_other_side),
		TEST(test_a_generated_column_comes_to_events),
		TEST(test_the_type_of_an_expression_is_no_change),
		TEST(test_it_is_repeated_safely),
		TEST(test_a_column_that_came_meanwhile_is_still_news),
		TEST(test_what_is_in_force_is_left_alone),
		TEST(test_a_constant_goes_along_and_rows_are_loaded),
		TEST(test_what_somebody_has_to_decide),
		TEST(test_no_type_there_and_ddl_refused),
		TEST(test_listed_fields_say_what_is_synced),
		TEST(test_what_the_other_side_had_is_loaded),
		TEST(test_a_person_goes_on_without_it),
		TEST(test_a_person_takes_a_table_that_lost_a_column),
		TEST(test_a_side_that_is_down_is_asked_again),
		TEST(test_a_wider_column_is_made_wider_there),
		TEST(test_what_is_as_wide_as_it_can_be_is_left_alone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
