#include "cluster/replica/internal.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/endian.h"

/* The life of a proposal, and why its fate is certain:
 *
 *   waiting ──leader here──▶ appended (index, term) ──committed──▶ 0, index
 *      │                         └─ no leader now ─▶ orphan ─┬─▶ 0, index
 *      │                                                     └─▶ refused
 *      └─leader elsewhere─▶ forwarded (term) ─┬─ seen in our log ─▶ 0, index
 *                                             ├─ the leader's word ─▶ its fate
 *                                             └─ a later term ─────▶ refused
 *
 * Terms in a log never decrease (log matching). So once an entry of a term
 * above t is committed at index i, an entry of term t can only be committed
 * below i, and everything up to i has been seen: what was appended or forwarded
 * in term t and is not among it never will be. A forwarded proposal is appended
 * only by the leader of the very term it was sent in, at most once.
 *
 * Only the deadline, or a log that was replaced by an image, ends in
 * "unknown". */

/* -- fates -- */
static void tell_origin(struct replica *r, const struct proposal *p, int code,
			raft_index index)
{
	Synod__Peer__Fate f = SYNOD__PEER__FATE__INIT;

	f.boot = p->boot;
	f.seq = p->seq;
	f.code = code;
	f.index = index;
	send_message(r, p->origin, false, &f.base);
}

void proposals_decide(struct replica *r, struct proposal *p, int code,
		      raft_index index)
{
	CHECK(!p->is_decided);
	p->is_decided = true;
	if (p->buf.base) {
		raft_free(p->buf.base);
		p->buf.base = NULL;
	}
	if (p->origin != 0) {
		/* Silence leaves it to the origin, which sees the same log. */
		if ((code == 0 && !notice_is_told(r, p->origin, index)) ||
		    code == ERR_BUSY)
			tell_origin(r, p, code, index);
		return;
	}
	r->proposals.n_owned--;
	r->proposals.owned_bytes -= p->bytes;
	r->cfg.events.fate(r->cfg.events.ctx, p->tag, code, index);
}

/* -- deciding -- */
static struct proposal *forwarded_find(struct replica *r, uint64_t seq)
{
	struct proposal_queue *q = &r->proposals.forwarded;
	size_t low = 0, high = q->n;

	while (low < high) {
		size_t mid = low + (high - low) / 2;
		if (proposals_at(q, mid)->seq < seq)
			low = mid + 1;
		else
			high = mid;
	}
	if (low == q->n || proposals_at(q, low)->seq != seq)
		return NULL;
	return proposals_at(q, low)->is_decided ? NULL : proposals_at(q, low);
}

void proposals_take_fate(struct replica *r, const Synod__Peer__Fate *f)
{
	struct proposal *p;

	if (f->boot != r->cfg.boot)
		return;
	p = forwarded_find(r, f->seq);
	if (p && (f->code == 0 || f->code == ERR_BUSY))
		proposals_decide(r, p, f->code, f->index);
	proposals_trim(&r->proposals.forwarded);
}

static void find_forwarded(struct replica *r, raft_index from, raft_index to)
{
	for (raft_index i = from + 1; i <= to; i++) {
		const struct raft_entry *e = guard_entry(&r->raft, i);

		if (!e || e->type != RAFT_COMMAND ||
		    e->buf.len < REPLICA_PROPOSAL_ID_BYTES)
			continue;
		const uint8_t *id = e->buf.base;
		if (get_u64(id) != r->cfg.boot)
			continue;
		struct proposal *p = forwarded_find(r, get_u64(id + 8));
		if (p)
			proposals_decide(r, p, 0, i);
	}
}

/* See the head of this file. */
static void refuse_older(struct replica *r, raft_term term)
{
	struct proposal_queue *q = &r->proposals.forwarded;

	for (size_t i = 0; i < q->n; i++) {
		struct proposal *p = proposals_at(q, i);
		if (!p->is_decided && p->term < term)
			proposals_decide(r, p, ERR_REFUSED, 0);
	}
	proposals_trim(q);
}

static void resolve_orphans(struct replica *r, raft_index to, raft_term term)
{
	struct proposal_queue *q = &r->proposals.orphans;

	for (size_t i = 0; i < q->n; i++) {
		struct proposal *p = proposals_at(q, i);
		raft_term at;

		if (p->is_decided)
			continue;
		at = p->index <= to ? guard_term_of(&r->raft, p->index) : 0;
		if (at != 0 && at == p->term)
			proposals_decide(r, p, 0, p->index);
		else if (at != 0 || (p->index > to && term > p->term))
			proposals_decide(r, p, ERR_REFUSED, 0);
		/* else: not committed yet, or compacted: the deadline */
	}
	proposals_trim(q);
}

void proposals_resolve(struct replica *r, raft_index from, raft_index to)
{
	struct proposals *ps = &r->proposals;
	raft_term term = guard_term_of(&r->raft, to);

	while (ps->appended.n > 0 &&
	       proposals_at(&ps->appended, 0)->index <= to) {
		struct proposal p = proposals_pop(&ps->appended);
		CHECK(guard_term_of(&r->raft, p.index) == p.term ||
		      r->cfg.rules_off);
		if (!p.is_decided)
			proposals_decide(r, &p, 0, p.index);
	}
	if (ps->forwarded.n > 0) {
		find_forwarded(r, from, to);
		refuse_older(r, term);
	}
	if (ps->orphans.n > 0)
		resolve_orphans(r, to, term);
}

static void expire_queue(struct replica *r, struct proposal_queue *q,
			 int64_t now_us, int code)
{
	for (size_t i = 0; i < q->n; i++) {
		struct proposal *p = proposals_at(q, i);
		if (p->deadline_us > now_us)
			break; /* in order of age */
		if (p->is_decided)
			continue;
		if (p->origin == 0)
			proposals_decide(r, p, code, 0);
	}
	proposals_trim(q);
}

void proposals_expire(struct replica *r, int64_t now_us)
{
	struct proposals *ps = &r->proposals;
	struct proposal_queue *w = &ps->waiting;

	while (w->n > 0 && proposals_at(w, 0)->deadline_us <= now_us) {
		struct proposal p = proposals_pop(w);
		/* Never given to anybody: certainly not in the log. */
		if (p.origin == 0)
			proposals_decide(r, &p, ERR_REFUSED, 0);
		else
			raft_free(p.buf.base);
	}
	expire_queue(r, &ps->forwarded, now_us, ERR_UNKNOWN_FATE);
	expire_queue(r, &ps->orphans, now_us, ERR_UNKNOWN_FATE);
	expire_queue(r, &ps->appended, now_us, ERR_UNKNOWN_FATE);
}

void proposals_abandon_queue(struct replica *r, struct proposal_queue *q)
{
	while (q->n > 0) {
		struct proposal p = proposals_pop(q);

		if (p.is_decided)
			continue;
		if (p.origin == 0) {
			proposals_decide(r, &p, ERR_UNKNOWN_FATE, 0);
		} else if (p.buf.base) {
			raft_free(p.buf.base);
		}
	}
}

void proposals_abandon(struct replica *r)
{
	proposals_abandon_queue(r, &r->proposals.appended);
	proposals_abandon_queue(r, &r->proposals.forwarded);
	proposals_abandon_queue(r, &r->proposals.orphans);
}
