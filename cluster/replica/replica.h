/* Replica: one member of the Raft group. Joins the packaged libraft 0.15.0, the
 * guard that makes it safe (guard.h), a disk and a network (ports.h).
 *
 * Driven from outside: the owner reports what happened (a frame, a finished
 * write, a lost connection, a proposal) and then calls replica_turn, which does
 * all work that is due and calls the owner back. Functions other than
 * replica_turn only leave a note; no callback runs inside them. The same code
 * runs under the node's loop and under the simulator's virtual time.
 *
 * Durable means: on the disks of a quorum, by fsync, before a proposal is
 * reported as committed.
 *
 * Owner's thread (the loop). */
#ifndef CLUSTER_REPLICA_REPLICA_H
#define CLUSTER_REPLICA_REPLICA_H

#include "base/clock.h"
#include "base/rng.h"
#include "cluster/replica/ports.h"

enum replica_role { REPLICA_STANDBY, REPLICA_VOTER, REPLICA_SPARE };
enum replica_state {
	REPLICA_STOPPED,
	REPLICA_FOLLOWER,
	REPLICA_CANDIDATE, /* or asks whether it would be elected */
	REPLICA_LEADER
};

struct replica_member {
	uint64_t id;
	char name[64];
	enum replica_role role;
};

struct replica;

/* What the owner hears, all from inside replica_turn. */
struct replica_events {
	void *ctx;
	/* The fate of a proposal, exactly once for each accepted one: 0 and the
	 * index; ERR_REFUSED: it is not and will never be in the log;
	 * ERR_BUSY: the leader had no room, it is not in the log;
	 * ERR_UNKNOWN_FATE: the deadline passed or the log was replaced. */
	void (*fate)(void *ctx, uint64_t tag, int code, uint64_t index);
	/* State, term or leader changed. */
	void (*changed)(void *ctx);
	/* A transfer ended: code 0 when the other node leads. */
	void (*transferred)(void *ctx, int code);
	/* Must stop: Raft gave up or the disk holds what cannot be. */
	void (*fatal)(void *ctx, const char *why);
	/* Leading: so long it took from sending entries to a peer until it
	 * said that they are on its disk. One message at a time is timed. NULL:
	 * nobody wants to know. */
	void (*confirmed)(void *ctx, uint64_t peer, int64_t took_us);
};

struct replica_config {
	uint64_t id;
	uint64_t boot; /* random, of this start of the process */
	unsigned election_ms, heartbeat_ms;
	unsigned proposal_ms; /* deadline of a fate */
	struct clock clock;
	uint64_t seed;
	struct replica_disk disk;
	struct replica_net net;
	struct replica_events events;
	/* The log is full: must this command (as it was proposed) get through
	 * all the same, because the way down depends on it? NULL: none. Pure.
	 */
	bool (*is_vital)(struct bytes payload);
	/* How long this command and its commit may be withheld from a passive
	 * follower (replica_set_passive), which may be the one that proposed
	 * it. NULL: not at all. Pure. */
	int64_t (*max_delay_us)(struct bytes payload, bool is_proposer);
	/* For tests only: rules of the guard that are switched off, bits of
	 * enum guard_rule; 0 otherwise. */
	uint64_t rules_off;
	/* 0: the limits of proto/limits.h. Small ones make a simulation hit the
	 * edges. */
	size_t cache_bytes, chunk_bytes, group_bytes;
	unsigned cache_entries;
};

int replica_open(struct replica **out, const struct replica_config *cfg,
		 struct err *e);
/* Payload of entry 1 for a fresh cluster: the same on every founding member.
 * Append it to an empty log before replica_start. The blob is counted: give it
 * back with blob_unref. */
struct blob *replica_first_entry(const struct replica_member *members,
				 size_t n);
/* The members in the payload of such an entry, of which out takes LIMIT_NODES.
 * Returns how many; 0 for NULL. */
size_t replica_read_entry(const struct blob *payload,
			  struct replica_member *out);
/* Load from disk and run. The log may be empty: such a node knows no members,
 * never stands, votes if asked, and takes log or image from whoever leads. The
 * only voter leads on return, in a new term, unless it is in quarantine. */
int replica_start(struct replica *r, struct err *e);
/* Flushes nothing: pending proposals end with ERR_UNKNOWN_FATE. The disk must
 * have finished what was queued. NULL is allowed. */
void replica_close(struct replica *r);

/* Do what is due. Returns the microseconds until the next call is needed at the
 * latest. */
int64_t replica_turn(struct replica *r);

/* -- what happened -- */
/* A sealed envelope from a peer; borrowed (a reference is taken). */
void replica_recv(struct replica *r, uint64_t peer, struct blob *frame);
void replica_peer_up(struct replica *r, uint64_t peer);
/* The connection broke: its process may be dead. If it led, an election starts
 * within tens of milliseconds instead of an election timeout. */
void replica_peer_down(struct replica *r, uint64_t peer);
/* After replica_peer_down: a new connection was refused, so its process is
 * dead. If it led, the election starts now. */
