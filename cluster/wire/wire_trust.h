/* Trust: the certificates that a wire uses, as configurations for nng: one for
 * its listeners, and one for each node that it dials, made when it is needed.
 *
 * nng 1.5.2 reads the configuration of a dialer or listener without a lock
 * while it connects: so each one lives until wire_trust_clear. Owner's thread.
 */
#ifndef CLUSTER_WIRE_WIRE_TRUST_H
#define CLUSTER_WIRE_WIRE_TRUST_H

#include "cluster/wire/wire_tls.h"
#include "proto/limits.h"

struct wire_trusted {
	char node[LIMIT_NAME_BYTES + 1]; /* who is dialed; "": the listeners */
	nng_tls_config *config;
};

/* Zeros: nothing is loaded. */
struct wire_trust {
	char cluster[LIMIT_NAME_BYTES + 1];
	struct wire_pem pem; /* the newest */
	struct wire_trusted *list;
	size_t n;
	size_t first; /* of those made of the newest: the listeners' */
};

/* Reads the files for that node. After a failure those before stay in use. */
int wire_trust_load(struct wire_trust *t, const struct wire_tls *tls,
		    const char *node, const char *cluster, struct err *e);
void wire_trust_clear(struct wire_trust *t);
/* Lent. NULL: nothing is loaded. */
nng_tls_config *wire_trust_server(const struct wire_trust *t);
/* Lends one that believes only that node's certificate. */
int wire_trust_client(struct wire_trust *t, const char *node,
		      nng_tls_config **out, struct err *e);

#endif
