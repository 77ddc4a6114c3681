/* Tables that a side lacks: what the plan says of them, and in which order they
 * are made. */
#include <stdio.h>

#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

#define KEY(side, table, name)                                   \
	{                                                        \
		(side), (table), (name), "integer", VALUE_INT64, \
			.is_key = true                           \
	}
#define COLUMN(side, table, name)                            \
	{                                                    \
		(side), (table), (name), "text", VALUE_TEXT, \
			.is_nullable = true                  \
	}

static const struct fake_column columns[] = {
	KEY("p", "public.a_line", "id"),
	COLUMN("p", "public.a_line", "part"),
	COLUMN("p", "public.a_line", "zone"),
	KEY("p", "public.chief", "id"),
	COLUMN("p", "public.chief", "team"),
	KEY("p", "public.part", "id"),
	KEY("p", "public.team", "id"),
	COLUMN("p", "public.team", "chief"),
	KEY("p", "public.zone", "id"),
	KEY("p", "sales.item", "id"),
	KEY("a", "only_a", "id"),
	KEY("a", "part", "id"),
	{.table = NULL},
};
static const struct fake_column odd[] = {
	KEY("p", "public.part", "id"),
	{"p", "public.part", "place", "geometry", VALUE_TEXT, .preset = NULL},
	KEY("p", "public.team", "id"),
	KEY("a", "other", "id"),
	{.table = NULL},
};
static const struct fake_column keyless[] = {
	COLUMN("p", "public.note", "text"),
	KEY("p", "public.team", "id"),
	KEY("a", "other", "id"),
	{.table = NULL},
};
static const struct fake_column numbers[] = {
	KEY("p", "public.child", "id"),
	{"p", "public.child", "up", "integer", VALUE_INT64,
	 .is_nullable = true},
	KEY("p", "public.mail", "id"),
	{"p", "public.mail", "hid", "character varying(9)", VALUE_TEXT,
	 .is_nullable = true},
	{"p", "public.mail", "plain", "character varying(9)", VALUE_TEXT,
	 .is_nullable = true},
	{"p", "public.parent", "id", "bigint", VALUE_INT64, .is_key = true},
	KEY("a", "other", "id"),
	{.table = NULL},
};
static const struct fake_key number_keys[] = {
	{"p", "public.child", "up", "public.parent"},
	{.table = NULL},
};
static const struct fake_key keys[] = {
	{"p", "public.a_line", "part", "public.part"},
	{"p", "public.a_line", "zone", "public.zone"},
	{"p", "public.chief", "team", "public.team"},
	{"p", "public.team", "chief", "public.chief"},
	{.table = NULL},
};

#define TEXT(members, tables) TEXT_OF("sqlite, path: /a.db", members, tables)
#define TEXT_OF(a, members, tables)                  \
	"synod: 1\n"                                 \
	"connections:\n"                             \
	"  p: { type: postgresql, database: crm }\n" \
	"  a: { type: " a " }\n"                     \
	"syncs:\n"                                   \
	"  s:\n"                                     \
	"    " members "\n"                          \
	"    tables: " tables "\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = columns,
					 .keys = keys,
					 .has_types = true,
					 .creates = true};
	return 0;
}

/* The statements, one a line. */
static void expect(const char *text, const char *statements)
{
	struct fake_plan p;
	char shown[4096] = "";
	size_t used = 0;

	fake_first(&p, text);
	for (size_t i = 0; i < p.plan.n_creates; i++)
		used += (size_t)snprintf(shown + used, sizeof shown - used,
					 "%s\n", p.plan.creates[i].sql);
	if (p.shown[0])
		print_message("%s", p.shown);
	assert_string_equal(shown, statements);
	assert_int_equal(p.plan.n_failed, 0);
	fake_plan_clear(&p);
}

#define MADE "CREATE TABLE IF NOT EXISTS "
#define WHOLE(name) \
	"ALTER TABLE \"public\".\"" name "\" REPLICA IDENTITY FULL;\n"

