#include "cluster/replica/internal.h"

#include <limits.h>

/* When this node stands for election. libraft would do so whenever its timer
 * runs out; here it never sees that happen unless it shall stand.
 *
 *   quiet ─timer runs out─▶ asking ─a majority would vote─▶ stands ─▶ quiet
 *     ▲                      │  └─timer runs out: another round
 *     └──────────────────────┘ a leader, a new term, or a better one asks
 *
 * GUARD_PRE_VOTE: a round changes nothing on any node, so one that is cut off
 * comes back in the term in which it left. The question is libraft's own
 * pre-vote, which every release answers: no while it hears a leader or has the
 * newer log. It would also say no to an older term, without telling its own,
 * and then nobody may ever be elected. So the question carries, in place of a
 * term, a number above all terms. The answer echoes it, which tells the round;
 * terms are compared in the election itself. */

#define ROUND_FLOOR ((uint64_t)1 << 62)

enum {
	/* Whoever said no may notice a moment later that the leader is gone.
	 * The pause before it is asked again doubles, up to a heartbeat. */
	ASK_AGAIN_MS = 20,
	/* After the connection to the leader broke. It may be restored, and the
	 * survivors must not all stand at once and split the vote. */
	DOWN_FIRST_MS = 10,
	DOWN_STEP_MS = 30,
	DOWN_SPREAD_MS = 10,
	/* After the leader's process was found dead. */
	GONE_STEP_MS = 5,
	GONE_ASK_AGAIN_MS = 2,
	/* This fraction of libraft's random timeout is added to the patience.
	 * election_give_way settles the ties that remain. */
	PATIENCE_SPREAD = 32,
	/* Ticks that are further apart than a heartbeat and this are a stall.
	 */
	STALL_MS = 20,
};

static unsigned *timeout_of(struct raft *raft)
{
	return raft->state == RAFT_FOLLOWER
		       ? &raft->follower_state.randomized_election_timeout
		       : &raft->candidate_state.randomized_election_timeout;
}

static bool may_stand(const struct replica *r)
{
	return !r->is_self_quarantined && guard_is_voter(&r->raft, r->cfg.id);
}

static void tick_within(struct replica *r, raft_time delay_ms)
{
	const int64_t due_us = replica_now(r) + (int64_t)delay_ms * 1000;

	if (due_us < r->next_tick_us)
		r->next_tick_us = due_us;
}

static void stand(struct replica *r)
{
	struct raft *raft = &r->raft;

	r->election.round = 0;
	/* GUARD_ALONE: libraft lets the only voter lead in whatever term it is.
	 * After a crash it would write other entries under the index and term
	 * of some that it had sent and not stored. */
	if (guard_count_voters(raft) == 1 && rule_on(r, GUARD_ALONE)) {
		r->io.set_term(&r->io, ++raft->current_term);
		raft->voted_for = raft->id;
		r->io.set_vote(&r->io, raft->id);
	}
	*timeout_of(raft) = 0;
	r->tick(&r->io);
}

static void ask_voters(struct replica *r, raft_time now)
{
	struct election *el = &r->election;
	Synod__Peer__RequestVote v = SYNOD__PEER__REQUEST_VOTE__INIT;

	v.term = el->round;
	v.candidate_id = r->cfg.id;
	v.last_index = guard_last_index(&r->raft);
	v.last_term = guard_term_of(&r->raft, v.last_index);
	v.pre_vote = true;
	for (unsigned i = 0; i < r->raft.configuration.n; i++) {
		const struct raft_server *s = &r->raft.configuration.servers[i];

		if (s->role == RAFT_VOTER && !(el->willing >> i & 1))
			send_message(r, s->id, false, &v.base);
	}
	el->again_ms = now + el->pause_ms;
	tick_within(r, el->pause_ms);
	if (2 * el->pause_ms <= r->cfg.heartbeat_ms)
		el->pause_ms *= 2;
}

