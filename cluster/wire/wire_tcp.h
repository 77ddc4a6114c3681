/* Non-blocking TCP sockets with TCP_NODELAY and keepalive. An address is
 * numeric, so nothing here waits for a name server. Any thread. */
#ifndef CLUSTER_WIRE_WIRE_TCP_H
#define CLUSTER_WIRE_WIRE_TCP_H

#include <netdb.h>

#include "base/err.h"

/* Each returns a descriptor, or minus errno. Accepted connections inherit the
 * options of their listener. */
int wire_tcp_listen(const char *address, unsigned port);
int wire_tcp_listen_at(const struct addrinfo *at);
/* The socket becomes writable when the attempt has ended. */
int wire_tcp_connect(const char *address, unsigned port);
/* How that attempt ended: 0 or an errno. */
int wire_tcp_error(int fd);

/* Sets ERR_NETWORK for the errno of a failed listen. key names the setting in
 * the node file. */
int wire_tcp_listen_failed(const char *url, int error, const char *key,
			   struct err *e);

#endif
