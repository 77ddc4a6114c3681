/* What one schema model lacks of another, and which of that is essential. */
#include "connectors/common/schema/missing.h"
#include "connectors/common/sql/sql.h"
#include "tests/unit/unit.h"

/* Both sides have the table t, with the column n. */
struct fixture {
	struct arena arena;
	struct schema_model source, target;
	struct column_pair columns[2];
	struct table_pair pair;
	bool takes_schemas;
	struct missing_list missing;
};

static int set_up(void **state)
{
	static struct fixture f;

	f = (struct fixture){.columns = {{.source = "n", .target = "n"},
					 {.source = "m", .target = "m"}},
			     .pair = {.source = "t",
				      .target = "t",
				      .columns = f.columns,
				      .n_columns = 1}};
	arena_init(&f.arena, 4096);
	*state = &f;
	return 0;
}

static int tear_down(void **state)
{
	arena_free(&((struct fixture *)*state)->arena);
	return 0;
}

static struct schema_object *add(struct schema_model *m, enum object_kind kind,
				 const char *name, const char *definition)
{
	struct schema_object *o = schema_add(m, kind, "t", name);

	o->definition = definition;
	if (kind >= OBJECT_PRIMARY_KEY && kind <= OBJECT_FOREIGN_KEY)
		name_list_add(&o->columns, "n", m->arena);
	return o;
}

static void open_side(struct fixture *f, struct schema_model *m,
		      enum native_kind dialect, const char *type)
{
	*m = (struct schema_model){.arena = &f->arena, .dialect = dialect};
	name_list_add(&m->tables, "t", &f->arena);
	add(m, OBJECT_TABLE, "", "");
	add(m, OBJECT_COLUMN, "n", type);
}

static void open_postgres(struct fixture *f)
{
	open_side(f, &f->source, NATIVE_POSTGRES, "integer");
	open_side(f, &f->target, NATIVE_POSTGRES, "integer");
}

/* The labels, each with "!" if it is essential, and with a semicolon. */
static const char *subtract(struct fixture *f)
{
	const struct schema_translation x = {.source = &f->source,
					     .target = &f->target,
					     .tables = &f->pair,
					     .n_tables = 1,
					     .takes_schemas = f->takes_schemas};
	struct sql text;

	schema_finish(&f->source);
	schema_finish(&f->target);
	f->missing = missing_find(&x, &f->arena);
	sql_init(&text);
	for (size_t i = 0; i < f->missing.n; i++)
		sql_add(&text, "%s%s;", f->missing.list[i].object,
			f->missing.list[i].is_essential ? "!" : "");
	return sql_finish(&text, &f->arena);
}

static void test_only_selected_data_is_essential(void **state)
{
	struct fixture *f = *state;

	open_postgres(f);
	name_list_add(&f->source.tables, "other", &f->arena);
	add(&f->source, OBJECT_COLUMN, "m", "text");
	add(&f->source, OBJECT_NOT_NULL, "m", "");
	add(&f->source, OBJECT_DEFAULT, "m", "'x'");
	add(&f->source, OBJECT_GENERATED, "g",
	    "integer GENERATED ALWAYS AS (1) STORED");
	name_list_add(&f->pair.ignored, "m", &f->arena);
	assert_string_equal(
		subtract(f),
		"table other;column m of t;generated column g of t;");
	f->pair.ignored.n = 0;
	f->pair.n_columns = 2;
	assert_string_equal(
		subtract(f),
		"table other;column m of t!;generated column g of t;");
	f->pair.target = "absent";
	assert_string_equal(subtract(f), "table other;table t!;");
}

static void test_large_objects_belong_to_a_whole_database(void **state)
{
	struct fixture *f = *state;

	open_postgres(f);
	struct schema_object *o =
		add(&f->source, OBJECT_OTHER, "", "large objects");

	o->table = "";
	o->options = "3";
	o->other_class = OTHER_ROWS;
	assert_string_equal(subtract(f), "large objects!;");
	name_list_add(&f->source.tables, "other", &f->arena);
	assert_string_equal(subtract(f), "table other;large objects;");
	f->takes_schemas = true;
	assert_string_equal(subtract(f), "table other;large objects!;");
}

static void test_a_required_column_needs_its_default(void **state)
{
	struct fixture *f = *state;

	open_postgres(f);
	add(&f->source, OBJECT_DEFAULT, "n", "public.f()")->obstacle =
		"it calls f";
	assert_string_equal(subtract(f), "the default of column n of t;");
	assert_string_equal(f->missing.list->why, "it calls f");
	assert_contains(f->missing.list->sql, "SET DEFAULT public.f();");
	add(&f->source, OBJECT_NOT_NULL, "n", "");
	add(&f->target, OBJECT_NOT_NULL, "n", "");
	assert_string_equal(subtract(f), "the default of column n of t!;");
	add(&f->target, OBJECT_DEFAULT, "n", "public.f()");
	assert_string_equal(subtract(f), "");
}

