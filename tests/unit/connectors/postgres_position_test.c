/* Reading one table of a position agrees with reading all of them. */
#include "connectors/postgres/position.h"

#include "tests/unit/unit.h"

enum { TABLES = 5, ID_STEP = 100 };

static void write_position(bool has_leaves, struct value_buf *out)
{
	static const uint8_t key[] = {0x80, 0x00, 0xff};
	struct position p = {.has_leaves = has_leaves, .lsn = 77};

	for (uint32_t i = 1; i <= TABLES; i++) {
		struct position_table *t =
			position_add(&p.tables, i * ID_STEP, POSITION_LOADING);

		t->load = i;
		t->shape.files = UINT64_MAX - i;
		t->shape.leaves = UINT64_MAX;
		if (i % 2)
			position_reach(t, (struct bytes){key, sizeof key});
	}
	pg_position_write(&p, out);
	pg_position_free(&p);
}

static void test_each_table_is_found_in_both_formats(void **state)
{
	(void)state;
	for (int has_leaves = 0; has_leaves < 2; has_leaves++) {
		struct value_buf buf = {0};

		write_position(has_leaves, &buf);
		for (uint32_t i = 1; i <= TABLES + 1; i++) {
			struct position p;

			assert_int_equal(
				pg_position_read_one(&p, value_buf_view(&buf),
						     i * ID_STEP),
				0);
			assert_int_equal(p.lsn, 77);
			assert_int_equal(p.tables.n, i <= TABLES);
			if (i <= TABLES) {
				assert_int_equal(p.tables.list->load, i);
				assert_int_equal(p.tables.list->shape.files,
						 UINT64_MAX - i);
			}
			pg_position_free(&p);
		}
		value_buf_free(&buf);
	}
}

static void test_a_truncated_position_is_refused(void **state)
{
	struct value_buf buf = {0};
	struct position p;

	(void)state;
	write_position(true, &buf);
	for (size_t len = 1; len < buf.len; len++)
		assert_int_equal(
			pg_position_read_one(&p, (struct bytes){buf.data, len},
					     TABLES * ID_STEP),
			ERR_CORRUPT);
	value_buf_free(&buf);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_table_is_found_in_both_formats),
		cmocka_unit_test(test_a_truncated_position_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
