#include "cluster/seal/keyring.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/endian.h"
#include "base/rng.h"
#include "base/thread.h"
#include "cluster/seal/keyring_internal.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

struct ring_key {
	struct ring_key *next;
	uint32_t id;
	uint8_t bytes[KEYRING_KEY_BYTES];
};

struct keyring {
	uint64_t serial;
	_Atomic uint32_t first;
	pthread_mutex_t *lock; /* apart: who only reads takes it, too */
	struct key_ids ids;    /* under lock */
	struct ring_key *keys; /* under lock: all that it ever had */
};

bool key_ids_has(const struct key_ids *ids, uint32_t id)
{
	for (size_t i = 0; i < ids->n; i++)
		if (ids->id[i] == id)
			return true;
	return false;
}

void key_ids_add(struct key_ids *ids, uint32_t id)
{
	if (key_ids_has(ids, id))
		return;
	CHECK(ids->n < KEYRING_KEYS_MAX);
	ids->id[ids->n++] = id;
}

char *key_ids_text(const struct key_ids *ids, char buf[KEY_IDS_TEXT_BYTES])
{
	size_t len = 0;

	buf[0] = '\0';
	for (size_t i = 0; i < ids->n; i++)
		len += (size_t)snprintf(buf + len, KEY_IDS_TEXT_BYTES - len,
					"%s" KEY_ID, i ? ", " : "", ids->id[i]);
	return buf;
}

static void digest_keyed(const uint8_t *key, struct bytes text,
			 uint8_t out[KEYRING_KEY_BYTES])
{
	CHECK(HMAC(EVP_sha256(), key, KEYRING_KEY_BYTES, text.data, text.len,
		   out, NULL) != NULL);
}

static uint32_t id_of(const uint8_t *key)
{
	uint8_t digest[KEYRING_KEY_BYTES];

	digest_keyed(key, bytes_of_text("synod key id"), digest);
	return get_u32(digest) ? get_u32(digest) : 1;
}

static const struct ring_key *find_key(const struct keyring *ring, uint32_t id)
{
	const struct ring_key *key = ring->keys;

	while (key && key->id != id)
		key = key->next;
	return key;
}

static void remember_key(struct keyring *ring, uint32_t id, const uint8_t *key)
{
	if (find_key(ring, id))
		return;
	struct ring_key *copy = mem_alloc(sizeof(*copy));
	*copy = (struct ring_key){.next = ring->keys, .id = id};
	memcpy(copy->bytes, key, KEYRING_KEY_BYTES);
	ring->keys = copy;
}

struct keyring *keyring_new(void)
{
	static _Atomic uint64_t n_rings;
	struct keyring *ring = mem_zero(1, sizeof(*ring));

	ring->serial = atomic_fetch_add(&n_rings, 1) + 1;
	ring->lock = mem_alloc(sizeof(pthread_mutex_t));
	CHECK(pthread_mutex_init(ring->lock, NULL) == 0);
	return ring;
}

int keyring_add(struct keyring *ring, const uint8_t key[KEYRING_KEY_BYTES],
		struct err *e)
{
	uint32_t id = id_of(key);
	const struct ring_key *known = find_key(ring, id);

	if (known && memcmp(known->bytes, key, KEYRING_KEY_BYTES) != 0)
		return err_set(e, ERR_INVALID,
			       "two keys have the id " KEY_ID
			       "; generate the newer one again",
			       id);
	if (!known && ring->ids.n == KEYRING_KEYS_MAX)
		return err_set(
			e, ERR_INVALID,
			"the key ring has more than %d keys; "
			"remove those that `synodctl encryption status` shows as no longer needed",
			KEYRING_KEYS_MAX);
	remember_key(ring, id, key);
	key_ids_add(&ring->ids, id);
	atomic_store(&ring->first, ring->ids.id[0]);
	return 0;
}

struct keyring *keyring_new_random(void)
{
	struct keyring *ring = keyring_new();
	uint8_t key[KEYRING_KEY_BYTES];

	rng_entropy(key, sizeof(key));
	CHECK(keyring_add(ring, key, NULL) == 0);
	explicit_bzero(key, sizeof(key));
	return ring;
}

void keyring_free(struct keyring *ring)
{
	if (!ring)
		return;
	while (ring->keys) {
		struct ring_key *key = ring->keys;
		ring->keys = key->next;
		explicit_bzero(key, sizeof(*key));
		free(key);
	}
	pthread_mutex_destroy(ring->lock);
	free(ring->lock);
	free(ring);
}

void keyring_replace(struct keyring *ring, const struct keyring *from)
{
	thread_lock(ring->lock);
	for (const struct ring_key *key = from->keys; key; key = key->next)
		remember_key(ring, key->id, key->bytes);
	ring->ids = from->ids;
	atomic_store(&ring->first, ring->ids.id[0]);
	thread_unlock(ring->lock);
}

uint32_t keyring_first(const struct keyring *ring)
{
	return atomic_load(&ring->first);
}

uint64_t keyring_serial(const struct keyring *ring)
{
	return ring->serial;
}

struct key_ids keyring_ids(const struct keyring *ring)
{
	if (!ring)
		return (struct key_ids){0};
	thread_lock(ring->lock);
	struct key_ids ids = ring->ids;
	thread_unlock(ring->lock);
	return ids;
}

int keyring_check(const struct keyring *ring, const struct key_ids *needed,
		  const char *what, struct err *e)
{
	struct key_ids has = keyring_ids(ring), lacks = {0};
	char lacks_text[KEY_IDS_TEXT_BYTES], has_text[KEY_IDS_TEXT_BYTES];

	for (size_t i = 0; i < needed->n; i++)
		if (!key_ids_has(&has, needed->id[i]))
			key_ids_add(&lacks, needed->id[i]);
	if (lacks.n == 0)
		return 0;
	key_ids_text(&lacks, lacks_text);
	if (!ring)
		return err_set(
			e, ERR_IDENTITY,
			"%s is encrypted with key %s, but no key is configured; "
			"set it under `encryption` in the node file",
			what, lacks_text);
	return err_set(
		e, ERR_IDENTITY,
		"%s is encrypted with key %s, but the key ring has only %s; "
		"add that key to the key ring on a new line",
		what, lacks_text, key_ids_text(&has, has_text));
}

bool keyring_derive(const struct keyring *ring, uint32_t id, uint32_t salt,
		    uint8_t out[KEYRING_KEY_BYTES])
{
	uint8_t text[] = "synod seal ....";
	const size_t len = sizeof(text) - 1;

	put_u32(text + len - sizeof(salt), salt);
	thread_lock(ring->lock);
	const struct ring_key *key = find_key(ring, id);
	thread_unlock(ring->lock);
	if (key)
		digest_keyed(key->bytes, (struct bytes){text, len}, out);
	return key != NULL;
}

uint32_t keyring_make_key(char line[KEYRING_LINE_BYTES])
{
	uint8_t key[KEYRING_KEY_BYTES];

	rng_entropy(key, sizeof(key));
	for (size_t i = 0; i < sizeof(key); i++)
		snprintf(line + 2 * i, 3, "%02x", key[i]);
	uint32_t id = id_of(key);
	explicit_bzero(key, sizeof(key));
	return id;
}
