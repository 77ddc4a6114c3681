/* The inside of a replica, shared by the files of this folder only.
 *
 *   replica.c    life, and what follows each event
 *   turn.c       the turn, and what the owner reports
 *   wants.c      transfer and membership, as the owner asks for them
 *   election.c   when this node stands; the pre-vote
 *   peers.c      what is kept for each peer
 *   view.c       what the owner may know
 *   io.c         raft_io: what libraft calls
 *   receive.c    messages on their way to libraft, through the guard
 *   send.c       messages on their way out; one frame per peer and turn
 *   pace.c       leader: which followers get entries at once
 *   notice.c     commit notices; early commit on a follower
 *   proposals.c  proposals, groups, forwarding
 *   proposals_fate.c   what became of them
 *   proposals_queue.c  where they wait
 *   forward.c    which forwarded proposals were taken already
 *   lag.c        how far the state machine is behind
 *   feed.c       leader: followers that need more than memory holds
 *   image.c      leader and follower: state images
 *   backfill.c   the log before an image; backfill_chunk.c: what came
 *   guard.c      the rules
 *   conf.c       the payload of a configuration entry
 *
 * One turn works off what waits, event by event. libraft sees one event at a
 * time; after each one replica_after_event() runs the callbacks that it left,
 * hears what changed and hands on what was committed. Nothing leaves the node
 * (frame or disk write) before the hard state of the event is durable. */
#ifndef CLUSTER_REPLICA_INTERNAL_H
#define CLUSTER_REPLICA_INTERNAL_H

#include <raft.h>

#include "cluster/replica/backfill_chunk.h"
#include "cluster/replica/forward.h"
#include "cluster/replica/guard.h"
#include "cluster/replica/replica.h"
#include "proto/limits.h"
#include "proto/peer.pb-c.h"

enum {
	REPLICA_PROPOSAL_ID_BYTES = 16, /* boot, seq */
	REPLICA_ENTRY_HEAD_BYTES = 13,  /* in a block: term, type, len */
	REPLICA_TICK_US = 10 * 1000,
};

/* raft_progress.state, whose names libraft does not export. */
enum { PROGRESS_PROBE, PROGRESS_PIPELINE };

/* -- frames on their way out -- */
struct outbox {
	struct blob *frame; /* room for the codec's header, then the envelope */
	size_t cap;         /* bytes that fit into it */
};

/* What one AppendEntries says. */
struct send_entries {
	raft_index prev;
	raft_term prev_term, term;
	raft_index commit;
	raft_index stored; /* see notice_stored */
	const struct raft_entry *entries;
	unsigned n;
	bool is_notice;
};

struct shared_frame {
	struct blob *frame; /* NULL: none */
	struct send_entries what;
};

/* -- leader: a follower that is fed from disk (feed.c) -- */
enum feed_mode {
	FEED_OFF,
	FEED_PROBE,  /* looking for the last entry that both have */
	FEED_STREAM, /* sending what follows */
	FEED_IMAGE,  /* the log does not reach back: it needs an image */
};

enum { FEED_CHUNKS = 16 };

struct feed_chunk {
	raft_index last;
	raft_term last_term;
	size_t bytes;
};

struct feed {
	enum feed_mode mode;
	raft_index next;      /* first entry to fetch and send */
	raft_term prev_term;  /* of the one before; 0: not known */
	raft_index match;     /* confirmed; 0: not yet */
	raft_term match_term; /* 0: not known */
	struct feed_chunk chunks[FEED_CHUNKS]; /* in flight, oldest first */
	unsigned n_chunks;
	size_t in_flight_bytes;
	uint64_t ticket;  /* of the fetch under way; 0: none */
	int64_t moved_us; /* the last confirmation that brought us on */
	int64_t sent_us;
	int64_t offered_us; /* an image */
};

/* One message to a peer that is timed. Only entries that it was never sent
 * before in this term: so a confirmation of them cannot answer an older one. */
struct round_trip {
	raft_index sent;   /* newest entry that it was sent */
	raft_index waited; /* last entry of what is timed; 0: nothing is */
	int64_t from_us;
};

