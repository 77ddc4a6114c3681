#include "node/console/http_filter.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cluster/wire/wire.h"
#include "node/console/signin.h"

enum { LOOPBACK_NAME_MAX = 64 };

/* With any port, for a tunnel has its own. */
static bool names_loopback(const char *host)
{
	const bool is_v6 = host[0] == '[';
	const size_t len = strcspn(host + is_v6, is_v6 ? "]" : ":");
	char name[LOOPBACK_NAME_MAX];

	if (len >= sizeof name)
		return false;
	(void)snprintf(name, sizeof name, "%.*s", (int)len, host + is_v6);
	return wire_is_loopback(name);
}

/* NULL: text does not begin so. */
static const char *text_behind(const char *front, const char *text)
{
	const size_t len = strlen(front);

	return strncasecmp(text, front, len) == 0 ? text + len : NULL;
}

static bool is_foreign(const struct http_filter_policy *house,
		       const struct http_filter_headers *head)
{
	if (!head->origin)
		return false;
	/* A port forward bypasses the proxy. */
	const bool is_https =
		house->is_tls ||
		(house->is_proxied && (!names_loopback(head->host) ||
				       text_behind("https://", head->origin)));
	const char *host =
		text_behind(is_https ? "https://" : "http://", head->origin);

	if (host && house->is_proxied && head->forwarded_host &&
	    strcasecmp(host, head->forwarded_host) == 0)
		return false;
	return !host || strcasecmp(host, head->host) != 0;
}

/* "none": a person has typed the address. */
static bool is_from_elsewhere(const char *site)
{
	return site && strcmp(site, "same-origin") != 0 &&
	       strcmp(site, "none") != 0;
}

static bool is_v1(const char *path)
{
	static const char prefix[] = "/api/v1";
	const size_t len = strlen(prefix);

	return strncmp(path, prefix, len) == 0 &&
	       (path[len] == '/' || !path[len]);
}

static enum http_filter_resource wish_of(const char *path)
{
	static const struct {
		const char *path;
		enum http_filter_resource wish;
	} fixed[] = {{"/api/view", HTTP_FILTER_VIEW},
		     {"/api/run", HTTP_FILTER_RUN},
		     {"/api/url", HTTP_FILTER_URL},
		     {"/api/v1", HTTP_FILTER_INDEX},
		     {"/api/v1/", HTTP_FILTER_INDEX},
		     {"/api/v1/openapi.json", HTTP_FILTER_DOCUMENT},
		     {"/api/v1/overview", HTTP_FILTER_VIEW}};

	for (size_t i = 0; i < sizeof fixed / sizeof fixed[0]; i++)
		if (strcmp(path, fixed[i].path) == 0)
			return fixed[i].wish;
	if (signin_has_route(path))
		return HTTP_FILTER_SIGNIN;
	return is_v1(path) ? HTTP_FILTER_OPERATION : HTTP_FILTER_FILE;
}

bool http_filter_is_public(enum http_filter_resource wish)
{
	return wish == HTTP_FILTER_FILE || wish == HTTP_FILTER_INDEX ||
	       wish == HTTP_FILTER_DOCUMENT || wish == HTTP_FILTER_SIGNIN;
}

bool http_filter_is_posted(enum http_filter_resource wish)
{
	return wish == HTTP_FILTER_RUN || wish == HTTP_FILTER_URL;
}

/* The route table knows the methods of an operation. */
static bool has_its_method(enum http_filter_resource wish, const char *method)
{
	if (wish == HTTP_FILTER_OPERATION || wish == HTTP_FILTER_SIGNIN)
		return true;
	if (http_filter_is_posted(wish))
		return strcmp(method, "POST") == 0;
	return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
}

static struct http_filter_result refusal_of(struct http_filter_result word,
					    unsigned status, const char *why)
{
	word.refusal = status;
	word.why = why;
	return word;
}

struct http_filter_result
http_filter_check(const struct http_filter_policy *house,
		  const struct http_filter_headers *head)
{
	struct http_filter_result word = {.wish = wish_of(head->path),
					  .is_v1 = is_v1(head->path)};
	const bool is_local = head->host && names_loopback(head->host);
	const bool is_ours = head->ours && strcmp(head->ours, "1") == 0;

	/* A name that was rebound to us has no certificate of ours. Behind a
	 * proxy it gains nothing, because each request needs a token. */
	if (!head->host || (!is_local && !house->is_tls && !house->is_proxied))
		return refusal_of(
			word, 403,
			"without TLS, the console is available only as localhost or 127.0.0.1: "
			"use an SSH tunnel (ssh -L), "
			"or set page.tls or page.proxied in the node file");
	/* A link in a ticket may lead to the files. */
	if (is_foreign(house, head) || (!http_filter_is_public(word.wish) &&
					is_from_elsewhere(head->site)))
		return refusal_of(word, 403,
				  "cross-site requests are not allowed");
	if (!has_its_method(word.wish, head->method))
		return refusal_of(word, 405,
				  http_filter_is_posted(word.wish)
					  ? "this path requires POST"
					  : "this path requires GET");
	if (http_filter_is_posted(word.wish) && !is_ours)
		return refusal_of(word, 403,
				  "the header X-Synod: 1 is missing");
	if (http_filter_is_public(word.wish))
		return word;
	if (head->authorization)
		word.token = text_behind("Bearer ", head->authorization);
	/* Under /api/v1 only the console is a guest. A program that forgot
	 * its token must not work until the cluster requires roles. */
	if (word.token ||
	    (!head->authorization && house->takes_guests && is_local &&
	     !head->is_forwarded && (is_ours || !word.is_v1)))
		return word;
	return refusal_of(
		word, 401,
		word.is_v1 && !is_ours
			? "the API requires the header Authorization: Bearer TOKEN; "
			  "create a token with `synodctl token create`"
			: "the console requires a token: open the link that `synodctl console token` prints");
}
