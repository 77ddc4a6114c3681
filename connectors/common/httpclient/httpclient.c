#include "connectors/common/httpclient/httpclient.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/progress.h"
#include "connectors/common/session/option.h"
#include "connectors/common/session/reach.h"
#include "connectors/common/session/wait.h"

enum {
	POLL_MS = 1000,
	STOP_POLL_MS = 100,
	CONNECTIONS_MAX = 4,
	PORT_MAX = 65535
};

struct httpclient {
	struct httpclient_config cfg;
	struct arena strings; /* of cfg */
	struct transfer_pool *pool;
	atomic_bool is_interrupted;

	/* -- the current request -- */
	struct httpclient_url url;
	struct value_buf body;
	size_t body_bytes_max;
	struct transfer *transfer;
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
		.ca_option = copy_string(c, cfg->ca_option),
		.proxy = cfg->proxy ? arena_strdup(&c->strings, cfg->proxy)
				    : NULL,
		.is_trusted = cfg->is_trusted,
		.is_stopping = cfg->is_stopping};
	c->pool = transfer_pool_new(CONNECTIONS_MAX);
	return c;
}

/* The response may have contained a token. */
static void drop_response(struct httpclient *c)
{
	transfer_free(c->transfer);
	c->transfer = NULL;
	if (c->body.data)
		explicit_bzero(c->body.data, c->body.len);
	c->body.len = 0;
}

void httpclient_free(struct httpclient *c)
{
	if (!c)
		return;
	drop_response(c);
	transfer_pool_free(c->pool);
	value_buf_free(&c->body);
	arena_free(&c->strings);
	free(c);
}

void httpclient_interrupt(struct httpclient *c)
{
	atomic_store(&c->is_interrupted, true);
	transfer_pool_wake(c->pool);
}

static int check_interrupt(struct httpclient *c, struct err *e)
{
	return atomic_exchange(&c->is_interrupted, false) ||
			       (c->cfg.is_stopping &&
				atomic_load(c->cfg.is_stopping))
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
		if (transfer_pool_wait(
			    c->pool, left_ms < POLL_MS ? (int)left_ms : POLL_MS,
			    e) < 0)
			return ERR_SYSTEM;
	}
}

