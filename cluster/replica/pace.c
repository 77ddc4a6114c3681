/* Pacing: when the leader sends entries and commit notices to each follower.
 *
 * A follower on which nothing waits for routine commands is *passive*. It is
 * *released*, which means brought up to date, at most once in the delay that
 * the commands allow. The first command after a pause therefore goes out at
 * once, and under load the follower writes one group for many commits. Between
 * two releases it gets no commit notices, and it gets entries only if the
 * quorum needs it.
 *
 * The quorum is made up of voters with short round trips, active ones first.
 * If there are too few of those, every follower gets every entry at once. If a
 * commit takes longer than HEDGE_US, all followers are released, and the ones
 * that were late count as slow until their round trips are short again.
 *
 * Pacing only delays messages, so safety does not depend on it. */
#include "cluster/replica/internal.h"

enum {
	HEDGE_US = 2000,
	TRIP_FAST_US = HEDGE_US,
	TRIP_US_MAX = 2 * TRIP_FAST_US,
	TRIP_SAMPLES = 4, /* of the moving average */
	/* What may be withheld from one follower. */
	DEFER_BYTES = 256 << 10,
	DEFER_ENTRIES = 1024,
	CACHE_SHARE = 8,
	/* Of its own proposals: half of a capture task's window, or less. */
	DEFER_OWN_BYTES = 64 << 10,
	DEFER_OWN_ENTRIES = LIMIT_CAPTURE_WINDOW_COUNT / 2,
};

void replica_set_passive(struct replica *r, bool is_passive)
{
	r->is_passive = is_passive;
}

/* The record of the i-th server; NULL for this node. */
static struct peer *follower_at(struct replica *r, unsigned i)
{
	const uint64_t id = r->raft.configuration.servers[i].id;

	return id == r->cfg.id ? NULL : peers_get(r, id);
}

static void release(struct replica_pace *pace, raft_index last, int64_t now_us)
{
	pace->released_index = last;
	pace->released_us = now_us;
	pace->held = (struct pace_held){0};
}

void pace_release_all(struct replica *r)
{
	const int64_t now_us = replica_now(r);

	for (size_t i = 0; i < r->n_peers; i++)
		release(&r->peers[i]->pace, guard_last_index(&r->raft), now_us);
}

/* -- the quorum -- */
void pace_note_trip(struct replica_pace *pace, int64_t took_us)
{
	const int64_t us = took_us < TRIP_US_MAX ? took_us + 1 : TRIP_US_MAX;

	if (pace->trip_us == 0)
		pace->trip_us = us;
	pace->trip_us += (us - pace->trip_us) / TRIP_SAMPLES;
}

/* Lower is better; INT64_MAX: the quorum cannot rely on it. The current choice
 * has an advantage, so that equal followers do not take turns. */
static int64_t quorum_cost(struct replica *r, unsigned i)
{
	const struct peer *p = follower_at(r, i);

	if (!p || r->raft.configuration.servers[i].role != RAFT_VOTER ||
	    r->raft.leader_state.progress[i].state != PROGRESS_PIPELINE ||
	    p->pace.trip_us == 0 || p->pace.trip_us > TRIP_FAST_US)
		return INT64_MAX;
	if (!p->pace.is_passive)
		return 0;
	return p->pace.is_needed ? p->pace.trip_us : 2 * p->pace.trip_us;
}

static void choose_quorum(struct replica *r)
{
	const unsigned n = r->raft.configuration.n;
	const unsigned n_needed = guard_count_voters(&r->raft) / 2;
	int64_t cost[LIMIT_NODES];
	unsigned n_fast = 0;

	for (unsigned i = 0; i < n; i++) {
		cost[i] = quorum_cost(r, i);
		n_fast += cost[i] != INT64_MAX;
	}
	for (unsigned i = 0; i < n; i++) {
		struct peer *p = follower_at(r, i);
		unsigned rank = 0;

		for (unsigned k = 0; k < n; k++)
			rank += cost[k] < cost[i] ||
				(cost[k] == cost[i] && k < i);
		if (p)
			p->pace.is_needed =
				n_fast < n_needed || rank < n_needed;
	}
}

/* -- a new group -- */
static int64_t max_delay_us(const struct replica *r, const struct proposal *p,
			    bool is_proposer)
{
	/* A release replaces the heartbeat that libraft thinks it has sent. */
	const int64_t limit_us = (int64_t)r->cfg.heartbeat_ms * 1000 / 2;
	const struct bytes payload = {(const uint8_t *)p->buf.base +
					      REPLICA_PROPOSAL_ID_BYTES,
				      p->bytes - REPLICA_PROPOSAL_ID_BYTES};
	const int64_t us = r->cfg.max_delay_us
				   ? r->cfg.max_delay_us(payload, is_proposer)
				   : 0;

	return us < limit_us ? us : limit_us;
}

