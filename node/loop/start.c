
#include <string.h>
#include <unistd.h>

#include "base/budget.h"
#include "base/check.h"
#include "base/log.h"
#include "base/rng.h"
#include "cluster/store/file.h"
#include "node/config/markers.h"
#include "node/ground/routine.h"
#include "node/loop/retention.h"
#include "node/node.h"

/* How a node gets its first log entry. Every founding member writes the same
 * entry 1, made of the member list; so it does not matter who does it first,
 * and one that joins later may write it as well: it is committed by definition.
 * What differs is whose memory is trusted (admission.h). A node that cannot
 * know that its list is the founding one begins with an empty log. */

static struct blob *founding_entry(const struct node *n)
{
	struct replica_member members[LIMIT_NODES] = {0};

	for (size_t i = 0; i < n->ground.config.n_members; i++) {
		members[i].id = n->ground.config.members[i].id;
		snprintf(members[i].name, sizeof(members[i].name), "%s",
			 n->ground.config.members[i].name);
		members[i].role = REPLICA_VOTER;
	}
	return replica_first_entry(members, n->ground.config.n_members);
}

static void facts_of(const struct node *n, struct admission_member *out)
{
	for (size_t i = 0; i < n->ground.members.n; i++)
		out[i] = n->ground.members.list[i].facts;
}

/* Of the peers that are there and tell a cluster's id. */
struct offers {
	const struct cluster_member *first;
	const struct cluster_member
		*rival;                    /* tells another id than the first */
	const struct cluster_member *host; /* takes this node as a member */
};

static struct offers offers_of(const struct members *m)
{
	struct offers o = {0};

	for (size_t i = 0; i < m->n + m->n_nonmembers; i++) {
		const struct cluster_member *peer =
			i < m->n ? &m->list[i] : &m->nonmembers[i - m->n];
		if (!peer->facts.has_cluster ||
		    !(peer->facts.is_heard || peer->is_connected))
			continue;
		if (!o.first)
			o.first = peer;
		if (memcmp(peer->cluster_id, o.first->cluster_id,
			   CLUSTER_ID_BYTES) != 0)
			o.rival = peer;
		if (peer->takes_us_as_member)
			o.host = peer;
	}
	return o;
}

static void tell_rivals(struct node *n, const struct offers *o)
{
	if (o->rival && !n->has_two_clusters)
		log_event(
			LOG_WARN, "two_clusters", "one=%s other=%s text=%s",
			o->first->name, o->rival->name,
			LOG_Q("these nodes belong to different clusters with the same name, "
			      "so this node joins neither; "
			      "stop the nodes of the old cluster"));
	n->has_two_clusters = o->rival != NULL;
}

/* Gives the marker's path, if it exists. */
static bool may_bootstrap(const struct node *n, char path[FILE_PATH_MAX])
{
	return file_path(path, n->ground.config.data, MARKER_BOOTSTRAP, NULL) ==
		       0 &&
	       file_exists(path);
}

static struct admission_scene scene_of(struct node *n, const struct offers *o)
{
	const struct members *m = &n->ground.members;
	int64_t now_us = ground_now_us(&n->ground);
	char marker[FILE_PATH_MAX];
	struct admission_scene scene = {
		.quiet_ms = (now_us - m->news_us) / 1000,
		.up_ms = (now_us - n->listening_us) / 1000,
		.must_join =
			n->ground.config.must_join && !may_bootstrap(n, marker),
		.is_invited = o->host != NULL,
		.has_rivals = o->rival != NULL,
		.knows_cluster =
			peers_hello(n).has_cluster_id || n->has_heard_cluster};

	for (size_t i = 0; i < m->n_nonmembers; i++) {
		scene.has_mute |= !m->nonmembers[i].facts.is_blank;
	}
	for (size_t i = 0; i < m->n; i++) {
		const struct admission_member *f = &m->list[i].facts;
		scene.has_mute |=
			!f->is_heard && wire_is_mute(n->ground.wire, f->id);
	}
	return scene;
}

/* With the id the others know that no other entry 1 stands in its log. */
static void begin_empty(struct node *n, const struct cluster_member *host)
{
	struct err e = {0};

	if (store_dir_set_cluster(n->dir, host->cluster_id, &e))
		ground_fail(&n->ground, &e);
	else
		log_reset(n->ground.log, 0, 0, NODE_TICKET_START);
}

void start_consider(struct node *n)
{
	struct admission_member facts[LIMIT_NODES];

	if (n->ground.phase != NODE_BLANK)
		return;
	facts_of(n, facts);
	struct offers offers = offers_of(&n->ground.members);
	tell_rivals(n, &offers);
	struct admission_scene scene = scene_of(n, &offers);
	enum admission_start start = admission_begin(
		facts, n->ground.members.n, n->ground.members.self, &scene);
	if (start == ADMISSION_WAIT)
		return;
	n->is_founder = start == ADMISSION_FOUND;
	/* Pinned now, while the facts are those of the decision; they count
	 * only once the directory is in use. */
	for (size_t i = 0; i < n->ground.members.n; i++) {
		struct admission_member *f = &n->ground.members.list[i].facts;
		if (n->is_founder && admission_pins(facts, n->ground.members.n,
						    n->ground.members.self, i))
			f->pinned = f->incarnation;
	}
	log_event(LOG_INFO, n->is_founder ? "cluster_found" : "cluster_join",
		  "cluster=%s members=%zu", n->ground.config.cluster,
		  n->ground.members.n);
	n->ground.phase = NODE_STARTING;
	/* A crash may have left an entry 1 behind; nobody has seen it. */
	if (start == ADMISSION_FOLLOW) {
		CHECK(offers.host != NULL);
		begin_empty(n, offers.host);
		return;
	}
	n->first_entry = founding_entry(n);
	struct log_entry first = {.index = 1,
				  .term = 1,
				  .type = LOG_CHANGE,
				  .data = n->first_entry->data,
				  .len = n->first_entry->len};
	log_reset(n->ground.log, 0, 0, 0);
	log_append(n->ground.log, &first, 1, NODE_TICKET_START);
}

