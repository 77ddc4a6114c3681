#include "node/loop/peers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/log.h"
#include "node/loop/peer_list.h"
#include "node/node.h"
#include "proto/level.h"

/* A node that was removed answers for so long: whoever asked it for that waits
 * to hear the end. */
enum { FAREWELL_US = 1000 * 1000 };

void peers_init(struct node *n)
{
	struct members *m = &n->ground.members;

	pthread_mutex_init(&m->lock, NULL);
	m->has_lock = true;
	m->news_us = ground_now_us(&n->ground);
	peer_list_init(n);
	struct cluster_member *self = members_self(m);
	self->facts.is_heard = true;
	self->is_connected = true;
	self->facts.incarnation = store_dir_identity(n->dir)->incarnation;
	self->facts.is_blank = store_dir_identity(n->dir)->is_blank;
	self->facts.level = n->ground.level;
	m->level = LEVEL_FIRST;
}

/* -- what follows from the facts ------------------------------------------- */
struct wire_hello peers_hello(struct node *n)
{
	const struct store_identity *id = store_dir_identity(n->dir);
	struct cluster_member *self = members_self(&n->ground.members);
	uint64_t term, vote;
	struct wire_hello hello = {
		.node_id = n->ground.config.id,
		.incarnation = id->incarnation,
		.boot = n->ground.boot,
		.cluster_hash = n->ground.config.cluster_hash,
		.is_blank = id->is_blank,
		.is_admitted = !id->is_blank &&
			       !admission_quarantine_self(&self->facts),
		.level = n->ground.level,
		.cluster_level = n->ground.members.level,
	};
	static const uint8_t none[CLUSTER_ID_BYTES];

	hard_state_get(n->hard, &term, &vote);
	hello.term = term;
	memcpy(hello.cluster_id, id->cluster_id, CLUSTER_ID_BYTES);
	hello.has_cluster_id =
		memcmp(id->cluster_id, none, CLUSTER_ID_BYTES) != 0;
	return hello;
}

/* A founder that pinned us as we are vouches for us: it saw this very
 * incarnation blank, so it has forgotten nothing. */
static void consider_vouchers(struct node *n)
{
	struct members *m = &n->ground.members;
	struct cluster_member *self = members_self(m);
	struct err e = {0};

	if (!n->ground.replica || self->facts.in_state || self->facts.pinned)
		return;
	for (size_t i = 0; i < m->n; i++) {
		if (i == m->self ||
		    !admission_vouches(&m->list[i].facts, &self->facts))
			continue;
		if (store_dir_pin_peer(n->dir, self->facts.id,
				       self->facts.incarnation, &e)) {
			ground_fail(&n->ground, &e);
			return;
		}
		self->facts.pinned = self->facts.incarnation;
		log_event(LOG_INFO, "vouched_for", "by=%s", m->list[i].name);
		return;
	}
}

/* The replica is told each time: it may remember an earlier member of that
 * name. */
static void set_quarantine(struct node *n, struct cluster_member *member,
			   bool is_on)
{
	if (!n->ground.replica)
		return;
	replica_quarantine(n->ground.replica, member->facts.id, is_on);
	if (member->is_quarantined == is_on)
		return;
	member->is_quarantined = is_on;
	log_event(LOG_INFO, is_on ? "quarantine_begin" : "quarantine_end",
		  "member=%s", member->name);
}

/* Any thread; takes the lock. */
static struct control_member record_of(struct members *m, uint64_t id)
{
	struct control_member found = {0};

	pthread_mutex_lock(&m->lock);
	for (size_t i = 0; i < m->n_records; i++) {
		if (m->records[i].id == id)
			found = m->records[i];
	}
	pthread_mutex_unlock(&m->lock);
	return found;
}

