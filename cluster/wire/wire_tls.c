#include "cluster/wire/wire_tls.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "cluster/wire/wire_cert.h"
#include "proto/limits.h"

static int read_pem_text(FILE *f, const char *path, char **out, struct err *e)
{
	char *text = mem_alloc(LIMIT_TLS_FILE_BYTES + 1);
	size_t len = fread(text, 1, LIMIT_TLS_FILE_BYTES + 1, f);
	int rc = 0;

	if (ferror(f))
		rc = err_set(e, ERR_TLS,
			     "could not read %s: %s; check the path and its "
			     "permissions",
			     path, strerror(errno));
	else if (len > LIMIT_TLS_FILE_BYTES)
		rc = err_set(e, ERR_TLS,
			     "%s is larger than %zu bytes; check that it is "
			     "the intended PEM file",
			     path, LIMIT_TLS_FILE_BYTES);
	else if (memchr(text, '\0', len) || len == 0)
		rc = err_set(e, ERR_TLS,
			     "%s is not a PEM file; check that it is the "
			     "intended file",
			     path);
	if (rc == 0) {
		text[len] = '\0';
		*out = mem_strdup(text);
	}
	explicit_bzero(text, LIMIT_TLS_FILE_BYTES + 1);
	free(text);
	return rc;
}

static int read_pem(const char *path, char **out, struct err *e)
{
	FILE *f = fopen(path, "re");

	if (!f)
		return err_set(e, ERR_TLS,
			       "could not open %s: %s; check the path and its "
			       "permissions",
			       path, strerror(errno));
	/* stdio must keep no copy of a private key. */
	setvbuf(f, NULL, _IONBF, 0);
	int rc = read_pem_text(f, path, out, e);
	fclose(f);
	return rc;
}

static int check_dates(const struct wire_cert *c, const char *path,
		       struct err *e)
{
	struct clock clock = clock_system();
	int64_t now_s = clock_wall_us(&clock) / 1000000;
	char when[CLOCK_TEXT_MAX];

	if (c->not_after_s && now_s > c->not_after_s) {
		clock_format(c->not_after_s * 1000000, when);
		return err_set(e, ERR_TLS,
			       "%s expired at %s; renew it with `synodctl cert "
			       "node`, `cert user` or `cert ca --renew`",
			       path, when);
	}
	if (c->not_before_s && now_s < c->not_before_s) {
		clock_format(c->not_before_s * 1000000, when);
		return err_set(e, ERR_TLS,
			       "%s is not valid before %s; check the clock of "
			       "this host",
			       path, when);
	}
	return 0;
}

/* Read the certificate at the front of a file; *der keeps its bytes. */
static int read_cert(const char *pem, const char *path, struct blob **der,
		     struct wire_cert *cert, struct err *e)
{
	*der = wire_pem_decode(pem, "CERTIFICATE");
	if (!*der || !wire_cert_read(blob_bytes(*der), cert))
		return err_set(e, ERR_TLS,
			       "%s contains no PEM certificate; check that it "
			       "is the intended file",
			       path);
	return check_dates(cert, path, e);
}

/* What the certificates of a CA file say together. */
struct authorities {
	size_t n, n_good;
	int64_t until_s;        /* the last end of all */
	int64_t issuer_until_s; /* and of those that issued our own */
	struct err why;         /* the last one is not good now */
};

static void weigh_ca(struct authorities *all, const struct wire_cert *ca,
		     struct bytes issuer, const char *path)
{
	all->n++;
	all->n_good += check_dates(ca, path, &all->why) == 0;
	if (ca->not_after_s > all->until_s)
		all->until_s = ca->not_after_s;
	if (ca->not_after_s > all->issuer_until_s && issuer.len &&
	    bytes_compare(ca->subject, issuer) == 0)
		all->issuer_until_s = ca->not_after_s;
}

/* While a CA is renewed the file holds the old and the new one, in any order,
 * and mbedTLS tries each. issuer: of our own certificate, or empty. */
static int check_ca(struct wire_pem *pem, struct bytes issuer, struct err *e)
{
	struct authorities all = {0};
	const char *rest = pem->ca;
	struct blob *der;

	while ((der = wire_pem_next(&rest, "CERTIFICATE")) != NULL) {
		struct wire_cert ca;

		if (wire_cert_read(blob_bytes(der), &ca))
			weigh_ca(&all, &ca, issuer, pem->ca_file);
		blob_unref(der);
	}
	if (all.n == 0)
		return err_set(e, ERR_TLS,
			       "%s contains no PEM certificate; check that it "
			       "is the intended file",
			       pem->ca_file);
	if (all.n_good == 0)
		return err_set(e, ERR_TLS, "%s", all.why.text);
	pem->ca_until_s = all.issuer_until_s ? all.issuer_until_s : all.until_s;
	return 0;
}

