#include "node/cert/cert_inner.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <openssl/x509v3.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/cert/folder.h"

__attribute__((format(printf, 3, 4))) static void
tell(const struct cert_check *k, const char *fault, const char *fmt, ...)
{
	char text[ERR_TEXT_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	k->on_fault(k->ctx, fault, text);
}

static void tell_error(const struct cert_check *k, const char *fault,
		       const struct err *e)
{
	tell(k, e->code == ERR_PERMISSION ? "rights" : fault, "%s", e->text);
}

static void check_end(const struct cert_check *k, X509 *cert, const char *who)
{
	struct cert_facts facts;
	char when[CLOCK_TEXT_MAX];

	cert_describe(cert, &facts);
	if (facts.until_s <= k->now_s) {
		clock_format(facts.until_s * 1000000, when);
		tell(k, "end",
		     "%s expired at %.19sZ; "
		     "renew it with `synodctl cert node`, `cert user` or `cert ca --renew`",
		     who, when);
	} else if (facts.from_s > k->now_s) {
		clock_format(facts.from_s * 1000000, when);
		tell(k, "end",
		     "%s is not valid before %.19sZ; check the clock of this host",
		     who, when);
	}
}

/* Dates are left to check_end, so that one fault does not hide another. */
static void check_chain(const struct cert_check *k, STACK_OF(X509) * own)
{
	STACK_OF(X509) *cas = NULL;
	struct err e = {0};

	if (cert_read_list(k->ca_file, &cas, &e)) {
		tell_error(k, "chain", &e);
		return;
	}
	X509_STORE_CTX *ctx = X509_STORE_CTX_new();

	CHECK(ctx);
	CHECK(X509_STORE_CTX_init(ctx, NULL, sk_X509_value(own, 0), own));
	X509_STORE_CTX_set0_trusted_stack(ctx, cas);
	X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_NO_CHECK_TIME |
					      X509_V_FLAG_PARTIAL_CHAIN);
	if (X509_verify_cert(ctx) == 1) {
		STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(ctx);

		for (int i = 1; i < sk_X509_num(chain); i++)
			check_end(k, sk_X509_value(chain, i),
				  "its CA certificate");
	} else {
		tell(k, "chain",
		     "it is not signed by a CA in %.300s (%s); "
		     "reissue it with the cluster's CA (synodctl cert node, or cert user)",
		     k->ca_file,
		     X509_verify_cert_error_string(
			     X509_STORE_CTX_get_error(ctx)));
	}
	X509_STORE_CTX_free(ctx);
	cert_list_free(cas);
}

static void check_use(const struct cert_check *k, X509 *cert, bool is_node)
{
	const uint32_t wanted = XKU_SSL_CLIENT | (is_node ? XKU_SSL_SERVER : 0);
	const EVP_PKEY *key = X509_get0_pubkey(cert);
	const int kind = key ? EVP_PKEY_get_base_id(key) : EVP_PKEY_NONE;

	if (kind != EVP_PKEY_EC && kind != EVP_PKEY_RSA)
		tell(k, "use", "its key must be ECDSA or RSA");
	/* Where it names no use, all bits are set. */
	if ((X509_get_extended_key_usage(cert) & wanted) != wanted)
		tell(k, "use", "its extendedKeyUsage must have %s",
		     is_node ? "serverAuth and clientAuth" : "clientAuth");
	if (!(X509_get_key_usage(cert) & KU_DIGITAL_SIGNATURE))
		tell(k, "use", "its keyUsage must have digitalSignature");
}

static void check_name(const struct cert_check *k, X509 *cert,
		       const struct cert_facts *facts, bool is_node)
{
	const char *name = k->node_name ? k->node_name : facts->name;
	const char *role = facts->role;

	if (is_node && !k->node_name && facts->kind != CERT_NODE)
		tell(k, "name",
		     "'%s' does not have the form NODE.CLUSTER.synod", name);
	else if (is_node && X509_check_host(cert, name, 0, 0, NULL) != 1)
		tell(k, "name",
		     "it lacks the DNS name %s, which the other nodes require",
		     name);
	if (!is_node && role[0] && strcmp(role, "viewer") != 0 &&
	    strcmp(role, "operator") != 0 && strcmp(role, "admin") != 0)
		tell(k, "name",
		     "its OU '%s' is not a role (viewer, operator or admin)",
		     role);
}

static void check_rights(const struct cert_check *k, const char *path,
			 bool is_key)
{
	struct stat file;

	if (stat(path, &file) != 0)
		return;
	const mode_t mode = file.st_mode & 0777;
	const mode_t read_bit = file.st_uid == k->uid   ? S_IRUSR
				: file.st_gid == k->gid ? S_IRGRP
							: S_IROTH;

	if (is_key && (mode & (S_IRWXO | S_IWGRP)))
		tell(k, "rights",
		     "other users can access %.300s (mode %04o); "
		     "run chmod o=,g-w on it",
		     path, mode);
	else if (mode & S_IWOTH)
		tell(k, "rights",
		     "any user can replace %.300s (mode %04o); run chmod o-w on it",
		     path, mode);
	if (k->has_reader && !(mode & read_bit))
		tell(k, "rights",
		     "the node's account cannot read %.300s (mode %04o, owner %u, group %u); "
		     "change its owner with chown",
		     path, mode, file.st_uid, file.st_gid);
}

static void check_key(const struct cert_check *k, STACK_OF(X509) * list,
		      bool is_needed)
{
	EVP_PKEY *key = NULL;
	struct err e = {0};
	bool fits = false;

	if (!is_needed && !folder_has(k->key_file))
		return;
	check_rights(k, k->key_file, true);
	if (cert_read_key(k->key_file, &key, &e)) {
		tell_error(k, "key", &e);
		return;
	}
	for (int i = 0; i < sk_X509_num(list); i++)
		fits |= X509_check_private_key(sk_X509_value(list, i), key);
	if (!fits)
		tell(k, "key", "the key %.300s does not match the certificate",
		     k->key_file);
	EVP_PKEY_free(key);
}

static bool is_node_file(const char *path)
{
	const char *slash = strrchr(path, '/');

	return strcmp(slash ? slash + 1 : path, "node.crt") == 0;
}

static void check_authorities(const struct cert_check *k, STACK_OF(X509) * list)
{
	for (int i = 0; i < sk_X509_num(list); i++) {
		X509 *one = sk_X509_value(list, i);

		if (!X509_check_ca(one))
			tell(k, "use",
			     "certificate %d in the file is not a CA certificate",
			     i + 1);
		check_end(k, one, i ? "another certificate in the file" : "it");
	}
	check_key(k, list, false);
}

void cert_check(const struct cert_check *check, struct cert_facts *out)
{
	STACK_OF(X509) *list = NULL;
	struct err e = {0};

	if (cert_read_list(check->cert_file, &list, &e)) {
		tell_error(check, "chain", &e);
		return;
	}
	X509 *cert = sk_X509_value(list, 0);

	cert_describe(cert, out);
	const bool is_node = check->node_name || out->kind == CERT_NODE ||
			     is_node_file(check->cert_file);

	check_rights(check, check->cert_file, false);
	if (strcmp(check->cert_file, check->ca_file) == 0) {
		check_authorities(check, list);
	} else {
		check_chain(check, list);
		check_name(check, cert, out, is_node);
		check_key(check, list, is_node);
		check_use(check, cert, is_node);
		check_end(check, cert, "it");
	}
	cert_list_free(list);
}
