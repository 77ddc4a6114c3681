#include "tests/sim/peace.h"

#include "tests/sim/world.h"

static int64_t timeouts(const struct world *w, int64_t n)
{
	return n * (int64_t)w->plan.election_ms * 1000;
}

static void cut_off(struct world *w, bool is_heard)
{
	struct peace *p = &w->peace;
	int64_t end =
		w->now + rng_range(&w->rng, timeouts(w, 2), timeouts(w, 4));

	for (unsigned i = 0; i < w->plan.nodes; i++) {
		if (i == p->victim)
			continue;
		net_cut(w, i, p->victim, end);
		if (!is_heard)
			net_cut(w, p->victim, i, end);
	}
	p->end_at = end + timeouts(w, 1);
}

/* The order to take over waits for it until it is no member any more. */
static void put_to_sleep(struct world *w, struct machine *leader)
{
	struct peace *p = &w->peace;
	struct machine *m = &w->machines[p->victim];

	p->end_at = w->now + timeouts(w, 20);
	if (replica_transfer(leader->replica, m->id, NULL)) {
		p->end_at = w->now;
		return;
	}
	leader->transfer_since = machine_mono(leader);
	machine_wake(leader);
	m->blocked_until = w->now + timeouts(w, 1);
	p->is_asleep = true;
}

static void remove_sleeper(struct world *w, struct machine *leader)
{
	struct peace *p = &w->peace;
	struct machine *m = &w->machines[p->victim];
	bool is_known = !(w->oracle.members >> p->victim & 1);

	for (unsigned i = 0; i < w->plan.nodes; i++)
		if ((w->oracle.members >> i & 1) &&
		    w->machines[i].disk.state.index < oracle_last(&w->oracle))
			is_known = false;
	if (is_known) {
		p->is_asleep = false;
		p->end_at = m->blocked_until + timeouts(w, 1);
		return;
	}
	m->blocked_until = w->now + timeouts(w, 1);
	if (!replica_remove(leader->replica, m->id, NULL))
		machine_wake(leader);
}

bool peace_begin(struct world *w)
{
	struct machine *leader = world_leader(w);
	unsigned victim = (unsigned)rng_below(&w->rng, w->plan.nodes);
	unsigned able = w->oracle.voters & ~w->plan.older;

	able &= ~(1u << leader->number);
	if (__builtin_popcount(w->oracle.voters) < 3 || !able ||
	    leader->transfer_since != MACHINE_NEVER)
		return false;
	while (!(able >> victim & 1))
		victim = (victim + 1) % w->plan.nodes;
	w->peace = (struct peace){
		.term = leader->view.term,
		.leader = leader->number,
		.victim = victim,
		.first_seq = w->queue.seq,
	};
	world_trace(w, &w->machines[victim], "has a bad time, alone");
	switch (rng_below(&w->rng, 3)) {
	case 0:
		cut_off(w, false);
		break;
	case 1:
		machine_crash(&w->machines[victim], 1000);
		cut_off(w, true);
		break;
	default:
		put_to_sleep(w, leader);
	}
	return true;
}

bool peace_step(struct world *w)
{
	struct peace *p = &w->peace;
	struct machine *leader = &w->machines[p->leader];

	if (leader->view.state != REPLICA_LEADER ||
	    leader->view.term != p->term) {
		world_violation(w, leader,
				"the healthy leader of term %llu is deposed",
				(unsigned long long)p->term);
		return false;
	}
	if (p->is_asleep)
		remove_sleeper(w, leader);
	if (w->now < p->end_at)
		return true;
	if (p->is_asleep)
		world_violation(w, leader, "%u is never removed", p->victim);
	w->counts.returns++;
	return false;
}
