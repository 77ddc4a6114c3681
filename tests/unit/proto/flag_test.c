#include "proto/flag.h"

#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

static void test_texts(void **state)
{
	static const char *const wrong[] = {
		"",    "%",   "25",  "101%", "-1%", "2.5%",
		" 5%", "5 %", "5%%", "ON",   "yes", "18446744073709551641%"};
	char buf[FLAG_TEXT_BYTES];
	uint32_t off_percent = 7;

	for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
		assert_false(flag_parse(wrong[i], &off_percent));
	assert_int_equal(off_percent, 7);
	for (uint32_t i = 0; i <= FLAG_BUCKETS; i++) {
		assert_true(flag_parse(flag_text(i, buf), &off_percent));
		assert_int_equal(off_percent, i);
	}
	assert_string_equal(flag_text(75, buf), "25%");
	assert_true(flag_parse("0%", &off_percent));
	assert_string_equal(flag_text(off_percent, buf), "off");
}

static void test_a_share_has_the_buckets_below_it(void **state)
{
	assert_true(flag_is_on(75, 24));
	assert_false(flag_is_on(75, 25));
	assert_true(flag_is_on(0, FLAG_BUCKETS - 1));
	assert_false(flag_is_on(FLAG_BUCKETS, 0));
}

static void test_names(void **state)
{
	assert_string_equal(flag_field_of("item", "item"), "");
	assert_string_equal(flag_field_of("item", "public.item"), "");
	assert_string_equal(flag_field_of("public.item.a.b", "public.item"),
			    "a.b");
	assert_string_equal(flag_field_of("Order.sum", "public.\"Order\""),
			    "sum");
	assert_string_equal(flag_field_of("\"Order\"", "public.\"Order\""), "");
	assert_null(flag_field_of("items", "public.item"));
	assert_null(flag_field_of("ite", "public.item"));
	assert_null(flag_field_of("item.", "public.item"));
	assert_null(flag_field_of("other.item", "public.item"));
}

/* off: of the table and of its second field, before and after. */
static bool gains(const uint32_t off[4])
{
	Synod__Definition__Field key;
	Synod__Definition__Table from;

	synod__definition__field__init(&key);
	synod__definition__table__init(&from);
	Synod__Definition__Field old = key, now = key;
	Synod__Definition__Field *was[] = {&key, &old}, *is[] = {&key, &now};

	from.n_fields = 2;
	Synod__Definition__Table to = from;

	from.fields = was;
	to.fields = is;
	from.off_percent = off[0];
	old.off_percent = off[1];
	to.off_percent = off[2];
	now.off_percent = off[3];
	return flag_gains(&from, &to);
}

static void test_only_what_comes_on_is_a_gain(void **state)
{
	assert_true(gains((const uint32_t[]){50, 100, 49, 100}));
	assert_true(gains((const uint32_t[]){0, 50, 10, 40}));
	assert_false(gains((const uint32_t[]){0, 0, 10, 40}));
	/* Its table still hides the field. */
	assert_false(gains((const uint32_t[]){60, 50, 60, 0}));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_texts),
		cmocka_unit_test(test_a_share_has_the_buckets_below_it),
		cmocka_unit_test(test_names),
		cmocka_unit_test(test_only_what_comes_on_is_a_gain),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
