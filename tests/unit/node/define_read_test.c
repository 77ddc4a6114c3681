/* Definitions as they are read: what is wrong with them, all in one pass. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "define_fake.h"
#include "node/define/parse/parse.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static struct define_text *read_text(const char *text, char **shown)
{
	struct config_problems problems;
	size_t len = 0;

	config_problems_init(&problems);
	struct define_text *d = define_read(bytes_of(text), "t.yaml",
					    fake_connector, &problems);
	FILE *out = open_memstream(shown, &len);
	CHECK(out);
	config_problems_print(&problems, out);
	fclose(out);
	assert_int_equal(d == NULL, problems.n > 0);
	config_problems_clear(&problems);
	return d;
}

static void assert_shown(const char *text, const char *expected)
{
	char *shown = NULL;

	define_text_free(read_text(text, &shown));
	assert_string_equal(shown, expected);
	free(shown);
}

/* Each of the texts stands in what is shown. */
static void assert_says(const char *text, const char *const *expected)
{
	char *shown = NULL;

	define_text_free(read_text(text, &shown));
	for (size_t i = 0; expected[i]; i++)
		assert_contains(shown, expected[i]);
	free(shown);
}

#define HEAD                                  \
	"synod: 1\n"                          \
	"connections:\n"                      \
	"  a: { type: sqlite, path: a.db }\n" \
	"  b: { type: sqlite, path: b.db }\n" \
	"syncs:\n"                            \
	"  s:\n"

/* The first release had none of these settings. */
static void test_connection_keeps_a_name_that_became_a_setting(void **state)
{
	static const char *const names[] = {"types", "except",  "names",
					    "holds", "deletes", "refers_to",
					    "value"};

	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
		const char *k = names[i];
		char text[512], *shown = NULL;

		snprintf(text, sizeof text,
			 "synod: 1\nconnections:\n"
			 "  a: { type: sqlite, path: a.db }\n"
			 "  %s: { type: sqlite, path: b.db }\n"
			 "syncs:\n  s:\n    from: a\n    to: %s\n    tables:\n"
			 "      - { table: t, %s: u, key: { a: id, %s: nr },\n"
			 "          fields: [{ a: x, %s: y }] }\n",
			 k, k, k, k, k);
		struct define_text *d = read_text(text, &shown);

		assert_string_equal(shown, "");
		const struct define_table *t = &d->syncs[0].tables[0];
		assert_string_equal(define_table_name(t, k, NULL), "u");
		assert_string_equal(define_column(&t->keys[0], k, NULL), "nr");
		assert_string_equal(define_column(&t->fields[0], k, NULL), "y");
		define_text_free(d);
		free(shown);
	}
}

static void test_shortest_definition_is_read(void **state)
{
	char *shown = NULL;
	size_t connections = 0, syncs = 0, tables = 0;

	struct define_text *d = read_text(
		HEAD "    between: [a, b]\n    tables: [items]\n", &shown);

	assert_string_equal(shown, "");
	define_count(d, &connections, &syncs, &tables);
	assert_int_equal(connections, 2);
	assert_int_equal(syncs, 1);
	assert_int_equal(tables, 1);
	define_text_free(d);
	free(shown);
}

