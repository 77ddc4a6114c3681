#include "cluster/core/tasks/placement.h"

#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/tasks/proximity.h"

/* A node with what this round has given and taken. */
struct seat {
	const struct placement_node *node;
	bool is_open;               /* may be given tasks */
	size_t n_tasks;             /* its own, with those of this round */
	connection_set connections; /* of its tasks */
};

struct placing {
	const struct placement_input *in;
	struct seat *seats;
	struct placement_move *moves;
	size_t n_moves;
	connection_set moved;          /* a task of each in this round */
	struct proximity *proximities; /* by connection ID */
};

static const char disk_full[] = "disk_full";

/* How well a node reaches a connection. */
enum reach { REACH_NO, REACH_RETRY, REACH_YES };

/* NULL: it has no owner, or one that is no member any more. */
static struct seat *seat_of_task(const struct placing *p, const struct task *t)
{
	for (size_t i = 0; t->node_id && i < p->in->n_nodes; i++) {
		if (p->seats[i].node->id == t->node_id)
			return &p->seats[i];
	}
	return NULL;
}

/* Clocks of different leaders may differ: what seems to lie in the future has
 * just happened. */
static bool is_within(int64_t now_us, int64_t then_us, int64_t span_us)
{
	return now_us - then_us < span_us && then_us - now_us < span_us;
}

static enum reach reach_of(const struct placement_input *in, uint64_t node_id,
			   uint32_t connection_id)
{
	for (size_t i = 0; i < in->tasks->n_reach; i++) {
		const struct tasks_reach *r = &in->tasks->reach[i];

		if (r->node_id == node_id && r->connection_id == connection_id)
			return is_within(in->now_wall_us, r->time_us,
					 PLACEMENT_REACH_US)
				       ? REACH_NO
				       : REACH_RETRY;
	}
	return REACH_YES;
}

static void seats_init(struct placing *p)
{
	const struct placement_input *in = p->in;

	p->seats = mem_zero(in->n_nodes + 1, sizeof(*p->seats));
	p->proximities =
		mem_zero(CATALOG_CONNECTIONS + 1, sizeof(*p->proximities));
	for (size_t i = 0; i < in->n_nodes; i++) {
		const struct placement_node *node = &in->nodes[i];

		p->seats[i].node = node;
		p->seats[i].is_open = proximity_is_open(in, node);
	}
	for (size_t i = 0; i < in->tasks->n; i++) {
		const struct task *t = &in->tasks->list[i];
		struct seat *s = seat_of_task(p, t);
		const uint32_t connection = task_connection(t->id);

		CHECK(connection <= CATALOG_CONNECTIONS);
		if (!p->proximities[connection].connection_id)
			p->proximities[connection] =
				proximity_of(in, connection);
		if (!s)
			continue;
		s->n_tasks++;
		s->connections |= catalog_bit(task_connection(t->id));
	}
}

static enum proximity_rank rank_of(const struct placing *p,
				   const struct seat *s, uint32_t connection_id)
{
	return proximity_rank(&p->proximities[connection_id], s->node);
}

/* A node without a zone is a zone of its own. */
static size_t count_zone_tasks(const struct placing *p, const struct seat *s)
{
	size_t n = 0;

	for (size_t i = 0; i < p->in->n_nodes; i++)
		if (&p->seats[i] == s ||
		    proximity_is_in(p->seats[i].node, s->node->zone))
			n += p->seats[i].n_tasks;
	return n;
}

/* Is a the better one for a task of this connection? The lowest id comes first
 * in the list, so a tie stays with the one found before. */
static bool is_better_seat(const struct placing *p, const struct seat *a,
			   const struct seat *b, uint32_t connection_id)
{
	const connection_set connection = catalog_bit(connection_id);

	if (!b)
		return true;
	if (a->node->is_full != b->node->is_full)
		return b->node->is_full;
	if (rank_of(p, a, connection_id) != rank_of(p, b, connection_id))
		return rank_of(p, a, connection_id) <
		       rank_of(p, b, connection_id);
	if (a->n_tasks != b->n_tasks)
		return a->n_tasks < b->n_tasks;
	if (count_zone_tasks(p, a) != count_zone_tasks(p, b))
		return count_zone_tasks(p, a) < count_zone_tasks(p, b);
	return (a->connections & connection) && !(b->connections & connection);
}

