/* Inside the node's side of the door: what door_server.c (the thread that reads
 * and writes), door_slot.c (requests between it and the owner) and door_user.c
 * (roles of this host's users) share. */
#ifndef CLUSTER_WIRE_DOOR_SERVER_H
#define CLUSTER_WIRE_DOOR_SERVER_H

#include <stdatomic.h>

#include "base/thread.h"
#include "cluster/wire/door.h"
#include "cluster/wire/door_line.h"
#include "cluster/wire/door_tls.h"

enum { DOOR_SLOTS = LIMIT_DOOR_REQUESTS + LIMIT_DOOR_WAITING };

enum slot_state { SLOT_FREE, SLOT_WORKING, SLOT_SENDING };

struct door_slot {
	struct door *door; /* never changes */
	enum slot_state state;
	bool is_aside;
	struct door_conn *conn; /* NULL: the client has gone */
	uint8_t id[DOOR_LINE_ID_BYTES];
	struct blob *response;  /* until the line takes it */
	struct door_slot *next; /* free, or the next answer of conn */
};

struct door_conn {
	struct door *door; /* never changes */
	/* The door's thread alone changes these, and uses the line. Others read
	 * its caller and its id, under the lock, while a request is parked. */
	struct door_line *line; /* NULL: the place is free */
	bool may_have_more;     /* than the socket would tell */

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
	/* One for the door, one for each request that the owner holds: who
	 * takes the last one away frees the door. */
	atomic_uint refs;

	pthread_mutex_t lock; /* guards what follows */
	bool is_closed, is_woken;
	struct door_tls tls;
	struct door_groups groups;
	bool was_widened; /* the socket's mode has not kept strangers out */
	struct door_slot slots[DOOR_SLOTS];
	struct door_slot *free, *spare;
	struct door_conn conns[LIMIT_DOOR_CLIENTS];
	struct door_conn *parked, **parked_tail;
	uint64_t n_auth_failures;
};

void door_unref(struct door *d);

/* -- with the lock --------------------------------------------------------- */
/* The thread looks at all its clients again. */
void door_rouse(struct door *d);
/* Takes frame, the request that the line has just read: to the owner, or it is
 * parked. */
void door_slot_take(struct door_conn *c, struct blob *frame);
/* Who waits longest gets it. */
void door_slot_free(struct door_slot *s);
/* The client has gone. */
void door_slot_leave(struct door_conn *c);
/* Who is at that line, with the role that the groups give him now. */
struct caller door_user_caller(const struct door *d, const struct door_line *l);

#endif