/* -- leader: when a follower gets entries and notices (pace.c) -- */
struct replica_pace {
	bool is_passive; /* by its last reply */
	bool is_needed;  /* for the quorum of the newest group */
	int64_t trip_us; /* moving average; 0: not known */
	/* Nothing up to this entry is withheld, and since when. */
	raft_index released_index;
	int64_t released_us;
	/* The entries after it; own: those that the follower proposed. */
	struct pace_held {
		unsigned n, n_own;
		size_t bytes, own_bytes;
		int64_t due_us;
	} held;
};

struct peer {
	uint64_t id;
	bool is_quarantined;
	struct outbox outbox[2]; /* [1]: bulk */
	struct feed feed;
	raft_index told_commit; /* what we told it in this term */
	bool commits_early;     /* by its last reply */
	struct round_trip trip;
	struct replica_pace pace;
	uint64_t answered_round; /* of its pre-vote, while we had no leader */
	/* AppendEntries were cut short: the last entry really sent. */
	raft_index cut;
	bool is_cut;
	struct forward_watermarks forwards; /* taken in the term that we lead */
	/* The disk reads older entries for it; with the one it named? */
	bool is_read_for, is_join_wanted;
};

/* -- work that libraft waits for -- */
struct disk_op {
	uint64_t ticket;
	struct raft_io_append *req; /* NULL: a truncate */
	raft_io_append_cb cb;
	bool is_done;
};

/* A callback that must not run inside the call that asked for it. */
struct deferred {
	struct raft_io_send *send;
	raft_io_send_cb send_cb;
	struct raft_io_snapshot_put *put;
	raft_io_snapshot_put_cb put_cb;
	struct raft_io_snapshot_get *get;
	raft_io_snapshot_get_cb get_cb;
};

struct deferred_list {
	struct deferred *items;
	size_t n, cap;
};

/* -- proposals -- */
struct proposal {
	uint64_t tag;           /* the owner's; unused for a peer's */
	uint64_t origin;        /* 0: this node, else the peer */
	uint64_t boot, seq;     /* of the proposer */
	struct raft_buffer buf; /* id + payload, until Raft has it */
	size_t bytes;
	raft_index index; /* once appended */
	raft_term term;   /* appended or forwarded in */
	int64_t deadline_us;
	bool is_decided;
};

/* FIFO of proposals. */
struct proposal_queue {
	struct proposal *items;
	size_t head, n, cap;
	size_t bytes;
};

struct proposals {
	struct proposal_queue waiting;   /* not given to anybody */
	struct proposal_queue appended;  /* in our log, index order */
	struct proposal_queue forwarded; /* sent to the leader, seq order */
	struct proposal_queue orphans; /* in our log when we stopped leading */
	uint64_t next_seq;
	size_t n_owned, owned_bytes; /* accepted from this node, undecided */
	bool is_full;
};

/* Bytes handed to the state machine and not yet durable there. */
struct lag_watermark {
	raft_index index;
	uint64_t bytes;
};
enum { LAG_WATERMARKS = 1024 };

struct lag {
	struct lag_watermark list[LAG_WATERMARKS];
	unsigned head, n;
	uint64_t total, applied; /* cumulative bytes */
};

/* -- images -- */
struct image_server { /* leader */
	struct replica_image image;
	bool is_valid, is_making;
};

struct image_client { /* follower */
	bool is_active, is_writing, is_whole, is_installing;
	struct replica_image image;
	uint64_t from;
	uint64_t offset, asked; /* of the next write, and of the next request */
	size_t chunk_bytes;     /* as the sender's first chunk; 0 until then */
	/* Those that have arrived, by their distance from offset. */
	struct blob *chunks[LIMIT_IMAGE_WINDOW_CHUNKS];
	size_t n_ahead; /* how many may be requested after the next one */
	int64_t asked_us, moved_us;
};

/* -- the log before an image (backfill.c) -- */
struct backfill {
	raft_index need;  /* first entry that somebody may read; 0: none */
	raft_index first; /* of our log on disk; 0: not known */
	struct backfill_join join;
	bool is_join_known;
	uint64_t ticket; /* of the fetch of our first entry; 0: none */

