/* The newest of a list are found without walking all of it. */
#include "node/admin/newest.h"

#include "tests/unit/unit.h"

enum { LOOKS_MAX = 5000 };

/* The multiples of step up to last; those of wanted_step are asked for. */
struct ids {
	uint64_t last, step, wanted_step;
	uint64_t n_looks;
};

static uint64_t next(void *ctx, uint64_t from, bool *is_wanted)
{
	struct ids *s = ctx;

	s->n_looks++;
	if (from > s->last)
		return 0;
	uint64_t id = from ? (from + s->step - 1) / s->step * s->step : s->step;
	*is_wanted = id % s->wanted_step == 0;
	return id <= s->last ? id : 0;
}

static uint64_t from_of(struct ids *s, uint64_t count)
{
	return admin_newest_from(&(struct admin_list){s, next}, count,
				 LOOKS_MAX);
}

static void test_the_newest_cost_what_they_are(void **state)
{
	struct ids s = {.last = 100000, .step = 1, .wanted_step = 1};

	assert_int_equal(from_of(&s, 10), 99991);
	assert_in_range(s.n_looks, 1, 100);
}

static void test_gaps_and_filters_leave_none_out(void **state)
{
	for (uint64_t count = 1; count < 50; count++) {
		struct ids s = {.last = 42000, .step = 7, .wanted_step = 21};
		uint64_t oldest = s.last - (count - 1) * s.wanted_step;

		assert_in_range(from_of(&s, count),
				oldest - 2 * count * s.wanted_step, oldest);
	}
}

static void test_too_few_are_read_from_the_beginning(void **state)
{
	struct ids none = {.last = 0, .step = 1, .wanted_step = 1};
	struct ids few = {.last = 9, .step = 1, .wanted_step = 1};
	struct ids rare = {.last = 99999, .step = 1, .wanted_step = 50000};

	assert_int_equal(from_of(&none, 10), 0);
	assert_int_equal(from_of(&few, 10), 0);
	assert_int_equal(from_of(&few, UINT64_MAX), 0);
	assert_int_equal(from_of(&rare, 1), 0);
	assert_in_range(rare.n_looks, 1, LOOKS_MAX + 100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_newest_cost_what_they_are),
		cmocka_unit_test(test_gaps_and_filters_leave_none_out),
		cmocka_unit_test(test_too_few_are_read_from_the_beginning),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
