/* Images of versions laid over each other: what one of them leaves untold. */
#include "cluster/core/ledger/row/image.h"

#include <string.h>

#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* A digit is a value, '-' NULL, '.' untold. */
static void image(struct value_buf *buf, enum change_op op, const char *row)
{
	struct value values[8], id = {.state = VALUE_SET, .type = VALUE_INT64};
	struct value_buf key = {0};
	size_t n = strlen(row);

	id.i64 = 1;
	change_key(&key, &id, 1);
	for (size_t i = 0; i < n; i++) {
		values[i] = (struct value){.type = VALUE_INT64};
		values[i].state = row[i] == '.'   ? VALUE_ABSENT
				  : row[i] == '-' ? VALUE_NULL
						  : VALUE_SET;
		if (values[i].state == VALUE_SET)
			values[i].i64 = row[i] - '0';
	}
	buf->len = 0;
	change_encode(buf, &(struct change_row){.op = op,
						.table_id = 1,
						.key = {key.data, key.len},
						.values = values,
						.n_values = (uint32_t)n});
	value_buf_free(&key);
}

struct overlay {
	enum change_op under_op;
	const char *under;
	enum change_op over_op;
	const char *over;
	enum change_op op;
	const char *expected;
};

static void check(const struct overlay *o)
{
	struct value_buf under = {0}, over = {0}, expected = {0}, buf = {0};

	image(&under, o->under_op, o->under);
	image(&over, o->over_op, o->over);
	image(&expected, o->op, o->expected);
	struct bytes found = image_overlay(&buf, value_buf_view(&under),
					   value_buf_view(&over));
	if (bytes_compare(found, value_buf_view(&expected)) != 0)
		fail_msg("%s over %s is not %s", o->over, o->under,
			 o->expected);
	value_buf_free(&under);
	value_buf_free(&over);
	value_buf_free(&expected);
	value_buf_free(&buf);
}

static void test_what_one_leaves_untold_the_other_tells(void **state)
{
	static const struct overlay list[] = {
		{CHANGE_PUT, "123", CHANGE_PATCH, ".7.", CHANGE_PUT, "173"},
		{CHANGE_PUT, "123", CHANGE_PUT, "456", CHANGE_PUT, "456"},
		{CHANGE_PATCH, ".2.", CHANGE_PATCH, "1..", CHANGE_PATCH, "12."},
		{CHANGE_DELETE, "", CHANGE_PATCH, ".7.", CHANGE_PATCH, ".7."},
		{CHANGE_PUT, "123", CHANGE_DELETE, "", CHANGE_DELETE, ""},
	};

	for (size_t i = 0; i < sizeof list / sizeof list[0]; i++)
		check(&list[i]);
}

/* The table got fields between the two: who knows fewer says nothing of the
 * rest, and what nobody has told is NULL. */
static void test_a_shorter_row_leaves_the_rest_as_it_is(void **state)
{
	static const struct overlay list[] = {
		{CHANGE_PUT, "1234", CHANGE_PUT, "56", CHANGE_PUT, "5634"},
		{CHANGE_READ, "123-", CHANGE_PUT, "56", CHANGE_PUT, "563-"},
		{CHANGE_PUT, "12", CHANGE_PUT, "5634", CHANGE_PUT, "5634"},
		{CHANGE_PUT, "1234", CHANGE_PATCH, ".6", CHANGE_PUT, "1634"},
		{CHANGE_PUT, "12", CHANGE_PATCH, ".6.4", CHANGE_PUT, "16-4"},
		{CHANGE_PATCH, "...4", CHANGE_PUT, "56", CHANGE_PUT, "56-4"},
		{CHANGE_PATCH, "...4", CHANGE_PATCH, "5", CHANGE_PATCH, "5..4"},
	};

	for (size_t i = 0; i < sizeof list / sizeof list[0]; i++)
		check(&list[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_one_leaves_untold_the_other_tells),
		cmocka_unit_test(test_a_shorter_row_leaves_the_rest_as_it_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
