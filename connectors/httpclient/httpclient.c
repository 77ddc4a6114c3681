#include "connectors/httpclient/httpclient.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/progress.h"
#include "connectors/session/option.h"
#include "connectors/session/reach.h"
#include "connectors/session/wait.h"

#include <curl/curl.h>

enum { POLL_MS = 1000, PORT_MAX = 65535 };

struct httpclient {
	struct httpclient_config cfg;
	struct arena strings; /* of cfg */
	CURLM *multi;
	CURL *easy;
	atomic_bool is_interrupted;

	/* -- the current request -- */
	struct httpclient_url url;
	struct value_buf body;
	size_t body_bytes_max;
	struct err refusal; /* why open_socket refused an address */
	char detail[CURL_ERROR_SIZE];
};

/* -- URLs ------------------------------------------------------------------ */
static bool parse_port(struct httpclient_url *url)
{
	char *colon = strrchr(url->host, ':');

	url->port = url->is_plain ? 80 : 443;
	if (!colon || strchr(colon, ']'))
		return true;
	const unsigned long port = strtoul(colon + 1, NULL, 10);

	*colon = 0;
	url->port = (unsigned)port;
	return url->host[0] && port > 0 && port <= PORT_MAX &&
	       !colon[1 + strspn(colon + 1, "0123456789")];
}

bool httpclient_parse_url(const char *text, struct httpclient_url *out)
{
	struct httpclient_url url = {.is_plain =
					     strncmp(text, "http://", 7) == 0};

	if (!url.is_plain && strncmp(text, "https://", 8) != 0)
		return false;
	for (const char *c = text; *c; c++)
		if (*c <= ' ' || *c > '~' || *c == '#' || *c == '\\')
			return false;
	const char *start = text + (url.is_plain ? 7 : 8);
	const size_t len = strcspn(start, "/?@");

	if (len == 0 || len >= sizeof url.host || start[len] == '@')
		return false;
	memcpy(url.authority, start, len);
	memcpy(url.host, start, len);
	url.path = start + len;
	if (!parse_port(&url))
		return false;
	*out = url;
	return true;
}

void httpclient_put_encoded(struct value_buf *buf, const char *text)
{
	for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
		const char escape[] = {'%', "0123456789ABCDEF"[*c >> 4],
				       "0123456789ABCDEF"[*c & 15]};
		const int lower = *c | 0x20;

		if ((lower >= 'a' && lower <= 'z') ||
		    strchr("0123456789-._~", *c))
			value_buf_put(buf, c, 1);
		else
			value_buf_put(buf, escape, sizeof escape);
	}
}

/* -- the client ------------------------------------------------------------ */
static const char *copy_string(struct httpclient *c, const char *text)
{
	return text && text[0] ? arena_strdup(&c->strings, text) : NULL;
}

struct httpclient *httpclient_new(const struct httpclient_config *cfg)
{
	CHECK(cfg->url_option && cfg->ca_option);
	struct httpclient *c = mem_zero(1, sizeof *c);

	arena_init(&c->strings, 512);
	c->cfg = (struct httpclient_config){
		.node = cfg->node,
		.ca = copy_string(c, cfg->ca),
		.cert = copy_string(c, cfg->cert),
		.key = copy_string(c, cfg->key),
		.url_option = copy_string(c, cfg->url_option),
		.ca_option = copy_string(c, cfg->ca_option)};
	/* This is reference-counted, and thread-safe since libcurl 7.84. */
	CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
	c->multi = curl_multi_init();
	c->easy = curl_easy_init();
	CHECK(c->multi && c->easy);
	return c;
}

void httpclient_free(struct httpclient *c)
{
	if (!c)
		return;
	curl_easy_cleanup(c->easy);
	curl_multi_cleanup(c->multi);
	/* The last response may have contained a token. */
	if (c->body.data)
		explicit_bzero(c->body.data, c->body.len);
	value_buf_free(&c->body);
	arena_free(&c->strings);
	free(c);
}

void httpclient_interrupt(struct httpclient *c)
{
	atomic_store(&c->is_interrupted, true);
	curl_multi_wakeup(c->multi);
}

static int check_interrupt(struct httpclient *c, struct err *e)
{
	return atomic_exchange(&c->is_interrupted, false)
		       ? err_set(e, ERR_CLOSED, "interrupted")
		       : 0;
}

int httpclient_pause(struct httpclient *c, int64_t wait_ms, struct err *e)
{
	const int64_t end_ms = wait_now_ms() + wait_ms;

	for (;;) {
		const int64_t left_ms = end_ms - wait_now_ms();
		const int rc = check_interrupt(c, e);

		if (rc || left_ms <= 0)
			return rc;
		curl_multi_poll(c->multi, NULL, 0,
				left_ms < POLL_MS ? (int)left_ms : POLL_MS,
				NULL);
	}
}

