#include "node/loop/peer_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "node/node.h"

enum {
	/* A member that is not reached at one of its two addresses is tried at
	 * the other one. It leaves time for a name server and a handshake. */
	OTHER_ADDRESS_US = 3 * 1000 * 1000,
	/* A non-member that is not reached is forgotten; it can knock again. */
	NONMEMBER_US = 5 * 1000 * 1000,
	/* So long without a leader, a node asks all of its file. */
	LONELY_US = 2 * 1000 * 1000,
};

/* -- addresses ------------------------------------------------------------- */
static struct wire_peer peer_at(uint64_t id, const char *name, const char *host,
				uint16_t port)
{
	struct wire_peer peer = {.id = id, .port = port};

	snprintf(peer.name, sizeof(peer.name), "%s", name);
	snprintf(peer.host, sizeof(peer.host), "%s", host);
	return peer;
}

static struct wire_peer peer_of_seed(const struct node_member *seed)
{
	return peer_at(seed->id, seed->name, seed->address.host,
		       seed->address.port);
}

static bool is_same_address(const struct wire_peer *a,
			    const struct wire_peer *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* What the node file and the membership say, in this order; returns how many.
 */
static size_t list_addresses(const struct node *n, uint64_t id,
			     struct wire_peer out[2])
{
	const struct node_config *cfg = &n->ground.config;
	const struct membership_seat *s =
		membership_find(&n->ground.members.membership, id);
	size_t count = 0;

	for (size_t i = 0; i < cfg->n_members; i++) {
		if (cfg->members[i].id == id)
			out[count++] = peer_of_seed(&cfg->members[i]);
	}
	if (s && s->host[0])
		out[count++] = peer_at(id, s->name, s->host, s->port);
	return count;
}

static void set_address(struct node *n, struct cluster_member *m,
			const struct wire_peer *peer)
{
	m->peer = *peer;
	m->name = m->peer.name;
	m->reached_us = ground_now_us(&n->ground);
	snprintf(m->address, sizeof(m->address),
		 strchr(peer->host, ':') ? "[%s]:%u" : "%s:%u", peer->host,
		 (unsigned)peer->port);
}

static bool dial(struct node *n, struct cluster_member *m,
		 const struct wire_peer *at)
{
	struct err e = {0};

	if (wire_add_peer(n->ground.wire, at, &e) == 0) {
		set_address(n, m, at);
		return true;
	}
	m->reached_us = ground_now_us(&n->ground);
	log_event(LOG_WARN, "member_not_dialed", "member=%s why=%s", at->name,
		  LOG_Q(e.text));
	return false;
}

/* Something else may take connections at an address of an earlier time. */
static bool is_reached(struct node *n, const struct cluster_member *m)
{
	return m->is_connected && !wire_is_mute(n->ground.wire, m->facts.id);
}

/* Nobody knows whether the file or the membership is the newer one. A
 * connection that works is never given up for either. */
static bool try_other_address(struct node *n, struct cluster_member *m)
{
	struct wire_peer known[2];
	size_t count = list_addresses(n, m->facts.id, known);

	if (ground_now_us(&n->ground) - m->reached_us < OTHER_ADDRESS_US)
		return false;
	for (size_t i = count; i > 0; i--) {
		if (!is_same_address(&known[i - 1], &m->peer))
			return dial(n, m, &known[i - 1]);
	}
	return false;
}

/* -- members and non-members
 * ---------------------------------------------------- */
static void member_init(struct node *n, struct cluster_member *m, uint64_t id,
			const char *name)
{
	*m = (struct cluster_member){.peer = peer_at(id, name, "", 0),
				     .role = MEMBERSHIP_GONE};
	m->name = m->peer.name;
	m->facts.id = id;
	m->facts.cluster_hash = n->ground.config.cluster_hash;
	m->facts.pinned = store_dir_peer(n->dir, id);
}

static void member_move(struct cluster_member *to,
			const struct cluster_member *from)
{
	if (to != from)
		*to = *from;
	to->name = to->peer.name;
}

static void drop_nonmember(struct members *m, struct cluster_member *nonmember)
{
	member_move(nonmember, &m->nonmembers[--m->n_nonmembers]);
}

/* NULL: all places are taken by non-members that are there. */
static struct cluster_member *place_nonmember(struct node *n)
{
	struct members *m = &n->ground.members;
	struct cluster_member *oldest = NULL;

	if (m->n_nonmembers < MEMBERS_NONMEMBERS)
		return &m->nonmembers[m->n_nonmembers++];
	for (size_t i = 0; i < m->n_nonmembers; i++) {
		struct cluster_member *g = &m->nonmembers[i];
		if (!g->is_connected &&
		    (!oldest || g->reached_us < oldest->reached_us))
			oldest = g;
	}
	if (oldest)
		wire_remove_peer(n->ground.wire, oldest->facts.id);
	return oldest;
}

static struct cluster_member *invite(struct node *n,
				     const struct wire_peer *peer)
{
	struct cluster_member *nonmember = place_nonmember(n);

	if (!nonmember)
		return NULL;
	member_init(n, nonmember, peer->id, peer->name);
	nonmember->facts.is_blank = true;
	if (dial(n, nonmember, peer))
		return nonmember;
	drop_nonmember(&n->ground.members, nonmember);
	return NULL;
}

void peer_list_welcome(struct node *n, const struct wire_peer *stranger,
		       const struct wire_hello *hello)
{
	struct cluster_member *known =
		members_find_peer(&n->ground.members, stranger->id);

	if (stranger->id != node_config_id(stranger->name) ||
	    !stranger->host[0] || (known && known->peer.host[0]))
		return;
	struct cluster_member *m = known ? known : invite(n, stranger);
	if (!m || (known && !dial(n, m, stranger)))
		return;
	/* Not proven, and enough to make a blank node wait for the proof. */
	m->facts.is_blank = hello->is_blank;
	log_event(LOG_INFO, "stranger_knocked", "node=%s address=%s", m->name,
		  LOG_Q(m->address));
}

static bool is_taken_address(const struct members *m,
			     const struct wire_peer *peer)
{
	for (size_t i = 0; i < m->n; i++) {
		if (is_same_address(&m->list[i].peer, peer))
			return true;
	}
	return false;
}

/* All whom this node knows as members may have been replaced while it was
 * away, and a person may have written the new ones into its file. In a cluster
 * that was founded anew, those of the old one have to hear that. */
static bool invite_seeds(struct node *n, int64_t now_us)
{
	const struct node_config *cfg = &n->ground.config;
	struct members *m = &n->ground.members;
	bool has_changed = false;

	if (!m->cluster.is_refounded &&
	    now_us - members_quorum_us(&n->ground, now_us) < LONELY_US)
		return false;
	for (size_t i = 0; i < cfg->n_members; i++) {
		struct wire_peer seed = peer_of_seed(&cfg->members[i]);
		if (m->n_nonmembers < MEMBERS_NONMEMBERS &&
		    !members_find_peer(m, seed.id) &&
		    !is_taken_address(m, &seed))
			has_changed |= invite(n, &seed) != NULL;
	}
	return has_changed;
}

static void forget_nonmembers(struct node *n, int64_t now_us)
{
	struct members *m = &n->ground.members;

	for (size_t i = m->n_nonmembers; i > 0; i--) {
		struct cluster_member *g = &m->nonmembers[i - 1];
		if (is_reached(n, g))
			g->reached_us = now_us;
		else if (now_us - g->reached_us > NONMEMBER_US ||
			 is_taken_address(m, &g->peer)) {
			wire_remove_peer(n->ground.wire, g->facts.id);
			drop_nonmember(m, g);
		}
	}
}

/* -- the list -------------------------------------------------------------- */
struct roll {
	struct roll_line {
		uint64_t id;
		char name[LIMIT_NAME_BYTES + 1];
		enum membership_role role;
	} lines[LIMIT_NODES];
	size_t n;
};

static struct roll_line *roll_find(struct roll *r, uint64_t id)
{
	for (size_t i = 0; i < r->n; i++) {
		if (r->lines[i].id == id)
			return &r->lines[i];
	}
	return NULL;
}

/* More than fit are known only to a node that lags: those are its non-members.
 */
static void roll_add(struct roll *r, uint64_t id, const char *name,
		     enum membership_role role)
{
	struct roll_line *line = roll_find(r, id);

	if (!line && r->n < LIMIT_NODES) {
		line = &r->lines[r->n++];
		*line = (struct roll_line){.id = id, .role = MEMBERSHIP_GONE};
		snprintf(line->name, sizeof(line->name), "%s", name);
	}
	if (line && role != MEMBERSHIP_GONE)
		line->role = role;
}

static int by_name(const void *a, const void *b)
{
	const struct roll_line *x = a, *y = b;

	return strcmp(x->name, y->name);
}

static void roll_call(const struct node *n, struct roll *r)
{
	const struct node_config *cfg = &n->ground.config;
	const struct membership *membership = &n->ground.members.membership;
	struct replica_member conf[LIMIT_NODES];
	size_t count = n->ground.replica ? replica_members(n->ground.replica,
							   conf, LIMIT_NODES)
					 : 0;

	r->n = 0;
	roll_add(r, cfg->id, cfg->name, MEMBERSHIP_GONE);
	for (size_t i = 0; i < count; i++)
		roll_add(r, conf[i].id, conf[i].name,
			 conf[i].role == REPLICA_VOTER ? MEMBERSHIP_VOTER
						       : MEMBERSHIP_STANDBY);
	for (size_t i = 0; i < membership->n; i++) {
		const struct membership_seat *s = &membership->seats[i];
		if (s->is_changing)
			roll_add(r, s->id, s->name, MEMBERSHIP_GONE);
	}
	bool is_in_force = r->lines[0].role != MEMBERSHIP_GONE;
	for (size_t i = 0; !is_in_force && i < cfg->n_members; i++)
		roll_add(r, cfg->members[i].id, cfg->members[i].name,
			 MEMBERSHIP_GONE);
	qsort(r->lines, r->n, sizeof(r->lines[0]), by_name);
}

static bool is_as_listed(const struct members *m, const struct roll *r)
{
	for (size_t i = 0; m->n == r->n && i < r->n; i++) {
		if (m->list[i].facts.id != r->lines[i].id)
			return false;
	}
	return m->n == r->n;
}

/* Its connection stays: it has to hear that it was removed, or it is a member
 * again further on in the log. */
static void unlist(struct node *n, const struct cluster_member *m)
{
	struct cluster_member *nonmember = place_nonmember(n);

	figures_forget(&n->run, m->facts.id);
	remote_checks_lost(&n->run, m->facts.id);
	if (!nonmember) {
		wire_remove_peer(n->ground.wire, m->facts.id);
		return;
	}
	member_move(nonmember, m);
	nonmember->role = MEMBERSHIP_GONE;
}

static void enlist(struct node *n, const struct roll_line *line,
		   struct cluster_member *out)
{
	struct members *m = &n->ground.members;
	struct cluster_member *known = members_find_peer(m, line->id);
	struct wire_peer addresses[2];

	if (known) {
		member_move(out, known);
		if (!members_find(m, line->id))
			drop_nonmember(m, known);
		return;
	}
	member_init(n, out, line->id, line->name);
	if (list_addresses(n, line->id, addresses))
		dial(n, out, &addresses[0]);
}

static void relist(struct node *n, struct roll *r)
{
	struct members *m = &n->ground.members;
	struct cluster_member *list = mem_zero(LIMIT_NODES, sizeof(*list));

	for (size_t i = 0; i < r->n; i++)
		enlist(n, &r->lines[i], &list[i]);
	for (size_t i = 0; i < m->n; i++) {
		if (!roll_find(r, m->list[i].facts.id))
			unlist(n, &m->list[i]);
	}
	m->n = r->n;
	for (size_t i = 0; i < m->n; i++) {
		member_move(&m->list[i], &list[i]);
		if (list[i].facts.id == n->ground.config.id)
			m->self = i;
	}
	free(list);
}

void peer_list_init(struct node *n)
{
	const struct node_config *cfg = &n->ground.config;
	struct members *m = &n->ground.members;

	CHECK(cfg->n_members <= LIMIT_NODES);
	m->n = cfg->n_members;
	for (size_t i = 0; i < m->n; i++) {
		struct wire_peer seed = peer_of_seed(&cfg->members[i]);
		member_init(n, &m->list[i], seed.id, seed.name);
		set_address(n, &m->list[i], &seed);
		if (seed.id == cfg->id)
			m->self = i;
	}
}

bool peer_list_turn(struct node *n)
{
	struct members *m = &n->ground.members;
	int64_t now_us = ground_now_us(&n->ground);
	struct roll r;

	roll_call(n, &r);
	bool has_changed = !is_as_listed(m, &r);
	if (has_changed)
		relist(n, &r);
	for (size_t i = 0; i < m->n; i++) {
		struct cluster_member *member = &m->list[i];
		if (member->role != r.lines[i].role)
			assign_hurry(&n->run);
		member->role = r.lines[i].role;
		if (is_reached(n, member))
			member->reached_us = now_us;
		else
			has_changed |= try_other_address(n, member);
	}
	forget_nonmembers(n, now_us);
	return invite_seeds(n, now_us) || has_changed;
}