static int check_private_key(const struct wire_cert *cert,
			     const struct wire_pem *pem, const char *key_file,
			     struct err *e)
{
	struct blob *key = wire_pem_decode(pem->key, "PRIVATE KEY");
	int rc = 0;

	if (!key)
		rc = err_set(e, ERR_TLS,
			     "%s contains no PEM private key; check that it is "
			     "the intended file",
			     key_file);
	else if (strstr(pem->key, "ENCRYPTED"))
		rc = err_set(e, ERR_TLS,
			     "%s is encrypted; use a key without a passphrase "
			     "that only this user can read",
			     key_file);
	else if (!wire_cert_fits_key(cert, blob_bytes(key)))
		rc = err_set(e, ERR_TLS,
			     "the key %s does not match the certificate %s; "
			     "use the key that it was issued for",
			     key_file, pem->cert_file);
	if (key)
		explicit_bzero(key->data, key->len);
	blob_unref(key);
	return rc;
}

static int check_own_cert(struct wire_pem *pem, const struct wire_tls *tls,
			  const char *own_name, struct err *e)
{
	struct wire_cert cert = {0};
	struct blob *der = NULL;
	int rc = read_cert(pem->cert, tls->cert_file, &der, &cert, e);

	pem->cert_until_s = cert.not_after_s;
	if (rc == 0 && pem->key)
		rc = check_private_key(&cert, pem, tls->key_file, e);
	if (rc == 0 && own_name && !wire_cert_has_name(&cert, own_name))
		rc = err_set(e, ERR_TLS,
			     "%s is not issued for %s, so peers would reject "
			     "it; check that it is this node's file, or issue "
			     "one with `synodctl cert node %.*s` (with your "
			     "own CA: put the full name in subjectAltName)",
			     tls->cert_file, own_name,
			     (int)strcspn(own_name, "."), own_name);
	if (rc == 0)
		rc = check_ca(pem, cert.issuer, e);
	blob_unref(der);
	return rc;
}

static int load_pem_files(struct wire_pem *pem, const struct wire_tls *tls,
			  const char *own_name, struct err *e)
{
	if (!tls->ca_file)
		return err_set(e, ERR_TLS,
			       "TLS needs a CA file; set tls.ca in the node "
			       "file, or give --ca");
	pem->ca_file = tls->ca_file;
	pem->cert_file = tls->cert_file;
	if (read_pem(tls->ca_file, &pem->ca, e))
		return e->code;
	if (!tls->cert_file)
		return check_ca(pem, (struct bytes){0}, e);
	if (read_pem(tls->cert_file, &pem->cert, e) ||
	    (tls->key_file && read_pem(tls->key_file, &pem->key, e)))
		return e->code;
	return check_own_cert(pem, tls, own_name, e);
}

int wire_pem_load(struct wire_pem *pem, const struct wire_tls *tls,
		  const char *own_name, struct err *e)
{
	struct err local;

	e = e ? e : &local; /* the code is read back */
	*pem = (struct wire_pem){0};
	if (tls->ca_file && !tls->cert_file != !tls->key_file)
		return err_set(e, ERR_TLS,
			       "TLS needs a certificate and its key; set both "
			       "(tls.cert and tls.key, or --cert and --key)");
	int rc = load_pem_files(pem, tls, own_name, e);
	if (rc)
		wire_pem_clear(pem);
	return rc;
}

static bool has_issuer(const char *authorities, const struct wire_cert *cert)
{
	struct blob *der;
	bool is_found = false;

	while (!is_found &&
	       (der = wire_pem_next(&authorities, "CERTIFICATE"))) {
		struct wire_cert ca;

		is_found = !wire_cert_read(blob_bytes(der), &ca) ||
			   wire_cert_may_be_of(cert, &ca);
		blob_unref(der);
	}
	return is_found;
}

/* Authorities in between stand behind our own certificate, in its file. One
 * that has signed itself is known to the others as it is. */
int wire_pem_check_issuer(const struct wire_pem *pem, struct err *e)
{
	const char *rest = pem->cert;
	struct blob *der;
	bool is_found = false;

	for (bool is_own = true;
	     !is_found && (der = wire_pem_next(&rest, "CERTIFICATE"));
	     is_own = false) {
		struct wire_cert c;

		is_found = !wire_cert_read(blob_bytes(der), &c) ||
			   has_issuer(pem->ca, &c) ||
			   (is_own && wire_cert_may_be_of(&c, &c));
		blob_unref(der);
	}
	if (is_found)
		return 0;
	return err_set(
		e, ERR_TLS,
		"%s is not signed by a CA in %s, so peers that use this CA "
		"file would reject it; reissue it with synodctl cert node",
		pem->cert_file, pem->ca_file);
}

