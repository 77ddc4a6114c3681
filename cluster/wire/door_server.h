/* Inside the node's side of the door. These files share it:
 *
 *   door_server.c  opening and closing, and the thread that admits clients
 *   door_conn.c    admitted clients, in the owner's loop
 *   door_slot.c    the requests that the owner holds
 *   door_user.c    roles of this host's users
 *
 * Admission has a thread because it looks up user names, which can block, and
 * because anybody can make it compute TLS handshakes. */
#ifndef CLUSTER_WIRE_DOOR_SERVER_H
#define CLUSTER_WIRE_DOOR_SERVER_H

#include <uv.h>

#include "base/thread.h"
#include "cluster/wire/door.h"
#include "cluster/wire/door_line.h"
#include "cluster/wire/door_tls.h"

enum { DOOR_SLOTS = LIMIT_DOOR_REQUESTS + LIMIT_DOOR_WAITING };

enum door_slot_state { SLOT_FREE, SLOT_WORKING, SLOT_SENDING };

struct door_slot {
	struct door *door; /* never changes */
	enum door_slot_state state;
	bool is_aside;
	struct door_conn *conn; /* NULL: the client has gone */
	uint8_t id[DOOR_LINE_ID_BYTES];
	struct blob *response;  /* until the line takes it */
	struct door_slot *next; /* free, or the next answer of conn */
};

struct door_conn {
	/* These two change under the lock. The thread uses the line until it
	 * sets is_open, and the loop from then on. */
	struct door_line *line; /* NULL: the place is free */
	bool is_open;

	/* The loop's. */
	struct door *door;
	uv_poll_t *poll; /* NULL: the loop has not taken it over */
	int interest;
	bool is_due; /* it has work that its socket would not report */
	bool is_breaking;
	struct door_slot *sending; /* whose answer is on its way */
	struct door_slot *head, **tail;
	struct blob *parked;
	struct door_conn *next_parked;
};

struct door {
	/* These never change while the thread runs. */
	struct mailbox *owner;
	char *ipc_path;
	gid_t ipc_group;
	int ipc_fd, remote_fd, wake_fd; /* -1: none */
	struct thread thread;
	uv_async_t admitted; /* the thread has opened a line */

	/* The loop's. */
	uv_idle_t idle;   /* runs while a client is due */
	uv_timer_t timer; /* runs while an answer waits for its socket */
	/* One for each of the handles above and for each request that the owner
	 * holds. Dropping the last one frees the door. */
	unsigned refs;
	struct door_slot slots[DOOR_SLOTS];
	struct door_slot *free, *spare;
	struct door_conn *parked, **parked_tail;

	/* Guards what follows. The loop reads without it what only the loop
	 * writes: is_closed, groups and was_widened. */
	pthread_mutex_t lock;
	bool is_closed;
	struct door_tls tls;
	struct door_groups groups;
	bool was_widened; /* the socket's mode has not kept strangers out */
	struct door_conn conns[LIMIT_DOOR_CLIENTS];
	uint64_t n_auth_failures;
};

/* -- in the loop ----------------------------------------------------------- */
void door_unref(struct door *d);
void door_conns_open(struct door *d, uv_loop_t *loop);
/* After the thread has ended: sends the last answers as far as the kernel takes
 * them at once, and closes all clients and handles. */
void door_conns_close(struct door *d);
/* Serves the client in the next iteration, even if its socket is not ready. */
void door_conn_wake(struct door_conn *c);
/* Writes the answers that wait. This may close the client. */
void door_conn_flush(struct door_conn *c);
/* Takes frame, the request that the line has just read: to the owner, or it is
 * parked. */
void door_slot_take(struct door_conn *c, struct blob *frame);
/* Who waits longest gets it. */
void door_slot_free(struct door_slot *s);
/* The client has gone. */
void door_slot_leave(struct door_conn *c);

/* In the loop, or with the lock. Who is at that line, with the role that the
 * groups give him now. */
struct caller door_user_caller(const struct door *d, const struct door_line *l);

#endif
