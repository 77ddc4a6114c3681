#include "cluster/wire/door_line.h"

#include <errno.h>
#include <netdb.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/endian.h"
#include "base/thread.h"
#include "cluster/wire/door_tls.h"
#include "cluster/wire/wire_stream.h"

enum { GREETING_BYTES = 8, LENGTH_BYTES = 8, IPC_MARK = 1, US_PER_MS = 1000 };
/* In the REQ protocol the highest bit of a request's number is set: without it
 * a frame would be one that passed a device, and there are none here. */
enum { ID_MARK = 0x80 };
/* What a line reads in one round, and writes of an answer in one call. */
enum { ROUND_BYTES = 1 << 20 };
enum { PASSWD_BYTES = 4096, PORT_DIGITS = 8, HOST_DIGITS = 48 };

/* -- life ------------------------------------------------------------------ */
static void move_send_deadline(struct door_line *l)
{
	l->send_until_us = thread_now_us() + (int64_t)LIMIT_SEND_MS * US_PER_MS;
}

static void begin_greeting(struct door_line *l)
{
	const uint8_t ours[GREETING_BYTES] = {0, 'S', 'P', 0, 0, WIRE_ROLE_REP};

	l->state = LINE_GREETING;
	memcpy(l->out, ours, sizeof(ours));
	l->out_to = sizeof(ours);
	move_send_deadline(l);
}

static struct door_line *new_line(int fd, SSL *ssl)
{
	struct door_line *l = mem_zero(1, sizeof(*l));

	wire_socket_open(&l->socket, fd, ssl);
	l->greet_until_us =
		thread_now_us() + (int64_t)LIMIT_HELLO_MS * US_PER_MS;
	if (!ssl)
		begin_greeting(l);
	return l;
}

/* Those that the process had when it connected, the primary one last. */
static bool read_groups(struct door_line *l, gid_t primary)
{
	socklen_t len = 0;

	/* Without room it fails, and says how much it needs. */
	(void)getsockopt(l->socket.fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &len);
	l->groups = mem_alloc(len + sizeof(gid_t));
	if (len && getsockopt(l->socket.fd, SOL_SOCKET, SO_PEERGROUPS,
			      l->groups, &len))
		return false;
	l->n_groups = len / sizeof(gid_t);
	l->groups[l->n_groups++] = primary;
	return true;
}

static void name_user(struct caller *c)
{
	struct passwd entry, *found = NULL;
	char space[PASSWD_BYTES];

	if (getpwuid_r(c->uid, &entry, space, sizeof(space), &found) == 0 &&
	    found)
		snprintf(c->name, sizeof(c->name), "%s", found->pw_name);
	else
		snprintf(c->name, sizeof(c->name), "uid %u", c->uid);
}

struct door_line *door_line_new_local(int fd)
{
	struct door_line *l = new_line(fd, NULL);
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) ||
	    !read_groups(l, peer.gid)) {
		door_line_free(l);
		return NULL;
	}
	l->caller = (struct caller){
		.kind = CALLER_USER, .uid = peer.uid, .address = "local"};
	name_user(&l->caller);
	return l;
}

struct door_line *door_line_new_remote(int fd, SSL *ssl)
{
	struct door_line *l = new_line(fd, ssl);
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	char host[HOST_DIGITS] = "?", port[PORT_DIGITS] = "?";

	if (getpeername(fd, (struct sockaddr *)&peer, &len) == 0)
		(void)getnameinfo((struct sockaddr *)&peer, len, host,
				  sizeof(host), port, sizeof(port),
				  NI_NUMERICHOST | NI_NUMERICSERV);
	if (!ssl)
		snprintf(l->caller.name, sizeof(l->caller.name), "anonymous");
	snprintf(l->caller.address, sizeof(l->caller.address),
		 strchr(host, ':') ? "[%s]:%s" : "%s:%s", host, port);
	return l;
}

void door_line_free(struct door_line *l)
{
	wire_socket_close(&l->socket);
	free(l->groups);
	blob_unref(l->request);
	blob_unref(l->response);
	/* A request may have held a secret. */
	explicit_bzero(l->in, sizeof(l->in));
	free(l);
}

bool door_line_wants_room(const struct door_line *l)
{
	return l->state == LINE_SHAKING ? l->socket.is_full
					: l->out_from < l->out_to;
}

int64_t door_line_deadline_us(const struct door_line *l)
{
	if (l->state != LINE_OPEN)
		return l->greet_until_us;
	return l->out_from < l->out_to ? l->send_until_us : INT64_MAX;
}

/* -- bytes ----------------------------------------------------------------- */
static enum line_step step_of(ssize_t got, size_t *n)
{
	*n = got > 0 ? (size_t)got : 0;
	return got > 0 ? LINE_DONE : got == 0 ? LINE_WAITS : LINE_BROKEN;
}

static enum line_step read_bytes(struct door_line *l, uint8_t *buf, size_t cap,
				 size_t *n)
{
	return step_of(wire_socket_read(&l->socket, buf, cap), n);
}

static enum line_step write_bytes(struct door_line *l, size_t *n)
{
	const struct bytes rest = {l->out + l->out_from,
				   l->out_to - l->out_from};

	return step_of(wire_socket_write(&l->socket, (struct bytes){0}, rest),
		       n);
}

void door_line_begin_round(struct door_line *l)
{
	l->socket.read_budget = ROUND_BYTES;
	l->socket.is_full = false;
}

/* -- reading --------------------------------------------------------------- */
static enum line_step shake_hands(struct door_line *l)
{
	const int rc = wire_socket_handshake(&l->socket);

