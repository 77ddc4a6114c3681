/* Expressions about rows: rules that keep them back on their way to a target,
 * and conditions that say which rows of a side take part. */
#include "node/task/quality.h"

#include <string.h>

#include "apply_rig.h"
#include "connectors/common/table/row_filter.h"
#include "node/task/condition.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* One rule of the table, of which the task is not there yet. */
static void add_rule(struct rig *r, const char *check,
		     Synod__Definition__Quality__OnFail on_fail)
{
	const Synod__Definition__Table *found =
		catalog_table(r->catalog, RIG_ONE_WAY)->table;
	Synod__Definition__Table *t =
		(Synod__Definition__Table *)(uintptr_t)found;
	struct arena *arena = &r->declare.arena;
	Synod__Definition__Quality *q = arena_alloc(arena, sizeof *q);
	static char name[] = "rule", field[] = "name";
	static char *fields[] = {field};

	synod__definition__quality__init(q);
	q->name = name;
	q->check = arena_copy(arena, check, strlen(check) + 1);
	q->on_fail = on_fail;
	q->fields = fields;
	q->n_fields =
		on_fail == SYNOD__DEFINITION__QUALITY__ON_FAIL__CLEAR ? 1 : 0;
	t->quality = arena_copy(arena, &q, sizeof q);
	t->n_quality = 1;
}

static void test_a_row_that_fails_is_a_letter(void **state)
{
	struct rig *r = *state;

	add_rule(r, "row.id ~= 13",
		 SYNOD__DEFINITION__QUALITY__ON_FAIL__LETTER);
	RIG_TXN(r, 3, 1, 13, 2);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 0);
	assert_int_equal(r->n_proposed, 1);
	Synod__Command__Command *c = rig_command(r, 0);
	assert_int_equal(c->dead_letter->code, ERR_DATA);
	assert_string_equal(
		c->dead_letter->text,
		"quality rule rule failed: row.id ~= 13; correct the row in "
		"the source, or change the rule and replay");
	assert_int_equal(r->n_failed, 1);
	synod__command__command__free_unpacked(c, NULL);
	rig_park(r, 13);
	rig_fate(r, 0, 6);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, 2);
	assert_int_equal(r->keys[1], 2);
}

static void test_an_expression_that_fails_keeps_the_row_back(void **state)
{
	struct rig *r = *state;

	add_rule(r, "row.id + {} > 1",
		 SYNOD__DEFINITION__QUALITY__ON_FAIL__LETTER);
	RIG_TXN(r, 3, 1);
	rig_steps(r, 5);
	Synod__Command__Command *c = rig_command(r, 0);
	assert_contains(c->dead_letter->text, "quality rule rule: ");
	assert_contains(c->dead_letter->text, "arithmetic");
	synod__command__command__free_unpacked(c, NULL);
}

/* Nothing of the group is written, and another rule lets it go on. */
static void test_a_target_stops_in_front_of_the_row(void **state)
{
	struct rig *r = *state;

	add_rule(r, "row.id ~= 13", SYNOD__DEFINITION__QUALITY__ON_FAIL__STOP);
	RIG_TXN(r, 3, 1, 13, 2);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 0);
	assert_int_equal(r->n_proposed, 0);
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);
	assert_string_equal(
		r->problem.text,
		"table t, row 13: quality rule rule failed: row.id ~= 13");
	assert_contains(r->hint, "config apply");
	add_rule(r, "row.id ~= 14", SYNOD__DEFINITION__QUALITY__ON_FAIL__STOP);
	rig_restart(r);
	rig_steps(r, 5);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->n_keys, 3);
}

