/* What the files behind cert.h share. */
#ifndef NODE_CERT_CERT_INNER_H
#define NODE_CERT_CERT_INNER_H

#include <openssl/x509.h>

#include "node/cert/cert.h"

/* All certificates of a file, at least one; for cert_list_free. */
int cert_read_list(const char *path, STACK_OF(X509) * *out, struct err *e);
void cert_list_free(STACK_OF(X509) * list);
/* Gives a key. Nobody is asked for a pass phrase. */
int cert_read_key(const char *path, EVP_PKEY **out, struct err *e);
void cert_describe(X509 *cert, struct cert_facts *out);

struct cert_signer {
	STACK_OF(X509) * list; /* all of ca.crt */
	X509 *cert;            /* the one of them that has the key */
	EVP_PKEY *key;
};
int cert_signer_open(struct cert_signer *s, const char *dir, struct err *e);
void cert_signer_close(struct cert_signer *s);

#endif
