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

/* Whoever said no may notice a moment later that the leader is gone. The pause
 * before it is asked again doubles, up to a heartbeat. */
enum { ASK_AGAIN_MS = 20 };

static unsigned *timeout_of(struct raft *raft)
{
	return raft->state == RAFT_FOLLOWER
		       ? &raft->follower_state.randomized_election_timeout
		       : &raft->candidate_state.randomized_election_timeout;
}

static unsigned count_voters(const struct raft *raft)
{
	unsigned n = 0;

	for (unsigned i = 0; i < raft->configuration.n; i++)
		n += raft->configuration.servers[i].role == RAFT_VOTER;
	return n;
}

static bool may_stand(const struct replica *r)
{
	return !r->is_self_quarantined && guard_is_voter(&r->raft, r->cfg.id);
}

static void stand(struct replica *r)
{
	struct raft *raft = &r->raft;

	r->election.round = 0;
	/* GUARD_ALONE: libraft lets the only voter lead in whatever term it is.
	 * After a crash it would write other entries under the index and term
	 * of some that it had sent and not stored. */
	if (count_voters(raft) == 1 && rule_on(r, GUARD_ALONE)) {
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
	if (2 * el->pause_ms <= r->cfg.heartbeat_ms)
		el->pause_ms *= 2;
}

static void begin_round(struct replica *r, raft_time now)
{
	struct raft *raft = &r->raft;
	unsigned least = raft->election_timeout;

	if (raft->state == RAFT_FOLLOWER)
		raft->follower_state.current_leader.id = 0;
	raft->election_timer_start = now;
	*timeout_of(raft) = least + (unsigned)rng_below(&r->rng, least + 1);
	r->election = (struct election){
		.round = ROUND_FLOOR + rng_below(&r->rng, ROUND_FLOOR),
		.term = raft->current_term,
		.timer_start = now,
		.willing = 1u << guard_server(raft, raft->id),
		.pause_ms = ASK_AGAIN_MS,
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
}

void election_start(struct replica *r)
{
	r->election.round = 0;
	if (count_voters(&r->raft) != 1 || !guard_is_voter(&r->raft, r->cfg.id))
		return;
	if (may_stand(r) || !rule_on(r, GUARD_START))
		stand(r);
}

void election_tick(struct replica *r)
{
	struct raft *raft = &r->raft;

	if (raft->state == RAFT_LEADER) {
		r->tick(&r->io);
		return;
	}
	/* The tick has other work, too: it ends a transfer that takes long. */
	unsigned timeout = *timeout_of(raft);
	*timeout_of(raft) = UINT_MAX;
	raft_time start = raft->election_timer_start;
	raft_time now = r->io.time(&r->io);
	raft->election_timer_start = now;
	r->tick(&r->io);
	raft->election_timer_start = start;
	*timeout_of(raft) = timeout;

	if (now - start < timeout) {
		if (r->election.round != 0 && now >= r->election.again_ms)
			ask_voters(r, now);
	} else if (!may_stand(r)) {
		if (rule_on(r, GUARD_FORGET))
			guard_forget_silent_leader(raft);
	} else if (count_voters(raft) == 1 || !rule_on(r, GUARD_PRE_VOTE)) {
		stand(r);
	} else {
		begin_round(r, now);
	}
}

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
	    count_voters(&r->raft))
		stand(r);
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
}
