/* Certificates: read, checked with messages that say what to do, and made into
 * configurations for OpenSSL (nodes) and nng (the admin client). The libraries
 * themselves say little, and only when a peer connects.
 *
 * Any thread. A struct wire_pem holds a private key: clear it soon. */
#ifndef CLUSTER_WIRE_WIRE_TLS_H
#define CLUSTER_WIRE_WIRE_TLS_H

#include <nng/nng.h>
#include <nng/supplemental/tls/tls.h>

#include "base/err.h"
#include "cluster/wire/wire.h"
#include "cluster/wire/wire_ssl.h"

struct wire_pem {
	char *ca, *cert,
		*key; /* NUL-terminated PEM; cert and key may be NULL */
	const char *ca_file, *cert_file; /* borrowed, for messages */
	/* Until when they are good, since 1970; 0: there is none, or it does
	 * not say. Of several CAs: the one that issued cert, else the last. */
	int64_t ca_until_s, cert_until_s;
};

/* ERR_TLS: unreadable, not PEM, expired, key of another certificate, or a
 * certificate for none of the names (own_name; NULL: any). */
int wire_pem_load(struct wire_pem *pem, const struct wire_tls *tls,
		  const char *own_name, struct err *e);
void wire_pem_clear(struct wire_pem *pem);
/* ERR_TLS: its certificate surely leads to none of its CAs. */
int wire_pem_check_issuer(const struct wire_pem *pem, struct err *e);
/* Both checks and those of wire_pem_node, and nothing is kept. The key may be
 * left out; e is not NULL. */
int wire_pem_check(const struct wire_tls *tls, const char *own_name,
		   struct err *e);

/* The context for connections between nodes. ERR_TLS also if Mbed TLS rejects
 * the files, because synodctl and nodes of earlier releases use it. */
int wire_pem_node(const struct wire_pem *pem, SSL_CTX **out, struct err *e);
/* A client accepts only a certificate of the CA that carries server_name:
 * mbedTLS 2.28 checks no name at all when it is told none. */
int wire_pem_client(const struct wire_pem *pem, const char *server_name,
		    nng_tls_config **out, struct err *e);

/* Did a connection end, for this reason of nng's, because one of the two did
 * not show a certificate that the other one believes? Before anything was
 * said: later the same reasons mean damage. */
bool wire_tls_is_refusal(int rv);

#endif
