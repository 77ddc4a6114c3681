/* The key hasher: who looks through it sees what a plain map has, and the store
 * sees no row's key, also while records are being moved. */
#include "cluster/core/security/key_hasher.h"

#include <stdio.h>

#include "base/rng.h"
#include "cluster/core/control/key.h"
#include "machine.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"

static const uint8_t the_key[SIPHASH_KEY_BYTES] = {
	0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
static const char word[] = "TELLTALE";

struct world {
	struct map *plain, *stored;
	struct kv under;
	struct key_hasher key_hasher;
	struct rng rng;
	uint8_t key[64];
};

static const struct kv *look(struct world *w)
{
	key_hasher_load(&w->key_hasher, &w->under);
	return key_hasher_over(&w->key_hasher, &w->under);
}

/* Of each shape: in front of the word stands what walks go by. */
static struct bytes draw_key(struct world *w)
{
	static const struct {
		uint8_t letter, n_head, n_word, n_tail;
	} shapes[] = {
		{'l', 6, 12, 0}, {'l', 6, 0, 0},   {'p', 1, 0, 0},
		{'p', 6, 14, 0}, {'H', 6, 12, 0},  {'L', 2, 12, 0},
		{'L', 2, 12, 3}, {'L', 2, 14, 0},  {'L', 2, 0, 0},
		{'k', 9, 16, 0}, {'k', 9, 16, 12}, {'O', 5, 8, 8},
		{'j', 9, 0, 0},  {'X', 3, 0, 0},   {'Z', 3, 0, 0},
		{')', 9, 8, 0},
	};
	const size_t i = rng_u64(&w->rng) % (sizeof shapes / sizeof *shapes);
	const size_t n_head = shapes[i].n_head, n_word = shapes[i].n_word;
	const size_t len = n_head + n_word + shapes[i].n_tail;
	const unsigned n_kinds = shapes[i].letter == 'L' ? 4000 : 20;

	memset(w->key, 0, sizeof w->key);
	w->key[n_head - 1] = (uint8_t)(rng_u64(&w->rng) % 3);
	w->key[0] = shapes[i].letter;
	if (n_word) {
		memcpy(w->key + n_head, word, 8);
		put_u16(w->key + n_head + n_word - 2,
			(uint16_t)(rng_u64(&w->rng) % n_kinds));
	}
	if (shapes[i].n_tail)
		w->key[len - 1] = (uint8_t)(rng_u64(&w->rng) % 4);
	return (struct bytes){w->key, len};
}

static void edit(struct world *w, size_t n)
{
	const struct kv *kv = look(w);
	struct bytes ours, theirs;

	for (size_t i = 0; i < n; i++) {
		const struct bytes key = draw_key(w);
		const uint64_t number = rng_u64(&w->rng);
		const struct bytes value = {(const uint8_t *)&number, 8};
		const bool is_there = map_get(w->plain, key, &theirs);

		assert_int_equal(kv->get(kv->ctx, key, &ours), is_there);
		assert_true(!is_there || bytes_compare(ours, theirs) == 0);
		if (number % 3) {
			kv->put(kv->ctx, key, value);
			map_put(w->plain, key, value);
		} else {
			kv->del(kv->ctx, key);
			map_delete(w->plain, key);
		}
	}
}

/* How much of two keys that follow each other must be in order. */
static size_t ordered_bytes(struct bytes a, struct bytes b)
{
	switch (a.data[0]) {
	case 'l':
	case 'p':
	case 'H':
		return 6;
	case ')':
		return 9;
	case 'k':
		return b.len >= 25 && memcmp(a.data, b.data, 25) == 0 ? 64 : 9;
	case 'O':
		return b.len >= 13 && memcmp(a.data, b.data, 13) == 0 ? 64 : 5;
	default:
		return 64;
	}
}

static struct bytes cut_to(struct bytes key, size_t len)
{
	return (struct bytes){key.data, key.len < len ? key.len : len};
}

/* The records of a chain follow each other as in the plain map. */
static void check_chain(struct world *w, struct bytes last, struct bytes key)
{
	const size_t n = last.data[0] == 'k' ? 25 : 13;
	struct bytes next, value;

	if ((last.data[0] == 'k' || last.data[0] == 'O') &&
	    map_seek(w->plain, last, true, &next, &value) &&
	    bytes_compare(cut_to(next, n), cut_to(last, n)) == 0)
		assert_int_equal(bytes_compare(next, key), 0);
}

/* With is_deleting each walk goes on behind a record that is gone. */
static void check_walk(struct world *w, bool is_deleting)
{
	const struct kv *kv = look(w);
	struct bytes last = {w->key, 0}, key, value, theirs;
	size_t n = 0;

	while (kv->seek(kv->ctx, last, n > 0, &key, &value)) {
		assert_true(map_get(w->plain, key, &theirs));
		assert_int_equal(bytes_compare(value, theirs), 0);
		if (n++) {
			const size_t len = ordered_bytes(last, key);

			assert_true(bytes_compare(cut_to(last, len),
						  cut_to(key, len)) <= 0);
			check_chain(w, last, key);
		}
		memcpy(w->key, key.data, key.len);
		last.len = key.len;
		if (is_deleting)
			kv->del(kv->ctx, last);
	}
	assert_int_equal(n, map_count(w->plain));
}

static void check_connector_state_seeks(struct world *w)
{
	const struct kv *kv = look(w);
	struct bytes ours, theirs, value;

	for (int i = 0; i < 200; i++) {
		const struct bytes from = draw_key(w);

		if (from.data[0] != 'L' ||
		    !map_seek(w->plain, from, i % 2, &theirs, &value) ||
		    theirs.data[0] != 'L')
			continue;
		assert_true(kv->seek(kv->ctx, from, i % 2, &ours, &value));
		assert_int_equal(bytes_compare(ours, theirs), 0);
	}
}

static size_t count_telling(const struct map *stored)
{
	struct bytes key = {0}, value;
	size_t n = 0;

	while (map_seek(stored, key, key.len > 0, &key, &value))
		n += memmem(key.data, key.len, word, 6) != NULL;
	return n;
}

static void run_seed(uint64_t seed, size_t n_before, size_t n_step)
{
	struct world w = {.plain = map_new(), .stored = map_new()};

	rng_init(&w.rng, seed);
	w.under = kv_mem(w.stored);
	edit(&w, n_before);
	assert_true(count_telling(w.stored) > 0);
	key_hasher_start(&w.key_hasher, the_key);
	while (w.key_hasher.is_moving) {
		key_hasher_move(&w.key_hasher, n_step);
		edit(&w, n_step / 2);
		check_walk(&w, false);
		check_connector_state_seeks(&w);
	}
	edit(&w, n_before);
	check_walk(&w, false);
	check_connector_state_seeks(&w);
	assert_int_equal(count_telling(w.stored), 0);
	check_walk(&w, true);
	/* Nothing is left of the order of the connector states. */
	assert_int_equal(map_count(w.stored), 1);
	map_free(w.plain);
	map_free(w.stored);
}

static void test_the_key_hasher_shows_a_plain_map_at_each_step(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 8; seed++)
		run_seed(seed, 300, 1 + seed);
	run_seed(9, 30000, 2000);
}

