/* A checkpoint alone must reproduce the echoes that a gap has hidden. */
#include "proto/echo_history.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { TASK = 65, TABLE = 7 };

/* Transactions from 10 to 11, 20 to 21 and 30 to 31 have each skipped a row. */
static struct value_buf make_history(void)
{
	struct value_buf history = {0}, mark = {0};

	for (uint64_t from = 10; from <= 30; from += 10) {
		mark_begin(&mark, from + 1);
		mark_add(&mark, TABLE, bytes_of("row"));
		echo_history_add(&history, from, value_buf_view(&mark));
	}
	value_buf_free(&mark);
	return history;
}

static bool skips_row(const struct change_writer *w, uint64_t index)
{
	struct bytes rows = omitted_list_rows(value_buf_view(&w->omitted), TASK,
					      index),
		     key;
	uint32_t table_id = 0;

	return omitted_next(&rows, &table_id, &key) && table_id == TABLE;
}

/* Stores the history with checkpoint 40, and frees it. `echoes` ends with 0. */
static void assert_replay(struct value_buf *history, const uint64_t *echoes)
{
	struct value_buf mark = {0}, list = {0};
	struct change_writer w;
	struct change_reader r;
	struct change_txn txn;

	mark_begin(&mark, 40);
	value_buf_put(&mark, history->data, history->len);
	echo_history_add_checkpoint(&list, TASK, 40, value_buf_view(&mark));
	change_writer_init(&w);
	echo_history_replay(value_buf_view(&list), &w);
	assert_true(omitted_list_check(value_buf_view(&w.omitted)));
	change_reader_init(&r, value_buf_view(&w.buf));
	for (; *echoes; echoes++) {
		assert_int_equal(change_next_txn(&r, &txn), 1);
		assert_int_equal(txn.applied_index, *echoes);
		assert_int_equal(skips_row(&w, *echoes), *echoes % 10 == 1);
	}
	assert_int_equal(change_next_txn(&r, &txn), 0);
	change_writer_free(&w);
	value_buf_free(&mark);
	value_buf_free(&list);
	value_buf_free(history);
}

static void test_each_mark_covers_only_its_transaction(void **state)
{
	struct value_buf history = make_history();

	assert_replay(&history, (uint64_t[]){10, 11, 20, 21, 30, 31, 40, 0});
}

static void test_seen_and_uncommitted_marks_are_dropped(void **state)
{
	struct value_buf history = make_history(), lost = {0};

	echo_history_trim(&history, 11, 30, history.len / 3, &lost);
	assert_int_equal(lost.len, 0);
	assert_replay(&history, (uint64_t[]){20, 21, 40, 0});
}

static void test_the_oldest_mark_gives_way(void **state)
{
	struct value_buf history = make_history(), lost = {0};
	struct blind_write write;

	echo_history_trim(&history, 0, 40, history.len - 1, &lost);
	assert_replay(&history, (uint64_t[]){20, 21, 30, 31, 40, 0});
	struct bytes rows = value_buf_view(&lost);

	assert_true(blind_write_next(&rows, &write));
	assert_int_equal(write.table_id, TABLE);
	assert_int_equal(write.index, 11);
	assert_false(blind_write_next(&rows, &write));
	value_buf_free(&lost);
}

static void test_a_new_owner_continues_the_history(void **state)
{
	struct value_buf stored = make_history(), history = {0};
	struct blind_write write;

	mark_add(&stored, TABLE, bytes_of("row"));
	blind_write_add(&stored, (struct blind_write){TABLE, 35});
	struct bytes rows = value_buf_view(&stored);

	echo_history_load(&history, rows);
	assert_replay(&history, (uint64_t[]){10, 11, 20, 21, 30, 31, 40, 0});
	assert_true(blind_write_next(&rows, &write));
	assert_int_equal(write.table_id, TABLE);
	assert_int_equal(write.index, 35);
	assert_false(blind_write_next(&rows, &write));
	value_buf_free(&stored);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_mark_covers_only_its_transaction),
		cmocka_unit_test(test_seen_and_uncommitted_marks_are_dropped),
		cmocka_unit_test(test_the_oldest_mark_gives_way),
		cmocka_unit_test(test_a_new_owner_continues_the_history),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
