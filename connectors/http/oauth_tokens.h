/* The tokens of an OAuth consent, shared by all nodes through two
 * cluster secrets. One holds the refresh token. The other holds the access
 * token and a lock, so that only one client at a time uses the refresh token.
 * docs/internals/design/oauth.md explains the protocol.
 *
 * It sends no request. A grant belongs to one thread. */
#ifndef CONNECTORS_HTTP_OAUTH_TOKENS_H
#define CONNECTORS_HTTP_OAUTH_TOKENS_H

#include "connectors/http/api.h"
#include "connectors/interface/login.h"
#include "proto/limits.h"

enum {
	/* The lock's holder starts no request later than this. */
	GRANT_SEND_US = 5 * 1000 * 1000,
	GRANT_TEXT_SIZE = LIMIT_SECRET_BYTES + 1
};

/* Times are of the wall clock; INT64_MAX: never. */
struct grant_access {
	uint64_t source; /* a digest of what it was issued for */
	int64_t renew_us, expiry_us;
	char token[GRANT_TEXT_SIZE]; /* "": there is none */
};

struct grant {
	const struct connector_store *store;
	const struct api_auth *auth;
	const char *connection;
	int64_t lock_us; /* after which another client takes the lock over */
	char refresh_name[LIMIT_NAME_BYTES + 1];
	char access_name[LIMIT_NAME_BYTES + 1];

	/* -- as last read or written -- */
	char refresh[GRANT_TEXT_SIZE];
	struct grant_access access;
	struct connector_version refresh_version, access_version;
	bool is_locked;
};

/* The provider's response. */
struct grant_tokens {
	const char *access;
	const char *refresh;       /* NULL: the old one stays valid */
	int64_t renew_us, life_us; /* from now; 0: not known */
};

enum grant_state {
	GRANT_READY,  /* `access` can be used */
	GRANT_WAIT,   /* another client is refreshing; ask again shortly */
	GRANT_LOCKED, /* redeem `refresh`, then call grant_release */
};

/* Borrows both. timeout_us: of one request. */
struct grant *grant_new(const struct connector_target *t,
			const struct api_auth *auth, int64_t timeout_us);
void grant_free(struct grant *g); /* NULL is allowed */

/* Returns an enum grant_state, or an error. rejected: digest64 of an access
 * token that the API refused, or 0. ERR_PERMISSION: a login is needed. */
int grant_acquire(struct grant *g, uint64_t rejected, struct err *e);
/* Stores the tokens, or none with NULL, and unlocks. Only after 0 may the new
 * access token be used. */
int grant_release(struct grant *g, const struct grant_tokens *tokens,
		  struct err *e);
/* After a new consent. */
int grant_replace(struct grant *g, const char *refresh, struct err *e);
/* ERR_PERMISSION, with the login command and the reason. */
int grant_needs_login(const struct grant *g, const char *why, struct err *e);
/* Is this one of the two secrets of that connection? */
bool grant_is_secret_of(const char *connection, const char *secret);

#endif