/* A screen as an operator sees it. */
static void test_all_problems_are_shown_at_once(void **state)
{
	assert_shown(
		"synod: 1\n"
		"connections:\n"
		"  a: { type: sqlite, pat: a.db }\n"
		"  b: { type: postgresql, database: x, password: hunter2 }\n"
		"syncs:\n"
		"  s:\n"
		"    between: [a, c]\n"
		"    tables: [items]\n"
		"    conflicts: { default: last-write-win }\n"
		"    delivery: []\n",
		"t.yaml:3:3: error: 'connections.a.path' is missing; add it to "
		"the connection [config.missing_key]\n"
		"    3 |   a: { type: sqlite, pat: a.db }\n"
		"      |   ^\n"
		"      = File of the database.\n"
		"t.yaml:3:22: error: unknown key 'pat' for a sqlite connection "
		"[config.unknown_key]\n"
		"    3 |   a: { type: sqlite, pat: a.db }\n"
		"      |                      ^\n"
		"      = did you mean 'path'?\n"
		"t.yaml:4:49: error: 'password' must not be written in plain "
		"text [config.secret]\n"
		"    4 |   b: { type: postgresql, database: x, password: "
		"******* }\n"
		"      |                                                 ^\n"
		"      = write secret://NAME, and store the value with "
		"synodctl secret set NAME\n"
		"t.yaml:7:18: error: connection 'c' is not defined in this "
		"file [config.reference]\n"
		"    7 |     between: [a, c]\n"
		"      |                  ^\n"
		"      = define it under 'connections' in this file; a file "
		"with 'connections' must list every connection that it uses, "
		"even one that the cluster already has\n"
		"t.yaml:9:27: error: 'last-write-win' is not an allowed value "
		"[config.bad_value]\n"
		"    9 |     conflicts: { default: last-write-win }\n"
		"      |                           ^\n"
		"      = did you mean 'last-write-wins'? allowed: "
		"last-write-wins|first-write-wins|queue\n"
		"t.yaml:10:5: error: 'delivery' is not implemented yet "
		"[config.not_built]\n"
		"   10 |     delivery: []\n"
		"      |     ^\n"
		"      = Delivery cannot be tuned. Remove it for now.\n"
		"t.yaml: 6 problems\n");
}

/* The long sample of the design: what is not built is named, key by key. */
static void test_what_is_not_built_is_named(void **state)
{
	static const char text[] =
		"synod: 1\n"
		"connections:\n"
		"  crm: { type: postgresql, database: crm }\n"
		"  shop: { type: kafka, host: db7 }\n"
		"syncs:\n"
		"  customers:\n"
		"    between: [crm, shop]\n"
		"    mode: shadow\n"
		"    tables:\n"
		"      - crm: public.customer\n"
		"        shop: customers\n"
		"        fields:\n"
		"          - { crm: email, shop: mail, to_shop: lower(v) }\n"
		"    delivery: { batch: 500 }\n"
		"    retry: {}\n"
		"    breaker: {}\n"
		"    flags: { customer: off }\n"
		"    alerts: {}\n";
	static const char *const expected[] = {
		("t.yaml:4:17: error: this program was built without support "
		 "for type 'kafka'"),
		"t.yaml:14:5: error: 'delivery' is not implemented yet",
		("t.yaml:17:5: error: 'flags' is only allowed in one-way "
		 "syncs"),
		"t.yaml:18:5: error: 'alerts' has no threshold",
		"t.yaml: 4 problems",
		NULL,
	};

	assert_says(text, expected);
}

#define WITH_SYNC_KEYS(keys)                                 \
	"synod: 1\nsyncs:\n  s:\n    from: a\n    to: [b]\n" \
	"    tables: [t]\n    " keys "\n"

static void test_breakers_and_alerts_are_checked(void **state)
{
	static const char *const cases[][2] = {
		{WITH_SYNC_KEYS("retry: { first: 1m }"),
		 "'first' is longer than 'max'"},
		{WITH_SYNC_KEYS("breaker: { open_after: 0 }"), "config.range"},
		{WITH_SYNC_KEYS("breaker: { webhook: example.com/hook }"),
		 "does not have a valid URL"},
		{WITH_SYNC_KEYS("breaker: { webhook: \"https://a/b c\" }"),
		 "does not have a valid URL"},
		{WITH_SYNC_KEYS("breaker: { webhook: { secret: secret://k } }"),
		 "'webhook.url' is missing"},
		{WITH_SYNC_KEYS("breaker: { webhook: secret://a/b }"),
		 "the secret has no name, or an invalid one"},
		{WITH_SYNC_KEYS("breaker: { webhook: https://u:hunter2@a/ }"),
		 "a URL with credentials must not be written in plain text"},
		{WITH_SYNC_KEYS("alerts: { dlq_warn: 1, webhook: { url: "
				"https://a, secret: hunter2 } }"),
		 "'secret' must not be written in plain text"},
		{WITH_SYNC_KEYS("alerts: {}"), "'alerts' has no threshold"},
		{WITH_SYNC_KEYS("alerts: { lag_warn: 1m, lag_crit: 5s }"),
		 "'lag_crit' would be reached before 'lag_warn'"},
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		char *shown = NULL;

		define_text_free(read_text(cases[i][0], &shown));
		assert_contains(shown, cases[i][1]);
		assert_contains(shown, ": 1 problem");
		assert_null(strstr(shown, "hunter2"));
		free(shown);
	}
	assert_shown(WITH_SYNC_KEYS("breaker: { webhook: https://a/b?c=d }"),
		     "");
}

