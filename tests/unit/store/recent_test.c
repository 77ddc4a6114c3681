/* A store with the recent writes in front of it answers as one without. */
#include "cluster/store/recent.h"

#include <string.h>

#include "base/endian.h"
#include "base/rng.h"
#include "fixture.h"

enum { STEPS = 150000, KEY_BYTES = 20 };

struct world {
	struct map *stored, *truth;
	struct recent_entries *recent;
	struct kv kv;
	struct rng rng;
};

static int open_world(void **state)
{
	static struct world w;

	w = (struct world){.stored = map_new(),
			   .truth = map_new(),
			   .recent = recent_new()};
	const struct kv store = kv_mem(w.stored);

	w.kv = recent_over(w.recent, &store);
	rng_init(&w.rng, 1);
	*state = &w;
	return 0;
}

static int close_world(void **state)
{
	struct world *w = *state;

	recent_free(w->recent);
	map_free(w->stored);
	map_free(w->truth);
	return 0;
}

/* Of few tables; some differ only behind the bytes by which they are sorted. */
static struct bytes draw_key(struct world *w, uint8_t key[KEY_BYTES])
{
	static const uint8_t letters[] = {0, 'a', 'b', 'x', UINT8_MAX};
	const size_t len = rng_chance(&w->rng, 0.5) ? 3 : KEY_BYTES;

	memset(key, 0, KEY_BYTES);
	key[0] = letters[rng_below(&w->rng, sizeof letters)];
	put_u16(key + len - 2, (uint16_t)rng_below(&w->rng, 4000));
	return (struct bytes){key, len};
}

static void check_get(const struct world *w, struct bytes key)
{
	struct bytes found = {0}, wanted = {0};

	assert_int_equal(w->kv.get(w->kv.ctx, key, &found),
			 map_get(w->truth, key, &wanted));
	assert_int_equal(bytes_compare(found, wanted), 0);
}

static void check_seek(const struct world *w, struct bytes from, bool after)
{
	struct bytes found[2] = {0}, wanted[2] = {0};

	assert_int_equal(
		w->kv.seek(w->kv.ctx, from, after, &found[0], &found[1]),
		map_seek(w->truth, from, after, &wanted[0], &wanted[1]));
	assert_int_equal(bytes_compare(found[0], wanted[0]), 0);
	assert_int_equal(bytes_compare(found[1], wanted[1]), 0);
}

static void take_step(struct world *w, uint64_t step, double seeks)
{
	static uint8_t value[2 * RECENT_RECORD_BYTES_MAX];
	uint8_t name[KEY_BYTES];
	struct bytes key = draw_key(w, name);
	const struct bytes next = {
		value, rng_below(&w->rng, step % 16 ? 512 : sizeof value)};

	put_u64(value, step);
	check_get(w, key);
	if (rng_chance(&w->rng, 0.3)) {
		w->kv.del(w->kv.ctx, key);
		map_delete(w->truth, key);
	} else {
		w->kv.put(w->kv.ctx, key, next);
		map_put(w->truth, key, next);
	}
	check_get(w, key);
	if (!rng_chance(&w->rng, seeks))
		return;
	if (step % 2)
		key = draw_key(w, name);
	key.len = step % 5 ? key.len : step % 2;
	check_seek(w, key, rng_chance(&w->rng, 0.5));
}

/* The ring goes round twice, and keys meet in slots. */
static void test_it_answers_as_the_store_would(void **state)
{
	struct world *w = *state;
	struct bytes key = {0}, value, stored;

	for (uint64_t step = 0; step < STEPS; step++)
		take_step(w, step, step < STEPS / 2 ? 0.05 : 0);
	recent_flush(w->recent);

	assert_int_equal(map_count(w->stored), map_count(w->truth));
	while (map_seek(w->truth, key, true, &key, &value)) {
		assert_true(map_get(w->stored, key, &stored));
		assert_int_equal(bytes_compare(stored, value), 0);
	}
}

static void test_a_walk_leaves_other_tables_waiting(void **state)
{
	struct world *w = *state;
	struct bytes key, value;

	w->kv.put(w->kv.ctx, bytes_of_text("a1"), bytes_of_text("row"));
	w->kv.put(w->kv.ctx, bytes_of_text("y1"), bytes_of_text("list"));
	assert_true(
		w->kv.seek(w->kv.ctx, bytes_of_text("y"), false, &key, &value));

	assert_int_equal(bytes_compare(value, bytes_of_text("list")), 0);
	assert_int_equal(map_count(w->stored), 1);
}

int main(void)
{
#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, open_world, close_world)
	const struct CMUnitTest tests[] = {
		TEST(test_it_answers_as_the_store_would),
		TEST(test_a_walk_leaves_other_tables_waiting),
	};
#undef TEST
	return cmocka_run_group_tests(tests, NULL, NULL);
}
