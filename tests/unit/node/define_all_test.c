/* Tables and columns that a text means without naming each of them. */
#include <string.h>

#include "base/arena.h"
#include "define_fake.h"
#include "node/define/common/names.h"
#include "node/evolution/evolution.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "tests/unit/unit.h"

#define KEY(side, table, name)                                              \
	{                                                                   \
		(side), (table), (name), "int", VALUE_INT64, .is_key = true \
	}
#define COLUMN(side, table, name)                            \
	{                                                    \
		(side), (table), (name), "text", VALUE_TEXT, \
			.is_nullable = true                  \
	}

static const struct fake_column columns[] = {
	KEY("p", "public.film", "id"),
	COLUMN("p", "public.film", "title"),
	COLUMN("p", "public.film", "fulltext"),
	COLUMN("p", "public.film", "rating"),
	KEY("p", "public.log_a", "id"),
	KEY("p", "public.log_b", "id"),
	COLUMN("p", "public.visit", "page"),
	KEY("p", "public.only_p", "id"),
	KEY("p", "sales.item", "id"),
	KEY("a", "Film", "id"),
	COLUMN("a", "Film", "title"),
	COLUMN("a", "Film", "fulltext"),
	COLUMN("a", "Film", "stars"),
	KEY("a", "log_a", "id"),
	KEY("a", "log_b", "id"),
	COLUMN("a", "visit", "page"),
	KEY("a", "item", "id"),
	KEY("a", "only_a", "id"),
	{.table = NULL},
};

static const struct fake_column alike[] = {
	KEY("p", "public.invoice_line", "invoice_line_id"),
	COLUMN("p", "public.invoice_line", "unit_price"),
	KEY("p", "public.media_type", "id"),
	KEY("p", "public.track", "id"),
	COLUMN("p", "public.track", "unit_price"),
	KEY("a", "InvoiceLine", "InvoiceLineId"),
	COLUMN("a", "InvoiceLine", "UnitPrice"),
	KEY("a", "MediaType", "id"),
	KEY("a", "Media_Type", "id"),
	KEY("a", "track", "id"),
	COLUMN("a", "track", "UnitPrice"),
	COLUMN("a", "track", "Unit_Price_"),
	{.table = NULL},
};

#define TEXT(tables)                                 \
	"synod: 1\n"                                 \
	"connections:\n"                             \
	"  p: { type: postgresql, database: crm }\n" \
	"  a: { type: sqlite, path: /a.db }\n"       \
	"syncs:\n"                                   \
	"  s:\n"                                     \
	"    between: [p, a]\n"                      \
	"    tables: " tables "\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = columns};
	return 0;
}

/* "public.film=Film(id title) ..." of the first sync. */
static void show(const struct fake_plan *p, char *buf, size_t cap)
{
	const Synod__Definition__Definition *d = p->plan.definition;
	size_t used = 0;

	buf[0] = '\0';
	for (size_t i = 0; d && i < d->syncs[0]->n_tables; i++) {
		const Synod__Definition__Table *t = d->syncs[0]->tables[i];
		used += (size_t)snprintf(buf + used, cap - used, "%s%s=%s(",
					 i ? " " : "", t->sides[0]->table,
					 t->sides[1]->table);
		for (size_t j = 0; j < t->n_fields; j++)
			used += (size_t)snprintf(buf + used, cap - used, "%s%s",
						 j ? " " : "",
						 t->sides[1]->columns[j]);
		used += (size_t)snprintf(buf + used, cap - used, ")");
	}
}

static void expect(const char *text, const char *tables)
{
	struct fake_plan p;
	char shown[1024];

	fake_first(&p, text);
	show(&p, shown, sizeof shown);
	if (strcmp(shown, tables) != 0)
		print_message("%s", p.shown);
	assert_string_equal(shown, tables);
	fake_plan_clear(&p);
}

