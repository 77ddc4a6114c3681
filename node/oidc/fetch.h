/* Fetch: one HTTP request to the OpenID provider. Redirects are
 * not followed, and the CA file is read each time. Blocks; any thread. */
#ifndef NODE_OIDC_FETCH_H
#define NODE_OIDC_FETCH_H

#include <jansson.h>

#include "base/err.h"
#include "connectors/common/httpclient/httpclient.h"
#include "node/oidc/provider.h"
#include "proto/value.h"

enum { FETCH_TIMEOUT_MS = 10000, FETCH_BYTES_MAX = 1 << 20 };

struct oidc_fetch {
	const struct oidc *oidc;
	const char *url;
	const char *form;   /* makes it a POST; may be NULL */
	const char *basic;  /* "user:password"; may be NULL */
	const char *bearer; /* may be NULL */
};

/* Gives the JSON object of a response with status 200. ERR_REFUSED: the
 * response is an OAuth error. ERR_NETWORK: any other failure. */
int fetch_json(const struct oidc_fetch *f, json_t **out, struct err *e);

/* Appends name=value to a form or query, with '&' where it is needed. */
void fetch_put_field(struct value_buf *buf, const char *name,
		     const char *value);
/* Ends the text in buf, and returns it for the caller to free. */
char *fetch_take_text(struct value_buf *buf);

#endif