	if (rc > 0 && door_tls_caller(l->socket.ssl, &l->caller)) {
		begin_greeting(l);
		return LINE_DONE;
	}
	if (rc <= 0 && rc != -WIRE_SOCKET_ETLS)
		return rc == 0 ? LINE_WAITS : LINE_BROKEN;
	l->state = LINE_REFUSED;
	(void)shutdown(l->socket.fd, SHUT_WR);
	return LINE_UNBELIEVED;
}

/* To close a socket with bytes unread would reset it, and the client would
 * never see the alert that says what is wrong. */
static enum line_step read_to_the_end(struct door_line *l)
{
	const ssize_t n = recv(l->socket.fd, l->in, sizeof(l->in), 0);

	return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR))
		       ? LINE_WAITS
		       : LINE_BROKEN;
}

static enum line_step take_greeting(struct door_line *l)
{
	const uint8_t want[GREETING_BYTES] = {0, 'S', 'P', 0, 0, WIRE_ROLE_REQ};

	if (memcmp(l->in + l->in_from, want, sizeof(want)) != 0)
		return LINE_BROKEN;
	l->in_from += sizeof(want);
	l->state = LINE_OPEN;
	return LINE_DONE;
}

static size_t mark_bytes(const struct door_line *l)
{
	return l->caller.kind == CALLER_USER ? 1 : 0;
}

static size_t head_bytes(const struct door_line *l)
{
	return mark_bytes(l) + LENGTH_BYTES + DOOR_LINE_ID_BYTES;
}

/* The length is a stranger's word: it is checked before anything is taken from
 * memory for it. */
static enum line_step take_head(struct door_line *l)
{
	const uint8_t *at = l->in + l->in_from;

	if (mark_bytes(l) && *at++ != IPC_MARK)
		return LINE_BROKEN;
	uint64_t len = get_u64_be(at);
	if (len <= DOOR_LINE_ID_BYTES ||
	    len - DOOR_LINE_ID_BYTES > LIMIT_FRAME_BYTES ||
	    !(at[LENGTH_BYTES] & ID_MARK))
		return LINE_BROKEN;
	memcpy(l->id, at + LENGTH_BYTES, DOOR_LINE_ID_BYTES);
	l->in_from += head_bytes(l);
	l->request = blob_new((size_t)len - DOOR_LINE_ID_BYTES);
	l->request_at = l->in_to - l->in_from;
	if (l->request_at > l->request->len)
		l->request_at = l->request->len;
	memcpy(l->request->data, l->in + l->in_from, l->request_at);
	l->in_from += l->request_at;
	return LINE_DONE;
}

/* Many small requests come in one read. The rest of a large one is read to
 * where it stays. */
static enum line_step read_on(struct door_line *l)
{
	size_t left = l->in_to - l->in_from, n = 0;
	enum line_step step;

	if (l->state == LINE_SHAKING)
		return shake_hands(l);
	if (l->state == LINE_REFUSED)
		return read_to_the_end(l);
	if (l->request) {
		step = read_bytes(l, l->request->data + l->request_at,
				  l->request->len - l->request_at, &n);
		l->request_at += step == LINE_DONE ? n : 0;
		return step;
	}
	if (l->state == LINE_GREETING && left >= GREETING_BYTES)
		return take_greeting(l);
	if (l->state == LINE_OPEN && left >= head_bytes(l))
		return take_head(l);
	memmove(l->in, l->in + l->in_from, left);
	step = read_bytes(l, l->in + left, sizeof(l->in) - left, &n);
	l->in_from = 0;
	l->in_to = left + (step == LINE_DONE ? n : 0);
	return step;
}

enum line_step door_line_greet(struct door_line *l)
{
	enum line_step step = LINE_DONE;

	while (step == LINE_DONE && l->state != LINE_OPEN)
		step = read_on(l);
	return step;
}

enum line_step door_line_read(struct door_line *l, struct blob **request)
{
	while (!l->request || l->request_at < l->request->len) {
		enum line_step step = read_on(l);

		if (step != LINE_DONE)
			return step;
	}
	*request = l->request;
	l->request = NULL;
	return LINE_DONE;
}

/* -- writing --------------------------------------------------------------- */
static void fill_out(struct door_line *l)
{
	size_t n = l->response->len - l->response_at;

	if (n > sizeof(l->out) - l->out_to)
		n = sizeof(l->out) - l->out_to;
	memcpy(l->out + l->out_to, l->response->data + l->response_at, n);
	l->out_to += n;
	l->response_at += n;
	if (l->response_at < l->response->len)
		return;
	blob_unref(l->response);
	l->response = NULL;
}

void door_line_send(struct door_line *l, const uint8_t id[DOOR_LINE_ID_BYTES],
		    struct blob *response)
{
	uint8_t *length = l->out + mark_bytes(l);

	CHECK(!l->response && l->out_from == l->out_to);
	l->out[0] = IPC_MARK; /* else the length takes its place */
	put_u64_be(length, DOOR_LINE_ID_BYTES + response->len);
	memcpy(length + LENGTH_BYTES, id, DOOR_LINE_ID_BYTES);
	l->out_from = 0;
	l->out_to = head_bytes(l);
	l->response = response;
	l->response_at = 0;
	fill_out(l);
	move_send_deadline(l);
}

enum line_step door_line_write(struct door_line *l)
{
	for (size_t written = 0, n = 0; l->out_from < l->out_to; written += n) {
		if (written >= ROUND_BYTES)
			return LINE_WAITS;
		enum line_step step = write_bytes(l, &n);

		if (step != LINE_DONE)
			return step;
		move_send_deadline(l); /* slow is not dead */
		l->out_from += n;
		if (l->out_from == l->out_to && l->response) {
			l->out_from = l->out_to = 0;
			fill_out(l);
		}
	}
	return LINE_DONE;
}