static void test_who_takes_part_must_be_clear(void **state)
{
	static const char *const both[] = {
		"'between' and 'from' cannot be used together", NULL};
	static const char *const none[] = {
		"sync 's' does not specify its connections", NULL};
	static const char *const twice[] = {"'a' is listed twice", NULL};
	static const char *const few[] = {"'between' has 1 entry",
					  "allowed: 2 to 127", NULL};

	assert_says(HEAD "    between: [a, b]\n    from: a\n    tables: [t]\n",
		    both);
	assert_says(HEAD "    tables: [t]\n", none);
	assert_says(HEAD "    from: a\n    to: a\n    tables: [t]\n", twice);
	assert_says(HEAD "    between: [a]\n    tables: [t]\n", few);
}

static void test_one_way_takes_one_or_several_targets(void **state)
{
	assert_shown(HEAD "    from: a\n    to: b\n    tables: t\n", "");
	assert_shown(HEAD "    from: a\n    to: [b]\n    tables: [t]\n", "");
}

static void test_names_below_a_table_are_of_the_sync(void **state)
{
	static const char *const expected[] = {
		"'bb' is not a connection of sync 's'",
		"the table has no name on connection 'b'",
		"'cc' is not a connection of sync 's'",
		"of this sync are: a, b",
		NULL,
	};

	assert_says(HEAD "    between: [a, b]\n    tables: [{ a: x, bb: y }]\n"
			 "    initial: { authority: cc }\n",
		    expected);
}

static void test_table_twice_is_refused(void **state)
{
	static const char *const expected[] = {
		"t.yaml:12:19: error: table 'items' of 'a' is synced twice "
		"[config.conflict]",
		"it is already in sync 's' on line 8; a replica cannot also be "
		"written by a bidirectional sync",
		NULL,
	};

	assert_says(HEAD "    between: [a, b]\n    tables: [items]\n"
			 "  other:\n"
			 "    from: b\n"
			 "    to: a\n"
			 "    tables: [{ a: items, b: copy }]\n",
		    expected);
}

static void test_secrets_are_only_references(void **state)
{
	static const char *const elsewhere[] = {
		"'database' does not accept a secret reference", NULL};
	static const char *const nameless[] = {"the secret has no name", NULL};

#define PG(options) \
	"synod: 1\nconnections:\n  p: { type: postgresql, " options " }\n"
	assert_shown(PG("database: x, password: 'secret://p'"), "");
	assert_says(PG("database: 'secret://x'"), elsewhere);
	assert_says(PG("database: x, password: 'secret://../x'"), nameless);
#undef PG
}

static void test_options_are_checked(void **state)
{
	static const char *const expected[] = {
		"t.yaml:3:40: error: 'x7' is not a whole number",
		"t.yaml:4:44: error: 'requir' is not an allowed value",
		"did you mean 'require'? allowed: disable|require",
		"a connection cannot be named 'where'",
		NULL,
	};

	assert_says("synod: 1\nconnections:\n"
		    "  a: { type: sqlite, path: x, busy_ms: x7 }\n"
		    "  p: { type: postgresql, database: x, tls: requir }\n"
		    "  where: { type: sqlite, path: z }\n",
		    expected);
}

/* -- paths ----------------------------------------------------------------- */

