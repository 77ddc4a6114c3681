/* Port: a socket at which the door listens, and which does not block. Any
 * thread; e is not NULL. */
#ifndef CLUSTER_WIRE_DOOR_PORT_H
#define CLUSTER_WIRE_DOOR_PORT_H

#include "cluster/wire/door.h"

/* For its owner and its group. */
enum { DOOR_PORT_MODE = 0660 };

/* A socket that a dead node has left is replaced. ERR_LOCKED: somebody listens
 * there. ERR_EXISTS: it is no socket. */
int door_port_open_local(const char *path, int *fd, struct err *e);
int door_port_open_remote(const struct door_config *cfg, int *fd,
			  struct err *e);

#endif