	uint64_t peer; /* that was asked; 0: none */
	int64_t asked_us;
	unsigned next_server; /* of those not asked in this round */
	bool is_leader_tried;
	unsigned pause_ms;
	int64_t resume_us;

	/* on its way to the disk */
	bool is_writing;
	struct blob *records;
	struct log_entry *entries;
	size_t n_writing;
	struct backfill_join wanted; /* the next join, when it is durable */

	bool is_running; /* since it became too short, for the log lines: */
	int64_t since_us, said_us;
	uint64_t run_entries, run_bytes;
};

/* -- a round of the pre-vote (election.c) -- */
struct election {
	uint64_t round; /* 0: none is under way */
	raft_term term; /* it began in this one, and with this timer: */
	raft_time timer_start;
	unsigned willing; /* bits by position in the configuration */
	raft_time again_ms;
	unsigned pause_ms;
	/* The leader whose connection broke, until a round begins; 0: none. */
	uint64_t lost_id;
	bool is_lost_gone; /* and its process is dead */
};

enum change_kind { CHANGE_NONE, CHANGE_ADD, CHANGE_ASSIGN, CHANGE_REMOVE };

struct inbox_item {
	struct inbox_item *next;
	uint64_t peer;
	struct blob *frame;
	Synod__Peer__Envelope *envelope; /* opened when its turn comes */
	size_t at;                       /* next message in it */
};

struct replica {
	struct replica_config cfg;
	struct raft raft;
	struct raft_io io;
	struct raft_fsm fsm;
	raft_io_tick_cb tick;
	raft_io_recv_cb recv;
	struct rng rng;
	bool is_running, is_fatal, is_turning;

	/* hard state as libraft set it; written before anything leaves */
	uint64_t term, vote;
	bool is_hard_dirty;

	/* disk */
	struct disk_op *ops;
	size_t ops_head, n_ops, ops_cap;
	uint64_t next_ticket;
	bool is_closing;
	raft_index append_next; /* index of the next append */
	struct deferred_list deferred;

	/* what the AppendEntries being handled has proved */
	raft_index verified;
	bool is_notice; /* it gets no reply unless it is rejected */
	bool must_recreate;
	raft_index base_index;
	raft_term base_term;
	raft_index conf_committed; /* newest applied configuration entry */

	/* what the last event left */
	unsigned short seen_state;
	raft_term seen_term;
	uint64_t seen_leader;
	bool seen_asking;
	raft_index seen_applied, durable_applied;
	struct lag lag;
	raft_index seen_commit;
	int64_t hedge_us; /* the next commit is late at this time (pace.c) */
	size_t uncompacted_bytes; /* appended since libraft last forgot */
	raft_index compacted_at;

	struct shared_frame shared;
	struct inbox_item *inbox, **inbox_tail;
	size_t inbox_bytes;
	int64_t next_tick_us;
	struct peer **peers; /* each stays where it is until the turn ends */
	size_t n_peers;
	struct election election;
	unsigned patience_ms; /* see replica_set_patience */
	raft_time ticked_ms;
	struct proposals proposals;
	struct image_server server;
	struct image_client client;
	struct backfill backfill;
	bool is_self_quarantined, is_passive;

	/* what the owner wants; done in the next turn that may */
	struct raft_transfer transfer;
	enum {
		TRANSFER_NONE,
		TRANSFER_WANTED,
		TRANSFER_RUNS,
		TRANSFER_OVER
	} transfer_state;
	uint64_t transfer_to;
	struct raft_change change;
	enum change_kind wanted_change;
	struct replica_member wanted_member;
	bool is_changing;
	raft_term barrier_term; /* of the newest barrier we proposed */
	raft_term led_term;     /* the newest in which a leader was heard */

	uint64_t n_elections, n_recreated, n_fed_entries, n_installs;
	uint64_t n_backfilled, n_early, n_deferred;
};

