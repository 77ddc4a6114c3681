#include "cluster/replica/internal.h"

#include <string.h>

#include "base/check.h"
#include "base/endian.h"
#include "cluster/replica/conf.h"
#include "proto/codec.h"

/* An envelope is nothing but its messages, one behind the other, each with the
 * tag of field 1 and its length: so a frame is built by appending, and sealed
 * when the turn ends or it is full. */
enum {
	TAG_MESSAGE = 1 << 3 | 2,        /* Envelope.messages */
	TAG_APPEND_ENTRIES = 1 << 3 | 2, /* Message.append_entries */
	TAG_BLOCK = 6 << 3 | 2,          /* AppendEntries.block */
};

/* Of a field with its tag and length, whose body has len bytes. */
static size_t field_size(size_t len)
{
	return 1 + codec_varint_size(len) + len;
}

/* Gives where its body goes. */
static uint8_t *field_begin(uint8_t *at, uint8_t tag, size_t len)
{
	*at++ = tag;
	return codec_varint_put(at, len);
}

static void outbox_seal(struct replica *r, struct peer *p, bool bulk)
{
	struct outbox *o = &p->outbox[bulk];
	struct blob *frame = o->frame;

	if (!frame)
		return;
	codec_seal_in_place(CODEC_ENVELOPE, frame->data,
			    frame->len - CODEC_HEADER_BYTES);
	*o = (struct outbox){0};
	/* What we say depends on it: never before the hard state of the event
	 * that said it. */
	replica_harden(r);
	r->cfg.net.send(r->cfg.net.ctx, p->id, frame, bulk);
}

/* Room for n more bytes of envelope; a frame that they would overfill goes out
 * first. The frame is built in the blob that travels. */
static uint8_t *outbox_reserve(struct replica *r, struct peer *p, bool bulk,
			       size_t n)
{
	enum { FIRST_BYTES = 512 };
	struct outbox *o = &p->outbox[bulk];

	CHECK(n <= LIMIT_FRAME_BYTES - CODEC_HEADER_BYTES);
	if (o->frame && o->frame->len + n > LIMIT_FRAME_FILL_BYTES)
		outbox_seal(r, p, bulk);
	size_t len = o->frame ? o->frame->len : CODEC_HEADER_BYTES;
	if (!o->frame) {
		o->cap = len + n > FIRST_BYTES ? len + n : FIRST_BYTES;
		o->frame = blob_new(o->cap);
	} else if (len + n > o->cap) {
		o->cap = len + n > 2 * o->cap ? len + n : 2 * o->cap;
		o->frame = mem_grow(o->frame, sizeof(*o->frame) + o->cap);
	}
	o->frame->len = len + n;
	return o->frame->data + len;
}

/* A peer that may be sent to, or NULL. */
static struct peer *find_recipient(struct replica *r, uint64_t id)
{
	return id != r->cfg.id ? peers_get(r, id) : NULL;
}

void send_message(struct replica *r, uint64_t peer, bool bulk,
		  const ProtobufCMessage *body)
{
	Synod__Peer__Message m = SYNOD__PEER__MESSAGE__INIT;
	struct peer *p = find_recipient(r, peer);

	if (!p)
		return;
	codec_wrap(&m.base, body);
	size_t len = synod__peer__message__get_packed_size(&m);
	uint8_t *at = outbox_reserve(r, p, bulk, field_size(len));
	synod__peer__message__pack(&m, field_begin(at, TAG_MESSAGE, len));
}

static size_t block_size(const struct raft_entry *entries, unsigned n)
{
	size_t size = 0;

	for (unsigned i = 0; i < n; i++)
		size += REPLICA_ENTRY_HEAD_BYTES + entries[i].buf.len;
	return size;
}

