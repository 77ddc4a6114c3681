/* The mock's listener. Each connection has a thread, so that a request may
 * simply wait where a switch says so. */
#include "bench/api/routes.h"

#include <ctype.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <microhttpd.h>

enum { BODY_BYTES_MAX = 32 << 20, CONNECTIONS_MAX = 256, IDLE_S = 600 };

void mock_format_date(int64_t wall_ms, char out[MOCK_DATE_MAX])
{
	time_t seconds = wall_ms / 1000;
	struct tm tm;
	CHECK(gmtime_r(&seconds, &tm));
	CHECK(strftime(out, MOCK_DATE_MAX, "%a, %d %b %Y %H:%M:%S GMT", &tm));
}

static void note_arrival(struct mock *m, const struct exchange *x)
{
	size_t n = (size_t)m->truth.n_requests++;
	/* The list doubles whenever its length is a power of two. */
	if (!(n & (n - 1)))
		m->arrivals_us = reallocarray(m->arrivals_us, 2 * n + 1,
					      sizeof(int64_t));
	CHECK(m->arrivals_us);
	m->arrivals_us[n] = thread_now_us();
	m->truth.n_writes += x->is_write;
}

static void serve_synod(struct mock *m, struct exchange *x)
{
	mock_arrival_fn fn = m->on_arrival;
	void *ctx = m->arrival_ctx;
	note_arrival(m, x);
	if (fn) {
		thread_unlock(&m->lock);
		fn(ctx, x);
		thread_lock(&m->lock);
	}
	if (faults_before(m, x))
		(m->cfg.dialect ? m->cfg.dialect : routes_answer)(m, x);
	faults_after(m, x);
}

/* Returns the body of the answer, or NULL. */
static char *serve(struct mock *m, struct exchange *x)
{
	char date[MOCK_DATE_MAX];
	thread_lock(&m->lock);
	if (!x->is_foreign)
		serve_synod(m, x);
	else if (!strcmp(x->parts[0], "mock"))
		control_answer(m, x);
	else
		routes_answer(m, x);
	mock_format_date(store_now_ms(m), date);
	exchange_tell(x, "Date", "%s", date);
	/* Both share values with the store, and so are let go of here. */
	char *body = x->answer ? store_dump(x->answer) : NULL;
	exchange_answer(x, x->status, NULL);
	json_decref(x->json);
	x->json = NULL;
	thread_unlock(&m->lock);
	return body;
}

static enum MHD_Result on_value(void *ctx, enum MHD_ValueKind kind,
				const char *key, const char *value)
{
	struct exchange *x = ctx;
	char *name = strdup(key), *text = strdup(value ? value : "");
	CHECK(name && text);
	if (kind == MHD_HEADER_KIND) {
		for (char *c = name; *c; c++)
			*c = (char)tolower((unsigned char)*c);
	} else {
		MHD_http_unescape(name);
		MHD_http_unescape(text);
	}
	json_object_set_new(kind == MHD_HEADER_KIND ? x->headers : x->query,
			    name, json_string(text));
	free(name);
	free(text);
	return MHD_YES;
}

static enum MHD_Result send_answer(struct MHD_Connection *c, struct exchange *x,
				   char *body)
{
	struct MHD_Response *r = MHD_create_response_from_buffer(
		body ? strlen(body) : 0, body, MHD_RESPMEM_MUST_COPY);
	CHECK(r);
	if (body)
		MHD_add_response_header(r, "Content-Type", "application/json");
	const char *name;
	json_t *value;
	json_object_foreach(x->answer_headers, name, value)
		MHD_add_response_header(r, name, json_string_value(value));
	enum MHD_Result rc = MHD_queue_response(c, x->status, r);
	MHD_destroy_response(r);
	return rc;
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *c,
				  const char *path, const char *method,
				  const char *version, const char *data,
				  size_t *len, void **state)
{
	struct exchange *x = *state;
	if (!x) {
		*state = exchange_new();
		return MHD_YES;
	}
	if (*len) {
		exchange_append(x, data, *len);
		*len = 0;
		return x->body_len > BODY_BYTES_MAX ? MHD_NO : MHD_YES;
	}
	MHD_get_connection_values(c, MHD_HEADER_KIND, on_value, x);
	MHD_get_connection_values(c, MHD_GET_ARGUMENT_KIND, on_value, x);
	exchange_parse(x, method, path);
	char *body = serve(ctx, x);
	enum MHD_Result rc =
		x->fate == EXCHANGE_CLOSED ? MHD_NO : send_answer(c, x, body);
	free(body);
	return rc;
}

static void on_done(void *ctx, struct MHD_Connection *c, void **state,
		    enum MHD_RequestTerminationCode why)
{
	exchange_free(*state);
	*state = NULL;
}

/* A slash within an id must not part the path, so that is decoded later. */
static size_t keep_escapes(void *ctx, struct MHD_Connection *c, char *text)
{
	return strlen(text);
}

static int listen_on(struct mock *m, struct err *e)
{
	struct sockaddr_in at = {.sin_family = AF_INET,
				 .sin_port = htons(m->cfg.port),
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	m->daemon = MHD_start_daemon(
		MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD |
			MHD_USE_ITC,
		m->cfg.port, NULL, NULL, on_request, m, MHD_OPTION_SOCK_ADDR,
		&at, MHD_OPTION_NOTIFY_COMPLETED, on_done, NULL,
		MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes, NULL,
		MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTIONS_MAX,
		MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_S,
		MHD_OPTION_END);
	const union MHD_DaemonInfo *info =
		m->daemon ? MHD_get_daemon_info(m->daemon,
						MHD_DAEMON_INFO_BIND_PORT)
			  : NULL;
	if (!info)
		return err_set(
			e, ERR_NETWORK,
			"cannot listen on 127.0.0.1:%u: choose a port that is free",
			m->cfg.port);
	thread_lock(&m->lock);
	m->port = info->port;
	thread_unlock(&m->lock);
	return 0;
}

int mock_open(struct mock **out, const struct mock_config *cfg, struct err *e)
{
	struct mock *m = calloc(1, sizeof *m);
	CHECK(m);
	m->cfg = *cfg;
	CHECK(pthread_mutex_init(&m->lock, NULL) == 0);
	thread_cond_init(&m->changed);
	rng_init(&m->rng, cfg->seed);
	m->tokens = json_object();
	m->received = json_array();
	m->store.overwritten = json_array();
	int rc = thread_start(&m->hooks.thread, "mock-hooks", hooks_run, m, e);
	if (!rc)
		rc = listen_on(m, e);
	if (rc)
		mock_close(m);
	else
		*out = m;
	return rc;
}

void mock_close(struct mock *m)
{
	if (!m)
		return;
	thread_lock(&m->lock);
	m->is_closing = true;
	m->hooks.port = 0;
	pthread_cond_broadcast(&m->changed);
	thread_unlock(&m->lock);
	if (m->daemon)
		MHD_stop_daemon(m->daemon);
	thread_join(&m->hooks.thread);
	store_clear(&m->store);
	json_decref(m->tokens);
	json_decref(m->received);
	free(m->arrivals_us);
	pthread_cond_destroy(&m->changed);
	pthread_mutex_destroy(&m->lock);
	free(m);
}
