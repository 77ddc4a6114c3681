#include "base/err.h"
#include "proto/comparison.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static const struct value null = {.state = VALUE_NULL, .type = VALUE_INT64};
static const struct value untold = {.state = VALUE_UNCHANGED};

/* a in (1, 2) and b = 1 or b is null */
static int ask(struct value a, struct value b, uint32_t n)
{
	const struct value row[] = {a, b}, one = int_value(1),
			   two = int_value(2);
	Synod__Definition__Comparison c[3], *list[] = {&c[0], &c[1], &c[2]};
	struct value_buf buf = {0};

	for (size_t i = 0; i < 3; i++)
		synod__definition__comparison__init(&c[i]);
	value_write(&buf, &one);
	c[1].value.len = buf.len;
	value_write(&buf, &two);
	c[0].value = (ProtobufCBinaryData){buf.len, buf.data};
	c[0].op = SYNOD__DEFINITION__COMPARISON__OP__IN;
	c[1].value.data = buf.data;
	c[1].field = c[2].field = 1;
	c[2].op = SYNOD__DEFINITION__COMPARISON__OP__IS_NULL;
	c[2].is_or = true;
	int verdict = comparison_all(list, 3, &(struct comparison_row){row, n});
	value_buf_free(&buf);
	return verdict;
}

static void test_and_binds_more_than_or(void **state)
{
	assert_int_equal(ask(int_value(2), int_value(1), 2), WHERE_TRUE);
	assert_int_equal(ask(int_value(3), int_value(1), 2), WHERE_FALSE);
	assert_int_equal(ask(int_value(1), int_value(2), 2), WHERE_FALSE);
	assert_int_equal(ask(int_value(3), null, 2), WHERE_TRUE);
	assert_int_equal(ask(null, int_value(1), 2), WHERE_FALSE);
}

static void test_what_is_not_told_counts_where_it_decides(void **state)
{
	assert_int_equal(ask(untold, int_value(1), 2), WHERE_UNKNOWN);
	assert_int_equal(ask(untold, int_value(2), 2), WHERE_FALSE);
	assert_int_equal(ask(untold, null, 2), WHERE_TRUE);
	assert_int_equal(ask(int_value(3), untold, 2), WHERE_UNKNOWN);
	assert_int_equal(ask(int_value(1), int_value(1), 1), ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_and_binds_more_than_or),
		cmocka_unit_test(test_what_is_not_told_counts_where_it_decides),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
