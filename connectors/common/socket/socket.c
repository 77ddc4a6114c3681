#include "connectors/common/socket/socket.h"

#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

enum { RECEIVE_BYTES = 64 << 10, NAME_BYTES = 300 };

const char *const socket_tls_words[] = {"disable", "require", "verify-full",
					NULL};

struct socket {
	int fd;
	SSL *tls; /* NULL: in clear */
	const struct wait_bell *bell;
	char host[NAME_BYTES], name[NAME_BYTES];
	uint8_t received[RECEIVE_BYTES];
};

static int wait_for(struct socket *s, int events, int64_t wait_ms,
		    struct err *e)
{
	struct pollfd p = {.fd = s->fd, .events = (short)events};

	return wait_for_socket(&p, s->bell, wait_ms, e);
}

/* A silence of CONNECTOR_CALL_MS is an error. */
static int wait_for_call(struct socket *s, int events, struct err *e)
{
	const int rc = wait_for(s, events, CONNECTOR_CALL_MS, e);

	if (rc == 0)
		return err_set(e, ERR_TIMEOUT, "%s has not responded for %d s",
			       s->name, CONNECTOR_CALL_MS / 1000);
	return rc < 0 ? rc : 0;
}

static int connect_to(struct socket *s, const struct addrinfo *a, struct err *e)
{
	socklen_t len = sizeof(int);
	int error = 0;

	if (s->fd >= 0)
		close(s->fd);
	s->fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
		       0);
	if (s->fd < 0 || connect(s->fd, a->ai_addr, a->ai_addrlen))
		error = errno;
	if (error == EINPROGRESS) {
		const int rc = wait_for_call(s, POLLOUT, e);

		if (rc)
			return rc;
		CHECK(!getsockopt(s->fd, SOL_SOCKET, SO_ERROR, &error, &len));
	}
	if (error)
		return err_set(
			e, ERR_NETWORK,
			"%s: %s; check that the server is running and that host and port are correct",
			s->name, strerror(error));
	(void)setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, len);
	(void)setsockopt(s->fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, len);
	return 0;
}

static int connect_host(struct socket *s, const char *host, const char *port,
			struct err *e)
{
	const struct addrinfo wanted = {.ai_socktype = SOCK_STREAM};
	struct addrinfo *list;
	int rc = getaddrinfo(host, port, &wanted, &list);

	if (rc)
		return err_set(e, ERR_NETWORK, "%s: %s", s->name,
			       gai_strerror(rc));
	for (const struct addrinfo *a = list; a; a = a->ai_next) {
		struct err why = {0};

		rc = connect_to(s, a, &why);
		if (rc == 0)
			break;
		if (rc == ERR_CLOSED || !a->ai_next) {
			err_set(e, rc, "%s", why.text);
			break;
		}
	}
	freeaddrinfo(list);
	return rc;
}

static const char *tls_reason(void)
{
	const char *why = ERR_reason_error_string(ERR_peek_error());

	return why ? why : "the connection was closed";
}

/* What a call of TLS that gave this result waits for; 0: it has failed. */
static int tls_events(const struct socket *s, int result)
{
	const int what = SSL_get_error(s->tls, result);

	if (what == SSL_ERROR_WANT_READ)
		return POLLIN;
	return what == SSL_ERROR_WANT_WRITE ? POLLOUT : 0;
}

static bool load_authorities(SSL_CTX *ctx, const char *path)
{
	struct stat status;

	if (!path[0])
		return SSL_CTX_set_default_verify_paths(ctx);
	if (stat(path, &status) == 0 && S_ISDIR(status.st_mode))
		return SSL_CTX_load_verify_dir(ctx, path);
	return SSL_CTX_load_verify_file(ctx, path);
}

static int load_files(SSL_CTX *ctx, const struct option_source *options,
		      struct err *e)
{
	char ca[PATH_MAX], cert[PATH_MAX];
	int rc = option_path(ca, sizeof ca, options, "ca", e);

	if (rc || (rc = option_path(cert, sizeof cert, options, "cert", e)))
		return rc;
	if (!load_authorities(ctx, ca))
		return err_set(
			e, ERR_TLS,
			"option ca: could not read PEM certificates from %.200s; "
			"check that the file exists on every node and is readable",
			ca);
	if (cert[0] &&
	    (!SSL_CTX_use_certificate_chain_file(ctx, cert) ||
	     !SSL_CTX_use_PrivateKey_file(ctx, cert, SSL_FILETYPE_PEM)))
		return err_set(
			e, ERR_TLS,
			"option cert: could not read a PEM certificate and private key from %.200s; "
			"check that the file exists on every node and is readable",
			cert);
	return 0;
}

static int shake_hands(struct socket *s, struct err *e)
{
	for (int result; (result = SSL_connect(s->tls)) != 1;) {
		const int events = tls_events(s, result);
		const long verdict = SSL_get_verify_result(s->tls);

		if (!events && verdict && SSL_get_verify_mode(s->tls))
			return err_set(
				e, ERR_TLS,
				"could not verify the certificate of %s: %s; "
				"set `ca` to its CA, and use a host name that is in the certificate",
				s->name,
				X509_verify_cert_error_string(verdict));
		if (!events)
			return err_set(e, ERR_TLS,
				       "TLS handshake with %s failed: %s; "
				       "check that this is its TLS port",
				       s->name, tls_reason());
		const int rc = wait_for_call(s, events, e);

		if (rc)
			return rc;
	}
	return 0;
}

