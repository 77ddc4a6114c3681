#include "cluster/replica/internal.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/endian.h"

/* From taking to giving on; what becomes of them is in proposals_fate.c. */

/* -- taking -- */
static struct raft_buffer entry_buffer(uint64_t boot, uint64_t seq,
				       struct bytes payload)
{
	struct raft_buffer buf = {
		.len = REPLICA_PROPOSAL_ID_BYTES + payload.len,
	};

	buf.base = raft_malloc(buf.len);
	uint8_t *at = buf.base;
	put_u64(at, boot);
	put_u64(at + 8, seq);
	memcpy(at + REPLICA_PROPOSAL_ID_BYTES, payload.data, payload.len);
	return buf;
}

/* Is there room for one more? The state machine's lag counts: what is committed
 * faster than it can be applied must wait outside. */
static int check_room(struct replica *r, struct bytes payload, struct err *e)
{
	size_t bytes = REPLICA_PROPOSAL_ID_BYTES + payload.len;
	struct proposals *ps = &r->proposals;
	raft_index behind = r->seen_applied - r->durable_applied;

	if (bytes > LIMIT_ENTRY_BYTES)
		return err_set(e, ERR_LIMIT,
			       "a log entry of %zu bytes exceeds the limit of "
			       "%zu and was not written; send less at a time",
			       bytes, LIMIT_ENTRY_BYTES);
	if (ps->is_full && !(r->cfg.is_vital && r->cfg.is_vital(payload)))
		return err_set(e, ERR_FULL,
			       "the change log's quota is nearly used up, or "
			       "its disk is full; see synodctl status");
	if (ps->n_owned >= LIMIT_PROPOSALS_COUNT ||
	    ps->owned_bytes + bytes > LIMIT_PROPOSALS_BYTES)
		return err_set(e, ERR_BUSY,
			       "too many proposed log entries are pending; try "
			       "again shortly");
	if (behind > LIMIT_APPLY_LAG_RECORDS ||
	    r->lag.total - r->lag.applied > LIMIT_APPLY_LAG_BYTES)
		return err_set(e, ERR_BUSY,
			       "this node has %llu log entries left to "
			       "process; try again when it has caught up",
			       (unsigned long long)behind);
	return 0;
}

int replica_propose(struct replica *r, struct bytes payload, uint64_t tag,
		    struct err *e)
{
	struct proposals *ps = &r->proposals;
	size_t bytes = REPLICA_PROPOSAL_ID_BYTES + payload.len;

	if (!r->is_running)
		return err_set(e, ERR_NO_LEADER,
			       "the node is starting; try again shortly");
	int rc = check_room(r, payload, e);
	if (rc)
		return rc;
	struct proposal p = {
		.tag = tag,
		.boot = r->cfg.boot,
		.seq = ++ps->next_seq,
		.bytes = bytes,
		.deadline_us =
			replica_now(r) + (int64_t)r->cfg.proposal_ms * 1000,
	};
	p.buf = entry_buffer(p.boot, p.seq, payload);
	proposals_push(&ps->waiting, &p);
	ps->n_owned++;
	ps->owned_bytes += bytes;
	return 0;
}

void replica_set_full(struct replica *r, bool is_full)
{
	r->proposals.is_full = is_full;
}

/* Appended only in the term it was sent in, and only in rising order: a copy of
 * an old message must not be appended a second time. Anything else is met with
 * silence: the first copy may have been appended, so "refused" could be a lie.
 */
void proposals_take_forward(struct replica *r, struct peer *p,
			    const Synod__Peer__Forward *f)
{
	struct proposal q = {
		.origin = p->id,
		.boot = f->boot,
		.seq = f->seq,
		.term = f->term,
		.bytes = REPLICA_PROPOSAL_ID_BYTES + f->payload.len,
		.deadline_us =
			replica_now(r) + (int64_t)r->cfg.proposal_ms * 1000,
	};

	if (!is_leader(r) || f->term != r->raft.current_term)
		return;
	if (!guard_is_member(&r->raft, p->id))
		return; /* removed: it has no say any more */
	if (!forward_watermarks_take(&p->forwards, f->boot, f->seq))
		return;
	struct proposals *ps = &r->proposals;
	size_t queued = ps->waiting.bytes + ps->appended.bytes;
	struct bytes payload = {f->payload.data, f->payload.len};
	if (check_room(r, payload, NULL) ||
	    queued + q.bytes > 2 * LIMIT_PROPOSALS_BYTES) {
		proposals_decide(r, &q, ERR_BUSY, 0);
		return;
	}
	q.buf = entry_buffer(f->boot, f->seq, payload);
	proposals_push(&ps->waiting, &q);
}

