/* One rule of an API as a side at a time: echoes, deletes, values that come
 * back otherwise, and records that both sides had before. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "bench/api/exchange.h"
#include "tests/e2e/api_rig.h"

enum { ROWS = 20, MANY_ROWS = 60, WATCH_MS = 3000 };

static void begin(struct api_rig *r, int n_rows, const char *line)
{
	api_rig_open(r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_insert(r, 1, n_rows);
	api_rig_sync(r, (struct api_words){.table = {line}});
	api_rig_wait_equal(r);
}

static void test_changes_go_both_ways_and_then_it_is_silent(void **state)
{
	const char *edited = "SELECT sum(note = 'theirs') + sum(qty = 99) "
			     "FROM item";
	struct api_rig r;

	begin(&r, ROWS, NULL);

	api_rig_create(&r, 1, 3);
	mock_edit(r.mock, "item", "1", "{\"note\":\"theirs\"}");
	api_rig_wait_equal(&r);
	link_must(r.link, "UPDATE item SET qty = 99 WHERE ref = 'k2'");
	link_must(r.link, "DELETE FROM item WHERE ref = 'k20'");
	api_rig_wait_equal(&r);

	api_rig_check_silent(&r);
	assert_int_equal(api_rig_rows(&r), ROWS + 2);
	assert_int_equal(link_number(r.link, edited), 2);
	/* Three got their key, and one its qty: no echo was written back. */
	assert_int_equal(mock_truth(r.mock).n_updated, 4);
	api_rig_finish(&r);
}

/* -- deletes --------------------------------------------------------------- */
struct trap {
	struct mock *mock;
	struct faults faults;
	atomic_bool has_sprung;
};

/* A comparison lists from the beginning of time; this is a later page of it. */
static void on_arrival(void *ctx, const struct exchange *x)
{
	struct trap *t = ctx;
	const char *since = exchange_query(x, "since");

	if (exchange_query(x, "after") && (!since || *since != '2') &&
	    !atomic_exchange(&t->has_sprung, true))
		mock_switch(t->mock, t->faults);
}

/* For as long as several comparisons take. */
static void watch_rows(struct api_rig *r, int64_t n_rows)
{
	for (int64_t end = stage_now_ms() + WATCH_MS; stage_now_ms() < end;
	     stage_nap_ms(50))
		assert_int_equal(api_rig_rows(r), n_rows);
	assert_int_equal(mock_count(r->mock, "item"), n_rows);
}

static void take_permission(struct faults faults)
{
	/* The mock may call back also behind a test that has failed. */
	static struct trap traps[2];
	struct trap *t = &traps[faults.hides];
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct api_rig r;

	begin(&r, MANY_ROWS, "deleted: { compare: 1s }");
	mock_switch(r.mock, (struct faults){.page = 10});
	/* This shows that comparisons do delete. */
	assert_true(mock_delete(r.mock, "item", "1"));
	api_rig_wait_equal(&r);

	t->mock = r.mock;
	t->faults = faults;
	mock_on_arrival(r.mock, on_arrival, t);
	while (!atomic_load(&t->has_sprung))
		stage_nap_until(r.stage, until, "no comparison begins");

	watch_rows(&r, MANY_ROWS - 1);
	mock_switch(r.mock, (struct faults){0});
	mock_edit(r.mock, "item", "2", "{\"note\":\"allowed again\"}");
	api_rig_wait_rest(&r);
	assert_int_equal(api_rig_rows(&r), MANY_ROWS - 1);
	api_rig_finish(&r);
}

static void test_forbidden_comparison_deletes_nothing(void **state)
{
	take_permission((struct faults){.forbids = 1});
}

static void test_hidden_records_are_not_deleted(void **state)
{
	take_permission((struct faults){.hides = 1});
}

static int64_t count_letters(struct api_rig *r)
{
	Synod__Admin__Response *answer = acts_letters(r->stage);
	int64_t n = (int64_t)answer->letters->n_letters;

	answer_free(answer);
	return n;
}

static void test_many_deletes_wait_for_a_person(void **state)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct api_rig r;

	begin(&r, ROWS, "max_deletes: 5");

	link_must(r.link, "DELETE FROM item WHERE qty <= 12");
	while (count_letters(&r) + mock_truth(r.mock).n_deleted < 12)
		stage_nap_until(r.stage, until, "neither deleted nor letters");
	assert_in_range(api_rig_wait_polls(&r, 3).n_deleted, 0, 5);

	acts_release_deletes(r.stage, "pair");
	api_rig_wait_equal(&r);
	acts_wait_letters(r.stage, 0);
	assert_int_equal(api_rig_rows(&r), ROWS - 12);
	api_rig_finish(&r);
}

