/* Certificates, made and examined with OpenSSL's libcrypto. Keys are P-256 and
 * signatures SHA-256, which both OpenSSL and Mbed TLS accept.
 *
 * A key that is there is used again: so a renewal replaces one file, and what a
 * death left half done is finished by the same call. It knows nothing of a
 * running cluster. One thread; the caller locks the folder. */
#ifndef NODE_CERT_CERT_H
#define NODE_CERT_CERT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"

enum { CERT_NAME_MAX = 160, CERT_SERIAL_MAX = 64, CERT_ROLE_MAX = 32 };

enum cert_kind { CERT_AUTHORITY, CERT_NODE, CERT_USER, CERT__N };

struct cert_facts {
	enum cert_kind kind;
	char name[CERT_NAME_MAX];     /* CN */
	char role[CERT_ROLE_MAX];     /* OU, or "" */
	char serial[CERT_SERIAL_MAX]; /* hexadecimal */
	int64_t from_s, until_s;      /* since 1970 */
};

struct cert_order {
	enum cert_kind kind;
	const char *dir; /* has, or gets, ca.crt and ca.key */
	const char *name;
	const char *role; /* of a user */
	const char *cert_file, *key_file;
	int64_t now_s, until_s; /* no later than the authority ends */
	bool wants_new_key;     /* not for an authority */
};

/* Make or renew it. An authority that is there keeps its key and its subject,
 * and others in its file stay. A copy of each certificate that it signs goes to
 * dir/issued, since whoever revokes needs the older ones, too. */
int cert_issue(const struct cert_order *order, struct cert_facts *out,
	       struct err *e);

/* -- cert_read.c ----------------------------------------------------------- */
/* Of the first certificate of a file. */
int cert_read_facts(const char *path, struct cert_facts *out, struct err *e);
/* Of the one in dir/ca.crt to which dir/ca.key belongs. */
int cert_read_authority(const char *dir, struct cert_facts *out, struct err *e);

/* -- cert_check.c ---------------------------------------------------------- */
/* fault is "chain", "name", "key", "use", "end" or "rights". */
typedef void cert_fault_fn(void *ctx, const char *fault, const char *text);

struct cert_check {
	const char *ca_file, *cert_file, *key_file;
	const char *node_name; /* it must be for this node; NULL: not known */
	bool has_reader;       /* this account must be able to read the files */
	uid_t uid;
	gid_t gid;
	int64_t now_s;
	cert_fault_fn *on_fault;
	void *ctx;
};

/* Tell every fault. When cert_file is ca_file, the authority is examined. A key
 * that is not there is a fault only for a node. *out stays untouched when there
 * is no certificate. */
void cert_check(const struct cert_check *check, struct cert_facts *out);

#endif
