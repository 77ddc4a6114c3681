/* Authenticates requests to a REST catalog: with a fixed token, with OAuth 2
 * client credentials, or with an AWS signature. One thread. */
#ifndef CONNECTORS_ICEBERG_CATALOG_AUTH_H
#define CONNECTORS_ICEBERG_CATALOG_AUTH_H

#include "connectors/common/aws/credentials.h"

struct ice_auth {
	const struct option_source *options;
	char *token;         /* NULL: none has been obtained yet */
	int64_t renew_ms;    /* by wait_now_ms; 0: the token does not expire */
	const char *service; /* to sign requests for, or NULL */
	struct aws_credentials aws;
};

/* Borrows the options. ice_auth_clear must follow, also after an error. */
int ice_auth_init(struct ice_auth *a, const struct option_source *options,
		  struct err *e);
void ice_auth_clear(struct ice_auth *a);

/* Adds the credentials to a request, whose URL must be valid. It may first use
 * the client to get a token. The request then borrows from `a` and the arena.
 */
int ice_auth_apply(struct ice_auth *a, struct httpclient *http,
		   struct httpclient_request *r, struct arena *arena,
		   struct err *e);
/* The catalog has rejected the token, so the next request gets another one. */
void ice_auth_forget(struct ice_auth *a);

#endif
