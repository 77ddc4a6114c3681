/* The SQL that synodctl replicate reads: pg_dump's output, and the repairs that
 * it may run in a source. */
#include "node/ctl/replicate/pg_script.h"
#include "node/ctl/replicate/source_sql.h"
#include "tests/unit/unit.h"

static void test_a_dump_is_split_into_statements(void **state)
{
	static const char *const statements[] = {
		"CREATE FUNCTION f() AS $_$\n-- Name: x; Type: TABLE; \n;$_$",
		"CREATE FUNCTION g() BEGIN ATOMIC SELECT CASE WHEN a THEN 1 END; END",
		"CREATE RULE r AS ON INSERT TO v DO (SELECT 1; SELECT 2;)",
		"CREATE INDEX i ON t ((a # 1))",
		"COMMENT ON TABLE \"a;b\" IS 'it''s;\n\\connect x'"};
	struct pg_statement statement = {0};
	struct arena arena;
	struct sql s = {0};

	arena_init(&arena, 1024);
	sql_add(&s,
		"\\restrict key\n--\n-- Name: f(); Type: FUNCTION; Schema: s\n");
	for (size_t i = 0; i < sizeof statements / sizeof *statements; i++)
		sql_add(&s, "%s;\n\n", statements[i]);
	sql_add(&s, "-- complete\n\\unrestrict key");
	const char *text = sql_finish(&s, &arena);

	for (size_t i = 0; i < sizeof statements / sizeof *statements; i++) {
		assert_true(pg_script_next(&text, &statement, &arena));
		assert_string_equal(statement.sql, statements[i]);
		assert_string_equal(statement.type, "FUNCTION");
		assert_string_equal(statement.tag, "f()");
	}
	assert_false(pg_script_next(&text, &statement, &arena));
	arena_free(&arena);
}

static void test_only_listed_statements_run_in_a_source(void **state)
{
	static const char *const allowed[] = {
		"BEGIN; SET LOCAL lock_timeout = 1; "
		"ALTER TABLE \"drop\".\"a;b\" REPLICA IDENTITY FULL; COMMIT;",
		"DO $$ BEGIN FOR t IN SELECT f('drop') LOOP "
		"EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', t); END LOOP; END $$",
		"create schema if not exists \"synod\"; GRANT SELECT ON t TO u",
		"SET GLOBAL binlog_row_metadata = 'FULL';"};
	static const char *const refused[] = {
		"ALTER TABLE `a`.`t` ENGINE = InnoDB",
		"ALTER TABLE t SET LOGGED",
		"GRANT SELECT ON t TO u; ALTER TABLE t ADD PRIMARY KEY (id)",
		"ALTER TABLE t DROP COLUMN c; ALTER TABLE t REPLICA IDENTITY FULL",
		"ALTER TABLE t REPLICA IDENTITY FULL, DROP COLUMN c",
		"DO $$ BEGIN IF true THEN DELETE FROM t; END IF; END $$",
		"DO $x$ BEGIN EXECUTE format('TRUNCATE %s', t); END $x$",
		"CREATE TABLE IF NOT EXISTS t (id int)",
		"CREATE INDEX i ON t (c)",
		"SET GLOBAL binlog_format = 'ROW'",
		"PRAGMA journal_mode=WAL"};

	for (size_t i = 0; i < sizeof allowed / sizeof *allowed; i++)
		if (!source_sql_is_allowed(allowed[i]))
			fail_msg("refused: %s", allowed[i]);
	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
		if (source_sql_is_allowed(refused[i]))
			fail_msg("allowed: %s", refused[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_dump_is_split_into_statements),
		cmocka_unit_test(test_only_listed_statements_run_in_a_source),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
