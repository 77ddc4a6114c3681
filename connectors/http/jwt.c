#include "connectors/http/jwt.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/rng.h"
#include "connectors/common/value/json.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

enum {
	WORD_BYTES = 32,
	LIFE_S = 300,
	SKEW_S = 30, /* Servers reject an assertion from their future. */
	SIGNATURE_MAX = 1024,
	RSA_BITS_MIN = 2048
};

struct algorithm {
	const char *name, *digest;
	const char *curve; /* NULL: RSA */
	int half_bytes;    /* of an ECDSA signature */
};

static const struct algorithm algorithms[] = {
	{"PS256", "SHA256", NULL, 0},
	{"ES256", "SHA256", "prime256v1", 32},
	{"ES384", "SHA384", "secp384r1", 48},
	{"ES512", "SHA512", "secp521r1", 66}};

static void put_base64url(struct value_buf *out, struct bytes data)
{
	const size_t len = base64_len(data.len);
	char *text = mem_alloc(len + 1);

	base64_write(data, text);
	for (size_t i = 0; i < len && text[i] != '='; i++) {
		const char *c = text[i] == '+' ? "-" : &text[i];

		value_buf_put(out, text[i] == '/' ? "_" : c, 1);
	}
	free(text);
}

static void write_word(const uint8_t data[WORD_BYTES], char out[JWT_WORD_SIZE])
{
	struct value_buf text = {0};

	put_base64url(&text, (struct bytes){data, WORD_BYTES});
	value_buf_put(&text, "", 1);
	CHECK(text.len == JWT_WORD_SIZE);
	memcpy(out, text.data, JWT_WORD_SIZE);
	value_buf_free(&text);
}

void jwt_random_word(char out[JWT_WORD_SIZE])
{
	uint8_t data[WORD_BYTES];

	rng_entropy(data, sizeof data);
	write_word(data, out);
}

void jwt_challenge(const char *verifier, char out[JWT_WORD_SIZE])
{
	uint8_t digest[WORD_BYTES];

	CHECK(EVP_Digest(verifier, strlen(verifier), digest, NULL, EVP_sha256(),
			 NULL));
	write_word(digest, out);
}

/* -- the assertion --------------------------------------------------------- */
/* NULL: none fits the key. */
static const struct algorithm *algorithm_of(const EVP_PKEY *key)
{
	char curve[32] = "";

	if (EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_is_a(key, "RSA-PSS"))
		return EVP_PKEY_get_bits(key) >= RSA_BITS_MIN ? algorithms
							      : NULL;
	(void)EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL);
	for (size_t i = 1; i < sizeof algorithms / sizeof algorithms[0]; i++)
		if (!strcmp(curve, algorithms[i].curve))
			return &algorithms[i];
	return NULL;
}

static void put_member(struct value_buf *json, const char *name,
		       const char *text)
{
	if (!text)
		return;
	value_buf_put(json, json->len ? "," : "{", 1);
	json_quote(json, bytes_of_text(name), JSON_STYLE_SHORT);
	value_buf_put(json, ":", 1);
	json_quote(json, bytes_of_text(text), JSON_STYLE_SHORT);
}

static void put_signing_input(const struct jwt_assertion *a, const char *alg,
			      struct value_buf *out)
{
	struct value_buf json = {0};
	char id[JWT_WORD_SIZE], times[64];

	put_member(&json, "alg", alg);
	put_member(&json, "typ", "JWT");
	put_member(&json, "kid", a->key_id);
	value_buf_put(&json, "}", 1);
	put_base64url(out, value_buf_view(&json));
	value_buf_put(out, ".", 1);

	json.len = 0;
	jwt_random_word(id);
	put_member(&json, "iss", a->client);
	put_member(&json, "sub", a->client);
	put_member(&json, "aud", a->audience);
	put_member(&json, "scope", a->scope);
	put_member(&json, "jti", id);
	(void)snprintf(times, sizeof times,
		       ",\"iat\":%" PRId64 ",\"exp\":%" PRId64 "}",
		       a->now_s - SKEW_S, a->now_s + LIFE_S);
	value_buf_put(&json, times, strlen(times));
	put_base64url(out, value_buf_view(&json));
	value_buf_free(&json);
}

/* JWS wants the two numbers side by side, and libcrypto returns DER. */
static bool unwrap_ecdsa(uint8_t *signature, size_t *len, int half_bytes)
{
	const uint8_t *der = signature;
	ECDSA_SIG *pair = d2i_ECDSA_SIG(NULL, &der, (long)*len);
	const bool is_done =
		pair &&
		BN_bn2binpad(ECDSA_SIG_get0_r(pair), signature, half_bytes) >
			0 &&
		BN_bn2binpad(ECDSA_SIG_get0_s(pair), signature + half_bytes,
			     half_bytes) > 0;

	ECDSA_SIG_free(pair);
	*len = 2 * (size_t)half_bytes;
	return is_done;
}

static bool put_signature(EVP_PKEY *key, const struct algorithm *alg,
			  struct value_buf *out, size_t from)
{
	EVP_MD_CTX *md = EVP_MD_CTX_new();
	EVP_PKEY_CTX *ctx = NULL;
	uint8_t signature[SIGNATURE_MAX];
	size_t len = sizeof signature;
	bool is_done = md && EVP_DigestSignInit_ex(md, &ctx, alg->digest, NULL,
						   NULL, key, NULL) > 0;

	if (is_done && !alg->curve)
		is_done = EVP_PKEY_CTX_set_rsa_padding(
				  ctx, RSA_PKCS1_PSS_PADDING) > 0 &&
			  EVP_PKEY_CTX_set_rsa_pss_saltlen(
				  ctx, RSA_PSS_SALTLEN_DIGEST) > 0;
	is_done =
		is_done &&
		EVP_DigestSign(md, signature, &len, out->data + from,
			       out->len - from) > 0 &&
		(!alg->curve || unwrap_ecdsa(signature, &len, alg->half_bytes));
	EVP_MD_CTX_free(md);
	if (!is_done)
		return false;
	value_buf_put(out, ".", 1);
	put_base64url(out, (struct bytes){signature, len});
	value_buf_put(out, "", 1);
	return true;
}

int jwt_sign(const struct jwt_assertion *a, struct value_buf *out,
	     struct err *e)
{
	/* Without a passphrase, libcrypto would prompt on the terminal. */
	char passphrase[] = "";
	BIO *pem = BIO_new_mem_buf(a->key, -1);
	EVP_PKEY *key =
		pem ? PEM_read_bio_PrivateKey(pem, NULL, NULL, passphrase)
		    : NULL;
	const struct algorithm *alg = key ? algorithm_of(key) : NULL;
	const size_t from = out->len;

	if (alg)
		put_signing_input(a, alg->name, out);
	const bool is_signed = alg && put_signature(key, alg, out, from);
	const char *why = key ? "it must be an RSA key of at least 2048 bits, "
				"or an EC key on P-256, P-384 or P-521"
			      : "the secret must hold a private key in PEM, "
				"without a passphrase";

	EVP_PKEY_free(key);
	BIO_free(pem);
	ERR_clear_error();
	if (is_signed)
		return 0;
	out->len = from;
	return err_set(e, ERR_PERMISSION,
		       "could not sign with `private_key`: %s; "
		       "set the secret to such a key",
		       why);
}
