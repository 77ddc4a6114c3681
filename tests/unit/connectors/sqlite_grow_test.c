/* Tables that get a column in place: what was recorded before our triggers knew
 * it, and columns that other systems have. */
#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"
#include "proto/definition_types.h"
#include "sqlite_fixture.h"

#include <string.h>

static void add_field(struct fixture *f, const char *name, enum value_type type)
{
	Synod__Definition__Table *t = fixture_def(&f->tables[0]);
	Synod__Definition__Side *s = fixture_side(&f->tables[0]);
	Synod__Definition__Field *field =
		arena_alloc(&f->arena, sizeof(*field));
	Synod__Definition__Field **fields =
		arena_alloc(&f->arena, (t->n_fields + 1) * sizeof(*fields));
	char **columns =
		arena_alloc(&f->arena, (t->n_fields + 1) * sizeof(*columns));

	synod__definition__field__init(field);
	field->name = arena_strdup(&f->arena, name);
	field->type = type;
	field->is_nullable = true;
	for (size_t i = 0; i < t->n_fields; i++) {
		fields[i] = t->fields[i];
		columns[i] = s->columns[i];
	}
	columns[t->n_fields] = field->name;
	fields[t->n_fields++] = field;
	t->fields = fields;
	s->columns = columns;
	s->n_columns = t->n_fields;
}

static struct capture_handle *begin(struct fixture *f, bool stops_at_news)
{
	fixture_open(f, "CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT)");
	fixture_table(f, 1, "p");
	f->tables[0].wants_load = true;
	f->tables[0].stops_at_news = stops_at_news;
	struct capture_handle *h = fixture_capture(f, 1, NULL);
	for (int i = 0; i < 2; i++)
		(void)fixture_poll(f, h, 0);
	return h;
}

/* A record of the old triggers has the value that the row has now: a NULL would
 * be a lie, and silence would lose it. Of a row that is gone it is short. */
static void test_grow_old_records_are_completed(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, true);
	struct capture_healing list[1];

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'before')");
	fixture_exec(&f, "ALTER TABLE p ADD COLUMN age INTEGER");
	fixture_exec(&f, "INSERT INTO p VALUES (2, 'b', 20), (3, 'c', 30)");
	connector_sqlite.capture.close(h);
	add_field(&f, "age", VALUE_INT64);
	h = fixture_capture(&f, 2, &f.position);
	fixture_exec(&f, "DELETE FROM p WHERE id = 3;"
			 "INSERT INTO p VALUES (4, 'd', 40)");
	assert_string_equal(
		fixture_poll(&f, h, 0),
		"[put 1 (1, \"before\", NULL) put 1 (2, \"b\", 20) "
		"put 1 (3, \"c\") delete 1 {3} put 1 (4, \"d\", 40)]");
	/* Nothing behind the column was given before: nothing is left. */
	assert_int_equal(connector_sqlite.capture.healing(h, list, 1), 0);
	fixture_end(&f, h);
}

static void test_grow_update_of_an_old_record(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, true);

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a')");
	(void)fixture_poll(&f, h, 0);
	fixture_exec(&f, "ALTER TABLE p ADD COLUMN age INTEGER");
	fixture_exec(&f, "UPDATE p SET age = 5, id = 9");
	connector_sqlite.capture.close(h);
	add_field(&f, "age", VALUE_INT64);
	h = fixture_capture(&f, 2, &f.position);
	assert_string_equal(fixture_poll(&f, h, 0),
			    "[delete 1 {1} moved to 9 put 1 (9, \"a\", 5)]");
	fixture_end(&f, h);
}

/* What did not stop may have given rows without the column: compared. */
static void test_grow_without_a_stop_heals(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, false);
	struct capture_healing list[1];

	fixture_exec(&f, "ALTER TABLE p ADD COLUMN age INTEGER;"
			 "INSERT INTO p VALUES (1, 'a', 10)");
	assert_string_equal(fixture_poll(&f, h, 0), "[put 1 (1, \"a\")]");
	connector_sqlite.capture.close(h);
	add_field(&f, "age", VALUE_INT64);
	for (uint64_t epoch = 2; epoch < 4; epoch++) {
		h = fixture_capture(&f, epoch, &f.position);
		assert_int_equal(connector_sqlite.capture.healing(h, list, 1),
				 1);
		assert_false(list[0].is_rewound);
		connector_sqlite.capture.close(h);
	}
	h = fixture_capture(&f, 4, &f.position);
	(void)fixture_poll(&f, h, 0); /* the position says so now */
	connector_sqlite.capture.close(h);
	h = fixture_capture(&f, 5, &f.position);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 1), 1);
	fixture_end(&f, h);
}

/* Its rows are wanted anew: a load tells all of it. */
static void test_grow_with_a_load_is_loaded(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, false);
	struct capture_healing list[1];

	fixture_exec(&f, "ALTER TABLE p ADD COLUMN age INTEGER;"
			 "INSERT INTO p VALUES (1, 'a', 10)");
	(void)fixture_poll(&f, h, 0);
	connector_sqlite.capture.close(h);
	add_field(&f, "age", VALUE_INT64);
	fixture_side(&f.tables[0])->load = 1;
	h = fixture_capture(&f, 2, &f.position);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 1), 0);
	struct capture_figures figures;
	connector_sqlite.capture.figures(h, &figures);
	assert_int_equal(figures.table_loading, 1);
	assert_string_equal(fixture_poll(&f, h, 0), "{read 1 (1, \"a\", 10)}");
	connector_sqlite.capture.figures(h, &figures);
	assert_int_equal(figures.table_loading, 0);
	fixture_end(&f, h);
}

