#include "node/cert/cert_inner.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "node/cert/folder.h"

/* OpenSSL takes it for the pass phrase, and so does not ask the terminal. */
static char no_phrase[] = "";

void cert_list_free(STACK_OF(X509) * list)
{
	sk_X509_pop_free(list, X509_free);
}

int cert_read_list(const char *path, STACK_OF(X509) * *out, struct err *e)
{
	char *text = NULL;
	int rc = folder_read(path, &text, e);

	if (rc)
		return rc;
	STACK_OF(X509) *list = sk_X509_new_null();
	BIO *in = BIO_new_mem_buf(text, -1);
	X509 *cert;

	CHECK(list && in);
	while ((cert = PEM_read_bio_X509(in, NULL, NULL, no_phrase)))
		CHECK(sk_X509_push(list, cert));
	BIO_free(in);
	folder_forget(text);
	if (sk_X509_num(list) == 0) {
		cert_list_free(list);
		return err_set(e, ERR_TLS,
			       "%.300s contains no PEM certificate; "
			       "check that it is the intended file",
			       path);
	}
	*out = list;
	return 0;
}

int cert_read_key(const char *path, EVP_PKEY **out, struct err *e)
{
	char *text = NULL;
	int rc = folder_read(path, &text, e);

	if (rc)
		return rc;
	BIO *in = BIO_new_mem_buf(text, -1);

	CHECK(in);
	EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_phrase);

	if (key)
		*out = key;
	else if (strstr(text, "ENCRYPTED"))
		rc = err_set(e, ERR_TLS,
			     "%.300s is protected by a passphrase; "
			     "remove the passphrase with `openssl pkey`",
			     path);
	else
		rc = err_set(e, ERR_TLS,
			     "%.300s contains no PEM private key; "
			     "check that it is the intended file",
			     path);
	BIO_free(in);
	folder_forget(text);
	return rc;
}

static int64_t seconds_of(const ASN1_TIME *time)
{
	struct tm parts;

	return ASN1_TIME_to_tm(time, &parts) ? timegm(&parts) : 0;
}

/* As the door does, which takes the least of several; NULL: no OU is a role. */
static const char *least_role(const X509_NAME *subject)
{
	static const char *const roles[] = {"viewer", "operator", "admin",
					    NULL};

	for (const char *const *role = roles; *role; role++) {
		int at = -1;

		while ((at = X509_NAME_get_index_by_NID(
				subject, NID_organizationalUnitName, at)) >=
		       0) {
			const ASN1_STRING *unit = X509_NAME_ENTRY_get_data(
				X509_NAME_get_entry(subject, at));
			const size_t len = strlen(*role);

			if ((size_t)ASN1_STRING_length(unit) == len &&
			    memcmp(ASN1_STRING_get0_data(unit), *role, len) ==
				    0)
				return *role;
		}
	}
	return NULL;
}

void cert_describe(X509 *cert, struct cert_facts *out)
{
	static const char tail[] = ".synod";
	X509_NAME *subject = X509_get_subject_name(cert);
	BIGNUM *number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(cert), NULL);
	char *hex = number ? BN_bn2hex(number) : NULL;
	const char *role = least_role(subject);

	*out = (struct cert_facts){
		.kind = CERT_USER,
		.from_s = seconds_of(X509_get0_notBefore(cert)),
		.until_s = seconds_of(X509_get0_notAfter(cert))};
	X509_NAME_get_text_by_NID(subject, NID_commonName, out->name,
				  sizeof out->name);
	X509_NAME_get_text_by_NID(subject, NID_organizationalUnitName,
				  out->role, sizeof out->role);
	if (role)
		snprintf(out->role, sizeof out->role, "%s", role);
	snprintf(out->serial, sizeof out->serial, "%s", hex ? hex : "");
	OPENSSL_free(hex);
	BN_free(number);
	const char *last = strrchr(out->name, '.');

	if (X509_get_extension_flags(cert) & EXFLAG_CA)
		out->kind = CERT_AUTHORITY;
	else if (last && strcmp(last, tail) == 0)
		out->kind = CERT_NODE;
}

int cert_read_facts(const char *path, struct cert_facts *out, struct err *e)
{
	STACK_OF(X509) *list = NULL;
	int rc = cert_read_list(path, &list, e);

	if (rc == 0)
		cert_describe(sk_X509_value(list, 0), out);
	cert_list_free(list);
	return rc;
}

int cert_signer_open(struct cert_signer *s, const char *dir, struct err *e)
{
	struct folder_path cert = folder_path(dir, "ca.crt");
	struct folder_path key = folder_path(dir, "ca.key");

	*s = (struct cert_signer){0};
	int rc = cert_read_list(cert.text, &s->list, e);

	if (rc == 0)
		rc = cert_read_key(key.text, &s->key, e);
	for (int i = 0; rc == 0 && i < sk_X509_num(s->list); i++) {
		X509 *one = sk_X509_value(s->list, i);

		if (X509_check_private_key(one, s->key) && X509_check_ca(one)) {
			s->cert = one;
		}
	}
	if (rc == 0 && !s->cert)
		rc = err_set(
			e, ERR_TLS,
			"%.200s does not match any CA certificate in %.200s; "
			"use the key and the certificate of the same CA",
			key.text, cert.text);
	if (rc)
		cert_signer_close(s);
	return rc;
}

void cert_signer_close(struct cert_signer *s)
{
	cert_list_free(s->list);
	EVP_PKEY_free(s->key);
	*s = (struct cert_signer){0};
}

int cert_read_authority(const char *dir, struct cert_facts *out, struct err *e)
{
	struct cert_signer s;
	int rc = cert_signer_open(&s, dir, e);

	if (rc == 0)
		cert_describe(s.cert, out);
	cert_signer_close(&s);
	return rc;
}
