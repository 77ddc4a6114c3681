/* Client: requests to the one origin of a connection, on libcurl. It logs in,
 * keeps to the budget and to where requests may go, never sends a write twice,
 * and says of each request whether it may have arrived. It knows nothing of
 * records.
 *
 * Budget and circuit belong to the connection: all its clients in a process
 * share them, and they outlive each. A client belongs to one thread, but for
 * client_interrupt. */
#ifndef CONNECTORS_HTTP_CLIENT_H
#define CONNECTORS_HTTP_CLIENT_H

#include "connectors/http/api.h"
#include "connectors/interface/login.h"
#include "proto/cargo_intake.h"

enum { CLIENT_AT_ONCE = 4, CLIENT_HEADERS_MAX = 8, CLIENT_COOKIES_MAX = 12 };

enum client_fate {
	CLIENT_UNSENT,   /* no byte left, or the API turned it away unseen */
	CLIENT_ANSWERED, /* with 2xx, or a 4xx that is about this request */
	CLIENT_LOST      /* it left; no answer came, or a 5xx */
};

struct client_request {
	const char *method;
	/* Behind `url`, encoded; or a link that an answer gave (is_link), of
	 * which only path and query count. */
	const char *path;
	bool is_link;
	struct bytes body;                             /* JSON */
	struct api_header headers[CLIENT_HEADERS_MAX]; /* up to a NULL name */
	bool is_write;
	bool wants_cookies;
	const char *wanted_header; /* a name; or NULL */
	/* The body is a file, and is sent between these two. */
	bool is_upload;
	struct bytes body_head, body_tail;
	/* With a length, it takes the place of `body`: each transfer reads it
	 * from the node's large-value store, from the start. */
	struct cargo streamed;
	/* Not 0: a GET of a file of up to so many bytes. Its link and redirects
	 * may lead to other origins, from which point on it has no credentials.
	 */
	size_t download_max;
	/* With it: receives the body of a 2xx, in place of `answer`. Each
	 * transfer clears it first. */
	struct cargo_intake *intake;

	/* -- the answer, in the arena -- */
	enum client_fate fate;
	int status;
	bool is_forbidden; /* a 403 that is not about a rate limit */
	bool is_too_large;
	bool is_unreachable; /* The node file does not allow the address. */
	struct bytes answer;
	const char *etag, *next_link, *location; /* or NULL */
	const char *wanted_value;                /* of wanted_header; or NULL */
	/* With wants_cookies: the values of Set-Cookie, up to a NULL. */
	const char *cookies[CLIENT_COOKIES_MAX + 1];
	int64_t date_us; /* 0: it told none */
	/* Unless it was a 2xx: for people, without secrets and queries. */
	const char *why;
};

struct client;

/* Borrows both. Connects nowhere yet. */
int client_open(const struct connector_target *t, const struct api *api,
		struct client **out, struct err *e);
/* Begins them in their order, as the budget lets it and none behind until_us;
 * up to CLIENT_AT_ONCE are under way. Returns when all that were begun have
 * their fate, which counts also beside an error. Nothing more is begun behind
 * an error: 401, 403 (ERR_PERMISSION), a limit or an open circuit (ERR_BUSY), a
 * read without an answer, a write that could not leave. A write that is LOST is
 * no error.
 *
 * Where the budget has no room before until_us it waits until then. A write
 * that is not on its way by until_us stays UNSENT; a read that was begun goes
 * on. 401 and 403 are UNSENT with their status. A redirect that is not followed
 * is ERR_INVALID, an address out of reach (reach.h) ERR_PERMISSION, too large
 * an answer to a read ERR_LIMIT. */
int client_send(struct client *c, struct client_request *requests, size_t n,
		const struct service_call *call, struct err *e);
/* A piece of an answer as it may be shown: short, one line, without secrets. */
const char *client_quote(struct client *c, struct bytes text,
			 struct arena *arena);
/* As the functions of connector_login. */
int client_consent_begin(struct client *c, struct arena *arena,
			 struct connector_consent *out, struct err *e);
int client_consent_finish(struct client *c,
			  const struct connector_consent *consent,
			  struct arena *arena, struct err *e);
/* The clock of until_us. It goes on while the host sleeps. */
int64_t client_now_us(void);
/* Until then other nodes use the budget, too. */
void client_share(struct client *c, int64_t until_us);
void client_figures(struct client *c, struct capture_requests *out);
/* The call under way, or else the next one, returns ERR_CLOSED. */
void client_interrupt(struct client *c);
void client_close(struct client *c); /* NULL is allowed */

#endif
