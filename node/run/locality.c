#include "node/run/locality.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "node/run/membership_status.h"
#include "node/run/running.h"
#include "proto/level.h"

enum {
	LOOK_US = 1000 * 1000,
	/* Between two attempts to move the leadership. */
	TRANSFER_US = 60 * 1000 * 1000,
};

_Static_assert((int)NODE_LABELS_MAX <= LOCALITY_LABELS_MAX, "all labels fit");

static const char zone_prefix[] = "zone=";

/* -- labels ---------------------------------------------------------------- */
void locality_set_labels(struct running *run, const struct node_config *cfg)
{
	struct locality *l = &run->locality;
	Synod__Peer__Fitness *told = &run->fitness.told;

	CHECK(cfg->n_labels <= NODE_LABELS_MAX);
	told->zone = command_text("");
	for (size_t i = 0; i < cfg->n_labels; i++) {
		(void)snprintf(l->labels[i], sizeof l->labels[i], "%.63s=%.63s",
			       cfg->labels[i].name, cfg->labels[i].value);
		l->label_list[i] = l->labels[i];
		if (strcmp(cfg->labels[i].name, "zone") == 0)
			told->zone = l->labels[i] + strlen(zone_prefix);
	}
	told->labels = l->label_list;
	told->n_labels = cfg->n_labels;
	atomic_store(&run->figures.has_news, true);
}

const char *locality_zone(struct running *run, uint64_t id)
{
	const struct cluster_member *m =
		members_find(&run->ground->members, id);
	const Synod__Peer__Fitness *told = m ? fitness_of(run, m) : NULL;

	return told ? told->zone : "";
}

void locality_describe(struct running *run, const struct cluster_member *m,
		       struct placement_node *node)
{
	const Synod__Peer__Fitness *told = fitness_of(run, m);

	if (run->ground->members.level < LEVEL_ZONES)
		return;
	node->is_recent = !locality_is_steady(run, m->facts.id);
	if (!told)
		return;
	node->zone = told->zone;
	node->round_trips_us = told->round_trips_us;
	node->n_round_trips = told->n_round_trips_us;
}

/* -- steadiness ------------------------------------------------------------ */
/* 0: the member is not healthy, or has failed since the last look. */
static int64_t healthy_since_us(const struct running *run, uint64_t id)
{
	const struct cluster_member *m =
		members_find(&run->ground->members, id);

	for (size_t i = 0; m && i < LIMIT_NODES; i++) {
		const struct locality_steady *s = &run->locality.steady[i];

		if (s->id == id && s->since_us > m->detector.down_us)
			return s->since_us;
	}
	return 0;
}

bool locality_is_steady(const struct running *run, uint64_t id)
{
	const int64_t since_us = healthy_since_us(run, id);

	return since_us && run->locality.term == run->ground->view.term &&
	       ground_now_us(run->ground) - since_us >= PLACEMENT_CALM_US;
}

static void track_members(struct running *run, const struct seats *s,
			  int64_t now_us)
{
	struct locality *l = &run->locality;
	const struct replica_view *view = &run->ground->view;
	struct locality_steady steady[LIMIT_NODES] = {0};

	for (size_t i = 0; l->term == view->term && i < s->membership.n; i++) {
		const uint64_t id = s->membership.seats[i].id;
		const struct membership_fact *f = &s->facts[i];
		const int64_t since_us = healthy_since_us(run, id);

		if (f->is_up && f->is_admitted && f->has_old_log &&
		    (f->is_leader || replica_match(run->ground->replica, id) >=
					     l->commit_index))
			steady[i] = (struct locality_steady){
				id, since_us ? since_us : now_us};
	}
	memcpy(l->steady, steady, sizeof steady);
	l->term = view->term;
	l->commit_index = view->commit_index;
}

/* -- the leader ------------------------------------------------------------ */
void locality_keep_leader(struct running *run)
{
	run->fitness.told.manual_term = run->ground->view.term;
	atomic_store(&run->figures.has_news, true);
}

/* The former leader reports the operator's choice. The new one remembers it,
 * because the former one is often restarted next. */
static bool is_leader_chosen(struct running *run)
{
	const struct members *m = &run->ground->members;

	for (size_t i = 0; i < m->n; i++) {
		const Synod__Peer__Fitness *told = fitness_of(run, &m->list[i]);

		if (told && told->manual_term == run->ground->view.term) {
			run->fitness.told.manual_term = told->manual_term;
			return true;
		}
	}
	return false;
}

static void move_leader(struct running *run, int64_t now_us)
{
	struct members *m = &run->ground->members;
	struct placement_node nodes[LIMIT_NODES];
	bool voters[LIMIT_NODES] = {0};
	const struct placement_input in = assign_input(run, nodes);

	for (size_t i = 0; i < in.n_nodes; i++)
		voters[i] =
			members_find(m, nodes[i].id)->role == MEMBERSHIP_VOTER;
	const uint64_t to =
		placement_leader(&in, voters, run->ground->config.id);
	struct err e = {0};

	if (!to || replica_transfer(run->ground->replica, to, &e))
		return;
	run->locality.transfer_us = now_us + TRANSFER_US;
	log_event(LOG_INFO, "leader_moving", "to=%s zone=%s why=%s",
		  members_name(m, to), locality_zone(run, to),
		  LOG_Q("all sources are in that zone"));
}

void locality_turn(struct running *run, bool is_transferring, int64_t now_us)
{
	struct locality *l = &run->locality;
	struct seats s;

	if (now_us < l->look_us || !ground_leads(run->ground) ||
	    !run->runner.view)
		return;
	l->look_us = now_us + LOOK_US;
	seats_read(run, &s);
	track_members(run, &s, now_us);
	if (!is_leader_chosen(run) && !is_transferring &&
	    now_us >= l->transfer_us && !membership_is_changing(&s.membership))
		move_leader(run, now_us);
}