static void test_many_deletes_of_a_truncate_spare_a_later_edit(void **state)
{
	struct api_rig r;

	api_rig_open(&r, SIDE_POSTGRES, API_BY_ONCE);
	api_rig_insert(&r, 1, 6);
	api_rig_sync(&r, (struct api_words){.table = {"max_deletes: 5"}});
	api_rig_wait_rest(&r);
	link_must(r.link, "TRUNCATE item");
	acts_wait_letters(r.stage, 6);
	api_rig_wait_polls(&r, 3);

	mock_edit(r.mock, "item", "1", "{\"note\":\"still wanted\"}");
	acts_wait_number(r.stage, &r.rig.a, "SELECT count(*) FROM item", 1);
	api_rig_wait_polls(&r, 3);
	acts_release_deletes(r.stage, "pair");
	acts_wait_letters(r.stage, 0);

	api_rig_wait_rest(&r);
	assert_int_equal(api_rig_rows(&r), 1);
	api_rig_finish(&r);
}

/* -- values ---------------------------------------------------------------- */
static void test_ignored_field_is_a_letter(void **state)
{
	const char *kept = "SELECT count(*) FROM item WHERE note = 'wanted'";
	struct api_rig r;

	begin(&r, ROWS, NULL);
	mock_switch(r.mock, (struct faults){.ignored = "note"});

	link_must(r.link, "UPDATE item SET note = 'wanted' WHERE ref = 'k1'");
	acts_wait_letters(r.stage, 1);

	Synod__Admin__Response *answer = acts_letters(r.stage);
	assert_non_null(strstr(answer->letters->letters[0]->text, "note"));
	answer_free(answer);
	api_rig_check_silent(&r);
	mock_switch(r.mock, (struct faults){0});
	acts_on_letters(r.stage, "pair", true);
	api_rig_wait_equal(&r);
	acts_wait_letters(r.stage, 0);
	assert_int_equal(link_number(r.link, kept), 1);
	api_rig_finish(&r);
}

static void test_rounded_value_starts_no_ping_pong(void **state)
{
	const char *kept = "SELECT count(*) FROM item WHERE note = '1.6'";
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct api_rig r;

	begin(&r, 1, NULL);
	mock_switch(r.mock, (struct faults){.rounded = "note"});

	link_must(r.link, "UPDATE item SET note = '1.6'");
	while (!mock_truth(r.mock).n_updated)
		stage_nap_until(r.stage, until, "the update does not arrive");

	api_rig_check_silent(&r);
	char *note = mock_field(r.mock, "item", "1", "note");
	assert_string_equal(note, "2");
	free(note);
	assert_int_equal(link_number(r.link, kept), 1);
	assert_int_equal(mock_truth(r.mock).n_updated, 1);
	api_rig_finish(&r);
}

static void test_match_pairs_what_both_had(void **state)
{
	const char *ours = "SELECT count(*) FROM item WHERE ref LIKE 'k%'";
	struct api_rig r;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_insert(&r, 1, 10);
	link_must(r.link, "UPDATE item SET title = 'record ' || qty");
	api_rig_create(&r, 6, 10);

	api_rig_sync(&r, (struct api_words){.table = {"match: [title]"}});
	api_rig_wait_rest(&r);

	assert_int_equal(api_rig_rows(&r), 15);
	assert_int_equal(link_number(r.link, ours), 10);
	assert_int_equal(mock_truth(r.mock).n_created, 5);
	api_rig_finish(&r);
}

static void test_new_field_erases_no_value(void **state)
{
	struct api_rig r;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_insert(&r, 1, 4);
	api_rig_sync(&r,
		     (struct api_words){.fields = "title: text, note: text"});
	api_rig_wait_records(&r, 4);
	api_rig_wait_polls(&r, 3);

	api_rig_sync(&r, (struct api_words){0});
	api_rig_wait_rest(&r);

	assert_int_equal(link_number(r.link, "SELECT sum(qty) FROM item"), 10);
	api_rig_finish(&r);
}

static void test_numbers_of_rows_are_not_given_again(void **state)
{
	struct api_rig r;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_insert(&r, 1, 3);
	link_must(r.link, "UPDATE item SET ref = -qty");
	api_rig_create(&r, 1, 2);

	api_rig_sync(&r, (struct api_words){
				 .key = "key: { field: ref, new: number }"});
	api_rig_wait_rest(&r);

	assert_int_equal(api_rig_rows(&r), 5);
	api_rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_changes_go_both_ways_and_then_it_is_silent),
		cmocka_unit_test(test_forbidden_comparison_deletes_nothing),
		cmocka_unit_test(test_hidden_records_are_not_deleted),
		cmocka_unit_test(test_many_deletes_wait_for_a_person),
		cmocka_unit_test(
			test_many_deletes_of_a_truncate_spare_a_later_edit),
		cmocka_unit_test(test_ignored_field_is_a_letter),
		cmocka_unit_test(test_rounded_value_starts_no_ping_pong),
		cmocka_unit_test(test_match_pairs_what_both_had),
		cmocka_unit_test(test_new_field_erases_no_value),
		cmocka_unit_test(test_numbers_of_rows_are_not_given_again),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.api_rules", tests, NULL, NULL);
}
