/* Auth: turns the bearer token of an HTTP request into a caller. The token is
 * one of `console token` (tokens.h), an API token or console session
 * (cluster/core/security/bearer.h), or a JWT of the OpenID provider
 * (node/oidc/oidc.h).
 *
 * A connection's thread; it may wait for a few seconds. */
#ifndef NODE_CONSOLE_AUTH_H
#define NODE_CONSOLE_AUTH_H

#include <stdatomic.h>

#include "base/err.h"
#include "node/console/tokens.h"

struct oidc;
struct state_store;

/* The pointers are borrowed. Zero the rest. */
struct auth {
	struct tokens *tokens;
	struct state_store *state;
	struct oidc *oidc;    /* NULL: single sign-on is off */
	atomic_int n_waiting; /* for the state to catch up */
};

/* 0, or the HTTP status with which to refuse the request: 401, the token is not
 * valid; 403, its user has no role; 503, this node cannot tell right now. */
unsigned auth_identify(struct auth *a, const char *token,
		       struct tokens_holder *out, struct err *e);
/* That status for an error of node/oidc/oidc.h. */
unsigned auth_status_of(int code);

#endif