static void begin_round(struct replica *r, raft_time now)
{
	struct raft *raft = &r->raft;
	unsigned least = raft->election_timeout;
	const bool is_urgent = r->election.is_lost_gone;

	if (raft->state == RAFT_FOLLOWER)
		raft->follower_state.current_leader.id = 0;
	raft->election_timer_start = now;
	*timeout_of(raft) = least + (unsigned)rng_below(&r->rng, least + 1);
	r->election = (struct election){
		.round = ROUND_FLOOR + rng_below(&r->rng, ROUND_FLOOR),
		.term = raft->current_term,
		.timer_start = now,
		.willing = 1u << guard_server(raft, raft->id),
		.pause_ms = is_urgent ? GONE_ASK_AGAIN_MS : ASK_AGAIN_MS,
	};
	ask_voters(r, now);
}

/* libraft restarts the timer when it hears a leader or grants a vote. */
void election_review(struct replica *r)
{
	struct election *el = &r->election;

	if (el->round != 0 &&
	    (replica_leader(r) != 0 || r->raft.current_term != el->term ||
	     r->raft.election_timer_start != el->timer_start || !may_stand(r)))
		el->round = 0;
	if (el->lost_id &&
	    (replica_leader(r) != 0 || r->raft.current_term != el->term))
		*el = (struct election){0};
}

void election_start(struct replica *r)
{
	r->election.round = 0;
	if (guard_count_voters(&r->raft) != 1 ||
	    !guard_is_voter(&r->raft, r->cfg.id))
		return;
	if (may_stand(r) || !rule_on(r, GUARD_START))
		stand(r);
}

/* -- a silent leader, a silent quorum -------------------------------------- */
void replica_set_patience(struct replica *r, unsigned patience_ms)
{
	r->patience_ms = patience_ms;
}

/* A node that did not run, or waited for its disk, could not hear the others.
 * They may have been stalled for the same reason. */
static void excuse_stall(struct replica *r, raft_time now)
{
	struct raft *raft = &r->raft;
	const raft_time due = r->ticked_ms + r->cfg.heartbeat_ms + STALL_MS;

	r->ticked_ms = now;
	if (!r->patience_ms || now <= due || replica_leader(r) == 0)
		return;
	raft->election_timer_start += now - due;
	if (raft->election_timer_start > now)
		raft->election_timer_start = now;
}

/* A leader's timer says when to check that a quorum has answered. */
static void tick_leader(struct replica *r, raft_time now)
{
	struct raft *raft = &r->raft;
	const raft_time start = raft->election_timer_start;
	const bool is_early = now - start < r->patience_ms;

	if (is_early)
		raft->election_timer_start = now;
	r->tick(&r->io);
	if (is_early && raft->state == RAFT_LEADER)
		raft->election_timer_start = start;
}

static unsigned patient_timeout(const struct replica *r, unsigned timeout)
{
	const unsigned least = r->raft.election_timeout;

	if (r->patience_ms <= least || timeout < least ||
	    replica_leader(r) == 0)
		return timeout;
	return r->patience_ms + (timeout - least) / PATIENCE_SPREAD;
}

void election_tick(struct replica *r)
{
	struct raft *raft = &r->raft;
	const raft_time now = r->io.time(&r->io);

	excuse_stall(r, now);
	if (raft->state == RAFT_LEADER) {
		tick_leader(r, now);
		return;
	}
	/* The tick has other work, too: it ends a transfer that takes long. */
	unsigned timeout = *timeout_of(raft);
	*timeout_of(raft) = UINT_MAX;
	raft_time start = raft->election_timer_start;
	raft->election_timer_start = now;
	r->tick(&r->io);
	raft->election_timer_start = start;
	*timeout_of(raft) = timeout;

	if (now - start < patient_timeout(r, timeout)) {
		if (r->election.round != 0 && now >= r->election.again_ms)
			ask_voters(r, now);
	} else if (!may_stand(r)) {
		if (rule_on(r, GUARD_FORGET))
			guard_forget_silent_leader(raft);
	} else if (guard_count_voters(raft) == 1 ||
		   !rule_on(r, GUARD_PRE_VOTE)) {
		stand(r);
	} else {
		begin_round(r, now);
	}
}