/* -- preparing a request --------------------------------------------------- */
static size_t on_body(char *src, size_t size, size_t n, void *ctx)
{
	struct httpclient *c = ctx;

	if (size * n > c->body_bytes_max - c->body.len)
		return 0;
	value_buf_put(&c->body, src, size * n);
	return size * n;
}

static curl_socket_t open_socket(void *ctx, curlsocktype purpose,
				 struct curl_sockaddr *to)
{
	struct httpclient *c = ctx;
	const struct reach_place place = {c->url.host, c->url.port,
					  c->url.is_plain};

	if (reach_judge_socket(c->cfg.node, &place, &to->addr, &c->refusal))
		return CURL_SOCKET_BAD;
	return socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
}

static bool has_control(const char *text)
{
	for (; text && *text; text++)
		if ((uint8_t)*text < ' ' || *text == 0x7f)
			return true;
	return false;
}

static const char *find_bad_header(const struct httpclient_request *r)
{
	for (const struct httpclient_header *h = r->headers; h && h->name; h++)
		if (has_control(h->name) || has_control(h->value))
			return h->name;
	return has_control(r->bearer) ? "Authorization" : NULL;
}

/* An empty value removes a header that libcurl would add. */
static struct curl_slist *add_header(struct curl_slist *list, const char *name,
				     const char *value)
{
	const size_t cap = strlen(name) + strlen(value) + sizeof ": ";
	char *line = mem_alloc(cap);

	(void)snprintf(line, cap, "%s:%s%s", name, value[0] ? " " : "", value);
	list = curl_slist_append(list, line);
	CHECK(list);
	option_wipe(line);
	return list;
}

static struct curl_slist *make_headers(const struct httpclient_request *r)
{
	struct curl_slist *list = add_header(NULL, "Expect", "");

	list = add_header(list, "Content-Type", "");
	for (const struct httpclient_header *h = r->headers; h && h->name; h++)
		list = add_header(list, h->name, h->value);
	return list;
}

static bool set_transport(struct httpclient *c,
			  const struct httpclient_request *r)
{
	const int64_t silence_ms =
		r->silence_ms ? r->silence_ms : CONNECTOR_CALL_MS;
	CURL *h = c->easy;

	return !(curl_easy_setopt(h, CURLOPT_URL, r->url) ||
		 curl_easy_setopt(h, CURLOPT_PATH_AS_IS, 1L) ||
		 curl_easy_setopt(h, CURLOPT_PROXY, "") ||
		 curl_easy_setopt(h, CURLOPT_HTTP_VERSION,
				  (long)CURL_HTTP_VERSION_1_1) ||
		 curl_easy_setopt(h, CURLOPT_NOSIGNAL, 1L) ||
		 curl_easy_setopt(h, CURLOPT_USERAGENT,
				  "synod/" SYNOD_VERSION) ||
		 curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, (long)r->timeout_ms) ||
		 curl_easy_setopt(h, CURLOPT_CONNECTTIMEOUT_MS,
				  (long)(silence_ms < CONNECTOR_CALL_MS
						 ? silence_ms
						 : CONNECTOR_CALL_MS)) ||
		 curl_easy_setopt(h, CURLOPT_LOW_SPEED_LIMIT, 1L) ||
		 curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME,
				  (long)((silence_ms + 999) / 1000)) ||
		 curl_easy_setopt(h, CURLOPT_OPENSOCKETFUNCTION, open_socket) ||
		 curl_easy_setopt(h, CURLOPT_OPENSOCKETDATA, c) ||
		 curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, on_body) ||
		 curl_easy_setopt(h, CURLOPT_WRITEDATA, c) ||
		 curl_easy_setopt(h, CURLOPT_ERRORBUFFER, c->detail));
}

static bool set_security(struct httpclient *c,
			 const struct httpclient_request *r)
{
	CURL *h = c->easy;

	if (c->cfg.ca && (curl_easy_setopt(h, CURLOPT_CAINFO, c->cfg.ca) ||
			  curl_easy_setopt(h, CURLOPT_CAPATH, NULL)))
		return false;
	if (r->user && (curl_easy_setopt(h, CURLOPT_USERNAME, r->user) ||
			curl_easy_setopt(h, CURLOPT_PASSWORD,
					 r->password ? r->password : "")))
		return false;
	if (r->bearer &&
	    (curl_easy_setopt(h, CURLOPT_HTTPAUTH, CURLAUTH_BEARER) ||
	     curl_easy_setopt(h, CURLOPT_XOAUTH2_BEARER, r->bearer)))
		return false;
	return !(curl_easy_setopt(h, CURLOPT_SSLVERSION,
				  (long)CURL_SSLVERSION_TLSv1_2) ||
		 curl_easy_setopt(h, CURLOPT_SSLCERT, c->cfg.cert) ||
		 curl_easy_setopt(h, CURLOPT_SSLKEY, c->cfg.key));
}

static bool set_content(CURL *h, const struct httpclient_request *r,
			struct curl_slist *headers)
{
	const void *body = r->body.len ? (const void *)r->body.data : "";

