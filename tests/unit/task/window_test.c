/* Batches under way: what is known of them, and how far the ledger took them.
 */
#include "node/task/capture/window.h"

#include "tests/unit/unit.h"

static int64_t now_us;

static void push(struct window *w, uint64_t ticket, const char *to)
{
	struct flight *f = window_push(w, now_us);

	f->ticket = ticket;
	f->bytes = 10;
	f->deadline_us = 100;
	w->bytes += f->bytes;
	value_buf_put(&f->to, to, 1);
}

static struct bytes at(const char *position)
{
	return (struct bytes){(const uint8_t *)position, 1};
}

static void test_window_takes_up_to_the_position(void **state)
{
	struct window w = {0};

	push(&w, 1, "a");
	push(&w, 2, "b");
	push(&w, 3, "c");

	assert_int_equal(window_taken(&w, at("b")), 2);
	assert_int_equal(window_taken(&w, at("z")), 0);
	window_pop(&w, 2);
	assert_int_equal(w.n, 1);
	assert_int_equal(w.bytes, 10);
	assert_int_equal(window_at(&w, 0)->ticket, 3);
	window_free(&w);
}

static void test_window_is_known_when_every_fate_is(void **state)
{
	struct window w = {0};

	push(&w, 1, "a");
	push(&w, 2, "b");

	assert_true(
		window_fate(&w, &(struct task_fate){.ticket = 1, .index = 7}));
	assert_false(window_fate(&w, &(struct task_fate){.ticket = 9}));
	assert_false(window_is_known(&w));
	assert_false(window_is_torn(&w));
	assert_int_equal(window_last_index(&w), 7);
	window_expire(&w, 100);
	assert_true(window_is_known(&w));
	assert_true(window_is_torn(&w));
	assert_int_equal(window_at(&w, 1)->code, ERR_UNKNOWN_FATE);
	window_free(&w);
}

static void test_window_is_full_by_count_and_by_bytes(void **state)
{
	struct window w = {0};

	for (uint64_t i = 0; i < LIMIT_CAPTURE_WINDOW_COUNT; i++) {
		assert_true(window_has_room(&w));
		push(&w, i, "a");
	}
	assert_false(window_has_room(&w));
	window_clear(&w);
	assert_true(window_has_room(&w));
	push(&w, 99, "b");
	w.bytes = window_at(&w, 0)->bytes = LIMIT_CAPTURE_WINDOW_BYTES;
	assert_false(window_has_room(&w));
	window_free(&w);
}

/* The ledger takes its time for each. */
static void test_window_is_full_by_changes(void **state)
{
	struct window w = {0};

	push(&w, 1, "a");
	push(&w, 2, "b");
	w.n_changes = window_at(&w, 0)->n_changes =
		LIMIT_CAPTURE_WINDOW_CHANGES;
	assert_false(window_has_room(&w));
	window_pop(&w, 1);
	assert_int_equal(w.n_changes, 0);
	assert_true(window_has_room(&w));
	window_free(&w);
}

enum { FULL_BYTES = 1000 };

static int64_t delay_us(struct window *w)
{
	return window_delay_us(w, FULL_BYTES, now_us);
}

static void commit(struct window *w, uint64_t ticket)
{
	window_fate(w, &(struct task_fate){.ticket = ticket, .index = ticket});
}

static void test_window_does_not_delay_sparse_commits(void **state)
{
	struct window w = {0};

	for (uint64_t i = 1; i < 5; i++) {
		now_us += WINDOW_SPACING_US;
		assert_int_equal(delay_us(&w), 0);
		push(&w, i, "a");
		assert_int_equal(delay_us(&w), 0);
		commit(&w, i);
	}
	window_free(&w);
}

static void test_window_delays_dense_commits_until_the_result(void **state)
{
	struct window w = {0};

	push(&w, 1, "a");
	now_us += 100;
	push(&w, 2, "b");
	assert_int_equal(delay_us(&w), 2 * WINDOW_SPACING_US);
	commit(&w, 1);
	assert_int_equal(delay_us(&w), WINDOW_SPACING_US);
	commit(&w, 2);
	assert_int_equal(delay_us(&w), 0);
	window_free(&w);
}

static void test_window_does_not_delay_a_backlog(void **state)
{
	struct window w = {0};

	push(&w, 1, "a");
	push(&w, 2, "b");
	window_at(&w, 1)->bytes = FULL_BYTES;
	assert_int_equal(delay_us(&w), 0);
	window_free(&w);
}

/* The source always has more, and no result arrives for 100 ms. */
static void test_window_pipelines_over_a_long_round_trip(void **state)
{
	enum { ROUND_TRIP_US = 100 * 1000 };
	const int64_t end_us = now_us + ROUND_TRIP_US;
	struct window w = {0};

	for (; now_us < end_us; now_us += delay_us(&w)) {
		push(&w, w.n + 1, "a");
		assert_in_range(delay_us(&w), 0, ROUND_TRIP_US / 4);
	}
	assert_in_range(w.n, 8, LIMIT_CAPTURE_WINDOW_COUNT / 2);
	window_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_window_takes_up_to_the_position),
		cmocka_unit_test(test_window_is_known_when_every_fate_is),
		cmocka_unit_test(test_window_is_full_by_count_and_by_bytes),
		cmocka_unit_test(test_window_is_full_by_changes),
		cmocka_unit_test(test_window_does_not_delay_sparse_commits),
		cmocka_unit_test(
			test_window_delays_dense_commits_until_the_result),
		cmocka_unit_test(test_window_does_not_delay_a_backlog),
		cmocka_unit_test(test_window_pipelines_over_a_long_round_trip),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
