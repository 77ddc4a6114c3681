#include "connectors/kafka/sasl.h"

#include <stdlib.h>

#include "base/base64.h"
#include "base/check.h"
#include "connectors/common/value/text.h"
#include "connectors/kafka/protocol.h"

#include <openssl/evp.h>

enum {
	/* Fewer iterations would weaken the password; more would block us. */
	ITERATIONS_MIN = 4096,
	ITERATIONS_MAX = 1 << 20,
	SALT_CHARS_MAX = 1024,
	QUOTE_BYTES = 160,
};

#define GS2_HEADER "n,,"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

const char *kafka_sasl_name(enum kafka_mechanism mechanism)
{
	static const char *const names[KAFKA_MECHANISM__N] = {
		"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"};

	return names[mechanism];
}

static void put_text(struct value_buf *buf, const char *text)
{
	value_buf_put(buf, text, strlen(text));
}

/* -- SCRAM ----------------------------------------------------------------- */
struct sasl_digest {
	uint8_t bytes[EVP_MAX_MD_SIZE];
	size_t len;
};

static void put_base64(struct value_buf *buf, const struct sasl_digest *d)
{
	char text[2 * EVP_MAX_MD_SIZE];

	base64_write((struct bytes){d->bytes, d->len}, text);
	value_buf_put(buf, text, base64_len(d->len));
}

static struct sasl_digest hmac(const EVP_MD *hash,
			       const struct sasl_digest *key, struct bytes data)
{
	struct sasl_digest out;

	CHECK(EVP_Q_mac(NULL, "HMAC", NULL, EVP_MD_get0_name(hash), NULL,
			key->bytes, key->len, data.data, data.len, out.bytes,
			sizeof out.bytes, &out.len));
	return out;
}

static void scram_first(struct kafka_sasl *s)
{
	put_text(&s->transcript, "n=");
	for (const char *c = s->user; *c; c++)
		if (*c == '=' || *c == ',')
			put_text(&s->transcript, *c == '=' ? "=3D" : "=2C");
		else
			value_buf_put(&s->transcript, c, 1);
	put_text(&s->transcript, ",r=");
	put_text(&s->transcript, s->nonce);
	put_text(&s->message, GS2_HEADER);
	value_buf_put(&s->message, s->transcript.data, s->transcript.len);
}

/* Removes NAME=VALUE from the front of the list. Empty if it is not there. */
static struct bytes take_attribute(struct bytes *list, uint8_t name)
{
	if (list->len < 2 || list->data[0] != name || list->data[1] != '=')
		return bytes_of_text("");
	const uint8_t *value = list->data + 2, *end = list->data + list->len;
	const uint8_t *comma = memchr(value, ',', (size_t)(end - value));

	list->data = comma ? comma + 1 : end;
	list->len = (size_t)(end - list->data);
	return (struct bytes){value, (size_t)((comma ? comma : end) - value)};
}

static void put_proof(struct kafka_sasl *s, const EVP_MD *hash,
		      const struct sasl_digest *salted)
{
	const struct bytes transcript = value_buf_view(&s->transcript);
	struct sasl_digest proof =
		hmac(hash, salted, bytes_of_text("Client Key"));
	struct sasl_digest stored = {.len = proof.len};

	CHECK(EVP_Digest(proof.bytes, proof.len, stored.bytes, NULL, hash,
			 NULL));
	const struct sasl_digest signature = hmac(hash, &stored, transcript);
	const struct sasl_digest server_key =
		hmac(hash, salted, bytes_of_text("Server Key"));
	const struct sasl_digest expected = hmac(hash, &server_key, transcript);

	for (size_t i = 0; i < proof.len; i++)
		proof.bytes[i] ^= signature.bytes[i];
	put_text(&s->message, ",p=");
	put_base64(&s->message, &proof);
	put_base64(&s->final_challenge, &expected);
}

static int scram_final(struct kafka_sasl *s, struct bytes challenge,
		       struct err *e)
{
	const EVP_MD *hash = s->mechanism == KAFKA_SCRAM_SHA_256 ? EVP_sha256()
								 : EVP_sha512();
	struct bytes rest = challenge;
	const struct bytes nonce = take_attribute(&rest, 'r');
	const struct bytes salt_text = take_attribute(&rest, 's');
	struct sasl_digest salted = {.len = (size_t)EVP_MD_get_size(hash)};
	uint8_t salt[SALT_CHARS_MAX];
	uint64_t iterations = 0;
	size_t salt_len = 0;

