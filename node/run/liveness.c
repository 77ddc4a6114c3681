#include "node/run/liveness.h"

#include "base/log.h"
#include "node/run/running.h"

enum {
	MS = 1000,
	TURN_US = LIVENESS_TURN_MS * MS,
	LEASE_MAX_US = LIMIT_LEASE_MS * MS
};

void liveness_open(struct running *run)
{
	struct ground *g = run->ground;
	const int64_t now_us = ground_now_us(g);

	run->liveness = (struct liveness){
		.timing = {.election_us = g->config.raft.election_ms * MS,
			   .heartbeat_us = g->config.raft.heartbeat_ms * MS},
		.awake_us = now_us,
		.sent_us = now_us,
		.is_expired = true};
	/* A member that has not connected yet may just be starting, too. */
	for (size_t i = 0; i < g->members.n; i++)
		g->members.list[i].detector.quiet_us = now_us;
}

/* Returns the time. A stall can end anywhere, so every entry point uses this.
 */
static int64_t excuse_stall(struct running *run)
{
	struct liveness *l = &run->liveness;
	struct members *m = &run->ground->members;
	const int64_t now_us = ground_now_us(run->ground);
	const int64_t stall_us = now_us - l->awake_us - l->extra_us - TURN_US;

	if (!l->awake_us)
		return now_us;
	l->awake_us = now_us;
	l->extra_us = 0;
	if (stall_us <= 0)
		return now_us;
	for (size_t i = 0; i < m->n; i++)
		detector_excuse(&m->list[i].detector, stall_us, now_us);
	l->renewed_us += stall_us;
	detector_note_delay(&l->timing, stall_us + TURN_US, now_us);
	return now_us;
}

void liveness_sleep(struct running *run, int64_t extra_us)
{
	run->liveness.extra_us = extra_us;
}

static bool is_leading(const struct running *run)
{
	return run->ground->view.state == REPLICA_LEADER;
}

/* -- the peers ------------------------------------------------------------- */
void liveness_hear(struct running *run, struct cluster_member *m)
{
	const struct replica_view *view = &run->ground->view;
	struct detector_timing *timing = &run->liveness.timing;
	struct detector *p = &m->detector;
	const int64_t now_us = excuse_stall(run);
	const bool is_regular =
		p->is_connected && p->lease_us && m->role != MEMBERSHIP_GONE &&
		(is_leading(run) || m->facts.id == view->leader_id);

	if (p->due_term && p->due_term == view->term)
		detector_note_delay(timing,
				    now_us - p->quiet_us - timing->heartbeat_us,
				    now_us);
	p->due_term = is_regular ? view->term : 0;
	detector_hear(p, now_us);
}

static int64_t deadline_us(const struct running *run,
			   const struct cluster_member *m)
{
	const struct liveness *l = &run->liveness;
	int64_t lease_us = is_leading(run) ? m->detector.lease_us : 0;

	if (lease_us && lease_us < l->lease_us)
		lease_us = l->lease_us;
	return detector_deadline_us(&l->timing, lease_us);
}

enum detector_verdict liveness_judge(struct running *run,
				     const struct cluster_member *m)
{
	const int64_t now_us = excuse_stall(run);

	return detector_judge(&m->detector, deadline_us(run, m), now_us);
}

int64_t liveness_due_us(struct running *run, const struct cluster_member *m)
{
	const int64_t now_us = excuse_stall(run);

	return detector_due_us(&m->detector, deadline_us(run, m), now_us);
}

bool liveness_is_silent(struct running *run, const struct cluster_member *m)
{
	const int64_t now_us = excuse_stall(run);

	return detector_is_silent(&m->detector, now_us);
}

/* A new leader has been hearing its predecessor's heartbeats, so that silence
 * counts in full. The other members had no reason to talk to it. */
