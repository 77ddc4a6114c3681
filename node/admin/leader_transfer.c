#include <stdio.h>

#include "cluster/core/control/command.h"
#include "node/admin/admin.h"

enum {
	FORWARD_LEVEL =
		4, /* the cluster feature version that forwarding needs */
	FORWARD_US = 3 * 1000 * 1000 /* less than synodctl's default timeout */
};

static void answer_transfer(struct admin *admin, struct door_request *request)
{
	Synod__Admin__TransferResponse body;

	locality_keep_leader(admin->run);
	synod__admin__transfer_response__init(&body);
	body.to = command_text(members_name(&admin->ground->members,
					    admin->ground->view.leader_id));
	body.term = admin->ground->view.term;
	admin_reply(request, &body.base);
}

/* An older leader ignores a forwarded request. */
static void refuse_follower(struct admin *admin, struct door_request *request)
{
	struct cluster_member *leader = members_find(
		&admin->ground->members, admin->ground->view.leader_id);
	char hint[512];

	if (!leader) {
		admin_refuse(request, ERR_NO_LEADER,
			     "the cluster currently has no leader",
			     "try again when `synodctl status` shows a leader");
		return;
	}
	snprintf(hint, sizeof(hint), "connect to the leader: %s (%s)",
		 leader->name, leader->address);
	admin_refuse(request, ERR_NOT_LEADER, "this node is not the leader",
		     hint);
}

static bool can_forward(const struct admin *admin)
{
	const struct ground *g = admin->ground;

	return g->view.leader_id && g->members.level >= FORWARD_LEVEL;
}

/* The leader does not answer, so what it would refuse is refused here. */
static int forward_transfer(struct admin *admin,
			    const struct cluster_member *to, struct err *e)
{
	const struct replica_view *view = &admin->ground->view;

	if (to && to->role != MEMBERSHIP_VOTER)
		return err_set(
			e, ERR_INVALID,
			"leadership can only be transferred to another voter; "
			"choose one from synodctl node list, or promote the member first");
	admin->forwarded.term = view->term;
	admin->forwarded.from = view->leader_id;
	admin->forwarded.to = to ? to->facts.id : 0;
	admin->forwarded.until_us = ground_now_us(admin->ground) + FORWARD_US;
	figures_ask_transfer(admin->run, admin->forwarded.to);
	return 0;
}

static int begin_transfer(struct admin *admin, const struct cluster_member *to,
			  struct err *e)
{
	if (admin->transfer)
		return err_set(e, ERR_BUSY,
			       "a leadership transfer is already in progress; "
			       "try again when it has ended");
	if (admin->ground->view.state != REPLICA_LEADER)
		return forward_transfer(admin, to, e);
	return replica_transfer(admin->ground->replica, to ? to->facts.id : 0,
				e);
}

static void admin_transfer(struct admin *admin, struct door_request *request,
			   const Synod__Admin__Request *asked)
{
	const Synod__Admin__TransferRequest *body = asked->transfer;
	struct ground *ground = admin->ground;
	struct cluster_member *to = NULL;
	struct err e = {0};

	if (body->to[0] && !(to = admin_member_named(admin, body->to))) {
		admin_refuse_unknown(request, "member", body->to,
				     "synodctl node list");
		return;
	}
	if (ground->phase != NODE_RUNNING ||
	    (ground->view.state != REPLICA_LEADER && !can_forward(admin))) {
		refuse_follower(admin, request);
		return;
	}
	if (to && to->facts.id == ground->view.leader_id) {
		answer_transfer(admin, request); /* it leads already */
		return;
	}
	const bool is_reachable = to && (to->is_connected ||
					 to == members_self(&ground->members));

	if (to && (!is_reachable || to->is_quarantined)) {
		admin_refuse(request, ERR_BUSY,
			     is_reachable ? "the member is being rebuilt"
					  : "the member is not connected",
			     "synodctl node list");
		return;
	}
	if (begin_transfer(admin, to, &e))
		admin_refuse(request, e.code, e.text, NULL);
	else
		admin->transfer = request;
}

const struct request_type request_transfer = {
	.body = SYNOD__ADMIN__REQUEST__BODY_TRANSFER,
	.handle = admin_transfer,
	.rules = {{.role = ROLE_OPERATOR,
		   .audit = AUDIT_BEFORE_OR_LATER,
		   .fields = "to"}},
};

void admin_transfer_turn(struct admin *admin, int64_t now_us)
{
	const struct ground *g = admin->ground;
	uint64_t to = 0;

	/* If this fails, the request times out on the node that forwarded it.
	 */
	if (g->phase == NODE_RUNNING && g->view.state == REPLICA_LEADER &&
	    figures_take_transfer(admin->run, &to))
		(void)replica_transfer(g->replica, to, NULL);
	if (!admin->forwarded.term)
		return;
	const bool is_done =
		g->view.term > admin->forwarded.term && g->view.leader_id &&
		(admin->forwarded.to
			 ? g->view.leader_id == admin->forwarded.to
			 : g->view.leader_id != admin->forwarded.from);

	if (is_done || now_us >= admin->forwarded.until_us)
		admin_transferred(admin, is_done ? 0 : ERR_TIMEOUT);
}

void admin_transferred(struct admin *admin, int code)
{
	struct door_request *request = admin->transfer;

	admin->transfer = NULL;
	admin->forwarded.term = 0;
	if (!request)
		return;
	if (code) {
		admin_refuse(request, code,
			     "the other node did not become leader in time",
			     "synodctl node list");
		return;
	}
	replica_view(admin->ground->replica, &admin->ground->view);
	answer_transfer(admin, request);
}
