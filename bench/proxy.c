#include "bench/proxy.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/thread.h"

enum {
	/* More are closed at once. The servers accept fewer. */
	CONNECTIONS_MAX = 128,
	READ_BYTES = 256 << 10,
	/* In one direction; then the sender blocks. This allows 3 GB/s at a
	 * round trip time of 10 ms. */
	QUEUED_BYTES_MAX = 16 << 20,
	HELD_READ_BYTES = 96 << 10,
	HELD_PAUSE_US = 3000000,
	OWN_FDS = 2, /* the listener and the wakeup */
};

/* The result of one read. An empty one is the end of the connection. */
struct chunk {
	struct chunk *next;
	int64_t due_us;
	size_t len, n_sent;
	uint8_t data[];
};

/* What one party has sent and the other has not received yet. */
struct lane {
	int fd; /* of the sender */
	struct chunk *first, *last;
	size_t n_bytes;
	int64_t read_us; /* of the last read */
	bool has_ended;
	bool is_blocked; /* the receiver's socket is full */
};

struct connection {
	struct lane lanes[2]; /* by enum traffic_sender */
	struct traffic traffic;
};

struct proxy {
	struct proxy_spec spec;
	int listener, wakeup;
	uint16_t port;
	struct thread thread;
	/* Guards all that follows. The thread releases it only to wait. */
	pthread_mutex_t lock;
	bool is_held, should_stop;
	struct traffic_counts counts;
	struct connection connections[CONNECTIONS_MAX];
	unsigned n_connections;
	uint8_t buf[READ_BYTES];
};

