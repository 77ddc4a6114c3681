#include "node/loop/webhook_listener.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/thread.h"
#include "node/httpd/httpd.h"
#include "proto/limits.h"

enum {
	HEAD_BYTES = 32 << 10, /* of a request; beyond: 431 */
	NAME_BYTES = 128,
	/* Beyond the seats: those who are being sent away. */
	SPARE_CONNECTIONS = 16,
	FAREWELL_US = 500 * 1000,
};
static const char PREFIX[] = "/hook/";
static const char RETRY_AFTER_S[] = "5";

static const struct {
	unsigned status;
	const char *word;
} RESULTS[] = {
#define LISTENER_ROW(name, status, word) {status, word},
	LISTENER_RESULTS(LISTENER_ROW)
#undef LISTENER_ROW
};

enum seat_state { SEAT_FREE, SEAT_READING, SEAT_SERVED, SEAT_CUT };

/* A connection. */
struct seat {
	enum seat_state state;
	int fd;
	struct in6_addr from;
	int64_t came_us;
	struct https_pair *pair;
};

struct listener {
	struct listener_config cfg;
	struct MHD_Daemon *daemon;
	struct https *https;  /* NULL: plain */
	pthread_mutex_t lock; /* of the seats */
	pthread_cond_t left;
	struct seat seats[LIMIT_HOOK_CONNECTIONS];
};

/* A request. The thread of its connection. */
struct upload {
	struct value_buf body;
	bool is_large;
};

const char *listener_word(enum listener_result result)
{
	return RESULTS[result].word;
}

/* -- connections ----------------------------------------------------------- */
/* Whoever has one address of IPv6 has all 2^64 of its network. */
static struct in6_addr address_of(struct MHD_Connection *c)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(c, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
	struct in6_addr out = {0};

	if (!info)
		return out;
	const void *from = info->client_addr;
	if (info->client_addr->sa_family == AF_INET6)
		memcpy(&out, &((const struct sockaddr_in6 *)from)->sin6_addr,
		       8);
	else
		memcpy(&out, &((const struct sockaddr_in *)from)->sin_addr, 4);
	return out;
}

/* NULL: there is none for him. */
static struct seat *take_seat(struct listener *l, int fd, struct in6_addr from)
{
	struct seat *mine = NULL;
	size_t n_alike = 0;

	thread_lock(&l->lock);
	for (size_t i = 0; i < LIMIT_HOOK_CONNECTIONS; i++) {
		if (l->seats[i].state == SEAT_FREE)
			mine = &l->seats[i];
		else
			n_alike +=
				!memcmp(&l->seats[i].from, &from, sizeof from);
	}
	if (!l->cfg.is_proxied && n_alike >= LIMIT_HOOK_CONNECTIONS_EACH)
		mine = NULL;
	if (mine)
		*mine = (struct seat){SEAT_READING, fd, from, thread_now_us(),
				      NULL};
	thread_unlock(&l->lock);
	return mine;
}

/* The end is told before the descriptor is closed, so that of a seat is never
 * somebody else's. */
static void on_connection(void *ctx, struct MHD_Connection *c, void **seat,
			  enum MHD_ConnectionNotificationCode what)
{
	struct listener *l = ctx;
	struct seat *s = *seat;

	if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
		thread_lock(&l->lock);
		if (s) {
			https_leave(s->pair);
			s->state = SEAT_FREE;
		}
		pthread_cond_broadcast(&l->left);
		thread_unlock(&l->lock);
		return;
	}
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD);
	CHECK(info);
	const int fd = info->connect_fd;
	*seat = s = take_seat(l, fd, address_of(c));
	if (s) {
		s->pair = https_greet(l->https, c);
		return;
	}
	l->cfg.tell(l->cfg.ctx, LISTENER_CROWDED, "",
		    "too many connections, in total or from one address; "
		    "if there is a reverse proxy, set hooks.proxied");
	shutdown(fd, SHUT_RDWR);
}

/* False: it was cut, and nobody would hear the answer. */
static bool begin_serving(struct listener *l, struct MHD_Connection *c)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
	struct seat *s = info ? info->socket_context : NULL;

	thread_lock(&l->lock);
	bool is_there = s && s->state == SEAT_READING;
	if (is_there)
		s->state = SEAT_SERVED;
	thread_unlock(&l->lock);
	return is_there;
}

/* The library's own deadline begins anew with each byte. */
void listener_sweep(struct listener *l, int64_t now_us)
{
	size_t n = 0;

	thread_lock(&l->lock);
	for (size_t i = 0; i < LIMIT_HOOK_CONNECTIONS; i++) {
		struct seat *s = &l->seats[i];
		if (s->state != SEAT_READING ||
		    now_us - s->came_us < (int64_t)LIMIT_HOOK_READ_S * 1000000)
			continue;
		s->state = SEAT_CUT;
		shutdown(s->fd, SHUT_RDWR);
		n++;
	}
	thread_unlock(&l->lock);
	for (; n; n--)
		l->cfg.tell(l->cfg.ctx, LISTENER_SLOW, "",
			    "timed out waiting for a complete request");
}

/* -- requests -------------------------------------------------------------- */
static const char *header_of(void *ctx, const char *name)
{
	return MHD_lookup_connection_value(ctx, MHD_HEADER_KIND, name);
}

/* The name of the table; NULL: it is no such path. */
static const char *split_path(const char *path, char connection[NAME_BYTES])
{
	if (strncmp(path, PREFIX, sizeof PREFIX - 1) != 0)
		return NULL;
	path += sizeof PREFIX - 1;
	size_t len = strcspn(path, "/");
	if (!len || len >= NAME_BYTES || !path[len] || !path[len + 1])
		return NULL;
	memcpy(connection, path, len);
	connection[len] = '\0';
	return path + len + 1;
}