static void block_put(uint8_t *at, const struct raft_entry *entries, unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		const struct raft_entry *e = &entries[i];

		put_u64(at, e->term);
		at[8] = (uint8_t)e->type;
		put_u32(at + 9, (uint32_t)e->buf.len);
		memcpy(at + REPLICA_ENTRY_HEAD_BYTES, e->buf.base, e->buf.len);
		at += REPLICA_ENTRY_HEAD_BYTES + e->buf.len;
	}
}

static size_t append_size(const Synod__Peer__AppendEntries *head, size_t block)
{
	size_t size = synod__peer__append_entries__get_packed_size(head);

	return block ? size + field_size(block) : size;
}

/* By hand, because packing through a struct would copy each payload twice. */
static void append_put(uint8_t *at, const Synod__Peer__AppendEntries *head,
		       const struct send_entries *s, size_t block)
{
	size_t body = append_size(head, block);

	at = field_begin(at, TAG_MESSAGE, field_size(body));
	at = field_begin(at, TAG_APPEND_ENTRIES, body);
	at += synod__peer__append_entries__pack(head, at);
	if (block)
		block_put(field_begin(at, TAG_BLOCK, block), s->entries, s->n);
}

/* A leader's log does not change in its term: the range says it all. */
static bool is_same_range(const struct send_entries *a,
			  const struct send_entries *b)
{
	return a->prev == b->prev && a->prev_term == b->prev_term &&
	       a->term == b->term && a->commit == b->commit &&
	       a->stored == b->stored && a->n == b->n;
}

/* Followers that keep up are sent the same bytes: a large message is packed and
 * sealed once, as a frame of its own, and the blob goes to each of them. */
static void send_shared(struct replica *r, struct peer *p, bool bulk,
			const Synod__Peer__AppendEntries *head,
			const struct send_entries *s)
{
	struct shared_frame *shared = &r->shared;

	outbox_seal(r, p, bulk); /* what was said before goes before */
	if (!shared->frame || !is_same_range(&shared->what, s)) {
		size_t block = block_size(s->entries, s->n);
		size_t payload =
			field_size(field_size(append_size(head, block)));

		blob_unref(shared->frame);
		shared->what = *s;
		shared->what.entries = NULL; /* not ours to keep */
		shared->frame = blob_new(CODEC_HEADER_BYTES + payload);
		append_put(shared->frame->data + CODEC_HEADER_BYTES, head, s,
			   block);
		codec_seal_in_place(CODEC_ENVELOPE, shared->frame->data,
				    payload);
	}
	replica_harden(r);
	r->cfg.net.send(r->cfg.net.ctx, p->id, blob_ref(shared->frame), bulk);
}

static void begin_trip(struct replica *r, struct round_trip *trip,
		       raft_index last)
{
	if (last <= trip->sent)
		return;
	trip->sent = last;
	if (trip->waited)
		return;
	trip->waited = last;
	trip->from_us = replica_now(r);
}

void send_append(struct replica *r, uint64_t peer, bool bulk,
		 const struct send_entries *s)
{
	struct peer *p = find_recipient(r, peer);
	Synod__Peer__AppendEntries a = SYNOD__PEER__APPEND_ENTRIES__INIT;

	if (!p)
		return;
	const raft_index told = notice_proves(r, s);
	if (told > p->told_commit)
		p->told_commit = told;
	if (s->n > 0)
		begin_trip(r, &p->trip, s->prev + s->n);
	a.term = s->term;
	a.prev_index = s->prev;
	a.prev_term = s->prev_term;
	a.leader_commit = s->commit;
	a.leader_stored = s->stored;
	a.is_notice = s->is_notice;
	a.n_entries = s->n;
	size_t block = block_size(s->entries, s->n);
	if (s->n > 0 && block >= r->cfg.chunk_bytes / 64) {
		send_shared(r, p, bulk, &a, s);
		return;
	}
	size_t len = field_size(field_size(append_size(&a, block)));
	append_put(outbox_reserve(r, p, bulk, len), &a, s, block);
}

