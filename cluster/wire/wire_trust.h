/* The certificates that a wire currently uses. Owner's thread. */
#ifndef CLUSTER_WIRE_WIRE_TRUST_H
#define CLUSTER_WIRE_WIRE_TRUST_H

#include "cluster/wire/wire.h"
#include "cluster/wire/wire_ssl.h"
#include "proto/limits.h"

/* Zeros: nothing is loaded. */
struct wire_trust {
	char cluster[LIMIT_NAME_BYTES + 1];
	SSL_CTX *context;
	int64_t ca_until_s, cert_until_s;
};

/* Reads the files for that node. After a failure those before stay in use. Open
 * connections are not affected. */
int wire_trust_load(struct wire_trust *t, const struct wire_tls *tls,
		    const char *node, const char *cluster, struct err *e);
void wire_trust_clear(struct wire_trust *t);
/* Each returns a new connection's TLS state, or NULL if nothing is loaded. A
 * client accepts only that node's certificate. */
SSL *wire_trust_server(const struct wire_trust *t);
SSL *wire_trust_client(const struct wire_trust *t, const char *node);

#endif