/* -- giving them on -- */
static void group_applied(struct raft_apply *req, int status, void *result)
{
	/* Fates come from the log, not from here: libraft calls this for the
	 * first entry of a group only, and also when leadership is lost. */
	free(req);
}

/* One group: what waits, as far as the window reaches, in one write and one
 * message. While it is written the next one gathers. */
static bool submit_here(struct replica *r)
{
	struct proposals *ps = &r->proposals;
	struct raft_buffer bufs[LIMIT_GROUP_COUNT];
	unsigned n = 0;
	size_t bytes = 0, window = ps->appended.bytes;
	raft_index index = guard_last_index(&r->raft) + 1;

	while (n < ps->waiting.n && n < LIMIT_GROUP_COUNT &&
	       bytes < r->cfg.group_bytes && window < LIMIT_WINDOW_BYTES &&
	       ps->appended.n + n < LIMIT_WINDOW_COUNT) {
		struct proposal *p = proposals_at(&ps->waiting, n);
		bufs[n++] = p->buf;
		bytes += p->bytes;
		window += p->bytes;
	}
	if (n == 0)
		return false;
	pace_plan(r, n);
	struct raft_apply *req = mem_zero(1, sizeof(*req));
	if (raft_apply(&r->raft, req, bufs, n, group_applied)) {
		free(req); /* they wait on */
		return false;
	}
	for (unsigned i = 0; i < n; i++) {
		struct proposal p = proposals_pop(&ps->waiting);

		p.buf.base = NULL; /* Raft's now */
		p.index = index + i;
		p.term = r->raft.current_term;
		proposals_push(&ps->appended, &p);
	}
	replica_after_event(r);
	return true;
}

static void send_forward(struct replica *r, const struct proposal *p,
			 uint64_t leader)
{
	Synod__Peer__Forward f = SYNOD__PEER__FORWARD__INIT;

	f.term = p->term;
	f.boot = p->boot;
	f.seq = p->seq;
	f.payload.data = (uint8_t *)p->buf.base + REPLICA_PROPOSAL_ID_BYTES;
	f.payload.len = p->bytes - REPLICA_PROPOSAL_ID_BYTES;
	send_message(r, leader, false, &f.base);
}

static bool submit_there(struct replica *r)
{
	struct proposals *ps = &r->proposals;
	uint64_t leader = r->raft.follower_state.current_leader.id;
	bool any = false;

	/* Behind its vote in a new term, libraft still names the old leader.
	 * That one would drop the proposal, and no later term would say so. */
	if (r->led_term != r->raft.current_term)
		return false;
	while (leader != 0 && ps->waiting.n > 0) {
		struct proposal p = proposals_pop(&ps->waiting);

		any = true;
		CHECK(p.origin == 0); /* drop_forwards */
		p.term = r->raft.current_term;
		send_forward(r, &p, leader);
		raft_free(p.buf.base);
		p.buf.base = NULL;
		proposals_push(&ps->forwarded, &p);
	}
	return any;
}

bool proposals_submit(struct replica *r)
{
	if (r->proposals.waiting.n == 0 || r->raft.transfer)
		return false;
	switch (r->raft.state) {
	case RAFT_LEADER:
		return submit_here(r);
	case RAFT_FOLLOWER:
		return submit_there(r);
	default:
		return false;
	}
}

/* A peer's proposal that waits here was sent to the leader of our term, and a
 * node leads a term once. In any other its origin takes it for lost: it must
 * not be appended any more. */
static void drop_forwards(struct replica *r)
{
	struct proposal_queue *w = &r->proposals.waiting;

	for (size_t n = w->n; n > 0; n--) {
		struct proposal p = proposals_pop(w);
		if (p.origin != 0)
			raft_free(p.buf.base);
		else
			proposals_push(w, &p);
	}
}

void proposals_new_term(struct replica *r)
{
	struct proposals *ps = &r->proposals;

	drop_forwards(r);
	for (size_t i = 0; i < r->n_peers; i++)
		r->peers[i]->forwards = (struct forward_watermarks){0};
	while (ps->appended.n > 0) {
		struct proposal p = proposals_pop(&ps->appended);
		if (p.origin == 0 && !p.is_decided)
			proposals_push(&ps->orphans, &p);
	}
}

void proposals_clear(struct replica *r)
{
	struct proposals *ps = &r->proposals;

	proposals_abandon_queue(r, &ps->waiting);
	proposals_abandon(r);
	free(ps->waiting.items);
	free(ps->appended.items);
	free(ps->forwarded.items);
	free(ps->orphans.items);
	*ps = (struct proposals){0};
}
