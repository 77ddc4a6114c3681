/* The AWS credentials of a connection, and the headers that authenticate a
 * request with them. One thread. */
#ifndef CONNECTORS_AWS_CREDENTIALS_H
#define CONNECTORS_AWS_CREDENTIALS_H

#include "connectors/aws/sigv4.h"
#include "connectors/httpclient/httpclient.h"
#include "connectors/session/option.h"

enum { AWS_REGION_BYTES = 64 };

struct aws_credentials {
	char region[AWS_REGION_BYTES];
	char *access_key, *secret_key;
	char *token; /* may be NULL */
};

/* What the signature covers. */
struct aws_signable {
	const char *service, *method, *authority;
	const char *path, *query; /* as sigv4_path and sigv4_query give them */
	const struct sigv4_pair *headers; /* with names in lower case */
	size_t n_headers;
	struct bytes body;
};

/* Reads the options region, access_key, secret_key and session_token into a
 * zeroed struct, which must be cleared after a failure too. */
int aws_credentials_read(struct aws_credentials *c,
			 const struct option_source *options, struct err *e);
void aws_credentials_clear(struct aws_credentials *c);
/* Returns all headers of the request, signed as of now, in the arena. */
const struct httpclient_header *
aws_credentials_sign(const struct aws_credentials *c,
		     const struct aws_signable *r, struct arena *arena);

#endif
