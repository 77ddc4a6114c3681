#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "node/loop/systemd_notify.h"
#include "node/node.h"

/* Leaving, in this order: the tasks go to other nodes (run/assign.c proposes it
 * while this node is NODE_LEAVING), so that they run there before they end
 * here; a leader hands over, so that nobody waits for an election; then
 * proposals made here get a moment to learn their fate. */

/* For the tasks; the rest of the time to leave is for the leadership. */
enum { DRAIN_MS = LIMIT_HANDOVER_MS / 2 };

static void begin_leaving(struct node *n)
{
	n->ground.phase = NODE_LEAVING;
	n->drain_until_us =
		ground_now_us(&n->ground) + (int64_t)DRAIN_MS * 1000;
	n->leave_until_us =
		ground_now_us(&n->ground) + (int64_t)LIMIT_HANDOVER_MS * 1000;
	n->has_drained = false;
	assign_hurry(&n->run);
}

void stop_asked(struct node *n, int signum)
{
	if (n->signal) {
		/* Asked twice: whatever is durable is durable. */
		log_event(
			LOG_WARN, "stop_now",
			"signal=%d next=\"a second signal ended the node without a handover; "
			"no committed data is lost\"",
			signum);
		_exit(128 + signum);
	}
	n->signal = signum;
	log_event(LOG_INFO, "stopping", "signal=%d", signum);
	notify_stopping();
	if (!n->ground.replica || n->ground.phase != NODE_RUNNING) {
		n->ground.phase = NODE_STOPPING;
		return;
	}
	const int64_t grace_us =
		secret_store_grace_us(&n->run.runner.secret_store);

	if (grace_us)
		n->leave_from_us = ground_now_us(&n->ground) + grace_us;
	else
		begin_leaving(n);
}

/* The most up-to-date voter that is known to run; 0: there is none. libraft's
 * own choice can be a dead node that had all entries when it died. */
static uint64_t choose_successor(struct node *n)
{
	struct members *m = &n->ground.members;
	uint64_t best = 0, best_index = 0;

	for (size_t i = 0; i < m->n; i++) {
		const struct cluster_member *to = &m->list[i];
		const uint64_t index =
			replica_match(n->ground.replica, to->facts.id);

		if (i == m->self || to->role != MEMBERSHIP_VOTER ||
		    to->is_quarantined || !assign_is_heard(&n->run, to) ||
		    (best && index <= best_index))
			continue;
		best = to->facts.id;
		best_index = index;
	}
	return best;
}

static void hand_over(struct node *n)
{
	const uint64_t to = choose_successor(n);
	struct err e = {0};

	n->has_drained = true;
	/* Fails when there is nobody to take over: then it is an election. */
	n->is_handing_over = n->ground.view.state == REPLICA_LEADER && to &&
			     replica_transfer(n->ground.replica, to, &e) == 0;
}

void stop_transferred(struct node *n, int code)
{
	n->is_handing_over = false;
	log_event(code ? LOG_WARN : LOG_INFO, "handed_over", "to=%s code=%s%s",
		  members_name(&n->ground.members, n->ground.view.leader_id),
		  err_name(code),
		  code ? " next=\"the leadership transfer failed; "
			 "if this node stops, the others elect a leader\""
		       : "");
	if (n->admin.transfer)
		admin_transferred(&n->admin, code);
}

void stop_consider(struct node *n)
{
	/* Nothing is handed over: the other nodes are left behind. */
	if (n->ground.recover_us && n->ground.phase == NODE_RUNNING &&
	    ground_now_us(&n->ground) >= n->ground.recover_us)
		n->ground.phase = NODE_STOPPING;
	if (n->leave_from_us && n->ground.phase == NODE_RUNNING &&
	    ground_now_us(&n->ground) >= n->leave_from_us)
		begin_leaving(n);
	if (n->ground.phase != NODE_LEAVING)
		return;
	if (!n->has_drained) {
		if (assign_is_leaving(&n->run) &&
		    ground_now_us(&n->ground) < n->drain_until_us)
			return;
		hand_over(n);
		return; /* a transfer of before may have to end, too */
	}
	bool is_quiet = !n->is_handing_over && n->ground.view.proposals == 0;
	if (is_quiet || ground_now_us(&n->ground) >= n->leave_until_us)
		n->ground.phase = NODE_STOPPING;
}
