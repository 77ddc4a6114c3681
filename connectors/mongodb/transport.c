#include "connectors/mongodb/transport.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/progress.h"
#include "connectors/interface/target.h"

/* Differs from the driver's own stream types. */
enum { STREAM_TYPE = 100, IOV_BATCH_MAX = 64 };
enum { KEEPALIVE_S = 5 };

struct transport_stream {
	mongoc_stream_t base;
	struct mongodb_transport *transport;
	int fd;
	int error;       /* of the last call */
	bool is_reading; /* that call was a read */
	char host[BSON_HOST_NAME_MAX + sizeof "[]:65535"];
};

static ssize_t fail(struct transport_stream *s, int error)
{
	errno = s->error = error;
	return -1;
}

/* Returns 0 when the socket is ready, or an errno. The driver passes a timeout
 * of 0 for nonblocking I/O, and a negative one for the default. */
static int wait_ready(struct transport_stream *s, short events,
		      int64_t timeout_ms)
{
	struct mongodb_transport *t = s->transport;
	struct pollfd socket = {.fd = s->fd, .events = events};
	int rc;

	if (timeout_ms == 0)
		return EAGAIN;
	if (timeout_ms < 0)
		timeout_ms = *t->silent_ms;
	do {
		const int64_t wait_ms =
			timeout_ms < *t->silent_ms ? timeout_ms : *t->silent_ms;

		rc = wait_for_socket(&socket, &t->bell, wait_ms, NULL);
		timeout_ms -= wait_ms;
	} while (rc == 0 && timeout_ms > 0 && t->is_primary &&
		 t->is_primary(t->ctx, s->host));
	t->is_interrupted |= rc == ERR_CLOSED;
	if (rc < 0)
		return ECANCELED;
	return rc ? 0 : ETIMEDOUT;
}

static ssize_t stream_readv(mongoc_stream_t *base, mongoc_iovec_t *iov,
			    size_t n_iov, size_t min_bytes, int32_t timeout_ms)
{
	struct transport_stream *s = (struct transport_stream *)base;
	size_t total = 0, at = 0;

	s->error = 0;
	s->is_reading = true;
	for (size_t i = 0; i < n_iov;) {
		if (s->transport->is_interrupted)
			return fail(s, ECANCELED);
		if (at == iov[i].iov_len) {
			i++;
			at = 0;
			continue;
		}
		const ssize_t n = recv(s->fd, (char *)iov[i].iov_base + at,
				       iov[i].iov_len - at, 0);
		int error = n < 0 ? errno : ECONNRESET;

		if (n > 0) {
			progress_note();
			at += (size_t)n;
			total += (size_t)n;
			if (total >= min_bytes)
				break;
			continue;
		}
		if (error == EAGAIN)
			error = wait_ready(s, POLLIN, timeout_ms);
		if (error && error != EINTR)
			return fail(s, error);
	}
	return (ssize_t)total;
}

/* Sends from the byte `skip` of the vector on. */
static ssize_t send_rest(int fd, const mongoc_iovec_t *iov, size_t n_iov,
			 size_t skip)
{
	struct iovec rest[IOV_BATCH_MAX];
	struct msghdr message = {.msg_iov = rest};

	for (size_t i = 0; i < n_iov && message.msg_iovlen < IOV_BATCH_MAX;
	     i++) {
		if (skip >= iov[i].iov_len) {
			skip -= iov[i].iov_len;
			continue;
		}
		rest[message.msg_iovlen++] = (struct iovec){
			(char *)iov[i].iov_base + skip, iov[i].iov_len - skip};
		skip = 0;
	}
	return sendmsg(fd, &message, MSG_NOSIGNAL);
}

static ssize_t stream_writev(mongoc_stream_t *base, mongoc_iovec_t *iov,
			     size_t n_iov, int32_t timeout_ms)
{
	struct transport_stream *s = (struct transport_stream *)base;
	size_t sent = 0, total = 0;

	s->error = 0;
	s->is_reading = false;
	for (size_t i = 0; i < n_iov; i++)
		total += iov[i].iov_len;
	while (sent < total) {
		if (s->transport->is_interrupted)
			return fail(s, ECANCELED);
		const ssize_t n = send_rest(s->fd, iov, n_iov, sent);
		int error = n < 0 ? errno : 0;

		sent += n > 0 ? (size_t)n : 0;
		if (error == EAGAIN)
			error = wait_ready(s, POLLOUT, timeout_ms);
		if (error == EAGAIN && sent)
			break;
		if (error && error != EINTR)
			return fail(s, error);
	}
	return (ssize_t)sent;
}

/* The TLS handshake happens within the driver's first write. While that awaits
 * the server, the driver would spin on a socket that is always writable. */
static short awaited_events(const mongoc_stream_poll_t *polled)
{
	const struct transport_stream *s =
		(struct transport_stream *)polled->stream;

	return (short)(s->is_reading && s->error == EAGAIN ? POLLIN
							   : polled->events);
}

/* The driver waits here for all members at once while it looks for the primary.
 * It would poll again after an error or a short wait, so an interrupt or the
 * limit on silence fails each socket. */