static void test_all_are_those_that_all_sides_have(void **state)
{
	struct fake_plan p;

	expect(TEXT("all"), "public.film=Film(id title fulltext) "
			    "public.log_a=log_a(id) public.log_b=log_b(id)");
	fake_first(&p, TEXT("all"));
	assert_contains(p.lines,
			"= sync s | left out | not synced because they do not "
			"exist on all sides: p has public.only_p, sales.item; "
			"a has item, only_a\n");
	assert_contains(
		p.lines,
		"! sync s | left out | public.visit: it has no primary key on "
		"p: a key is needed to identify rows; add a primary key");
	assert_int_equal(p.plan.n_failed, 0);
	assert_int_equal(p.plan.n_lone, 4);
	fake_plan_clear(&p);
}

static void test_the_same_text_changes_nothing(void **state)
{
	struct fake_plan first, again;

	fake_first(&first, TEXT("all"));
	const Synod__Definition__Sync *s = first.plan.definition->syncs[0];
	assert_true(s->takes_tables);
	assert_int_equal(s->n_left_out, 1);
	assert_string_equal(s->left_out[0]->table, "public.visit");
	fake_plan(&again, TEXT("all"), first.plan.definition, false);
	for (size_t i = 0; i < again.plan.n_changes; i++)
		assert_null(strchr("+~-", again.plan.changes[i].mark));
	fake_plan_clear(&again);
	fake_plan_clear(&first);
}

static void test_patterns_and_exceptions(void **state)
{
	expect(TEXT("log_*"), "public.log_a=log_a(id) public.log_b=log_b(id)");
	expect(TEXT("public.*\n    except: [LOG_*, public.visit]"),
	       "public.film=Film(id title fulltext)");
	expect(TEXT("all\n    except: [log_b, film]"),
	       "public.log_a=log_a(id)");
	/* A schema of its own there, and none here. */
	expect(TEXT("[{ p: sales.*, a: '*' }]"), "sales.item=item(id)");
}

static void test_wildcard_matches_a_quoted_dot(void **state)
{
	static const struct fake_column dotted[] = {
		KEY("p", "public.\"log.2026\"", "id"),
		KEY("p", "public.\"tmp.1\"", "id"),
		KEY("p", "\"Log\".item", "id"),
		KEY("a", "\"log.2026\"", "id"),
		KEY("a", "\"tmp.1\"", "id"),
		KEY("a", "\"Log\".item", "id"),
		{.table = NULL},
	};

	fake_world.columns = dotted;
	expect(TEXT("[public.*]\n    except: [tmp*]"),
	       "public.\"log.2026\"=\"log.2026\"(id)");
}

static void test_one_table_has_settings_of_its_own(void **state)
{
	expect(TEXT("[all, { table: film, except: [fulltext] }]"),
	       "public.film=Film(id title) public.log_a=log_a(id) "
	       "public.log_b=log_b(id)");
	expect(TEXT("[{ table: 'log_*' }, film]"),
	       "public.film=Film(id title fulltext) public.log_a=log_a(id) "
	       "public.log_b=log_b(id)");
}

static void test_a_field_does_not_force_the_others(void **state)
{
	expect(TEXT("[{ table: film, fields: [{ p: rating, a: stars }] }]"),
	       "public.film=Film(id stars)");
	expect(TEXT("[{ table: film, fields: [all, { p: rating, a: stars }] "
		    "}]"),
	       "public.film=Film(id title fulltext stars)");
	/* Named on one side only: it is not synced. */
	expect(TEXT("[{ table: film, fields: [all, { p: title }] }]"),
	       "public.film=Film(id fulltext)");
}

static void test_a_column_that_is_not_there_is_told(void **state)
{
	struct fake_plan p;

	fake_first(&p, TEXT("[{ table: film, except: [fultext] }]"));
	assert_contains(p.shown, "column 'fultext' does not exist");
	assert_contains(p.shown, "did you mean 'fulltext'?");
	fake_plan_clear(&p);
	fake_first(&p, TEXT("[{ table: fil*, except: [fultext] }]"));
	assert_contains(p.lines, "did you mean 'fulltext'?");
	fake_plan_clear(&p);
	assert_shows(TEXT("[{ table: film, exclude: [fulltext] }]"),
		     "did you mean 'except'?");
	assert_shows(TEXT("all\n    exclude: [film]"),
		     "did you mean 'except'?");
}

