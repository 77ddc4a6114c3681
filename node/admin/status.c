#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/run/membership_status.h"

/* How far the state stands, read in one transaction: a digest only means
 * something together with its index. */
static void read_summary(const struct kv *kv, void *ctx)
{
	control_summary(kv, ctx);
}

static const char *role_name(enum replica_role role)
{
	static const char *const names[] = {
		[REPLICA_STANDBY] = "standby",
		[REPLICA_VOTER] = "voter",
		[REPLICA_SPARE] = "spare",
	};
	return names[role];
}

static bool is_nonmember(const struct members *m)
{
	for (size_t i = 0; i < m->n; i++) {
		if (m->list[i].is_connected && m->list[i].takes_us_as_nonmember)
			return true;
	}
	return false;
}

static const char *role_of(struct admin *admin, uint64_t id)
{
	struct replica_member list[LIMIT_NODES];
	size_t count = admin->ground->replica
			       ? replica_members(admin->ground->replica, list,
						 LIMIT_NODES)
			       : 0;

	for (size_t i = 0; i < count; i++) {
		if (list[i].id == id)
			return role_name(list[i].role);
	}
	if (count || (id == admin->ground->config.id &&
		      is_nonmember(&admin->ground->members)))
		return "none";
	return "voter"; /* it knows no members yet: as the file says */
}

static void fill_fitness(struct admin *admin, const struct cluster_member *m,
			 Synod__Admin__NodeStatus *s)
{
	const Synod__Peer__Fitness *c = fitness_of(admin->run, m);
	const struct membership_seat *seat = membership_find(
		&admin->ground->members.membership, m->facts.id);

	s->is_role_pinned = seat && seat->is_pinned;
	s->is_file_seed = admin->ground->members.membership.index != 0;
	if (!c)
		return;
	s->data = c->data;
	s->labels = c->labels;
	s->n_labels = c->n_labels;
	s->zone = c->zone;
	s->supply = c->supply;
	s->disk_free_bytes = c->disk_free_bytes;
	s->is_disk_low = c->is_disk_low;
	s->is_disk_full = c->is_disk_full;
	s->file_adds = c->file_adds;
	s->file_lacks = c->file_lacks;
	s->founds_alone = c->founds_alone;
	s->unlinked_ids = c->unlinked_ids;
	s->n_unlinked_ids = c->n_unlinked_ids;
	s->bulk_unlinked_ids = c->bulk_unlinked_ids;
	s->n_bulk_unlinked_ids = c->n_bulk_unlinked_ids;
	s->keys = c->keys;
	s->keys_needed = c->keys_needed;
	s->key_problem = c->key_problem;
	s->refuses_certificates = c->refuses_certificates;
}

static const char *self_state(struct admin *admin)
{
	if (!admin->ground->replica)
		return "starting";
	if (admin->ground->members.removed_us)
		return "removed";
	if (members_self(&admin->ground->members)->is_quarantined)
		return "rebuilding";
	switch (admin->ground->view.state) {
	case REPLICA_LEADER:
		return "leader";
	case REPLICA_CANDIDATE:
		return "candidate";
	default:
		return "follower";
	}
}

static void fill_process(struct admin *admin, Synod__Admin__NodeStatus *s)
{
	struct stats *stats = &admin->ground->stats;

	s->rss_bytes = stats_rss_bytes();
	s->uptime_us = (uint64_t)(ground_now_us(admin->ground) -
				  admin->ground->started_us);
	s->cpu_us = stats_cpu_us();
	s->durability = command_text("fsync on a quorum");
	s->loop_lag_p99_us = histogram_quantile(stats->loop_lag_us, 0.99);
	s->loop_lag_max_us = histogram_quantile(stats->loop_lag_us, 1.0);
	s->fsync_p99_us = histogram_quantile(stats->fsync_us, 0.99);
	s->pid = (uint64_t)getpid();
	s->version = command_text(SYNOD_VERSION);
	s->time_us = clock_wall_us(&admin->ground->clock);
}

static void fill_log(struct admin *admin, Synod__Admin__NodeStatus *s)
{
	struct control_summary summary = {0};
	struct log_bounds bounds;

	log_bounds(admin->ground->log, &bounds);
	state_read(admin->ground->state, read_summary, &summary);
	s->term = admin->ground->view.term;
	s->leader_id = admin->ground->view.leader_id;
	s->commit_index = admin->ground->view.commit_index;
	s->last_index = admin->ground->view.last_index;
	s->applied_index = summary.applied_index;
	s->digest = summary.digest;
	s->digest_index = summary.applied_index;
	s->first_index = bounds.first_index;
	s->log_missing = admin->ground->view.log_missing;
	s->log_bytes = bounds.bytes_used;
	s->log_limit_bytes = bounds.bytes_max;
	size_t used = 0, max = 0;
	state_bytes(admin->ground->state, &used, &max);
	s->state_bytes = used;
	s->state_limit_bytes = max;
}