/* -- a dead leader --------------------------------------------------------- */
/* How many of the surviving voters go before this node. */
static unsigned rank_without(const struct raft *raft, uint64_t lost_id)
{
	unsigned rank = 0;

	for (unsigned i = 0; i < raft->configuration.n; i++) {
		const struct raft_server *s = &raft->configuration.servers[i];

		rank += s->id < raft->id && s->id != lost_id &&
			s->role == RAFT_VOTER;
	}
	return rank;
}

/* Raft's safety does not depend on time, so the timer may be cut short. */
static void expire_timer_in(struct replica *r, raft_time delay_ms)
{
	const raft_time now = r->io.time(&r->io);
	const raft_time timeout = *timeout_of(&r->raft);

	if (now + delay_ms > timeout)
		r->raft.election_timer_start =
			delay_ms < timeout ? now + delay_ms - timeout : now;
}

void replica_peer_down(struct replica *r, uint64_t peer)
{
	struct raft *raft = &r->raft;

	if (!r->is_running || raft->state != RAFT_FOLLOWER ||
	    raft->follower_state.current_leader.id != peer)
		return;
	raft->follower_state.current_leader.id = 0;
	r->election =
		(struct election){.lost_id = peer, .term = raft->current_term};
	expire_timer_in(r, DOWN_FIRST_MS +
				   rank_without(raft, peer) * DOWN_STEP_MS +
				   rng_below(&r->rng, DOWN_SPREAD_MS));
}

void replica_peer_gone(struct replica *r, uint64_t peer)
{
	struct election *el = &r->election;

	if (!r->is_running || el->lost_id != peer || el->is_lost_gone)
		return;
	const raft_time delay_ms =
		(raft_time)rank_without(&r->raft, peer) * GONE_STEP_MS;

	el->is_lost_gone = true;
	expire_timer_in(r, delay_ms);
	tick_within(r, delay_ms);
}

/* -- the other voters ------------------------------------------------------ */
void election_take_answer(struct replica *r, const struct peer *p,
			  const Synod__Peer__VoteResult *answer)
{
	struct election *el = &r->election;

	election_review(r);
	if (el->round == 0 || answer->term != el->round || !answer->granted ||
	    !guard_is_voter(&r->raft, p->id))
		return;
	el->willing |= 1u << guard_server(&r->raft, p->id);
	if (2 * (unsigned)__builtin_popcount(el->willing) >
	    guard_count_voters(&r->raft))
		stand(r);
}

/* Its leader is dead, or has been silent for so long that it would vote for
 * another, but its own timer has not run out. */
static bool has_given_up_leader(struct replica *r)
{
	const struct raft *raft = &r->raft;
	const raft_time silent_ms =
		r->io.time(&r->io) - raft->election_timer_start;

	return r->election.is_lost_gone ||
	       (r->patience_ms && r->election.round == 0 &&
		raft->state == RAFT_FOLLOWER &&
		silent_ms >= raft->election_timeout);
}

/* Two that ask at the same moment would both be told yes, and split the vote.
 * The newer log goes first, and of equal ones the lower id. But one that asks
 * again after our answer may be deaf, and must not hold us back for ever. */
void election_give_way(struct replica *r, struct peer *p,
		       const struct raft_request_vote *v)
{
	int order = guard_compare_log(&r->raft, v);

	if (replica_leader(r) != 0 || p->answered_round == v->term)
		return;
	p->answered_round = v->term;
	if (order > 0 || (order == 0 && v->candidate_id < r->cfg.id))
		r->election.round = 0;
	/* It cannot get our vote, so there is no point in waiting for it. */
	if (order < 0 && has_given_up_leader(r)) {
		expire_timer_in(r, 0);
		tick_within(r, 0);
	}
}
