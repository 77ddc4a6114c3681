#include "cluster/wire/wire_socket.h"

#include <openssl/err.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"

enum { RECORD_BYTES = SSL3_RT_MAX_PLAIN_LENGTH };

/* -- plain ----------------------------------------------------------------- */
static ssize_t receive_bytes(struct wire_socket *s, void *buf, size_t cap)
{
	if (cap > s->read_budget)
		cap = s->read_budget;
	if (cap == 0)
		return 0;
	const ssize_t n = recv(s->fd, buf, cap, 0);

	s->read_budget = n == (ssize_t)cap ? s->read_budget - cap : 0;
	if (n >= 0)
		return n > 0 ? n : -ECONNRESET;
	return errno == EAGAIN || errno == EINTR ? 0 : -errno;
}

/* struct iovec has no const, though sendmsg only reads. */
static struct iovec iovec_of(struct bytes b)
{
	const union {
		const void *in;
		void *out;
	} data = {.in = b.data};

	return (struct iovec){data.out, b.len};
}

static ssize_t send_bytes(struct wire_socket *s, struct bytes head,
			  struct bytes body)
{
	struct iovec parts[] = {iovec_of(head), iovec_of(body)};
	const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
	const ssize_t n = sendmsg(s->fd, &message, MSG_NOSIGNAL);

	if (n < 0 && errno != EAGAIN && errno != EINTR)
		return -errno;
	if (n < (ssize_t)(head.len + body.len))
		s->is_full = true;
	return n > 0 ? n : 0;
}

/* -- OpenSSL's access to the socket ---------------------------------------- */
/* OpenSSL's own socket BIO knows no budget, and raises SIGPIPE. */
static int read_for_tls(BIO *bio, char *buf, int cap)
{
	const ssize_t n = receive_bytes(BIO_get_data(bio), buf, (size_t)cap);

	BIO_clear_retry_flags(bio);
	if (n == 0)
		BIO_set_retry_read(bio);
	return n > 0 ? (int)n : -1;
}

static int write_for_tls(BIO *bio, const char *buf, int len)
{
	const struct bytes record = {(const uint8_t *)buf, (size_t)len};
	const ssize_t n =
		send_bytes(BIO_get_data(bio), record, (struct bytes){0});

	BIO_clear_retry_flags(bio);
	if (n == 0)
		BIO_set_retry_write(bio);
	return n > 0 ? (int)n : -1;
}

static long control_for_tls(BIO *bio, int command, long number, void *pointer)
{
	return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *method;

static void make_method(void)
{
	method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK,
			      "wire_socket");
	CHECK(method);
	BIO_meth_set_read(method, read_for_tls);
	BIO_meth_set_write(method, write_for_tls);
	BIO_meth_set_ctrl(method, control_for_tls);
}

/* -- either ---------------------------------------------------------------- */
void wire_socket_open(struct wire_socket *s, int fd, SSL *ssl)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	*s = (struct wire_socket){.fd = fd, .ssl = ssl};
	if (!ssl)
		return;
	CHECK(pthread_once(&once, make_method) == 0);
	BIO *bio = BIO_new(method);
	CHECK(bio);
	BIO_set_data(bio, s);
	BIO_set_init(bio, 1);
	SSL_set_bio(ssl, bio, bio);
	/* Otherwise a record takes two reads: its header and its body. */
	SSL_set_read_ahead(ssl, 1);
	SSL_set_mode(ssl, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
}

void wire_socket_close(struct wire_socket *s)
{
	SSL_free(s->ssl);
	close(s->fd);
	*s = (struct wire_socket){.fd = -1};
}

/* Callers clear the thread's error queue first: SSL_get_error would take an
 * older entry for a failure of this connection. */
static int tls_result(struct wire_socket *s, int n)
{
	if (n > 0)
		return n;
	const int error = SSL_get_error(s->ssl, n);

	ERR_clear_error();
	if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
		return 0;
	return error == SSL_ERROR_SSL ? -WIRE_SOCKET_ETLS : -ECONNRESET;
}

int wire_socket_handshake(struct wire_socket *s)
{
	ERR_clear_error();
	return tls_result(s, SSL_do_handshake(s->ssl));
}

ssize_t wire_socket_read(struct wire_socket *s, uint8_t *buf, size_t cap)
{
	if (!s->ssl)
		return receive_bytes(s, buf, cap);
	ERR_clear_error();
	return tls_result(s, SSL_read(s->ssl, buf, (int)cap));
}

ssize_t wire_socket_write(struct wire_socket *s, struct bytes head,
			  struct bytes body)
{
	uint8_t joined[RECORD_BYTES];

	if (!s->ssl)
		return send_bytes(s, head, body);
	CHECK(head.len < RECORD_BYTES);
	if (body.len > RECORD_BYTES - head.len)
		body.len = RECORD_BYTES - head.len;
	if (head.len) {
		memcpy(joined, head.data, head.len);
		if (body.len)
			memcpy(joined + head.len, body.data, body.len);
		body = (struct bytes){joined, head.len + body.len};
	}
	ERR_clear_error();
	return tls_result(s, SSL_write(s->ssl, body.data, (int)body.len));
}
