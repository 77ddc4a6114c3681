#include "node/cert/cert.h"

#include <stdio.h>
#include <string.h>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "node/cert/cert_inner.h"
#include "node/cert/folder.h"

enum {
	/* A host whose clock is a little behind shall accept it at once. */
	BACKDATE_S = 3600,
	SERIAL_BITS = 127,
};

static const struct folder_rights for_all = {.mode = 0644};

/* Takes the BIO. */
static int write_pem(BIO *pem, const char *path, struct folder_rights rights,
		     struct err *e)
{
	char *text = NULL;

	CHECK(BIO_write(pem, "", 1) == 1);
	BIO_get_mem_data(pem, &text);
	int rc = folder_write(path, text, rights, e);

	BIO_free(pem);
	return rc;
}

static int write_cert(X509 *cert, const char *path, struct err *e)
{
	BIO *pem = BIO_new(BIO_s_mem());

	CHECK(pem && PEM_write_bio_X509(pem, cert));
	return write_pem(pem, path, for_all, e);
}

static int take_key(const struct cert_order *order, EVP_PKEY **key,
		    struct err *e)
{
	if (!order->wants_new_key && folder_has(order->key_file))
		return cert_read_key(order->key_file, key, e);
	*key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
	if (!*key)
		return err_set(e, ERR_SYSTEM,
			       "OpenSSL could not generate a P-256 key; "
			       "check the providers in openssl.cnf");
	BIO *pem = BIO_new(BIO_s_secmem());

	CHECK(pem &&
	      PEM_write_bio_PrivateKey(pem, *key, NULL, NULL, 0, NULL, NULL));
	return write_pem(pem, order->key_file,
			 (struct folder_rights){.mode = 0600}, e);
}

/* With its type given, OpenSSL takes a name of more than 64 bytes, which a
 * node and its cluster may have together. */
static bool add_name(X509 *cert, int nid, const char *text)
{
	return X509_NAME_add_entry_by_NID(
		X509_get_subject_name(cert), nid, V_ASN1_UTF8STRING,
		(const unsigned char *)text, -1, -1, 0);
}

static bool add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509V3_CTX ctx;

	X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
	X509_EXTENSION *x = X509V3_EXT_nconf_nid(NULL, &ctx, nid, value);
	bool is_done = x && X509_add_ext(cert, x, -1);

	X509_EXTENSION_free(x);
	return is_done;
}

static bool set_life(X509 *cert, int64_t now_s, int64_t until_s)
{
	BIGNUM *serial = BN_new();
	bool is_done =
		serial &&
		BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE,
			BN_RAND_BOTTOM_ANY) &&
		BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert)) &&
		ASN1_TIME_set(X509_getm_notBefore(cert), now_s - BACKDATE_S) &&
		ASN1_TIME_set(X509_getm_notAfter(cert), until_s);

	BN_free(serial);
	return is_done;
}

static bool fill_authority(X509 *cert, const struct cert_order *order)
{
	return add_name(cert, NID_commonName, order->name) &&
	       X509_set_issuer_name(cert, X509_get_subject_name(cert)) &&
	       add_extension(cert, cert, NID_basic_constraints,
			     "critical,CA:TRUE,pathlen:0") &&
	       add_extension(cert, cert, NID_key_usage,
			     "critical,keyCertSign,cRLSign") &&
	       add_extension(cert, cert, NID_subject_key_identifier, "hash");
}

static bool fill_holder(X509 *cert, X509 *ca, const struct cert_order *order)
{
	const bool is_node = order->kind == CERT_NODE;
	char dns[CERT_NAME_MAX + 8];

	snprintf(dns, sizeof dns, "DNS:%s", order->name);
	return (is_node ? add_extension(cert, ca, NID_subject_alt_name, dns)
			: add_name(cert, NID_organizationalUnitName,
				   order->role)) &&
	       add_name(cert, NID_commonName, order->name) &&
	       X509_set_issuer_name(cert, X509_get_subject_name(ca)) &&
	       add_extension(cert, ca, NID_basic_constraints,
			     "critical,CA:FALSE") &&
	       add_extension(cert, ca, NID_key_usage,
			     "critical,digitalSignature") &&
	       add_extension(cert, ca, NID_ext_key_usage,
			     is_node ? "serverAuth,clientAuth"
				     : "clientAuth") &&
	       add_extension(cert, ca, NID_subject_key_identifier, "hash") &&
	       (!X509_get0_subject_key_id(ca) ||
		add_extension(cert, ca, NID_authority_key_identifier, "keyid"));
}

