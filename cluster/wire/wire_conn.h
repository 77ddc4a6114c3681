/* One connection between nodes, in a libuv loop: TCP or TLS, a greeting in each
 * direction, and then frames, each preceded by its length
 * (docs/internals/formats.md). The dialer is PUSH and the listener is PULL.
 *
 *   connecting ──▶ handshake (TLS only) ──▶ greeting ──▶ open
 *
 * A small frame costs one write, and at the other end one poll and one read.
 * What a connection moves in one loop iteration is limited, so that it cannot
 * starve the others or the turn.
 *
 * The loop's thread. Any event may close the connection; no event follows. */
#ifndef CLUSTER_WIRE_WIRE_CONN_H
#define CLUSTER_WIRE_WIRE_CONN_H

#include <uv.h>

#include "base/bytes.h"
#include "cluster/wire/wire_socket.h"

struct wire_conn;

struct wire_conn_events {
	/* The other end's greeting has arrived. */
	void (*ready)(void *ctx);
	/* The handler owns frame. */
	void (*received)(void *ctx, struct blob *frame);
	/* The next frame to send, which the connection then owns, or NULL. */
	struct blob *(*next)(void *ctx);
	/* The kernel has all of that frame. */
	void (*sent)(void *ctx);
	/* The handler must close the connection. error is an errno, and
	 * WIRE_SOCKET_ETLS only for a failure before ready. */
	void (*broken)(void *ctx, int error);
};

struct wire_conn_limits {
	size_t frame_bytes; /* a longer frame breaks the connection */
	size_t round_bytes; /* read, and written, in one iteration or flush */
};

struct wire_conn_config {
	uv_loop_t *loop;
	const struct wire_conn_events *events; /* outlives the connection */
	void *ctx;
	bool is_dialer; /* the socket is still connecting */
	struct wire_conn_limits limits;
	/* The time that all connections have spent on TLS handshakes in this
	 * loop iteration. The owner resets it. */
	int64_t *handshake_us;
};

/* Takes fd and ssl, which may be NULL. No event runs before it returns. */
struct wire_conn *wire_conn_open(int fd, SSL *ssl,
				 const struct wire_conn_config *cfg);
/* Closes the socket; the loop frees the memory later. */
void wire_conn_close(struct wire_conn *c);
void wire_conn_set_limits(struct wire_conn *c, struct wire_conn_limits limits);

/* Writes the frames that next returns, as far as the socket and the limit
 * allow; the loop continues later. It runs only next and sent: a failure is
 * reported by the loop. */
void wire_conn_flush(struct wire_conn *c);
/* Reads as if the loop had found the socket readable. */
void wire_conn_read(struct wire_conn *c);

/* It has taken longer than LIMIT_DIAL_MS to connect or LIMIT_HELLO_MS to greet,
 * or the socket has taken no byte for LIMIT_SEND_MS. */
bool wire_conn_is_late(const struct wire_conn *c, int64_t now_us);
/* Those times count from now. */
void wire_conn_restart_deadline(struct wire_conn *c, int64_t now_us);

#endif
