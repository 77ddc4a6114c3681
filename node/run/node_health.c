#include "node/run/node_health.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/statvfs.h>

#include "base/log.h"
#include "cluster/core/control/command.h"
#include "node/run/running.h"

enum {
	LOOK_US = 500 * 1000,
	/* Between two tries to give the lead away. */
	HAND_OVER_US = 5 * 1000 * 1000,
	/* Peers dial again and again: so long without a refusal, it is over. */
	AUTH_QUIET_US = 10 * 1000 * 1000,
	/* Stores reserve this share of a small quota ahead. */
	RESERVE_SHARE = 8,
};

void fitness_open(struct running *run)
{
	const struct node_config *cfg = &run->ground->config;
	struct fitness *c = &run->fitness;

	synod__peer__fitness__init(&c->told);
	for (size_t i = 0; i < cfg->n_members; i++) {
		if (cfg->members[i].id == cfg->id)
			config_value_put_address(&cfg->members[i].address,
						 c->address);
	}
	c->told.address = c->address;
	c->told.founds_alone = cfg->n_members == 1 && !cfg->must_join;
	c->told.data = command_text(run->ground->config.data);
	c->told.file_adds = c->file_adds;
	c->told.file_lacks = c->file_lacks;
}

const Synod__Peer__Fitness *fitness_of(struct running *run,
				       const struct cluster_member *m)
{
	if (m == members_self(&run->ground->members))
		return &run->fitness.told;
	return figures_fitness(run, m->facts.id);
}

/* -- the disk -------------------------------------------------------------- */
/* The directory and its stores may be on three disks: the fullest counts. */
static void look_at_disk(struct running *run)
{
	Synod__Peer__Fitness *told = &run->fitness.told;
	uint64_t low_bytes = 0;
	struct statvfs disk;

	/* Some file systems have no figures. */
	if (statvfs(run->ground->config.data, &disk) || disk.f_blocks == 0)
		return;
	told->disk_free_bytes = (uint64_t)disk.f_frsize * disk.f_bavail;
	for (size_t i = 0; told->supply && i < told->supply->n_stores; i++) {
		const Synod__Supply__Store *s = told->supply->stores[i];
		low_bytes += s->limit_bytes / RESERVE_SHARE;
		if (s->disk_bytes && s->disk_free_bytes < told->disk_free_bytes)
			told->disk_free_bytes = s->disk_free_bytes;
	}
	if (low_bytes > LIMIT_DISK_LOW_BYTES)
		low_bytes = LIMIT_DISK_LOW_BYTES;
	told->is_disk_low = told->disk_free_bytes < low_bytes;
}

void fitness_set_disk_full(struct running *run, bool is_full)
{
	Synod__Peer__Fitness *told = &run->fitness.told;

	if (!told->is_disk_full == !is_full)
		return;
	told->is_disk_full = is_full;
	look_at_disk(run);
	atomic_store(&run->figures.has_news, true);
	assign_hurry(run);
}

/* A node of a version that does not tell is believed to have some. */
static bool has_room(struct running *run, struct cluster_member *m)
{
	const Synod__Peer__Fitness *c = fitness_of(run, m);

	return assign_is_heard(run, m) && !m->is_quarantined &&
	       (!c || (!c->is_disk_full && !c->is_disk_low));
}

/* A voter that has room, if there is a quorum of such. */
static struct cluster_member *find_relief(struct running *run)
{
	struct replica_member list[LIMIT_NODES];
	size_t count = replica_members(run->ground->replica, list, LIMIT_NODES);
	size_t n_voters = 0, n_roomy = 0;
	struct cluster_member *best = NULL;

	for (size_t i = 0; i < count; i++) {
		struct cluster_member *m =
			members_find(&run->ground->members, list[i].id);
		if (list[i].role != REPLICA_VOTER)
			continue;
		n_voters++;
		if (!m || !has_room(run, m))
			continue;
		n_roomy++;
		if (!best ||
		    replica_match(run->ground->replica, m->facts.id) >
			    replica_match(run->ground->replica, best->facts.id))
			best = m;
	}
	return n_roomy * 2 > n_voters ? best : NULL;
}

bool fitness_is_relieved(struct running *run, const struct cluster_member *m)
{
	const Synod__Peer__Fitness *c = fitness_of(run, m);

	return run->ground->replica && c && c->is_disk_full && find_relief(run);
}

/* A leader without room refuses what all others propose. */
static void hand_over(struct running *run, bool is_transferring, int64_t now_us)
{
	struct fitness *c = &run->fitness;

	if (!c->told.is_disk_full || run->ground->phase != NODE_RUNNING ||
	    run->ground->view.state != REPLICA_LEADER || is_transferring ||
	    now_us < c->hand_over_us)
		return;
	struct cluster_member *to = find_relief(run);
	struct err e = {0};
	if (!to || replica_transfer(run->ground->replica, to->facts.id, &e))
		return;
	c->hand_over_us = now_us + HAND_OVER_US;
	log_event(
		LOG_WARN, "lead_given_away",
		"to=%s why=disk_full next=\"this node is transferring leadership; "
		"free some space on its disk\"",
		to->name);
}

/* -- the node file --------------------------------------------------------- */
static void add_name(char names[FITNESS_NAMES_BYTES], const char *name)
{
	size_t len = strlen(names);

	snprintf(names + len, FITNESS_NAMES_BYTES - len, "%s%.*s",
		 len ? ", " : "", (int)LIMIT_NAME_BYTES, name);
}

