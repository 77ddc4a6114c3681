#include "connectors/kafka/tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/thread.h"
#include "connectors/kafka/broker.h"

enum { CHUNK_BYTES = 16 << 10 };

struct connection {
	struct connection *next;
	struct kafka_tunnel *tunnel;
	struct kafka_address address;
	struct thread thread;
	struct wait_bell bell;
	int fd; /* our end of the pair, which the thread closes */
	atomic_bool has_ended;
};

struct kafka_tunnel {
	struct kafka_login *login;
	pthread_mutex_t lock; /* of the fields below */
	struct connection *connections;
	struct err error;
};

/* Requests of consumers and admin clients are small, so sending one never has
 * to wait for us to read a response. */
static bool forward_request(struct connection *c, struct socket *broker)
{
	uint8_t chunk[CHUNK_BYTES];
	const ssize_t len = recv(c->fd, chunk, sizeof chunk, 0);

	return len > 0 &&
	       !socket_send(broker, (struct bytes){chunk, (size_t)len}, NULL);
}

/* TLS may hold data that poll does not see, so this reads until none is left.
 */
static bool forward_responses(struct connection *c, struct socket *broker,
			      struct value_buf *buf)
{
	int rc;

	for (buf->len = 0; (rc = socket_receive(broker, 0, buf, NULL)) > 0;
	     buf->len = 0)
		if (send(c->fd, buf->data, buf->len, MSG_NOSIGNAL) !=
		    (ssize_t)buf->len)
			return false;
	return rc == 0;
}

/* Until either side closes. */
static void forward(struct connection *c, struct socket *broker)
{
	struct pollfd fds[] = {{.fd = c->fd, .events = POLLIN},
			       {.fd = socket_fd(broker), .events = POLLIN}};
	struct value_buf buf = {0};

	for (bool is_open = true; is_open;)
		if (poll(fds, 2, -1) < 0)
			is_open = errno == EINTR;
		else
			is_open = (!fds[0].revents ||
				   forward_request(c, broker)) &&
				  (!fds[1].revents ||
				   forward_responses(c, broker, &buf));
	value_buf_free(&buf);
}

static bool needs_operator(int code)
{
	return code == ERR_PERMISSION || code == ERR_TLS;
}

static void *run(void *ctx)
{
	struct connection *c = ctx;
	struct kafka_tunnel *t = c->tunnel;
	struct kafka_broker broker;
	struct err e = {0};
	const int rc =
		kafka_broker_open(&broker, &c->address, t->login, &c->bell, &e);

	thread_lock(&t->lock);
	if (rc == 0 || needs_operator(rc) || !needs_operator(t->error.code))
		t->error = rc ? e : (struct err){0};
	thread_unlock(&t->lock);
	if (rc == 0)
		forward(c, broker.socket);
	kafka_broker_close(&broker);
	close(c->fd);
	atomic_store(&c->has_ended, true);
	return NULL;
}

static void free_connection(struct connection *c)
{
	thread_join(&c->thread);
	wait_bell_close(&c->bell);
	free(c);
}

/* Also frees the connections that have ended. */
static void add_connection(struct kafka_tunnel *t, struct connection *added)
{
	thread_lock(&t->lock);
	struct connection **at = &t->connections;

	for (struct connection *c; (c = *at);)
		if (atomic_load(&c->has_ended)) {
			*at = c->next;
			free_connection(c);
		} else {
			at = &c->next;
		}
	*at = added;
	thread_unlock(&t->lock);
}

int kafka_tunnel_connect(struct kafka_tunnel *t, int fd, const char *broker)
{
	const char *colon = strrchr(broker, ':');
	int pair[2];

	if (!colon)
		return EINVAL;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return errno;
	struct connection *c = mem_zero(1, sizeof *c);
	const bool has_brackets = broker[0] == '[' && colon[-1] == ']';

	c->tunnel = t;
	c->fd = pair[1];
	(void)snprintf(c->address.host, sizeof c->address.host, "%.*s",
		       (int)(colon - broker) - 2 * has_brackets,
		       broker + has_brackets);
	(void)snprintf(c->address.port, sizeof c->address.port, "%s",
		       colon + 1);
	const bool is_started =
		fcntl(pair[0], F_SETFL, O_NONBLOCK) == 0 &&
		dup3(pair[0], fd, O_CLOEXEC) == fd &&
		wait_bell_open(&c->bell, NULL) == 0 &&
		thread_start(&c->thread, "kafka-tunnel", run, c, NULL) == 0;

	close(pair[0]);
	if (is_started) {
		add_connection(t, c);
		return 0;
	}
	close(pair[1]);
	free_connection(c);
	return EAGAIN;
}

int kafka_tunnel_error(struct kafka_tunnel *t, struct err *e)
{
	thread_lock(&t->lock);
	const int rc = t->error.code ? err_copy(e, &t->error) : 0;

	thread_unlock(&t->lock);
	return rc;
}

struct kafka_tunnel *kafka_tunnel_open(struct kafka_login *login)
{
	struct kafka_tunnel *t = mem_alloc(sizeof *t);

	*t = (struct kafka_tunnel){.login = login,
				   .lock = PTHREAD_MUTEX_INITIALIZER};
	return t;
}

void kafka_tunnel_close(struct kafka_tunnel *t)
{
	if (!t)
		return;
	for (struct connection *c = t->connections; c; c = c->next)
		wait_bell_ring(&c->bell);
	for (struct connection *c; (c = t->connections);) {
		t->connections = c->next;
		free_connection(c);
	}
	free(t);
}