static ssize_t stream_poll(mongoc_stream_poll_t *streams, size_t n,
			   int32_t timeout_ms)
{
	struct mongodb_transport *t =
		((struct transport_stream *)streams[0].stream)->transport;
	struct pollfd *fds = mem_zero(n + 1, sizeof *fds);
	ssize_t n_ready = 0;

	for (size_t i = 0; i < n; i++) {
		fds[i] = (struct pollfd){
			.fd = ((struct transport_stream *)streams[i].stream)
				      ->fd,
			.events = awaited_events(&streams[i])};
		if (fds[i].fd < 0 || t->is_interrupted)
			timeout_ms = 0;
	}
	fds[n] = (struct pollfd){.fd = t->bell.fd, .events = POLLIN};
	const bool is_limited = timeout_ms > *t->silent_ms;
	const int rc =
		poll(fds, n + 1, is_limited ? (int)*t->silent_ms : timeout_ms);

	if (fds[n].revents)
		t->is_interrupted |= wait_for_socket(&(struct pollfd){.fd = -1},
						     &t->bell, 0, NULL) < 0;
	for (size_t i = 0; i < n; i++) {
		streams[i].revents = fds[i].revents;
		if (fds[i].revents & fds[i].events)
			streams[i].revents |= streams[i].events;
		if (t->is_interrupted || fds[i].fd < 0 ||
		    (rc == 0 && is_limited))
			streams[i].revents = POLLERR | POLLHUP;
		n_ready += streams[i].revents != 0;
	}
	free(fds);
	return n_ready;
}

static bool stream_check_closed(mongoc_stream_t *base)
{
	char byte;
	const ssize_t n =
		recv(((struct transport_stream *)base)->fd, &byte, 1, MSG_PEEK);

	return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
}

static bool stream_timed_out(mongoc_stream_t *base)
{
	return ((struct transport_stream *)base)->error == ETIMEDOUT;
}

static bool stream_should_retry(mongoc_stream_t *base)
{
	return ((struct transport_stream *)base)->error == EAGAIN;
}

static int stream_flush(mongoc_stream_t *base)
{
	return 0;
}

static int stream_close(mongoc_stream_t *base)
{
	(void)shutdown(((struct transport_stream *)base)->fd, SHUT_RDWR);
	return 0;
}

static void stream_destroy(mongoc_stream_t *base)
{
	const int fd = ((struct transport_stream *)base)->fd;

	if (fd >= 0)
		close(fd);
	free(base);
}

/* A connection can be lost while its server is still the primary. */
static void set_options(int fd)
{
	static const int options[][3] = {
		{IPPROTO_TCP, TCP_NODELAY, 1},
		{SOL_SOCKET, SO_KEEPALIVE, 1},
		{IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_S},
		{IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_S},
		{IPPROTO_TCP, TCP_USER_TIMEOUT, 2 * CONNECTOR_CALL_MS}};

	for (size_t i = 0; i < sizeof options / sizeof options[0]; i++)
		(void)setsockopt(fd, options[i][0], options[i][1],
				 &options[i][2], sizeof options[i][2]);
}

/* Returns an errno. The connection to a host's last address is left in
 * progress, so that a dead member does not delay the others. */
static int connect_to(struct transport_stream *s, const struct addrinfo *a)
{
	int error = 0;
	socklen_t len = sizeof error;

	if (s->fd >= 0)
		close(s->fd);
	s->fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
		       0);
	if (s->fd < 0)
		return errno;
	set_options(s->fd);
	if (connect(s->fd, a->ai_addr, a->ai_addrlen) && errno != EINPROGRESS)
		return errno;
	if (a->ai_next)
		error = wait_ready(s, POLLOUT, CONNECTOR_QUICK_MS / 2);
	if (!error && getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &len))
		return errno;
	return error;
}

/* Returns NULL, or why it failed. */
static const char *connect_host(struct transport_stream *s,
				const mongoc_host_list_t *host)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *list = NULL;
	char port[8];

	snprintf(port, sizeof port, "%u", host->port);
	const int rc = getaddrinfo(host->host, port, &hints, &list);
	int error = EHOSTUNREACH;

	if (rc)
		return gai_strerror(rc);
	for (const struct addrinfo *a = list; a && error; a = a->ai_next)
		error = connect_to(s, a);
	freeaddrinfo(list);
	return error ? strerror(error) : NULL;
}

mongoc_stream_t *mongodb_transport_connect(const mongoc_uri_t *uri,
					   const mongoc_host_list_t *host,
					   void *transport, bson_error_t *error)
{
	struct mongodb_transport *t = transport;
	struct transport_stream *s = mem_alloc(sizeof *s);

	*s = (struct transport_stream){
		.base = {.type = STREAM_TYPE,
			 .destroy = stream_destroy,
			 .failed = stream_destroy,
			 .close = stream_close,
			 .flush = stream_flush,
			 .writev = stream_writev,
			 .readv = stream_readv,
			 .poll = stream_poll,
			 .check_closed = stream_check_closed,
			 .timed_out = stream_timed_out,
			 .should_retry = stream_should_retry},
		.transport = t,
		.fd = -1};
	snprintf(s->host, sizeof s->host, "%s", host->host_and_port);
	const char *why = connect_host(s, host);
	mongoc_stream_t *stream = why ? NULL : &s->base;

	if (stream && t->has_tls)
		stream = libmongoc.stream_tls_new_with_hostname(
			stream, host->host, &t->tls, true);
	if (stream)
		return stream;
	/* libmongoc 1.23 deadlocks if this fails during a scan of the members,
	 * so the stream fails at its first use instead. */
	snprintf(t->failure, sizeof t->failure, "%.100s: %s",
		 host->host_and_port,
		 why ? why : "TLS could not use the files in ca or cert");
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
	return &s->base;
}
