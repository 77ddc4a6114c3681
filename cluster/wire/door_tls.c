#include "cluster/wire/door_tls.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cluster/wire/wire_ssl.h"
#include "cluster/wire/wire_tls.h"
#include "proto/role.h"

/* -- what a certificate says ----------------------------------------------- */
/* Names stand in logs and on terminals: what is no character there becomes a
 * question mark, and the cut is where a character begins. */
static void put_entry(const X509_NAME *subject, int at, char *buf, size_t cap)
{
	unsigned char *text = NULL;
	int got = ASN1_STRING_to_UTF8(
		&text,
		X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
	size_t all = got > 0 ? (size_t)got : 0, len = all < cap ? all : cap - 1;

	while (len > 0 && len < all && (text[len] & 0xc0) == 0x80)
		len--;
	for (size_t i = 0; i < len; i++)
		buf[i] = (char)(iscntrl(text[i]) ? '?' : text[i]);
	buf[len] = '\0';
	OPENSSL_free(text);
}

/* Of several the least. */
static enum role role_of_subject(const X509_NAME *subject)
{
	enum role least = ROLE_NONE;
	char unit[LIMIT_NAME_BYTES + 1];

	for (int at = -1;
	     (at = X509_NAME_get_index_by_NID(
		      subject, NID_organizationalUnitName, at)) >= 0;) {
		put_entry(subject, at, unit, sizeof(unit));
		enum role role = role_named(unit);
		if (role && (!least || role < least))
			least = role;
	}
	return least;
}

/* A name with a leading dot stands for all names in that domain. */
static bool has_dns_name(X509 *cert, const char *name)
{
	return X509_check_host(cert, name, 0,
			       X509_CHECK_FLAG_NEVER_CHECK_SUBJECT |
				       X509_CHECK_FLAG_NO_WILDCARDS,
			       NULL) == 1;
}

/* Whether it has a name NODE.CLUSTER.synod in the same cluster as ours. */
static bool is_node(X509 *cert, X509 *own)
{
	char *name = NULL;

	if (!own || X509_check_host(own, ".synod", 0, 0, &name) != 1)
		return false;
	const bool is_same = has_dns_name(cert, strchr(name, '.'));

	OPENSSL_free(name);
	return is_same;
}

static bool put_serial(const X509 *cert, char out[CALLER_SERIAL_MAX + 1])
{
	const ASN1_INTEGER *serial = X509_get0_serialNumber(cert);
	const uint8_t *bytes = ASN1_STRING_get0_data(serial);
	size_t len = (size_t)ASN1_STRING_length(serial);
	char digits[CALLER_SERIAL_MAX + 1] = "0";

	if (len > CALLER_SERIAL_MAX / 2)
		return false;
	for (size_t i = 0; i < len; i++)
		snprintf(digits + 2 * i, 3, "%02X", bytes[i]);
	return role_read_serial(digits, out);
}

static bool read_caller(X509 *cert, struct caller *out)
{
	const X509_NAME *subject = X509_get_subject_name(cert);
	int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
	struct tm end = {0};

	out->kind = CALLER_CERTIFICATE;
	out->role = role_of_subject(subject);
	/* Helm can generate certificates, but cannot set their OU. */
	if (!out->role && has_dns_name(cert, "admin.role.synod.invalid"))
		out->role = ROLE_ADMIN;
	if (!put_serial(cert, out->serial) ||
	    !ASN1_TIME_to_tm(X509_get0_notAfter(cert), &end))
		return false;
	out->until_s = timegm(&end);
	if (at >= 0)
		put_entry(subject, at, out->name, sizeof(out->name));
	if (!out->name[0])
		snprintf(out->name, sizeof(out->name), "serial %.50s",
			 out->serial);
	return true;
}

bool door_tls_caller(SSL *ssl, struct caller *out)
{
	X509 *cert = SSL_get0_peer_certificate(ssl);

	out->is_node = cert && is_node(cert, SSL_get_certificate(ssl));
	return cert && read_caller(cert, out);
}

int door_read_certificate(const char *path, struct caller *out, struct err *e)
{
	BIO *in = BIO_new_file(path, "r");
	X509 *cert = in ? PEM_read_bio_X509(in, NULL, NULL, NULL) : NULL;
	int rc = 0;

	*out = (struct caller){0};
	if (!in)
		rc = err_set(
			e, ERR_NOTFOUND,
			"could not read %s; check its path and permissions",
			path);
	else if (!cert || !read_caller(cert, out))
		rc = err_set(e, ERR_INVALID,
			     "%s contains no PEM certificate; "
			     "check that it is the intended file",
			     path);
	X509_free(cert);
	BIO_free(in);
	ERR_clear_error();
	return rc;
}

/* -- our own --------------------------------------------------------------- */
static int open_context(struct door_tls *t, const struct wire_pem *pem,
			struct err *e)
{
	if (!pem->cert)
		return err_set(e, ERR_TLS,
			       "a node needs a certificate and its key; "
			       "set tls.cert and tls.key in the node file");
	t->until_s = pem->cert_until_s;
	if (!t->until_s || (pem->ca_until_s && pem->ca_until_s < t->until_s))
		t->until_s = pem->ca_until_s;
	return wire_ssl_context(pem, " for the admin endpoint", &t->context, e);
}

int door_tls_open(struct door_tls *t, const struct wire_tls *files,
		  struct err *e)
{
	struct wire_pem pem;
	int rc = wire_pem_load(&pem, files, NULL, e);

	*t = (struct door_tls){0};
	if (rc)
		return rc;
	rc = open_context(t, &pem, e);
	wire_pem_clear(&pem);
	if (rc)
		door_tls_close(t);
	return rc;
}

void door_tls_close(struct door_tls *t)
{
	SSL_CTX_free(t->context);
	*t = (struct door_tls){0};
}