static void hold_against_record(struct node *n, struct cluster_member *member)
{
	struct members *m = &n->ground.members;
	struct admission_member *f = &member->facts;
	struct control_member r = record_of(m, f->id);
	bool was_refused = f->is_retired && f->in_state;

	if (r.incarnation && f->in_state != r.incarnation)
		log_event(LOG_INFO, "member_recorded",
			  "member=%s incarnation=%016llx index=%llu",
			  member->name, (unsigned long long)r.incarnation,
			  (unsigned long long)r.index);
	f->in_state = r.incarnation;
	f->is_retired =
		!admission_admits(r.retired, r.n_retired, f->incarnation);
	/* It was let in before the state said so. */
	if (f->is_retired && f->in_state && !was_refused &&
	    member != members_self(m))
		wire_drop_peer(n->ground.wire, f->id);
}

/* "Removed" names the incarnation that is meant: another one may have taken the
 * name by the time it arrives. In this order no hello in between vouches for
 * the removed one. */
static void tell_standing(struct node *n, const struct cluster_member *member,
			  enum wire_standing standing)
{
	const struct admission_member *f = &member->facts;
	struct wire *wire = n->ground.wire;

	if (f->is_retired && !f->in_state) {
		wire_set_standing(wire, f->id, WIRE_REMOVED);
		wire_set_recorded(wire, f->id, f->incarnation);
	} else {
		wire_set_recorded(wire, f->id, admission_vouched(f));
		wire_set_standing(wire, f->id, standing);
	}
}

void peers_refresh(struct node *n)
{
	struct members *m = &n->ground.members;

	for (size_t i = 0; i < m->n; i++)
		hold_against_record(n, &m->list[i]);
	for (size_t i = 0; i < m->n_nonmembers; i++) {
		hold_against_record(n, &m->nonmembers[i]);
		tell_standing(n, &m->nonmembers[i], WIRE_NONMEMBER);
	}
	consider_vouchers(n);
	bool is_self_in = admission_quarantine_self(&members_self(m)->facts);
	for (size_t i = 0; i < m->n; i++) {
		struct cluster_member *member = &m->list[i];
		if (i == m->self) {
			set_quarantine(n, member, is_self_in);
			continue;
		}
		set_quarantine(
			n, member,
			admission_quarantine_peer(&member->facts, is_self_in));
		tell_standing(n, member, WIRE_MEMBER);
	}
	struct wire_hello hello = peers_hello(n);
	wire_set_hello(n->ground.wire, &hello);
}

static void stop_removed(struct node *n)
{
	if (!n->ground.members.removed_us)
		n->ground.members.removed_us = ground_now_us(&n->ground);
	ground_fatal(
		&n->ground, ground_exit_code(ERR_IDENTITY),
		"%s was removed from the cluster. "
		"To add it again, delete %s, set `join: true` in its node file, start it, "
		"and run `synodctl node add %s %s` on a member",
		n->ground.config.name, n->ground.config.data,
		n->ground.config.name,
		members_self(&n->ground.members)->address);
}

void peers_turn(struct node *n)
{
	int64_t removed_us = n->ground.members.removed_us;

	if (peer_list_turn(n))
		peers_refresh(n);
	if (removed_us && ground_now_us(&n->ground) - removed_us > FAREWELL_US)
		stop_removed(n);
}

/* -- what is heard --------------------------------------------------------- */
/* One that was removed is let in to hear it, until its name is another's. */
bool peers_admit(void *node, const struct wire_hello *hello)
{
	struct node *n = node;
	struct control_member r = record_of(&n->ground.members, hello->node_id);

	return !r.incarnation ||
	       admission_admits(r.retired, r.n_retired, hello->incarnation);
}

void peers_knocked(struct node *n, const struct wire_note *note)
{
	peer_list_welcome(n, &note->stranger, &note->hello);
	peers_refresh(n);
}

/* A non-member may be the leader, of whom this node has yet to learn from the
 * log. A leader knows all members. */
enum peers_say peers_say(struct node *n, uint64_t peer)
{
	struct cluster_member *member = members_find(&n->ground.members, peer);

