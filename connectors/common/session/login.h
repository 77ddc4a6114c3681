/* The password and the client certificate with which sessions log in to a SQL
 * server. Both may be replaced while a task runs, so each new session reads
 * them again. A login does not change once it is read: any thread may use it.
 */
#ifndef CONNECTORS_COMMON_SESSION_LOGIN_H
#define CONNECTORS_COMMON_SESSION_LOGIN_H

#include "connectors/common/session/option.h"
#include "proto/level.h"

/* clang-format off */
#define SQL_LOGIN_CERT_OPTIONS \
	{.name = "cert", \
	 .doc = "PEM file with a client certificate, for a server that " \
		"requires mutual TLS. With it, `tls: prefer` means require.", \
	 .is_path = true, .level = LEVEL_COMPLETE_LOG}, \
	{.name = "key", \
	 .doc = "PEM file with the unencrypted private key of the client " \
		"certificate. By default, the key is read from `cert`.", \
	 .is_path = true, .level = LEVEL_COMPLETE_LOG}
/* clang-format on */

enum { SQL_LOGIN_PATH_BYTES = 512 };

struct sql_login {
	char cert[SQL_LOGIN_PATH_BYTES], key[SQL_LOGIN_PATH_BYTES]; /* or "" */
	char *password; /* as of read_ms; or NULL */
	int64_t read_ms;
	char *reference; /* to the password's secret; or NULL */
	struct connector_secrets secrets;
};

/* Fills a zeroed login, which must be cleared after a failure too. ERR_INVALID
 * names the option, and ERR_NOTFOUND the secret. */
int sql_login_read(struct sql_login *l, const struct option_source *s,
		   struct err *e);
void sql_login_clear(struct sql_login *l);
/* Call this for each new session. It checks the certificate's files (ERR_TLS),
 * and gives the current password or NULL, for option_wipe. */
int sql_login_prepare(const struct sql_login *l, char **password,
		      struct err *e);
/* Makes a shallow copy of a login usable by several threads, by reading its
 * secret once. The caller wipes the copy's password, also after an error. */
int sql_login_freeze(struct sql_login *l, struct err *e);

#endif
