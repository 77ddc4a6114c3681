/* Commit notices: how a follower learns what is committed without waiting for
 * the next entry or heartbeat. A notice is an empty AppendEntries that is
 * answered only if it is rejected.
 *
 * With at most three voters, the leader and any other voter are a quorum. The
 * leader then also states how far its own log is on disk, and does so without
 * waiting for an acknowledgment. A follower that has the same entry on disk in
 * the same term draws the conclusion that the leader would draw from its
 * acknowledgment, one message earlier. Each condition of that *early commit* is
 * a rule that the simulator can disable (GUARD_EARLY_*).
 *
 * Membership changes and leadership transfers need no rule of their own: the
 * leader counts by its newest configuration here as it does for any commit, and
 * a follower that has voted in a later term rejects the message. */
#include "cluster/replica/internal.h"

enum { EARLY_VOTERS_MAX = 3 };

static raft_index smaller(raft_index a, raft_index b)
{
	return a < b ? a : b;
}

/* -- leader -- */
raft_index notice_stored(const struct replica *r, const struct peer *p)
{
	if (!p->commits_early || p->is_quarantined)
		return 0;
	if (rule_on(r, GUARD_EARLY_QUORUM) &&
	    guard_count_voters(&r->raft) > EARLY_VOTERS_MAX)
		return 0;
	if (rule_on(r, GUARD_EARLY_VOTER) && !guard_is_voter(&r->raft, p->id))
		return 0;
	return rule_on(r, GUARD_EARLY_STORED) ? r->raft.last_stored
					      : guard_last_index(&r->raft);
}

raft_index notice_proves(const struct replica *r, const struct send_entries *s)
{
	const raft_index commit = smaller(s->commit, s->prev + s->n);
	const raft_index stored = smaller(s->stored, s->prev + s->n);

	if (stored <= commit)
		return commit;
	return guard_term_of(&r->raft, stored) == s->term ||
			       !rule_on(r, GUARD_EARLY_TERM)
		       ? stored
		       : commit;
}

bool notice_is_told(struct replica *r, uint64_t peer, raft_index index)
{
	const struct raft_progress *pr = replica_progress(r, peer);

	return pr && pr->state == PROGRESS_PIPELINE &&
	       peers_get(r, peer)->told_commit >= index;
}

/* It follows everything that the peer was sent, so the peer need not have
 * acknowledged that yet. */
static void notify_peer(struct replica *r, struct peer *p,
			const struct raft_progress *pr)
{
	struct send_entries s = {
		.prev = pr->state == PROGRESS_PIPELINE ? pr->next_index - 1
						       : pr->match_index,
		.term = r->raft.current_term,
		.commit = r->raft.commit_index,
		.stored = notice_stored(r, p),
		.is_notice = true,
	};

	if (p->feed.mode != FEED_OFF || !pace_wants_notice(p) ||
	    notice_proves(r, &s) <= p->told_commit)
		return;
	s.prev_term = guard_term_of(&r->raft, s.prev);
	if (s.prev_term != 0)
		send_append(r, p->id, false, &s);
}

void notice_send_all(struct replica *r)
{
	for (unsigned i = 0; is_leader(r) && i < r->raft.configuration.n; i++) {
		const uint64_t id = r->raft.configuration.servers[i].id;

		if (id != r->cfg.id)
			notify_peer(r, peers_get(r, id),
				    &r->raft.leader_state.progress[i]);
	}
}

/* -- follower -- */
/* Our own log counts only if the message fits it. If it does not, libraft
 * rejects the message and ignores its commit index. */
static raft_term term_in_leader(const struct replica *r,
				const struct raft_append_entries *a,
				raft_index index)
{
	if (index > a->prev_log_index)
		return a->entries[index - a->prev_log_index - 1].term;
	return guard_term_of(&r->raft, index);
}

/* libraft acts on the commit index only when the message's entries are on our
 * disk. The raised index holds only as a whole: it must not be clamped later.
 */
void notice_commit_early(struct replica *r, struct raft_append_entries *a,
			 raft_index stored)
{
	const raft_index index =
		smaller(stored, a->prev_log_index + a->n_entries);

	if (index <= a->leader_commit || index <= r->raft.commit_index)
		return;
	/* The message may have been meant for the disk that this node lost. */
	if (rule_on(r, GUARD_EARLY_ADMITTED) && r->is_self_quarantined)
		return;
	if (rule_on(r, GUARD_EARLY_TERM) &&
	    term_in_leader(r, a, index) != a->term)
		return;
	a->leader_commit = index;
	r->n_early++;
}