/* The first of them that ends. */
static int64_t tls_until_us(struct admin *admin)
{
	struct wire_stats w = {0};

	wire_stats(admin->ground->wire, &w);
	int64_t until_s = w.cert_until_s;
	if (!until_s || (w.ca_until_s && w.ca_until_s < until_s))
		until_s = w.ca_until_s;
	/* It may have refused a file that the wire has taken. */
	int64_t door_s = door_tls_until_s(admin->door);
	if (door_s && door_s < until_s)
		until_s = door_s;
	return until_s * 1000000;
}

static void fill_self(struct admin *admin, Synod__Admin__NodeStatus *s)
{
	struct cluster_member *self = members_self(&admin->ground->members);

	synod__admin__node_status__init(s);
	s->id = self->facts.id;
	s->name = command_text(self->name);
	s->address = self->address;
	s->role = command_text(role_of(admin, s->id));
	s->state = command_text(self_state(admin));
	fill_log(admin, s);
	fill_process(admin, s);
	fill_fitness(admin, self, s);
	s->shunned_by = admin->run->fitness.shunned_by;
	s->refusal = admin->run->fitness.refusal;
	s->unresolved = admin->run->fitness.unresolved;
	s->secrets_lost = admin->ground->keystore.lost;
	s->is_rewrite_due = admin->ground->keystore.is_rewrite_due;
	s->is_hidden = wire_is_hidden(admin->ground->wire);
	s->tls_until_us = tls_until_us(admin);
	for (size_t i = 0; i < admin->ground->members.n; i++)
		s->peers_connected +=
			i != admin->ground->members.self &&
			admin->ground->members.list[i].is_connected;
}

/* What this node knows of another one: no more. */
static void fill_other(struct admin *admin, struct cluster_member *m,
		       Synod__Admin__NodeStatus *s)
{
	synod__admin__node_status__init(s);
	s->id = m->facts.id;
	s->name = command_text(m->name);
	s->address = m->address;
	s->role = command_text(role_of(admin, s->id));
	s->leader_id = admin->ground->view.leader_id;
	fill_fitness(admin, m, s);
	const char *state = "follower";
	if (!assign_is_heard(admin->run, m))
		state = "unreachable";
	else if (m->facts.id == admin->ground->view.leader_id)
		state = "leader";
	else if (m->is_quarantined)
		state = "rebuilding";
	else if (m->facts.is_blank)
		state = "starting";
	s->state = command_text(state);
	if (admin->ground->replica &&
	    admin->ground->view.state == REPLICA_LEADER) {
		uint64_t match =
			replica_match(admin->ground->replica, m->facts.id);
		s->last_index = match;
		if (match && match < admin->ground->view.last_index)
			s->behind = admin->ground->view.last_index - match;
	}
}

/* Members that the list lacks for a moment count all the same. Returns how
 * many; their names are borrowed from list. */
static size_t fill_unnamed(struct admin *admin, struct replica_member *list,
			   Synod__Admin__NodeStatus *out)
{
	size_t count = admin->ground->replica
			       ? replica_members(admin->ground->replica, list,
						 LIMIT_NODES)
			       : 0;
	size_t n_out = 0;

	for (size_t i = 0; i < count; i++) {
		if (members_find(&admin->ground->members, list[i].id))
			continue;
		Synod__Admin__NodeStatus *s = &out[n_out++];
		synod__admin__node_status__init(s);
		s->id = list[i].id;
		s->name = list[i].name;
		s->role = command_text(role_name(list[i].role));
		s->state = command_text("unreachable");
	}
	return n_out;
}