/* As `openssl mac -macopt size:16 SIPHASH` has them, of the bytes 0, 1, ... */
static void test_the_digest_is_siphash(void **state)
{
	uint8_t out[SIPHASH_BYTES];

	(void)state;
	siphash(the_key, the_key, 0, out);
	assert_memory_equal(out,
			    "\xa3\x81\x7f\x04\xba\x25\xa8\xe6\x6d\xf6\x72\x14"
			    "\xc7\x55\x02\x93",
			    16);
	siphash(the_key, the_key, 15, out);
	assert_memory_equal(out,
			    "\x54\x93\xe9\x99\x33\xb0\xa8\x11\x7e\x08\xec\x0f"
			    "\x97\xcf\xc3\xd9",
			    16);
}

static void give(struct machine *m, const ProtobufCMessage *body)
{
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	codec_wrap(&c.base, body);
	machine_command(m, &c);
}

static void put_bases(struct machine *m, uint32_t n)
{
	uint8_t key[18] = {KEY_BASE, 0, 0, 0, 1, 1};

	memcpy(key + 6, word, sizeof word);
	for (uint32_t i = 0; i < n; i++) {
		put_u32(key + 14, i);
		map_put(m->map, (struct bytes){key, sizeof key},
			bytes_of_text("row"));
	}
}

static void test_entries_move_rows_in_steps_and_over_a_restart(void **state)
{
	Synod__Command__Veil key_hasher = SYNOD__COMMAND__VEIL__INIT;
	Synod__Command__Tidy tidy = SYNOD__COMMAND__TIDY__INIT;
	uint8_t key[SIPHASH_KEY_BYTES] = {1};
	struct machine *m = *state;

	put_bases(m, 2 * KEY_HASHER_STEP_RECORDS + 5);
	key_hasher.key = (ProtobufCBinaryData){sizeof key, key};
	give(m, &key_hasher.base);
	assert_int_equal(count_telling(m->map), KEY_HASHER_STEP_RECORDS + 5);
	machine_restart(m);
	key[0] = 2;
	give(m, &key_hasher.base);
	assert_int_equal(m->control.key_hasher.key[0], 1);
	give(m, &tidy.base);
	assert_int_equal(count_telling(m->map), 5);
	give(m, &tidy.base);
	assert_int_equal(count_telling(m->map), 0);
	assert_false(m->control.key_hasher.is_moving);
}

/* Rows behind the cursor in the old order may be in front of it in the new. */
static void test_the_walk_behind_a_pause_begins_again(void **state)
{
	static const uint8_t cursor[] = {KEY_ROW, 0, 0, 0, 7, 1, 'x'};
	static const uint8_t first[] = {KEY_ROW, 0, 0, 0, 7, 0};
	Synod__Command__Veil key_hasher = SYNOD__COMMAND__VEIL__INIT;
	uint8_t key[SIPHASH_KEY_BYTES] = {1};
	struct machine *m = *state;
	struct bytes now;

	key_put(&m->kv, key_of_u32(KEY_PAUSED_HEADS, 7),
		(struct bytes){cursor, sizeof cursor});
	key_hasher.key = (ProtobufCBinaryData){sizeof key, key};
	give(m, &key_hasher.base);
	assert_true(key_get(&m->kv, key_of_u32(KEY_PAUSED_HEADS, 7), &now));
	assert_int_equal(now.len, sizeof first);
	assert_memory_equal(now.data, first, sizeof first);
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, machine_setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_the_digest_is_siphash),
		TEST(test_the_key_hasher_shows_a_plain_map_at_each_step),
		TEST(test_entries_move_rows_in_steps_and_over_a_restart),
		TEST(test_the_walk_behind_a_pause_begins_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