static void follow_leader(struct running *run, int64_t now_us)
{
	struct liveness *l = &run->liveness;
	struct members *m = &run->ground->members;
	const uint64_t leader_id = run->ground->view.leader_id;
	const bool is_new_term = run->ground->view.term != l->term;

	/* A new term proves that a quorum is holding an election with us. */
	if (is_new_term)
		l->renewed_us = now_us;
	l->term = run->ground->view.term;
	if (!leader_id)
		return;
	for (size_t i = 0; i < m->n; i++) {
		struct cluster_member *member = &m->list[i];

		if (member->facts.id == leader_id)
			l->leader_lease_us = member->detector.lease_us;
		else if (leader_id != l->leader_id &&
			 member->facts.id != l->leader_id)
			member->detector.asked_us = now_us;
	}
	l->leader_id = leader_id;
}

/* -- this node's lease ----------------------------------------------------- */
/* Older releases announce no lease, and send no sign of life while they wait
 * for their disk. A cluster with one of them keeps their timeouts. */
static int64_t wanted_lease_us(const struct running *run, int64_t now_us)
{
	const struct liveness *l = &run->liveness;
	const struct members *m = &run->ground->members;
	const int64_t own_us = detector_lease_us(&l->timing, now_us);

	for (size_t i = 0; i < m->n; i++)
		if (i != m->self && m->list[i].is_connected &&
		    m->list[i].role != MEMBERSHIP_GONE &&
		    !m->list[i].detector.lease_us)
			return LEASE_MAX_US;
	return own_us > l->leader_lease_us ? own_us : l->leader_lease_us;
}

static void set_lease(struct running *run, int64_t lease_us, int64_t now_us)
{
	struct liveness *l = &run->liveness;
	const int64_t patience_us = detector_patience_us(&l->timing, lease_us);

	/* The leader must learn of a longer lease before it is needed. */
	if (lease_us > l->lease_us)
		run->figures.due_us = now_us;
	else
		atomic_store(&run->figures.has_news, true);
	l->lease_us = lease_us;
	replica_set_patience(run->ground->replica,
			     (unsigned)(patience_us / MS));
	assign_hurry(run);
	log_event(LOG_DEBUG, "lease_changed", "lease_ms=%lld election_ms=%lld",
		  (long long)(lease_us / MS), (long long)(patience_us / MS));
}

static void renew_lease(struct running *run, int64_t now_us)
{
	struct liveness *l = &run->liveness;
	const int64_t quorum_us = members_quorum_us(run->ground, now_us);
	const bool has_contact = quorum_us > l->contact_us;

	if (has_contact)
		l->contact_us = quorum_us;
	if (quorum_us > l->renewed_us)
		l->renewed_us = quorum_us;
	/* An expired lease is not revived by becoming longer. */
	const bool is_expired = now_us - l->renewed_us >= l->lease_us ||
				(l->is_expired && !has_contact);

	if (is_expired == l->is_expired)
		return;
	l->is_expired = is_expired;
	if (!is_expired)
		return;
	/* The runner stops its tasks until a proposal of its own is committed.
	 */
	run->runner.gate = GATE_CLOSED;
	run->runner.look_us = 0;
	log_event(
		LOG_WARN, "lease_expired",
		"lease_ms=%lld silent_ms=%lld next=%s",
		(long long)(l->lease_us / MS),
		(long long)((now_us - l->contact_us) / MS),
		LOG_Q("this node runs no tasks until it reaches a quorum again; "
		      "check the other nodes and the network"));
}

/* Raft neither sends nor answers heartbeats while it waits for the disk. */
static void keep_alive(struct running *run, int64_t now_us)
{
	struct liveness *l = &run->liveness;

	if (!l->has_sent) {
		if (now_us - l->sent_us < detector_keepalive_us(&l->timing) ||
		    members_self(&run->ground->members)->role ==
			    MEMBERSHIP_GONE)
			return;
		run->figures.due_us = now_us;
	}
	l->has_sent = false;
	l->sent_us = now_us;
}

int64_t liveness_turn(struct running *run)
{
	struct liveness *l = &run->liveness;
	const int64_t now_us = excuse_stall(run);

	follow_leader(run, now_us);
	const int64_t lease_us = wanted_lease_us(run, now_us);

	if (lease_us != l->lease_us)
		set_lease(run, lease_us, now_us);
	renew_lease(run, now_us);
	keep_alive(run, now_us);
	return l->is_expired ? INT64_MAX : l->renewed_us + lease_us - now_us;
}
