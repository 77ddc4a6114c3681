#include "base/endian.h"
#include "base/log.h"
#include "base/rng.h"
#include "cluster/core/control/command.h"
#include "cluster/core/members/cluster_id.h"
#include "node/loop/systemd_notify.h"
#include "node/node.h"

/* What a leader proposes without being asked: the cluster's name, what an
 * election took, the incarnations of members. */

enum { LEAD_RETRY_US = 500 * 1000 };

/* Tags of such proposals tell their kind. */
static uint64_t tag_of(const struct admission_proposal *p)
{
	return NODE_TAG_OWN | (uint64_t)p->kind;
}

static int propose_own(struct node *n, const ProtobufCMessage *body,
		       uint64_t tag)
{
	struct blob *sealed = command_seal_body(body);
	int rc = replica_propose(n->ground.replica, blob_bytes(sealed), tag,
				 NULL);

	blob_unref(sealed);
	if (rc)
		n->lead.retry_us = ground_now_us(&n->ground) + LEAD_RETRY_US;
	return rc;
}

static void propose_cluster(struct node *n, uint64_t tag)
{
	uint8_t id[CONTROL_ID_BYTES];
	Synod__Command__Cluster cluster;

	synod__command__cluster__init(&cluster);
	rng_entropy(id, sizeof(id));
	id[0] |= 1; /* never all zeros, which means unknown */
	cluster_id_require_roles(id);
	cluster.cluster_id = (ProtobufCBinaryData){sizeof(id), id};
	cluster.name = command_text(n->ground.config.cluster);
	cluster.time_us = clock_wall_us(&n->ground.clock);
	n->lead.is_cluster_proposed = propose_own(n, &cluster.base, tag) == 0;
}

static void propose_elected(struct node *n, uint64_t tag)
{
	struct election_record *el = &n->ground.election;
	char text[64];

	snprintf(text, sizeof(text), "term %llu%s",
		 (unsigned long long)n->ground.view.term,
		 el->lost_id ? "" : ", at startup");
	Synod__Command__Event event =
		ground_event(&n->ground, "leader_elected", text);
	event.detect_us = election_span_us(el->lost_us, el->stood_us);
	event.elect_us = election_span_us(el->stood_us, el->won_us);
	el->is_told = propose_own(n, &event.base, tag) == 0;
}

static void propose_member(struct node *n, struct cluster_member *m,
			   uint64_t tag)
{
	Synod__Command__Member member;

	synod__command__member__init(&member);
	member.node_id = m->facts.id;
	member.name = command_text(m->name);
	member.incarnation = m->facts.incarnation;
	member.time_us = clock_wall_us(&n->ground.clock);
	if (propose_own(n, &member.base, tag) == 0)
		m->proposed = m->facts.incarnation;
}

static void propose_level(struct node *n, uint32_t to, uint64_t tag)
{
	Synod__Command__Level level;

	synod__command__level__init(&level);
	level.level = to;
	level.time_us = clock_wall_us(&n->ground.clock);
	if (propose_own(n, &level.base, tag) == 0)
		n->lead.level_proposed = to;
}

void lead_propose(struct node *n)
{
	struct admission_proposal list[ADMISSION_PROPOSALS];
	struct admission_member facts[LIMIT_NODES];
	struct members *m = &n->ground.members;

	if (n->ground.phase != NODE_RUNNING ||
	    n->ground.view.state != REPLICA_LEADER ||
	    ground_now_us(&n->ground) < n->lead.retry_us)
		return;
	for (size_t i = 0; i < m->n; i++) {
		facts[i] = m->list[i].facts;
		facts[i].is_proposed =
			m->list[i].proposed == facts[i].incarnation;
	}
	struct admission_leader leader = {
		.is_settled = n->ground.view.is_settled,
		.has_cluster = m->has_cluster,
		.is_cluster_proposed = n->lead.is_cluster_proposed,
		.is_election_told = n->ground.election.is_told,
		.level = n->lead.level_proposed > m->level
				 ? n->lead.level_proposed
				 : m->level,
	};
	size_t count = admission_proposals(&leader, facts, m->n, list);
	for (size_t i = 0; i < count; i++) {
		uint64_t tag = tag_of(&list[i]);
		if (list[i].kind == ADMISSION_CLUSTER)
			propose_cluster(n, tag);
		else if (list[i].kind == ADMISSION_ELECTED)
			propose_elected(n, tag);
		else if (list[i].kind == ADMISSION_LEVEL)
			propose_level(n, list[i].level, tag);
		else
			propose_member(n, &m->list[list[i].member], tag);
	}
}

