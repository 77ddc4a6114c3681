/* A table whose sides are migrated one after the other, before
 * LEVEL_COMPLETE_LOG. */
#include "node/evolution/evolution.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/definitions/definition.h"
#include "define_items.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/resend.h"
#include "tests/unit/unit.h"

static const struct fake_column before[] = {
	SKU("a"), NUMBER("a", "qty"), NUMBER("a", "size"),
	SKU("b"), NUMBER("b", "qty"), NUMBER("b", "size"),
	END};

static const char text[] = "synod: 1\n"
			   "connections:\n"
			   "  a: { type: postgresql, database: a }\n"
			   "  b: { type: postgresql, database: b }\n"
			   "syncs:\n"
			   "  stock:\n"
			   "    between: [a, b]\n"
			   "    tables: [items]\n";

struct world {
	struct fake_plan plan; /* in force */
	struct define_text *text;
	struct evolution evolution;
	struct err e;
};

/* The sides had `was` when the text was applied, and have `now`. */
static int follow(struct world *w, const struct fake_column *was,
		  const struct fake_column *now)
{
	*w = (struct world){0};
	fake_world = (struct fake_world){.columns = was};
	fake_first(&w->plan, text);
	w->text = fake_read(text);
	const struct define_env env = {.connector = fake_connector,
				       .cluster = "00",
				       .level = LEVEL_COMPLETE_LOG - 1,
				       .base_dir = "/data",
				       .current = w->plan.plan.definition};
	const struct evolve_request ask = {
		.table_id = env.current->syncs[0]->tables[0]->id,
		.goal = EVOLVE_FOLLOW};
	fake_world.columns = now;
	int rc = evolution_update_table(w->text, &env, &ask, &w->evolution,
					&w->e);
	assert_int_equal(fake_world.n_altered, 0);
	return rc;
}

static void close_world(struct world *w)
{
	evolution_clear(&w->evolution);
	define_text_free(w->text);
	fake_plan_clear(&w->plan);
}

static const Synod__Definition__Table *table_of(const struct world *w)
{
	assert_non_null(w->evolution.definition);
	return w->evolution.definition->syncs[0]->tables[0];
}

static const struct fake_column one_has_it[] = {SKU("a"),
						NUMBER("a", "qty"),
						NUMBER("a", "size"),
						NUMBER("a", "colour"),
						SKU("b"),
						NUMBER("b", "qty"),
						NUMBER("b", "size"),
						END};
static const struct fake_column both_have_it[] = {SKU("a"),
						  NUMBER("a", "qty"),
						  NUMBER("a", "size"),
						  NUMBER("a", "colour"),
						  SKU("b"),
						  NUMBER("b", "qty"),
						  NUMBER("b", "size"),
						  NUMBER("b", "colour"),
						  END};

static void test_a_column_waits_until_all_have_it(void **state)
{
	struct world w;

	assert_int_equal(follow(&w, before, one_has_it), 0);
	const Synod__Definition__Table *t = table_of(&w);
	assert_int_equal(t->n_fields, 3);
	assert_int_equal(t->sides[0]->n_ignored, 2);
	assert_string_equal(t->sides[0]->ignored[1], "colour");
	assert_int_equal(t->sides[0]->n_waiting, 1);
	assert_string_equal(t->sides[0]->waiting[0], "colour");
	assert_int_equal(t->sides[1]->n_waiting, 0);
	assert_true(definition_knows_columns(w.evolution.definition->syncs[0],
					     t->sides[0]));
	assert_string_equal(
		w.evolution.message,
		"items: colour is not synced until all sides have it");
	close_world(&w);
}

static void test_a_rejection_leaves_what_waited_before(void **state)
{
	static const struct fake_column one_more[] = {SKU("a"),
						      NUMBER("a", "qty"),
						      NUMBER("a", "size"),
						      NUMBER("a", "colour"),
						      NUMBER("a", "pin"),
						      SKU("b"),
						      NUMBER("b", "qty"),
						      NUMBER("b", "size"),
						      END};
	struct evolution rejected;
	struct world w;

	assert_int_equal(follow(&w, before, one_has_it), 0);
	const struct define_env env = {.connector = fake_connector,
				       .cluster = "00",
				       .level = LEVEL_COMPLETE_LOG - 1,
				       .base_dir = "/data",
				       .current = w.evolution.definition};
	const struct evolve_request ask = {.table_id = table_of(&w)->id,
					   .goal = EVOLVE_REJECT};
	fake_world.columns = one_more;

	assert_int_equal(
		evolution_update_table(w.text, &env, &ask, &rejected, &w.e), 0);

	const Synod__Definition__Side *a =
		rejected.definition->syncs[0]->tables[0]->sides[0];
	assert_int_equal(a->n_ignored, 3);
	assert_int_equal(a->n_waiting, 1);
	assert_string_equal(a->waiting[0], "colour");
	evolution_clear(&rejected);
	close_world(&w);
}

