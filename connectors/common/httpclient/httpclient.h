/* The blocking interface to transfer.h, for callers that send one request at a
 * time. It keeps connections alive and never follows a redirect, so credentials
 * reach only the URL that the caller gave. A request is repeated once if a
 * reused connection turns out to be closed.
 *
 * A client belongs to one thread at a time, except for httpclient_interrupt. */
#ifndef CONNECTORS_COMMON_HTTPCLIENT_HTTPCLIENT_H
#define CONNECTORS_COMMON_HTTPCLIENT_HTTPCLIENT_H

#include <stdatomic.h>

#include "connectors/common/httpclient/transfer.h"

enum {
	HTTPCLIENT_HOST_BYTES = 300,
	HTTPCLIENT_RESPONSE_BYTES_MAX = 16 << 20,
};

/* httpclient_new copies the strings. */
struct httpclient_config {
	const struct connector_node *node; /* borrowed; may be NULL */
	/* PEM files. NULL or "": the host's trust store; no certificate. */
	const char *ca, *cert, *key;
	/* The options that error messages point to, such as "`url`". */
	const char *url_option, *ca_option;
	const char *proxy; /* as in struct transfer_request */
	bool is_trusted;   /* likewise */
	/* Once true, requests end with ERR_CLOSED. Borrowed; may be NULL. */
	const atomic_bool *is_stopping;
};

/* A list of headers ends with a NULL name. */
struct httpclient_header {
	const char *name, *value;
};

struct httpclient_request {
	const char *method;
	const char *url;                         /* already percent-encoded */
	const struct httpclient_header *headers; /* may be NULL */
	struct bytes body;
	const char *user, *password; /* basic authentication, if user is set */
	const char *bearer;          /* may be NULL */
	int64_t timeout_ms;          /* for the whole request; 0: no limit */
	/* The longest time without any data. 0: CONNECTOR_CALL_MS. */
	int64_t silence_ms;
	size_t response_bytes_max; /* 0: HTTPCLIENT_RESPONSE_BYTES_MAX */
	/* Allocates that much at once: a growing buffer leaves copies behind.
	 */
	bool is_response_secret;
};

/* Valid until the client's next request. A NUL follows the body. */
struct httpclient_response {
	int status;
	struct bytes body;
};

struct httpclient_url {
	bool is_plain; /* http:// */
	unsigned port;
	char host[HTTPCLIENT_HOST_BYTES];      /* IPv6 in brackets */
	char authority[HTTPCLIENT_HOST_BYTES]; /* HOST[:PORT], as written */
	const char
		*path; /* the rest of the parsed text: "", "/..." or "?..." */
};

struct httpclient;

/* Does not connect yet. */
struct httpclient *httpclient_new(const struct httpclient_config *cfg);
void httpclient_free(struct httpclient *c); /* NULL is allowed */

/* Returns 0 if the server responded, with any status, and calls progress_note
 * while data moves. After an error, the request may or may not have arrived.
 * ERR_NETWORK (also for a timeout), ERR_TLS, ERR_CLOSED; ERR_PERMISSION: the
 * node file does not allow the address; ERR_LIMIT: the response is too large;
 * ERR_INVALID: a bad URL, or a control character in a header. Messages contain
 * the host and port, but no path, header or body. */
int httpclient_send(struct httpclient *c, const struct httpclient_request *r,
		    struct httpclient_response *out, struct err *e);
/* A header of the last response, or "". Valid until the next call. */
const char *httpclient_response_header(struct httpclient *c, const char *name);
/* How the last request ended, or NULL if it could not start. */
const struct transfer_result *httpclient_result(const struct httpclient *c);
/* Waits between two attempts. Returns 0 or ERR_CLOSED. */
int httpclient_pause(struct httpclient *c, int64_t wait_ms, struct err *e);
/* Makes the current or next send or pause return ERR_CLOSED. Any thread. */
void httpclient_interrupt(struct httpclient *c);

/* False unless text is http[s]://HOST[:PORT][/PATH][?QUERY] in printable ASCII,
 * without a user name or password. */
bool httpclient_parse_url(const char *text, struct httpclient_url *out);
/* Appends text, percent-encoded for a path segment, a query or a form. */
void httpclient_put_encoded(struct value_buf *buf, const char *text);

#endif
