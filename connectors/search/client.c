#include "connectors/search/client.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/aws/credentials.h"
#include "connectors/common/httpclient/httpclient.h"
#include "connectors/common/value/json.h"

enum { URLS_MAX = 16, ARENA_BYTES = 4096 };

struct search_client {
	struct httpclient *http;
	struct httpclient_url urls[URLS_MAX];
	size_t n_urls, current_url;
	const char *user;
	char *password, *api_key;
	struct aws_credentials aws; /* used if it has an access key */
	struct arena url_arena, request_arena;
};

void search_put(struct value_buf *buf, const char *text)
{
	value_buf_put(buf, text, strlen(text));
}

void search_put_number(struct value_buf *buf, uint64_t n)
{
	char text[sizeof "18446744073709551615"];

	(void)snprintf(text, sizeof text, "%" PRIu64, n);
	search_put(buf, text);
}

void search_put_string(struct value_buf *buf, const char *text)
{
	json_quote(buf, bytes_of_text(text), JSON_STYLE_SHORT);
}

/* -- options --------------------------------------------------------------- */
static int read_urls(struct search_client *c, const char *list, struct err *e)
{
	static const char separators[] = ", ";

	for (list += strspn(list, separators); *list;
	     list += strspn(list, separators)) {
		const size_t len = strcspn(list, separators);
		char *text = arena_text(&c->url_arena, list, len);

		if (text[len - 1] == '/')
			text[len - 1] = 0;
		if (c->n_urls == URLS_MAX)
			return err_set(e, ERR_INVALID,
				       "option url has more than %d URLs; "
				       "remove some",
				       URLS_MAX);
		if (strchr(text, '?') ||
		    !httpclient_parse_url(text, &c->urls[c->n_urls++])) {
			c->n_urls = 0;
			break;
		}
		list += len;
	}
	return c->n_urls
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "option url must be https://HOST[:PORT], or several such URLs separated by commas; "
				 "put credentials in `user` and `password`");
}

static int read_credentials(struct search_client *c,
			    const struct option_source *o, struct err *e)
{
	const bool has_aws = aws_credentials_are_set(o);

	c->user = option_find(o, "user");
	if (!!c->user + !!option_find(o, "api_key") + has_aws > 1)
		return err_set(
			e, ERR_INVALID,
			"the connection has several kinds of credentials; "
			"set only one of user, api_key and access_key");
	if (!c->user != !option_find(o, "password"))
		return err_set(e, ERR_INVALID,
			       "options user and password belong together; "
			       "set both or neither");
	if (has_aws && !option_find(o, "region"))
		return err_set(
			e, ERR_INVALID,
			"AWS credentials require the AWS region of the domain; "
			"set `region`");
	if (option_secret(o, "password", &c->password, e) ||
	    option_secret(o, "api_key", &c->api_key, e))
		return e->code;
	return has_aws ? aws_credentials_read(&c->aws, o, e) : 0;
}

static int create_http(struct search_client *c, const struct option_source *o,
		       struct err *e)
{
	char ca[PATH_MAX], cert[PATH_MAX], key[PATH_MAX];

	if (option_path(ca, sizeof ca, o, "ca", e) ||
	    option_path(cert, sizeof cert, o, "cert", e) ||
	    option_path(key, sizeof key, o, "key", e))
		return e->code;
	if (key[0] && !cert[0])
		return err_set(
			e, ERR_INVALID,
			"option key requires a client certificate; set `cert`");
	c->http = httpclient_new(&(struct httpclient_config){
		.node = o->target->node,
		.ca = ca,
		.cert = cert,
		.key = key,
		.url_option = "`url` and the server",
		.ca_option = "`ca`"});
	return 0;
}

int search_client_open(const struct connector_target *t,
		       struct search_client **out, struct err *e)
{
	const struct option_source o = {t, search_options};
	const char *urls = option_find(&o, "url");
	struct search_client *c = mem_zero(1, sizeof *c);

	arena_init(&c->url_arena, ARENA_BYTES);
	arena_init(&c->request_arena, ARENA_BYTES);
	if (read_urls(c, urls ? urls : "", e) || read_credentials(c, &o, e) ||
	    create_http(c, &o, e)) {
		search_client_close(c);
		return e->code;
	}
	*out = c;
	return 0;
}