/* Bytes of entries that a peer was sent and has not confirmed. */
static size_t unconfirmed_bytes(struct replica *r, raft_index match,
				raft_index prev, size_t stop)
{
	size_t bytes = 0;

	for (raft_index i = match + 1; i <= prev && bytes < stop; i++) {
		const struct raft_entry *e = guard_entry(&r->raft, i);
		if (e)
			bytes += REPLICA_ENTRY_HEAD_BYTES + e->buf.len;
	}
	return bytes;
}

/* GUARD_LEARN: a member without a vote does not stand, but its vote may still
 * be asked for by those who have not seen it lose it. With entries that no
 * voter has it would refuse them all. What is committed, a voter has too. */
raft_index send_limit(const struct replica *r, const struct peer *p)
{
	if (rule_on(r, GUARD_LEARN) && !guard_is_voter(&r->raft, p->id))
		return r->raft.commit_index;
	return guard_last_index(&r->raft);
}

/* libraft sends everything from next_index to the end in one message, without
 * a limit, again with every probe. So: messages of a bounded size, a window of
 * unconfirmed bytes, one message while probing; what was not sent is put right
 * in send_correct_progress. */
static void send_log(struct replica *r, struct peer *p,
		     const struct raft_append_entries *a)
{
	unsigned at = guard_server(&r->raft, p->id);
	const struct raft_progress *pr = &r->raft.leader_state.progress[at];
	bool is_probe = pr->state == PROGRESS_PROBE;
	size_t window = 4 * r->cfg.chunk_bytes, sent = 0;
	raft_index limit = send_limit(r, p);
	struct send_entries s = {
		.prev = a->prev_log_index,
		.prev_term = a->prev_log_term,
		.term = a->term,
		.commit = a->leader_commit,
		.stored = notice_stored(r, p),
	};

	if (a->n_entries > 0 && !is_probe)
		sent = unconfirmed_bytes(r, pr->match_index, s.prev, window);
	unsigned i = 0;
	do {
		unsigned n = 0;
		size_t bytes = 0;
		while (i + n < a->n_entries && s.prev + n < limit &&
		       sent + bytes < window && bytes < r->cfg.chunk_bytes)
			bytes += block_size(&a->entries[i + n++], 1);
		s.entries = n > 0 ? a->entries + i : NULL;
		s.n = n;
		send_append(r, p->id, false, &s);
		sent += bytes;
		i += n;
		s.prev += n;
		if (n > 0)
			s.prev_term = a->entries[i - 1].term;
		if (n == 0 || is_probe)
			break;
	} while (i < a->n_entries && s.prev < limit && sent < window);
	if (i < a->n_entries) {
		p->is_cut = true;
		p->cut = s.prev;
	}
}

void send_correct_progress(struct replica *r)
{
	for (size_t i = 0; i < r->n_peers; i++) {
		struct peer *p = r->peers[i];

		if (!p->is_cut)
			continue;
		p->is_cut = false;
		unsigned at = guard_server(&r->raft, p->id);
		if (!is_leader(r) || at == r->raft.configuration.n)
			continue;
		struct raft_progress *pr = &r->raft.leader_state.progress[at];
		if (pr->state == PROGRESS_PIPELINE &&
		    pr->next_index > p->cut + 1)
			pr->next_index = p->cut + 1;
	}
}

static void send_entries_of(struct replica *r, const struct raft_message *m)
{
	const struct raft_append_entries *a = &m->append_entries;
	struct peer *p = peers_get(r, m->server_id);

	if (p->feed.mode != FEED_OFF) {
		feed_heartbeat(r, p); /* it has no use for anything else */
	} else if (a->n_entries > 0 && pace_defers(r, p, a->prev_log_index)) {
		p->is_cut = true;
		p->cut = a->prev_log_index;
		r->n_deferred++;
	} else {
		send_log(r, p, a);
	}
}

/* GUARD_ACK: libraft confirms all that it has stored, which may include a stale
 * tail that no leader of this term has checked; the leader would count it, and
 * an acknowledged entry could be lost. Confirm what was proved, no more. */