int socket_start_tls(struct socket *s, const struct option_source *options,
		     bool verifies, struct err *e)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());

	CHECK(ctx && SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION));
	/* Else a key with a passphrase would ask the terminal. */
	SSL_CTX_set_default_passwd_cb_userdata(ctx, (char[]){""});
	int rc = load_files(ctx, options, e);

	SSL_CTX_set_default_passwd_cb_userdata(ctx, NULL);
	s->tls = SSL_new(ctx);
	SSL_CTX_free(ctx);
	if (rc)
		return rc;
	CHECK(s->tls && SSL_set_fd(s->tls, s->fd));
	SSL_set_verify(s->tls, verifies ? SSL_VERIFY_PEER : SSL_VERIFY_NONE,
		       NULL);
	/* Java's servers reject an IPv6 address as a server name. */
	if (!SSL_set1_host(s->tls, s->host) ||
	    (!strchr(s->host, ':') &&
	     !SSL_ctrl(s->tls, SSL_CTRL_SET_TLSEXT_HOSTNAME,
		       TLSEXT_NAMETYPE_host_name, s->host)))
		return err_set(e, ERR_INVALID,
			       "option host is not a valid host name; "
			       "correct it in the connection");
	ERR_clear_error();
	return shake_hands(s, e);
}

int socket_connect(const struct socket_address *at,
		   const struct option_source *options,
		   const struct wait_bell *bell, struct socket **out,
		   struct err *e)
{
	struct socket *s = mem_zero(1, sizeof *s);

	s->fd = -1;
	s->bell = bell;
	(void)snprintf(s->host, sizeof s->host, "%s", at->host);
	(void)snprintf(s->name, sizeof s->name, "%.255s:%.20s", at->host,
		       at->port);
	int rc = connect_host(s, at->host, at->port, e);

	if (rc == 0 && strcmp(at->tls, "disable") != 0)
		rc = socket_start_tls(s, options,
				      strcmp(at->tls, "require") != 0, e);
	if (rc)
		socket_close(s);
	else
		*out = s;
	return rc;
}

int socket_open(const struct option_source *options,
		const struct wait_bell *bell, struct socket **out,
		struct err *e)
{
	const char *host = option_find(options, "host");
	const char *port = option_find(options, "port");
	const char *tls = option_find(options, "tls");

	if (!host || !port)
		return err_set(
			e, ERR_INVALID,
			"option host is missing; add it to the connection");
	if (!tls)
		tls = option_find(options, "ca") || option_find(options, "cert")
			      ? "verify-full"
			      : "disable";
	return socket_connect(&(struct socket_address){host, port, tls},
			      options, bell, out, e);
}

int socket_fd(const struct socket *s)
{
	return s->fd;
}

void socket_drop_unsent(struct socket *s)
{
	const struct linger at_once = {.l_onoff = 1};

	(void)setsockopt(s->fd, SOL_SOCKET, SO_LINGER, &at_once,
			 sizeof at_once);
}

void socket_close(struct socket *s)
{
	if (!s)
		return;
	SSL_free(s->tls);
	ERR_clear_error();
	if (s->fd >= 0)
		close(s->fd);
	free(s);
}

static int broken(const struct socket *s, struct err *e)
{
	return err_set(e, ERR_NETWORK, "%s: %s", s->name,
		       errno && !s->tls ? strerror(errno) : tls_reason());
}

/* One try each. 0 bytes: *events says what to wait for, or is 0 at the end. */
static size_t try_send(struct socket *s, struct bytes data, int *events)
{
	size_t n = 0;

	ERR_clear_error();
	errno = 0;
	if (s->tls) {
		*events = tls_events(
			s, SSL_write_ex(s->tls, data.data, data.len, &n));
		return n;
	}
	const ssize_t sent = send(s->fd, data.data, data.len, MSG_NOSIGNAL);

	*events = errno == EAGAIN || errno == EINTR ? POLLOUT : 0;
	return sent > 0 ? (size_t)sent : 0;
}

static size_t try_receive(struct socket *s, int *events)
{
	size_t n = 0;

	ERR_clear_error();
	errno = 0;
	if (s->tls) {
		*events = tls_events(s, SSL_read_ex(s->tls, s->received,
						    sizeof s->received, &n));
		return n;
	}
	const ssize_t got = recv(s->fd, s->received, sizeof s->received, 0);

	*events = errno == EAGAIN || errno == EINTR ? POLLIN : 0;
	return got > 0 ? (size_t)got : 0;
}

int socket_send(struct socket *s, struct bytes data, struct err *e)
{
	while (data.len) {
		int events;
		const size_t n = try_send(s, data, &events);

		data.data += n;
		data.len -= n;
		if (n)
			continue;
		const int rc =
			events ? wait_for_call(s, events, e) : broken(s, e);

		if (rc)
			return rc;
	}
	return 0;
}

int socket_receive(struct socket *s, int64_t wait_ms, struct value_buf *buf,
		   struct err *e)
{
	const int64_t end_ms = wait_now_ms() + wait_ms;

	for (;;) {
		int events;
		const size_t n = try_receive(s, &events);

		if (n) {
			value_buf_put(buf, s->received, n);
			return 1;
		}
		if (!events)
			return broken(s, e);
		const int rc = wait_for(s, events, end_ms - wait_now_ms(), e);

		if (rc <= 0)
			return rc;
	}
}

const char *socket_name(const struct socket *s)
{
	return s->name;
}