void search_client_close(struct search_client *c)
{
	if (!c)
		return;
	httpclient_free(c->http);
	option_wipe(c->password);
	option_wipe(c->api_key);
	aws_credentials_clear(&c->aws);
	arena_free(&c->url_arena);
	arena_free(&c->request_arena);
	free(c);
}

void search_client_interrupt(struct search_client *c)
{
	httpclient_interrupt(c->http);
}

int search_client_pause(struct search_client *c, int64_t wait_ms, struct err *e)
{
	return httpclient_pause(c->http, wait_ms, e);
}

/* -- requests -------------------------------------------------------------- */
static char *concatenate(struct arena *arena, const char *const *texts)
{
	struct value_buf buf = {0};

	for (; *texts; texts++)
		search_put(&buf, *texts);
	char *text =
		arena_text(arena, buf.len ? (char *)buf.data : "", buf.len);

	if (buf.len)
		explicit_bzero(buf.data, buf.len);
	value_buf_free(&buf);
	return text;
}
#define CONCATENATE(arena, ...) \
	concatenate(arena, (const char *const[]){__VA_ARGS__, NULL})

static const char *make_path(const struct httpclient_url *url,
			     const struct search_request *r,
			     struct arena *arena)
{
	const char *path = CONCATENATE(arena, "/", r->index ? r->index : "",
				       r->index && r->endpoint ? "/" : "",
				       r->endpoint ? r->endpoint : "");

	return CONCATENATE(arena, url->path, sigv4_path(path, arena));
}

static int send_to_current_url(struct search_client *c,
			       struct search_request *r, struct err *e)
{
	const struct httpclient_url *url = &c->urls[c->current_url];
	struct arena *arena = &c->request_arena;

	arena_clear(arena);
	const char *path = make_path(url, r, arena);
	const char *query = sigv4_query(r->query, arena);
	const bool is_bulk = r->endpoint && strcmp(r->endpoint, "_bulk") == 0;
	const struct sigv4_pair type = {"content-type",
					is_bulk ? "application/x-ndjson"
						: "application/json"};
	char *api_key =
		c->api_key ? CONCATENATE(arena, "ApiKey ", c->api_key) : NULL;
	const struct httpclient_header headers[] = {
		{type.name, type.value},
		{api_key ? "Authorization" : NULL, api_key},
		{NULL, NULL}};
	struct httpclient_request request = {
		.method = r->method,
		.url = CONCATENATE(
			arena, url->is_plain ? "http://" : "https://",
			url->authority, path, query[0] ? "?" : "", query),
		.headers = headers,
		.body = r->body,
		.user = c->user,
		.password = c->password,
		.silence_ms = r->silence_ms,
		.response_bytes_max = r->response_bytes_max};
	struct httpclient_response response = {0};

	/* Every AWS service but S3 signs the path encoded a second time. */
	if (c->aws.access_key)
		request.headers = aws_credentials_sign(
			&c->aws,
			&(struct aws_signable){"es", r->method, url->authority,
					       sigv4_path(path, arena), query,
					       &type, 1, r->body},
			arena);
	const int rc = httpclient_send(c->http, &request, &response, e);

	if (api_key)
		explicit_bzero(api_key, strlen(api_key));
	r->status = response.status;
	r->response = response.body;
	return rc;
}

int search_client_send(struct search_client *c, struct search_request *r,
		       struct err *e)
{
	struct err why = {0};
	int rc = 0;

	r->status = 0;
	r->response = (struct bytes){0};
	if (aws_credentials_refresh(&c->aws, e))
		return ERR_NETWORK;
	for (size_t i = 0; i < c->n_urls; i++) {
		rc = send_to_current_url(c, r, &why);
		if (rc != ERR_NETWORK && rc != ERR_TLS &&
		    (rc || r->status < 502 || r->status > 504))
			break;
		c->current_url = (c->current_url + 1) % c->n_urls;
	}
	return rc ? err_copy(e, &why) : 0;
}

int search_client_call(struct search_client *c, struct search_request *r,
		       struct err *e)
{
	const int rc = search_client_send(c, r, e);

	if (rc)
		return rc;
	return r->status >= 200 && r->status < 300
		       ? 0
		       : search_report_response(r, e);
}

