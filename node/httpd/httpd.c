#include "node/httpd/httpd.h"

#include <netdb.h>
#include <signal.h>
#include <stdio.h>

static struct MHD_Daemon *start_at(const struct httpd_spec *s,
				   const struct addrinfo *at)
{
	struct MHD_OptionItem options[] = {
		{MHD_OPTION_SOCK_ADDR, 0, at->ai_addr},
		{MHD_OPTION_CONNECTION_LIMIT, s->connections_max, NULL},
		{MHD_OPTION_CONNECTION_TIMEOUT, s->timeout_s, NULL},
		{MHD_OPTION_CONNECTION_MEMORY_LIMIT, (intptr_t)s->head_bytes,
		 NULL},
		{MHD_OPTION_END, 0, NULL}};
	unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | s->flags |
			 https_flags(s->https);
	sigset_t all, before;

	if (at->ai_family == AF_INET6)
		flags |= MHD_USE_IPv6;
	/* Signals are the loop's: these threads inherit what is blocked here.
	 */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	struct MHD_Daemon *daemon = MHD_start_daemon(
		flags, 0, NULL, NULL, s->on_request, s->ctx, MHD_OPTION_ARRAY,
		options, MHD_OPTION_ARRAY, https_options(s->https),
		MHD_OPTION_NOTIFY_CONNECTION, s->on_connection,
		s->connection_ctx, MHD_OPTION_NOTIFY_COMPLETED, s->on_completed,
		s->ctx, MHD_OPTION_END);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return daemon;
}

int httpd_start(const struct httpd_spec *spec, struct MHD_Daemon **out,
		struct err *e)
{
	struct addrinfo *at, hints = {.ai_flags = AI_NUMERICSERV | AI_PASSIVE,
				      .ai_socktype = SOCK_STREAM};
	char port[8];

	(void)snprintf(port, sizeof port, "%u", (unsigned)spec->port);
	const int rc = getaddrinfo(spec->host, port, &hints, &at);
	if (rc)
		return err_set(e, ERR_NETWORK, "%s.listen %s: %s",
			       spec->setting, spec->host, gai_strerror(rc));
	struct MHD_Daemon *daemon = start_at(spec, at);
	freeaddrinfo(at);
	if (!daemon)
		return err_set(
			e, ERR_NETWORK,
			"could not open %s.listen %s:%s; "
			"check that no other process uses the port, that this user may bind it, "
			"and that the address belongs to this host",
			spec->setting, spec->host, port);
	*out = daemon;
	return 0;
}

uint16_t httpd_port(struct MHD_Daemon *daemon)
{
	const union MHD_DaemonInfo *info =
		MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_BIND_PORT);

	return info ? info->port : 0;
}