void replica_peer_gone(struct replica *r, uint64_t peer);
/* A follower tolerates a silent leader this long, and a leader a silent quorum,
 * not counting its own stalls. Up to election_ms, the timeout stays a random
 * one of up to twice election_ms. Without this call, stalls count. */
void replica_set_patience(struct replica *r, unsigned patience_ms);
void replica_disk_done(struct replica *r, uint64_t ticket);
void replica_applied(struct replica *r, uint64_t index);
/* n == 0: the log does not reach back to the index. Borrowed. */
void replica_fetched(struct replica *r, uint64_t ticket,
		     const struct log_entry *entries, size_t n);
/* The last one is join; n == 0: the log does not hold it. Borrowed. */
void replica_fetched_before(struct replica *r, uint64_t join, uint64_t peer,
			    const struct log_entry *entries, size_t n);
/* The log's first index as it is now, whether or not they were put there. */
void replica_prepended(struct replica *r, uint64_t first_index);
/* NULL: it failed, try later. Takes the reference to conf. */
void replica_image_made(struct replica *r, const struct replica_image *image);
/* data NULL: no such image. Takes the reference. */
void replica_image_read(struct replica *r, uint64_t image_id, uint64_t offset,
			uint64_t peer, struct blob *data);
void replica_image_written(struct replica *r, uint64_t offset);
void replica_installed(struct replica *r, bool ok);

/* -- what the owner wants -- */
/* Propose a command, here or on the leader. 0: accepted, fate(tag) follows.
 * ERR_NO_LEADER, ERR_BUSY, ERR_FULL, ERR_LIMIT: refused, nothing follows. */
int replica_propose(struct replica *r, struct bytes payload, uint64_t tag,
		    struct err *e);
/* The log shall reach back to need (0: no matter how far) and begins with
 * first: what lies between is fetched from peers that have it (backfill.c). */
void replica_need_log(struct replica *r, uint64_t need, uint64_t first);
/* The log's quota is (no longer) nearly full: refuse (accept) proposals. */
void replica_set_full(struct replica *r, bool is_full);
/* Nothing on this node waits for routine commands. While it follows, the leader
 * may send it those in fewer, larger groups (see max_delay_us). */
void replica_set_passive(struct replica *r, bool is_passive);
/* Hand leadership to a member, 0: to the best one. Ends with transferred(). */
int replica_transfer(struct replica *r, uint64_t to, struct err *e);

/* Changes of the membership: on the leader, never of the leader itself
 * (ERR_INVALID), one at a time, after the first entry of its term is committed.
 * ERR_BUSY: try again. 0: it is begun, and may still come to nothing; when
 * is_changing of the view is false again, replica_members tells.
 *
 * A new member is a standby, whatever m->role says: it gets what is committed
 * and has no vote. ERR_INVALID: its id or name is taken; ERR_LIMIT: no room. */
int replica_add(struct replica *r, const struct replica_member *m,
		struct err *e);
/* A promotion waits for the member to catch up, for some seconds. Promote only
 * a member that says itself that its quarantine is over: until then it does not
 * vote, and where its vote is needed no leader would come to end that. */
int replica_assign(struct replica *r, uint64_t id, enum replica_role role,
		   struct err *e);
/* The member is sent nothing from then on, not even the entry that removes it:
 * the owner has to tell it. */
int replica_remove(struct replica *r, uint64_t id, struct err *e);

/* A peer whose incarnation is not the recorded one: its votes and confirmations
 * do not count until this is lifted (docs/internals/design/rebuild.md). For
 * this node itself: it neither votes nor stands for election. It holds for
 * members and others alike, and outlasts a removal. */
void replica_quarantine(struct replica *r, uint64_t peer, bool is_on);

/* -- what it knows -- */
struct replica_view {
	enum replica_state state;
	uint64_t term, leader_id; /* 0: none known */
	uint64_t last_index, commit_index, applied_index;
	size_t proposals, proposal_bytes, cache_bytes;
	size_t lag_bytes; /* committed, and not yet durable in the state */
	/* The first entry of this term is committed: reads and membership
	 * changes are safe. */
	bool is_settled;
	bool is_changing; /* a membership change is under way */
	/* What replica_members says is not known to be committed. */
	bool is_conf_open;
	uint64_t n_elections, n_recreated, n_fed_entries, n_installs;
	uint64_t n_backfilled; /* entries fetched for the log's front */
	uint64_t n_early;      /* commits by the leader's stored index */
	uint64_t n_deferred;   /* messages withheld from passive followers */
	uint64_t log_missing;  /* entries that replica_need_log lacks */
};
void replica_view(const struct replica *r, struct replica_view *out);
/* Members of the configuration in use, by id. Returns how many. */
size_t replica_members(const struct replica *r, struct replica_member *out,
		       size_t max);
/* Leader: how far a member has confirmed; 0 when unknown. */
uint64_t replica_match(const struct replica *r, uint64_t id);

/* -- the guard's rules, for tests -- */
size_t replica_rules(const char *const **names);

#endif
