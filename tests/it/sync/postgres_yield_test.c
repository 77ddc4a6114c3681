/* Rows that exchange unique values hold something else for a moment. Nobody
 * ever sees that: not in a row that stays, nor in what is told of one. */
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

/* The text of the row that is in the way of reject i. */
static void expect_there(const struct apply_rejects *rejects, size_t i,
			 const char *text)
{
	const struct value_buf *there = &rejects->list[i].existing;
	struct value values[3];
	struct change c;

	assert_int_equal(
		change_decode((struct bytes){there->data, there->len}, &c), 0);
	assert_int_equal(change_values(&c, values), 0);
	assert_int_equal(values[1].state, VALUE_SET);
	assert_int_equal(values[1].bytes.len, strlen(text));
	assert_memory_equal(values[1].bytes.data, text, strlen(text));
}

/* Somebody deletes a row and makes it anew, while it gets a child here. */
static void test_a_row_that_cannot_go_is_told_as_it_was(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("stays", " not null unique");
	rig_run(&sink.target, "insert into t values (1, 'rock'); "
			      "create table c(t bigint references t); "
			      "insert into c values (1)");
	sink_begin(&w);
	sink_add(&w, CHANGE_DELETE, 1, NULL);
	sink_add(&w, CHANGE_PUT, 2, "rock");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 1);
	assert_int_equal(rejects.list[0].row, 0);
	assert_int_equal(rejects.list[0].code, ERR_BUSY);
	expect_there(&rejects, 0, "rock");
	apply_rejects_clear(&rejects);
	sink_expect("select string_agg(id || a, ',') from t", "1rock");

	/* The new one alone hears who has the name. */
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 2, "rock");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 1);
	assert_int_equal(rejects.list[0].code, ERR_EXISTS);
	expect_there(&rejects, 0, "rock");
	apply_rejects_clear(&rejects);
	sink_close();
}

/* What the changes do not tell of a row is as it was, also if it is unique. */
static void test_rows_give_up_only_what_they_get_anew(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("keeps", " not null unique, b int not null unique");
	rig_run(&sink.target,
		"insert into t values (1, 'x', 10), (2, 'y', 20)");
	sink_begin(&w);
	sink_add(&w, CHANGE_PATCH, 1, "y");
	sink_add(&w, CHANGE_PATCH, 2, "x");
	sink_must(sink_write(sink.apply, &w, true, &rejects));
	sink_expect("select string_agg(id || a || b, ',' order by id) from t",
		    "1y10,2x20");
	sink_close();
}

/* A change that leaves the value to its row takes it from nobody. */
static void test_a_row_keeps_what_its_change_leaves_it(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("leaves", " not null unique");
	rig_run(&sink.target, "insert into t values (1, 'rock')");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 2, "rock");
	sink_add(&w, CHANGE_PUT, 1, "rock");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 1);
	assert_int_equal(rejects.list[0].row, 0);
	assert_int_equal(rejects.list[0].code, ERR_EXISTS);
	expect_there(&rejects, 0, "rock");
	apply_rejects_clear(&rejects);
	sink_close();
}

/* The key of the definition need not be the primary one. */
static void test_a_row_keeps_the_key_by_which_it_is_found(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("found", " not null unique");
	rig_run(&sink.target, "alter table t drop constraint t_pkey, "
			      "add unique (id), add n serial primary key; "
			      "insert into t values (1, 'x'), (2, 'y')");
	connector_postgres.apply.close(sink.apply);
	sink_must(sink_open_apply(11, &sink.apply));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "y");
	sink_add(&w, CHANGE_PUT, 2, "x");
	sink_must(sink_write(sink.apply, &w, true, &rejects));
	sink_expect("select string_agg(n || ':' || id || a, ',' order by n) "
		    "from t",
		    "1:1y,2:2x");
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_row_that_cannot_go_is_told_as_it_was),
		cmocka_unit_test(test_rows_give_up_only_what_they_get_anew),
		cmocka_unit_test(test_a_row_keeps_what_its_change_leaves_it),
		cmocka_unit_test(test_a_row_keeps_the_key_by_which_it_is_found),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
