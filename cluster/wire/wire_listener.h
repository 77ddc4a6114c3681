/* A listening socket in a libuv loop. It accepts a limited number of
 * connections in each iteration, and pauses briefly when the process has no
 * file descriptors left. The loop's thread. */
#ifndef CLUSTER_WIRE_WIRE_LISTENER_H
#define CLUSTER_WIRE_WIRE_LISTENER_H

#include <uv.h>

struct wire_listener;

/* Takes fd, which listens. accepted takes each new non-blocking socket. */
struct wire_listener *wire_listener_open(uv_loop_t *loop, int fd,
					 void (*accepted)(void *ctx, int fd),
					 void *ctx);
/* Closes the socket; the loop frees the memory later. NULL is allowed. */
void wire_listener_close(struct wire_listener *l);

#endif