static void test_names_that_are_alike_pair(void **state)
{
	struct fake_plan p;

	fake_world.columns = alike;
	fake_first(&p, TEXT("all\n    names: alike"));
	char shown[1024];
	show(&p, shown, sizeof shown);
	assert_string_equal(shown, "public.invoice_line=InvoiceLine("
				   "InvoiceLineId UnitPrice)");
	/* Which of two is meant, nobody guesses. */
	assert_contains(p.lines, "cannot be matched unambiguously");
	assert_contains(p.lines,
			"p has public.media_type; a has MediaType, Media_Type");
	assert_contains(p.lines, "public.track: 'unit_price' is ambiguous: it "
				 "matches both 'UnitPrice' and 'Unit_Price_'");
	fake_plan_clear(&p);
	expect(TEXT("[invoice_line]\n    names: alike"),
	       "public.invoice_line=InvoiceLine(InvoiceLineId UnitPrice)");
	expect(TEXT("[public.invoice_line]\n    names: alike"),
	       "public.invoice_line=InvoiceLine(InvoiceLineId UnitPrice)");
	assert_shows(TEXT("[media-type]\n    names: alike"),
		     "several tables of 'a' match the name 'media-type'");
}

static void test_a_text_that_means_nothing_is_refused(void **state)
{
	assert_shows(TEXT("nothing_*"), "no table that exists on all sides");
	assert_shows(TEXT("only_*"),
		     "; use --create to create the missing tables");
	expect(TEXT("[nothing_*, log_a*]"), "public.log_a=log_a(id)");
	assert_shows(TEXT("[film]\n    except: [log_*]"),
		     "'except' requires 'tables: all'");
	assert_shows(TEXT("[{ p: sales.*, a: item }]"),
		     "a pattern on one side");
	assert_shows(TEXT("[{ table: all }]"), "table 'all' does not exist");
}

/* Nobody knows what it lacks: the plan says that it does not answer. */
static void test_a_side_that_cannot_be_asked_has_no_tables(void **state)
{
	static const char *const texts[] = {TEXT("all"), TEXT("log_*"),
					    TEXT("[all, film]")};
	struct fake_plan p;

	fake_world.down = "a";
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		fake_first(&p, texts[i]);
		assert_int_equal(p.code, 0);
		assert_true(p.plan.n_failed > 0);
		fake_plan_clear(&p);
	}
}

/* However many tables there are: what is written, and what a pattern means. */
static void test_a_connection_is_asked_once_for_all(void **state)
{
	struct fake_plan p;

	fake_first(&p, TEXT("[all, film]"));
	assert_non_null(p.plan.definition);
	assert_int_equal(fake_world.n_sessions, 4);
	fake_plan_clear(&p);
}

/* -- tables that come ------------------------------------------------------ */

static int join_text(const char *text,
		     const Synod__Definition__Definition *current,
		     struct evolution *out, struct err *e)
{
	struct config_problems problems;
	const struct define_env env = {.connector = fake_connector,
				       .cluster = "00",
				       .current = current};
	const struct evolve_request ask = {
		.table_id = current->syncs[0]->tables[0]->id,
		.goal = EVOLVE_JOIN};

	config_problems_init(&problems);
	struct define_text *d = define_read(bytes_of_text(text), "t.yaml",
					    fake_connector, &problems);
	assert_non_null(d);
	int rc = evolution_add_tables(d, &env, &ask, out, e);
	define_text_free(d);
	config_problems_clear(&problems);
	return rc;
}

static int join(const Synod__Definition__Definition *current,
		struct evolution *out, struct err *e)
{
	return join_text(TEXT("all\n    except: [log_*]"), current, out, e);
}

#define WAITING(tables)                              \
	"synod: 1\n"                                 \
	"connections:\n"                             \
	"  p: { type: postgresql, database: crm }\n" \
	"  a: { type: sqlite, path: /a.db }\n"       \
	"syncs:\n"                                   \
	"  s: { from: p, to: a, missing_tables: wait, tables: " tables " }\n"

