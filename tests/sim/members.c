#include "tests/sim/members.h"

#include <stdio.h>

#include "tests/sim/world.h"

static unsigned count(unsigned set)
{
	return (unsigned)__builtin_popcount(set);
}

/* One of a set that is not empty. */
static unsigned draw(struct world *w, unsigned set)
{
	for (uint64_t n = rng_below(&w->rng, count(set)); n > 0; n--)
		set &= set - 1;
	return (unsigned)__builtin_ctz(set);
}

/* Those of the voters whose disks all of them have on record. */
static unsigned trusted_of(const struct world *w, unsigned voters)
{
	unsigned trusted = voters;

	for (unsigned i = 0; i < w->plan.nodes; i++)
		for (unsigned k = 0; k < w->plan.nodes; k++)
			if ((voters >> i & 1) &&
			    !machine_trusts(&w->machines[i], k))
				trusted &= ~(1u << k);
	return trusted;
}

bool members_are_trusted(const struct world *w, unsigned voters)
{
	return trusted_of(w, voters) == voters;
}

/* A rebuilt disk counts for nothing yet: the others must be a majority. */
static bool has_quorum(const struct world *w, unsigned voters)
{
	return 2 * count(trusted_of(w, voters)) > count(voters);
}

bool members_are_settled(const struct world *w)
{
	const struct oracle *o = &w->oracle;

	for (size_t i = 0; i < o->n_changes; i++)
		if (o->changes[i].index > oracle_last(o))
			return false;
	for (unsigned i = 0; i < w->plan.nodes; i++)
		if (machine_is_changing(&w->machines[i]))
			return false;
	return true;
}

/* -- goals -- */
static void next_goal(struct world *w, unsigned voters)
{
	static const unsigned sizes[] = {1, 1, 2, 3, 3, 4, 5, 5};
	struct members *ms = &w->members;
	unsigned pool = (1u << w->plan.nodes) - 1;
	unsigned size = sizes[rng_below(&w->rng, 8)];

	if (ms->goal) {
		w->counts.grown += count(ms->origin) == 1 && count(voters) >= 5;
		w->counts.shrunk +=
			count(ms->origin) >= 5 && count(voters) == 1;
		w->counts.replaced +=
			count(voters) >= 3 && !(ms->origin & voters);
	}
	if (rng_chance(&w->rng, 0.3) &&
	    count(pool & ~voters) >= count(voters)) {
		pool &= ~voters;
		size = count(voters);
	}
	ms->origin = voters;
	ms->goal = 0;
	while (count(ms->goal) < size && (pool & ~ms->goal))
		ms->goal |= 1u << draw(w, pool & ~ms->goal);
	world_trace(w, NULL, "the voters shall be %x", ms->goal);
}

/* -- machines -- */
static void replace_disk(struct world *w, struct machine *m)
{
	bool is_founder = m->number < w->plan.n_founders;

	machine_crash(m, world_delay(w, 20000));
	disk_wipe(m, is_founder && rng_chance(&w->rng, 0.5));
	world_trace(w, m, "has a new disk");
}

static bool is_gone(const struct world *w, unsigned number)
{
	return !(w->oracle.members >> number & 1) && members_are_settled(w);
}

void members_lose_disk(struct world *w)
{
	unsigned voters = w->oracle.voters;
	struct machine *m = &w->machines[draw(w, w->oracle.members)];

	if (!members_are_settled(w) || !members_are_trusted(w, voters) ||
	    ((voters >> m->number & 1) && count(voters) < 3))
		return;
	replace_disk(w, m);
	w->oracle.n_lost++;
	w->counts.disks_lost++;
}