static void test_who_had_it_first_is_compared(void **state)
{
	struct world w;

	assert_int_equal(follow(&w, one_has_it, both_have_it), 0);
	const Synod__Definition__Table *t = table_of(&w);
	assert_int_equal(t->n_fields, 4);
	assert_string_equal(t->fields[3]->name, "colour");
	assert_int_equal(w.plan.plan.definition->syncs[0]
				 ->tables[0]
				 ->sides[0]
				 ->n_waiting,
			 0);
	assert_int_equal(resend_since(0, t->sides[0]), RESEND_COMPARISON);
	assert_int_equal(resend_stamp(t->sides[1]), 0);
	close_world(&w);
}

static void test_what_the_streams_tell_needs_no_comparison(void **state)
{
	struct world w;

	assert_int_equal(follow(&w, before, both_have_it), 0);
	assert_int_equal(table_of(&w)->n_fields, 4);
	assert_int_equal(resend_stamp(table_of(&w)->sides[0]), 0);
	assert_int_equal(resend_stamp(table_of(&w)->sides[1]), 0);
	close_world(&w);
}

static void test_a_column_lost_on_one_side_waits(void **state)
{
	static const struct fake_column now[] = {
		SKU("a"),           NUMBER("a", "size"), SKU("b"),
		NUMBER("b", "qty"), NUMBER("b", "size"), END};
	struct world w;

	assert_int_equal(follow(&w, before, now), ERR_SCHEMA);
	assert_null(w.evolution.definition);
	close_world(&w);
}

static void test_a_column_lost_everywhere_retires(void **state)
{
	static const struct fake_column now[] = {SKU("a"), NUMBER("a", "size"),
						 SKU("b"), NUMBER("b", "size"),
						 END};
	struct world w;

	assert_int_equal(follow(&w, before, now), 0);
	const Synod__Definition__Table *t = table_of(&w);
	assert_int_equal(t->n_fields, 3);
	assert_true(t->fields[1]->is_retired);
	assert_string_equal(w.evolution.message, "items: - qty");
	close_world(&w);
}

static void test_a_rename_is_not_guessed(void **state)
{
	static const struct fake_column now[] = {SKU("a"),
						 NUMBER("a", "amount"),
						 NUMBER("a", "size"),
						 NUMBER("a", "colour"),
						 SKU("b"),
						 NUMBER("b", "amount"),
						 NUMBER("b", "size"),
						 NUMBER("b", "colour"),
						 END};
	struct world w;

	assert_int_equal(follow(&w, before, now), 0);
	const Synod__Definition__Table *t = table_of(&w);
	assert_int_equal(t->n_fields, 5);
	assert_true(t->fields[1]->is_retired);
	assert_string_equal(t->fields[3]->name, "amount");
	assert_string_equal(t->fields[3]->former, "");
	assert_int_equal(resend_since(0, t->sides[0]), RESEND_COMPARISON);
	close_world(&w);
}

static void test_a_column_that_cannot_be_synced_is_known(void **state)
{
	static const struct fake_column now[] = {SKU("a"),
						 NUMBER("a", "qty"),
						 NUMBER("a", "size"),
						 {"a", "items", "place",
						  "geometry", VALUE_NATIVE,
						  .is_nullable = true},
						 SKU("b"),
						 NUMBER("b", "qty"),
						 NUMBER("b", "size"),
						 NUMBER("b", "place"),
						 END};
	struct world w;

	assert_int_equal(follow(&w, before, now), 0);
	assert_int_equal(table_of(&w)->n_fields, 3);
	assert_string_equal(table_of(&w)->sides[0]->ignored[1], "place");
	assert_contains(w.evolution.message, "not synced: column");
	close_world(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_column_waits_until_all_have_it),
		cmocka_unit_test(test_a_rejection_leaves_what_waited_before),
		cmocka_unit_test(test_who_had_it_first_is_compared),
		cmocka_unit_test(
			test_what_the_streams_tell_needs_no_comparison),
		cmocka_unit_test(test_a_column_lost_on_one_side_waits),
		cmocka_unit_test(test_a_column_lost_everywhere_retires),
		cmocka_unit_test(test_a_rename_is_not_guessed),
		cmocka_unit_test(test_a_column_that_cannot_be_synced_is_known),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