/* One at a time, and not so often that others notice. */
int64_t lead_tidy(struct node *n)
{
	enum { TIDY_US = 25 * 1000, LOST_US = 2 * 1000 * 1000 };
	unsigned long n_tidied = atomic_load(&n->ground.machine.n_tidied);
	int64_t now_us = ground_now_us(&n->ground);
	int64_t wait_us = n->lead.tidy_us + TIDY_US - now_us;
	Synod__Command__Tidy tidy;

	if (n->ground.view.state != REPLICA_LEADER ||
	    !n->ground.view.is_settled ||
	    !atomic_load(&n->ground.machine.is_behind))
		return INT64_MAX;
	if (n->lead.tidy_us && wait_us > 0)
		return wait_us;
	if (n->lead.tidy_us && n_tidied == n->lead.n_tidied &&
	    now_us < n->lead.tidy_us + LOST_US)
		return TIDY_US;
	synod__command__tidy__init(&tidy);
	n->lead.tidy_us = now_us;
	n->lead.n_tidied = n_tidied;
	(void)runner_tell(&n->run, &tidy.base);
	return TIDY_US;
}

/* Committed: the state will show it. Anything else: once more, in a while;
 * twice in the log does no harm, the first one counts. */
void lead_fate(struct node *n, uint64_t tag, int code)
{
	enum admission_kind kind = (enum admission_kind)(tag & 0xff);

	if (!code)
		return;
	n->lead.retry_us = ground_now_us(&n->ground) + LEAD_RETRY_US;
	if (kind == ADMISSION_CLUSTER) {
		n->lead.is_cluster_proposed = false;
	} else if (kind == ADMISSION_LEVEL) {
		n->lead.level_proposed = 0;
	} else if (kind == ADMISSION_MEMBER) {
		for (size_t i = 0; i < n->ground.members.n; i++)
			n->ground.members.list[i].proposed = 0;
	}
}

/* -- elections ------------------------------------------------------------- */
void lead_peer_up(struct node *n, uint64_t peer)
{
	if (peer == n->ground.view.leader_id)
		n->ground.election.lost_us = 0; /* it was only the connection */
}

void lead_peer_down(struct node *n, uint64_t peer)
{
	if (peer != n->ground.view.leader_id)
		return;
	n->ground.election.lost_us = ground_now_us(&n->ground);
	n->ground.election.lost_id = peer;
}

static void begin_leading(struct node *n)
{
	n->ground.election.won_us = ground_now_us(&n->ground);
	n->ground.election.is_told = false;
	n->lead.is_cluster_proposed = false;
	n->lead.level_proposed = 0;
	n->lead.retry_us = 0;
	n->lead.inherited_index = 0;
	for (size_t i = 0; i < n->ground.members.n; i++)
		n->ground.members.list[i].proposed = 0;
}

static const char *state_name(enum replica_state state)
{
	static const char *const names[] = {
		[REPLICA_STOPPED] = "stopped",
		[REPLICA_FOLLOWER] = "follower",
		[REPLICA_CANDIDATE] = "candidate",
		[REPLICA_LEADER] = "leader",
	};
	return names[state];
}

void lead_changed(struct node *n, const struct replica_view *before)
{
	const struct replica_view *now = &n->ground.view;
	struct election_record *el = &n->ground.election;

	if (now->state == REPLICA_CANDIDATE &&
	    before->state != REPLICA_CANDIDATE) {
		el->stood_us = ground_now_us(&n->ground);
		if (!el->lost_id)
			el->lost_id = n->lead.last_leader_id;
	}
	if (now->state == REPLICA_LEADER && before->state != REPLICA_LEADER)
		begin_leading(n);
	if (now->leader_id && now->leader_id != n->ground.config.id)
		*el = (struct election_record){.is_told = true};
	if (now->leader_id)
		n->lead.last_leader_id = now->leader_id;
	assign_hurry(&n->run);
	if (now->leader_id && now->leader_id != before->leader_id)
		metric_add(n->ground.stats.leader_changes, 1);
	notify_status("%s, term %llu, leader %s", state_name(now->state),
		      (unsigned long long)now->term,
		      members_name(&n->ground.members, now->leader_id));
	/* Without a quorum it stands again and again: that is one fact. */
	bool is_again = now->state == REPLICA_CANDIDATE &&
			before->state == REPLICA_CANDIDATE;
	log_event(is_again ? LOG_DEBUG : LOG_INFO, "raft_state",
		  "state=%s term=%llu leader=%s", state_name(now->state),
		  (unsigned long long)now->term,
		  members_name(&n->ground.members, now->leader_id));
}
