/* The client's side of the SASL mechanisms PLAIN (RFC 4616), SCRAM (RFC 5802)
 * and OAUTHBEARER (RFC 7628). Pure; any thread. */
#ifndef CONNECTORS_KAFKA_SASL_H
#define CONNECTORS_KAFKA_SASL_H

#include "base/err.h"
#include "proto/value.h"

enum kafka_mechanism {
	KAFKA_PLAIN,
	KAFKA_SCRAM_SHA_256,
	KAFKA_SCRAM_SHA_512,
	KAFKA_OAUTHBEARER,
	KAFKA_MECHANISM__N
};

/* One exchange. */
struct kafka_sasl {
	/* -- set by the caller, and borrowed -- */
	enum kafka_mechanism mechanism;
	const char *user, *secret;
	const char *nonce;      /* for SCRAM: printable, without a comma */
	const char *extensions; /* for OAUTHBEARER; may be NULL */

	struct value_buf message; /* the next one to send */
	struct value_buf transcript, final_challenge;
	unsigned n_steps;
};

/* The name by which the brokers know it. */
const char *kafka_sasl_name(enum kafka_mechanism mechanism);
/* Whether the text is a valid list of the form key=value,key=value. */
bool kafka_sasl_are_extensions(const char *text);

/* Takes the server's last message, which is empty at first. Returns 1 if
 * s->message must be sent, 0 if the exchange has succeeded, or ERR_PERMISSION.
 */
int kafka_sasl_step(struct kafka_sasl *s, struct bytes challenge,
		    struct err *e);
void kafka_sasl_clear(struct kafka_sasl *s);

#endif