static bool is_in_file(const struct node_config *cfg, uint64_t id)
{
	for (size_t i = 0; i < cfg->n_members; i++) {
		if (cfg->members[i].id == id)
			return true;
	}
	return false;
}

static void look_at_members(struct running *run)
{
	struct fitness *c = &run->fitness;
	struct replica_member list[LIMIT_NODES];
	size_t count = replica_members(run->ground->replica, list, LIMIT_NODES);
	const struct node_config *cfg = &run->ground->config;
	bool was_said = c->file_adds[0] || c->file_lacks[0];

	c->file_adds[0] = c->file_lacks[0] = '\0';
	for (size_t i = 0; i < count; i++) {
		if (!is_in_file(cfg, list[i].id))
			add_name(c->file_lacks, list[i].name);
	}
	for (size_t i = 0; count && i < cfg->n_members; i++) {
		const struct node_member *m = &cfg->members[i];
		size_t at = 0;
		while (at < count && list[at].id != m->id)
			at++;
		if (at == count)
			add_name(c->file_adds, m->name);
	}
	if (!was_said && (c->file_adds[0] || c->file_lacks[0]))
		log_event(
			run->ground->members.membership.index ? LOG_INFO
							      : LOG_WARN,
			"members_differ",
			"config=%s adds=%s lacks=%s next=\"the node file does not change the membership; "
			"correct the file, or use synodctl node add or node remove\"",
			LOG_Q(run->ground->config_path), LOG_Q(c->file_adds),
			LOG_Q(c->file_lacks));
}

bool fitness_is_misplaced(struct running *run, const struct cluster_member *m,
			  char recorded[CONFIG_VALUE_TEXT_MAX])
{
	const struct membership_seat *s =
		membership_find(&run->ground->members.membership, m->facts.id);
	const Synod__Peer__Fitness *c = fitness_of(run, m);

	if (!s || !s->host[0] || s->want == MEMBERSHIP_GONE || !c ||
	    !c->address[0])
		return false;
	config_value_put_address(&(struct config_address){s->host, s->port},
				 recorded);
	return strcasecmp(recorded, c->address) != 0;
}

/* -- peers ----------------------------------------------------------------- */
static void look_at_refusals(struct running *run)
{
	const struct members *m = &run->ground->members;
	char *known = run->fitness.refusal, text[FITNESS_REFUSAL_BYTES];
	struct wire_refusal r;

	for (size_t i = 0; i < m->n; i++) {
		const char *name = m->list[i].name;

		if (!wire_refusal_of(run->ground->wire, m->list[i].facts.id,
				     &r))
			continue;
		snprintf(text, sizeof text, "%.63s (%s): %s", name, r.reason,
			 r.text);
		if (strcmp(text, known) != 0)
			log_event(LOG_ERROR, "refused_by_peer",
				  "peer=%s reason=%s text=%s", name,
				  LOG_Q(r.reason), LOG_Q(r.text));
		snprintf(known, FITNESS_REFUSAL_BYTES, "%s", text);
		return;
	}
	known[0] = '\0';
}

static void look_at_peers(struct running *run)
{
	struct fitness *c = &run->fitness;
	bool was_said = c->shunned_by[0];

	c->shunned_by[0] = c->unresolved[0] = '\0';
	for (size_t i = 0; i < run->ground->members.n; i++) {
		const struct cluster_member *m = &run->ground->members.list[i];
		if (wire_is_shunned(run->ground->wire, m->facts.id))
			add_name(c->shunned_by, m->name);
		if (!wire_has_address(run->ground->wire, m->facts.id))
			add_name(c->unresolved, m->name);
	}
	if (!was_said && c->shunned_by[0] && !c->refusal[0])
		log_event(
			LOG_WARN, "peers_do_not_speak", "members=%s why=%s",
			LOG_Q(c->shunned_by),
			LOG_Q("these nodes are running but reject this node or cannot reach it; "
			      "search their logs for wire_refused"));
}

static void look_at_handshakes(struct running *run, int64_t now_us)
{
	struct fitness *c = &run->fitness;
	struct wire_stats w = {0};

	wire_stats(run->ground->wire, &w);
	if (w.auth_failures > c->n_auth_failures)
		c->auth_failed_us = now_us;
	c->n_auth_failures = w.auth_failures;
	bool is_refusing =
		c->auth_failed_us && now_us - c->auth_failed_us < AUTH_QUIET_US;
	if (is_refusing && !c->told.refuses_certificates)
		log_event(
			LOG_WARN, "handshakes_fail", "why=%s",
			LOG_Q("the certificate of this node or of a peer could not be verified; "
			      "check that each is signed by a CA in tls.ca on all nodes"));
	c->told.refuses_certificates = is_refusing;
}

/* A change of members waits for what is said here. */
static void look_at_log(struct running *run)
{
	Synod__Peer__Fitness *told = &run->fitness.told;
	struct log_bounds bounds;

	log_bounds(run->ground->log, &bounds);
	told->first_index = bounds.first_index;
	told->applied_index = run->ground->state_done;
	if (membership_is_changing(&run->ground->members.membership))
		atomic_store(&run->figures.has_news, true);
}

void fitness_turn(struct running *run, bool is_transferring, int64_t now_us)
{
	look_at_log(run);
	link_monitor_turn(run, now_us);
	if (now_us < run->fitness.look_us)
		return;
	run->fitness.look_us = now_us + LOOK_US;
	look_at_disk(run);
	look_at_handshakes(run, now_us);
	look_at_refusals(run);
	look_at_peers(run);
	if (!run->ground->replica)
		return;
	look_at_members(run);
	hand_over(run, is_transferring, now_us);
}
