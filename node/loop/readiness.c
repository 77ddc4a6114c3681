#include "node/loop/readiness.h"

#include "node/run/running.h"

/* Nodes below this feature version do not report how far they have applied. */
enum { REPORTING_LEVEL = 3 };

static bool has_reported(struct running *run, uint64_t id)
{
	const struct cluster_member *m =
		members_find(&run->ground->members, id);

	return figures_fitness(run, id) ||
	       (m && m->facts.is_heard && m->facts.level < REPORTING_LEVEL);
}

/* 0: there is no leader, or it has not reported yet. */
static uint64_t cluster_index(struct running *run)
{
	struct members *m = &run->ground->members;
	const struct replica_view *v = &run->ground->view;
	uint64_t index = v->commit_index;

	if (v->state == REPLICA_LEADER)
		return v->is_settled ? index : 0;
	if (!v->leader_id || !has_reported(run, v->leader_id))
		return 0;
	for (size_t i = 0; i < m->n; i++) {
		const Synod__Peer__Fitness *f = fitness_of(run, &m->list[i]);

		if (f && f->applied_index > index)
			index = f->applied_index;
	}
	return index;
}

/* A rebuilt node fetches the older entries that slow targets need. Until it has
 * them, rebuilding the next node could destroy the last copy. */
static bool is_backfilling(struct running *run)
{
	struct members *m = &run->ground->members;

	for (size_t i = 0; run->ground->view.log_missing && i < m->n; i++) {
		const Synod__Peer__Fitness *f = fitness_of(run, &m->list[i]);

		if (f && f->first_index && m->list[i].is_connected &&
		    f->first_index < run->fitness.told.first_index)
			return true;
	}
	return false;
}

void readiness_look(struct readiness *r, struct running *run)
{
	const uint64_t index = atomic_load(&run->ground->machine.decided.index);
	const uint64_t goal = r->goal_index;
	const uint64_t allowed = r->has_caught_up ? READINESS_BEHIND_MAX : 0;

	r->n_behind = goal > index ? goal - index : 0;
	r->goal_index = cluster_index(run);
	/* An election alone does not put a node behind. */
	r->has_caught_up = (goal || r->has_caught_up) &&
			   r->n_behind <= allowed && !is_backfilling(run);
}
