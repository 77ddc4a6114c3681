#include "cluster/seal/cipher.h"

#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/endian.h"
#include "base/rng.h"
#include "cluster/seal/keyring_internal.h"

#include <openssl/evp.h>

enum {
	AT_SALT = 4,
	AT_NONCE = 8,
	NONCE_BYTES = 12,
	TAG_BYTES = 16,
	/* Derived keys that a thread has ready. */
	SLOTS = 32,
	/* Fetched from the kernel at a time. */
	NONCES = 64,
	/* A sixteenth of what NIST SP 800-38D allows for random nonces. */
	SEALS_PER_SALT = 1 << 28
};

struct slot {
	uint64_t serial; /* of the ring; 0: free */
	uint32_t id, salt;
	EVP_CIPHER_CTX *aes;
};

/* A thread's own. */
struct cipher {
	struct slot slots[SLOTS];
	size_t next_slot; /* that is given to another key */
	uint32_t salt, n_seals_left;
	size_t n_nonces;
	uint8_t nonces[NONCES][NONCE_BYTES];
};

static pthread_key_t cipher_key;

static void cipher_free(void *ctx)
{
	struct cipher *c = ctx;

	for (size_t i = 0; i < SLOTS; i++)
		EVP_CIPHER_CTX_free(c->slots[i].aes);
	free(c);
}

static void make_cipher_key(void)
{
	CHECK(pthread_key_create(&cipher_key, cipher_free) == 0);
}

static struct cipher *cipher_of_thread(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	CHECK(pthread_once(&once, make_cipher_key) == 0);
	struct cipher *c = pthread_getspecific(cipher_key);
	if (!c) {
		c = mem_zero(1, sizeof(*c));
		CHECK(pthread_setspecific(cipher_key, c) == 0);
	}
	return c;
}

/* NULL: the ring lacks the key. */
static EVP_CIPHER_CTX *find_aes(struct cipher *c, const struct keyring *ring,
				uint32_t id, uint32_t salt)
{
	uint64_t serial = keyring_serial(ring);
	uint8_t key[KEYRING_KEY_BYTES];

	for (struct slot *s = c->slots; s < c->slots + SLOTS; s++)
		if (s->salt == salt && s->id == id && s->serial == serial)
			return s->aes;
	if (!keyring_derive(ring, id, salt, key))
		return NULL;
	struct slot *s = &c->slots[c->next_slot++ % SLOTS];
	const EVP_CIPHER *kind = s->aes ? NULL : EVP_aes_256_gcm();
	*s = (struct slot){serial, id, salt,
			   s->aes ? s->aes : EVP_CIPHER_CTX_new()};
	CHECK(s->aes != NULL);
	CHECK(EVP_EncryptInit_ex(s->aes, kind, NULL, key, NULL) == 1);
	explicit_bzero(key, sizeof(key));
	return s->aes;
}

/* A machine that is cloned while it runs has the same few nonces in store as
 * its twin. The clock parts them until the kernel is asked again. */
static void take_nonce(struct cipher *c, uint8_t nonce[NONCE_BYTES])
{
	struct timespec now;
	uint64_t bits;

	if (c->n_nonces == 0) {
		rng_entropy(c->nonces, sizeof(c->nonces));
		c->n_nonces = NONCES;
	}
	memcpy(nonce, c->nonces[--c->n_nonces], NONCE_BYTES);
	CHECK(clock_gettime(CLOCK_REALTIME, &now) == 0);
	memcpy(&bits, nonce, sizeof(bits));
	bits ^= (uint64_t)now.tv_sec << 32 | (uint64_t)now.tv_nsec;
	memcpy(nonce, &bits, sizeof(bits));
}

/* dst NULL: it is context. */
static void feed(EVP_CIPHER_CTX *aes, struct bytes src, uint8_t *dst)
{
	int len;

	CHECK(src.len <= INT_MAX);
	if (src.len)
		CHECK(EVP_CipherUpdate(aes, dst, &len, src.data,
				       (int)src.len) == 1);
}

void cipher_seal_with(const struct keyring *ring, uint32_t id,
		      struct bytes context, struct bytes clear, uint8_t *dst)
{
	struct cipher *c = cipher_of_thread();
	uint8_t *tag = dst + CIPHER_HEAD_BYTES + clear.len;
	OSSL_PARAM wanted[] = {OSSL_PARAM_octet_string("tag", tag, TAG_BYTES),
			       OSSL_PARAM_END};
	int len;

	if (c->n_seals_left == 0) {
		rng_entropy(&c->salt, sizeof(c->salt));
		c->n_seals_left = SEALS_PER_SALT;
	}
	c->n_seals_left--;
	EVP_CIPHER_CTX *aes = find_aes(c, ring, id, c->salt);
	CHECK(aes != NULL);
	put_u32(dst, id);
	put_u32(dst + AT_SALT, c->salt);
	take_nonce(c, dst + AT_NONCE);
	CHECK(EVP_EncryptInit_ex(aes, NULL, NULL, NULL, dst + AT_NONCE) == 1);
	feed(aes, context, NULL);
	feed(aes, clear, dst + CIPHER_HEAD_BYTES);
	CHECK(EVP_EncryptFinal_ex(aes, tag, &len) == 1);
	CHECK(EVP_CIPHER_CTX_get_params(aes, wanted) == 1);
}

void cipher_seal(const struct keyring *ring, struct bytes context,
		 struct bytes clear, uint8_t *dst)
{
	cipher_seal_with(ring, keyring_first(ring), context, clear, dst);
}

uint32_t cipher_key_id(struct bytes sealed)
{
	return sealed.len < CIPHER_EXTRA_BYTES ? 0 : get_u32(sealed.data);
}

int cipher_open(const struct keyring *ring, struct bytes context,
		struct bytes sealed, uint8_t *dst, struct err *e)
{
	uint32_t id = cipher_key_id(sealed);
	uint8_t tag[TAG_BYTES];
	OSSL_PARAM given[] = {OSSL_PARAM_octet_string("tag", tag, TAG_BYTES),
			      OSSL_PARAM_END};
	int len;

	if (!id || sealed.len > INT_MAX)
		return err_set(
			e, ERR_CORRUPT,
			"encrypted data is corrupt; for a backup, use another copy; "
			"for a data directory, see \"Rebuild a node\" in docs/operations/members.md");
	EVP_CIPHER_CTX *aes = ring ? find_aes(cipher_of_thread(), ring, id,
					      get_u32(sealed.data + AT_SALT))
				   : NULL;
	if (!aes)
		return keyring_check(ring, &(struct key_ids){1, {id}}, "it", e);
	struct bytes body = {sealed.data + CIPHER_HEAD_BYTES,
			     sealed.len - CIPHER_EXTRA_BYTES};
	memcpy(tag, body.data + body.len, TAG_BYTES);
	CHECK(EVP_DecryptInit_ex2(aes, NULL, NULL, sealed.data + AT_NONCE,
				  given) == 1);
	feed(aes, context, NULL);
	feed(aes, body, dst);
	if (EVP_DecryptFinal_ex(aes, tag, &len) == 1)
		return 0;
	if (body.len)
		explicit_bzero(dst, body.len);
	return err_set(
		e, ERR_CORRUPT,
		"data encrypted with key " KEY_ID
		" was modified after it was encrypted; "
		"check the disk, "
		"and for a data directory see \"Rebuild a node\" in docs/operations/members.md",
		id);
}