static void test_relative_paths_become_absolute(void **state)
{
	static const char text[] =
		"# comment \xc3\xa4\n"
		"synod: 1\n"
		"connections:\n"
		"  \"a\": { path: a.db, type: sqlite } # path: x\n"
		"  b:\n"
		"    type: sqlite\n"
		"    path: \"./b \\\" b.db\"   # quoted\n"
		"  c: { type: sqlite, path: '/abs/c.db' }\n"
		"  p: { type: postgresql, database: path }\n";
	char *shown = NULL;
	size_t n = 0;

	struct define_text *d = read_text(text, &shown);
	assert_string_equal(shown, "");
	char *absolute = define_absolute(d, bytes_of(text), "/home/x", &n);

	assert_int_equal(n, 2);
	assert_string_equal(
		absolute,
		"# comment \xc3\xa4\n"
		"synod: 1\n"
		"connections:\n"
		"  \"a\": { path: \"/home/x/a.db\", type: sqlite } # path: x\n"
		"  b:\n"
		"    type: sqlite\n"
		"    path: \"/home/x/b \\\" b.db\"   # quoted\n"
		"  c: { type: sqlite, path: '/abs/c.db' }\n"
		"  p: { type: postgresql, database: path }\n");
	define_text_free(d);
	free(shown);

	/* What came out is a definition, and there is nothing left to do. */
	d = read_text(absolute, &shown);
	char *again = define_absolute(d, bytes_of(absolute), "/elsewhere", &n);
	assert_int_equal(n, 0);
	assert_string_equal(again, absolute);
	define_text_free(d);
	free(again);
	free(absolute);
	free(shown);
}

static void test_each_path_is_made_absolute_but_no_url(void **state)
{
	static const struct connector_option options[] = {
		{.name = "path", .is_path = true},
		{.name = "ca", .is_path = true},
		{.name = NULL}};
	static const struct connector lake = {.type = "lake",
					      .options = options};
	static const char text[] = "synod: 1\nconnections:\n"
				   "  a: { type: lake, ca: c, path: p }\n"
				   "  b: { type: lake, path: 's3://b/p' }\n";
	char *shown = NULL;
	size_t n = 0;

	fake_world.kind = &lake;
	struct define_text *d = read_text(text, &shown);
	char *absolute = define_absolute(d, bytes_of(text), "/x", &n);

	fake_world.kind = NULL;
	assert_int_equal(n, 2);
	assert_contains(absolute, "ca: \"/x/c\", path: \"/x/p\" }");
	define_text_free(d);
	free(absolute);
	free(shown);
}

/* -- where ----------------------------------------------------------------- */

static void assert_where_fails(const char *text, size_t at, const char *why)
{
	struct arena arena;
	struct where_text w;
	struct err e = {0};

	arena_init(&arena, 4096);
	assert_int_equal(where_parse(text, &arena, &w, &e), ERR_INVALID);
	assert_string_equal(e.text, why);
	assert_int_equal(w.end, at);
	arena_free(&arena);
}

static void test_where_is_a_list_of_comparisons(void **state)
{
	struct arena arena;
	struct where_text w;
	struct err e = {0};

	arena_init(&arena, 4096);
	assert_int_equal(
		where_parse("country='O''Neil' AND \"odd \"\"name\" <> -1.5e+3"
			    " and ok = TRUE and x IS NOT NULL and y is null",
			    &arena, &w, &e),
		0);
	assert_int_equal(w.n, 5);
	assert_string_equal(w.list[0].column, "country");
	assert_string_equal(w.list[0].literal, "O'Neil");
	assert_int_equal(w.list[0].kind, WHERE_TEXT);
	assert_string_equal(w.list[1].column, "odd \"name");
	assert_int_equal(w.list[1].op, SYNOD__DEFINITION__COMPARISON__OP__NE);
	assert_string_equal(w.list[1].literal, "-1.5e+3");
	assert_int_equal(w.list[2].kind, WHERE_BOOL);
	assert_string_equal(w.list[2].literal, "true");
	assert_int_equal(w.list[3].op,
			 SYNOD__DEFINITION__COMPARISON__OP__NOT_NULL);
	assert_int_equal(w.list[4].op,
			 SYNOD__DEFINITION__COMPARISON__OP__IS_NULL);
	arena_free(&arena);
}