static void test_a_field_is_cleared(void **state)
{
	struct rig *r = *state;
	struct value values[2] = {int_value(7),
				  {.state = VALUE_SET,
				   .type = VALUE_TEXT,
				   .bytes = {(const uint8_t *)"x", 1}}};
	const struct convert_row row = {RIG_ONE_WAY, values, 2,
					&r->declare.arena};
	const struct value *out = NULL;
	struct quality *q = NULL;
	struct err e;

	add_rule(r, "row.name == 'x'",
		 SYNOD__DEFINITION__QUALITY__ON_FAIL__CLEAR);
	const struct catalog_table *t = catalog_table(r->catalog, RIG_ONE_WAY);
	const struct connector_table table = {.table = t->table,
					      .side = t->table->sides[1]};
	assert_int_equal(quality_new(&r->spec, &table, 1, &q, &e), 0);
	assert_int_equal(quality_ask(q, &row, &out, &e), QUALITY_GOOD);
	assert_ptr_equal(out, values);
	values[1].bytes.data = (const uint8_t *)"y";
	assert_int_equal(quality_ask(q, &row, &out, &e), QUALITY_GOOD);
	assert_int_equal(out[0].i64, 7);
	assert_int_equal(out[1].state, VALUE_NULL);
	assert_int_equal(values[1].state, VALUE_SET);
	/* It was not changed, and was good. */
	values[1].state = VALUE_UNCHANGED;
	assert_int_equal(quality_ask(q, &row, &out, &e), QUALITY_GOOD);
	assert_ptr_equal(out, values);
	quality_free(q);
}

/* The side's own names count, and what fails for a row does not hold. */
static void test_a_condition_says_which_rows_take_part(void **state)
{
	static char condition[] = "row.city < 'C' and #row.city > 0";
	static char id[] = "no", city[] = "city", *columns[] = {id, city};
	Synod__Definition__Side side;
	struct connector_table t = {.side = &side};
	struct value row[2] = {{.state = VALUE_NULL}, {.state = VALUE_NULL}};
	struct err e = {0};
	struct metrics m;

	metrics_init(&m);
	const struct script_meters meters = {
		.took_us = metrics_histogram(&m, "synod_took", "", NULL)
				   ->histogram,
		.failed = {[SCRIPT_ERROR] = metrics_counter(&m, "synod_errors",
							    "", NULL),
			   [SCRIPT_BUDGET] = metrics_counter(&m, "synod_budget",
							     "", NULL)}};
	synod__definition__side__init(&side);
	side.columns = columns;
	side.n_columns = 2;
	condition_open(&t, &meters);
	assert_null(t.condition);
	side.condition = condition;
	condition_open(&t, &meters);
	assert_int_equal(where_is_met(&t, row, 2, &e), WHERE_FALSE);
	row[1] = (struct value){.state = VALUE_SET,
				.type = VALUE_TEXT,
				.bytes = {(const uint8_t *)"Bonn", 4}};
	assert_int_equal(where_is_met(&t, row, 2, &e), WHERE_TRUE);
	row[1].bytes.data = (const uint8_t *)"Rome";
	assert_int_equal(where_is_met(&t, row, 2, &e), WHERE_FALSE);
	condition_close(&t);
	static char endless[] = "(function() while row.city do end end)()";
	side.condition = endless;
	condition_open(&t, &meters);
	assert_int_equal(where_is_met(&t, row, 2, &e), ERR_SCHEMA);
	assert_contains(e.text, "exceeded the instruction limit");
	condition_close(&t);
	/* That it fails for a row is an answer. */
	assert_int_equal(metric_get(meters.failed[SCRIPT_ERROR]), 0);
	assert_int_equal(metric_get(meters.failed[SCRIPT_BUDGET]), 1);
	metrics_clear(&m);
}

#define QUALITY_TEST(f) \
	cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		QUALITY_TEST(test_a_row_that_fails_is_a_letter),
		QUALITY_TEST(test_an_expression_that_fails_keeps_the_row_back),
		QUALITY_TEST(test_a_target_stops_in_front_of_the_row),
		QUALITY_TEST(test_a_field_is_cleared),
		cmocka_unit_test(test_a_condition_says_which_rows_take_part),
	};

	return cmocka_run_group_tests_name("quality", tests, NULL, NULL);
}