	if (member)
		return member->facts.is_retired ? PEERS_SAY_NOTHING
						: PEERS_SAY_ALL;
	member = members_find_peer(&n->ground.members, peer);
	if (!member || member->facts.is_retired ||
	    n->ground.view.state == REPLICA_LEADER)
		return PEERS_SAY_NOTHING;
	return PEERS_SAY_RAFT;
}

/* What the others may write into the log, or have written, we would not
 * understand. */
static void consider_level(struct node *n, uint32_t cluster_level)
{
	if (cluster_level > n->ground.level)
		ground_fatal(&n->ground, ground_exit_code(ERR_FORMAT),
			     "the cluster is at feature version %" PRIu32
			     ", but this program supports only %" PRIu32
			     "; install the version that the other nodes run",
			     cluster_level, n->ground.level);
}

/* What would end this node. A non-member may know better than a node that was
 * away, never better than a leader or one who follows it. */
static bool believes(struct node *n, const struct cluster_member *from,
		     const char *what)
{
	struct members *m = &n->ground.members;

	if (members_find(m, from->facts.id) ||
	    !members_find(m, n->ground.view.leader_id))
		return true;
	log_event(
		LOG_WARN, "guest_not_believed",
		"node=%s says=%s next=\"the claim was ignored because that node is not a member; "
		"stop it unless you are adding it\"",
		from->name, what);
	return false;
}

static void hear_standing(struct node *n, struct cluster_member *from,
			  const struct wire_hello *hello)
{
	struct members *m = &n->ground.members;
	bool is_removal = hello->standing == WIRE_REMOVED;

	from->takes_us_as_nonmember = hello->standing == WIRE_NONMEMBER;
	from->takes_us_as_member = !is_removal && !from->takes_us_as_nonmember;
	from->facts.recorded_us = is_removal ? 0 : hello->recorded;
	if (!is_removal || m->removed_us ||
	    hello->recorded != members_self(m)->facts.incarnation ||
	    !believes(n, from, "removed"))
		return;
	m->removed_us = ground_now_us(&n->ground);
	log_event(
		LOG_WARN, "removed",
		"told_by=%s next=\"this node was removed from the cluster and shuts down; "
		"to use the host again, see docs/operations/members.md\"",
		from->name);
}

void peers_heard(struct node *n, const struct wire_hello *hello)
{
	struct cluster_member *member =
		members_find_peer(&n->ground.members, hello->node_id);

	if (!member || member == members_self(&n->ground.members))
		return;
	peers_alive(n, hello->node_id);
	struct admission_member *f = &member->facts;
	if (!f->is_heard || f->incarnation != hello->incarnation) {
		n->ground.members.news_us = ground_now_us(&n->ground);
		figures_forget(&n->run, f->id);
		log_event(LOG_INFO, "member_heard",
			  "member=%s incarnation=%016llx blank=%s",
			  member->name, (unsigned long long)hello->incarnation,
			  hello->is_blank ? "yes" : "no");
	}
	f->is_heard = true;
	f->is_blank = hello->is_blank;
	f->is_admitted = hello->is_admitted;
	f->is_retired = false; /* until it is held against the record */
	f->has_cluster = hello->has_cluster_id;
	f->incarnation = hello->incarnation;
	f->cluster_hash = hello->cluster_hash;
	f->level = hello->level ? hello->level : LEVEL_FIRST;
	member->term = hello->term;
	memcpy(member->cluster_id, hello->cluster_id, CLUSTER_ID_BYTES);
	n->has_heard_cluster |= hello->has_cluster_id;
	if (hello->cluster_level > n->ground.members.level &&
	    hello->cluster_level > n->ground.members.heard_level &&
	    believes(n, member, "level")) {
		consider_level(n, hello->cluster_level);
		n->ground.members.heard_level = hello->cluster_level;
	}
	hear_standing(n, member, hello);
	peers_refresh(n);
	start_consider(n);
	lead_propose(n);
}

