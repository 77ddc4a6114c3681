/* Which numbers a side gives its new rows. */
#include "connectors/common/constraint/key_ranges.h"

#include "proto/definition.pb-c.h"
#include "proto/limits.h"
#include "tests/unit/unit.h"

enum { SIDES = 3 };

struct made {
	Synod__Definition__Field field, *fields[1];
	Synod__Definition__Side sides[SIDES], *list[SIDES];
	Synod__Definition__Table table;
};

/* Of this side, of a table on three connections. */
static struct numbers of(const uint32_t ids[SIDES], size_t side, uint64_t max,
			 uint64_t max_of_all)
{
	struct made m;
	struct numbers out;

	synod__definition__field__init(&m.field);
	synod__definition__table__init(&m.table);
	m.field.is_long = max_of_all == INT64_MAX;
	m.field.short_max = max_of_all < INT32_MAX ? (uint32_t)max_of_all : 0;
	m.fields[0] = &m.field;
	for (size_t i = 0; i < SIDES; i++) {
		synod__definition__side__init(&m.sides[i]);
		m.sides[i].connection_id = ids[i];
		m.list[i] = &m.sides[i];
	}
	m.table.fields = m.fields;
	m.table.n_fields = 1;
	m.table.sides = m.list;
	m.table.n_sides = SIDES;
	const struct connector_table t = {.table = &m.table,
					  .side = &m.sides[side]};
	assert_true(numbers_of(&t, max, &out));
	return out;
}

static const uint32_t few[] = {1, 2, 10}, many[] = {2, 12, 63};

static void test_numbers_of_two_sides_never_meet(void **state)
{
	static const uint64_t sizes[] = {INT16_MAX, 8388607, INT32_MAX,
					 INT64_MAX};

	for (size_t s = 0; s < sizeof sizes / sizeof sizes[0]; s++)
		for (size_t k = 0; k < 2; k++) {
			const uint32_t *ids = k ? many : few;
			struct numbers n[SIDES];
			for (size_t i = 0; i < SIDES; i++)
				n[i] = of(ids, i, sizes[s], INT64_MAX);
			for (size_t i = 0; i < SIDES; i++)
				for (size_t j = 0; j < SIDES; j++) {
					uint64_t at = numbers_range(&n[i], 0);
					assert_true(at > 0 && at < sizes[s]);
					assert_int_equal(
						numbers_is_own(&n[j], at + 1),
						i == j);
				}
		}
}

/* A side may hold only 32 bits. */
static void test_numbers_fit_the_narrowest_side(void **state)
{
	struct numbers n = of(few, 1, INT64_MAX, INT32_MAX);

	assert_true(n.max == INT32_MAX);
	assert_true(of(few, 1, INT32_MAX, UINT16_MAX).max <= UINT16_MAX);
	assert_true(numbers_high(&n) < INT32_MAX);
	assert_true(of(few, 1, INT64_MAX, INT64_MAX).max > INT32_MAX);
	assert_true(of(few, 1, INT32_MAX, INT64_MAX).max == INT32_MAX);
}

static void test_numbers_of_before_are_nobodys(void **state)
{
	struct numbers n = of(few, 2, INT32_MAX, INT32_MAX);

	assert_false(numbers_is_own(&n, 0));
	assert_false(numbers_is_own(&n, 4711));
	assert_false(numbers_is_high(&n, 4711));
	assert_int_equal(numbers_above(&n, 4711, 1), 0);
}

/* What is nearly used up is no place to go on. */
static void test_numbers_move_on_before_a_range_ends(void **state)
{
	struct numbers n = of(few, 0, INT32_MAX, INT32_MAX);
	uint64_t first = numbers_range(&n, 0), second = numbers_range(&n, 1);

	assert_true(numbers_is_own(&n, first + n.block / 2));
	assert_false(numbers_is_own(&n, first + n.block - 5));
	assert_true(second > first && numbers_is_own(&n, second));
	assert_int_equal(numbers_range(&n, 1000), 0);
}

/* Two servers that go on from the largest row hear of each other again and
 * again, and neither ever gives a number that the other one may be at. */
