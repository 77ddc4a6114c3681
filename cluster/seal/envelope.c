#include "cluster/seal/envelope.h"

#include <stdbool.h>
#include <string.h>

#include "base/check.h"
#include "base/rng.h"

#include <openssl/err.h>
#include <openssl/evp.h>

enum { KEY = ENVELOPE_KEY_BYTES, TAG = 16, STEP = 64 };

/* What the key of AES is the digest of. */
struct agreed {
	char label[16];
	uint8_t shared[KEY], of_envelope[KEY], of_recipient[KEY];
};

/* The key of AES is used once, so the nonce may be the same in all. */
static const uint8_t zero_nonce[12];

static EVP_PKEY *private_of(const struct envelope_pair *pair)
{
	return EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL,
					    pair->private_key, KEY);
}

int envelope_complete(struct envelope_pair *pair, struct err *e)
{
	EVP_PKEY *key = private_of(pair);
	size_t len = KEY;
	const bool is_done = key && EVP_PKEY_get_raw_public_key(
					    key, pair->public_key, &len) == 1;

	EVP_PKEY_free(key);
	return is_done ? 0
		       : err_set(e, ERR_SYSTEM,
				 "OpenSSL does not provide X25519, which secrets require; "
				 "check the providers in openssl.cnf");
}

/* Gives AES, ready for the text; NULL: the other key is none. */
static EVP_CIPHER_CTX *agree(const struct envelope_pair *own,
			     const uint8_t *other_key, struct bytes context,
			     bool is_sealing)
{
	struct agreed a = {.label = "synod envelope"};
	EVP_PKEY *ours = private_of(own);
	EVP_PKEY *theirs = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL,
						       other_key, KEY);
	EVP_PKEY_CTX *exchange = ours ? EVP_PKEY_CTX_new(ours, NULL) : NULL;
	EVP_CIPHER_CTX *aes = EVP_CIPHER_CTX_new();
	uint8_t key[KEY];
	size_t len = KEY;
	int n;

	memcpy(a.of_envelope, is_sealing ? own->public_key : other_key, KEY);
	memcpy(a.of_recipient, is_sealing ? other_key : own->public_key, KEY);
	if (!theirs || !exchange || !aes ||
	    EVP_PKEY_derive_init(exchange) != 1 ||
	    EVP_PKEY_derive_set_peer(exchange, theirs) != 1 ||
	    EVP_PKEY_derive(exchange, a.shared, &len) != 1 ||
	    !EVP_Digest(&a, sizeof a, key, NULL, EVP_sha256(), NULL) ||
	    !EVP_CipherInit_ex(aes, EVP_aes_256_gcm(), NULL, key, zero_nonce,
			       is_sealing) ||
	    !EVP_CipherUpdate(aes, NULL, &n, context.data, (int)context.len)) {
		EVP_CIPHER_CTX_free(aes);
		aes = NULL;
		/* TLS on this thread would take them for its own. */
		ERR_clear_error();
	}
	explicit_bzero(&a, sizeof a);
	explicit_bzero(key, sizeof key);
	EVP_PKEY_CTX_free(exchange);
	EVP_PKEY_free(theirs);
	EVP_PKEY_free(ours);
	return aes;
}

struct blob *envelope_seal(const uint8_t public_key[ENVELOPE_KEY_BYTES],
			   struct bytes context, struct bytes text)
{
	const size_t len = (text.len + STEP - 1) / STEP * STEP;
	struct envelope_pair once;
	int n;

	CHECK(text.len > 0 && len <= ENVELOPE_TEXT_MAX);
	rng_entropy(once.private_key, KEY);
	EVP_CIPHER_CTX *aes = envelope_complete(&once, NULL)
				      ? NULL
				      : agree(&once, public_key, context, true);

	explicit_bzero(once.private_key, KEY);
	if (!aes)
		return NULL;
	struct blob *out = blob_new(KEY + len + TAG);
	uint8_t *body = out->data + KEY;

	memcpy(out->data, once.public_key, KEY);
	memset(body, 0, len);
	memcpy(body, text.data, text.len);
	CHECK(EVP_CipherUpdate(aes, body, &n, body, (int)len));
	CHECK(EVP_CipherFinal_ex(aes, body + len, &n));
	CHECK(EVP_CIPHER_CTX_ctrl(aes, EVP_CTRL_GCM_GET_TAG, TAG, body + len));
	EVP_CIPHER_CTX_free(aes);
	return out;
}

int envelope_open(const struct envelope_pair *pair, struct bytes context,
		  struct bytes sealed, char text[ENVELOPE_TEXT_MAX + 1])
{
	uint8_t tag[TAG], *out = (uint8_t *)text;
	int n;

	if (sealed.len <= KEY + TAG || sealed.len > ENVELOPE_BYTES_MAX)
		return ERR_CORRUPT;
	const size_t len = sealed.len - KEY - TAG;
	EVP_CIPHER_CTX *aes = agree(pair, sealed.data, context, false);

	memcpy(tag, sealed.data + KEY + len, TAG);
	const bool is_right =
		aes &&
		EVP_CipherUpdate(aes, out, &n, sealed.data + KEY, (int)len) &&
		EVP_CIPHER_CTX_ctrl(aes, EVP_CTRL_GCM_SET_TAG, TAG, tag) &&
		EVP_CipherFinal_ex(aes, out + len, &n) == 1;

	EVP_CIPHER_CTX_free(aes);
	text[len] = '\0';
	if (is_right)
		return 0;
	explicit_bzero(text, len);
	ERR_clear_error();
	return ERR_CORRUPT;
}
