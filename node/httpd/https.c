#include "node/httpd/https.h"

#include <errno.h>
#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <microhttpd.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/thread.h"

/* A certificate with its key. Counted, and never changed. */
struct https_pair {
	atomic_uint refs;
	gnutls_certificate_credentials_t credentials;
	int64_t until_s;
};

struct https {
	pthread_mutex_t lock;
	struct https_pair *newest; /* the owner writes it under the lock */
};

void https_leave(struct https_pair *pair)
{
	if (!pair || atomic_fetch_sub(&pair->refs, 1) > 1)
		return;
	gnutls_certificate_free_credentials(pair->credentials);
	free(pair);
}

static int find_first_end(struct https_pair *pair)
{
	gnutls_x509_crt_t *chain = NULL;
	unsigned n = 0;
	const int rc = gnutls_certificate_get_x509_crt(pair->credentials, 0,
						       &chain, &n);

	if (rc < 0)
		return rc;
	for (unsigned i = 0; i < n; i++) {
		const int64_t until_s =
			gnutls_x509_crt_get_expiration_time(chain[i]);
		if (i == 0 || until_s < pair->until_s)
			pair->until_s = until_s;
		gnutls_x509_crt_deinit(chain[i]);
	}
	gnutls_free(chain);
	return 0;
}

int https_renew(struct https *h, const char *cert, const char *key,
		struct err *e)
{
	const char *const files[] = {cert, key};

	for (size_t i = 0; i < 2; i++)
		if (access(files[i], R_OK))
			return err_set(e, ERR_TLS, "%s: %s", files[i],
				       strerror(errno));
	struct https_pair *pair = mem_zero(1, sizeof *pair);
	pair->refs = 1;
	CHECK(gnutls_certificate_allocate_credentials(&pair->credentials) == 0);
	int rc = gnutls_certificate_set_x509_key_file(pair->credentials, cert,
						      key, GNUTLS_X509_FMT_PEM);
	if (rc >= 0)
		rc = find_first_end(pair);
	if (rc < 0) {
		https_leave(pair);
		return err_set(
			e, ERR_TLS,
			"%s and %s must be a PEM certificate and its key without a passphrase: %s",
			cert, key, gnutls_strerror(rc));
	}
	struct https_pair *old = h->newest;
	thread_lock(&h->lock);
	h->newest = pair;
	thread_unlock(&h->lock);
	https_leave(old);
	return 0;
}

int https_open(struct https **out, const char *cert, const char *key,
	       struct err *e)
{
	struct https *h = mem_zero(1, sizeof *h);

	CHECK(pthread_mutex_init(&h->lock, NULL) == 0);
	const int rc = https_renew(h, cert, key, e);
	if (rc)
		https_close(h);
	else
		*out = h;
	return rc;
}

void https_close(struct https *h)
{
	if (!h)
		return;
	https_leave(h->newest);
	pthread_mutex_destroy(&h->lock);
	free(h);
}

int64_t https_until_s(const struct https *h)
{
	return h ? h->newest->until_s : 0;
}

unsigned https_flags(const struct https *h)
{
	return h ? MHD_USE_TLS : 0;
}

/* The library does not start without a certificate or a way to get one. This
 * is asked only for a connection that was not greeted. */
static int find_no_certificate(gnutls_session_t session,
			       const gnutls_datum_t *authorities,
			       int n_authorities,
			       const gnutls_pk_algorithm_t *algorithms,
			       int n_algorithms, gnutls_pcert_st **chain,
			       unsigned *n_chain, gnutls_privkey_t *key)
{
	return -1;
}

const struct MHD_OptionItem *https_options(const struct https *h)
{
	static char versions[] = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";
	static const struct MHD_OptionItem options[] = {
		{MHD_OPTION_HTTPS_CERT_CALLBACK, 0,
		 __extension__(void *) find_no_certificate},
		{MHD_OPTION_HTTPS_PRIORITIES, 0, versions},
		{MHD_OPTION_END, 0, NULL}};

	return h ? options : options + 2;
}

struct https_pair *https_greet(struct https *h, struct MHD_Connection *c)
{
	if (!h)
		return NULL;
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(c, MHD_CONNECTION_INFO_GNUTLS_SESSION);
	CHECK(info && info->tls_session);
	thread_lock(&h->lock);
	struct https_pair *pair = h->newest;
	pair->refs++;
	thread_unlock(&h->lock);
	CHECK(gnutls_credentials_set(info->tls_session, GNUTLS_CRD_CERTIFICATE,
				     pair->credentials) == 0);
	return pair;
}
