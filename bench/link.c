#include "bench/link.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"

enum {
	PORTS = 2,
	PIPES_MAX = 64,
	PIPE_BYTES = 65536,
	TICK_MS = 10, /* how late a cut may be */
};

/* One direction of a connection. */
struct pipe {
	int from, to;
	size_t at, len; /* read and not yet written */
	uint8_t data[PIPE_BYTES];
};

struct link {
	int listeners[PORTS];
	uint16_t to;
	pthread_t thread;
	bool has_thread;
	atomic_bool is_cut, is_over;
	struct pipe *pipes[PIPES_MAX]; /* pairs: there and back */
};

static struct sockaddr_in loopback(uint16_t port)
{
	return (struct sockaddr_in){.sin_family = AF_INET,
				    .sin_port = htons(port),
				    .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* -- connections ----------------------------------------------------------- */
static void drop_pair(struct link *l, size_t pair)
{
	close(l->pipes[pair]->from);
	close(l->pipes[pair]->to);
	free(l->pipes[pair]);
	free(l->pipes[pair + 1]);
	l->pipes[pair] = l->pipes[pair + 1] = NULL;
}

static void join_up(struct link *l, int a, int b)
{
	for (size_t i = 0; i < PIPES_MAX; i += 2) {
		if (l->pipes[i])
			continue;
		l->pipes[i] = mem_zero(1, sizeof(struct pipe));
		l->pipes[i + 1] = mem_zero(1, sizeof(struct pipe));
		l->pipes[i]->from = l->pipes[i + 1]->to = a;
		l->pipes[i]->to = l->pipes[i + 1]->from = b;
		return;
	}
	close(a);
	close(b);
}

static void take_in(struct link *l, int port)
{
	struct sockaddr_in to = loopback((uint16_t)(l->to + port));
	int a = accept4(l->listeners[port], NULL, NULL, SOCK_CLOEXEC);
	int b = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	/* Nobody there: the dialer hears so. */
	if (a < 0 || b < 0 ||
	    connect(b, (const struct sockaddr *)&to, sizeof(to))) {
		if (a >= 0)
			close(a);
		if (b >= 0)
			close(b);
		return;
	}
	fcntl(a, F_SETFL, O_NONBLOCK);
	fcntl(b, F_SETFL, O_NONBLOCK);
	join_up(l, a, b);
}

/* False: the connection has ended. */
static bool move_bytes(struct pipe *p)
{
	if (p->len == 0) {
		ssize_t n = read(p->from, p->data, sizeof(p->data));
		if (n == 0 || (n < 0 && errno != EAGAIN))
			return false;
		p->at = 0;
		p->len = n > 0 ? (size_t)n : 0;
	}
	if (p->len > 0) {
		ssize_t n = send(p->to, p->data + p->at, p->len, MSG_NOSIGNAL);
		if (n < 0 && errno != EAGAIN)
			return false;
		p->at += n > 0 ? (size_t)n : 0;
		p->len -= n > 0 ? (size_t)n : 0;
	}
	return true;
}

/* -- the thread ------------------------------------------------------------ */
static void link_turn(struct link *l)
{
	struct pollfd fds[PORTS + PIPES_MAX];
	struct pipe *of[PORTS + PIPES_MAX] = {0};
	nfds_t n = 0;

	for (; n < PORTS; n++)
		fds[n] = (struct pollfd){l->listeners[n], POLLIN, 0};
	for (size_t i = 0; i < PIPES_MAX; i++) {
		struct pipe *p = l->pipes[i];
		if (!p)
			continue;
		of[n] = p;
		fds[n++] = p->len ? (struct pollfd){p->to, POLLOUT, 0}
				  : (struct pollfd){p->from, POLLIN, 0};
	}
	if (poll(fds, n, TICK_MS) <= 0 || atomic_load(&l->is_cut))
		return;
	for (nfds_t i = PORTS; i < n; i++) {
		for (size_t k = 0; fds[i].revents && k < PIPES_MAX; k++) {
			if (l->pipes[k] == of[i] && of[i] && !move_bytes(of[i]))
				drop_pair(l, k & ~(size_t)1);
		}
	}
	for (int i = 0; i < PORTS; i++) {
		if (fds[i].revents)
			take_in(l, i);
	}
}

static void *link_main(void *arg)
{
	struct link *l = arg;

	while (!atomic_load(&l->is_over)) {
		if (atomic_load(&l->is_cut))
			poll(NULL, 0, TICK_MS);
		else
			link_turn(l);
	}
	return NULL;
}

/* -- life ------------------------------------------------------------------ */
static int listen_at(uint16_t port, int *out, struct err *e)
{
	struct sockaddr_in at = loopback(port);
	int one = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	*out = fd;
	if (fd < 0 ||
	    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) ||
	    bind(fd, (const struct sockaddr *)&at, sizeof(at)) ||
	    listen(fd, 16))
		return err_set(e, ERR_NETWORK, "listen at port %u: %s", port,
			       strerror(errno));
	return 0;
}

int link_open(struct link **out, uint16_t from, uint16_t to, struct err *e)
{
	struct link *l = mem_zero(1, sizeof(*l));

	l->to = to;
	l->listeners[0] = l->listeners[1] = -1;
	if (listen_at(from, &l->listeners[0], e) ||
	    listen_at((uint16_t)(from + 1), &l->listeners[1], e)) {
		link_close(l);
		return ERR_NETWORK;
	}
	l->has_thread = pthread_create(&l->thread, NULL, link_main, l) == 0;
	*out = l;
	return 0;
}

void link_cut(struct link *l, bool is_cut)
{
	atomic_store(&l->is_cut, is_cut);
}

void link_close(struct link *l)
{
	if (!l)
		return;
	atomic_store(&l->is_over, true);
	if (l->has_thread)
		pthread_join(l->thread, NULL);
	for (int i = 0; i < PORTS; i++) {
		if (l->listeners[i] >= 0)
			close(l->listeners[i]);
	}
	for (size_t i = 0; i < PIPES_MAX; i += 2) {
		if (l->pipes[i])
			drop_pair(l, i);
	}
	free(l);
}