static void test_a_missing_table_joins_by_its_own_entry(void **state)
{
	static const struct fake_column later[] = {
		KEY("p", "public.log_a", "id"),
		KEY("a", "log_a", "id"),
		KEY("p", "public.log_b", "id"),
		KEY("a", "log_b", "id"),
		KEY("p", "public.log_c", "id"),
		KEY("a", "log_c", "id"),
		KEY("p", "public.news", "id"),
		KEY("a", "news", "id"),
		{.table = NULL},
	};
	static const char text[] =
		WAITING("[news, { table: log_c, fields: [absent] }, log_*]");
	struct fake_plan first;
	struct evolution next;
	struct err e = {0};

	assert_refused(text, "requires all nodes to be upgraded");
	fake_world.level = LEVEL_COMPLETE_LOG;
	assert_refused(WAITING("[news]"), "none of the listed tables exists");
	assert_refused(WAITING("[log_a, only_p]"), "does not exist on 'a'");
	assert_refused(TEXT("[log_a]\n    missing_tables: wait"),
		       "requires a one-way sync");
	fake_first(&first, text);
	assert_contains(first.lines, "news: it does not exist on the source");
	fake_world.columns = later;
	assert_int_equal(join_text(text, first.plan.definition, &next, &e), 0);
	assert_int_equal(next.n_joined, 1);
	assert_contains(next.message,
			"public.news is added, log_c is excluded");
	evolution_clear(&next);
	fake_plan_clear(&first);
}

static void test_a_table_joins_when_all_sides_have_it(void **state)
{
	static const struct fake_column later[] = {
		KEY("p", "public.film", "id"),
		COLUMN("p", "public.film", "title"),
		COLUMN("p", "public.film", "fulltext"),
		COLUMN("p", "public.film", "news"),
		KEY("p", "public.visit", "id"),
		KEY("p", "public.log_z", "id"),
		KEY("p", "public.only_a", "id"),
		KEY("a", "Film", "id"),
		COLUMN("a", "Film", "title"),
		COLUMN("a", "Film", "fulltext"),
		COLUMN("a", "Film", "news"),
		KEY("a", "visit", "id"),
		KEY("a", "log_z", "id"),
		COLUMN("a", "only_a", "id"),
		{.table = NULL},
	};
	struct fake_plan first;
	struct evolution next, again;
	struct err e = {0};

	fake_first(&first, TEXT("all\n    except: [log_*]"));
	assert_int_equal(join(first.plan.definition, &next, &e), 0);
	assert_null(next.definition);
	evolution_clear(&next);

	fake_world.columns = later;
	assert_int_equal(join(first.plan.definition, &next, &e), 0);
	assert_non_null(next.definition);
	const Synod__Definition__Sync *s = next.definition->syncs[0];
	assert_int_equal(next.n_joined, 1);
	assert_int_equal(s->n_tables, 2);
	assert_string_equal(s->tables[1]->name, "public.visit");
	/* What was in force is as it was: nobody asked for the new column. */
	assert_int_equal(s->tables[0]->n_fields, 3);
	assert_int_equal(s->n_left_out, 1);
	assert_string_equal(s->left_out[0]->table, "public.only_a");
	assert_contains(next.message, "public.visit is added, public.only_a is "
				      "excluded: it has no primary key on a");

	/* One that a side has no more is told, and stays. */
	fake_world.columns = &later[4];
	assert_int_equal(join(next.definition, &again, &e), 0);
	s = again.definition->syncs[0];
	assert_int_equal(s->n_tables, 2);
	assert_contains(again.message,
			"public.film is excluded: it no longer exists on p");
	evolution_clear(&again);

	/* What stands in its way is told as well. */
	fake_world.columns = later;
	fake_world.finding = "p";
	fake_world.finding_text = "no images";
	fake_world.is_finding_fatal = true;
	assert_int_equal(join(first.plan.definition, &again, &e), 0);
	assert_int_equal(again.definition->syncs[0]->n_tables, 1);
	assert_contains(again.message, "public.visit is excluded: no images");
	evolution_clear(&again);
	evolution_clear(&next);
	fake_plan_clear(&first);
}

/* Equal columns do not make a rename. What all sides have dropped is gone at
 * the second look. */
