/* On the leader, moves the Raft configuration toward the desired membership. No
 * progress is remembered: each step is computed afresh
 * (cluster/core/members/membership.h). */
#include <stdio.h>

#include "base/log.h"
#include "base/phrase.h"
#include "node/node.h"
#include "node/run/membership_status.h"
#include "proto/level.h"

enum {
	LOOK_US = 20 * 1000,
	AGAIN_US = 200 * 1000,
	SPREAD_US = 1000 * 1000,
	/* A member that has asked for its own removal learns meanwhile that the
	 * wish counts: once it is out, it gets no more of the log. */
	BEGIN_US = 100 * 1000,
};

static void on_settled(void *room, void *ctx, int code, uint64_t index)
{
	struct node *n = room;

	n->lead.is_settling = false;
}

static int propose_membership(struct node *n, const struct membership *r,
			      const char *text, struct err *e)
{
	struct membership_command c;

	membership_command(r, text, clock_wall_us(&n->ground.clock), &c);
	int rc = admin_propose(&n->admin, &c.body.base,
			       (struct submission){on_settled, n, NULL}, e);
	n->lead.is_settling = rc == 0;
	return rc;
}

static int settle(struct node *n, struct membership *r, struct err *e)
{
	char text[CONTROL_EVENT_TEXT_MAX] = "the members are";

	membership_settle(r);
	for (size_t i = 0; i < r->n; i++)
		phrase_add(text, sizeof(text), "%s %s%s", i ? "," : "",
			   r->seats[i].name,
			   r->seats[i].want == MEMBERSHIP_VOTER ? ""
								: " (standby)");
	return propose_membership(n, r, text, e);
}

static int take_step(struct node *n, struct membership *r,
		     struct membership_step step, struct err *e)
{
	struct replica *replica = n->ground.replica;
	struct replica_member m = {.id = r->seats[step.seat].id,
				   .role = REPLICA_STANDBY};

	snprintf(m.name, sizeof(m.name), "%s", r->seats[step.seat].name);
	switch (step.kind) {
	case MEMBERSHIP_STEP_ADD:
		return replica_add(replica, &m, e);
	case MEMBERSHIP_STEP_PROMOTE:
		return replica_assign(replica, m.id, REPLICA_VOTER, e);
	case MEMBERSHIP_STEP_DEMOTE:
		return replica_assign(replica, m.id, REPLICA_STANDBY, e);
	case MEMBERSHIP_STEP_REMOVE:
		return replica_remove(replica, m.id, e);
	case MEMBERSHIP_STEP_HAND_OVER:
		return replica_transfer(replica, r->seats[step.heir].id, e);
	case MEMBERSHIP_STEP_SETTLE:
		return settle(n, r, e);
	case MEMBERSHIP_STEP_CANCEL:
		membership_spread_cancel(r);
		return propose_membership(
			n, r,
			"the exchange of a voter was canceled because the standby is not responding",
			e);
	default:
		return 0;
	}
}

/* A new leader's state may lack a membership that was committed before: it
 * would undo steps that were taken by that one. */
static bool may_step(struct node *n)
{
	const struct replica_view *v = &n->ground.view;

	if (!n->lead.inherited_index)
		n->lead.inherited_index = v->commit_index;
	return n->ground.state_done >= n->lead.inherited_index &&
	       !v->is_changing && !v->is_conf_open && !n->lead.is_settling &&
	       !n->admin.transfer;
}

static void spread_voters(struct node *n)
{
	char text[CONTROL_EVENT_TEXT_MAX] = "spreading the voters over zones:";
	const char *zones[LIMIT_NODES];
	struct err e = {0};
	struct seats s;

	seats_read(&n->run, &s);
	for (size_t i = 0; i < s.membership.n; i++) {
		zones[i] = locality_zone(&n->run, s.membership.seats[i].id);
		s.facts[i].is_up &=
			locality_is_steady(&n->run, s.membership.seats[i].id);
	}
	if (!membership_spread(&s.membership, s.facts, zones))
		return;
	for (size_t i = 0, told = 0; i < s.membership.n; i++) {
		const struct membership_seat *seat = &s.membership.seats[i];

		if (seat->is_changing)
			phrase_add(text, sizeof(text), "%s %s %s (zone %s)",
				   told++ ? "," : "",
				   seat->want == MEMBERSHIP_VOTER ? "promote"
								  : "demote",
				   seat->name, zones[i]);
	}
	if (propose_membership(n, &s.membership, text, &e) == 0)
		log_event(LOG_INFO, "members_step", "what=%s", LOG_Q(text));
}

int64_t lead_membership(struct node *n)
{
	char text[SEATS_TEXT_BYTES];
	struct err e = {0};
	struct seats s;

	if (!ground_leads(&n->ground))
		return INT64_MAX;
	int64_t now_us = ground_now_us(&n->ground);
	if (n->lead.membership_index != n->ground.members.membership.index) {
		n->lead.membership_index = n->ground.members.membership.index;
		n->lead.step_us = now_us + BEGIN_US;
	}
	if (now_us < n->lead.step_us)
		return n->lead.step_us - now_us;
	if (!membership_is_changing(&n->ground.members.membership)) {
		n->lead.step_us = now_us + SPREAD_US;
		if (n->ground.members.level >= LEVEL_ZONES && may_step(n))
			spread_voters(n);
		return n->lead.is_settling ? LOOK_US : SPREAD_US;
	}
	n->lead.step_us = now_us + LOOK_US;
	if (!may_step(n))
		return LOOK_US;
	peers_turn(n);
	seats_read(&n->run, &s);
	struct membership_step step = membership_step(&s.membership, s.facts);
	seats_tell(&s, step, text);
	if (step.kind != n->lead.step_kind)
		log_event(LOG_INFO, "members_step", "what=%s", LOG_Q(text));
	n->lead.step_kind = step.kind;
	if (take_step(n, &s.membership, step, &e)) {
		log_event(
			e.code == ERR_BUSY ? LOG_DEBUG : LOG_WARN,
			"members_step_failed",
			"what=%s why=%s next=\"Synod retries the membership change; "
			"if this recurs, run synodctl status\"",
			LOG_Q(text), LOG_Q(e.text));
		n->lead.step_us = now_us + AGAIN_US;
	}
	return 0; /* the replica has its turn first */
}
