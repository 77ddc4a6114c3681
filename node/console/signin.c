#include "node/console/signin.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/digest.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/console/local_link.h"
#include "node/console/reply.h"
#include "node/oidc/oidc.h"
#include "proto/codec.h"

#include <jansson.h>

enum {
	COOKIE_S = 600, /* the time that a user has at the provider */
	COOKIE_NAME_BYTES = 40,
	URL_BYTES = 1024,
	ASK_MS = 10000,
	/* One user must not be able to fill the audit log with sign-ins, nor
	 * strangers the node's log with failures. The limit is for each node.
	 */
	RECENT_MAX = 1024,
	RECENT_EACH = 30,
	RECENT_US = 600 * 1000 * 1000,
};

struct signin {
	struct auth *auth;
	const struct node_config *cfg;
	struct local_link *local_link;
	pthread_mutex_t lock; /* of what follows */
	struct {
		uint64_t user;
		int64_t until_us;
	} recent[RECENT_MAX];
	size_t n_recent;
};

struct signin_reply {
	unsigned status;
	const char *type;
	struct blob *body;
	char *location;   /* NULL: none */
	char cookie[192]; /* Set-Cookie; "": none */
};

struct signin *signin_new(struct auth *auth, const struct node_config *cfg,
			  struct mailbox *loop)
{
	struct signin *s = mem_zero(1, sizeof *s);

	s->auth = auth;
	s->cfg = cfg;
	s->local_link = local_link_new(loop);
	CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
	return s;
}

void signin_stop(struct signin *s)
{
	if (s)
		local_link_stop(s->local_link);
}

