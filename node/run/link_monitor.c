#include "node/run/link_monitor.h"

#include "base/log.h"
#include "node/run/running.h"

enum {
	CHECK_EVERY_US = 100 * 1000,
	/* A node that has just started is dialed again within these times. A
	 * slow TLS handshake can delay the bulk channel further. */
	RAFT_GRACE_US = 4 * LIMIT_RECONNECT_MS_MAX * 1000,
	BULK_GRACE_US = 6 * LIMIT_RECONNECT_MS_MAX * 1000,
	/* No election takes this long while a quorum is connected. */
	NO_LEADER_US = 10 * 1000 * 1000
};

static bool is_link_down(struct running *run, const struct cluster_member *m,
			 enum wire_channel channel)
{
	if (m == members_self(&run->ground->members))
		return false;
	if (!assign_is_heard(run, m))
		return channel == WIRE_RAFT;
	return channel == WIRE_BULK &&
	       !wire_is_linked(run->ground->wire, m->facts.id, WIRE_BULK);
}

static struct link_outage find_outage(const struct link_outages *known,
				      uint64_t member_id, int64_t now_us)
{
	for (size_t i = 0; i < known->n; i++)
		if (known->list[i].member_id == member_id)
			return known->list[i];
	return (struct link_outage){member_id, now_us, false};
}

static void log_bulk_outage(const struct running *run,
			    const struct cluster_member *m)
{
	const struct cluster_member *self = members_self(&run->ground->members);

	log_event(LOG_ERROR, "bulk_link_down",
		  "peer=%s peer_port=%u own_port=%u next=%s", m->name,
		  m->peer.port + 1U, self->peer.port + 1U,
		  LOG_Q("allow these ports between the two hosts; "
			"a node cannot be added or rebuilt without them"));
}

static void check_channel(struct running *run, enum wire_channel channel,
			  int64_t now_us)
{
	const struct members *members = &run->ground->members;
	const int64_t grace_us =
		channel == WIRE_RAFT ? RAFT_GRACE_US : BULK_GRACE_US;
	struct link_outages *known = &run->fitness.links.channels[channel];
	struct link_outages found = {0};
	bool has_changed = false;

	for (size_t i = 0; i < members->n; i++) {
		const struct cluster_member *m = &members->list[i];

		if (!is_link_down(run, m, channel))
			continue;
		struct link_outage o = find_outage(known, m->facts.id, now_us);

		if (!o.is_reported && now_us - o.since_us >= grace_us) {
			o.is_reported = has_changed = true;
			if (channel == WIRE_BULK)
				log_bulk_outage(run, m);
		}
		found.list[found.n++] = o;
		if (o.is_reported)
			found.reported_ids[found.n_reported++] = o.member_id;
	}
	if (has_changed || found.n_reported != known->n_reported)
		atomic_store(&run->figures.has_news, true);
	*known = found;
}

static void check_leader(struct running *run, int64_t now_us)
{
	struct link_monitor *l = &run->fitness.links;

	if (run->ground->view.leader_id || !l->led_us) {
		l->led_us = now_us;
		l->has_logged_no_leader = false;
	}
	if (l->has_logged_no_leader || now_us - l->led_us < NO_LEADER_US)
		return;
	l->has_logged_no_leader = true;
	log_event(LOG_ERROR, "no_leader", "seconds=%d next=%s",
		  NO_LEADER_US / 1000000,
		  LOG_Q("this node replicates nothing; "
			"synodctl status shows which nodes it cannot reach"));
}

void link_monitor_turn(struct running *run, int64_t now_us)
{
	struct link_monitor *l = &run->fitness.links;
	Synod__Peer__Fitness *told = &run->fitness.told;

	if (!run->ground->replica || now_us < l->due_us)
		return;
	l->due_us = now_us + CHECK_EVERY_US;
	check_channel(run, WIRE_RAFT, now_us);
	check_channel(run, WIRE_BULK, now_us);
	told->unlinked_ids = l->channels[WIRE_RAFT].reported_ids;
	told->n_unlinked_ids = l->channels[WIRE_RAFT].n_reported;
	told->bulk_unlinked_ids = l->channels[WIRE_BULK].reported_ids;
	told->n_bulk_unlinked_ids = l->channels[WIRE_BULK].n_reported;
	if (members_self(&run->ground->members)->role != MEMBERSHIP_GONE)
		check_leader(run, now_us);
}
