/* The key hasher wraps a kv so that row keys do not appear in the store's keys.
 * The store can encrypt only values. A record whose key reveals a row or a
 * value is therefore stored under a keyed digest, with its original key in the
 * value.
 *
 * Callers see only the original keys, but in a different order: the rows of one
 * table are sorted by digest, which is the same on all nodes. Tables, the dead
 * letters of a chain and connector state keep their order. While existing
 * records are being converted, each step changes the order, so an iteration
 * must not outlast one log entry or one read.
 *
 * See docs/internals/design/hashed-keys.md for the design and
 * docs/internals/format-state.md for the format. The code is pure, and is used
 * by one thread at a time. */
#ifndef CLUSTER_CORE_SECURITY_KEY_HASHER_H
#define CLUSTER_CORE_SECURITY_KEY_HASHER_H

#include "base/kv.h"
#include "base/siphash.h"
#include "proto/limits.h"

/* One step moves so many records, or bytes, and the rest of a chain. */
enum { KEY_HASHER_STEP_RECORDS = 2048, KEY_HASHER_STEP_BYTES = 4 << 20 };

struct key_hasher_name {
	size_t len;
	uint8_t data[LIMIT_KEY_BYTES];
};

struct key_hasher {
	bool is_on;
	bool is_moving; /* the records from front on are not behind it yet */
	uint8_t key[SIPHASH_KEY_BYTES];
	bool has_past; /* rows may once have stood under their true keys */
	uint8_t front[LIMIT_KEY_BYTES];
	size_t front_len;
	/* A record is mostly written right after it was read. */
	struct key_hasher_name last_key, last_name;
	const struct kv *under;
	struct kv kv;
};

/* How it is in this state. The kv may be the store's, or one through a key
 * hasher. */
void key_hasher_load(struct key_hasher *v, const struct kv *kv);
/* The kv to work with, for as long as v and under live: under itself where
 * there is no key hasher, or where that looks through it already. */
const struct kv *key_hasher_over(struct key_hasher *v, const struct kv *under);
/* Both, for the length of fn. */
void key_hasher_read(const struct kv *under,
		     void (*fn)(const struct kv *, void *), void *ctx);

/* -- the thread that applies, behind key_hasher_over
 * ----------------------------- */
/* It is on from now, and everything has still to be moved. has_past is kept
 * as it is. Ask key_hasher_over again before the kv is used. */
void key_hasher_start(struct key_hasher *v,
		      const uint8_t key[SIPHASH_KEY_BYTES]);
/* One step, of about n_max records. */
void key_hasher_move(struct key_hasher *v, size_t n_max);

#endif
