#include "cluster/wire/wire_ssl.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/wire/wire_tls.h"
#include "proto/limits.h"

/* While a CA is being replaced, two of them can have the same name. Without key
 * IDs in the certificates, OpenSSL by itself would try only one. */
static int is_issued_by(X509_STORE_CTX *ctx, X509 *cert, X509 *issuer)
{
	EVP_PKEY *key = X509_get0_pubkey(issuer);

	ERR_set_mark();
	const bool is = key && X509_check_issued(issuer, cert) == X509_V_OK &&
			X509_verify(cert, key) == 1;
	ERR_pop_to_mark();
	return is;
}

static bool trust_authorities(SSL_CTX *context, const char *pem)
{
	X509_STORE *store = SSL_CTX_get_cert_store(context);
	BIO *in = BIO_new_mem_buf(pem, -1);
	bool is_good = false;
	X509 *ca;

	while ((ca = PEM_read_bio_X509(in, NULL, NULL, NULL))) {
		is_good |= X509_STORE_add_cert(store, ca) == 1;
		X509_free(ca);
	}
	BIO_free(in);
	X509_STORE_set_check_issued(store, is_issued_by);
	/* Every certificate in the file is trusted, not only a root. */
	return is_good &&
	       X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
}

/* Intermediate CAs follow the certificate in its file. */
static bool use_certificate(SSL_CTX *context, const char *pem)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	X509 *cert = PEM_read_bio_X509(in, NULL, NULL, NULL);
	bool is_good = cert && SSL_CTX_use_certificate(context, cert) == 1;

	X509_free(cert);
	while (is_good && (cert = PEM_read_bio_X509(in, NULL, NULL, NULL))) {
		is_good = SSL_CTX_add1_chain_cert(context, cert) == 1;
		X509_free(cert);
	}
	BIO_free(in);
	return is_good;
}

static bool use_key(SSL_CTX *context, const char *pem)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, NULL);
	bool is_good = key && SSL_CTX_use_PrivateKey(context, key) == 1;

	EVP_PKEY_free(key);
	BIO_free(in);
	return is_good && SSL_CTX_check_private_key(context) == 1;
}

static SSL_CTX *new_context(void)
{
	SSL_CTX *context = SSL_CTX_new(TLS_method());

	CHECK(context);
	CHECK(SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1);
	SSL_CTX_set_options(context, SSL_OP_NO_TICKET |
					     SSL_OP_NO_RENEGOTIATION |
					     SSL_OP_CIPHER_SERVER_PREFERENCE |
					     SSL_OP_IGNORE_UNEXPECTED_EOF);
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_num_tickets(context, 0);
	SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
	SSL_CTX_set_verify(context,
			   SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
			   NULL);
	return context;
}

static int fill_context(SSL_CTX *context, const struct wire_pem *pem,
			const char *use, struct err *e)
{
	if (!trust_authorities(context, pem->ca))
		return err_set(e, ERR_TLS,
			       "%s cannot be used as a CA certificate; "
			       "check it with synodctl cert check",
			       pem->ca_file);
	if (use_certificate(context, pem->cert) && use_key(context, pem->key))
		return 0;
	const char *why = ERR_reason_error_string(ERR_peek_last_error());
	return err_set(
		e, ERR_TLS,
		"%s or its key cannot be used%s: %s (ECDSA P-256 and RSA are supported); "
		"reissue it with such a key",
		pem->cert_file, use, why ? why : "rejected by OpenSSL");
}

int wire_ssl_context(const struct wire_pem *pem, const char *use, SSL_CTX **out,
		     struct err *e)
{
	SSL_CTX *context = new_context();
	const int rc = fill_context(context, pem, use, e);

	ERR_clear_error();
	if (rc)
		SSL_CTX_free(context);
	else
		*out = context;
	return rc;
}

/* The wildcard is compared as text, because OpenSSL's own matching rejects
 * labels with an underscore, which Mbed TLS accepts. */
SSL *wire_ssl_client(SSL_CTX *context, const char *name)
{
	SSL *ssl = SSL_new(context);
	const char *domain = strchr(name, '.');
	char wildcard[LIMIT_ADDRESS_BYTES + 1];

	CHECK(ssl && domain);
	snprintf(wildcard, sizeof wildcard, "*%s", domain);
	SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_WILDCARDS);
	CHECK(SSL_set1_host(ssl, name) == 1);
	CHECK(SSL_add1_host(ssl, wildcard) == 1);
	SSL_set_connect_state(ssl);
	return ssl;
}

SSL *wire_ssl_server(SSL_CTX *context)
{
	SSL *ssl = SSL_new(context);

	CHECK(ssl);
	SSL_set_accept_state(ssl);
	return ssl;
}
