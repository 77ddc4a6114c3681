/* Deltas between positions: exact in both directions, bound to their base, and
 * as small as the change whatever the number of tables. */
#include "proto/delta.h"

#include <string.h>

#include "base/rng.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { SEED = 20260412 };

/* Checks both directions, and returns the size of the delta. */
static size_t round_trip(struct bytes from, struct bytes to)
{
	struct value_buf delta = {0}, found = {0};

	delta_make(from, to, &delta);
	assert_true(delta_apply(value_buf_view(&delta), from, &found));
	assert_int_equal(bytes_compare(value_buf_view(&found), to), 0);
	assert_true(delta_revert(value_buf_view(&delta), to, &found));
	assert_int_equal(bytes_compare(value_buf_view(&found), from), 0);
	const size_t len = delta.len;

	value_buf_free(&delta);
	value_buf_free(&found);
	return len;
}

/* Few distinct bytes make many false matches. */
static void put_noise(struct rng *rng, size_t n, struct value_buf *out)
{
	for (size_t i = 0; i < n; i++)
		value_buf_varint(out, rng_below(rng, 3));
}

static void test_delta_is_exact_for_random_edits(void **state)
{
	struct value_buf from = {0}, to = {0};
	struct rng rng;

	print_message("seed %d\n", SEED);
	rng_init(&rng, SEED);
	for (int round = 0; round < 2000; round++) {
		from.len = to.len = 0;
		put_noise(&rng, rng_below(&rng, 600), &from);
		for (size_t at = 0; at < from.len;) {
			const size_t n = rng_below(&rng, from.len - at + 1);

			put_noise(&rng, rng_below(&rng, 20), &to);
			value_buf_put(&to, from.data + at, n);
			at += n + rng_below(&rng, 20);
		}
		round_trip(value_buf_view(&from), value_buf_view(&to));
		round_trip(value_buf_view(&to), value_buf_view(&from));
	}
	round_trip((struct bytes){0}, bytes_of("new"));
	round_trip(bytes_of("old"), (struct bytes){0});
	value_buf_free(&from);
	value_buf_free(&to);
}

struct source {
	uint64_t lsn;
	uint32_t n_tables;
	uint32_t loading[2]; /* these have a key; 0: none */
	uint32_t dropped;
};

/* The records of the tables differ only in their ids. */
static void write_position(const struct source *s, struct value_buf *out)
{
	value_buf_varint(out, s->lsn);
	for (uint32_t id = 1; id <= s->n_tables; id++) {
		const bool is_loading =
			id == s->loading[0] || id == s->loading[1];

		if (id == s->dropped)
			continue;
		value_buf_varint(out, id);
		value_buf_bytes(out, bytes_of(is_loading ? "key 4711" : ""));
		value_buf_bytes(out,
				bytes_of("the same columns in all tables"));
	}
}

static size_t delta_bytes(struct source a, struct source b)
{
	struct value_buf from = {0}, to = {0};

	write_position(&a, &from);
	write_position(&b, &to);
	const size_t len =
		round_trip(value_buf_view(&from), value_buf_view(&to));

	value_buf_free(&from);
	value_buf_free(&to);
	return len;
}

static void test_delta_does_not_grow_with_the_tables(void **state)
{
	for (uint32_t n = 10; n <= 1000; n *= 10)
		for (uint32_t id = 1; id < n; id += 7) {
			const struct source at = {127, n, {id}, 0};
			const struct source streamed = {128, n, {id}, 0};
			const struct source loaded = {128, n, {id + 1, n}, 0};
			const struct source dropped = {128, n, {n}, id};

			assert_in_range(delta_bytes(at, streamed), 1, 20);
			assert_in_range(delta_bytes(at, loaded), 1, 150);
			assert_in_range(delta_bytes(at, dropped), 1, 150);
			assert_in_range(delta_bytes(dropped, at), 1, 150);
		}
}

static void test_delta_fits_only_its_own_positions(void **state)
{
	const struct bytes from = bytes_of("lsn 1, tables a b c");
	const struct bytes to = bytes_of("lsn 22, tables a b c");
	struct value_buf delta = {0}, out = {0};

	delta_make(from, to, &delta);
	const struct bytes whole = value_buf_view(&delta);

	assert_false(delta_apply(whole, to, &out));
	assert_false(delta_apply(whole, bytes_of("lsn 1, tables a b d"), &out));
	assert_false(delta_apply(whole, (struct bytes){0}, &out));
	assert_false(
		delta_revert(whole, bytes_of("lsn 22, tables a b d"), &out));
	assert_false(delta_apply((struct bytes){whole.data, whole.len - 1},
				 from, &out));
	for (size_t len = 0; len < whole.len; len++)
		assert_false(delta_revert((struct bytes){whole.data, len}, to,
					  &out));
	value_buf_free(&delta);
	value_buf_free(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_delta_is_exact_for_random_edits),
		cmocka_unit_test(test_delta_does_not_grow_with_the_tables),
		cmocka_unit_test(test_delta_fits_only_its_own_positions),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