/* A node listens and dials with one certificate. */
static int check_uses(const struct wire_pem *pem, struct err *e)
{
	const char *rest = pem->cert;
	struct blob *der = wire_pem_next(&rest, "CERTIFICATE");
	struct wire_cert c;
	const bool is_one_sided =
		der && wire_cert_read(blob_bytes(der), &c) && c.is_one_sided;

	blob_unref(der);
	return is_one_sided
		       ? err_set(e, ERR_TLS,
				 "%s lacks serverAuth or clientAuth in its "
				 "extendedKeyUsage; peers require both; "
				 "reissue it with synodctl cert node",
				 pem->cert_file)
		       : 0;
}

int wire_pem_check(const struct wire_tls *tls, const char *own_name,
		   struct err *e)
{
	struct wire_pem pem = {0};
	SSL_CTX *context = NULL;
	int rc = load_pem_files(&pem, tls, own_name, e);

	if (rc == 0)
		rc = wire_pem_check_issuer(&pem, e);
	if (rc == 0)
		rc = check_uses(&pem, e);
	if (rc == 0 && pem.key)
		rc = wire_pem_node(&pem, &context, e);
	SSL_CTX_free(context);
	wire_pem_clear(&pem);
	return rc;
}

void wire_pem_clear(struct wire_pem *pem)
{
	if (pem->key)
		explicit_bzero(pem->key, strlen(pem->key));
	free(pem->ca);
	free(pem->cert);
	free(pem->key);
	*pem = (struct wire_pem){0};
}

static int fill_config(nng_tls_config *cfg, const struct wire_pem *pem,
		       struct err *e)
{
	int rv = nng_tls_config_ca_chain(cfg, pem->ca, NULL);

	if (rv)
		return err_set(
			e, ERR_TLS,
			"%s cannot be used as a CA certificate: %s (mbedTLS "
			"rejects unknown critical extensions, such as "
			"nameConstraints); use a CA without them",
			pem->ca_file, nng_strerror(rv));
	rv = nng_tls_config_version(cfg, NNG_TLS_1_2, NNG_TLS_1_3);
	if (rv == 0)
		rv = nng_tls_config_auth_mode(cfg, NNG_TLS_AUTH_MODE_REQUIRED);
	if (rv == 0 && pem->cert)
		rv = nng_tls_config_own_cert(cfg, pem->cert, pem->key, NULL);
	if (rv)
		return err_set(
			e, ERR_TLS,
			"%s or its key cannot be used: %s (ECDSA P-256 and RSA "
			"are supported); reissue it with such a key",
			pem->cert_file ? pem->cert_file : pem->ca_file,
			nng_strerror(rv));
	return 0;
}

static int make_config(nng_tls_mode mode, const struct wire_pem *pem,
		       nng_tls_config **out, struct err *e)
{
	nng_tls_config *cfg;
	int rv = nng_tls_config_alloc(&cfg, mode);

	if (rv)
		return err_set(e, ERR_TLS, "TLS: %s", nng_strerror(rv));
	int rc = fill_config(cfg, pem, e);
	if (rc)
		nng_tls_config_free(cfg);
	else
		*out = cfg;
	return rc;
}

int wire_pem_node(const struct wire_pem *pem, SSL_CTX **out, struct err *e)
{
	nng_tls_config *cfg = NULL;

	if (!pem->cert)
		return err_set(e, ERR_TLS,
			       "a node needs a certificate and its key; set "
			       "tls.cert and tls.key in the node file");
	int rc = make_config(NNG_TLS_MODE_SERVER, pem, &cfg, e);
	if (rc)
		return rc;
	nng_tls_config_free(cfg);
	return wire_ssl_context(pem, "", out, e);
}

int wire_pem_client(const struct wire_pem *pem, const char *server_name,
		    nng_tls_config **out, struct err *e)
{
	nng_tls_config *cfg;
	int rc = make_config(NNG_TLS_MODE_CLIENT, pem, &cfg, e);

	if (rc)
		return rc;
	int rv = nng_tls_config_server_name(cfg, server_name);
	if (rv) {
		nng_tls_config_free(cfg);
		return err_set(e, ERR_TLS,
			       "server name %s cannot be used: %s; check "
			       "--server-name, or the node and cluster names",
			       server_name, nng_strerror(rv));
	}
	*out = cfg;
	return 0;
}

bool wire_tls_is_refusal(int rv)
{
	return rv == NNG_EPEERAUTH || rv == NNG_ECRYPTO;
}