/* The nearest node with the fewest tasks among those that reach the connection
 * so well. */
static struct seat *seat_find(const struct placing *p, uint32_t connection_id,
			      enum reach at_least)
{
	struct seat *best = NULL;

	for (size_t i = 0; i < p->in->n_nodes; i++) {
		struct seat *s = &p->seats[i];

		if (s->is_open &&
		    reach_of(p->in, s->node->id, connection_id) >= at_least &&
		    is_better_seat(p, s, best, connection_id))
			best = s;
	}
	return best;
}

/* The best node for a task that does not have to move. A node that has just
 * returned may not be able to start it yet, or may fail again. */
static struct seat *seat_find_near(const struct placing *p,
				   uint32_t connection_id)
{
	struct seat *best = NULL;

	for (size_t i = 0; i < p->in->n_nodes; i++) {
		struct seat *s = &p->seats[i];

		if (s->is_open && !s->node->is_full && !s->node->is_recent &&
		    rank_of(p, s, connection_id) == PROXIMITY_NEAR &&
		    reach_of(p->in, s->node->id, connection_id) == REACH_YES &&
		    is_better_seat(p, s, best, connection_id))
			best = s;
	}
	return best;
}

static bool is_tied(const struct placing *p, const struct task *t)
{
	return p->in->catalog &&
	       catalog_uses_adapter(p->in->catalog, task_connection(t->id));
}

/* Does the entry that moves t move the other one? */
static bool takes_along(const struct placing *p, const struct task *t,
			const struct task *other)
{
	return other == t ||
	       (task_connection(other->id) == task_connection(t->id) &&
		task_kind(t->id) == TASK_CAPTURE && is_tied(p, t));
}

static size_t weight_of(const struct placing *p, const struct task *t)
{
	size_t n = 0;

	if (!is_tied(p, t))
		return 1;
	for (size_t i = 0; i < p->in->tasks->n; i++)
		n += takes_along(p, t, &p->in->tasks->list[i]);
	return n;
}

static void move_task(struct placing *p, const struct task *t, struct seat *to,
		      const char *reason)
{
	for (size_t i = 0; i < p->in->tasks->n; i++) {
		const struct task *other = &p->in->tasks->list[i];

		if (!takes_along(p, t, other))
			continue;
		struct seat *from = seat_of_task(p, other);
		if (from)
			from->n_tasks--;
		to->n_tasks++;
	}
	p->moved |= catalog_bit(task_connection(t->id));
	to->connections |= catalog_bit(task_connection(t->id));
	p->moves[p->n_moves++] =
		(struct placement_move){.task_id = t->id,
					.node_id = to->node->id,
					.expected_epoch = t->epoch,
					.reason = reason};
}

/* Why the task cannot stay, or NULL. */
static const char *reason_to_leave(const struct placing *p,
				   const struct task *t)
{
	const struct seat *s = seat_of_task(p, t);

	if (!t->node_id)
		return "new";
	if (!s || !s->node->is_well || !s->node->has_log)
		return "node_lost";
	if (s->node->is_leaving || tasks_is_drained(p->in->tasks, t->node_id))
		return "drain";
	if (reach_of(p->in, t->node_id, task_connection(t->id)) == REACH_NO)
		return "unreachable";
	return s->node->is_full ? disk_full : NULL;
}

static void place_task(struct placing *p, const struct task *t)
{
	const char *reason = reason_to_leave(p, t);
	uint32_t connection = task_connection(t->id);
	const struct seat *owner = seat_of_task(p, t);

	if (!reason)
		return;
	struct seat *to = seat_find(p, connection, REACH_YES);
	if (reason == disk_full && (!to || to->node->is_full))
		return;
	if (!to)
		to = seat_find(p, connection, REACH_RETRY);
	/* Nobody reaches it. Somebody who lives must go on trying. */
	if (!to && (!owner || !owner->node->is_well || !owner->node->has_log))
		to = seat_find(p, connection, REACH_NO);
	if (to && to != owner)
		move_task(p, t, to, reason);
}

