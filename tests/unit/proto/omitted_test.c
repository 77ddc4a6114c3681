/* Marks of rows that were kept: what an apply task says comes to the ledger,
 * and nothing else does. */

#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static void assert_next(struct bytes *rows, uint32_t table_id, const char *key)
{
	struct bytes found;
	uint32_t id;

	assert_true(omitted_next(rows, &id, &found));
	assert_int_equal(id, table_id);
	assert_int_equal(bytes_compare(found, bytes_of(key)), 0);
}

static void test_rows_are_found_by_their_echo(void **state)
{
	struct value_buf mark = {0}, list = {0};
	struct bytes key;
	uint32_t id;

	mark_begin(&mark, 300);
	mark_add(&mark, 7, bytes_of("one"));
	mark_add(&mark, 8, bytes_of("two"));
	omitted_list_add(&list, 65, 300, value_buf_view(&mark));
	mark_begin(&mark, 301);
	mark_add(&mark, 7, bytes_of("three"));
	omitted_list_add(&list, 65, 301, value_buf_view(&mark));
	assert_true(omitted_list_check(value_buf_view(&list)));

	struct bytes rows = omitted_list_rows(value_buf_view(&list), 65, 300);
	assert_next(&rows, 7, "one");
	assert_next(&rows, 8, "two");
	assert_false(omitted_next(&rows, &id, &key));
	rows = omitted_list_rows(value_buf_view(&list), 65, 301);
	assert_next(&rows, 7, "three");
	assert_int_equal(omitted_list_rows(value_buf_view(&list), 66, 300).len,
			 0);
	assert_int_equal(omitted_list_rows(value_buf_view(&list), 65, 302).len,
			 0);
	value_buf_free(&mark);
	value_buf_free(&list);
}

static void test_marks_of_other_entries_say_nothing(void **state)
{
	struct value_buf mark = {0}, list = {0};

	omitted_list_add(&list, 65, 300, (struct bytes){0});
	mark_begin(&mark, 300);
	omitted_list_add(&list, 65, 300, value_buf_view(&mark)); /* no row */
	mark_add(&mark, 7, bytes_of("one"));
	omitted_list_add(&list, 65, 299,
			 value_buf_view(&mark)); /* an old one */
	value_buf_put(&mark, "\xff", 1);
	omitted_list_add(&list, 65, 300, value_buf_view(&mark)); /* not ours */
	assert_int_equal(list.len, 0);
	value_buf_free(&mark);
}

/* What a broken peer sent is refused, wherever it ends. */
static void test_lists_are_whole_or_none(void **state)
{
	struct value_buf mark = {0}, list = {0};

	mark_begin(&mark, 300);
	mark_add(&mark, 7, bytes_of("one"));
	omitted_list_add(&list, 65, 300, value_buf_view(&mark));
	assert_true(omitted_list_check((struct bytes){0}));
	for (size_t i = 1; i < list.len; i++)
		assert_false(omitted_list_check((struct bytes){list.data, i}));
	list.data[list.len - 4]++; /* the key's length */
	assert_false(omitted_list_check(value_buf_view(&list)));
	value_buf_free(&mark);
	value_buf_free(&list);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_are_found_by_their_echo),
		cmocka_unit_test(test_marks_of_other_entries_say_nothing),
		cmocka_unit_test(test_lists_are_whole_or_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