/* -- preparing a request --------------------------------------------------- */
static bool on_body(void *ctx, struct bytes data)
{
	struct httpclient *c = ctx;

	if (data.len > c->body_bytes_max - c->body.len)
		return false;
	value_buf_put(&c->body, data.data, data.len);
	return true;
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
static void add_header(struct transfer_headers *list, const char *name,
		       const char *value)
{
	const size_t cap = strlen(name) + strlen(value) + sizeof ": ";
	char *line = mem_alloc(cap);

	(void)snprintf(line, cap, "%s:%s%s", name, value[0] ? " " : "", value);
	transfer_headers_add(list, line);
	option_wipe(line);
}

/* The caller wipes the headers. */
static struct transfer_request describe(struct httpclient *c,
					const struct httpclient_request *r)
{
	const int64_t silence_ms =
		r->silence_ms ? r->silence_ms : CONNECTOR_CALL_MS;
	struct transfer_request out = {
		.method = r->method,
		.url = r->url,
		.place = {c->url.host, c->url.port, c->url.is_plain},
		.user = r->user,
		.password = r->password,
		.bearer = r->bearer,
		.ca = c->cfg.ca,
		.cert = c->cfg.cert,
		.key = c->cfg.key,
		.node = c->cfg.node,
		.proxy = c->cfg.proxy,
		.is_trusted = c->cfg.is_trusted,
		.connect_ms = silence_ms < CONNECTOR_CALL_MS
				      ? silence_ms
				      : CONNECTOR_CALL_MS,
		.timeout_ms = r->timeout_ms,
		.silence_ms = silence_ms,
		.body_len = r->body.len,
		.body = r->body.data,
		.receive = on_body,
		.ctx = c};

	add_header(&out.headers, "Expect", "");
	add_header(&out.headers, "Content-Type", "");
	for (const struct httpclient_header *h = r->headers; h && h->name; h++)
		add_header(&out.headers, h->name, h->value);
	return out;
}

/* -- the transfer ---------------------------------------------------------- */
static int report_end(const struct httpclient *c, struct err *e)
{
	const struct transfer_result *result = transfer_result(c->transfer);
	const char *where = c->url.authority, *what = result->detail;

	switch (result->end) {
	case TRANSFER_RESPONDED:
		return 0;
	case TRANSFER_FORBIDDEN:
		return err_set(e, ERR_PERMISSION, "%s", what);
	case TRANSFER_UNCONNECTED:
		return err_set(e, ERR_NETWORK,
			       "could not connect to %s; check %s", what,
			       c->cfg.url_option);
	case TRANSFER_REJECTED:
		return err_set(e, ERR_LIMIT,
			       "%.100s: the response is larger than %zu bytes; "
			       "check %s",
			       where, c->body_bytes_max, c->cfg.url_option);
	case TRANSFER_TLS_HANDSHAKE:
		return err_set(
			e, ERR_TLS,
			"%.100s: %s; use http:// for a server without TLS",
			where, what);
	case TRANSFER_TLS_SERVER:
		return err_set(
			e, ERR_TLS,
			"%.100s: %s; "
			"set %s to the CA that signed the server's certificate",
			where, what, c->cfg.ca_option);
	case TRANSFER_TLS_CLIENT:
		return err_set(
			e, ERR_TLS,
			"%.100s: %s; "
			"check the files of the client certificate and its key",
			where, what);
	default:
		return err_set(e, ERR_NETWORK, "%.100s: %s; check %s", where,
			       what, c->cfg.url_option);
	}
}

static int await_end(struct httpclient *c, struct err *e)
{
	const int poll_ms = c->cfg.is_stopping ? STOP_POLL_MS : POLL_MS;

	for (int n = 0; n >= 0; n = transfer_pool_wait(c->pool, poll_ms, e)) {
		if (n > 0)
			progress_note();
		if (check_interrupt(c, e))
			return ERR_CLOSED;
		if (transfer_pool_run(c->pool, e))
			break;
		if (transfer_result(c->transfer)->end != TRANSFER_RUNNING)
			return 0;
	}
	return ERR_SYSTEM;
}

static int perform(struct httpclient *c, const struct httpclient_request *r,
		   struct err *e)
{
	struct transfer_request request = describe(c, r);
	int rc = transfer_start(c->pool, &request, &c->transfer, e);

	rc = rc ? rc : await_end(c, e);
	if (rc)
		drop_response(c);
	transfer_headers_wipe(&request.headers);
	return rc ? rc : report_end(c, e);
}

int httpclient_send(struct httpclient *c, const struct httpclient_request *r,
		    struct httpclient_response *out, struct err *e)
{
	const char *bad_header = find_bad_header(r);

	drop_response(c);
	if (!httpclient_parse_url(r->url, &c->url))
		return err_set(
			e, ERR_INVALID,
			"the URL is not of the form https://HOST[:PORT][/PATH]; check %s",
			c->cfg.url_option);
	if (bad_header)
		return err_set(
			e, ERR_INVALID,
			"the HTTP header %.40s would contain a line break or control character; "
			"set its secret or option again without one",
			bad_header);
	c->body_bytes_max = r->response_bytes_max
				    ? r->response_bytes_max
				    : HTTPCLIENT_RESPONSE_BYTES_MAX;
	if (r->is_response_secret) {
		value_buf_free(&c->body);
		c->body.cap = c->body_bytes_max + 1;
		c->body.data = mem_alloc(c->body.cap);
	}
	const int rc = perform(c, r, e);

	if (rc)
		return rc;
	value_buf_put(&c->body, "", 1);
	*out = (struct httpclient_response){transfer_status(c->transfer),
					    {c->body.data, c->body.len - 1}};
	return 0;
}

const char *httpclient_response_header(struct httpclient *c, const char *name)
{
	const char *value =
		c->transfer ? transfer_header(c->transfer, name, 0) : NULL;

	return value ? value : "";
}

const struct transfer_result *httpclient_result(const struct httpclient *c)
{
	return c->transfer ? transfer_result(c->transfer) : NULL;
}