/* One entry a connection: it takes the others along. */
static void join_capture(struct placing *p, const struct task *t)
{
	const uint32_t connection = task_connection(t->id);
	const struct task *capture =
		tasks_find(p->in->tasks, task_capture_id(connection));
	struct seat *to = capture ? seat_of_task(p, capture) : NULL;

	if (to && to->node->id != t->node_id &&
	    !(p->moved & catalog_bit(connection)))
		move_task(p, t, to, "new");
}

static bool follows_capture(const struct placing *p, const struct task *t)
{
	return task_kind(t->id) == TASK_APPLY && is_tied(p, t);
}

/* A task that had to leave the node to which it is pinned. */
static void return_to_pin(struct placing *p, const struct task *t)
{
	if (!t->pinned_id || t->pinned_id == t->node_id ||
	    follows_capture(p, t) ||
	    reach_of(p->in, t->pinned_id, task_connection(t->id)) != REACH_YES)
		return;
	for (size_t i = 0; i < p->in->n_nodes; i++) {
		struct seat *s = &p->seats[i];

		if (s->node->id == t->pinned_id && s->is_open &&
		    !s->node->is_full && !s->node->is_recent)
			move_task(p, t, s, "pinned");
	}
}

static void move_nearer(struct placing *p, const struct task *t)
{
	const uint32_t connection = task_connection(t->id);
	const struct seat *from = seat_of_task(p, t);

	if (!from || t->pinned_id || follows_capture(p, t) ||
	    rank_of(p, from, connection) != PROXIMITY_FAR)
		return;
	struct seat *to = seat_find_near(p, connection);

	if (to)
		move_task(p, t, to,
			  p->proximities[connection].zone ? "zone" : "nearer");
}

/* -- balance --------------------------------------------------------------- */
/* Does the move make the nodes more even, or else only the zones? */
static bool evens_out(const struct placing *p, const struct seat *from,
		      const struct seat *to, size_t weight)
{
	if (to->n_tasks + weight != from->n_tasks)
		return to->n_tasks + weight < from->n_tasks;
	return count_zone_tasks(p, to) + weight < count_zone_tasks(p, from);
}

/* The task of a node that the least loaded one takes best: with a connection
 * that it has already, else the first. Only where it surely gets through. */
static const struct task *
task_to_give(const struct placing *p, const struct seat *from, struct seat **to)
{
	const struct task *best = NULL;
	bool best_is_warm = false;

	for (size_t i = 0; i < p->in->tasks->n; i++) {
		const struct task *t = &p->in->tasks->list[i];
		uint32_t connection = task_connection(t->id);

		if (t->node_id != from->node->id || best_is_warm ||
		    t->pinned_id || follows_capture(p, t) ||
		    rank_of(p, from, connection) == PROXIMITY_UNMEASURED)
			continue;
		struct seat *s = seat_find_near(p, connection);
		if (!s || !evens_out(p, from, s, weight_of(p, t)))
			continue;
		bool is_warm = s->connections & catalog_bit(connection);
		if (best && !is_warm)
			continue;
		best = t;
		best_is_warm = is_warm;
		*to = s;
	}
	return best;
}

static void balance_seats(struct placing *p)
{
	const struct task *best = NULL;
	const struct seat *best_from = NULL;
	struct seat *best_to = NULL;

	for (size_t i = 0; i < p->in->n_nodes; i++) {
		const struct seat *from = &p->seats[i];
		struct seat *to = NULL;

		if (best_from && from->n_tasks <= best_from->n_tasks)
			continue;
		const struct task *t = task_to_give(p, from, &to);
		if (!t)
			continue;
		best = t;
		best_from = from;
		best_to = to;
	}
	if (best)
		move_task(p, best, best_to, "balance");
}

