#include "connectors/mysql/clause.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/unit.h"

static struct statement statement_of(const char *sql)
{
	return my_statement_read(bytes_of_text(sql));
}

/* Each clause as KIND name>new name type =default @after. */
static void expect_alter(const char *sql, const char *expected)
{
	static const char *const kinds[] = {
		"add", "drop", "change", "rename", "default", "key", "convert"};
	const struct statement s = statement_of(sql);
	char text[512] = "";
	FILE *out = fmemopen(text, sizeof text, "w");
	struct arena scratch;

	arena_init(&scratch, 1024);
	for (struct clause *c = my_clause_read(&s, &scratch); c; c = c->next) {
		(void)fprintf(out, "%s %s", kinds[c->kind], c->name);
		if (strcmp(c->name, c->new_name) != 0)
			(void)fprintf(out, ">%s", c->new_name);
		if (c->type)
			(void)fprintf(out, " %s%s%s", c->type, c->arguments,
				      c->is_not_null ? "!" : "");
		if (c->preset)
			(void)fprintf(out, " =%s", c->preset);
		if (c->after || c->is_first)
			(void)fprintf(out, " @%s", c->after ? c->after : "");
		(void)fputs(";", out);
	}
	(void)fclose(out);
	arena_free(&scratch);
	assert_string_equal(text, expected);
}

static void test_statement_defines_columns(void **state)
{
	expect_alter("alter table t add a int comment 'not null, drop b'",
		     "add a int;");
	expect_alter("ALTER TABLE d.t WAIT 5 ADD COLUMN IF NOT EXISTS `a``b` "
		     "NUMERIC(5) DEFAULT -1 NOT NULL AFTER first",
		     "add a`b decimal(5,0)! =-1 @first;");
	expect_alter("alter table t add (a bool default false, unique key (a), "
		     "period char), algorithm = instant",
		     "add a tinyint(1) =0;add period char(1);");
	expect_alter("alter table t add e enum('a,b', \")\") default ')' first",
		     "add e enum('a,b',')') =')' @;");
	expect_alter("alter table t add a int default (1 + 2) check (a is not "
		     "null) /* , drop b */ /*!50000 , drop c */",
		     "add a int =(1 + 2);drop c;");
	expect_alter("alter table t add a int default null references p (id) "
		     "on delete set default partition by key (id)",
		     "add a int;");
	expect_alter(
		"alter table t add a int unique key, add b serial primary key",
		"add a int;add b bigint!;key b;");
}

static void test_statement_says_which_columns_it_changes(void **state)
{
	expect_alter(
		"alter table t drop column if exists `n`, drop B, drop index "
		"i, drop primary key, drop foreign key f, drop `key`",
		"drop n;drop B;drop key;");
	expect_alter("alter table t change a b int, change column b a int",
		     "change a>b int;change b>a int;");
	expect_alter("alter table t rename column x to `a`, rename index a to "
		     "b, rename to u",
		     "rename x>a;");
	expect_alter("alter table t add constraint p primary key using btree "
		     "(b(4) desc, a), add index (c)",
		     "key b;key a;");
	expect_alter("alter table t alter a set default 'x', alter column b "
		     "drop default, alter c set invisible",
		     "default a ='x';default b;");
	expect_alter("alter table t convert to character set latin1",
		     "convert ;");
	expect_alter("drop index i on t", "");
	assert_true(statement_of("alter ignore table t add unique (a)")
			    .is_ignoring);
	assert_true(statement_of(
			    "alter table t modify a bigint" MY_STATEMENT_WIDENS)
			    .is_widening);
	assert_false(statement_of("alter table t modify a bigint").is_widening);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_statement_defines_columns),
		cmocka_unit_test(test_statement_says_which_columns_it_changes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
