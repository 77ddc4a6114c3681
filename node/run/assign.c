#include "node/run/assign.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/connector.h"
#include "node/run/running.h"

enum { LOOK_US = 1000 * 1000 };

void assign_open(struct running *run)
{
	run->assigner.turn_us = ground_now_us(run->ground);
	liveness_open(run);
}

void assign_hurry(struct running *run)
{
	run->assigner.look_us = 0;
}

/* -- health ---------------------------------------------------------------- */
static bool is_well(struct running *run, struct cluster_member *m)
{
	if (m == members_self(&run->ground->members))
		return run->ground->phase != NODE_LEAVING && !m->is_quarantined;
	return !m->is_quarantined && liveness_judge(run, m) == DETECTOR_WELL;
}

/* A system that stores no checkpoint cannot reject a former owner. Its tasks
 * stay with a suspected node until even the longest lease is over. */
static bool awaits_lease(struct running *run, const struct task *t)
{
	struct members *m = &run->ground->members;
	const struct cluster_member *owner = members_find(m, t->node_id);

	if (!owner || owner == members_self(m) ||
	    liveness_judge(run, owner) != DETECTOR_SUSPECT)
		return false;
	const Synod__Definition__Connection *connection = catalog_connection(
		run->runner.view->catalog, task_connection(t->id));
	const struct connector *type =
		connection ? connectors_find(connection->type) : NULL;

	return !type || !type->traits.stores_checkpoint;
}