	if ((r->body.len || r->method[0] == 'P') &&
	    (curl_easy_setopt(h, CURLOPT_POSTFIELDSIZE_LARGE,
			      (curl_off_t)r->body.len) ||
	     curl_easy_setopt(h, CURLOPT_POSTFIELDS, body)))
		return false;
	return !(curl_easy_setopt(h, CURLOPT_NOBODY,
				  (long)(strcmp(r->method, "HEAD") == 0)) ||
		 curl_easy_setopt(h, CURLOPT_CUSTOMREQUEST, r->method) ||
		 curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers));
}

/* -- the transfer ---------------------------------------------------------- */
static int report_failure(const struct httpclient *c, CURLcode code,
			  struct err *e)
{
	const char *where = c->url.authority;
	const char *what = c->detail[0] ? c->detail : curl_easy_strerror(code);

	if (c->refusal.code && code == CURLE_COULDNT_CONNECT)
		return err_set(e, c->refusal.code, "%s", c->refusal.text);
	switch (code) {
	case CURLE_WRITE_ERROR:
		return err_set(e, ERR_LIMIT,
			       "%.100s: the response is larger than %zu bytes; "
			       "check %s",
			       where, c->body_bytes_max, c->cfg.url_option);
	case CURLE_SSL_CONNECT_ERROR:
		return err_set(e, ERR_TLS,
			       "%.100s: %s; use http:// for a server without "
			       "TLS",
			       where, what);
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_CACERT_BADFILE:
		return err_set(e, ERR_TLS,
			       "%.100s: %s; set %s to the CA that signed the "
			       "server's certificate",
			       where, what, c->cfg.ca_option);
	case CURLE_SSL_CERTPROBLEM:
		return err_set(e, ERR_TLS,
			       "%.100s: %s; check the files of the client "
			       "certificate and its key",
			       where, what);
	default:
		return err_set(e, ERR_NETWORK, "%.100s: %s; check %s", where,
			       what, c->cfg.url_option);
	}
}

static int transfer(struct httpclient *c, struct err *e)
{
	for (int n = 0;; curl_multi_poll(c->multi, NULL, 0, POLL_MS, &n)) {
		if (n > 0)
			progress_note();
		if (check_interrupt(c, e))
			return ERR_CLOSED;
		if (curl_multi_perform(c->multi, &n))
			return err_set(e, ERR_SYSTEM,
				       "libcurl failed during the transfer; "
				       "check the memory and open-file limit "
				       "of the node that runs the task");
		const CURLMsg *m = curl_multi_info_read(c->multi, &n);

		if (m)
			return m->data.result
				       ? report_failure(c, m->data.result, e)
				       : 0;
	}
}

static int perform(struct httpclient *c, const struct httpclient_request *r,
		   struct err *e)
{
	struct curl_slist *headers = make_headers(r);

	curl_easy_reset(c->easy);
	const int rc = set_transport(c, r) && set_security(c, r) &&
				       set_content(c->easy, r, headers) &&
				       !curl_multi_add_handle(c->multi, c->easy)
			       ? transfer(c, e)
			       : err_set(e, ERR_SYSTEM,
					 "libcurl rejected the request; check "
					 "%s and the libcurl version on the "
					 "nodes",
					 c->cfg.url_option);

	curl_multi_remove_handle(c->multi, c->easy);
	for (struct curl_slist *h = headers; h; h = h->next)
		explicit_bzero(h->data, strlen(h->data));
	curl_slist_free_all(headers);
	return rc;
}

int httpclient_send(struct httpclient *c, const struct httpclient_request *r,
		    struct httpclient_response *out, struct err *e)
{
	const char *bad_header = find_bad_header(r);
	long status = 0;

	if (!httpclient_parse_url(r->url, &c->url))
		return err_set(e, ERR_INVALID,
			       "the URL is not of the form "
			       "https://HOST[:PORT][/PATH]; check %s",
			       c->cfg.url_option);
	if (bad_header)
		return err_set(e, ERR_INVALID,
			       "the HTTP header %.40s would contain a line "
			       "break or control character; set its secret or "
			       "option again without one",
			       bad_header);
	c->body.len = 0;
	c->body_bytes_max = r->response_bytes_max
				    ? r->response_bytes_max
				    : HTTPCLIENT_RESPONSE_BYTES_MAX;
	c->refusal.code = 0;
	c->detail[0] = 0;
	const int rc = perform(c, r, e);

	if (rc)
		return rc;
	curl_easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
	value_buf_put(&c->body, "", 1);
	*out = (struct httpclient_response){(int)status,
					    {c->body.data, c->body.len - 1}};
	return 0;
}

const char *httpclient_response_header(struct httpclient *c, const char *name)
{
	struct curl_header *header;

	return curl_easy_header(c->easy, name, 0, CURLH_HEADER, -1, &header)
		       ? ""
		       : header->value;
}