static void test_what_is_referred_to_comes_first(void **state)
{
	expect(TEXT("between: [p, a]", "all"),
	       MADE "\"public\".\"only_a\" (\"id\" integer NOT NULL, "
		    "PRIMARY KEY (\"id\"));\n" WHOLE("only_a") MADE
	       "\"zone\" (\"id\" integer NOT NULL, "
	       "PRIMARY KEY (\"id\"));\n" MADE
	       "\"a_line\" (\"id\" integer NOT NULL, "
	       "\"part\" text, \"zone\" text, "
	       "PRIMARY KEY (\"id\"), FOREIGN KEY (\"part\") "
	       "REFERENCES \"part\" (\"id\"), "
	       "FOREIGN KEY (\"zone\") "
	       "REFERENCES \"zone\" (\"id\"));\n" MADE
	       "\"chief\" (\"id\" integer NOT NULL, "
	       "\"team\" text, PRIMARY KEY (\"id\"), "
	       "FOREIGN KEY (\"team\") "
	       "REFERENCES \"team\" (\"id\"));\n" MADE
	       "\"team\" (\"id\" integer NOT NULL, "
	       "\"chief\" text, PRIMARY KEY (\"id\"), "
	       "FOREIGN KEY (\"chief\") "
	       "REFERENCES \"chief\" (\"id\"));\n");
}

static void test_a_hash_is_longer_than_its_source(void **state)
{
	fake_world.columns = numbers;
	expect(TEXT_OF("postgresql, database: b", "from: p\n    to: a",
		       "[{ table: mail, fields: [all, { column: hid, to_a: "
		       "sha256(v) }] }]"),
	       MADE
	       "\"public\".\"mail\" (\"id\" integer NOT NULL, \"hid\" text, "
	       "\"plain\" character varying(9), PRIMARY KEY (\"id\"));\n");
}

/* PostgreSQL has foreign keys of an integer to a bigint. */
/* Those that are yet to be made refer to each other, and to who takes no part.
 */
static void test_a_cascade_of_who_is_not_there(void **state)
{
	struct fake_plan p;

	fake_world.facts[0] =
		(struct fake_fact){.connection = "p",
				   .fact = "4294967295 4294967294 1 0 1 0",
				   .needs = true};
	fake_world.facts[1] = (struct fake_fact){.connection = "p",
						 .table = "public.zone",
						 .lacks = "country",
						 .needs = true};
	fake_first(&p, TEXT("between: [p, a]", "all"));
	assert_true(p.plan.n_creates > 0);
	fake_plan_clear(&p);
}

static void test_a_reference_has_the_type_of_its_number(void **state)
{
	fake_world.columns = numbers;
	fake_world.keys = number_keys;
	expect(TEXT_OF("mariadb, database: b", "between: [p, a]",
		       "[child, parent]"),
	       MADE
	       "`parent` (`id` bigint NOT NULL, PRIMARY KEY (`id`)) DEFAULT "
	       "CHARACTER SET utf8mb4;\n" MADE
	       "`child` (`id` integer NOT NULL, `up` bigint NULL, PRIMARY "
	       "KEY (`id`), FOREIGN KEY (`up`) REFERENCES `parent` (`id`)) "
	       "DEFAULT CHARACTER SET utf8mb4;\n");
}

static void test_a_circle_is_closed_at_the_end(void **state)
{
	expect(TEXT_OF("postgresql, database: b", "between: [p, a]",
		       "[team, chief, a_line]"),
	       MADE "\"public\".\"a_line\" (\"id\" integer NOT NULL, "
		    "\"part\" text, \"zone\" text, "
		    "PRIMARY KEY (\"id\"));\n" WHOLE("a_line") MADE
	       "\"public\".\"team\" (\"id\" integer NOT NULL, "
	       "\"chief\" text, PRIMARY KEY (\"id\"));\n" WHOLE("team") MADE
	       "\"public\".\"chief\" (\"id\" integer NOT NULL, "
	       "\"team\" text, PRIMARY KEY (\"id\"), "
	       "FOREIGN KEY (\"team\") "
	       "REFERENCES \"public\".\"team\" (\"id\"));\n" WHOLE(
		       "chief") "ALTER TABLE \"public\".\"team\" ADD FOREIGN "
				"KEY (\"chief\") "
				"REFERENCES \"public\".\"chief\" (\"id\");\n");
}

