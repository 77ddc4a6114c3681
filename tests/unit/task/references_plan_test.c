/* What `config plan` makes of foreign keys, `references` and `by`. */
#include <string.h>

#include "cluster/core/definitions/catalog.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/task/references_rig.h"
#include "tests/unit/unit.h"

#define ID "id INTEGER PRIMARY KEY AUTOINCREMENT, "
#define BOTH_WAYS "    between: [a, b]\n    tables:\n"
#define ACCOUNT "      - { table: account, key: code }\n"
#define CONTACT(settings)                                    \
	"      - { table: contact, fields: [all, { column: " \
	"account_id, " settings " }] }\n"

static const char PARENTS[] =
	"CREATE TABLE account (" ID "code TEXT NOT NULL UNIQUE, mail TEXT "
	"UNIQUE, name TEXT); CREATE TABLE firm (" ID
	"code TEXT NOT NULL UNIQUE)";
static const char CHILD[] =
	"CREATE TABLE contact (id TEXT PRIMARY KEY, account_id INTEGER "
	"REFERENCES account (id))";

static struct rig *with_tables(void **state, const char *child_of_b)
{
	rig_run(*state, "ab", PARENTS);
	rig_run(*state, "a", CHILD);
	rig_run(*state, "b", child_of_b);
	return *state;
}

static void expect_said(const struct rig *r, const char *text)
{
	if (!strstr(r->said, text))
		fail_msg("no \"%s\" in:\n%s", text, r->said);
}

static void expect_refused(struct rig *r, const char *lines, const char *text)
{
	if (rig_plan(r, lines))
		fail_msg("not refused:\n%s%s", lines, r->said);
	expect_said(r, text);
}

static const Synod__Definition__Definition *accept_plan(struct rig *r,
							const char *lines)
{
	const Synod__Definition__Definition *d = rig_plan(r, lines);

	if (!d)
		fail_msg("refused:\n%s%s", lines, r->said);
	return d;
}

static const Synod__Definition__Table *
last_table(const Synod__Definition__Definition *d)
{
	return d->syncs[0]->tables[d->syncs[0]->n_tables - 1];
}

static void test_raw_ids_are_refused_with_the_line_to_add(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	expect_refused(r, BOTH_WAYS ACCOUNT "      - contact\n",
		       "fields: [all, { column: account_id, references: { a: "
		       "account, b: account } }]");
	const Synod__Definition__Definition *d = accept_plan(
		r, BOTH_WAYS ACCOUNT CONTACT(
			   "references: { a: account, b: account }"));
	const Synod__Definition__Table *t = last_table(d);
	const Synod__Definition__Reference *ref = t->sides[1]->references[0];

	assert_int_equal(d->syncs[0]->tables[0]->n_fields, 3); /* not its id */
	assert_int_equal(t->fields[ref->field]->type, VALUE_TEXT);
	assert_int_equal(ref->own->type, VALUE_INT64);
	assert_string_equal(ref->id->name, "id");
	assert_string_equal(ref->by->name, "code");
	assert_false(ref->is_natural);
	expect_refused(r,
		       BOTH_WAYS ACCOUNT CONTACT("references: { a: account }"),
		       "references: { b: account }");
}

static void test_what_is_right_stays_as_it_is(void **state)
{
	struct rig *r = with_tables(state, CHILD);
	const char *const texts[] = {
		BOTH_WAYS "      - account\n      - contact\n",
		BOTH_WAYS "      - contact\n",
		BOTH_WAYS ACCOUNT CONTACT("references: ~"),
		BOTH_WAYS "      - account\n" CONTACT("references: account")};

	for (size_t i = 0; i < 4; i++) {
		const Synod__Definition__Table *t =
			last_table(accept_plan(r, texts[i]));

		assert_int_equal(t->sides[0]->n_references, 0);
		assert_int_equal(t->sides[1]->n_references, 0);
	}
}

static void test_parents_may_be_copied_by_different_syncs(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	r->has_third = true;
	rig_run(r, "c", "PRAGMA journal_mode = WAL");
	rig_run(r, "c", PARENTS);
	rig_run(r, "c", CHILD);
	(void)accept_plan(r,
			  "    from: a\n    to: [b, c]\n    tables: [contact]\n"
			  "  to_b: { from: a, to: b, tables: [account] }\n"
			  "  to_c: { from: a, to: c, tables: [account] }\n");
}

static void test_table_in_force_gets_a_warning(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	r->env.current = accept_plan(r, BOTH_WAYS "      - contact\n");
	(void)accept_plan(r, BOTH_WAYS ACCOUNT "      - contact\n");
	expect_said(r, "would be copied raw");
	const uint32_t id = last_table(r->env.current)->id;
	const Synod__Definition__Definition *d = accept_plan(
		r, BOTH_WAYS ACCOUNT CONTACT("references: account"));

	assert_int_not_equal(d->syncs[0]->tables[0]->id, id);
	assert_int_not_equal(last_table(d)->id, id);
}

