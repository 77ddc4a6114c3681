/* The steps that follow from two schema models and a baseline. */
#include "connectors/common/schema/diff.h"
#include "tests/unit/unit.h"

struct fixture {
	struct arena arena;
	struct column_pair column;
	struct table_pair pair;
	struct diff_request request;
};

static int set_up(void **state)
{
	static struct fixture f;

	f = (struct fixture){
		.column = {.source = "n", .target = "n"},
		.pair = {.source = "public.t",
			 .target = "public.t",
			 .columns = &f.column,
			 .n_columns = 1,
			 .id = 1,
			 .first_id = 1,
			 .is_ready = true},
		.request = {.x = {.tables = &f.pair, .n_tables = 1},
			    .mode = DIFF_MIRROR}};
	arena_init(&f.arena, 4096);
	*state = &f;
	return 0;
}

static int tear_down(void **state)
{
	arena_free(&((struct fixture *)*state)->arena);
	return 0;
}

/* A table with the column n, and with this CHECK unless it is NULL. */
static struct schema_model *make_model(struct fixture *f, const char *check)
{
	struct schema_model *m = arena_zero(&f->arena, 1, sizeof *m);

	*m = (struct schema_model){.arena = &f->arena,
				   .dialect = NATIVE_POSTGRES};
	schema_add(m, OBJECT_TABLE, "public.t", "");
	schema_add(m, OBJECT_COLUMN, "public.t", "n")->definition = "integer";
	if (check) {
		struct schema_object *o =
			schema_add(m, OBJECT_CHECK, "public.t", "c");

		o->definition = check;
		name_list_add(&o->columns, "n", &f->arena);
	}
	schema_finish(m);
	return m;
}

/* Describes the plan, and keeps its baseline for the next one. */
static const char *plan(struct fixture *f, const char *source,
			const char *target)
{
	struct diff d;

	f->request.x.source = make_model(f, source);
	f->request.x.target = make_model(f, target);
	diff_plan(&f->request, &f->arena, &d);
	f->request.baseline = d.baseline;
	assert_in_range(d.n_steps + d.n_notes + d.n_deferred, 0, 1);
	if (d.n_steps)
		return schema_text(&f->arena, "%s %s", d.steps->verb,
				   d.steps->is_early ? "early" : "late");
	if (d.n_notes)
		return d.notes->why;
	return d.n_deferred ? "deferred" : "";
}

static void test_a_constraint_is_replaced_around_the_rows(void **state)
{
	assert_string_equal(plan(*state, "(n > 0)", "(n > 0)"), "");
	assert_string_equal(plan(*state, "(n < 0)", "(n > 0)"), "drop early");
	assert_string_equal(plan(*state, "(n < 0)", NULL), "add late");
	assert_string_equal(plan(*state, "(n < 0)", "(n < 0)"), "");
}

static void test_a_planned_object_is_not_the_targets_own(void **state)
{
	assert_string_equal(plan(*state, "(n > 0)", NULL), "add late");
	assert_string_equal(plan(*state, NULL, "(n > 0)"), "drop early");
}

static void test_the_targets_own_constraint_stays(void **state)
{
	assert_string_equal(plan(*state, NULL, "(n > 0)"), "");
	assert_string_equal(plan(*state, "(n < 9)", "(n > 0)"),
			    "the target has its own under that name");
	assert_string_equal(plan(*state, NULL, "(n > 0)"), "");
}

static void test_evolve_only_drops_constraints(void **state)
{
	struct fixture *f = *state;

	f->request.mode = DIFF_EVOLVE;
	assert_string_equal(plan(f, "(n > 0)", NULL), "");
	assert_string_equal(plan(f, "(n > 0)", "(n > 0)"), "");
	assert_string_equal(plan(f, NULL, "(n > 0)"), "drop early");
}

static void test_a_constraint_needs_the_sources_values(void **state)
{
	struct fixture *f = *state;

	f->pair.is_ready = false;
	assert_string_equal(plan(f, "(n > 0)", NULL), "deferred");
	f->column.is_transformed = true;
	assert_string_equal(plan(f, "(n > 0)", NULL),
			    "the sync masks or transforms its column");
}

static void test_a_catalog_ahead_of_the_stream_is_skipped(void **state)
{
	struct fixture *f = *state;

	assert_string_equal(plan(f, "(n > 0)", "(n > 0)"), "");
	f->column.source = "former";
	assert_string_equal(plan(f, NULL, "(n > 0)"), "");
	f->column.source = "n";
	assert_string_equal(plan(f, NULL, "(n > 0)"), "drop early");
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_a_constraint_is_replaced_around_the_rows),
		CASE(test_a_planned_object_is_not_the_targets_own),
		CASE(test_the_targets_own_constraint_stays),
		CASE(test_evolve_only_drops_constraints),
		CASE(test_a_constraint_needs_the_sources_values),
		CASE(test_a_catalog_ahead_of_the_stream_is_skipped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