/* -- columns of another system --------------------------------------------- */
static void assert_type(const char *kind, enum value_type type,
			const char *native, const char *expected)
{
	struct connector_column c = {.name = "c",
				     .type = type,
				     .native = native,
				     .is_nullable = true};
	char buf[64];
	struct err e = {0};

	if (connector_sqlite.alter.column_type(&c, native_kind_of(kind), buf,
					       sizeof(buf), &e))
		fail_msg("%s %s: %s", kind, native, e.text);
	assert_string_equal(buf, expected);
}

static void test_grow_types_of_other_systems(void **state)
{
	assert_type("postgresql", VALUE_INT64, "bigint", "INTEGER");
	assert_type("postgresql", VALUE_TEXT, "character varying(20)",
		    "VARCHAR(20)");
	assert_type("postgresql", VALUE_DECIMAL, "numeric(10,2)",
		    "NUMERIC(10,2)");
	assert_type("postgresql", VALUE_BYTES, "bytea", "BLOB");
	assert_type("postgresql", VALUE_TIMESTAMP, "timestamp with time zone",
		    "TEXT");
	assert_type("mariadb", VALUE_BOOL, "tinyint(1)", "INTEGER");
	assert_type("mariadb", VALUE_UINT64, "bigint(20) unsigned", "TEXT");
	assert_type("sqlite", VALUE_TEXT, "VARCHAR(30)", "VARCHAR(30)");
	assert_type("sqlite", VALUE_NATIVE, "sqlite:numeric", "NUMERIC");
	assert_type("sqlite", VALUE_NATIVE, "sqlite:none", "");
}

static void test_grow_name_of_a_type_that_does_not_fit(void **state)
{
	struct connector_column c = {.name = "c",
				     .type = VALUE_INT64,
				     .native = "bigint",
				     .is_nullable = true};
	char buf[4];
	struct err e = {0};

	assert_int_equal(
		connector_sqlite.alter.column_type(
			&c, native_kind_of("postgresql"), buf, sizeof(buf), &e),
		ERR_INVALID);
}

static int alter(struct fixture *f, const char *column, const char *native,
		 const char *preset, bool is_new)
{
	const struct connector_alter a = {"p",    column, native,
					  preset, is_new, ALTER_WIDEN};
	struct err e = {0};

	return connector_sqlite.alter.column(&f->target, &a, &e);
}

static void test_grow_alter_adds_a_column_once(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, false);

	fixture_exec(&f, "INSERT INTO p VALUES (1, 'a')");
	for (int i = 0; i < 2; i++)
		assert_int_equal(
			alter(&f, "a \"b\"", "VARCHAR(20)", "'it''s'", true),
			0);
	assert_string_equal(fixture_query(&f, "SELECT \"a \"\"b\"\"\" FROM p"),
			    "it's");
	assert_int_equal(alter(&f, "n", "INTEGER", NULL, true), 0);
	assert_string_equal(fixture_query(&f, "SELECT n FROM p"), "NULL");
	assert_int_equal(alter(&f, "any", "", NULL, true), 0);
	fixture_end(&f, h);
}

static void test_grow_alter_takes_nothing_else(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, false);

	assert_int_equal(alter(&f, "x", "TEXT; DROP TABLE p", NULL, true),
			 ERR_INVALID);
	assert_int_equal(alter(&f, "x", "TEXT", "no such thing", true),
			 ERR_INVALID);
	assert_int_equal(alter(&f, "x", "TEXT", "1); DROP TABLE p; --", true),
			 0);
	assert_string_equal(
		fixture_query(&f,
			      "SELECT count(*) FROM pragma_table_info('p')"),
		"3");
	assert_int_equal(alter(&f, "gone", "TEXT", NULL, false), ERR_SCHEMA);
	fixture_end(&f, h);
}

static void test_grow_alter_widens_what_is_wide_already(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin(&f, false);

	assert_int_equal(alter(&f, "name", "VARCHAR(200)", NULL, false), 0);
	assert_int_equal(alter(&f, "name", "INTEGER", NULL, false), ERR_SCHEMA);
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_grow_old_records_are_completed),
		cmocka_unit_test(test_grow_update_of_an_old_record),
		cmocka_unit_test(test_grow_without_a_stop_heals),
		cmocka_unit_test(test_grow_with_a_load_is_loaded),
		cmocka_unit_test(test_grow_types_of_other_systems),
		cmocka_unit_test(test_grow_name_of_a_type_that_does_not_fit),
		cmocka_unit_test(test_grow_alter_adds_a_column_once),
		cmocka_unit_test(test_grow_alter_takes_nothing_else),
		cmocka_unit_test(test_grow_alter_widens_what_is_wide_already),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
