#include "node/ground/members.h"

#include "node/ground/ground.h"

void members_clear(struct members *m)
{
	if (m->has_lock)
		pthread_mutex_destroy(&m->lock);
	m->has_lock = false;
}

struct cluster_member *members_find(struct members *m, uint64_t id)
{
	for (size_t i = 0; i < m->n; i++) {
		if (m->list[i].facts.id == id)
			return &m->list[i];
	}
	return NULL;
}

struct cluster_member *members_find_peer(struct members *m, uint64_t id)
{
	for (size_t i = 0; i < m->n_nonmembers; i++) {
		if (m->nonmembers[i].facts.id == id)
			return &m->nonmembers[i];
	}
	return members_find(m, id);
}

struct cluster_member *members_self(struct members *m)
{
	return &m->list[m->self];
}

const char *members_name(struct members *m, uint64_t id)
{
	struct cluster_member *found = members_find_peer(m, id);

	return found ? found->name : "-";
}

bool members_is_leaving(const struct members *m, uint64_t id)
{
	const struct membership_seat *s = membership_find(&m->membership, id);

	return s && s->want == MEMBERSHIP_GONE;
}

bool members_is_learning(const struct members *m,
			 const struct cluster_member *member)
{
	const struct membership_seat *s =
		membership_find(&m->membership, member->facts.id);

	return s && s->is_new && member->role != MEMBERSHIP_VOTER;
}

int64_t members_quorum_us(struct ground *ground, int64_t now_us)
{
	struct members *m = &ground->members;
	struct cluster_member *leader = members_find(m, ground->view.leader_id);
	int64_t heard_us[LIMIT_NODES];
	size_t others = 0;

	if (!leader)
		return 0;
	if (leader != members_self(m))
		return leader->detector.heard_us;
	for (size_t i = 0; i < m->n; i++) {
		if (i != m->self && m->list[i].role == MEMBERSHIP_VOTER)
			heard_us[others++] = m->list[i].detector.heard_us;
	}
	return others ? detector_quorum_us(heard_us, others) : now_us;
}