	if (nonce.len <= strlen(s->nonce) ||
	    memcmp(nonce.data, s->nonce, strlen(s->nonce)) != 0 ||
	    salt_text.len > sizeof salt ||
	    !base64_read(salt_text, salt, &salt_len) ||
	    text_read_u64(take_attribute(&rest, 'i'), &iterations) ||
	    iterations < ITERATIONS_MIN || iterations > ITERATIONS_MAX)
		return err_set(e, ERR_PERMISSION,
			       "the broker's SCRAM challenge is invalid");
	CHECK(PKCS5_PBKDF2_HMAC(s->secret, -1, salt, (int)salt_len,
				(int)iterations, hash, (int)salted.len,
				salted.bytes));
	put_text(&s->message, "c=biws,r="); /* GS2_HEADER in base64 */
	value_buf_put(&s->message, nonce.data, nonce.len);
	put_text(&s->transcript, ",");
	value_buf_put(&s->transcript, challenge.data, challenge.len);
	put_text(&s->transcript, ",");
	value_buf_put(&s->transcript, s->message.data, s->message.len);
	put_proof(s, hash, &salted);
	explicit_bzero(&salted, sizeof salted);
	return 1;
}

static int scram_verify(const struct kafka_sasl *s, struct bytes challenge,
			struct err *e)
{
	if (bytes_compare(take_attribute(&challenge, 'v'),
			  value_buf_view(&s->final_challenge)) != 0)
		return err_set(
			e, ERR_PERMISSION,
			"the broker did not prove that it knows the password");
	return 0;
}

/* -- OAUTHBEARER ----------------------------------------------------------- */
bool kafka_sasl_are_extensions(const char *text)
{
	for (;; text++) {
		const size_t len = strspn(text, LETTERS);

		if (len == 0 || text[len] != '=' || !strncmp(text, "auth=", 5))
			return false;
		for (text += len; *text && *text != ','; text++)
			if (*text < ' ' || *text > '~')
				return false;
		if (!*text)
			return true;
	}
}

static int oauth_first(struct kafka_sasl *s, struct err *e)
{
	if (s->secret[strspn(s->secret, LETTERS "0123456789-._~+/=")])
		return err_set(
			e, ERR_PERMISSION,
			"the token contains a space, a line break or another invalid character");
	put_text(&s->message, GS2_HEADER "\001auth=Bearer ");
	put_text(&s->message, s->secret);
	if (s->extensions)
		put_text(&s->message, "\001");
	for (const char *c = s->extensions; c && *c; c++)
		value_buf_put(&s->message, *c == ',' ? "\001" : c, 1);
	put_text(&s->message, "\001\001");
	return 1;
}

/* -- the exchange ---------------------------------------------------------- */
static void wipe_message(struct kafka_sasl *s)
{
	if (s->message.data)
		explicit_bzero(s->message.data, s->message.len);
	s->message.len = 0;
}

int kafka_sasl_step(struct kafka_sasl *s, struct bytes challenge, struct err *e)
{
	const unsigned step = s->n_steps++;
	char text[QUOTE_BYTES];

	wipe_message(s);
	if (s->mechanism == KAFKA_PLAIN && step == 0) {
		value_buf_put(&s->message, "", 1);
		value_buf_put(&s->message, s->user, strlen(s->user) + 1);
		put_text(&s->message, s->secret);
		return 1;
	}
	if (s->mechanism == KAFKA_PLAIN)
		return 0;
	if (s->mechanism == KAFKA_OAUTHBEARER && step == 0)
		return oauth_first(s, e);
	if (s->mechanism == KAFKA_OAUTHBEARER)
		return challenge.len == 0
			       ? 0
			       : err_set(e, ERR_PERMISSION,
					 "the broker rejected the token: %s",
					 kafka_printable(challenge, text,
							 sizeof text));
	if (step == 0) {
		scram_first(s);
		return 1;
	}
	return step == 1 ? scram_final(s, challenge, e)
			 : scram_verify(s, challenge, e);
}

void kafka_sasl_clear(struct kafka_sasl *s)
{
	wipe_message(s);
	value_buf_free(&s->message);
	value_buf_free(&s->transcript);
	value_buf_free(&s->final_challenge);
}