static void test_tables_that_are_gone_everywhere(void **state)
{
	static const struct fake_column was[] = {
		KEY("p", "public.film", "id"),
		COLUMN("p", "public.film", "title"),
		KEY("p", "public.visit", "id"),
		KEY("p", "public.cart", "code"),
		KEY("a", "film", "id"),
		COLUMN("a", "film", "title"),
		KEY("a", "visit", "id"),
		KEY("a", "cart", "code"),
		{.table = NULL},
	};
	static const struct fake_column now[] = {
		KEY("p", "public.movie", "id"),
		COLUMN("p", "public.movie", "title"),
		KEY("p", "public.cart", "code"),
		KEY("a", "movie", "id"),
		COLUMN("a", "movie", "title"),
		KEY("a", "cart", "code"),
		{.table = NULL},
	};
	struct fake_plan first;
	struct evolution next, again;
	struct err e = {0};

	fake_world.columns = was;
	fake_first(&first, TEXT("all"));
	const Synod__Definition__Sync *s = first.plan.definition->syncs[0];
	assert_int_equal(s->n_tables, 3);
	uint32_t id = 0;
	for (size_t i = 0; i < 3; i++)
		if (strcmp(s->tables[i]->name, "public.film") == 0)
			id = s->tables[i]->id;
	fake_world.columns = now;
	assert_int_equal(join(first.plan.definition, &next, &e), 0);
	s = next.definition->syncs[0];
	assert_int_equal(s->n_tables, 4);
	assert_string_equal(lookup_table(s, id)->name, "public.film");
	assert_contains(next.message, "public.movie is added");
	assert_int_equal(join(next.definition, &again, &e), 0);
	s = again.definition->syncs[0];
	assert_int_equal(s->n_tables, 2);
	assert_contains(again.message,
			"public.visit no longer exists on any side");
	evolution_clear(&again);
	evolution_clear(&next);
	fake_plan_clear(&first);
}

static void test_names(void **state)
{
	struct arena a;

	arena_init(&a, 1024);
	assert_true(names_match("log_*", "LOG_x"));
	assert_true(names_match("*_log", "a_log_log"));
	assert_true(names_match("a*b*c", "aXbYbZc"));
	assert_false(names_match("a*b*c", "aXbYbZ"));
	assert_false(names_match("*", "sales.item"));
	assert_true(names_match("*.item", "sales.item"));
	assert_true(names_match("public.a*", "abc"));
	assert_string_equal(names_starred(&a, "old_*_x", "old_ab_x"), "ab");
	assert_string_equal(names_plain(&a, "public.\"Order \"\"x\"\"\""),
			    "Order \"x\"");
	assert_string_equal(names_plain(&a, "sales.`item`"), "sales.item");
	assert_string_equal(names_plain(&a, "q\"q"), "q\"q");
	assert_string_equal(names_plain(&a, "\"q`q\""), "q`q");
	assert_string_equal(names_fold(&a, "Invoice_Line-Id", true),
			    "invoicelineid");
	assert_string_equal(names_fold(&a, "__", true), "__");
	arena_free(&a);
}

/* Line refers to a customer, who takes no part, and note to line. */
static void test_what_cannot_do_without_another_is_left_out(void **state)
{
	static const struct fake_column own[] = {
		KEY("p", "public.item", "id"),
		KEY("p", "public.line", "id"),
		KEY("p", "public.note", "id"),
		KEY("a", "item", "id"),
		KEY("a", "line", "id"),
		KEY("a", "note", "id"),
		{.table = NULL},
	};
	struct fake_plan p;

	fake_world.columns = own;
	fake_world.facts[0] = (struct fake_fact){.connection = "a",
						 .table = "line",
						 .lacks = "customer",
						 .needs = true};
	fake_world.facts[1] = (struct fake_fact){.connection = "a",
						 .table = "note",
						 .fact = "3 2 1 1 1 0",
						 .needs = true};
	expect(TEXT("all"), "public.item=item(id)");
	fake_first(&p, TEXT("all"));
	assert_int_equal(p.plan.n_failed, 0);
	assert_contains(p.lines, "public.line: a foreign key to 'customer', "
				 "which is not synced");
	assert_contains(p.lines, "public.note: a foreign key to 'line'");
	fake_plan_clear(&p);
	/* Nothing would be left: then the check says why, and it ends. */
	fake_world.columns = &own[1];
	fake_world.facts[1].fact = "2 1 1 1 1 0";
	fake_first(&p, TEXT("all"));
	assert_int_equal(p.plan.n_failed, 2);
	fake_plan_clear(&p);
	fake_world.columns = own;
	/* Who names it has to see to it. */
	fake_first(&p, TEXT("[{ p: public.line, a: line }]"));
	assert_int_equal(p.plan.n_failed, 1);
	fake_plan_clear(&p);
}