static inline bool rule_on(const struct replica *r, enum guard_rule rule)
{
	return !(r->cfg.rules_off & (uint64_t)1 << rule);
}

static inline bool is_leader(const struct replica *r)
{
	return r->is_running && r->raft.state == RAFT_LEADER;
}

/* NULL: this node does not lead, or the peer is not a member. */
static inline const struct raft_progress *
replica_progress(const struct replica *r, uint64_t peer)
{
	const unsigned at = guard_server(&r->raft, peer);

	if (!is_leader(r) || at == r->raft.configuration.n)
		return NULL;
	return &r->raft.leader_state.progress[at];
}

/* -- replica.c -- */
int64_t replica_now(struct replica *r); /* monotonic, us */
/* Nothing may reach libraft now: a write is under way or it is being made anew.
 * GUARD_HOLD: libraft 0.15 mixes up terms, votes and indexes when messages and
 * ticks come between a write and its completion. Waiting costs nothing: what
 * waits is the next group. */
bool replica_is_writing(const struct replica *r);
void replica_after_event(struct replica *r);
uint64_t replica_leader(const struct replica *r); /* 0: none known */
bool replica_propose_barrier(struct replica *r);
/* Make struct raft anew from disk; all writes are done. */
void replica_recreate(struct replica *r);
/* Write the hard state if it changed: before anything leaves the node. */
void replica_harden(struct replica *r);

/* -- peers.c -- */
struct peer *peers_get(struct replica *r, uint64_t id); /* made if need be */
/* What a leader knows of how far the peer is. */
void peers_forget_progress(struct peer *p);
/* At the end of a turn, when all is sent. */
void peers_sweep(struct replica *r);
void peers_clear(struct replica *r);

/* -- election.c -- */
/* libraft has started: the only voter leads at once. */
void election_start(struct replica *r);
/* In place of libraft's tick. */
void election_tick(struct replica *r);
/* After an event: ends a round that has lost its reason. */
void election_review(struct replica *r);
void election_take_answer(struct replica *r, const struct peer *p,
			  const Synod__Peer__VoteResult *answer);
/* Another node asks for pre-votes, too. */
void election_give_way(struct replica *r, struct peer *p,
		       const struct raft_request_vote *v);

/* -- io.c -- */
void io_init(struct replica *r);
void io_run_done(struct replica *r);     /* completions, in order */
void io_run_deferred(struct replica *r); /* callbacks left by libraft */

/* -- receive.c -- */
/* Deliver the next waiting message. False: none. */
bool receive_one(struct replica *r);
void receive_clear(struct replica *r);

/* -- send.c -- */
/* The Message that has this body: a Forward, a Fate, and so on. */
void send_message(struct replica *r, uint64_t peer, bool bulk,
		  const ProtobufCMessage *body);
void send_append(struct replica *r, uint64_t peer, bool bulk,
		 const struct send_entries *s);
/* Leader: the newest entry that this peer may be sent. */
raft_index send_limit(const struct replica *r, const struct peer *p);
/* What libraft wants to send. */
void send_raft(struct replica *r, const struct raft_message *m);
/* After the event: AppendEntries cut short are not sent as far as libraft
 * believes. */
void send_correct_progress(struct replica *r);
void send_flush(struct replica *r);
void send_clear(struct replica *r);

/* -- pace.c -- */
/* The first n waiting proposals are about to be appended. */
void pace_plan(struct replica *r, unsigned n);
/* The log has a new entry that every follower gets at once. */
void pace_release_all(struct replica *r);
/* Are the entries after prev withheld until this member's next group? */
bool pace_defers(const struct replica *r, const struct peer *p,
		 raft_index prev);
bool pace_wants_notice(const struct peer *p);
void pace_note_trip(struct replica_pace *pace, int64_t took_us);
/* Before the tick: release the followers that are due. */
void pace_turn(struct replica *r);
int64_t pace_due_us(const struct replica *r); /* INT64_MAX: never */

/* -- notice.c -- */
/* Leader: up to here, an entry of this term is committed as soon as this peer
 * has it on disk. 0: it takes more than that. */
