#include "node/run/membership_status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/run/running.h"

static enum membership_role role_in(const struct replica_member *conf, size_t n,
				    uint64_t id)
{
	for (size_t i = 0; i < n; i++) {
		if (conf[i].id == id)
			return conf[i].role == REPLICA_VOTER
				       ? MEMBERSHIP_VOTER
				       : MEMBERSHIP_STANDBY;
	}
	return MEMBERSHIP_GONE;
}

/* An address that a person has given stays; the others are those in use. */
static void seat_members(struct members *m, const struct replica_member *conf,
			 size_t n, struct membership *out)
{
	*out = (struct membership){.index = m->membership.index, .n = n};
	for (size_t i = 0; i < n; i++) {
		const struct membership_seat *was =
			membership_find(&m->membership, conf[i].id);
		const struct cluster_member *member =
			members_find_peer(m, conf[i].id);
		struct membership_seat *s = &out->seats[i];

		if (was && was->host[0]) {
			*s = *was;
		} else if (member) {
			memcpy(s->host, member->peer.host, sizeof(s->host));
			s->port = member->peer.port;
		}
		s->is_pinned = was && was->is_pinned;
		s->id = conf[i].id;
		memcpy(s->name, conf[i].name, sizeof(s->name));
		s->want = role_in(conf, n, s->id);
	}
}

/* The entry with which a log has to begin: what the slowest task reads next,
 * unless nobody has that any more. */
static uint64_t first_needed(struct running *run)
{
	struct members *m = &run->ground->members;
	const struct view *view = run->runner.view;
	uint64_t oldest = UINT64_MAX;

	if (view && view->low_index == UINT64_MAX)
		return UINT64_MAX;
	for (size_t i = 0; i < m->n; i++) {
		const Synod__Peer__Fitness *c = fitness_of(run, &m->list[i]);
		if (c && c->applied_index && c->first_index < oldest &&
		    assign_is_heard(run, &m->list[i]))
			oldest = c->first_index;
	}
	return view && view->low_index >= oldest ? view->low_index + 1 : oldest;
}

static size_t count_tasks(const struct running *run, uint64_t id)
{
	const struct view *view = run->runner.view;
	size_t count = 0;

	for (size_t i = 0; view && i < view->tasks.n; i++)
		count += view->tasks.list[i].node_id == id;
	return count;
}

static void read_fact(struct running *run, uint64_t id,
		      struct membership_fact *f)
{
	const struct cluster_member *m =
		members_find(&run->ground->members, id);

	f->is_leader = id == run->ground->view.leader_id;
	f->has_tasks = count_tasks(run, id) > 0;
	f->has_sole_secret = keystore_is_sole(&run->ground->keystore, id);
	if (!m)
		return;
	const Synod__Peer__Fitness *c = fitness_of(run, m);
	bool is_self = m == members_self(&run->ground->members);
	f->is_up = assign_is_heard(run, m) && !m->facts.is_retired;
	f->is_admitted = !m->is_quarantined &&
			 m->facts.in_state == m->facts.incarnation &&
			 (is_self || m->facts.is_admitted);
	f->is_caught_up =
		c && c->applied_index >= run->ground->members.membership.index;
	f->has_old_log = c && c->first_index <= first_needed(run);
}

void seats_read(struct running *run, struct seats *out)
{
	struct members *m = &run->ground->members;
	struct replica_member conf[LIMIT_NODES];
	size_t n = replica_members(run->ground->replica, conf, LIMIT_NODES);

	if (membership_is_changing(&m->membership))
		out->membership = m->membership;
	else
		seat_members(m, conf, n, &out->membership);
	for (size_t i = 0; i < out->membership.n; i++) {
		uint64_t id = out->membership.seats[i].id;

		out->facts[i] =
			(struct membership_fact){.role = role_in(conf, n, id)};
		read_fact(run, id, &out->facts[i]);
	}
}

/* -- for people ------------------------------------------------------------ */
static bool has_leader(const struct seats *s)
{
	for (size_t i = 0; i < s->membership.n; i++) {
		if (s->facts[i].is_leader)
			return true;
	}
	return false;
}

void seats_tell(const struct seats *s, struct membership_step step,
		char out[SEATS_TEXT_BYTES])
{
	static const char *const texts[MEMBERSHIP_STEP__N] = {
		[MEMBERSHIP_STEP_ADD] = "is being added as a non-voting member",
		[MEMBERSHIP_STEP_PROMOTE] = "is being promoted to voter",
		[MEMBERSHIP_STEP_DEMOTE] = "is being demoted to standby",
		[MEMBERSHIP_STEP_REMOVE] = "is being removed",
		[MEMBERSHIP_STEP_HAND_OVER] = "is transferring leadership",
		[MEMBERSHIP_STEP_CANCEL] =
			"is not responding and stays a standby",
		[MEMBERSHIP_WAIT_ADMISSION] = "is receiving the log",
		[MEMBERSHIP_WAIT_LOG] = "is receiving the log",
		[MEMBERSHIP_WAIT_OLD_LOG] =
			"is receiving older log entries that tasks need",
		[MEMBERSHIP_WAIT_TASKS] =
			("is moving its tasks to nodes that are not drained and can reach their connections"),
		[MEMBERSHIP_WAIT_SECRETS] =
			"is handing its secrets to another member",
		[MEMBERSHIP_WAIT_QUORUM] =
			("is waiting until a majority of the other voters are up and have the log"),
	};
	const struct membership_seat *seat = &s->membership.seats[step.seat];

	if (step.kind == MEMBERSHIP_WAIT_START)
		snprintf(out, SEATS_TEXT_BYTES,
			 "%s is not responding; start it at %s:%u%s",
			 seat->name, seat->host, (unsigned)seat->port,
			 seat->is_new ? " with an empty data directory" : "");
	else if (step.kind == MEMBERSHIP_STEP_SETTLE && !has_leader(s))
		snprintf(
			out, SEATS_TEXT_BYTES,
			"the change will complete when the voters have elected a leader");
	else if (texts[step.kind])
		snprintf(out, SEATS_TEXT_BYTES, "%s %s", seat->name,
			 texts[step.kind]);
	else
		snprintf(out, SEATS_TEXT_BYTES, "%s",
			 step.kind ? "the change is almost complete" : "");
}

void seats_tell_progress(struct running *run, const struct seats *s,
			 struct membership_step step,
			 char out[SEATS_TEXT_BYTES])
{
	uint64_t id = s->membership.seats[step.seat].id;
	const struct cluster_member *m =
		members_find(&run->ground->members, id);
	const Synod__Peer__Fitness *c = m ? fitness_of(run, m) : NULL;
	uint64_t has = replica_match(run->ground->replica, id);

	out[0] = '\0';
	if (c && c->applied_index > has)
		has = c->applied_index;
	if (has && (step.kind == MEMBERSHIP_WAIT_ADMISSION ||
		    step.kind == MEMBERSHIP_WAIT_LOG))
		snprintf(out, SEATS_TEXT_BYTES,
			 "at entry %" PRIu64 " of %" PRIu64, has,
			 run->ground->view.last_index);
	else if (c && step.kind == MEMBERSHIP_WAIT_OLD_LOG)
		snprintf(out, SEATS_TEXT_BYTES, "%" PRIu64 " remaining",
			 c->first_index - first_needed(run));
	else if (step.kind == MEMBERSHIP_WAIT_TASKS)
		snprintf(out, SEATS_TEXT_BYTES, "%zu remaining",
			 count_tasks(run, id));
}