static bool is_calm(const struct placement_input *in)
{
	return in->last_assigned_us == 0 ||
	       !is_within(in->now_wall_us, in->last_assigned_us,
			  PLACEMENT_CALM_US);
}

size_t placement_moves(const struct placement_input *in,
		       struct placement_move *out)
{
	struct placing p = {.in = in, .moves = out};

	seats_init(&p);
	for (size_t i = 0; i < in->tasks->n; i++)
		if (!follows_capture(&p, &in->tasks->list[i]))
			place_task(&p, &in->tasks->list[i]);
	for (size_t i = 0; i < in->tasks->n; i++)
		if (follows_capture(&p, &in->tasks->list[i]))
			join_capture(&p, &in->tasks->list[i]);
	const bool is_settled = p.n_moves == 0 && is_calm(in);
	for (size_t i = 0; is_settled && i < in->tasks->n; i++) {
		return_to_pin(&p, &in->tasks->list[i]);
		move_nearer(&p, &in->tasks->list[i]);
	}
	if (is_settled && p.n_moves == 0)
		balance_seats(&p);
	free(p.seats);
	free(p.proximities);
	CHECK(p.n_moves <= in->tasks->n);
	return p.n_moves;
}

/* -- the leader ------------------------------------------------------------ */
static const struct placement_node *find_node(const struct placement_input *in,
					      uint64_t id)
{
	for (size_t i = 0; i < in->n_nodes; i++)
		if (in->nodes[i].id == id)
			return &in->nodes[i];
	return NULL;
}

/* The one zone in which all capture tasks run because of distance, or NULL. */
static const char *find_source_zone(const struct placement_input *in)
{
	const char *zone = NULL;

	for (size_t i = 0; i < in->tasks->n; i++) {
		const struct task *t = &in->tasks->list[i];

		if (task_kind(t->id) != TASK_CAPTURE)
			continue;
		const struct placement_node *owner = find_node(in, t->node_id);
		const struct proximity p =
			proximity_of(in, task_connection(t->id));

		if (!owner || !p.matters ||
		    proximity_rank(&p, owner) > PROXIMITY_BETWEEN ||
		    !proximity_is_in(owner, zone ? zone : owner->zone))
			return NULL;
		zone = owner->zone;
	}
	return zone;
}

uint64_t placement_leader(const struct placement_input *in, const bool *voters,
			  uint64_t leader_id)
{
	const struct placement_node *leader = find_node(in, leader_id);
	const char *zone = find_source_zone(in);
	size_t n_voters = 0, n_local = 0;
	uint64_t best = 0;

	if (!leader || !zone || proximity_is_in(leader, zone) || !is_calm(in))
		return 0;
	for (size_t i = 0; i < in->n_nodes; i++) {
		const struct placement_node *node = &in->nodes[i];

		if (!voters[i])
			continue;
		n_voters++;
		n_local += proximity_is_in(node, leader->zone);
		if (!best && proximity_is_in(node, zone) && !node->is_recent &&
		    !node->is_full && proximity_is_open(in, node))
			best = node->id;
	}
	/* A leader with a quorum in its own zone commits without delay. */
	return n_local * 2 > n_voters ? 0 : best;
}

/* -- requests -------------------------------------------------------------- */
const char *placement_refuse_move(const struct placement_input *in,
				  uint32_t task_id, uint64_t node_id)
{
	const struct task *t = tasks_find(in->tasks, task_id);
	const struct placement_node *node = find_node(in, node_id);

	if (!t)
		return "the task does not exist";
	if (!node)
		return "the node does not exist";
	if (t->node_id == node_id)
		return "the task already runs on that node";
	if (!node->has_log)
		return "the node is a spare or is still joining, so it cannot run tasks";
	if (!node->is_well)
		return "the node is not healthy";
	if (node->is_leaving)
		return "the node is being removed";
	if (node->is_full)
		return "the disk of the node is full";
	if (tasks_is_drained(in->tasks, node_id))
		return "the node is drained";
	if (reach_of(in, node_id, task_connection(task_id)) == REACH_NO)
		return "the node cannot reach the connection";
	return NULL;
}