/* -- steps -- */
static int add(struct world *w, struct machine *leader, struct machine *m)
{
	struct replica_member member = {.id = m->id};
	bool may_wipe = is_gone(w, m->number) && m->disk.term > 0;

	snprintf(member.name, sizeof(member.name), "n%u", m->number);
	int rc = replica_add(leader->replica, &member, NULL);
	if (rc)
		return rc;
	if (may_wipe && rng_chance(&w->rng, 0.5))
		replace_disk(w, m);
	if (m->is_off) {
		m->is_off = false;
		world_push(w,
			   (struct event){.at = w->now + world_delay(w, 5000),
					  .kind = EVENT_START,
					  .node = (uint8_t)m->number});
	}
	return 0;
}

static int promote(struct world *w, struct machine *leader, struct machine *m,
		   unsigned voters)
{
	unsigned bit = 1u << m->number;

	if (!(trusted_of(w, voters | bit) & bit) ||
	    !has_quorum(w, voters | bit))
		return ERR_BUSY;
	return replica_assign(leader->replica, m->id, REPLICA_VOTER, NULL);
}

static int dismiss(struct world *w, struct machine *leader, struct machine *m,
		   unsigned voters)
{
	if (m == leader) {
		int rc = replica_transfer(m->replica, 0, NULL);
		if (rc == 0)
			m->transfer_since = machine_mono(m);
		return rc;
	}
	if (!has_quorum(w, voters & ~(1u << m->number)))
		return ERR_BUSY;
	if ((voters >> m->number & 1) && rng_chance(&w->rng, 0.4))
		return replica_assign(leader->replica, m->id, REPLICA_STANDBY,
				      NULL);
	return replica_remove(leader->replica, m->id, NULL);
}

static void switch_off_one(struct world *w)
{
	struct machine *m = world_pick(w);

	if (!m || !is_gone(w, m->number) || !rng_chance(&w->rng, 0.2))
		return;
	machine_crash(m, -1);
	m->is_off = true;
}

static unsigned read_members(struct world *w, const struct machine *m,
			     unsigned *voters)
{
	struct replica_member list[SIM_NODES_MAX];
	size_t n = replica_members(m->replica, list, SIM_NODES_MAX);
	unsigned all = 0;

	*voters = 0;
	for (size_t i = 0; i < n; i++) {
		unsigned bit = 1u << (unsigned)oracle_number(w, list[i].id);
		all |= bit;
		*voters |= list[i].role == REPLICA_VOTER ? bit : 0;
	}
	return all;
}

void members_step(struct world *w)
{
	struct machine *leader = world_leader(w);
	unsigned voters;
	int rc;

	if (!leader || leader->blocked_until > w->now)
		return;
	unsigned all = read_members(w, leader, &voters);
	switch_off_one(w);
	if (!leader->replica)
		return;
	if (!w->members.goal || (all == w->members.goal && all == voters))
		next_goal(w, voters);
	unsigned goal = w->members.goal,
		 open = (goal & ~voters) | (all & ~goal);
	if (count(voters) == 1)
		open &= ~voters;
	if (!open)
		return;
	struct machine *m = &w->machines[draw(w, open)];
	unsigned bit = 1u << m->number;
	if (!(all & bit))
		rc = add(w, leader, m);
	else if (goal & bit)
		rc = promote(w, leader, m, voters);
	else
		rc = dismiss(w, leader, m, voters);
	if (rc)
		return;
	world_trace(w, leader, "a step for %u: members %x, voters %x",
		    m->number, all, voters);
	machine_wake(leader);
}

bool members_demote_unseen(struct world *w)
{
	struct machine *leader = world_leader(w);
	unsigned voters = w->oracle.voters;

	if (!leader || count(voters) < 3 || !members_are_settled(w) ||
	    !members_are_trusted(w, voters) || !(voters >> leader->number & 1))
		return false;
	struct machine *m =
		&w->machines[draw(w, voters & ~(1u << leader->number))];
	if (dismiss(w, leader, m, voters))
		return false;
	world_trace(w, leader, "dismisses %u, unseen", m->number);
	for (unsigned i = 0; i < w->plan.nodes; i++)
		if (i != m->number && i != leader->number)
			w->net.links[leader->number][i].cut_until = INT64_MAX;
	machine_wake(leader);
	return true;
}
