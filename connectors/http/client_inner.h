/* What the files of the client share: client.c runs a call, client_url.c says
 * where a request goes, client_login.c what it carries, client_transfer.c hands
 * it to the transport, and client_answer.c says what came of it. */
#ifndef CONNECTORS_HTTP_CLIENT_INNER_H
#define CONNECTORS_HTTP_CLIENT_INNER_H

#include <stdatomic.h>

#include "connectors/common/httpclient/transfer.h"
#include "connectors/http/client.h"
#include "connectors/http/rate_limit.h"
#include "connectors/http/redact.h"

enum { CLIENT_SECRET_MAX = 8192, CLIENT_QUOTE_MAX = 200 };

/*   FREE --a request--> READY --the gate lets it--> RUNNING --its fate--> FREE
 *   RUNNING --a redirect, a new token, a read on a dead connection--> READY */
enum client_stage { CLIENT_FREE, CLIENT_READY, CLIENT_RUNNING };

/* One request, over all its transfers. */
struct client_slot {
	struct client *client;
	enum client_stage stage;
	struct client_request *request;
	struct http_url url;
	int64_t until_us;
	unsigned n_redirects, n_unauthorized;
	bool was_repeated;
	bool has_left_origin; /* of a download; it stays so */

	/* -- of the transfer at hand -- */
	struct transfer *transfer;
	struct transfer_headers headers;
	struct hush hush;
	struct hush form; /* holds the body that asks for a token */
	struct gate_pass pass;
	uint64_t token_number;
	struct bytes unsent[3]; /* of the body, with its head and tail */
	struct value_buf piece; /* of a streamed body; unsent[1] borrows it */
	size_t n_pieces;        /* that were read */
	uint64_t unread_bytes;  /* after these */
	struct err file_error;  /* of the store or the intake */
	struct value_buf answer;
	bool is_late;
};

/* How client credentials are sent, in the order in which Synod tries them. RFC
 * 6749, section 2.3.1, requires form encoding inside Basic authentication, but
 * some servers do not decode it. */
enum client_login_method {
	CLIENT_LOGIN_BODY,
	CLIENT_LOGIN_BASIC,
	CLIENT_LOGIN_BASIC_RAW,
	CLIENT_LOGIN__N
};

/* A parameter of a form or a query. A NULL name ends a list, and one without a
 * value is omitted. */
struct client_field {
	const char *name, *value;
	bool is_secret;
};

/* An OAuth access token, and the request for the next one. */
struct client_token {
	struct http_url url;
	struct client_request request;
	struct hush hush;
	const char *text; /* in hush; NULL: there is none */
	uint64_t number;
	int64_t renew_us;
	bool is_used;
	/* The one before it got a 401, and nothing was let in since. */
	bool is_doubted;
	enum client_login_method method;
	bool needs_encoding; /* The two Basic methods differ. */

	/* -- with API_AUTH_CONSENT -- */
	const struct client_field *fields; /* the grant that is redeemed */
	const char *refresh; /* of the response, in hush; or NULL */
	int64_t life_us;     /* likewise; 0: not known */
	uint64_t rejected;   /* digest64 of the token that got a 401, or 0 */
};

/* It belongs to the thread of its caller, but for is_interrupted and the wakeup
 * of pool. */
struct client {
	struct connector_target target;
	const struct api *api;
	int64_t timeout_us, login_timeout_us;
	struct arena arena;
	struct hush hush; /* of url and proxy, where these are secrets */
	struct http_url base, proxy; /* proxy.text: NULL without one */
	const char *ca;
	struct rate_gate *gate;
	struct transfer_pool *pool;
	atomic_bool is_interrupted;
	struct client_token token;
	struct grant *grant; /* NULL unless API_AUTH_CONSENT */
	/* The last one fetches tokens. */
	struct client_slot slots[CLIENT_AT_ONCE + 1];

	/* -- of the call at hand -- */
	struct arena *answers;
	struct err error; /* the first */
};

static inline bool client_is_login(const struct client_slot *s)
{
	return s->request == &s->client->token.request;
}

static inline bool client_has_tokens(const struct client *c)
{
	return c->api->auth.kind == API_AUTH_CLIENT ||
	       c->api->auth.kind == API_AUTH_CONSENT;
}

/* -- client.c -- */
/* Sends the token request while nothing else is running, starting no attempt
 * after until_us. It ignores interrupts: the response may hold the only valid
 * refresh token. */
void client_exchange(struct client *c, int64_t until_us);

/* -- client_consent.c -- */
/* Gets an access token from the cluster or the provider, or sets c->error.
 * Returns how long to wait before the next call; 0: not at all. */
int64_t client_consent_renew(struct client *c);

/* -- client_url.c -- */
bool client_url_is_home(const struct client *c, const struct http_url *u);
/* Fills s->url from its request. */
int client_url_aim(struct client_slot *s, struct err *e);
/* Scheme, host, port and path, for people. */
const char *client_url_show(const struct http_url *u, struct arena *arena);

/* -- client_login.c -- */
/* Resolves a reference; the result is kept in h. */
int client_login_secret(const struct client *c, const char *reference,
			struct hush *h, const char **out, struct err *e);
/* Makes s->headers, and the body of a request for a token; notes their secrets
 * in s->hush. */
int client_login_dress(struct client_slot *s, struct err *e);
/* Wipes all that. */
void client_login_undress(struct client_slot *s);
/* Appends "&NAME=VALUE" for each field. */
void client_login_form(struct value_buf *form,
		       const struct client_field *fields);
/* How long after it was issued a token is renewed. */
int64_t client_login_renew_us(int64_t life_us);
bool client_login_is_due(const struct client *c);
/* Takes the token out of the answer. */
int client_login_take(struct client_slot *s, struct err *e);
/* Behind a 401. True: it is worth another try, with a new token. */
bool client_login_doubt(struct client_slot *s);

/* -- client_transfer.c -- */
/* Of a dressed slot. Behind an error nothing is under way. */
int client_transfer_start(struct client_slot *s, struct err *e);
/* Closes what is under way, and wipes what it leaves. */
void client_transfer_stop(struct client_slot *s);

/* -- client_answer.c -- */
/* Gives the request its fate, or the slot another turn; tells the gate.
 * A transfer that has not ended is given up. */
void client_answer_take(struct client_slot *s);
/* Sets the request's `why`: its method and path, and this. With a code it is
 * the error of the call, unless that has one. */
__attribute__((format(printf, 3, 4))) void
client_answer_say(struct client_slot *s, int code, const char *fmt, ...);

#endif
