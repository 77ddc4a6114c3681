/* Signature: HMAC-SHA256 as webhooks carry it, in and out. It knows no header
 * and no template. Copies of a key are wiped before a call returns.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_HTTP_SIGNATURE_H
#define CONNECTORS_HTTP_SIGNATURE_H

#include "base/bytes.h"
#include "base/err.h"

enum {
	SIGNATURE_BYTES = 32,
	SIGNATURE_HEX_LEN = 64,
	SIGNATURE_BASE64_LEN = 44,
	/* Holds each of the texts below, and its NUL. */
	SIGNATURE_TEXT_MAX = 72,
	/* What stands behind "whsec_", decoded. Refused beyond. */
	SIGNATURE_KEY_MAX = 192,
};

struct signature {
	uint8_t bytes[SIGNATURE_BYTES];
};

/* Of the pieces, one behind the other; the key is taken as it is. */
struct signature signature_make(struct bytes key, const struct bytes *pieces,
				size_t n);
/* Likewise with a secret as people are given it: behind "whsec_" the key stands
 * in base64, any other secret is the key. ERR_INVALID: it is empty, or what
 * stands behind "whsec_" is no base64. */
int signature_with_secret(struct bytes secret, const struct bytes *pieces,
			  size_t n, struct signature *out, struct err *e);
/* Takes as long wherever they differ. */
bool signature_equal(const struct signature *a, const struct signature *b);

void signature_write_hex(const struct signature *s,
			 char out[SIGNATURE_TEXT_MAX]);
void signature_write_base64(const struct signature *s,
			    char out[SIGNATURE_TEXT_MAX]);
/* False: the text, taken whole, is none. Hex may be of either case. */
bool signature_read_hex(struct bytes text, struct signature *out);
bool signature_read_base64(struct bytes text, struct signature *out);

/* A message by Standard Webhooks. */
struct signature_message {
	const char *id; /* the header webhook-id */
	int64_t time_s; /* the header webhook-timestamp */
	struct bytes body;
};
/* Its header webhook-signature: "v1," and base64. Fails as with_secret. */
int signature_standard(struct bytes secret, const struct signature_message *m,
		       char out[SIGNATURE_TEXT_MAX], struct err *e);

#endif