static int report_unsigned(const struct cert_order *order, struct err *e)
{
	return err_set(e, ERR_TLS,
		       "OpenSSL could not sign the certificate for %s; "
		       "ca.key must be an EC or RSA key",
		       order->name);
}

static int keep_copy(X509 *cert, const struct cert_order *order, struct err *e)
{
	struct folder_path dir = folder_path(order->dir, "issued");
	char name[CERT_NAME_MAX + CERT_SERIAL_MAX + 8];
	struct cert_facts facts;

	cert_describe(cert, &facts);
	snprintf(name, sizeof name, "%s-%s.crt", facts.name, facts.serial);
	int rc = folder_make(dir.text, (struct folder_rights){.mode = 0700}, e);

	return rc ? rc : write_cert(cert, folder_path(dir.text, name).text, e);
}

/* ca NULL: it is an authority, and signs itself. */
static int make(const struct cert_order *order, const struct cert_signer *ca,
		struct cert_facts *out, struct err *e)
{
	EVP_PKEY *key = NULL;
	X509 *cert = X509_new();
	int rc = take_key(order, &key, e);

	CHECK(cert);
	if (rc == 0 && !(X509_set_version(cert, X509_VERSION_3) &&
			 X509_set_pubkey(cert, key) &&
			 set_life(cert, order->now_s, order->until_s) &&
			 (ca ? fill_holder(cert, ca->cert, order)
			     : fill_authority(cert, order)) &&
			 X509_sign(cert, ca ? ca->key : key, EVP_sha256())))
		rc = report_unsigned(order, e);
	if (rc == 0 && ca)
		rc = keep_copy(cert, order, e);
	if (rc == 0)
		rc = write_cert(cert, order->cert_file, e);
	if (rc == 0)
		cert_describe(cert, out);
	X509_free(cert);
	EVP_PKEY_free(key);
	return rc;
}

/* Only its dates change, so whatever it has signed still leads to it. */
static int renew_authority(const struct cert_order *order,
			   const struct cert_signer *ca, struct cert_facts *out,
			   struct err *e)
{
	if (X509_self_signed(ca->cert, 1) != 1)
		return err_set(
			e, ERR_TLS,
			"%.300s was signed by another CA and must be renewed by that CA",
			order->cert_file);
	if (!ASN1_TIME_set(X509_getm_notAfter(ca->cert), order->until_s) ||
	    !X509_sign(ca->cert, ca->key, EVP_sha256()))
		return report_unsigned(order, e);
	BIO *pem = BIO_new(BIO_s_mem());

	CHECK(pem);
	for (int i = 0; i < sk_X509_num(ca->list); i++)
		CHECK(PEM_write_bio_X509(pem, sk_X509_value(ca->list, i)));
	int rc = write_pem(pem, order->cert_file, for_all, e);

	if (rc == 0)
		cert_describe(ca->cert, out);
	return rc;
}

static int sign_holder(struct cert_order order, const struct cert_signer *ca,
		       struct cert_facts *out, struct err *e)
{
	struct cert_facts facts;

	cert_describe(ca->cert, &facts);
	if (facts.until_s <= order.now_s)
		return err_set(
			e, ERR_TLS,
			"the CA certificate in directory %.200s has expired; "
			"renew it with `synodctl cert ca --renew`, repeat this command, "
			"and give all nodes and users the new ca.crt",
			order.dir);
	if (order.until_s > facts.until_s)
		order.until_s = facts.until_s;
	return make(&order, ca, out, e);
}

int cert_issue(const struct cert_order *order, struct cert_facts *out,
	       struct err *e)
{
	const bool is_authority = order->kind == CERT_AUTHORITY;
	struct cert_signer ca;

	CHECK(!is_authority || !order->wants_new_key);
	if (is_authority && !folder_has(order->cert_file))
		return make(order, NULL, out, e);
	int rc = cert_signer_open(&ca, order->dir, e);

	if (rc)
		return rc;
	rc = is_authority ? renew_authority(order, &ca, out, e)
			  : sign_holder(*order, &ca, out, e);
	cert_signer_close(&ca);
	return rc;
}
