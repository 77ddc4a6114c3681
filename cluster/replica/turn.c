#include "cluster/replica/internal.h"

#include "base/check.h"

static bool deliver_waiting(struct replica *r)
{
	bool any = false;

	while (!replica_is_writing(r) && receive_one(r)) {
		any = true;
		replica_after_event(r);
	}
	return any;
}

/* Always after the inbox: a loop that was busy finds heartbeats there, and must
 * not stand for election because it had no time to read them. */
static bool tick_if_due(struct replica *r)
{
	int64_t now = replica_now(r);

	if (now < r->next_tick_us || replica_is_writing(r))
		return false;
	r->next_tick_us = now + REPLICA_TICK_US;
	election_tick(r);
	replica_after_event(r);
	return true;
}

static bool work_once(struct replica *r)
{
	bool any = false;

	io_run_done(r);
	if (r->must_recreate && r->n_ops == 0) {
		replica_recreate(r);
		any = true;
	}
	any |= deliver_waiting(r);
	pace_turn(r);
	any |= tick_if_due(r);
	if (!replica_is_writing(r))
		any |= replica_propose_barrier(r);
	wants_start_transfer(r);
	wants_start_change(r);
	if (!replica_is_writing(r))
		any |= proposals_submit(r);
	any |= feed_turn(r);
	image_turn(r);
	backfill_turn(r);
	return any && !r->is_fatal;
}

/* -- the next turn -- */
static bool has_business(const struct replica *r)
{
	return r->proposals.n_owned > 0 || r->proposals.waiting.n > 0 ||
	       r->transfer_state != TRANSFER_NONE || r->is_changing ||
	       r->election.round != 0 || r->election.lost_id != 0 ||
	       r->client.is_active || r->backfill.is_running ||
	       backfill_missing(r) > 0 || replica_leader(r) == 0;
}

/* In libraft's milliseconds; 0: a follower needs the regular tick. */
static raft_time next_heartbeat_ms(struct replica *r)
{
	const raft_index last = guard_last_index(&r->raft);
	raft_time due = INT64_MAX / 1000;

	for (unsigned i = 0; i < r->raft.configuration.n; i++) {
		const struct raft_server *s = &r->raft.configuration.servers[i];
		const struct raft_progress *pr =
			&r->raft.leader_state.progress[i];

		if (s->id == r->cfg.id || s->role == RAFT_SPARE)
			continue;
		const struct peer *p = peers_get(r, s->id);
		if (p->feed.mode != FEED_OFF ||
		    (pr->state == PROGRESS_PIPELINE && pr->next_index <= last &&
		     !pace_defers(r, p, pr->next_index - 1)))
			return 0;
		if (pr->last_send + r->cfg.heartbeat_ms < due)
			due = pr->last_send + r->cfg.heartbeat_ms;
	}
	return due;
}

/* Any turn ticks if that is due. But while the next heartbeat or the election
 * timer is the only deadline, a tick is not worth a wake-up of its own. */
static int64_t tick_due_us(struct replica *r)
{
	if (has_business(r))
		return r->next_tick_us;
	const int64_t latest_us =
		r->next_tick_us + (int64_t)r->cfg.heartbeat_ms * 1000;
	const raft_time due_ms = is_leader(r) ? next_heartbeat_ms(r)
					      : r->raft.election_timer_start +
							r->cfg.election_ms;
	const int64_t due_us = (int64_t)due_ms * 1000;

	if (due_us < r->next_tick_us)
		return r->next_tick_us;
	return due_us < latest_us ? due_us : latest_us;
}

static int64_t wait_us(struct replica *r)
{
	if (replica_is_writing(r)) /* the disk's completion comes first */
		return REPLICA_TICK_US;
	const int64_t tick_us = tick_due_us(r), pace_us = pace_due_us(r);
	const int64_t us =
		(pace_us < tick_us ? pace_us : tick_us) - replica_now(r);

	return us > 0 ? us : 0;
}

int64_t replica_turn(struct replica *r)
{
	enum { ROUNDS_MAX = 64 };

	CHECK(!r->is_turning);
	if (!r->is_running || r->is_fatal)
		return REPLICA_TICK_US;
	r->is_turning = true;
	for (int i = 0; i < ROUNDS_MAX && work_once(r); i++)
		;
	proposals_expire(r, replica_now(r));
	notice_send_all(r);
	replica_harden(r);
	send_flush(r);
	peers_sweep(r);
	r->is_turning = false;
	return wait_us(r);
}

/* -- what happened -- */
void replica_disk_done(struct replica *r, uint64_t ticket)
{
	for (size_t i = 0; i < r->n_ops; i++) {
		struct disk_op *op = &r->ops[r->ops_head + i];
		if (op->is_done)
			continue;
		CHECK(op->ticket == ticket); /* in order */
		op->is_done = true;
		return;
	}
	CHECK(false); /* nothing is under way */
}

void replica_applied(struct replica *r, uint64_t index)
{
	if (index > r->durable_applied)
		r->durable_applied = index;
	lag_applied(r, index);
}

void replica_peer_up(struct replica *r, uint64_t peer)
{
	unsigned at = guard_server(&r->raft, peer);

	if (!is_leader(r) || at == r->raft.configuration.n)
		return;
	r->raft.leader_state.progress[at].last_send = 0;
	peers_get(r, peer)->trip.waited = 0; /* not the time that it was away */
}

void replica_quarantine(struct replica *r, uint64_t peer, bool is_on)
{
	struct peer *p;
	unsigned at = guard_server(&r->raft, peer);

	if (peer == r->cfg.id) {
		r->is_self_quarantined = is_on;
		return;
	}
	p = peers_get(r, peer);
	if (p->is_quarantined == is_on)
		return;
	p->is_quarantined = is_on;
	if (!is_leader(r) || at == r->raft.configuration.n)
		return;
	/* What its old disk had confirmed says nothing about the new one. */
	peers_forget_progress(p);
	struct raft_progress *pr = &r->raft.leader_state.progress[at];
	*pr = (struct raft_progress){
		.next_index = guard_last_index(&r->raft) + 1,
	};
}
