/* OpenSSL contexts for the connections between nodes and for the admin
 * endpoint. Any thread. */
#ifndef CLUSTER_WIRE_WIRE_SSL_H
#define CLUSTER_WIRE_WIRE_SSL_H

#include <openssl/ssl.h>

#include "base/err.h"

struct wire_pem;

/* A context for either end of a connection. It requires a certificate of the CA
 * from the other end, and never resumes a session. pem has a certificate and a
 * key. use completes "cannot be used" in the message of an ERR_TLS. Free the
 * result with SSL_CTX_free; its connections keep their own reference. */
int wire_ssl_context(const struct wire_pem *pem, const char *use, SSL_CTX **out,
		     struct err *e);
/* A client that accepts only a certificate for this DNS name, or for a wildcard
 * in place of its first label. */
SSL *wire_ssl_client(SSL_CTX *context, const char *name);
SSL *wire_ssl_server(SSL_CTX *context);

#endif
