/* The translation of defaults, expressions and names between dialects. */
#include "connectors/common/schema/defaults.h"
#include "connectors/common/schema/expression.h"
#include "connectors/common/schema/translate.h"
#include "tests/unit/unit.h"

#define PG NATIVE_POSTGRES
#define MY NATIVE_MARIADB
#define LITE NATIVE_SQLITE

/* A text about a column c, which has a type on each side. */
struct sample {
	enum native_kind from, to;
	const char *source_type, *target_type, *text;
	const char *expected; /* "": it has no translation */
};

static int set_up(void **state)
{
	static struct arena arena;

	arena_init(&arena, 4096);
	*state = &arena;
	return 0;
}

static int tear_down(void **state)
{
	arena_free(*state);
	return 0;
}

static struct column_type make_type(enum native_kind dialect, const char *text)
{
	struct schema_object o = {
		.kind = OBJECT_COLUMN, .name = "c", .definition = text};

	return column_type_of(dialect, (struct object_span){&o, &o + 1}, "c");
}

static void test_a_default_is_written_for_the_targets_type(void **state)
{
	static const struct sample samples[] = {
		{LITE, PG, "BOOLEAN", "boolean", "'t'", "true"},
		{LITE, PG, "BOOLEAN", "text", "'t'", "'t'"},
		{MY, PG, "tinyint(1)", "boolean", "2", ""},
		{LITE, PG, "INTEGER", "bigint", "''", ""},
		{LITE, PG, "DATETIME", "timestamp with time zone", "0",
		 "'1970-01-01 00:00:00+00'"},
		{LITE, PG, "DATETIME", "text", "CURRENT_TIMESTAMP",
		 "to_char(timezone('utc', now()), 'YYYY-MM-DD HH24:MI:SS')"},
		{LITE, PG, "BLOB", "bytea", "''", "'\\x'"},
		{MY, PG, "datetime", "timestamp(0) without time zone",
		 "'0000-00-00 00:00:00'", ""},
		{MY, PG, "date", "text", "'0000-00-00'", "'0000-00-00'"},
		{MY, PG, "binary(2)", "bytea", "'\\0\\\\'", "'\\x005c'"},
		{MY, PG, "bit(1)", "boolean", "b'1'", "true"},
		{MY, PG, "varchar(9)", "public.citext", "'a'", "'a'"},
		{PG, MY, "text", "longtext", "'a\\'::text",
		 "(CONVERT(X'615c' USING utf8mb4))"},
		{PG, MY, "date", "date", "'infinity'::date", ""},
		{PG, MY, "uuid", "uuid", "extensions.uuid_generate_v4()",
		 "(UUID())"},
		{PG, MY, "date", "date", "('now'::text)::date",
		 "(CURRENT_DATE)"},
		{PG, LITE, "numeric(8,2)", "NUMERIC(8,2)", "'NaN'::numeric",
		 "'NaN'"},
		{PG, LITE, "numeric(30,2)", "TEXT", "1", "'1.00'"},
		{PG, LITE, "integer", "INTEGER", "(1 + 2)", ""},
		{PG, LITE, "integer", "INTEGER", "(1 # 2)", ""},
		{PG, LITE, "text", "TEXT", "('a'::text || f())", ""},
		{PG, LITE, "timestamp", "TEXT", "(now() + '1 mon'::interval)",
		 ""},
	};

	for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
		const struct sample *s = &samples[i];
		const struct column_type from =
			make_type(s->from, s->source_type);
		const struct column_type to = make_type(s->to, s->target_type);
		const char *portable = defaults_read(s->text, &from, *state);
		const char *text =
			portable ? defaults_write(portable, &to, *state) : NULL;

		assert_string_equal(text ? text : "", s->expected);
		assert_true(!text ||
			    defaults_match(portable, text, &to, *state));
	}
}

static void test_defaults_of_earlier_releases_are_recognized(void **state)
{
	const struct column_type text = make_type(LITE, "TEXT");
	const struct column_type stamp = make_type(MY, "datetime(6)");

	assert_true(defaults_match("1.50", "1.5", &text, *state));
	assert_true(defaults_match("CURRENT_TIMESTAMP", "current_timestamp(6)",
				   &stamp, *state));
	assert_false(defaults_match("1.50", "1.6", &text, *state));
	assert_false(defaults_match("'2001-02-03'", "current_timestamp(6)",
				    &stamp, *state));
}

static void expect_ported(const struct sample *s, enum expression_use use,
			  struct arena *arena)
{
	const struct expression_column column = {
		"a`b", make_type(s->from, s->source_type),
		make_type(s->to, s->target_type)};
	const struct expression_scope scope = {
		s->from, s->to, {(const char *[]){"c"}, 1}, &column, arena};
	const char *text = expression_port(s->text, use, &scope);

	assert_string_equal(text ? text : "", s->expected);
}