static void send_result(struct replica *r, const struct raft_message *m)
{
	Synod__Peer__AppendResult a = SYNOD__PEER__APPEND_RESULT__INIT;
	const struct raft_append_entries_result *res =
		&m->append_entries_result;

	if (r->is_notice && res->rejected == 0)
		return;
	a.commits_early = true;
	a.is_passive = r->is_passive;
	a.term = res->term;
	a.rejected = res->rejected;
	a.last_index = res->last_log_index;
	if (a.rejected > 0 && rule_on(r, GUARD_RETRY))
		a.last_index =
			guard_reject_hint(&r->raft, a.rejected, a.last_index);
	if (a.rejected == 0 && rule_on(r, GUARD_ACK) &&
	    a.last_index > r->verified)
		a.last_index = r->verified;
	send_message(r, m->server_id, false, &a.base);
}

static void send_vote_request(struct replica *r, const struct raft_message *m)
{
	Synod__Peer__RequestVote v = SYNOD__PEER__REQUEST_VOTE__INIT;

	v.term = m->request_vote.term;
	v.candidate_id = m->request_vote.candidate_id;
	v.last_index = m->request_vote.last_log_index;
	v.last_term = m->request_vote.last_log_term;
	v.disrupt_leader = m->request_vote.disrupt_leader;
	v.pre_vote = m->request_vote.pre_vote;
	send_message(r, m->server_id, false, &v.base);
}

static void send_vote(struct replica *r, const struct raft_message *m)
{
	Synod__Peer__VoteResult v = SYNOD__PEER__VOTE_RESULT__INIT;

	v.term = m->request_vote_result.term;
	v.granted = m->request_vote_result.vote_granted;
	v.pre_vote = (uint32_t)m->request_vote_result.pre_vote;
	send_message(r, m->server_id, false, &v.base);
}

static void send_timeout_now(struct replica *r, const struct raft_message *m)
{
	Synod__Peer__TimeoutNow t = SYNOD__PEER__TIMEOUT_NOW__INIT;

	t.term = m->timeout_now.term;
	t.last_index = m->timeout_now.last_log_index;
	t.last_term = m->timeout_now.last_log_term;
	send_message(r, m->server_id, false, &t.base);
}

void send_raft(struct replica *r, const struct raft_message *m)
{
	struct peer *p;
	unsigned at;

	switch (m->type) {
	case RAFT_IO_APPEND_ENTRIES:
		send_entries_of(r, m);
		break;
	case RAFT_IO_APPEND_ENTRIES_RESULT:
		send_result(r, m);
		break;
	case RAFT_IO_REQUEST_VOTE:
		send_vote_request(r, m);
		break;
	case RAFT_IO_REQUEST_VOTE_RESULT:
		send_vote(r, m);
		break;
	case RAFT_IO_INSTALL_SNAPSHOT:
		/* Memory does not reach back far enough for this follower. */
		p = peers_get(r, m->server_id);
		at = guard_server(&r->raft, m->server_id);
		if (at < r->raft.configuration.n)
			feed_start(
				r, p,
				r->raft.leader_state.progress[at].next_index);
		break;
	case RAFT_IO_TIMEOUT_NOW:
		send_timeout_now(r, m);
		break;
	default:
		CHECK(false);
	}
}

static void drop_shared(struct replica *r)
{
	blob_unref(r->shared.frame);
	r->shared = (struct shared_frame){0};
}

void send_flush(struct replica *r)
{
	drop_shared(r);
	for (size_t i = 0; i < r->n_peers; i++) {
		outbox_seal(r, r->peers[i], false);
		outbox_seal(r, r->peers[i], true);
	}
}

void send_clear(struct replica *r)
{
	drop_shared(r);
	for (size_t i = 0; i < r->n_peers; i++) {
		for (int bulk = 0; bulk < 2; bulk++) {
			blob_unref(r->peers[i]->outbox[bulk].frame);
			r->peers[i]->outbox[bulk] = (struct outbox){0};
		}
	}
}
