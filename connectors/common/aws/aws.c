#include "connectors/common/aws/aws.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { QUOTE_BYTES = 200 };

struct aws {
	const char *service;
	struct aws_credentials credentials;
	struct httpclient_url endpoint;
	struct httpclient *http;
	struct arena arena; /* of the current request */
};

static int read_endpoint(struct aws *a, const struct option_source *options,
			 struct err *e)
{
	const char *endpoint = option_find(options, "endpoint");
	const char *region = a->credentials.region;
	char usual[HTTPCLIENT_HOST_BYTES];

	(void)snprintf(usual, sizeof usual, "https://%s.%s.amazonaws.com%s",
		       a->service, region,
		       strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
	if (!httpclient_parse_url(endpoint ? endpoint : usual, &a->endpoint) ||
	    (a->endpoint.path[0] && strcmp(a->endpoint.path, "/") != 0))
		return err_set(
			e, ERR_INVALID,
			"option endpoint must be https://HOST or https://HOST:PORT, without a path");
	a->endpoint.path = "";
	return 0;
}

int aws_open(const struct option_source *options, const char *service,
	     struct aws **out, struct err *e)
{
	struct aws *a = mem_zero(1, sizeof *a);
	char ca[PATH_MAX];

	a->service = service;
	arena_init(&a->arena, 4096);
	if (option_path(ca, sizeof ca, options, "ca", e) ||
	    aws_credentials_read(&a->credentials, options, e) ||
	    read_endpoint(a, options, e)) {
		aws_close(a);
		return e->code;
	}
	a->http = httpclient_new(&(struct httpclient_config){
		.node = options->target->node,
		.ca = ca,
		.url_option = "`region` and `endpoint`",
		.ca_option = "`ca`"});
	*out = a;
	return 0;
}

void aws_close(struct aws *a)
{
	if (!a)
		return;
	httpclient_free(a->http);
	aws_credentials_clear(&a->credentials);
	arena_free(&a->arena);
	free(a);
}

void aws_interrupt(struct aws *a)
{
	httpclient_interrupt(a->http);
}

int aws_send(struct aws *a, struct aws_request *r, struct err *e)
{
	r->status = 0;
	r->answer = (struct bytes){0};
	r->etag = "";
	if (aws_credentials_refresh(&a->credentials, e))
		return ERR_NETWORK;
	arena_clear(&a->arena);
	struct aws_signable s = {.service = a->service,
				 .method = r->method,
				 .authority = a->endpoint.authority,
				 .path = sigv4_path(r->path, &a->arena),
				 .query = sigv4_query(r->query, &a->arena),
				 .headers = r->headers,
				 .body = r->body};
	const size_t cap = 2 * (size_t)HTTPCLIENT_HOST_BYTES + strlen(s.path) +
			   strlen(s.query);
	char *url = arena_alloc(&a->arena, cap);
	struct httpclient_response response = {0};

	while (s.n_headers < AWS_HEADERS_MAX && r->headers[s.n_headers].name)
		s.n_headers++;
	(void)snprintf(url, cap, "%s://%s%s%s%s",
		       a->endpoint.is_plain ? "http" : "https", s.authority,
		       s.path, s.query[0] ? "?" : "", s.query);
	const struct httpclient_request request = {
		.method = r->method,
		.url = url,
		.headers = aws_credentials_sign(&a->credentials, &s, &a->arena),
		.body = r->body};
	const int rc = httpclient_send(a->http, &request, &response, e);

	r->status = response.status;
	r->answer = response.body;
	r->etag = rc ? "" : httpclient_response_header(a->http, "etag");
	return rc;
}

/* -- refusals -------------------------------------------------------------- */
/* What stands behind the first of these marks: S3 answers in XML, the others in
 * JSON. Else it is empty. */
static void quote(struct bytes answer, const char *const *marks,
		  char out[QUOTE_BYTES])
{
	const uint8_t *at = NULL, *end;
	size_t n = 0;

	out[0] = 0;
	for (; *marks && answer.len; marks++)
		if ((at = memmem(answer.data, answer.len, *marks,
				 strlen(*marks))))
			break;
	if (!at)
		return;
	end = answer.data + answer.len;
	for (at += strlen(*marks); at < end && *at && strchr(":\" ", *at);)
		at++;
	for (; at < end && n + 1 < QUOTE_BYTES && *at >= ' ' && *at <= '~' &&
	       !strchr("\"<\\", *at);
	     at++)
		out[n++] = (char)*at;
	out[n] = 0;
}

static const struct {
	const char *part; /* of the server's code */
	int code;
	const char *way_out;
} refusals[] = {
	{"Skewed", ERR_PERMISSION,
	 "; correct the clock of the node that sent the request"},
	{"ExpiredToken", ERR_PERMISSION,
	 "; renew the credentials in the secrets"},
	{"Signature", ERR_PERMISSION,
	 "; check secret_key, region and the nodes' clocks"},
	{"AccessKey", ERR_PERMISSION, "; check access_key"},
	{"UnrecognizedClient", ERR_PERMISSION, "; check access_key"},
	{"Throttl", ERR_BUSY, ""},
	{"Exceeded", ERR_BUSY, ""},
	{"RequestTimeout", ERR_BUSY, ""},
	{"Denied", ERR_PERMISSION,
	 "; grant this permission to the access key's user or role"},
	{"Redirect", ERR_INVALID, "; set `region` to the resource's region"},
	{"NotFound", ERR_NOTFOUND, ""},
};

int aws_refusal(const struct aws_request *r, struct err *e)
{
	char name[QUOTE_BYTES], text[QUOTE_BYTES];
	const char *way_out = "";
	int code = ERR_INVALID;

	quote(r->answer, (const char *const[]){"<Code>", "\"__type\"", NULL},
	      name);
	quote(r->answer,
	      (const char *const[]){"<Message>", "\"message\"", "\"Message\"",
				    NULL},
	      text);
	if (r->status == 401 || r->status == 403)
		code = ERR_PERMISSION;
	else if (r->status == 404)
		code = ERR_NOTFOUND;
	else if (r->status == 429 || r->status >= 500)
		code = ERR_BUSY;
	for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
		if (strstr(name, refusals[i].part)) {
			code = refusals[i].code;
			way_out = refusals[i].way_out;
			break;
		}
	return err_set(e, code, "HTTP %d %s%s%s%s", r->status, name,
		       text[0] ? ": " : "", text, way_out);
}
