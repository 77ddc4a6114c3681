/* Line: one client's connection as the node sees it: a socket, perhaps TLS, who
 * is at the other end, and the framing of wire_stream.h for the REP protocol.
 * It never waits: it says what for.
 *
 *   shaking hands ──▶ greeting ──▶ open
 *         └──▶ refused: what still comes is read, so that the alert arrives
 *
 * One thread at a time. */
#ifndef CLUSTER_WIRE_DOOR_LINE_H
#define CLUSTER_WIRE_DOOR_LINE_H

#include <openssl/ssl.h>
#include <sys/types.h>

#include "base/bytes.h"
#include "cluster/wire/wire_socket.h"
#include "proto/caller.h"

enum { DOOR_LINE_ID_BYTES = 4, DOOR_LINE_BUFFER_BYTES = 16 << 10 };

enum line_state { LINE_SHAKING, LINE_REFUSED, LINE_GREETING, LINE_OPEN };

enum line_step {
	LINE_WAITS, /* for the socket */
	LINE_DONE,
	LINE_UNBELIEVED, /* once: the handshake has failed; it waits now */
	LINE_BROKEN
};

struct door_line {
	struct wire_socket socket;
	enum line_state state;
	struct caller caller; /* of a user without his role: groups decide */
	gid_t *groups;
	size_t n_groups;
	int64_t greet_until_us, send_until_us;

	uint8_t in[DOOR_LINE_BUFFER_BYTES];
	size_t in_from, in_to;
	uint8_t id[DOOR_LINE_ID_BYTES];
	struct blob *request; /* the one that is not complete */
	size_t request_at;

	uint8_t out[DOOR_LINE_BUFFER_BYTES];
	size_t out_from, out_to;
	struct blob *response; /* what of it is not in out yet */
	size_t response_at;
};

/* Both take fd, which does not block, and ssl, which may be NULL. The first is
 * for a unix socket, and gives NULL when the kernel does not say who calls. */
struct door_line *door_line_new_local(int fd);
struct door_line *door_line_new_remote(int fd, SSL *ssl);
void door_line_free(struct door_line *l);

/* Allows a limited amount of reading. Call it when the socket is ready. */
void door_line_begin_round(struct door_line *l);
/* LINE_DONE: the line is open. Its first requests may be buffered already. */
enum line_step door_line_greet(struct door_line *l);
/* Of an open line. LINE_DONE gives a request, whose number is in l->id. */
enum line_step door_line_read(struct door_line *l, struct blob **request);
/* Takes response. Only when door_line_write has said LINE_DONE. */
void door_line_send(struct door_line *l, const uint8_t id[DOOR_LINE_ID_BYTES],
		    struct blob *response);
/* Writes a limited amount. LINE_DONE: nothing is left to write. */
enum line_step door_line_write(struct door_line *l);

bool door_line_wants_room(const struct door_line *l);
/* When it has been silent, or deaf, for too long; INT64_MAX: never. */
int64_t door_line_deadline_us(const struct door_line *l);

#endif
