/* Purge: removes deleted data from the files of all nodes
 * (docs/internals/design/purge.md).
 *
 * A request names a log entry and a time. Once it is due and no apply task
 * needs that entry, the outcomes up to the entry are dropped and a round
 * begins. In a round, each node deletes its log up to the entry, rewrites its
 * files without anything that was deleted before, and reports through the log.
 *
 * Deterministic. Writer: the thread that applies. Readers: any kv with a
 * flushed state. Times are of the wall clock. */
#ifndef CLUSTER_CORE_STORAGE_PURGE_H
#define CLUSTER_CORE_STORAGE_PURGE_H

#include "base/kv.h"
#include "proto/limits.h"
#include "proto/purge.pb-c.h"

struct control_turn;

enum { PURGE_TEXT_MAX = 256, PURGE_MEMBERS = 64 };

/* -- the state machine ----------------------------------------------------- */
/* Requests that the log up to and including `entry`, and every state record
 * deleted so far, leave the disks from due_us on (0: at once). entry is at most
 * the one being applied; 0 keeps the whole log. A request that a task holds
 * back does not delay those for earlier entries. Needs LEVEL_COMPLETE_LOG. */
void purge_request(const struct kv *kv, uint64_t entry, int64_t due_us);
/* Takes back a request that a later one includes. */
void purge_withdraw(const struct kv *kv, uint64_t entry, int64_t due_us);
void purge_take(struct control_turn *t, const Synod__Command__Purge *in);
/* The cluster was restored or recovered, and has new members. */
void purge_take_over(const struct kv *kv);

/* -- rounds ---------------------------------------------------------------- */
struct purge_round {
	uint64_t index; /* of the entry that began it; 0: there was none */
	uint64_t upto;  /* the last entry that it removes; never decreases */
	int64_t time_us;
};
/* The newest round, which includes all earlier ones. */
struct purge_round purge_round(const struct kv *kv);

/* The highest entry of the requests that are due and no higher than limit.
 * False: there is no such request. */
bool purge_due_entry(const struct kv *kv, int64_t now_us, uint64_t limit,
		     uint64_t *entry);
/* Should the leader propose ADVANCE? low_index: tasks_low_index. */
bool purge_can_advance(const struct kv *kv, int64_t now_us, uint64_t low_index);

/* What a node reported last; zeros if it never did. */
struct purge_report {
	uint64_t round;               /* the newest one that it finished */
	char problem[PURGE_TEXT_MAX]; /* with a later one; "": none */
};
void purge_last_report(const struct kv *kv, uint64_t node_id,
		       struct purge_report *out);
/* When the entry had left the node's disk; 0: it has not. */
int64_t purge_time_on_node(const struct kv *kv, uint64_t node_id,
			   uint64_t entry);
/* The earliest due time of the requests that include the entry. False: there
 * is none. */
bool purge_due_time(const struct kv *kv, uint64_t entry, int64_t *due_us);

/* -- for receipts and status (purge_status.c) ------------------------------ */
enum purge_phase {
	PURGE_NONE,      /* not requested */
	PURGE_SCHEDULED, /* not yet due */
	PURGE_HELD,      /* due, but a task needs the entries */
	PURGE_RUNNING,   /* a member has not reported */
	PURGE_DONE,
};

struct purge_member {
	uint64_t id;
	char name[LIMIT_NAME_BYTES + 1];
	int64_t purged_us; /* 0: not yet */
	/* No purge waits for a former member, or reaches its disk. */
	bool is_removed;
	char problem[PURGE_TEXT_MAX]; /* such as a full disk; "": none */
};

struct purge_status {
	enum purge_phase phase;
	int64_t due_us;  /* once a round has begun: when it did */
	int64_t done_us; /* DONE: the time of the last member */
	/* HELD: the apply task, and its held table or else 0. */
	uint32_t task_id, table_id;
	/* HELD, RUNNING: what it waits for, as "waiting for node b". */
	char obstacle[2 * PURGE_TEXT_MAX];
	size_t n_members;
	struct purge_member members[PURGE_MEMBERS];
};

/* Has this entry left the disks, with all that was deleted up to it? */
void purge_status(const struct kv *kv, uint64_t entry, int64_t now_us,
		  struct purge_status *out);
/* The same for everything that is due: NONE, HELD, RUNNING or DONE. */
void purge_status_overall(const struct kv *kv, int64_t now_us,
			  struct purge_status *out);

#endif
