#include "connectors/http/signature.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/check.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

static const char KEY_PREFIX[] = "whsec_";
static const char HEX[] = "0123456789abcdef";

/* -- texts ----------------------------------------------------------------- */
/* The worth of a digit; -1: it is none of these. */
static int digit_of(const char *digits, uint8_t c)
{
	const char *at = c ? strchr(digits, c) : NULL;
	return at ? (int)(at - digits) : -1;
}

void signature_write_hex(const struct signature *s,
			 char out[SIGNATURE_TEXT_MAX])
{
	for (size_t i = 0; i < SIGNATURE_BYTES; i++) {
		out[2 * i] = HEX[s->bytes[i] >> 4];
		out[2 * i + 1] = HEX[s->bytes[i] & 15];
	}
	out[SIGNATURE_HEX_LEN] = '\0';
}

void signature_write_base64(const struct signature *s,
			    char out[SIGNATURE_TEXT_MAX])
{
	base64_write((struct bytes){s->bytes, SIGNATURE_BYTES}, out);
	out[SIGNATURE_BASE64_LEN] = '\0';
}

bool signature_read_hex(struct bytes text, struct signature *out)
{
	if (text.len != SIGNATURE_HEX_LEN)
		return false;
	struct signature s = {{0}};
	for (size_t i = 0; i < text.len; i++) {
		uint8_t c = text.data[i];
		int digit =
			c >= 'A' && c <= 'F' ? c - 'A' + 10 : digit_of(HEX, c);
		if (digit < 0)
			return false;
		s.bytes[i / 2] = (uint8_t)(s.bytes[i / 2] << 4 | digit);
	}
	*out = s;
	return true;
}

bool signature_read_base64(struct bytes text, struct signature *out)
{
	uint8_t bytes[SIGNATURE_BASE64_LEN];
	size_t len;

	if (text.len > sizeof bytes || !base64_read(text, bytes, &len) ||
	    len != SIGNATURE_BYTES)
		return false;
	memcpy(out->bytes, bytes, len);
	return true;
}

/* -- signing --------------------------------------------------------------- */
struct signature signature_make(struct bytes key, const struct bytes *pieces,
				size_t n)
{
	char digest[] = "SHA256";
	OSSL_PARAM params[] = {
		OSSL_PARAM_construct_utf8_string("digest", digest, 0),
		OSSL_PARAM_construct_end()};
	/* These fail only where memory is out. A key of NULL would mean "the
	 * one from before". */
	EVP_MAC *mac = EVP_MAC_fetch(NULL, "HMAC", NULL);
	CHECK(mac);
	EVP_MAC_CTX *ctx = EVP_MAC_CTX_new(mac);
	CHECK(ctx);
	int is_done = EVP_MAC_init(
		ctx, key.len ? key.data : (const uint8_t *)"", key.len, params);
	for (size_t i = 0; is_done && i < n; i++)
		if (pieces[i].len)
			is_done = EVP_MAC_update(ctx, pieces[i].data,
						 pieces[i].len);
	struct signature s = {{0}};
	size_t len = 0;
	is_done = is_done && EVP_MAC_final(ctx, s.bytes, &len, sizeof s.bytes);
	EVP_MAC_CTX_free(ctx);
	EVP_MAC_free(mac);
	CHECK(is_done && len == sizeof s.bytes);
	return s;
}

int signature_with_secret(struct bytes secret, const struct bytes *pieces,
			  size_t n, struct signature *out, struct err *e)
{
	size_t skip = sizeof KEY_PREFIX - 1;
	if (!secret.len)
		return err_set(
			e, ERR_INVALID,
			"the webhook secret is empty, so anyone could forge a signature; "
			"set it with synodctl secret set NAME");
	if (secret.len < skip || memcmp(secret.data, KEY_PREFIX, skip) != 0) {
		*out = signature_make(secret, pieces, n);
		return 0;
	}
	uint8_t key[SIGNATURE_KEY_MAX];
	struct bytes text = {secret.data + skip, secret.len - skip};
	size_t len = 0;
	if (text.len <= base64_len(sizeof key) &&
	    base64_read(text, key, &len) && len)
		*out = signature_make((struct bytes){key, len}, pieces, n);
	OPENSSL_cleanse(key, sizeof key);
	return len ? 0
		   : err_set(e, ERR_INVALID,
			     "the webhook secret starts with %s but is not followed by a base64 key of 1 to %d bytes; "
			     "copy it again and store it with synodctl secret set NAME",
			     KEY_PREFIX, SIGNATURE_KEY_MAX);
}

bool signature_equal(const struct signature *a, const struct signature *b)
{
	return CRYPTO_memcmp(a->bytes, b->bytes, SIGNATURE_BYTES) == 0;
}

int signature_standard(struct bytes secret, const struct signature_message *m,
		       char out[SIGNATURE_TEXT_MAX], struct err *e)
{
	char time[24];
	(void)snprintf(time, sizeof time, ".%" PRId64 ".", m->time_s);
	const struct bytes pieces[] = {bytes_of_text(m->id),
				       bytes_of_text(time), m->body};
	struct signature s = {{0}};
	int rc = signature_with_secret(secret, pieces, 3, &s, e);
	if (rc)
		return rc;
	char text[SIGNATURE_TEXT_MAX];
	signature_write_base64(&s, text);
	(void)snprintf(out, SIGNATURE_TEXT_MAX, "v1,%.*s", SIGNATURE_BASE64_LEN,
		       text);
	return 0;
}
