/* A large group goes in two transactions at once, and whoever reads the tables
 * sees what one transaction after the other would leave; or it goes in one. */
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>

enum { HALF = 1000 };

static const char TRANSACTIONS[] = "select count(distinct xmin::text) from t";

static void open_halves(const char *name, const char *more)
{
	sink_open(name, more);
	sink.middle = HALF;
}

static void close_halves(void)
{
	sink.middle = 0;
	sink_close();
}

static void add_rows(struct change_writer *w, int64_t first, int n,
		     const char *a)
{
	for (int i = 0; i < n; i++)
		sink_add(w, CHANGE_PUT, first + i, a);
}

/* The place in the log that the target has. */
static void expect_applied(void)
{
	char text[24];

	snprintf(text, sizeof text, "%llu", (unsigned long long)sink.applied);
	sink_expect("select max(applied_index) from synod.checkpoint", text);
}

static void test_halves_are_two_transactions_in_order(void **state)
{
	struct change_writer w;

	open_halves("halves", "");
	sink_begin(&w);
	add_rows(&w, 1, 2 * HALF, "new");
	sink_accept(&w, true);
	sink_expect(TRANSACTIONS, "2");
	expect_applied();
	/* Again, with what is there. */
	sink_begin(&w);
	add_rows(&w, 1, HALF, "newer");
	for (int i = 0; i < HALF; i++)
		sink_add(&w, CHANGE_DELETE, HALF + 1 + i, NULL);
	sink_accept(&w, true);
	sink_expect("select count(*) from t where a = 'newer'", "1000");
	sink_expect("select count(*) from t", "1000");
	expect_applied();
	close_halves();
}

/* Rows that both halves have: the last one counts. */
static void test_a_key_in_both_halves_ends_as_its_last_change(void **state)
{
	struct change_writer w;

	open_halves("both_halves", "");
	sink_begin(&w);
	add_rows(&w, 1, HALF, "first");
	add_rows(&w, HALF / 2 + 1, HALF - 2, "last");
	sink_add(&w, CHANGE_DELETE, 1, NULL);
	sink_add(&w, CHANGE_DELETE, HALF, NULL);
	sink_accept(&w, true);
	sink_expect(TRANSACTIONS, "2");
	sink_expect("select count(*) from t where a = 'first'", "499");
	sink_expect("select count(*) from t where a = 'last'", "997");
	expect_applied();
	close_halves();
}

static void test_a_refused_row_undoes_both(void **state)
{
	struct change_writer w;

	for (int i = 0; i < 2; i++) {
		open_halves(i ? "refused_b" : "refused_a",
			    " check (a <> 'bad')");
		sink_begin(&w);
		add_rows(&w, 1, i ? HALF + 5 : 5, "good");
		sink_add(&w, CHANGE_PUT, 5000, "bad");
		add_rows(&w, 5001, i ? HALF - 6 : 2 * HALF - 6, "good");
		sink_refuse(&w, true, 1);
		assert_int_equal(sink.rejects.list[0].row, i ? HALF + 5 : 5);
		sink_expect("select count(*) from t", "0");
		expect_applied();
		close_halves();
	}
}

/* The first half is committed when that shows: the target has it, and its place
 * in the log, and who opens it again goes on behind it. */
static void test_a_half_that_is_lost_comes_again(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	open_halves("lost", " check (a <> 'bad')");
	sink_begin(&w);
	add_rows(&w, 1, HALF, "first");
	add_rows(&w, HALF + 1, HALF - 1, "last");
	sink_add(&w, CHANGE_PUT, 1, "bad");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects),
			 ERR_NETWORK);
	sink_reopen(11);
	assert_int_equal(sink.applied, 1);
	expect_applied();
	sink_expect("select count(*) from t where a = 'first'", "1000");
	sink_expect("select count(*) from t", "1000");

	sink.middle = 0;
	sink_begin(&w);
	add_rows(&w, HALF + 1, HALF - 1, "last");
	sink_add(&w, CHANGE_PUT, 1, "bad");
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, HALF - 1);
	close_halves();
}

/* Rows of different keys may want one value; and who captures the target has to
 * see the checkpoint first. */
static void test_dependent_rows_go_in_one(void **state)
{
	struct change_writer w;

	open_halves("dependent", ", b serial unique");
	sink_begin(&w);
	add_rows(&w, 1, 2 * HALF, "new");
	sink_accept(&w, true);
	sink_expect(TRANSACTIONS, "1");
	close_halves();

	open_halves("captured", "");
	rig_run(&sink.target, "create publication somebody for table "
			      "synod.checkpoint");
	sink_begin(&w);
	add_rows(&w, 1, 2 * HALF, "new");
	sink_accept(&w, true);
	sink_expect(TRANSACTIONS, "1");
	expect_applied();
	close_halves();
}

/* The checkpoint of the second half is the fence. */
static void test_an_older_epoch_is_fenced(void **state)
{
	struct apply_handle *newer;
	struct apply_rejects rejects;
	struct change_writer w;

	open_halves("fenced", "");
	sink_must(sink_open_apply(11, &newer));
	sink_begin(&w);
	add_rows(&w, 1, 2 * HALF, "old");
	assert_int_equal(sink_write(sink.apply, &w, true, &rejects),
			 ERR_FENCED);
	sink_expect("select count(*) from t", "0");
	connector_postgres.apply.close(newer);
	close_halves();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_halves_are_two_transactions_in_order),
		cmocka_unit_test(
			test_a_key_in_both_halves_ends_as_its_last_change),
		cmocka_unit_test(test_a_refused_row_undoes_both),
		cmocka_unit_test(test_a_half_that_is_lost_comes_again),
		cmocka_unit_test(test_dependent_rows_go_in_one),
		cmocka_unit_test(test_an_older_epoch_is_fenced),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("sync.postgres_halves", tests, NULL,
					   sink_tear_down);
}