static struct sockaddr_in loopback_at(uint16_t port)
{
	return (struct sockaddr_in){.sin_family = AF_INET,
				    .sin_port = htons(port),
				    .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* -- connections ----------------------------------------------------------- */
static void pop_chunk(struct lane *l)
{
	struct chunk *c = l->first;

	l->first = c->next;
	l->n_bytes -= c->len;
	free(c);
}

/* The last connection takes its place. */
static void drop_connection(struct proxy *p, unsigned i)
{
	for (int k = 0; k < 2; k++) {
		struct lane *l = &p->connections[i].lanes[k];

		close(l->fd);
		while (l->first)
			pop_chunk(l);
	}
	p->connections[i] = p->connections[--p->n_connections];
}

static void accept_connection(struct proxy *p)
{
	const struct sockaddr_in to = loopback_at(p->spec.server_port);
	const int fds[2] = {accept4(p->listener, NULL, NULL, SOCK_CLOEXEC),
			    socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
	const int one = 1;

	if (fds[0] < 0 || fds[1] < 0 || p->n_connections == CONNECTIONS_MAX ||
	    connect(fds[1], (const struct sockaddr *)&to, sizeof to)) {
		for (int k = 0; k < 2; k++)
			if (fds[k] >= 0)
				close(fds[k]);
		return;
	}
	struct connection *c = &p->connections[p->n_connections++];

	*c = (struct connection){.traffic.protocol = p->spec.protocol};
	for (int k = 0; k < 2; k++) {
		c->lanes[k].fd = fds[k];
		fcntl(fds[k], F_SETFL, O_NONBLOCK);
		setsockopt(fds[k], IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
	}
}

static bool is_lane_held(const struct proxy *p, const struct connection *c,
			 enum traffic_sender sender)
{
	return p->is_held && c->traffic.is_stream && sender == TRAFFIC_SERVER;
}

/* From when on the sender's socket may be read, or INT64_MAX. */
static int64_t receive_at_us(const struct proxy *p, const struct connection *c,
			     enum traffic_sender sender)
{
	const struct lane *l = &c->lanes[sender];

	if (l->has_ended || l->n_bytes >= QUEUED_BYTES_MAX)
		return INT64_MAX;
	return is_lane_held(p, c, sender) ? l->read_us + HELD_PAUSE_US : 0;
}

/* Traffic is counted as the client sees it: requests when they are sent, and
 * responses when they are delivered. */
static void receive_chunk(struct proxy *p, struct connection *c,
			  enum traffic_sender sender)
{
	struct lane *l = &c->lanes[sender];
	const ssize_t n =
		read(l->fd, p->buf,
		     is_lane_held(p, c, sender) ? HELD_READ_BYTES : READ_BYTES);

	if (n < 0 && errno == EAGAIN)
		return;
	const size_t len = n > 0 ? (size_t)n : 0;
	struct chunk *chunk = mem_alloc(sizeof *chunk + len);

	l->read_us = thread_now_us();
	*chunk = (struct chunk){.due_us = l->read_us + p->spec.rtt_us / 2,
				.len = len};
	memcpy(chunk->data, p->buf, len);
	*(l->first ? &l->last->next : &l->first) = chunk;
	l->last = chunk;
	l->n_bytes += len;
	l->has_ended = len == 0;
	if (sender == TRAFFIC_CLIENT && !p->spec.is_opaque)
		traffic_read(&c->traffic, sender, (struct bytes){p->buf, len},
			     &p->counts);
}

/* Sends what is due. Returns false when the connection has ended. */
static bool deliver_chunks(struct proxy *p, struct connection *c,
			   enum traffic_sender sender)
{
	struct lane *l = &c->lanes[sender];
	const int64_t now_us = thread_now_us();

	l->is_blocked = false;
	while (l->first && l->first->due_us <= now_us && !l->is_blocked) {
		struct chunk *chunk = l->first;
		const uint8_t *rest = chunk->data + chunk->n_sent;

		if (chunk->len == 0)
			return false;
		const ssize_t n =
			send(c->lanes[!sender].fd, rest,
			     chunk->len - chunk->n_sent, MSG_NOSIGNAL);
		if (n < 0 && errno != EAGAIN)
			return false;
		const size_t len = n > 0 ? (size_t)n : 0;

		if (sender == TRAFFIC_SERVER && !p->spec.is_opaque)
			traffic_read(&c->traffic, sender,
				     (struct bytes){rest, len}, &p->counts);
		chunk->n_sent += len;
		l->is_blocked = chunk->n_sent < chunk->len;
		if (!l->is_blocked)
			pop_chunk(l);
	}
	return true;
}

/* -- the thread ------------------------------------------------------------ */
/* Fills in two entries for each connection, and returns when the next chunk or
 * read is due, or INT64_MAX. */
static int64_t list_sockets(const struct proxy *p, struct pollfd *fds)
{
	const int64_t now_us = thread_now_us();
	int64_t due_us = INT64_MAX;

	for (unsigned i = 0; i < 2 * p->n_connections; i++) {
		const struct connection *c = &p->connections[i / 2];
		const enum traffic_sender sender = i % 2;
		const struct lane *l = &c->lanes[sender];
		const int64_t read_us = receive_at_us(p, c, sender);
		const int events = (read_us <= now_us ? POLLIN : 0) |
				   (c->lanes[!sender].is_blocked ? POLLOUT : 0);

		/* A hang-up would be reported even without events. */
		fds[i] = (struct pollfd){events ? l->fd : -1, (short)events, 0};
		if (l->first && !l->is_blocked && l->first->due_us < due_us)
			due_us = l->first->due_us;
		if (read_us > now_us && read_us < due_us)
			due_us = read_us;
	}
	return due_us;
}

static void wait_for_work(struct proxy *p, struct pollfd *fds)
{
	const int64_t due_us = list_sockets(p, fds + OWN_FDS);
	const int64_t now_us = thread_now_us();
	const int64_t wait_us = due_us > now_us ? due_us - now_us : 0;
	const struct timespec wait = {wait_us / 1000000,
				      wait_us % 1000000 * 1000};
	const nfds_t n = OWN_FDS + 2 * p->n_connections;

	fds[0] = (struct pollfd){p->listener, POLLIN, 0};
	fds[1] = (struct pollfd){p->wakeup, POLLIN, 0};
	thread_unlock(&p->lock);
	ppoll(fds, n, due_us == INT64_MAX ? NULL : &wait, NULL);
	thread_lock(&p->lock);
}

static bool serve_connection(struct proxy *p, struct connection *c,
			     const struct pollfd fds[2])
{
	for (unsigned sender = 0; sender < 2; sender++) {
		if (fds[sender].revents & ~POLLOUT &&
		    receive_at_us(p, c, sender) <= thread_now_us())
			receive_chunk(p, c, sender);
		if (!deliver_chunks(p, c, sender))
			return false;
	}
	return true;
}

static void *proxy_main(void *ctx)
{
	struct proxy *p = ctx;
	struct pollfd fds[OWN_FDS + 2 * CONNECTIONS_MAX];
	eventfd_t n_wakeups;

	thread_lock(&p->lock);
	while (!p->should_stop) {
		wait_for_work(p, fds);
		/* Backward, because dropping a connection moves the last. */
		for (unsigned i = p->n_connections; i-- > 0;)
			if (!serve_connection(p, &p->connections[i],
					      &fds[OWN_FDS + 2 * i]))
				drop_connection(p, i);
		if (fds[0].revents)
			accept_connection(p);
		if (fds[1].revents)
			eventfd_read(p->wakeup, &n_wakeups);
	}
	thread_unlock(&p->lock);
	return NULL;
}

/* -- the owner ------------------------------------------------------------- */
static int open_sockets(struct proxy *p, struct err *e)
{
	struct sockaddr_in at = loopback_at(p->spec.port);
	socklen_t len = sizeof at;
	const int one = 1;

	p->wakeup = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	p->listener =
		socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (p->wakeup < 0 || p->listener < 0 ||
	    setsockopt(p->listener, SOL_SOCKET, SO_REUSEADDR, &one,
		       sizeof one) ||
	    bind(p->listener, (const struct sockaddr *)&at, sizeof at) ||
	    listen(p->listener, CONNECTIONS_MAX) ||
	    getsockname(p->listener, (struct sockaddr *)&at, &len))
		return err_set(e, ERR_NETWORK,
			       "could not start a proxy on 127.0.0.1: %s",
			       strerror(errno));
	p->port = ntohs(at.sin_port);
	return 0;
}

int proxy_open(struct proxy **out, const struct proxy_spec *spec, struct err *e)
{
	struct proxy *p = mem_zero(1, sizeof *p);

	p->spec = *spec;
	pthread_mutex_init(&p->lock, NULL);
	int rc = open_sockets(p, e);

	if (rc == 0)
		rc = thread_start(&p->thread, "proxy", proxy_main, p, e);
	if (rc) {
		proxy_close(p);
		return rc;
	}
	*out = p;
	return 0;
}

static void set_flag(struct proxy *p, bool *flag, bool value)
{
	thread_lock(&p->lock);
	*flag = value;
	thread_unlock(&p->lock);
	eventfd_write(p->wakeup, 1);
}

void proxy_close(struct proxy *p)
{
	if (!p)
		return;
	set_flag(p, &p->should_stop, true);
	thread_join(&p->thread);
	while (p->n_connections)
		drop_connection(p, 0);
	if (p->listener >= 0)
		close(p->listener);
	if (p->wakeup >= 0)
		close(p->wakeup);
	pthread_mutex_destroy(&p->lock);
	free(p);
}

uint16_t proxy_port(const struct proxy *p)
{
	return p->port;
}

struct traffic_counts proxy_counts(struct proxy *p)
{
	thread_lock(&p->lock);
	const struct traffic_counts counts = p->counts;

	thread_unlock(&p->lock);
	return counts;
}

unsigned proxy_count_streams(struct proxy *p)
{
	unsigned n = 0;

	thread_lock(&p->lock);
	for (unsigned i = 0; i < p->n_connections; i++)
		n += p->connections[i].traffic.is_stream;
	thread_unlock(&p->lock);
	return n;
}

void proxy_hold(struct proxy *p, bool is_held)
{
	set_flag(p, &p->is_held, is_held);
}
