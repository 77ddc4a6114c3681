/* The membership is the desired set of cluster members. An operator's request
 * produces a new membership, which is recorded in the state as a whole. The
 * leader moves the Raft configuration toward it one step at a time, and then
 * records it as settled. Each step depends only on the membership, the
 * configuration and which nodes are up, so a new leader can resume the change
 * (docs/internals/design/members.md).
 *
 *   settled --request--> changing --steps--> reached --settle--> settled
 *                         |    ^
 *                         +----+ another request about the same members
 *
 * While the membership is settled, the Raft configuration alone determines the
 * members, and the membership supplies only their locations. The code is pure:
 * the caller gathers the inputs and performs the steps. */
#ifndef CLUSTER_CORE_MEMBERS_MEMBERSHIP_H
#define CLUSTER_CORE_MEMBERS_MEMBERSHIP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/kv.h"
#include "proto/command.pb-c.h"
#include "proto/limits.h"

/* The numbers of Membership.Seat.Want. */
enum membership_role {
	MEMBERSHIP_VOTER,
	MEMBERSHIP_STANDBY,
	MEMBERSHIP_GONE,
	MEMBERSHIP__N
};

struct membership_seat {
	uint64_t id;
	char name[LIMIT_NAME_BYTES + 1];
	char host[LIMIT_ADDRESS_BYTES + 1]; /* "": not known */
	uint16_t port;
	enum membership_role want;
	bool is_changing; /* the change under way is about it */
	bool is_new;      /* and has brought it in */
	bool is_pinned;   /* an operator chose its role */
};

struct membership {
	uint64_t index; /* of the entry that recorded it; 0: there is none */
	struct membership_seat seats[LIMIT_NODES];
	size_t n;
	bool is_forced;    /* no step waits for a quorum or for tasks */
	bool is_automatic; /* the change is an exchange by membership_spread */
};

/* What is so of the member of a seat. */
struct membership_fact {
	enum membership_role
		role; /* in Raft's configuration; GONE: not in it */
	bool is_leader;
	bool is_up;        /* it is heard */
	bool is_admitted;  /* its incarnation is on record, and it knows */
	bool is_caught_up; /* it has the log up to the membership, or further */
	bool has_old_log;  /* and the older entries that tasks still need */
	bool has_tasks;
	bool has_sole_secret; /* that no other member can open */
};

const struct membership_seat *membership_find(const struct membership *r,
					      uint64_t id);
bool membership_is_changing(const struct membership *r);
/* The membership that ends a change: without those who are gone. */
void membership_settle(struct membership *r);

/* -- wishes (membership_request.c)
 * ------------------------------------------------ */
enum membership_verb {
	MEMBERSHIP_ADD, /* of a known name: another address */
	MEMBERSHIP_REMOVE,
	MEMBERSHIP_REPLACE,
	MEMBERSHIP_PROMOTE,
	MEMBERSHIP_DEMOTE
};

struct membership_wish {
	enum membership_verb verb;
	/* Id and name; to add or replace, the address; to add, the role. */
	struct membership_seat who;
	uint64_t old_id; /* whom it replaces */
	bool is_forced;
	bool pins; /* to promote or demote: membership_spread keeps this role */
};

/* r has a seat for each member, and facts one for each seat. 0: r is what the
 * wish makes of it. Else r is untouched, and the text names the way out:
 * ERR_NOTFOUND, ERR_EXISTS, ERR_LIMIT, ERR_INVALID, ERR_REFUSED (another change
 * is under way, or the quorum would be lost). */
int membership_wish(struct membership *r, const struct membership_fact *facts,
		    const struct membership_wish *wish, struct err *e);

/* -- steps ----------------------------------------------------------------- */
enum membership_step_kind {
	MEMBERSHIP_STEP_NONE,
	MEMBERSHIP_STEP_ADD, /* as a standby */
	MEMBERSHIP_STEP_PROMOTE,
	MEMBERSHIP_STEP_DEMOTE,
	MEMBERSHIP_STEP_REMOVE,
	MEMBERSHIP_STEP_HAND_OVER, /* the lead, to heir */
	MEMBERSHIP_STEP_SETTLE,
	MEMBERSHIP_STEP_CANCEL, /* an exchange, because its standby is down */
	MEMBERSHIP_WAIT_START,  /* it is not heard */
	MEMBERSHIP_WAIT_ADMISSION,
	MEMBERSHIP_WAIT_LOG,
	MEMBERSHIP_WAIT_OLD_LOG,
	MEMBERSHIP_WAIT_TASKS,
	MEMBERSHIP_WAIT_SECRETS,
	MEMBERSHIP_WAIT_QUORUM, /* of those who stay */
	MEMBERSHIP_STEP__N
};

struct membership_step {
	enum membership_step_kind kind;
	size_t seat, heir;
};

/* What comes next; facts has one for each seat. */
struct membership_step membership_step(const struct membership *r,
				       const struct membership_fact *facts);

/* -- zones (membership_spread.c)
 * ----------------------------------------------- */
/* Makes a settled membership exchange one voter for a standby whose zone has at
 * least two voters fewer. zones has a label for each seat, "" for none. It
 * passes over pinned seats, and does nothing while a voter has no zone or is
 * unfit. False: r is untouched. */
bool membership_spread(struct membership *r,
		       const struct membership_fact *facts,
		       const char *const *zones);
/* Turns an exchange into the change that restores the former roles. */
void membership_spread_cancel(struct membership *r);

/* -- in the log and in the state (control_membership.c)
 * ------------------------ */
struct membership_command {
	Synod__Command__Roster body;
	Synod__Command__Roster__Seat seats[LIMIT_NODES], *list[LIMIT_NODES];
};
/* The command that puts r in the place of the membership of r->index. It
 * borrows from r and text. */
void membership_command(const struct membership *r, const char *text,
			int64_t time_us, struct membership_command *out);
/* Empty, with index 0, when the members were never changed. */
void membership_read(const struct kv *kv, struct membership *out);

#endif
