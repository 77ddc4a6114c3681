/* Envelope: a text sealed for one public key. Anybody can make one, only who
 * has the private key opens it. X25519 with a key pair for this envelope alone,
 * SHA-256 of what they share and of both public keys, AES-256-GCM under that.
 *
 *    0  32 bytes public key of the envelope
 *   32  the text, filled up with zeros to a multiple of 64 bytes, encrypted
 *  end  16 bytes tag, over it and the context
 *
 * The context says what the text is for, and is not stored. Any thread. */
#ifndef CLUSTER_SEAL_ENVELOPE_H
#define CLUSTER_SEAL_ENVELOPE_H

#include "base/bytes.h"
#include "base/err.h"

enum {
	ENVELOPE_KEY_BYTES = 32,
	ENVELOPE_TEXT_MAX = 4096, /* LIMIT_SECRET_BYTES */
	ENVELOPE_BYTES_MAX = ENVELOPE_KEY_BYTES + ENVELOPE_TEXT_MAX + 16,
};

struct envelope_pair {
	uint8_t private_key[ENVELOPE_KEY_BYTES], public_key[ENVELOPE_KEY_BYTES];
};

/* Any 32 random bytes are a private key; this computes the public one. */
int envelope_complete(struct envelope_pair *pair, struct err *e);

/* The text has 1 to ENVELOPE_TEXT_MAX bytes, and no NUL. Gives a blob; NULL
 * when that is no public key. */
struct blob *envelope_seal(const uint8_t public_key[ENVELOPE_KEY_BYTES],
			   struct bytes context, struct bytes text);
/* The text with a NUL behind it. ERR_CORRUPT: it was sealed for another key or
 * context, or changed. The caller wipes the text. */
int envelope_open(const struct envelope_pair *pair, struct bytes context,
		  struct bytes sealed, char text[ENVELOPE_TEXT_MAX + 1]);

#endif