raft_index notice_stored(const struct replica *r, const struct peer *p);
/* Leader: how far a follower that accepts the message commits. */
raft_index notice_proves(const struct replica *r, const struct send_entries *s);
/* Leader: will the peer see this commit in its own log without delay? */
bool notice_is_told(struct replica *r, uint64_t peer, raft_index index);
/* At the end of a turn, to the followers that no other message has told. */
void notice_send_all(struct replica *r);
/* Follower: raise the message's commit index by the leader's stored index. */
void notice_commit_early(struct replica *r, struct raft_append_entries *a,
			 raft_index stored);

/* -- proposals.c -- */
void proposals_take_forward(struct replica *r, struct peer *p,
			    const Synod__Peer__Forward *f);
/* Give waiting ones to Raft (leader) or to the leader (others). */
bool proposals_submit(struct replica *r);
void proposals_new_term(struct replica *r); /* we stopped leading one */
void proposals_clear(struct replica *r);

/* -- proposals_fate.c -- */
/* Tells whoever asked; p stays where it is. */
void proposals_decide(struct replica *r, struct proposal *p, int code,
		      raft_index index);
void proposals_take_fate(struct replica *r, const Synod__Peer__Fate *f);
/* Entries (from, to] are committed. */
void proposals_resolve(struct replica *r, raft_index from, raft_index to);
void proposals_expire(struct replica *r, int64_t now_us);
/* The log was replaced: fates that it held are unknown. */
void proposals_abandon(struct replica *r);
/* Empty one queue: undecided ones get an unknown fate. */
void proposals_abandon_queue(struct replica *r, struct proposal_queue *q);

/* -- proposals_queue.c -- */
struct proposal *proposals_at(struct proposal_queue *q, size_t i);
void proposals_push(struct proposal_queue *q, const struct proposal *p);
struct proposal proposals_pop(struct proposal_queue *q); /* not empty */
/* Decided ones leave from the front only; the others keep their order. */
void proposals_trim(struct proposal_queue *q);

/* -- wants.c -- */
void wants_start_transfer(struct replica *r);
void wants_start_change(struct replica *r);
/* A configuration entry that this leader has made, before it is written or
 * sent. */
void wants_finish_entry(struct replica *r, const struct raft_entry *entry);

/* -- lag.c -- */
/* Entries up to an index are on their way to the state machine. */
void lag_add(struct replica *r, raft_index to, uint64_t bytes);
void lag_applied(struct replica *r, raft_index index);

/* -- feed.c -- */
void feed_start(struct replica *r, struct peer *p, raft_index next);
/* An answer to what the feed sent. True: it was for the feed alone. */
bool feed_result(struct replica *r, struct peer *p,
		 struct raft_append_entries_result *result);
void feed_heartbeat(struct replica *r, struct peer *p);
bool feed_turn(struct replica *r);
void feed_stop_all(struct replica *r);

/* -- image.c -- */
void image_offer(struct replica *r, struct peer *p);
void image_take_offer(struct replica *r, struct peer *p,
		      const Synod__Peer__InstallSnapshot *m);
void image_take_request(struct replica *r, struct peer *p,
			const Synod__Peer__ImageRequest *m);
void image_take_chunk(struct replica *r, struct peer *p,
		      const Synod__Peer__ImageChunk *m);
void image_turn(struct replica *r);
void image_clear(struct replica *r);

/* -- backfill.c -- */
void backfill_take_request(struct replica *r, struct peer *p,
			   const Synod__Peer__BackfillRequest *m);
void backfill_take_chunk(struct replica *r, struct peer *p,
			 const Synod__Peer__BackfillChunk *m);
/* What was fetched. True: it was for the backfill. */
bool backfill_fetched(struct replica *r, uint64_t ticket,
		      const struct log_entry *entries, size_t n);
/* The log was replaced by an image. */
void backfill_reset(struct replica *r);
/* Entries that are needed and not here. */
raft_index backfill_missing(const struct replica *r);
void backfill_turn(struct replica *r);
void backfill_clear(struct replica *r);

#endif
