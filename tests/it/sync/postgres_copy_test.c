/* Rows that are read first of all go in by COPY, and the result is that of any
 * other way: the same tables, the same rejects, all or nothing. */
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <string.h>

#include "connectors/postgres/apply_plan.h"

enum { MANY = APPLY_COPY_ROWS_MIN + 50 };

static int write_reads(int from, const char *a, bool is_authority,
		       struct apply_rejects *rejects)
{
	struct change_writer w;

	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_READ, from + i, a);
	return sink_write(sink.apply, &w, is_authority, rejects);
}

static void expect_copied(uint64_t n, uint64_t n_again)
{
	assert_int_equal(sink.apply->n_copied, n);
	assert_int_equal(sink.apply->n_again, n_again);
}

static void test_copy_keeps_every_character(void **state)
{
	static const struct {
		const char *text, *sql;
	} texts[] = {
		{"a\tb\t", "E'a\\tb\\t'"},
		{"a\nb\r\n", "E'a\\nb\\r\\n'"},
		{"\\.", "E'\\\\.'"},
		{"\n\\.\n", "E'\\n\\\\.\\n'"},
		{"\\N", "E'\\\\N'"},
		{"\\", "E'\\\\'"},
		{"\\x41\\101\\n", "E'\\\\x41\\\\101\\\\n'"},
		{"", "''"},
		{"\b\v\f\x7f", "E'\\b\\x0b\\f\\x7f'"},
		{"\xe2\x82\xac \xf0\x9f\x98\x80", "U&'\\20AC \\+01F600'"},
	};
	enum { N = sizeof texts / sizeof *texts, EACH = MANY / N };
	struct change_writer w;
	char sql[128], n[16];

	sink_open("characters", "");
	sink_begin(&w);
	for (int i = 0; i < N * EACH; i++)
		sink_add(&w, CHANGE_READ, i, texts[i % N].text);
	sink_add(&w, CHANGE_READ, N * EACH, NULL);
	sink_accept(&w, false);
	expect_copied(N * EACH + 1, 0);
	snprintf(n, sizeof n, "%d", EACH);
	for (int i = 0; i < N; i++) {
		snprintf(sql, sizeof sql,
			 "select count(*) from t where id %% %d = %d and a = "
			 "%s",
			 N, i, texts[i].sql);
		sink_expect(sql, n);
	}
	sink_expect("select count(*) from t where a is null", "1");
	sink_close();
}

/* -- rows that are there --------------------------------------------------- */
static void test_copy_tells_reads_that_differ(void **state)
{
	struct apply_rejects rejects;

	sink_open("met", "");
	rig_run(&sink.target, "insert into t values (3, 'mine'), (5, 'same'), "
			      "(230, null)");
	assert_int_equal(write_reads(0, "same", false, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 2);
	assert_int_equal(rejects.list[0].row, 3);
	assert_int_equal(rejects.list[1].row, 230);
	assert_int_equal(rejects.list[0].verdict, APPLY_DIFFERS);
	assert_true(rejects.list[0].existing.len > 0);
	apply_rejects_clear(&rejects);
	sink_expect("select count(*) from t", "3");
	expect_copied(0, 1);

	/* An authority writes over them. */
	sink_must(write_reads(0, "same", true, &rejects));
	sink_expect("select count(*) from t where a = 'same'", "250");
	expect_copied(0, 1);
	sink_close();
}

/* A table that has one of the rows has others, too. */
static void test_copy_waits_where_rows_were_met(void **state)
{
	enum { CALLS = 40 };
	struct apply_rejects rejects;
	int n = 0;

	sink_open("rests", "");
	sink_must(write_reads(0, "x", true, &rejects));
	for (int i = 0; i < CALLS; i++)
		sink_must(write_reads(0, "y", true, &rejects));
	expect_copied(MANY, 2);
	while (sink.apply->n_copied == MANY && n++ < CALLS)
		sink_must(write_reads(n * 1000, "z", true, &rejects));
	assert_in_range(n, 2, CALLS);
	expect_copied(2 * MANY, 2);
	sink_close();
}

/* -- rows that are refused ------------------------------------------------- */
static void test_copy_names_the_rows_that_are_refused(void **state)
{
	struct value nul[2] = {sink_int(1000),
			       {.state = VALUE_SET,
				.type = VALUE_TEXT,
				.bytes = {(const uint8_t *)"a\0b", 3}}};
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("refused", " check (a <> 'bad')); create table names(name "
			     "text primary key); alter table t add foreign key "
			     "(a) references names deferrable initially "
			     "deferred; insert into names values ('known'");
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_READ, i, i == 123 ? "bad" : "known");
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, 123);
	assert_non_null(strstr(sink.rejects.list[0].text, "check constraint"));

	/* In a group of its own, because a slow target names only the first. */
	sink_reopen(11);
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_READ, i, "known");
	sink_add_values(&w, 1, CHANGE_READ, nul, 2);
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, MANY);
	assert_non_null(strstr(sink.rejects.list[0].text, "NUL"));

	/* What only the commit says. */
	sink_reopen(12);
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_READ, i, i == 77 ? "unknown" : "known");
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, 77);
	sink_expect("select count(*) from t", "0");
	sink_must(write_reads(0, "known", true, &rejects));
	sink_expect("select count(*) from t", "250");
	sink_close();
}