static void hold(struct replica *r, struct peer *p, const struct proposal *q)
{
	struct pace_held *held = &p->pace.held;
	const bool is_own = q->origin == p->id;
	const int64_t due_us = p->pace.released_us + max_delay_us(r, q, is_own);

	if (held->n++ == 0 || due_us < held->due_us)
		held->due_us = due_us;
	held->bytes += q->bytes;
	held->n_own += is_own;
	held->own_bytes += is_own ? q->bytes : 0;
}

/* What is withheld must also stay in libraft's memory. */
static bool holds_too_much(const struct replica *r, const struct pace_held *h)
{
	return h->bytes >= DEFER_BYTES || h->n >= DEFER_ENTRIES ||
	       h->own_bytes >= DEFER_OWN_BYTES ||
	       h->n_own >= DEFER_OWN_ENTRIES ||
	       h->bytes >= r->cfg.cache_bytes / CACHE_SHARE ||
	       h->n >= r->cfg.cache_entries / CACHE_SHARE;
}

void pace_plan(struct replica *r, unsigned n)
{
	const raft_index last = guard_last_index(&r->raft);
	const int64_t now_us = replica_now(r);

	if (r->raft.commit_index == last)
		r->hedge_us = now_us + HEDGE_US;
	choose_quorum(r);
	for (unsigned i = 0; i < r->raft.configuration.n; i++) {
		struct peer *p = follower_at(r, i);

		if (!p)
			continue;
		for (unsigned k = 0; p->pace.is_passive && k < n; k++)
			hold(r, p, proposals_at(&r->proposals.waiting, k));
		if (!p->pace.is_passive || p->pace.held.due_us <= now_us ||
		    holds_too_much(r, &p->pace.held))
			release(&p->pace, last + n, now_us);
	}
}

bool pace_defers(const struct replica *r, const struct peer *p, raft_index prev)
{
	const struct raft_progress *pr = replica_progress(r, p->id);

	return pr && pr->state == PROGRESS_PIPELINE && p->pace.held.n > 0 &&
	       !p->pace.is_needed && prev >= p->pace.released_index;
}

bool pace_wants_notice(const struct peer *p)
{
	return p->pace.held.n == 0 || p->told_commit < p->pace.released_index;
}

/* -- deadlines -- */
static bool is_behind(const struct replica *r, const struct peer *p)
{
	const struct raft_progress *pr = replica_progress(r, p->id);

	return pr && p->pace.held.n > 0 &&
	       pr->next_index <= guard_last_index(&r->raft);
}

/* INT64_MAX: no commit waits, or no voter lacks an entry on purpose. */
static int64_t hedge_due_us(const struct replica *r)
{
	if (r->raft.commit_index == guard_last_index(&r->raft))
		return INT64_MAX;
	for (size_t i = 0; i < r->n_peers; i++)
		if (is_behind(r, r->peers[i]) &&
		    guard_is_voter(&r->raft, r->peers[i]->id))
			return r->hedge_us;
	return INT64_MAX;
}

void pace_turn(struct replica *r)
{
	if (!is_leader(r) || replica_is_writing(r))
		return;
	const int64_t now_us = replica_now(r);
	const raft_index commit = r->raft.commit_index;

	if (commit != r->seen_commit)
		r->hedge_us = now_us + HEDGE_US;
	r->seen_commit = commit;
	const bool is_late = hedge_due_us(r) <= now_us;
	for (size_t i = 0; i < r->n_peers; i++) {
		struct peer *p = r->peers[i];
		const struct raft_progress *pr = replica_progress(r, p->id);

		if (is_late && p->pace.is_needed && pr &&
		    pr->match_index <= commit)
			p->pace.trip_us = TRIP_US_MAX;
		if (p->pace.held.n == 0 || (!is_late && !r->raft.transfer &&
					    now_us < p->pace.held.due_us))
			continue;
		/* libraft sends what is missing in its tick. */
		if (is_behind(r, p))
			r->next_tick_us = 0;
		release(&p->pace, guard_last_index(&r->raft), now_us);
	}
}

int64_t pace_due_us(const struct replica *r)
{
	if (!is_leader(r))
		return INT64_MAX;
	int64_t due_us = hedge_due_us(r);

	for (size_t i = 0; i < r->n_peers; i++) {
		const struct pace_held *held = &r->peers[i]->pace.held;

		if (held->n > 0 && held->due_us < due_us)
			due_us = held->due_us;
	}
	return due_us;
}