static void test_a_source_gets_nothing(void **state)
{
	expect(TEXT("from: p\n    to: a", "all"),
	       MADE "\"zone\" (\"id\" integer NOT NULL, "
		    "PRIMARY KEY (\"id\"));\n" MADE
		    "\"a_line\" (\"id\" integer NOT NULL, "
		    "\"part\" text, \"zone\" text, "
		    "PRIMARY KEY (\"id\"), FOREIGN KEY (\"part\") "
		    "REFERENCES \"part\" (\"id\"), "
		    "FOREIGN KEY (\"zone\") "
		    "REFERENCES \"zone\" (\"id\"));\n" MADE
		    "\"chief\" (\"id\" integer NOT NULL, "
		    "\"team\" text, PRIMARY KEY (\"id\"), "
		    "FOREIGN KEY (\"team\") "
		    "REFERENCES \"team\" (\"id\"));\n" MADE
		    "\"team\" (\"id\" integer NOT NULL, "
		    "\"chief\" text, PRIMARY KEY (\"id\"), "
		    "FOREIGN KEY (\"chief\") "
		    "REFERENCES \"chief\" (\"id\"));\n");
}

static void test_named_as_the_text_says(void **state)
{
	expect(TEXT("between: [p, a]", "[{ p: public.team, a: crew, "
				       "fields: [{ p: chief, a: boss }], "
				       "key: { p: id, a: number } }]"),
	       MADE "\"crew\" (\"number\" integer NOT NULL, "
		    "\"boss\" text, PRIMARY KEY (\"number\"));\n");
}

static void test_only_when_it_is_wanted(void **state)
{
	struct fake_plan p;

	fake_world.creates = false;
	fake_first(&p, TEXT("between: [p, a]", "[team]"));
	assert_contains(p.shown, "table 'team' does not exist on 'a'");
	assert_contains(p.shown, "--create");
	fake_plan_clear(&p);
	fake_world.creates = true;
	fake_first(&p, TEXT("between: [p, a]", "[taem]"));
	assert_contains(p.shown, "table 'taem' does not exist on 'a'");
	assert_int_equal(p.plan.n_creates, 0);
	fake_plan_clear(&p);
}

static void test_a_plan_tells_them(void **state)
{
	struct fake_plan with, without;

	fake_first(&with, TEXT("between: [p, a]", "[part, team]"));
	assert_contains(with.lines, "+ sync s | new | p <-> a, 2 tables\n");
	assert_contains(with.lines,
			"+ connection a | create | team: the table does not "
			"exist and will be created | " MADE);
	fake_world.creates = false;
	fake_first(&without, TEXT("between: [p, a]", "[part]"));
	assert_string_not_equal(with.plan.hash, without.plan.hash);
	fake_plan_clear(&with);
	fake_plan_clear(&without);
}

/* A third side that has nothing: what is synced goes on. */
static void test_a_new_side_ends_nothing(void **state)
{
	static const char text[] =
		"synod: 1\nconnections:\n"
		"  p: { type: postgresql, database: crm }\n"
		"  a: { type: sqlite, path: /a.db }\n"
		"  c: { type: sqlite, path: /c.db }\n"
		"syncs:\n  s:\n    between: [p, a, c]\n    tables: [part]\n";
	struct fake_plan first, then;

	fake_first(&first, TEXT("between: [p, a]", "[part]"));
	fake_plan(&then, text, first.plan.definition, false);
	assert_int_equal(then.plan.n_creates, 1);
	assert_contains(then.lines, " | load | resumes when the table exists");
	assert_lacks(then.lines, "destructive");
	fake_plan_clear(&then);
	fake_plan_clear(&first);
}