static enum MHD_Result answer(struct listener *l, struct MHD_Connection *c,
			      enum listener_result result, const char *path,
			      const char *why)
{
	const unsigned status = RESULTS[result].status;
	struct MHD_Response *r = MHD_create_response_from_buffer(
		0, NULL, MHD_RESPMEM_PERSISTENT);

	l->cfg.tell(l->cfg.ctx, result, path, why);
	if (!r)
		return MHD_NO;
	/* A connection that we cut while it rests might just have been given a
	 * request, and some senders never try again. */
	MHD_add_response_header(r, MHD_HTTP_HEADER_CONNECTION, "close");
	if (status == MHD_HTTP_METHOD_NOT_ALLOWED)
		MHD_add_response_header(r, MHD_HTTP_HEADER_ALLOW, "POST");
	if (status == MHD_HTTP_SERVICE_UNAVAILABLE)
		MHD_add_response_header(r, MHD_HTTP_HEADER_RETRY_AFTER,
					RETRY_AFTER_S);
	enum MHD_Result rc = MHD_queue_response(c, status, r);
	MHD_destroy_response(r);
	return rc;
}

/* up: NULL while there is only the head. */
static enum MHD_Result consider(struct listener *l, struct MHD_Connection *c,
				struct hook_request *r, const struct upload *up)
{
	const char *length = header_of(c, MHD_HTTP_HEADER_CONTENT_LENGTH);
	char connection[NAME_BYTES];
	struct err why = {0};

	r->table = split_path(r->path, connection);
	if (!r->table)
		return answer(
			l, c, LISTENER_PATH, r->path,
			"webhooks must be sent to /hook/CONNECTION/TABLE");
	if (strcmp(r->method, MHD_HTTP_METHOD_POST) != 0)
		return answer(l, c, LISTENER_METHOD, r->path,
			      "webhooks must use POST");
	if (up ? up->is_large
	       : length && strtoull(length, NULL, 10) > LIMIT_HOOK_BYTES)
		return answer(l, c, LISTENER_LARGE, r->path,
			      "the request body is larger than 1 MiB");
	if (!up)
		return MHD_YES;
	if (!begin_serving(l, c))
		return MHD_NO;
	r->body = up->body.len ? value_buf_view(&up->body) : bytes_of_text("");
	enum listener_result result =
		l->cfg.serve(l->cfg.ctx, connection, r, &why);
	return answer(l, c, result, r->path, why.text);
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *c,
				  const char *url, const char *method,
				  const char *version, const char *data,
				  size_t *data_size, void **upload)
{
	struct hook_request r = {
		.method = method, .path = url, .header = header_of, .ctx = c};
	struct upload *up = *upload;

	if (!up)
		*upload = mem_zero(1, sizeof *up);
	if (!up || !*data_size)
		return consider(ctx, c, &r, up);
	/* In the middle of a body the library takes no answer. */
	up->is_large |= up->body.len + *data_size > LIMIT_HOOK_BYTES;
	if (!up->is_large)
		value_buf_put(&up->body, data, *data_size);
	*data_size = 0;
	return MHD_YES;
}

static void on_completed(void *ctx, struct MHD_Connection *c, void **upload,
			 enum MHD_RequestTerminationCode how)
{
	struct upload *up = *upload;

	if (up)
		value_buf_free(&up->body);
	free(up);
	*upload = NULL;
}

/* -- life ------------------------------------------------------------------ */
static int start_listening(struct listener *l, struct err *e)
{
	if (l->cfg.cert && https_open(&l->https, l->cfg.cert, l->cfg.key, e)) {
		err_wrap(e, "hooks");
		return ERR_TLS;
	}
	const struct httpd_spec spec = {
		.setting = "hooks",
		.host = l->cfg.address.host,
		.port = l->cfg.address.port,
		.https = l->https,
		.flags = HTTPD_THREADS,
		.connections_max = LIMIT_HOOK_CONNECTIONS + SPARE_CONNECTIONS,
		.timeout_s = LIMIT_HOOK_READ_S + LIMIT_HOOK_WAIT_S,
		.head_bytes = HEAD_BYTES,
		.ctx = l,
		.on_request = on_request,
		.on_completed = on_completed,
		.connection_ctx = l,
		.on_connection = on_connection};
	return httpd_start(&spec, &l->daemon, e);
}

int listener_open(struct listener **out, const struct listener_config *cfg,
		  struct err *e)
{
	struct listener *l = mem_zero(1, sizeof *l);

	l->cfg = *cfg;
	CHECK(pthread_mutex_init(&l->lock, NULL) == 0);
	thread_cond_init(&l->left);
	int rc = start_listening(l, e);
	if (rc)
		listener_close(l);
	else
		*out = l;
	return rc;
}

uint16_t listener_port(const struct listener *l)
{
	return httpd_port(l->daemon);
}

struct https *listener_https(struct listener *l)
{
	return l->https;
}

static bool is_serving(const struct listener *l)
{
	for (size_t i = 0; i < LIMIT_HOOK_CONNECTIONS; i++)
		if (l->seats[i].state == SEAT_SERVED)
			return true;
	return false;
}

void listener_close(struct listener *l)
{
	const int64_t until_us = thread_now_us() + FAREWELL_US;

	if (!l)
		return;
	thread_lock(&l->lock);
	for (bool has_time = true; has_time && is_serving(l);)
		has_time = thread_wait_until(&l->left, &l->lock, until_us);
	thread_unlock(&l->lock);
	if (l->daemon)
		MHD_stop_daemon(l->daemon);
	https_close(l->https);
	pthread_cond_destroy(&l->left);
	pthread_mutex_destroy(&l->lock);
	free(l);
}
