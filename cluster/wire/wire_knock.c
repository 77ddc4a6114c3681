/* A knock: one connection that says nothing, to learn whether a node runs. */
#include <poll.h>
#include <unistd.h>

#include "cluster/wire/wire.h"
#include "cluster/wire/wire_name.h"
#include "cluster/wire/wire_tcp.h"
#include "proto/limits.h"

bool wire_is_listening(const char *host, uint16_t port)
{
	char address[WIRE_ADDRESS_MAX];

	if (wire_name_look_up(host, address, NULL))
		return false;
	struct pollfd p = {wire_tcp_connect(address, port), POLLOUT, 0};
	if (p.fd < 0)
		return false;
	const bool is_taken =
		poll(&p, 1, LIMIT_DIAL_MS) == 1 && wire_tcp_error(p.fd) == 0;
	close(p.fd);
	return is_taken;
}
