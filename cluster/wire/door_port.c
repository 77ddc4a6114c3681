#include "cluster/wire/door_port.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "cluster/wire/wire_address.h"
#include "cluster/wire/wire_tcp.h"

enum { STREAM = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, PORT_DIGITS = 8 };

static bool is_left_over(const struct sockaddr_un *at)
{
	int fd = socket(AF_UNIX, STREAM, 0);
	bool is_dead = fd >= 0 &&
		       connect(fd, (const struct sockaddr *)at, sizeof(*at)) &&
		       errno == ECONNREFUSED;

	if (fd >= 0)
		close(fd);
	return is_dead;
}

/* Nobody can connect before listen, so nobody gets in by the mode of umask. */
static bool listen_at_path(int fd, const struct sockaddr_un *at)
{
	if (is_left_over(at))
		(void)unlink(at->sun_path);
	return bind(fd, (const struct sockaddr *)at, sizeof(*at)) == 0 &&
	       chmod(at->sun_path, DOOR_PORT_MODE) == 0 &&
	       listen(fd, SOMAXCONN) == 0;
}

static int check_path(const char *path, struct err *e)
{
	struct stat st;

	if (lstat(path, &st) != 0 || S_ISSOCK(st.st_mode))
		return 0;
	return err_set(e, ERR_EXISTS,
		       "%s exists and is not a socket; "
		       "choose another path for admin.socket",
		       path);
}

int door_port_open_local(const char *path, int *fd, struct err *e)
{
	struct sockaddr_un at = {.sun_family = AF_UNIX};

	if (wire_ipc_path_check(path, e) || check_path(path, e))
		return e->code;
	snprintf(at.sun_path, sizeof(at.sun_path), "%s", path);
	int made = socket(AF_UNIX, STREAM, 0);
	if (made >= 0 && listen_at_path(made, &at)) {
		*fd = made;
		return 0;
	}
	int why = errno;
	if (made >= 0)
		close(made);
	return err_set(e,
		       why == EADDRINUSE ? ERR_LOCKED
		       : why == EACCES || why == EPERM || why == EROFS
			       ? ERR_PERMISSION
			       : ERR_NETWORK,
		       "could not listen on %s: %s; "
		       "check admin.socket in the node file",
		       path, strerror(why));
}

static int listen_at_host(const char *host, unsigned port)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
				 .ai_flags = AI_PASSIVE | AI_NUMERICSERV},
			*all = NULL;
	char digits[PORT_DIGITS];
	int fd = -EADDRNOTAVAIL;

	snprintf(digits, sizeof(digits), "%u", port);
	if (getaddrinfo(host[0] && strcmp(host, "*") != 0 ? host : NULL, digits,
			&hints, &all))
		return fd;
	for (const struct addrinfo *at = all;
	     at && (fd == -EADDRNOTAVAIL || fd == -EAFNOSUPPORT);
	     at = at->ai_next)
		fd = wire_tcp_listen_at(at);
	freeaddrinfo(all);
	return fd;
}

int door_port_open_remote(const struct door_config *cfg, int *fd, struct err *e)
{
	char url[WIRE_URL_MAX];
	bool is_tls = cfg->tls.ca_file != NULL;

	if (!is_tls && !cfg->is_insecure && !wire_is_loopback(cfg->remote_host))
		return err_set(
			e, ERR_INVALID,
			"the admin endpoint at %s is reachable from other hosts but TLS is not configured; "
			"set `tls` in the node file, or `insecure: true` to allow unauthenticated access",
			cfg->remote_host);
	if (wire_url(url, is_tls, cfg->remote_host, cfg->remote_port, e))
		return e->code;
	int made = listen_at_host(cfg->remote_host, cfg->remote_port);
	if (made >= 0) {
		*fd = made;
		return 0;
	}
	return wire_tcp_listen_failed(url, -made, "admin.listen", e);
}
