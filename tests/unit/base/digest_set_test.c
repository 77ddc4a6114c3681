/* A set of digests has exactly what was added, also when their slots collide.
 */
#include "base/digest_set.h"

#include "tests/unit/unit.h"

static void test_empty_set_has_nothing(void **state)
{
	struct digest_set s;

	digest_set_init(&s, 0);
	assert_false(digest_set_has(&s, 0));
	assert_false(digest_set_has(&s, UINT64_MAX));
	digest_set_free(&s);
}

static void test_full_set_has_only_its_members(void **state)
{
	enum { N = 64 };
	/* All digests of one round start at the first or the last slot. */
	const uint64_t lows[] = {0, UINT32_MAX};

	for (size_t round = 0; round < 2; round++) {
		struct digest_set s;

		digest_set_init(&s, N);
		for (uint64_t i = 0; i < 2 * (uint64_t)N; i++)
			digest_set_add(&s, i % N << 32 | lows[round]);
		for (uint64_t i = 0; i < 2 * (uint64_t)N; i++)
			assert_int_equal(
				digest_set_has(&s, i << 32 | lows[round]),
				i < N);
		digest_set_free(&s);
	}
}

static void test_set_keeps_its_members_when_it_grows(void **state)
{
	enum { N = 1000 };
	struct digest_set s;

	digest_set_init(&s, 0);
	for (uint64_t i = 0; i < N; i++) {
		digest_set_make_room(&s);
		digest_set_add(&s, 6 * i);
	}
	assert_int_equal(s.n, N);
	for (uint64_t i = 0; i < 3 * (uint64_t)N; i++)
		assert_int_equal(digest_set_has(&s, 2 * i), i % 3 == 0);
	digest_set_free(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_empty_set_has_nothing),
		cmocka_unit_test(test_full_set_has_only_its_members),
		cmocka_unit_test(test_set_keeps_its_members_when_it_grows),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