static int take_into_use(struct node *n, struct err *e)
{
	uint64_t term, vote;

	hard_state_get(n->hard, &term, &vote);
	if (term == 0 && hard_state_set(n->hard, 1, 0, e))
		return e->code;
	for (size_t i = 0; i < n->ground.members.n; i++) {
		const struct admission_member *f =
			&n->ground.members.list[i].facts;
		if (f->pinned &&
		    store_dir_pin_peer(n->dir, f->id, f->pinned, e))
			return e->code;
	}
	/* Last: from here on this directory votes and stores for others. */
	return store_dir_set_in_use(n->dir, e);
}

void start_written(struct node *n)
{
	struct err e = {0};

	CHECK(n->ground.phase == NODE_STARTING);
	blob_unref(n->first_entry);
	n->first_entry = NULL;
	members_self(&n->ground.members)->facts.is_blank = false;
	if (take_into_use(n, &e) || start_replica(n, &e))
		ground_fail(&n->ground, &e);
}

/* -- the replica ----------------------------------------------------------- */
static void on_fate(void *ctx, uint64_t tag, int code, uint64_t index)
{
	struct node *n = ctx;

	stats_fate(&n->ground.stats, code);
	/* The replica closes last and tells of what was left. Only the runner
	 * still holds something for that; all who asked have their answers. */
	if (n->is_closing && !(tag & NODE_TAG_TASK))
		return;
	if (tag & NODE_TAG_OWN)
		lead_fate(n, tag, code);
	else if (tag & NODE_TAG_TASK)
		runner_fate(&n->run, tag, code, index);
	else if (tag & NODE_TAG_ASSIGN)
		assign_fate(&n->run, tag, code);
	else if (tag & NODE_TAG_ADMIN)
		submissions_fate(&n->ground, tag, code, index);
	else
		admin_fate(&n->admin, tag, code, index);
}

static void on_changed(void *ctx)
{
	struct node *n = ctx;
	struct replica_view before = n->ground.view;

	replica_view(n->ground.replica, &n->ground.view);
	lead_changed(n, &before);
}

static void on_confirmed(void *ctx, uint64_t peer, int64_t took_us)
{
	struct node *n = ctx;

	stats_confirmed(&n->ground, peer, took_us);
	detector_note_trip(&n->run.liveness.timing, took_us,
			   ground_now_us(&n->ground));
}

static void on_transferred(void *ctx, int code)
{
	struct node *n = ctx;

	if (n->ground.phase == NODE_LEAVING)
		stop_transferred(n, code);
	else
		admin_transferred(&n->admin, code);
}

static void on_fatal(void *ctx, const char *why)
{
	struct node *n = ctx;

	ground_fatal(&n->ground, ground_exit_code(ERR_CORRUPT), "%s", why);
}

int start_replica(struct node *n, struct err *e)
{
	char marker[FILE_PATH_MAX];
	uint64_t seed;

	if (may_bootstrap(n, marker) && unlink(marker))
		return file_error(e, "remove", marker);
	rng_entropy(&seed, sizeof(seed));
	struct replica_config cfg = {
		.id = n->ground.config.id,
		.boot = n->ground.boot,
		.election_ms = (unsigned)n->ground.config.raft.election_ms,
		.heartbeat_ms = (unsigned)n->ground.config.raft.heartbeat_ms,
		.proposal_ms = LIMIT_PROPOSAL_MS,
		.cache_bytes = budget_bytes(LIMIT_RAFT_CACHE_BYTES),
		.clock = n->ground.clock,
		.seed = seed,
		.disk = port_disk(n),
		.net = port_net(n),
		.is_vital = retention_is_vital,
		.max_delay_us = routine_max_delay_us,
		.events = {.ctx = n,
			   .fate = on_fate,
			   .changed = on_changed,
			   .transferred = on_transferred,
			   .confirmed = on_confirmed,
			   .fatal = on_fatal},
	};
	if (replica_open(&n->ground.replica, &cfg, e))
		return e->code;
	n->ground.phase = NODE_RUNNING;
	assign_open(&n->run);
	peers_read_state(n);
	peers_refresh(n); /* quarantine before the first message */
	if (replica_start(n->ground.replica, e))
		return e->code;
	peers_turn(n); /* now the configuration is known */
	for (size_t i = 0; i < n->ground.members.n; i++) {
		struct cluster_member *member = &n->ground.members.list[i];
		if (i != n->ground.members.self && member->is_connected)
			replica_peer_up(n->ground.replica, member->facts.id);
	}
	replica_view(n->ground.replica, &n->ground.view);
	return 0;
}
