#include "bench/api/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/evp.h>
#include <openssl/hmac.h>

enum { KEY_TEXT_MAX = 256, AGE_S_MAX = 300 };

/* Behind "whsec_" the key stands in base64; any other text is the key. Returns
 * its length. */
static int read_key(const char *secret, uint8_t key[KEY_TEXT_MAX])
{
	size_t len = strlen(secret);
	CHECK(len < KEY_TEXT_MAX);
	if (strncmp(secret, "whsec_", 6) != 0) {
		memcpy(key, secret, len + 1);
		return (int)len;
	}
	int n = EVP_DecodeBlock(key, (const uint8_t *)secret + 6, (int)len - 6);
	CHECK(n >= 0);
	return n - (secret[len - 1] == '=') - (secret[len - 2] == '=');
}

static bool is_signed(const struct mock *m, const struct exchange *x)
{
	const char *id = exchange_header(x, "webhook-id");
	const char *time = exchange_header(x, "webhook-timestamp");
	const char *given = exchange_header(x, "webhook-signature");
	if (!id || !time || !given)
		return false;
	int64_t time_s = strtoll(time, NULL, 10),
		now_s = store_now_ms(m) / 1000;
	if (time_s < now_s - AGE_S_MAX || time_s > now_s + AGE_S_MAX)
		return false;
	uint8_t key[KEY_TEXT_MAX], sum[32];
	int key_len = read_key(m->cfg.receiver_secret, key);
	char *text, wanted[64] = "v1,";
	int len = asprintf(&text, "%s.%s.%s", id, time, x->body);
	CHECK(len >= 0);
	CHECK(HMAC(EVP_sha256(), key, key_len, (const uint8_t *)text,
		   (size_t)len, sum, NULL));
	free(text);
	EVP_EncodeBlock((uint8_t *)wanted + 3, sum, sizeof sum);
	return strstr(given, wanted);
}

void receiver_answer(struct mock *m, struct exchange *x)
{
	if (m->cfg.receiver_secret && !is_signed(m, x)) {
		m->truth.n_badly_signed++;
		exchange_refuse(x, 401, "the signature does not fit");
	} else if (faults_refuse(&m->faults, x->json)) {
		exchange_refuse(x, 422, "a value is not allowed");
	} else {
		exchange_answer(x, 204, NULL);
	}
	json_array_append_new(m->received,
			      json_pack("{ss?sssO?si}", "id",
					exchange_header(x, "webhook-id"),
					"path", x->path, "body", x->json,
					"status", (int)x->status));
}