void peers_up(struct node *n, uint64_t peer)
{
	struct cluster_member *member =
		members_find_peer(&n->ground.members, peer);

	if (!member || member->is_connected)
		return;
	member->is_connected = member->detector.is_connected = true;
	member->detector.is_refused = false;
	liveness_hear(&n->run, member);
	atomic_store(&n->run.figures.has_news, true); /* our lease */
	assign_hurry(&n->run);
	log_event(LOG_INFO, "peer_up", "member=%s", member->name);
	if (n->ground.replica)
		replica_peer_up(n->ground.replica, peer);
	lead_peer_up(n, peer);
}

void peers_down(struct node *n, uint64_t peer)
{
	struct cluster_member *member =
		members_find_peer(&n->ground.members, peer);

	if (!member)
		return;
	/* A blank node decides by who is there, not by who was. */
	if (n->ground.phase == NODE_BLANK)
		member->facts.is_heard = false;
	if (n->ground.replica)
		replica_peer_down(n->ground.replica, peer);
	lead_peer_down(n, peer);
	bool is_up = wire_is_up(n->ground.wire, peer);
	if (member->is_connected && !is_up) {
		log_event(LOG_WARN, "peer_down", "member=%s next=%s",
			  member->name,
			  LOG_Q("unless the member was stopped on purpose, "
				"check its process and the network"));
		detector_break(&member->detector, ground_now_us(&n->ground));
		assign_hurry(&n->run);
	}
	member->is_connected = member->detector.is_connected = is_up;
	member->detector.is_refused = wire_is_refused(n->ground.wire, peer);
	if (!member->detector.is_refused)
		return;
	assign_hurry(&n->run);
	if (n->ground.replica)
		replica_peer_gone(n->ground.replica, peer);
}

void peers_alive(struct node *n, uint64_t peer)
{
	struct cluster_member *member =
		members_find_peer(&n->ground.members, peer);

	if (member)
		liveness_hear(&n->run, member);
}

/* -- what the state says --------------------------------------------------- */
struct state_copy {
	struct control_member list[CONTROL_MEMBERS];
	size_t n;
	struct membership membership;
	struct control_cluster cluster;
	bool has_cluster;
	uint32_t level;
};

static void copy_state(const struct kv *kv, void *ctx)
{
	struct state_copy *copy = ctx;

	copy->n = control_members(kv, copy->list, CONTROL_MEMBERS);
	membership_read(kv, &copy->membership);
	copy->has_cluster = control_cluster(kv, &copy->cluster);
	copy->level = control_level(kv);
}

/* The name that the first leader gave to the cluster: ours for ever. */
static void take_cluster(struct node *n, const struct control_cluster *from)
{
	struct err e = {0};

	n->ground.members.cluster = *from;
	n->ground.members.has_cluster = true;
	if (store_dir_set_cluster(n->dir, from->id, &e))
		ground_fail(&n->ground, &e);
}

void peers_read_state(struct node *n)
{
	struct members *m = &n->ground.members;
	struct state_copy *copy = mem_zero(1, sizeof(*copy));

	state_read(n->ground.state, copy_state, copy);
	pthread_mutex_lock(&m->lock);
	memcpy(m->records, copy->list, sizeof(m->records));
	m->n_records = copy->n;
	pthread_mutex_unlock(&m->lock);
	m->membership = copy->membership;
	assign_hurry(&n->run);
	if (copy->has_cluster)
		take_cluster(n, &copy->cluster);
	if (copy->level > n->ground.members.level)
		log_event(LOG_INFO, "cluster_level", "speaks=%u", copy->level);
	n->ground.members.level = copy->level;
	consider_level(n, copy->level);
	free(copy);
	struct cluster_member *self = members_self(m);
	hold_against_record(n, self);
	if (self->facts.is_retired && !self->facts.in_state)
		stop_removed(n);
	else if (self->facts.is_retired)
		ground_fatal(
			&n->ground, ground_exit_code(ERR_IDENTITY),
			"data directory %s of %s has been superseded by a newer one" ADVICE_REBUILD,
			n->ground.config.data, self->name);
}