static int compare_node_ids(const void *a, const void *b)
{
	const Synod__Admin__NodeStatus *const *x = a, *const *y = b;

	return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

static void put_hex(const uint8_t *in, size_t n, char *out)
{
	static const char digits[] = "0123456789abcdef";

	for (size_t i = 0; i < n; i++) {
		out[2 * i] = digits[in[i] >> 4];
		out[2 * i + 1] = digits[in[i] & 15];
	}
	out[2 * n] = '\0';
}

/* -- a change of members ----------------------------------------------------
 */
enum { STEP_TEXT_BYTES = 2 * SEATS_TEXT_BYTES + 4 };

static const char *change_name(const struct membership_seat *seat)
{
	if (seat->want == MEMBERSHIP_GONE)
		return "leaving";
	if (seat->is_new)
		return "joining";
	return seat->want == MEMBERSHIP_VOTER ? "promoting" : "demoting";
}

/* nodes: one for each of the list. They borrow text. */
static void fill_change(struct admin *admin, Synod__Admin__NodeStatus *nodes,
			char text[STEP_TEXT_BYTES])
{
	const struct members *m = &admin->ground->members;
	char what[SEATS_TEXT_BYTES], progress[SEATS_TEXT_BYTES];
	struct seats s;

	if (!admin->ground->replica || !membership_is_changing(&m->membership))
		return;
	seats_read(admin->run, &s);
	struct membership_step step = membership_step(&s.membership, s.facts);
	seats_tell(&s, step, what);
	seats_tell_progress(admin->run, &s, step, progress);
	snprintf(text, STEP_TEXT_BYTES, "%s%s%s", what, progress[0] ? ", " : "",
		 progress);
	for (size_t i = 0; i < m->n; i++) {
		const struct membership_seat *seat =
			membership_find(&s.membership, nodes[i].id);
		if (!seat || !seat->is_changing)
			continue;
		nodes[i].change = command_text(change_name(seat));
		if (seat->is_new && m->list[i].is_quarantined &&
		    s.facts[seat - s.membership.seats].is_up)
			nodes[i].state = command_text("joining");
		if (step.kind != MEMBERSHIP_STEP_SETTLE &&
		    seat != &s.membership.seats[step.seat])
			continue;
		nodes[i].change_step = text;
		nodes[i].is_change_stuck =
			step.kind == MEMBERSHIP_WAIT_START ||
			step.kind == MEMBERSHIP_WAIT_QUORUM ||
			step.kind == MEMBERSHIP_WAIT_TASKS;
	}
}

/* nodes: one for each of the list. They borrow recorded. */
static void fill_addresses(struct admin *admin, Synod__Admin__NodeStatus *nodes,
			   char recorded[LIMIT_NODES][CONFIG_VALUE_TEXT_MAX])
{
	const struct members *m = &admin->ground->members;

	for (size_t i = 0; i < m->n; i++) {
		if (!fitness_is_misplaced(admin->run, &m->list[i], recorded[i]))
			continue;
		nodes[i].recorded_address = recorded[i];
		nodes[i].own_address =
			fitness_of(admin->run, &m->list[i])->address;
	}
}

static void admin_status(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__StatusRequest *in = asked->status;
	Synod__Admin__NodeStatus nodes[2 * LIMIT_NODES], *list[2 * LIMIT_NODES];
	struct replica_member in_force[LIMIT_NODES];
	char step[STEP_TEXT_BYTES];
	char recorded[LIMIT_NODES][CONFIG_VALUE_TEXT_MAX];
	Synod__Admin__StatusResponse body;
	char cluster_id[2 * CONTROL_ID_BYTES + 1] = "";
	struct members *m = &admin->ground->members;

	synod__admin__status_response__init(&body);
	if (m->has_cluster)
		put_hex(m->cluster.id, CONTROL_ID_BYTES, cluster_id);
	body.cluster = command_text(admin->ground->config.cluster);
	body.cluster_id = cluster_id;
	for (size_t i = 0; i < m->n; i++) {
		if (i == m->self)
			fill_self(admin, &nodes[i]);
		else
			fill_other(admin, &m->list[i], &nodes[i]);
	}
	fill_change(admin, nodes, step);
	fill_addresses(admin, nodes, recorded);
	body.self = &nodes[m->self];
	if (in->with_nodes) {
		body.n_nodes =
			m->n + fill_unnamed(admin, in_force, &nodes[m->n]);
		for (size_t i = 0; i < body.n_nodes; i++)
			list[i] = &nodes[i];
		qsort(list, body.n_nodes, sizeof(list[0]), compare_node_ids);
		body.nodes = list;
	}
	admin_reply(request, &body.base);
}

const struct request_type request_status = {
	.body = SYNOD__ADMIN__REQUEST__BODY_STATUS,
	.handle = admin_status,
	.is_local = true,
	.rules = {{.role = ROLE_VIEWER, .audit = AUDIT_NONE}},
};

static void admin_metrics(struct admin *admin, struct door_request *request,
			  const Synod__Admin__Request *asked)
{
	Synod__Admin__MetricsResponse body;
	size_t len;

	synod__admin__metrics_response__init(&body);
	admin->ports.read_gauges(admin->ports.node);
	body.text = metrics_expose(&admin->ground->stats.registry, &len);
	admin_reply(request, &body.base);
	free(body.text);
}

const struct request_type request_metrics = {
	.body = SYNOD__ADMIN__REQUEST__BODY_METRICS,
	.handle = admin_metrics,
	.is_local = true,
	.rules = {{.role = ROLE_VIEWER, .audit = AUDIT_NONE}},
};