static void test_a_zero_date_is_no_essential_default(void **state)
{
	struct fixture *f = *state;

	open_side(f, &f->source, NATIVE_MARIADB,
		  "date NOT NULL DEFAULT '0000-00-00'");
	open_side(f, &f->target, NATIVE_POSTGRES, "date");
	add(&f->source, OBJECT_NOT_NULL, "n", "");
	add(&f->source, OBJECT_DEFAULT, "n", "'0000-00-00'");
	assert_string_equal(subtract(f), "the default of column n of t;");
}

static void test_a_constraint_must_have_the_same_effect(void **state)
{
	struct fixture *f = *state;

	open_postgres(f);
	add(&f->source, OBJECT_CHECK, "a", "(n > 0)");
	add(&f->source, OBJECT_CHECK, "b", "(n < 9)");
	add(&f->source, OBJECT_CHECK, "c", "(n <> 5)");
	add(&f->target, OBJECT_CHECK, "a", "(n > 1)");
	add(&f->target, OBJECT_CHECK, "renamed", "(n < 9)");
	add(&f->target, OBJECT_CHECK, "c", "(n <> 5)")->is_invalid = true;
	assert_string_equal(subtract(f),
			    "check constraint a of t;check constraint c of t;");
}

static void test_another_product_may_have_an_equivalent(void **state)
{
	struct fixture *f = *state;

	open_side(f, &f->source, NATIVE_MARIADB, "varchar(9)");
	open_side(f, &f->target, NATIVE_POSTGRES, "text");
	assert_string_equal(subtract(f), "the collation of column n of t;");
	open_side(f, &f->target, NATIVE_POSTGRES, "public.citext");
	assert_string_equal(subtract(f), "");
	open_side(f, &f->source, NATIVE_MARIADB, "enum('a')");
	assert_string_equal(subtract(f), "column n of t;");
	add(&f->target, OBJECT_CHECK, "t_n_enum", "(n = 'a'::text)");
	assert_string_equal(subtract(f), "");
	add(&f->source, OBJECT_OTHER, "n", "ON UPDATE")->is_in_column = true;
	assert_string_equal(subtract(f), "ON UPDATE n of t;");
	add(&f->target, OBJECT_OTHER, "t_n_on_update", "trigger")->statement =
		"";
	assert_string_equal(subtract(f), "");
}

static void test_an_identity_replaces_an_unshared_sequence(void **state)
{
	struct fixture *f = *state;

	open_side(f, &f->source, NATIVE_POSTGRES, "integer");
	open_side(f, &f->target, NATIVE_SQLITE, "INTEGER");
	schema_add(&f->source, OBJECT_SEQUENCE, "", "s");
	add(&f->target, OBJECT_IDENTITY, "n", "BY DEFAULT");
	assert_string_equal(subtract(f), "sequence s;");
	name_list_add(
		&add(&f->source, OBJECT_DEFAULT, "n", "nextval('s')")->uses,
		"s", &f->arena);
	assert_string_equal(subtract(f), "");
	add(&f->source, OBJECT_COLUMN, "m", "integer");
	add(&f->target, OBJECT_COLUMN, "m", "INTEGER");
	name_list_add(
		&add(&f->source, OBJECT_DEFAULT, "m", "nextval('s')")->uses,
		"s", &f->arena);
	assert_string_equal(subtract(f),
			    "sequence s;the default of column m of t;");
}

static void test_a_foreign_definition_cannot_leave_its_comment(void **state)
{
	struct fixture *f = *state;

	open_side(f, &f->source, NATIVE_SQLITE, "INT");
	open_side(f, &f->target, NATIVE_POSTGRES, "bigint");
	add(&f->source, OBJECT_OTHER, "x", "trigger")->statement =
		"a\nb\rc\r\n";
	assert_string_equal(subtract(f), "trigger x of t;");
	assert_string_equal(f->missing.list->sql, "-- a\n-- b\n-- c");
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_only_selected_data_is_essential),
		CASE(test_large_objects_belong_to_a_whole_database),
		CASE(test_a_required_column_needs_its_default),
		CASE(test_a_zero_date_is_no_essential_default),
		CASE(test_a_constraint_must_have_the_same_effect),
		CASE(test_another_product_may_have_an_equivalent),
		CASE(test_an_identity_replaces_an_unshared_sequence),
		CASE(test_a_foreign_definition_cannot_leave_its_comment),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
