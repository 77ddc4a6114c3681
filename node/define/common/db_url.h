/* Database URLs, as providers and drivers write them, translated into the
 * options of a connection. A URL may contain a password, so no error message
 * quotes any part of it except the name of a parameter. Any thread. */
#ifndef NODE_DEFINE_COMMON_DB_URL_H
#define NODE_DEFINE_COMMON_DB_URL_H

#include "base/arena.h"
#include "base/err.h"
#include "connectors/interface/list.h"

enum { DB_URL_OPTIONS_MAX = 48, DB_URL_IGNORED_BYTES = 200 };
/* The public certificate authorities of a node's system. */
#define DB_URL_SYSTEM_CA "/etc/ssl/certs/ca-certificates.crt"

struct db_url {
	/* -- input -- */
	struct arena *arena; /* owns the values, including the password */
	connector_list kinds;
	/* NULL: it is set from the scheme. Otherwise the scheme is optional,
	 * and must be of the same dialect. */
	const struct connector *kind;
	bool has_tls, has_ca; /* the connection sets them beside the URL */

	/* -- output -- */
	struct db_url_option {
		const char *name, *value; /* `password` is in plain text */
	} options[DB_URL_OPTIONS_MAX];
	size_t n_options;
	/* The names of unsupported parameters that do not affect security,
	 * which the caller must report; or "". */
	char ignored[DB_URL_IGNORED_BYTES];
};

/* Returns ERR_INVALID if the URL is malformed or ambiguous, or if it has an
 * unsupported parameter that affects security. */
int db_url_parse(struct db_url *u, const char *text, struct err *e);
/* Returns NULL if the URL does not set this option. */
const char *db_url_get(const struct db_url *u, const char *option);
/* Borrows both texts. An empty value is ignored. */
void db_url_set(struct db_url *u, const char *name, const char *value);

/* Returns the kind with a REST catalog that the URL's scheme names, or NULL. */
const struct connector *db_url_catalog_kind(connector_list kinds,
					    const char *text);
/* Parses TYPE[+http]://[TOKEN@ or CLIENT:SECRET@]HOST[:PORT][/PATH][?QUERY] for
 * that kind, which must be u->kind. Each parameter is one of its options.
 * Errors are as above. */
int db_url_parse_catalog(struct db_url *u, const char *text, struct err *e);

/* Can a URL describe a connection of this kind? */
bool db_url_is_supported(const struct connector *kind);
/* The kind for a URL or a scheme, such as "jdbc:mysql"; or NULL. */
const struct connector *db_url_kind(connector_list kinds, const char *text);

#endif