/* Nobody would hear of its changes; who names it gets a repair. */
static void test_an_unlogged_table_is_left_out(void **state)
{
	static const struct fake_column own[] = {
		KEY("p", "public.item", "id"),
		{.connection = "p",
		 .table = "public.basket",
		 .name = "id",
		 .native = "int",
		 .type = VALUE_INT64,
		 .is_key = true,
		 .is_unlogged = true},
		KEY("a", "item", "id"),
		KEY("a", "basket", "id"),
		{.table = NULL},
	};
	struct fake_plan p;

	fake_world.columns = own;
	expect(TEXT("[{ p: public.basket, a: basket }]"),
	       "public.basket=basket(id)");
	expect(TEXT("all"), "public.item=item(id)");
	fake_first(&p, TEXT("all"));
	assert_contains(p.lines,
			"! sync s | left out | public.basket: it has no "
			"changes in the WAL because it is UNLOGGED on p");
	fake_plan_clear(&p);
}

/* What one installation has done is not what the other one has. */
static void test_tables_of_one_installation_are_left_out(void **state)
{
	static const struct fake_column own[] = {
		KEY("p", "public.item", "id"),
		KEY("p", "public.django_migrations", "id"),
		KEY("p", "public.QRTZ_LOCKS", "id"),
		KEY("p", "public.migrations", "id"),
		KEY("p", "public.id_gen", "sequence_name"),
		KEY("p", "public.id_gen", "next_val"),
		KEY("a", "migrations", "id"),
		KEY("a", "id_gen", "sequence_name"),
		KEY("a", "id_gen", "next_val"),
		KEY("a", "item", "id"),
		KEY("a", "django_migrations", "id"),
		KEY("a", "QRTZ_LOCKS", "id"),
		{.table = NULL},
	};
	struct fake_plan p;

	fake_world.columns = own;
	expect(TEXT("all"),
	       "public.item=item(id) public.migrations=migrations(id)");
	/* The cause is a code from level 4 on, and was only a text before. */
	for (uint32_t level = 3; level <= LEVEL_CAUSES; level++) {
		fake_world.level = level;
		fake_first(&p, TEXT("all"));
		const Synod__Definition__LeftOut *l =
			p.plan.definition->syncs[0]->left_out[0];

		assert_true(define_is_local_table(l));
		assert_int_equal(l->cause != 0, level == LEVEL_CAUSES);
		fake_plan_clear(&p);
	}
	/* Who names one wants it, and hears of it. */
	fake_first(&p, TEXT("[{ p: public.django_migrations, a: "
			    "django_migrations }]"));
	assert_contains(p.lines,
			"! sync s | warning | public.django_migrations: it "
			"records which migrations");
	assert_int_equal(p.plan.n_failed, 0);
	fake_plan_clear(&p);
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_all_are_those_that_all_sides_have),
		TEST(test_what_cannot_do_without_another_is_left_out),
		TEST(test_an_unlogged_table_is_left_out),
		TEST(test_tables_of_one_installation_are_left_out),
		TEST(test_the_same_text_changes_nothing),
		TEST(test_patterns_and_exceptions),
		TEST(test_wildcard_matches_a_quoted_dot),
		TEST(test_one_table_has_settings_of_its_own),
		TEST(test_a_field_does_not_force_the_others),
		TEST(test_a_column_that_is_not_there_is_told),
		TEST(test_names_that_are_alike_pair),
		TEST(test_a_text_that_means_nothing_is_refused),
		TEST(test_a_side_that_cannot_be_asked_has_no_tables),
		TEST(test_a_connection_is_asked_once_for_all),
		TEST(test_a_table_joins_when_all_sides_have_it),
		TEST(test_a_missing_table_joins_by_its_own_entry),
		TEST(test_tables_that_are_gone_everywhere),
		cmocka_unit_test(test_names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