void signin_free(struct signin *s)
{
	if (!s)
		return;
	local_link_free(s->local_link);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

/* -- replies --------------------------------------------------------------- */
/* Takes the value. */
static void reply_json(unsigned status, json_t *value, struct signin_reply *out)
{
	char *text = json_dumps(value, JSON_COMPACT);

	out->status = status;
	out->type = REPLY_JSON;
	out->body = blob_copy(text ? text : "{}", text ? strlen(text) : 2);
	free(text);
	json_decref(value);
}

static void reply_error(unsigned status, const char *why,
			struct signin_reply *out)
{
	reply_json(status, json_pack("{s:s}", "err", why), out);
}

/* Takes the location. */
static void reply_redirect(char *location, struct signin_reply *out)
{
	out->status = MHD_HTTP_SEE_OTHER;
	out->type = "text/plain";
	out->body = blob_copy("", 0);
	out->location = location;
}

/* For a browser that has left the console. why may quote the provider. */
static void reply_page(unsigned status, const char *why,
		       struct signin_reply *out)
{
	char *text = NULL;
	size_t len = 0;
	FILE *page = open_memstream(&text, &len);

	CHECK(page);
	(void)fputs("<!doctype html><html lang=\"en\"><meta charset=\"utf-8\">"
		    "<meta name=\"viewport\" content=\"width=device-width\">"
		    "<title>Sign-in failed - Synod</title>"
		    "<link rel=\"icon\" href=\"../icon.svg\">"
		    "<link rel=\"stylesheet\" href=\"../page.css\">"
		    "<script src=\"../theme.js\"></script>"
		    "<body class=\"alone\"><main class=\"card signin\">"
		    "<h1>Sign-in failed</h1><p role=\"alert\">",
		    page);
	for (; *why; why++)
		if (strchr("<>&", *why))
			(void)fprintf(page, "&#%d;", *why);
		else
			(void)fputc(*why, page);
	(void)fputs(".</p><p><a href=\"../\">Back to the console</a></p>"
		    "</main></body></html>\n",
		    page);
	CHECK(fclose(page) == 0);
	out->status = status;
	out->type = "text/html; charset=utf-8";
	out->body = blob_copy(text, len);
	free(text);
}

/* -- requests -------------------------------------------------------------- */
/* "" if it is missing. */
static const char *value_of(const struct signin_request *r,
			    enum MHD_ValueKind kind, const char *name)
{
	const char *value =
		MHD_lookup_connection_value(r->connection, kind, name);

	return value ? value : "";
}

static const char *query_of(const struct signin_request *r, const char *name)
{
	return value_of(r, MHD_GET_ARGUMENT_KIND, name);
}

/* As the browser has it. */
static const char *host_of(const struct signin *s,
			   const struct signin_request *r)
{
	const char *forwarded =
		value_of(r, MHD_HEADER_KIND, "X-Forwarded-Host");

	return s->cfg->page.is_proxied && forwarded[0] &&
			       !strchr(forwarded, ',')
		       ? forwarded
		       : value_of(r, MHD_HEADER_KIND, "Host");
}

/* A forged Host gains nothing, because the provider redirects only to the
 * addresses that are registered with it. */
static void put_redirect_url(const struct signin *s,
			     const struct signin_request *r,
			     char out[URL_BYTES])
{
	const struct node_http *page = &s->cfg->page;

	if (s->cfg->oidc.redirect_url)
		(void)snprintf(out, URL_BYTES, "%s", s->cfg->oidc.redirect_url);
	else
		(void)snprintf(out, URL_BYTES, "%s://%.300s/auth/callback",
			       page->is_tls || page->is_proxied ? "https"
								: "http",
			       host_of(s, r));
}

static bool is_https(const char *url)
{
	return strncmp(url, "https:", 6) == 0;
}

/* Each sign-in has its own cookie, so that two tabs can sign in at once. The
 * prefix keeps other hosts of the domain from setting it. */
static void put_cookie_name(const char *url, const char *state,
			    char out[COOKIE_NAME_BYTES])
{
	(void)snprintf(out, COOKIE_NAME_BYTES, "%ssynod_signin_%.8s",
		       is_https(url) ? "__Host-" : "", state);
}

static void set_cookie(const struct oidc_login *l, bool is_over,
		       struct signin_reply *out)
{
	char name[COOKIE_NAME_BYTES];

	put_cookie_name(l->redirect_url, l->state, name);
	(void)snprintf(out->cookie, sizeof out->cookie,
		       "%s=%s; Max-Age=%d; Path=/; HttpOnly; SameSite=Lax%s",
		       name, is_over ? "" : l->seed, is_over ? 0 : COOKIE_S,
		       is_https(l->redirect_url) ? "; Secure" : "");
}

/* Sends the event loop an admin request in the caller's name. *secret is the
 * token of a new session, or NULL; the caller frees it. */
static int ask_node(struct signin *s, const struct caller *caller,
		    const Synod__Admin__TokenRequest *body, char **secret,
		    struct err *e)
{
	struct local_link_call trip = {.local_link = s->local_link,
				       .caller = *caller};
	Synod__Admin__Request request = SYNOD__ADMIN__REQUEST__INIT;
	Synod__Admin__Response *r = NULL;
	struct blob *answer = NULL;
	struct bytes packed;

	codec_wrap(&request.base, &body->base);
	struct blob *frame = codec_seal(CODEC_REQUEST, &request.base);
	if (!local_link_ops.call(&trip, blob_bytes(frame), ASK_MS, &answer,
				 e) &&
	    !codec_open(CODEC_RESPONSE, blob_bytes(answer), answer->len,
			&packed, e))
		r = (Synod__Admin__Response *)codec_unpack(
			&synod__admin__response__descriptor, packed, e);
	blob_unref(frame);
	blob_unref(answer);
	if (!r)
		return e->code;
	const int rc = r->problem ? err_set(e, r->problem->code, "%s",
					    r->problem->text)
				  : 0;

	if (r->body_case == SYNOD__ADMIN__RESPONSE__BODY_TOKEN)
		*secret = mem_strdup(r->token->secret);
	synod__admin__response__free_unpacked(r, NULL);
	return rc;
}

/* -- /auth/login ----------------------------------------------------------- */
/* The cookie must be set on the host to which the provider redirects. Returns
 * the login address there, or NULL if the browser is on that host. */
static char *login_elsewhere(const struct signin *s,
			     const struct signin_request *r, const char *url)
{
	const char *host = host_of(s, r);
	const char *wanted = strstr(url, "://") + 3;
	char *location = NULL;

	/* `moved` prevents a loop behind a proxy that rewrites Host. */
	if (query_of(r, "moved")[0] ||
	    (strcspn(wanted, "/") == strlen(host) &&
	     strncasecmp(wanted, host, strlen(host)) == 0))
		return NULL;
	CHECK(asprintf(&location, "%.*s/login?moved=1",
		       (int)(strrchr(url, '/') - url), url) > 0);
	return location;
}

static void answer_login(struct signin *s, const struct signin_request *r,
			 struct signin_reply *out)
{
	struct oidc_login login;
	char url[URL_BYTES];
	struct err e = {0};

	put_redirect_url(s, r, url);
	char *location =
		s->cfg->oidc.redirect_url ? login_elsewhere(s, r, url) : NULL;
	if (location) {
		reply_redirect(location, out);
		return;
	}
	oidc_login_init(&login);
	login.redirect_url = url;
	if (oidc_login_url(s->auth->oidc, &login, &location, &e)) {
		reply_page(auth_status_of(e.code), e.text, out);
		return;
	}
	set_cookie(&login, false, out);
	reply_redirect(location, out);
}

/* -- /auth/callback -------------------------------------------------------- */
/* Counts a sign-in of this subject, or with "" a failure of anybody. */
static bool is_within_limit(struct signin *s, const char *subject)
{
	const uint64_t user = digest64(subject, strlen(subject));
	const int64_t now_us = thread_now_us();
	size_t n = 0;

	thread_lock(&s->lock);
	for (size_t i = 0; i < RECENT_MAX; i++)
		n += s->recent[i].user == user &&
		     s->recent[i].until_us > now_us;
	if (n < RECENT_EACH) {
		const size_t i = s->n_recent++ % RECENT_MAX;

		s->recent[i].user = user;
		s->recent[i].until_us = now_us + RECENT_US;
	}
	thread_unlock(&s->lock);
	return n < RECENT_EACH;
}

/* Returns 0 and the session's token, or an HTTP status. */
static unsigned start_session(struct signin *s, const struct signin_request *r,
			      const struct oidc_login *login, char **secret,
			      struct err *e)
{
	Synod__Admin__TokenRequest body;
	struct caller c = {0};
	struct err why = {0};
	const int rc = oidc_login_finish(s->auth->oidc, login,
					 query_of(r, "code"), &c, e);

	synod__admin__token_request__init(&body);
	if (rc && rc != ERR_PERMISSION)
		return auth_status_of(rc);
	if (!rc && !is_within_limit(s, c.serial)) {
		err_set(e, ERR_LIMIT,
			"%s has signed in %d times in 10 minutes; try again later",
			c.name, RECENT_EACH);
		return MHD_HTTP_TOO_MANY_REQUESTS;
	}
	(void)snprintf(c.address, sizeof c.address, "%s", r->address);
	body.action = SYNOD__ADMIN__TOKEN_REQUEST__ACTION__SIGN_IN;
	body.lifetime_s = (uint64_t)s->cfg->oidc.session_ms / 1000;
	/* A user without a role is sent too, so that the denial is audited. */
	ask_node(s, &c, &body, secret, &why);
	if (rc || *secret)
		return rc ? auth_status_of(rc) : 0;
	err_set(e, why.code,
		"could not store the session: %.380s; "
		"try again, or get a link with `synodctl console token`, which needs no leader",
		why.text);
	return MHD_HTTP_SERVICE_UNAVAILABLE;
}

static unsigned finish_login(struct signin *s, const struct signin_request *r,
			     const struct oidc_login *login, char **secret,
			     struct err *e)
{
	const char *error = query_of(r, "error");
	const char *detail = query_of(r, "error_description");

	if (!error[0] && query_of(r, "code")[0])
		return start_session(s, r, login, secret, e);
	err_set(e, ERR_PERMISSION,
		"the provider refused the sign-in: %.60s%s%.300s",
		error[0] ? error : "it sent no code", detail[0] ? ": " : "",
		detail);
	return MHD_HTTP_FORBIDDEN;
}

static void answer_callback(struct signin *s, const struct signin_request *r,
			    struct signin_reply *out)
{
	const char *state = query_of(r, "state");
	char url[URL_BYTES], name[COOKIE_NAME_BYTES];
	char *secret = NULL, *location = NULL;
	struct oidc_login login;
	struct err e = {0};

	put_redirect_url(s, r, url);
	put_cookie_name(url, state, name);
	if (!oidc_login_resume(&login, value_of(r, MHD_COOKIE_KIND, name),
			       state)) {
		reply_page(
			MHD_HTTP_BAD_REQUEST,
			"this sign-in was not started in this browser, or took more than 10 minutes; "
			"allow cookies and sign in again",
			out);
		return;
	}
	login.redirect_url = url;
	set_cookie(&login, true, out);
	const unsigned status = finish_login(s, r, &login, &secret, &e);

	if (status) {
		if (is_within_limit(s, ""))
			log_event(LOG_WARN, "sign_in_failed", "from=%s why=%s",
				  LOG_Q(r->address), LOG_Q(e.text));
		reply_page(status, e.text, out);
		return;
	}
	/* Browsers do not send the fragment to any server. */
	CHECK(asprintf(&location, "../#token=%s", secret) > 0);
	free(secret);
	reply_redirect(location, out);
}

/* -- /auth/logout ---------------------------------------------------------- */
static void answer_logout(struct signin *s, const struct signin_request *r,
			  struct signin_reply *out)
{
	Synod__Admin__TokenRequest body;
	const char *header = value_of(r, MHD_HEADER_KIND, "Authorization");
	struct tokens_holder holder;
	char *secret = NULL;
	struct err e = {0};
	const unsigned status = auth_identify(
		s->auth,
		strncasecmp(header, "Bearer ", 7) == 0 ? header + 7 : "",
		&holder, &e);

	synod__admin__token_request__init(&body);
	if (status) {
		reply_error(status, e.text, out);
		return;
	}
	if (holder.caller.kind != CALLER_SESSION) {
		reply_error(MHD_HTTP_BAD_REQUEST,
			    "the token is not a console session; "
			    "end an API token with `synodctl token revoke`",
			    out);
		return;
	}
	(void)snprintf(holder.caller.address, sizeof holder.caller.address,
		       "%s", r->address);
	body.action = SYNOD__ADMIN__TOKEN_REQUEST__ACTION__SIGN_OUT;
	if (ask_node(s, &holder.caller, &body, &secret, &e))
		reply_error(MHD_HTTP_SERVICE_UNAVAILABLE, e.text, out);
	else
		reply_json(MHD_HTTP_OK,
			   json_pack("{s:s?}", "logout_url",
				     s->cfg->oidc.logout_url),
			   out);
	free(secret);
}

/* -- routes ---------------------------------------------------------------- */
static void answer_config(struct signin *s, const struct signin_request *r,
			  struct signin_reply *out)
{
	reply_json(MHD_HTTP_OK, json_pack("{s:b}", "sso", !!s->auth->oidc),
		   out);
}

static const struct signin_route {
	const char *method, *path;
	void (*answer)(struct signin *s, const struct signin_request *r,
		       struct signin_reply *out);
	bool needs_provider;
} routes[] = {
	{"GET", "/auth/config", answer_config, false},
	{"GET", "/auth/login", answer_login, true},
	{"GET", "/auth/callback", answer_callback, true},
	{"POST", "/auth/logout", answer_logout, false},
};

static const struct signin_route *route_of(const char *path)
{
	for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++)
		if (strcmp(routes[i].path, path) == 0)
			return &routes[i];
	return NULL;
}

bool signin_has_route(const char *path)
{
	return route_of(path) != NULL;
}

enum MHD_Result signin_answer(struct signin *s,
			      const struct signin_request *request)
{
	const struct signin_route *route = route_of(request->path);
	struct signin_reply out = {0};

	CHECK(route);
	const bool is_allowed = strcmp(route->method, request->method) == 0;
	if (!is_allowed)
		reply_error(MHD_HTTP_METHOD_NOT_ALLOWED,
			    "this path requires another method", &out);
	else if (route->needs_provider && !s->auth->oidc)
		reply_page(MHD_HTTP_NOT_FOUND,
			   "single sign-on is not enabled on this node; "
			   "set oidc in the node file of every node",
			   &out);
	else
		route->answer(s, request, &out);
	const struct reply reply = {
		out.status, out.type, out.body,
		.headers = {{"Location", out.location},
			    {"Set-Cookie", out.cookie},
			    {"Referrer-Policy", "no-referrer"},
			    {"Allow", is_allowed ? NULL : route->method}}};
	const enum MHD_Result rc = reply_send(request->connection, reply);

	free(out.location);
	return rc;
}