static void test_numbers_pass_over_those_of_others(void **state)
{
	struct numbers a = of(few, 0, INT32_MAX, INT32_MAX);
	struct numbers b = of(few, 1, INT32_MAX, INT32_MAX);
	uint64_t at_a = numbers_high(&a), at_b = numbers_above(&b, at_a, 1);

	for (int i = 0; i < 1000; i++) {
		uint64_t next = numbers_above(&a, at_b + 2, 1);
		assert_true(next > at_b + 10 || next + 10 < at_b);
		assert_true(numbers_is_high(&a, next));
		at_a = next;
		at_b = numbers_above(&b, at_a + 2, 1);
		assert_true(at_b > at_a + 10);
	}
	/* The last ones are for the application alone. */
	assert_int_equal(numbers_above(&a, a.max - 10, 1), 0);
	assert_false(numbers_is_high(&a, a.max - 10));
}

/* Of a hub with id 1 and sites up to this id. */
static struct numbers of_site(uint32_t id, uint32_t last, uint64_t max)
{
	Synod__Definition__Field field;
	Synod__Definition__Table table;
	Synod__Definition__Side sides[LIMIT_CONNECTIONS];
	Synod__Definition__Side *list[LIMIT_CONNECTIONS];
	Synod__Definition__Field *fields[] = {&field};
	struct numbers out;

	synod__definition__field__init(&field);
	synod__definition__table__init(&table);
	field.is_long = max == INT64_MAX;
	for (uint32_t i = 0; i < last; i++) {
		synod__definition__side__init(&sides[i]);
		sides[i].connection_id = i + 1;
		sides[i].is_site = i > 0;
		list[i] = &sides[i];
	}
	table.fields = fields;
	table.n_fields = 1;
	table.sides = list;
	table.n_sides = last;
	const struct connector_table t = {.table = &table,
					  .side = &sides[id - 1]};
	assert_true(numbers_of(&t, max, &out));
	return out;
}

static void test_each_site_has_numbers_whoever_comes(void **state)
{
	static const uint64_t sizes[] = {INT32_MAX, INT64_MAX};

	for (size_t s = 0; s < 2; s++) {
		for (uint32_t id = 2; id <= LIMIT_CONNECTIONS; id++) {
			struct numbers first = of_site(id, id, sizes[s]);
			struct numbers n =
				of_site(id, LIMIT_CONNECTIONS, sizes[s]);
			uint64_t high = numbers_high(&n);

			assert_int_equal(high, numbers_high(&first));
			assert_true(numbers_is_high(&n, high));
			assert_int_equal(numbers_renew(&n, 1), high);
			assert_int_equal(numbers_renew(&n, high), 0);
			for (uint32_t other = 1; other < id; other++) {
				n.first = other;
				uint64_t at = numbers_high(&n);
				assert_true((at > high ? at - high
						       : high - at) >= 1000000);
			}
			n.first = id;
			assert_true(numbers_above(&n, high, 1) > high);
			assert_int_equal(numbers_range(&n, 0),
					 s == 1 || id < 100 ? id * n.block : 0);
		}
	}
}

/* It does not hear of the rows of who has the next range. */
static void test_a_site_keeps_to_its_own_ranges(void **state)
{
	const struct numbers a = of_site(3, 9, INT64_MAX);
	const struct numbers b = of_site(7, 9, INT64_MAX);
	uint64_t passed = numbers_above(&a, numbers_high(&b) + 5, 1);

	assert_true(passed > numbers_high(&b));
	assert_int_equal(numbers_renew(&a, passed), 0);
	assert_true(numbers_renew(&b, passed) > passed);
	assert_int_equal(numbers_renew(&a, passed + 600000),
			 passed + 128000000);
}

static void test_a_former_range_stays_while_it_fits(void **state)
{
	const struct numbers second = of(few, 1, INT32_MAX, INT64_MAX);
	const struct numbers tenth = of(few, 2, INT32_MAX, INT64_MAX);

	assert_true(numbers_is_former(&second, 2000000000, 2000000007));
	assert_false(numbers_is_former(&second, 2000000000, 2147000000));
	assert_false(numbers_is_former(&second, 1000000000, 1000000007));
	assert_false(numbers_is_former(&second, 0, 2000000007));
	assert_false(numbers_is_former(&tenth, 10000000000, 10000000007));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_site_keeps_to_its_own_ranges),
		cmocka_unit_test(test_each_site_has_numbers_whoever_comes),
		cmocka_unit_test(test_numbers_of_two_sides_never_meet),
		cmocka_unit_test(test_numbers_fit_the_narrowest_side),
		cmocka_unit_test(test_a_former_range_stays_while_it_fits),
		cmocka_unit_test(test_numbers_of_before_are_nobodys),
		cmocka_unit_test(test_numbers_move_on_before_a_range_ends),
		cmocka_unit_test(test_numbers_pass_over_those_of_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
