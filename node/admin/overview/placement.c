/* Why a task runs on its node. It is derived from the current facts with the
 * placement's own functions, so any node can answer. */
#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "cluster/core/tasks/proximity.h"
#include "node/admin/overview/overview.h"

enum { TRIPS_BYTES = LIMIT_NODES * (LIMIT_NAME_BYTES + 20) };

struct why {
	const char *code;
	char *text;
};

static const struct placement_input *input_of(struct overview_builder *o)
{
	if (!o->placement.nodes) {
		o->placement = assign_input(
			o->admin->run,
			overview_list(o, LIMIT_NODES,
				      sizeof(struct placement_node)));
		o->placement.tasks = &o->view->tasks;
		o->placement.catalog = o->view->catalog;
	}
	return &o->placement;
}

static const char *name_of(struct overview_builder *o, uint64_t node_id)
{
	return members_name(&o->admin->ground->members, node_id);
}

/* "n1=0.2ms" for each member that has measured it, by name. */
static size_t list_round_trips(struct overview_builder *o,
			       uint32_t connection_id, char **out)
{
	const struct members *m = &o->admin->ground->members;
	size_t n = 0;

	for (size_t i = 0; i < m->n; i++) {
		struct placement_node node = {0};

		locality_describe(o->admin->run, &m->list[i], &node);
		const uint32_t us =
			proximity_round_trip_us(&node, connection_id);

		if (us)
			out[n++] =
				overview_text(o, "%s=%.1fms", m->list[i].name,
					      us < 100 ? 0.1 : us / 1000.0);
	}
	return n;
}

void overview_place_connection(struct overview_builder *o,
			       const Synod__Definition__Connection *c,
			       Synod__Admin__ConnectionInfo *out)
{
	out->zone = c->zone;
	out->round_trips = overview_list(o, LIMIT_NODES, sizeof(char *));
	out->n_round_trips = list_round_trips(o, c->id, out->round_trips);
}

static struct why explain_zone(struct overview_builder *o,
			       const struct proximity *p,
			       const struct placement_node *owner)
{
	if (proximity_is_in(owner, p->zone))
		return (struct why){
			"zone", overview_text(o, "its connection is in zone %s",
					      p->zone)};
	if (p->has_zone_node)
		return (struct why){
			"waiting",
			overview_text(
				o,
				"it will move to zone %s once a node there has been healthy for %d s",
				p->zone, PLACEMENT_CALM_US / 1000000)};
	return (struct why){
		"fallback",
		overview_text(o, "no node in zone %s can run it", p->zone)};
}

/* A node that would attract the task if it were usable, or NULL. */
static const struct placement_node *
find_nearer(const struct placement_input *in, uint32_t connection_id,
	    uint32_t own_us)
{
	for (size_t i = 0; i < in->n_nodes; i++) {
		const uint32_t us =
			proximity_round_trip_us(&in->nodes[i], connection_id);

		if (us && proximity_is_far(own_us, us))
			return &in->nodes[i];
	}
	return NULL;
}

static struct why explain_distance(struct overview_builder *o,
				   const struct proximity *p,
				   const struct placement_node *owner)
{
	const uint32_t us = proximity_round_trip_us(owner, p->connection_id);
	const struct placement_node *nearer =
		find_nearer(input_of(o), p->connection_id, us);
	char trips[TRIPS_BYTES] = "", *list[LIMIT_NODES];
	const size_t n = list_round_trips(o, p->connection_id, list);

	for (size_t i = 0; i < n; i++)
		phrase_add(trips, sizeof trips, "%s%s", i ? ", " : "", list[i]);
	if (proximity_rank(p, owner) == PROXIMITY_FAR)
		return (struct why){
			"waiting",
			overview_text(
				o,
				"it will move once a nearer node has been healthy for %d s (%s)",
				PLACEMENT_CALM_US / 1000000, trips)};
	if (nearer)
		return (struct why){
			"fallback",
			overview_text(o, "%s is nearer but cannot run it (%s)",
				      name_of(o, nearer->id), trips)};
	if (us && p->matters)
		return (struct why){
			"nearest",
			overview_text(o, "near its connection (%s)", trips)};
	if (!us)
		return (struct why){
			"balance",
			command_text(
				"balanced by task count; "
				"no zone is declared and no round trip is measured")};
	return (struct why){
		"balance",
		overview_text(
			o,
			"balanced by task count; no node is much nearer (%s)",
			trips)};
}

static struct why explain_task(struct overview_builder *o, const struct task *t,
			       const struct placement_node *owner)
{
	const struct proximity p =
		proximity_of(input_of(o), task_connection(t->id));

	if (t->pinned_id == t->node_id)
		return (struct why){"pinned",
				    command_text("pinned by sync move")};
	if (t->pinned_id)
		return (struct why){
			"fallback",
			overview_text(
				o,
				"it is pinned to %s, and will return when that node can run it",
				name_of(o, t->pinned_id))};
	return p.zone ? explain_zone(o, &p, owner)
		      : explain_distance(o, &p, owner);
}

void overview_place_task(struct overview_builder *o, const struct task *t,
			 Synod__Admin__TaskInfo *out)
{
	if (!o->admin->ground->replica || !o->admin->run->runner.view)
		return;
	const struct placement_input *in = input_of(o);

	for (size_t i = 0; i < in->n_nodes; i++) {
		const struct placement_node *owner = &in->nodes[i];

		if (owner->id != t->node_id)
			continue;
		const struct why why = explain_task(o, t, owner);

		out->zone =
			command_text(locality_zone(o->admin->run, owner->id));
		out->placement = command_text(why.code);
		out->placement_text = why.text;
		out->round_trip_us =
			proximity_round_trip_us(owner, task_connection(t->id));
	}
}