static int by_id(const void *a, const void *b)
{
	const struct placement_node *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

/* A silent node counts as healthy until its deadline, which may pass only after
 * the election that its silence has caused. */
static bool has_unconfirmed_peer(struct running *run)
{
	struct members *m = &run->ground->members;

	for (size_t i = 0; i < m->n; i++)
		if (i != m->self && is_well(run, &m->list[i]) &&
		    m->list[i].detector.heard_us < run->ground->election.won_us)
			return true;
	return false;
}

/* Balancing waits for some time after this, whichever leader assigned. It also
 * waits until a new leader knows which nodes are alive, and after a restart of
 * the cluster until the round trips are measured again. */
static int64_t last_assigned_us(struct running *run)
{
	const struct tasks *tasks = &run->runner.view->tasks;
	int64_t last = run->assigner.last_assigned_us;

	if (has_unconfirmed_peer(run) ||
	    ground_now_us(run->ground) - run->ground->started_us <
		    PLACEMENT_CALM_US)
		return clock_wall_us(&run->ground->clock);
	for (size_t i = 0; i < tasks->n; i++) {
		if (tasks->list[i].assigned_us > last)
			last = tasks->list[i].assigned_us;
	}
	return last;
}

struct placement_input assign_input(struct running *run,
				    struct placement_node *nodes)
{
	struct members *m = &run->ground->members;

	for (size_t i = 0; i < m->n; i++) {
		nodes[i] = (struct placement_node){
			.id = m->list[i].facts.id,
			.is_well = is_well(run, &m->list[i]),
			.has_log = !ground_is_spare(run->ground,
						    m->list[i].facts.id) &&
				   !members_is_learning(m, &m->list[i]),
			.is_leaving =
				members_is_leaving(m, m->list[i].facts.id),
			.is_full = fitness_is_relieved(run, &m->list[i]),
		};
		locality_describe(run, &m->list[i], &nodes[i]);
	}
	qsort(nodes, m->n, sizeof(nodes[0]), by_id);
	return (struct placement_input){
		.tasks = &run->runner.view->tasks,
		.catalog = run->runner.view->catalog,
		.nodes = nodes,
		.n_nodes = m->n,
		.now_wall_us = clock_wall_us(&run->ground->clock),
		.last_assigned_us = last_assigned_us(run),
	};
}

/* -- losses ---------------------------------------------------------------- */
static struct assign_loss *loss_of(struct running *run, uint64_t node_id)
{
	struct assign_loss *free_place = NULL;

	for (size_t i = 0; i < LIMIT_NODES; i++) {
		struct assign_loss *l = &run->assigner.losses[i];
		if (l->is_used && l->node_id == node_id)
			return l;
		if (!l->is_used && !free_place)
			free_place = l;
	}
	return free_place;
}

/* The node's tasks are being given away: how long did it take to know? When the
 * lost one led, the election is part of it. */
static struct assign_loss *begin_loss(struct running *run, uint64_t node_id)
{
	const struct election_record *el = &run->ground->election;
	struct cluster_member *m = members_find(&run->ground->members, node_id);
	struct assign_loss *l = loss_of(run, node_id);
	int64_t now_us = ground_now_us(run->ground);

	if (!m || !l || (l->is_used && l->n_open))
		return l;
	*l = (struct assign_loss){
		.is_used = true, .node_id = node_id, .decided_us = now_us};
	/* It led, and was not heard of since: the election is part of it. It
	 * broke off, or it fell silent before. */
	if (el->lost_id == node_id && m->detector.heard_us < el->won_us) {
		int64_t from = el->lost_us > m->detector.heard_us
				       ? el->lost_us
				       : m->detector.heard_us;
		l->detect_us = election_span_us(from, el->stood_us);
		l->elect_us = election_span_us(el->stood_us, el->won_us);
	} else {
		l->detect_us =
			(uint64_t)detector_detect_us(&m->detector, now_us);
	}
	return l;
}

static void propose_failover(struct running *run, const struct assign_loss *l,
			     uint64_t assign_us)
{
	char text[128];

	snprintf(text, sizeof(text), "%zu task%s assigned in %llu ms",
		 l->n_moved, l->n_moved == 1 ? "" : "s",
		 (unsigned long long)(assign_us / 1000));
	Synod__Command__Event event =
		ground_event(run->ground, "failover", text);
	event.node =
		command_text(members_name(&run->ground->members, l->node_id));
	event.detect_us = l->detect_us;
	event.elect_us = l->elect_us;
	event.assign_us = assign_us;
	runner_tell(run, &event.base);
}

static void end_loss(struct running *run, struct assign_loss *l)
{
	struct stats *s = &run->ground->stats;
	uint64_t assign_us =
		election_span_us(l->decided_us, ground_now_us(run->ground));

	l->is_used = false;
	if (!l->n_moved)
		return;
	histogram_add(s->failover_detect_us, l->detect_us);
	if (l->elect_us)
		histogram_add(s->failover_elect_us, l->elect_us);
	histogram_add(s->failover_assign_us, assign_us);
	log_event(LOG_WARN, "failover",
		  "member=%s tasks=%zu detect_us=%llu elect_us=%llu "
		  "assign_us=%llu next=%s",
		  members_name(&run->ground->members, l->node_id), l->n_moved,
		  (unsigned long long)l->detect_us,
		  (unsigned long long)l->elect_us,
		  (unsigned long long)assign_us,
		  LOG_Q("synodctl status  "
			"# the member's tasks have moved to other nodes; "
			"find out why it failed"));
	propose_failover(run, l, assign_us);
}

/* -- proposals ------------------------------------------------------------- */
static bool is_proposed(const struct assigner *p,
			const struct placement_move *move)
{
	for (size_t i = 0; p->n_used && i < LIMIT_TASKS; i++) {
		const struct assign_move *m = &p->moves[i];
		if (m->is_used && m->task_id == move->task_id &&
		    m->expected_epoch == move->expected_epoch)
			return true;
	}
	return false;
}

/* The view shows an assignment only some time after its commit, so the same
 * move may be proposed again. The state machine accepts at most one of them.
 * Returns the free slot that still describes the committed move, or NULL. */
static struct assign_move *find_committed(struct assigner *p,
					  const struct placement_move *move)
{
	for (size_t i = 0; move->expected_epoch && i < LIMIT_TASKS; i++) {
		struct assign_move *m = &p->moves[i];
		if (!m->is_used && m->task_id == move->task_id &&
		    m->expected_epoch == move->expected_epoch)
			return m;
	}
	return NULL;
}

static struct assign_move *take_move(struct assigner *p)
{
	for (size_t i = 0; i < LIMIT_TASKS; i++) {
		if (!p->moves[i].is_used)
			return &p->moves[i];
	}
	return NULL;
}

static int propose_assign(struct running *run,
			  const struct placement_move *move,
			  const struct assign_loss *loss, uint64_t tag)
{
	Synod__Command__Assign body;

	synod__command__assign__init(&body);
	body.task_id = move->task_id;
	body.node_id = move->node_id;
	body.expected_epoch = move->expected_epoch;
	body.reason = command_text(move->reason);
	body.time_us = clock_wall_us(&run->ground->clock);
	if (loss) {
		body.detect_us = loss->detect_us;
		body.elect_us = loss->elect_us;
	}
	struct blob *sealed = command_seal_body(&body.base);
	int rc = ground_propose(run->ground, blob_bytes(sealed), tag, NULL);
	blob_unref(sealed);
	return rc;
}

static bool is_leaving_move(const struct running *run, const struct task *t)
{
	return run->ground->phase == NODE_LEAVING &&
	       t->node_id == run->ground->config.id;
}

static void propose_move(struct running *run, const struct placement_move *move)
{
	struct assigner *p = &run->assigner;
	const struct task *t =
		tasks_find(&run->runner.view->tasks, move->task_id);
	struct placement_move told = *move;
	struct assign_loss *loss = NULL;

	if (is_proposed(p, move))
		return;
	/* A repeated move has no reason in its slot, and is not counted. */
	struct assign_move *repeated = find_committed(p, move);
	struct assign_move *m = repeated ? repeated : take_move(p);
	if (!m || !t || awaits_lease(run, t))
		return;
	if (is_leaving_move(run, t))
		told.reason = "drain"; /* the node is well, and going */
	else if (!repeated && strcmp(move->reason, "node_lost") == 0)
		loss = begin_loss(run, t->node_id);
	if (propose_assign(run, &told, loss,
			   NODE_TAG_ASSIGN | (uint64_t)(m - p->moves)))
		return;
	*m = (struct assign_move){.is_used = true,
				  .task_id = move->task_id,
				  .expected_epoch = move->expected_epoch,
				  .lost_id = loss ? loss->node_id : 0,
				  .reason = repeated ? NULL : told.reason};
	p->n_used++;
	if (loss)
		loss->n_open++;
}

void assign_fate(struct running *run, uint64_t tag, int code)
{
	struct assigner *p = &run->assigner;
	size_t i = tag & 0xffff;

	CHECK(i < LIMIT_TASKS && p->moves[i].is_used);
	struct assign_move m = p->moves[i];
	p->moves[i].is_used = false;
	p->n_used--;
	if (code) {
		p->moves[i] = (struct assign_move){0};
	} else if (m.reason) {
		p->last_assigned_us = clock_wall_us(&run->ground->clock);
		meters_assigned(&run->ground->stats, m.reason);
	}
	struct assign_loss *l = m.lost_id ? loss_of(run, m.lost_id) : NULL;
	if (l && l->is_used && l->n_open) {
		l->n_moved += code == 0;
		if (--l->n_open == 0)
			end_loss(run, l);
	}
	/* It failed: the next look sees what became of it. */
	if (code)
		p->look_us = ground_now_us(run->ground) + 20 * 1000;
}

/* -- the turn -------------------------------------------------------------- */
/* The leader for all; one that leaves for itself. */
static bool may_assign(const struct running *run)
{
	if (!run->ground->replica || !run->runner.view ||
	    !run->ground->view.leader_id)
		return false;
	return run->ground->phase == NODE_LEAVING || ground_leads(run->ground);
}

bool assign_is_heard(struct running *run, const struct cluster_member *m)
{
	if (m == members_self(&run->ground->members) || !m->is_connected ||
	    !run->ground->replica || m->facts.is_blank)
		return m->is_connected;
	return !liveness_is_silent(run, m);
}

/* When somebody's silence is long enough. */
static int64_t next_due_us(struct running *run, int64_t now_us)
{
	int64_t due_us = now_us + LOOK_US;

	for (size_t i = 0; i < run->ground->members.n; i++) {
		struct cluster_member *m = &run->ground->members.list[i];
		int64_t at = liveness_due_us(run, m);
		if (i != run->ground->members.self && at < due_us)
			due_us = at;
	}
	return due_us;
}

int64_t assign_turn(struct running *run, unsigned changed)
{
	struct assigner *p = &run->assigner;
	int64_t now_us = ground_now_us(run->ground);
	struct placement_node nodes[LIMIT_NODES];
	const unsigned of_tasks =
		CONTROL_CHANGED_DEFINITION | CONTROL_CHANGED_TASKS;

	p->turn_us = now_us;
	if (!may_assign(run))
		return LOOK_US;
	if (!(changed & of_tasks) && now_us < p->look_us)
		return p->look_us - now_us;
	p->look_us = next_due_us(run, now_us);
	struct placement_input in = assign_input(run, nodes);
	if (in.tasks->n == 0)
		return p->look_us - now_us;
	struct placement_move *moves = mem_zero(in.tasks->n, sizeof(*moves));
	size_t count = placement_moves(&in, moves);
	const size_t n_before = p->n_used;

	for (size_t i = 0; i < count; i++) {
		const struct task *t = tasks_find(in.tasks, moves[i].task_id);
		if (run->ground->phase != NODE_LEAVING ||
		    is_leaving_move(run, t))
			propose_move(run, &moves[i]);
	}
	free(moves);
	/* The replica has had its turn, and sends the proposals in the next. */
	if (p->n_used > n_before)
		return 0;
	return p->look_us > now_us ? p->look_us - now_us : 0;
}

bool assign_is_leaving(struct running *run)
{
	/* Somebody who seems lost now may be well in a moment: it just began.
	 */
	if (!run->runner.view || !run->ground->replica ||
	    run->ground->members.n < 2)
		return false;
	const struct tasks *tasks = &run->runner.view->tasks;
	for (size_t i = 0; i < tasks->n; i++) {
		if (tasks->list[i].node_id == run->ground->config.id)
			return true;
	}
	return runner_count(&run->runner) > 0;
}
