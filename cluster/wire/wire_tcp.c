#include "cluster/wire/wire_tcp.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PORT_DIGITS = 12 };

static bool enable_option(int fd, int level, int option)
{
	const int on = 1;

	return setsockopt(fd, level, option, &on, sizeof on) == 0;
}

static bool start_listening(int fd, const struct addrinfo *at)
{
	return enable_option(fd, SOL_SOCKET, SO_REUSEADDR) &&
	       bind(fd, at->ai_addr, at->ai_addrlen) == 0 &&
	       listen(fd, SOMAXCONN) == 0;
}

static bool start_connecting(int fd, const struct addrinfo *at)
{
	return connect(fd, at->ai_addr, at->ai_addrlen) == 0 ||
	       errno == EINPROGRESS;
}

static int open_socket(const struct addrinfo *at,
		       bool (*start)(int fd, const struct addrinfo *at))
{
	const int fd = socket(at->ai_family,
			      SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -errno;
	if (enable_option(fd, SOL_SOCKET, SO_KEEPALIVE) &&
	    enable_option(fd, IPPROTO_TCP, TCP_NODELAY) && start(fd, at))
		return fd;
	const int error = errno;
	close(fd);
	return -error;
}

static int open_numeric(const char *address, unsigned port,
			bool (*start)(int fd, const struct addrinfo *at))
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
				       .ai_flags =
					       AI_NUMERICHOST | AI_NUMERICSERV};
	struct addrinfo *at;
	char digits[PORT_DIGITS];

	snprintf(digits, sizeof digits, "%u", port);
	if (getaddrinfo(address, digits, &hints, &at))
		return -EADDRNOTAVAIL;
	const int fd = open_socket(at, start);
	freeaddrinfo(at);
	return fd;
}

int wire_tcp_listen(const char *address, unsigned port)
{
	return open_numeric(address, port, start_listening);
}

int wire_tcp_listen_at(const struct addrinfo *at)
{
	return open_socket(at, start_listening);
}

int wire_tcp_connect(const char *address, unsigned port)
{
	return open_numeric(address, port, start_connecting);
}

int wire_tcp_error(int fd)
{
	int error = 0;
	socklen_t len = sizeof error;

	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) ? errno
								  : error;
}

int wire_tcp_listen_failed(const char *url, int error, const char *key,
			   struct err *e)
{
	if (error == EADDRINUSE)
		return err_set(
			e, ERR_NETWORK,
			"could not listen on %s: Address in use: another process is using the port; "
			"stop it, or change the port in the node file",
			url);
	if (error == EADDRNOTAVAIL)
		return err_set(
			e, ERR_NETWORK,
			"could not listen on %s: Address invalid: the address does not belong to this host; "
			"correct it in the node file",
			url);
	return err_set(e, ERR_NETWORK,
		       "could not listen on %s: %s; check %s in the node file",
		       url, strerror(error), key);
}