static void test_side_without_a_foreign_key(void **state)
{
	struct rig *r =
		with_tables(state, "CREATE TABLE contact (id TEXT PRIMARY "
				   "KEY, account_id INTEGER)");

	expect_refused(r,
		       BOTH_WAYS ACCOUNT CONTACT("references: { a: account }"),
		       "may hold IDs of table account");
	expect_refused(r, BOTH_WAYS ACCOUNT CONTACT("by: mail"),
		       "`by` needs `references`");
	(void)accept_plan(r, BOTH_WAYS ACCOUNT CONTACT("references: account"));
}

static void test_sides_must_mean_the_same(void **state)
{
	struct rig *r =
		with_tables(state, "CREATE TABLE contact (id TEXT PRIMARY KEY, "
				   "account_id INTEGER REFERENCES firm (id))");

	expect_refused(r,
		       BOTH_WAYS ACCOUNT
		       "      - { table: firm, key: code }\n" CONTACT(
			       "references: { a: account, b: firm }"),
		       "not paired with each other");
	expect_refused(r,
		       BOTH_WAYS ACCOUNT CONTACT(
			       "references: account, by: { b: mail }"),
		       "mixes the sync key of table account on a with column "
		       "mail");
	const Synod__Definition__Table *t = last_table(
		accept_plan(r, BOTH_WAYS CONTACT("by: { a: mail, b: code }")));

	assert_true(t->sides[1]->references[0]->is_natural);
	assert_string_equal(t->sides[1]->references[0]->table, "firm");
}

static void test_natural_key_of_a_source_is_noted(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	(void)accept_plan(r, "    from: a\n    to: b\n    tables:\n" CONTACT(
				     "by: { a: mail, b: code }"));
	expect_said(r, "if account.mail changes, column account_id can lead");
	assert_null(strstr(r->said, "account.code changes"));
	(void)accept_plan(r, BOTH_WAYS ACCOUNT CONTACT("by: code"));
	assert_null(strstr(r->said, "account.code changes"));
}

static void test_unsynced_ids_need_no_ranges(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	(void)accept_plan(r, BOTH_WAYS "      - account\n");
	expect_said(r, "generates its own");
	(void)accept_plan(r, BOTH_WAYS ACCOUNT);
	assert_null(strstr(r->said, "generates its own"));
}

static void test_colliding_ids_suggest_a_unique_column(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	rig_run(r, "a", "INSERT INTO account VALUES (1, 'a1', NULL, 'Acme')");
	rig_run(r, "b", "INSERT INTO account VALUES (1, 'b1', NULL, 'Acme')");
	(void)rig_plan(r, BOTH_WAYS "      - account\n");
	expect_said(r, "match the rows with 'key: code'");
	rig_run(r, "b", "UPDATE account SET code = 'a1'");
	(void)accept_plan(r, BOTH_WAYS "      - account\n");
	assert_null(strstr(r->said, "identify different rows"));
}

static void test_failed_parent_is_reported_once(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	expect_refused(r,
		       BOTH_WAYS
		       "      - { table: account, key: cod }\n" CONTACT(
			       "references: account"),
		       "cod");
	assert_null(strstr(r->said, "not synced"));
	assert_null(strstr(r->said, "not paired"));
}

static void test_bad_declarations(void **state)
{
	struct rig *r = with_tables(state, CHILD);

	expect_refused(r, BOTH_WAYS CONTACT("by: name"), "is not unique");
	expect_refused(r, BOTH_WAYS CONTACT("references: acount, by: code"),
		       "referenced table 'acount' does not exist");
	expect_refused(r, BOTH_WAYS "      - { table: account, key: mail }\n",
		       "NOT NULL");
	r->env.level = LEVEL_REFERENCES - 1;
	expect_refused(r, BOTH_WAYS CONTACT("by: code"),
		       "requires all nodes to be upgraded");
}

static void test_join_table_needs_a_cascade(void **state)
{
	static const char lines[] = BOTH_WAYS ACCOUNT
		"      - { table: tagged, fields: [all, { column: account_id, "
		"references: account }] }\n";
	struct rig *r = with_tables(state, CHILD);

	rig_run(r, "ab",
		"CREATE TABLE tagged (account_id INTEGER REFERENCES account, "
		"tag "
		"TEXT, PRIMARY KEY (account_id, tag))");
	expect_refused(r, lines, "ON DELETE CASCADE");
	rig_run(r, "ab",
		"DROP TABLE tagged; CREATE TABLE tagged (account_id INTEGER "
		"REFERENCES account ON DELETE CASCADE, tag TEXT, PRIMARY KEY "
		"(account_id, tag))");
	assert_true(catalog_untold(accept_plan(r, lines)->connections[0]) &
		    UNTOLD_CASCADES);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_raw_ids_are_refused_with_the_line_to_add),
		TEST(test_what_is_right_stays_as_it_is),
		TEST(test_parents_may_be_copied_by_different_syncs),
		TEST(test_table_in_force_gets_a_warning),
		TEST(test_side_without_a_foreign_key),
		TEST(test_sides_must_mean_the_same),
		TEST(test_natural_key_of_a_source_is_noted),
		TEST(test_unsynced_ids_need_no_ranges),
		TEST(test_colliding_ids_suggest_a_unique_column),
		TEST(test_failed_parent_is_reported_once),
		TEST(test_bad_declarations),
		TEST(test_join_table_needs_a_cascade),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