/* -- its place in a group -------------------------------------------------- */
static void test_copy_keeps_its_place_among_other_rows(void **state)
{
	struct change_writer w;

	sink_open("place", "); create table names(name text primary key); "
			   "alter table t add foreign key (a) references "
			   "names; insert into names values ('known'");
	rig_plan(&sink.target, 2, "names", false);
	sink_reopen(11);
	const struct value name = sink_text("new");
	sink_begin(&w);
	sink_add_values(&w, 2, CHANGE_PUT, &name, 1);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_READ, i, "new");
	sink_add(&w, CHANGE_PATCH, 7, "known");
	sink_add(&w, CHANGE_DELETE, 8, NULL);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_READ, 1000 + i, "new");
	sink_accept(&w, true);
	expect_copied(2 * MANY, 0);
	sink_expect("select count(*) || ',' || count(*) filter (where a = "
		    "'known') from t",
		    "499,1");
	sink_close();
}

static void test_copy_may_be_part_of_several_calls(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("calls", "");
	for (int piece = SINK_FIRST; piece <= SINK_LAST; piece++) {
		sink_begin(&w);
		for (int i = 0; i < MANY; i++)
			sink_add(&w, CHANGE_READ, piece * 1000 + i, "x");
		if (piece == SINK_LAST) /* it is there already */
			sink_add(&w, CHANGE_READ, 1, "y");
		sink_must(sink_write_piece(sink.apply, &w,
					   (enum sink_piece)piece, &rejects));
		if (piece != SINK_LAST)
			sink_expect("select count(*) from t", "0");
	}
	expect_copied(2 * MANY, 1);
	sink_expect("select count(*) || ',' || count(*) filter (where a = 'y') "
		    "from t",
		    "750,1");
	sink_close();
}

/* The bytes of the one are a value of the other, too, and another one. */
static void test_copy_notices_that_a_column_has_another_type(void **state)
{
	struct change_writer w;

	sink_open("altered", ", n bigint");
	rig_run(&sink.target, "alter table t alter n type float8");
	for (int round = 0; round < 2; round++) {
		sink_begin(&w);
		for (int i = 0; i < MANY; i++) {
			const struct value v[3] = {sink_int(round * 1000 + i),
						   {.state = VALUE_NULL},
						   sink_int(i)};
			sink_add_values(&w, 1, CHANGE_READ, v, 3);
		}
		sink_accept(&w, true);
		sink_expect("select sum(n) from t", round ? "62250" : "31125");
		assert_int_equal(sink.apply->n_again, 1);
	}
	sink_close();
}

/* -- all or nothing -------------------------------------------------------- */
static void test_copy_that_breaks_off_leaves_nothing(void **state)
{
	struct apply_rejects rejects;

	sink_open("broken", "");
	rig_run(&sink.target,
		"create function fatal(bigint) returns bool language "
		"sql as 'select $1 <> 200 or "
		"pg_terminate_backend(pg_backend_pid())'; alter table "
		"t add constraint fatal check (public.fatal(id))");
	assert_int_equal(write_reads(0, "x", true, &rejects), ERR_NETWORK);
	assert_int_equal(rejects.n, 0);
	sink_reopen(11);
	assert_int_equal(sink.applied, 0);
	sink_expect("select count(*) from t", "0");
	rig_run(&sink.target, "alter table t drop constraint fatal");
	sink_must(write_reads(0, "x", true, &rejects));
	expect_copied(MANY, 0);
	sink_expect("select count(*) from t", "250");
	sink_close();
}

static void test_copy_is_fenced(void **state)
{
	struct apply_handle *newer;
	struct apply_rejects rejects;

	sink_open("fenced", "");
	sink_must(sink_open_apply(11, &newer));
	assert_int_equal(write_reads(0, "zombie", true, &rejects), ERR_FENCED);
	sink_expect("select count(*) from t", "0");
	connector_postgres.apply.close(newer);
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_copy_keeps_every_character),
		cmocka_unit_test(test_copy_tells_reads_that_differ),
		cmocka_unit_test(test_copy_waits_where_rows_were_met),
		cmocka_unit_test(test_copy_names_the_rows_that_are_refused),
		cmocka_unit_test(test_copy_keeps_its_place_among_other_rows),
		cmocka_unit_test(test_copy_may_be_part_of_several_calls),
		cmocka_unit_test(
			test_copy_notices_that_a_column_has_another_type),
		cmocka_unit_test(test_copy_that_breaks_off_leaves_nothing),
		cmocka_unit_test(test_copy_is_fenced),
	};

	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
