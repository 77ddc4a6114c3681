/* The passes of full scans, and the stored progress of cascade checks. */
#include "node/task/reconcile/drift/cascade_progress.h"

#include "tests/unit/unit.h"

static void add(struct cascade_progress *p, uint32_t table_id)
{
	cascade_progress_add_scans(
		p, &(struct cascade_scan){.table_id = table_id}, 1);
}

static bool is_in_pass(const struct cascade_progress *p, uint32_t table_id)
{
	const struct cascade_scan *s = cascade_progress_scan(p, table_id);

	return s && s->is_in_pass;
}

static void test_a_risk_during_a_scan_repeats_it_after_the_others(void **state)
{
	const struct cascade_scan both[] = {{.table_id = 1}, {.table_id = 2}};
	struct cascade_progress p = {0};

	cascade_progress_add_scans(&p, both, 2);
	p.cursor_table_id = 1;
	add(&p, 1);
	add(&p, 2);
	cascade_progress_end_scan(&p, 1, false);
	assert_int_equal(p.cursor_table_id, 0);
	assert_false(is_in_pass(&p, 1));
	assert_true(is_in_pass(&p, 2));

	/* The scan of table 2 began after its second risk. */
	cascade_progress_end_scan(&p, 2, false);
	assert_null(cascade_progress_scan(&p, 2));
	assert_true(is_in_pass(&p, 1));
	cascade_progress_end_scan(&p, 1, true);
	assert_true(is_in_pass(&p, 1));
	cascade_progress_end_scan(&p, 1, false);
	assert_int_equal(p.n_scans, 0);
	cascade_progress_clear(&p);
}

static void test_it_is_read_as_it_was_written(void **state)
{
	struct cascade_progress p = {.covered = {7, 6},
				     .index = 5,
				     .has_dead_letters = true,
				     .n_follow_ups = 2,
				     .followed = {4, 3},
				     .cursor_table_id = 9},
				copy = {0};
	struct cascade_rest rest = {1000, 5, 30, 40};
	struct value_buf first = {0}, second = {0};

	cascade_progress_add_scans(
		&p, &(struct cascade_scan){.table_id = 9, .lacks_values = true},
		1);
	value_buf_set(&p.cursor, bytes_of_text("cursor"));
	cascade_progress_write(&p, &rest, &first);
	cascade_progress_read(&copy, &rest, value_buf_view(&first));
	cascade_progress_write(&copy, &rest, &second);
	assert_int_equal(
		bytes_compare(value_buf_view(&first), value_buf_view(&second)),
		0);
	assert_true(copy.scans[0].lacks_values);
	assert_int_equal(rest.triggers_us, 40);

	cascade_progress_read(&copy, &rest,
			      (struct bytes){first.data, first.len - 1});
	assert_int_equal(copy.index, 0);
	assert_int_equal(copy.n_scans, 0);
	value_buf_free(&first);
	value_buf_free(&second);
	cascade_progress_clear(&copy);
	cascade_progress_clear(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_risk_during_a_scan_repeats_it_after_the_others),
		cmocka_unit_test(test_it_is_read_as_it_was_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