static void test_no_type_costs_its_table(void **state)
{
	struct fake_plan p;

	fake_world.columns = odd;
	assert_shows(
		TEXT("between: [p, a]", "[part]"),
		"table 'part' cannot be created on 'a': no type for geometry");
	/* What is not synced needs none. */
	expect(TEXT("between: [p, a]", "[{ table: part, except: [place] }]"),
	       MADE "\"part\" (\"id\" integer NOT NULL, PRIMARY KEY "
		    "(\"id\"));\n");
	fake_first(&p, TEXT("between: [p, a]", "all"));
	assert_string_equal(p.shown, "");
	assert_contains(p.lines, "! sync s | left out | public.part: ");
	assert_int_equal(p.plan.n_creates, 3);
	fake_plan_clear(&p);
}

/* Nobody could tell its rows apart there either. */
static void test_no_key_costs_its_table(void **state)
{
	struct fake_plan p;

	fake_world.columns = keyless;
	fake_first(&p, TEXT("from: p\n    to: a", "all"));
	assert_contains(p.lines, "! sync s | left out | public.note: ");
	assert_int_equal(p.plan.n_creates, 1);
	assert_string_equal(p.plan.creates[0].table, "team");
	fake_plan_clear(&p);
}

/* What the owner of the side that has it must do is said before others get it,
 * and nothing is made until he did. */
static void test_who_has_it_is_looked_at_first(void **state)
{
	struct fake_plan p;

	fake_world.finding = "p";
	fake_world.finding_text = "may not be read";
	fake_world.is_finding_fatal = true;
	fake_world.makes = true;
	fake_first(&p, TEXT("between: [p, a]", "[team]"));
	assert_int_equal(p.plan.n_failed, 1);
	assert_int_equal(p.plan.n_creates, 1);
	assert_int_equal(p.plan.definition->syncs[0]->n_tables, 0);
	fake_plan_clear(&p);
}

static void test_what_may_not_be_made_is_the_owners(void **state)
{
	struct fake_plan p;

	fake_world.makes = true;
	fake_first(&p, TEXT("between: [p, a]", "[part, team]"));
	assert_int_equal(fake_world.n_ran, 1);
	assert_int_equal(p.plan.n_failed, 0);
	fake_plan_clear(&p);
	fake_world.alter_code = ERR_PERMISSION;
	fake_first(&p, TEXT("between: [p, a]", "[part, team]"));
	assert_int_equal(p.plan.n_failed, 1);
	assert_contains(p.lines, "! connection a | check failed | team: could "
				 "not create the table; its owner can create "
				 "it manually: it may not be | " MADE);
	fake_plan_clear(&p);
}

static void test_a_site_numbers_what_its_hub_does(void **state)
{
#define SITE(members) \
	TEXT_OF("sqlite, path: /$site.db, sites: [1]", members, "[sale]")
	static const struct fake_column counted[] = {
		{"p", "public.sale", "id", "bigint", VALUE_INT64,
		 .is_key = true, .is_counted = true},
		KEY("a-1", "other", "id"),
		{.table = NULL}};

	fake_world.columns = counted;
	fake_world.level = LEVEL_NOW;
	expect(SITE("between: [p, a]"), MADE "\"sale\" (\"id\" INTEGER PRIMARY "
					     "KEY AUTOINCREMENT NOT NULL);\n");
	expect(SITE("from: p\n    to: a"), MADE
	       "\"sale\" (\"id\" bigint NOT NULL, PRIMARY KEY (\"id\"));\n");
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_site_numbers_what_its_hub_does),
		TEST(test_a_cascade_of_who_is_not_there),
		TEST(test_what_is_referred_to_comes_first),
		TEST(test_a_reference_has_the_type_of_its_number),
		TEST(test_a_circle_is_closed_at_the_end),
		TEST(test_a_source_gets_nothing),
		TEST(test_a_hash_is_longer_than_its_source),
		TEST(test_named_as_the_text_says),
		TEST(test_only_when_it_is_wanted),
		TEST(test_a_plan_tells_them),
		TEST(test_a_new_side_ends_nothing),
		TEST(test_no_type_costs_its_table),
		TEST(test_no_key_costs_its_table),
		TEST(test_who_has_it_is_looked_at_first),
		TEST(test_what_may_not_be_made_is_the_owners),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