static void test_a_check_accepts_all_rows_of_the_source(void **state)
{
	static const struct sample samples[] = {
		/* Baselines of earlier releases have the digests of these. */
		{PG, MY, "numeric", "decimal(9,2)",
		 "(c >= (0)::numeric or c is null)",
		 "(`a``b` >= (0) OR `a``b` IS NULL)"},
		{MY, PG, "int(11)", "integer",
		 "(`c` * 2 between -1 and 1.50 and `c` not in (1,2))",
		 "(\"a`b\" * 2 BETWEEN - 1 AND 1.50 AND \"a`b\" NOT IN (1, 2))"},

		{PG, LITE, "character varying(5)", "TEXT",
		 "((c)::text = ANY ((ARRAY['a'::character varying])::text[]))",
		 "((\"a`b\") IN ('a'))"},
		{PG, MY, "text", "longtext", "(c <> ''::text)",
		 "(CAST(`a``b` AS BINARY) <> '')"},
		{PG, LITE, "text", "TEXT", "(c ~~ 'a_%'::text)",
		 "(\"a`b\" GLOB 'a?*')"},
		{PG, LITE, "text", "TEXT", "(c > 'a'::text)", ""},
		{PG, LITE, "text", "TEXT", "(c <> lower(c))", ""},
		{MY, PG, "varchar(5)", "text", "(`c` in ('a'))", ""},
		{MY, PG, "varchar(5)", "text", "(`c` <> '')",
		 "(\"a`b\" <> '')"},
		{MY, PG, "varchar(5)", "text", "(!(`c` <> ''))", ""},
		{MY, PG, "varchar(5)", "text", "(`c` like 'a%')", ""},
		{MY, PG, "tinyint(1)", "boolean", "(`c` in (0,1))",
		 "(\"a`b\" IN (FALSE, TRUE))"},
		{LITE, PG, "TEXT COLLATE NOCASE", "text", "(c = 'a')", ""},
		{LITE, PG, "INTEGER", "text", "(c >= 0)", ""},
		{LITE, PG, "text", "text", "(json_valid(c))", ""},
		{LITE, PG, "text", "jsonb", "(json_valid(c) OR c IS NULL)",
		 "(TRUE OR \"a`b\" IS NULL)"},
	};

	for (size_t i = 0; i < sizeof samples / sizeof *samples; i++)
		expect_ported(&samples[i], EXPRESSION_CHECK, *state);
}

static void test_a_predicate_must_mean_the_same(void **state)
{
	expect_ported(&(struct sample){LITE, PG, "TEXT COLLATE NOCASE", "text",
				       "c <> 'a'", ""},
		      EXPRESSION_CONDITION, *state);
}

static void test_other_expressions_are_refused(void **state)
{
	static const char *const refused[] = {
		"f(c)",    "c(1)",    "c / 2",           "c # 2",
		"c << 2",  "c > 'a'", "c; DROP TABLE t", "other > 0",
		"(c > 0",  "c IN ()", "c BETWEEN 1",     "c = ",
		"c::text", "",        "abs(c, c) > 0",   "c = 'a"};

	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
		expect_ported(&(struct sample){PG, MY, "integer", "int",
					       refused[i], ""},
			      EXPRESSION_CHECK, *state);
}

static void add_indexed_table(struct schema_model *m, const char *table,
			      const char *index)
{
	schema_add(m, OBJECT_TABLE, table, "");
	schema_add(m, OBJECT_COLUMN, table, "c")->definition = "int";
	struct schema_object *o = schema_add(m, OBJECT_INDEX, table, index);

	o->is_plain = true;
	name_list_add(&o->columns, "c", m->arena);
	schema_finish(m);
}

/* Both indexes would be post_meta_key. */
static void test_an_index_keeps_the_name_that_it_has(void **state)
{
	struct column_pair column = {.source = "c", .target = "c"};
	const struct table_pair pairs[] = {{.source = "post",
					    .target = "post",
					    .columns = &column,
					    .n_columns = 1},
					   {.source = "post_meta",
					    .target = "post_meta",
					    .columns = &column,
					    .n_columns = 1}};
	struct schema_model source = {.arena = *state, .dialect = MY};
	struct schema_model target = {.arena = *state, .dialect = LITE};
	struct schema_model wanted = {.arena = *state};

	add_indexed_table(&source, "post", "meta_key");
	add_indexed_table(&source, "post_meta", "key");
	add_indexed_table(&target, "post_meta", "post_meta_key");

	translation_run(&(struct schema_translation){.source = &source,
						     .target = &target,
						     .tables = pairs,
						     .n_tables = 2},
			&wanted);

	assert_non_null(schema_find(schema_span(&wanted, "post_meta"),
				    OBJECT_INDEX, "post_meta_key"));
	assert_contains(
		schema_find(schema_span(&wanted, "post"), OBJECT_INDEX, NULL)
			->name,
		"post_meta_key_");
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_a_default_is_written_for_the_targets_type),
		CASE(test_defaults_of_earlier_releases_are_recognized),
		CASE(test_a_check_accepts_all_rows_of_the_source),
		CASE(test_a_predicate_must_mean_the_same),
		CASE(test_other_expressions_are_refused),
		CASE(test_an_index_keeps_the_name_that_it_has),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