static const char *find_flat_type(const struct search_server *s)
{
	char *rest = NULL;
	const unsigned long major = strtoul(s->version, &rest, 10);
	const unsigned long minor = *rest ? strtoul(rest + 1, NULL, 10) : 0;

	if (!s->is_opensearch)
		return "flattened";
	/* In compatibility mode, any OpenSearch claims to be 7.10.2. */
	return major != 7 && (major > 2 || (major == 2 && minor >= 7))
		       ? "flat_object"
		       : NULL;
}

int search_client_connect(struct search_client *c, struct search_server *out,
			  struct err *e)
{
	struct search_request r = {.method = "GET",
				   .silence_ms = CONNECTOR_QUICK_MS};
	char tagline[2 * SEARCH_VERSION_BYTES];

	/* Do not wait long for a node that hangs while another one responds. */
	if (c->n_urls > 1 &&
	    search_client_send(c, &r, &(struct err){0}) == ERR_CLOSED)
		return err_set(e, ERR_CLOSED, "interrupted");
	r.silence_ms = 0;
	if (r.status != 200 && search_client_send(c, &r, e))
		return e->code;
	/* In Elasticsearch 8, GET / belongs to a module that may be missing. */
	if (r.status == 405 &&
	    httpclient_response_header(c->http, "X-elastic-product")[0]) {
		*out = (struct search_server){.version = "(unknown version)"};
		out->flat_type = find_flat_type(out);
		return 0;
	}
	if (r.status != 200)
		return search_report_response(&r, e);
	search_json_text(SEARCH_JSON_AT(r.response, "version", "number"),
			 out->version, sizeof out->version);
	search_json_text(search_json_get(r.response, "tagline"), tagline,
			 sizeof tagline);
	if (!out->version[0])
		return search_report_malformed(&r, e);
	out->is_opensearch = strstr(tagline, "OpenSearch") != NULL;
	out->flat_type = find_flat_type(out);
	return 0;
}

/* -- errors ---------------------------------------------------------------- */
int search_report(const struct search_result *result, const char *index,
		  struct err *e)
{
	static const struct {
		int code;
		const char *advice;
	} reports[SEARCH__N] = {
		[SEARCH_DONE] = {ERR_BUSY, ADVICE_RETRY},
		[SEARCH_CONFLICT] = {ERR_BUSY, ADVICE_RETRY},
		[SEARCH_RETRY] = {ERR_BUSY, ADVICE_RETRY},
		[SEARCH_BAD_ROW] =
			{ERR_INVALID,
			 "; check the connection's options and the index's settings"},
		[SEARCH_NO_INDEX] = {ERR_BUSY, ADVICE_RETRY},
		[SEARCH_BAD_INDEX] =
			{ERR_SCHEMA,
			 "; correct the index's mapping, settings or aliases"},
		[SEARCH_BLOCKED] =
			{ERR_BUSY,
			 "; replication resumes when the index is writable again"},
		[SEARCH_PERMISSION] =
			{ERR_PERMISSION,
			 "; check the credentials, and the role that synodctl connection setup prints"},
	};
	const bool is_misdirected = result->status < 400 ||
				    (result->status < 429 && !result->type[0] &&
				     result->outcome == SEARCH_RETRY);

	return err_set(
		e, is_misdirected ? ERR_NETWORK : reports[result->outcome].code,
		"%s%.80s%sHTTP %d%s%s%s%s%s", index ? "index " : "",
		index ? index : "", index ? ": " : "", result->status,
		result->type[0] ? " " : "", result->type,
		result->reason[0] ? ": " : "", result->reason,
		is_misdirected
			? "; check that `url` is the cluster's REST endpoint"
			: reports[result->outcome].advice);
}

int search_report_response(const struct search_request *r, struct err *e)
{
	struct search_result result;

	search_decode_error(r->status, r->response, &result);
	return search_report(&result, r->index, e);
}

int search_report_malformed(const struct search_request *r, struct err *e)
{
	return err_set(
		e, ERR_NETWORK,
		"the response to %s /%.80s%s%.40s is not that of OpenSearch or Elasticsearch; "
		"check that `url` is the cluster's REST endpoint",
		r->method, r->index ? r->index : "",
		r->index && r->endpoint ? "/" : "",
		r->endpoint ? r->endpoint : "");
}
