/* The bytes of one non-blocking socket, with or without TLS. It never waits and
 * knows no event loop.
 *
 * Reads come out of a budget, which the owner sets whenever the socket is
 * readable. A short read uses up the budget, so that no system call is spent to
 * learn that nothing is left. Once a read has returned 0, no complete TLS
 * record is buffered, and it is safe to wait for the socket.
 *
 * One thread. The struct must not move. */
#ifndef CLUSTER_WIRE_WIRE_SOCKET_H
#define CLUSTER_WIRE_WIRE_SOCKET_H

#include <errno.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/bytes.h"

/* The errno for a failure of TLS itself. A closed connection is ECONNRESET. */
enum { WIRE_SOCKET_ETLS = EKEYREJECTED };

struct wire_socket {
	int fd;
	SSL *ssl; /* NULL: plain TCP */
	size_t read_budget;
	bool is_full; /* a write was cut short; the owner resets it */
};

/* Takes fd and ssl. */
void wire_socket_open(struct wire_socket *s, int fd, SSL *ssl);
void wire_socket_close(struct wire_socket *s);

/* 1: complete. 0: it waits for the socket. Otherwise minus errno. */
int wire_socket_handshake(struct wire_socket *s);
/* Each returns the number of bytes, 0 if it would wait, or minus errno. */
ssize_t wire_socket_read(struct wire_socket *s, uint8_t *buf, size_t cap);
/* Writes head and then body; one system call, or one TLS record. After a 0, the
 * next call must have the same bytes. */
ssize_t wire_socket_write(struct wire_socket *s, struct bytes head,
			  struct bytes body);

#endif