static void test_where_says_what_is_wrong(void **state)
{
	assert_where_fails("", 0, "expected a column name at the end");
	assert_where_fails(
		"a == 1", 3,
		"expected a number, a 'string', true or false at '= 1'");
	assert_where_fails("a like 'x'", 2,
			   "expected an operator (=, !=, <, <=, >, >=, is, in) "
			   "at 'like 'x''");
	assert_where_fails("a in 1", 5,
			   "expected a list in parentheses at '1'");
	assert_where_fails("a in (1 2)", 8, "expected ',' or ')' at '2)'");
	assert_where_fails("a = 1 or", 8, "expected a column name at the end");
	assert_where_fails("a = 'x", 4, "unterminated quote at ''x'; close it");
	assert_where_fails("a = null", 8,
			   "a comparison with NULL is never true; write 'a is "
			   "null' or 'is not null'");
	assert_where_fails(
		"a = 1 b = 2", 6,
		"expected 'and', 'or' or the end of the condition at 'b = 2'");
}

static void test_where_problem_points_into_the_text(void **state)
{
	static const char *const expected[] = {
		"t.yaml:10:28: error: could not parse the condition: expected "
		"an operator",
		NULL,
	};

	assert_says(HEAD "    between: [a, b]\n    tables:\n"
			 "      - table: t\n"
			 "        where: { a: 'total like 7' }\n",
		    expected);
}

static void test_a_subquery_is_told_what_to_do(void **state)
{
	static const char *const expected[] = {
		"error: a condition applies to a single row and cannot contain "
		"a subquery",
		NULL,
	};

	assert_says(HEAD "    between: [a, b]\n    tables:\n"
			 "      - table: t\n"
			 "        holds: { b: 'o in ( SELECT id from o)' }\n",
		    expected);
}

/* -- explain --------------------------------------------------------------- */

static void test_explain_knows_paths_with_and_without_names(void **state)
{
	static const char *const known[] = {
		"syncs",
		"syncs.conflicts",
		"syncs.stock.conflicts.default.prefer",
		"connections.sqlite",
		"syncs.tables.fields",
		"syncs.quality"};
	FILE *null = fopen("/dev/null", "we");

	assert_non_null(null);
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (!define_explain(known[i], fake_connector, null))
			fail_msg("%s is not known", known[i]);
	assert_false(define_explain("syncs.x.y.z", fake_connector, null));
	assert_false(define_explain("", fake_connector, null));
	fclose(null);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_shortest_definition_is_read),
		cmocka_unit_test(
			test_connection_keeps_a_name_that_became_a_setting),
		cmocka_unit_test(test_all_problems_are_shown_at_once),
		cmocka_unit_test(test_what_is_not_built_is_named),
		cmocka_unit_test(test_breakers_and_alerts_are_checked),
		cmocka_unit_test(test_who_takes_part_must_be_clear),
		cmocka_unit_test(test_one_way_takes_one_or_several_targets),
		cmocka_unit_test(test_names_below_a_table_are_of_the_sync),
		cmocka_unit_test(test_table_twice_is_refused),
		cmocka_unit_test(test_secrets_are_only_references),
		cmocka_unit_test(test_options_are_checked),
		cmocka_unit_test(test_relative_paths_become_absolute),
		cmocka_unit_test(test_each_path_is_made_absolute_but_no_url),
		cmocka_unit_test(test_where_is_a_list_of_comparisons),
		cmocka_unit_test(test_where_says_what_is_wrong),
		cmocka_unit_test(test_where_problem_points_into_the_text),
		cmocka_unit_test(test_a_subquery_is_told_what_to_do),
		cmocka_unit_test(
			test_explain_knows_paths_with_and_without_names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
