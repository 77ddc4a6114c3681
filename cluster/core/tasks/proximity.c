#include "cluster/core/tasks/proximity.h"

#include <string.h>

#include "proto/definition.pb-c.h"

/* A margin is this time or this part of the shortest round trip, if longer. */
enum { NEAR_US = 2000, NEAR_DIVISOR = 4, FAR_US = 5000, FAR_DIVISOR = 2 };

static bool exceeds(uint64_t us, uint64_t shortest_us, uint64_t margin_us,
		    uint64_t divisor)
{
	return us > shortest_us + margin_us &&
	       us > shortest_us + shortest_us / divisor;
}

bool proximity_is_far(uint32_t round_trip_us, uint32_t shortest_us)
{
	return exceeds(round_trip_us, shortest_us, FAR_US, FAR_DIVISOR);
}

uint32_t proximity_round_trip_us(const struct placement_node *node,
				 uint32_t connection_id)
{
	return connection_id < node->n_round_trips
		       ? node->round_trips_us[connection_id]
		       : 0;
}

bool proximity_is_in(const struct placement_node *node, const char *zone)
{
	return zone && zone[0] && node->zone && strcmp(node->zone, zone) == 0;
}

bool proximity_is_open(const struct placement_input *in,
		       const struct placement_node *node)
{
	return node->is_well && node->has_log && !node->is_leaving &&
	       !tasks_is_drained(in->tasks, node->id);
}

enum proximity_rank proximity_rank(const struct proximity *p,
				   const struct placement_node *node)
{
	const uint32_t us = proximity_round_trip_us(node, p->connection_id);

	if (p->has_zone_node)
		return proximity_is_in(node, p->zone) ? PROXIMITY_NEAR
						      : PROXIMITY_FAR;
	if (!p->shortest_us)
		return PROXIMITY_NEAR;
	if (!us)
		return PROXIMITY_UNMEASURED;
	if (proximity_is_far(us, p->shortest_us))
		return PROXIMITY_FAR;
	return exceeds(us, p->shortest_us, NEAR_US, NEAR_DIVISOR)
		       ? PROXIMITY_BETWEEN
		       : PROXIMITY_NEAR;
}

struct proximity proximity_of(const struct placement_input *in,
			      uint32_t connection_id)
{
	const Synod__Definition__Connection *c =
		in->catalog ? catalog_connection(in->catalog, connection_id)
			    : NULL;
	struct proximity p = {.connection_id = connection_id,
			      .zone = c && c->zone[0] ? c->zone : NULL};

	for (size_t i = 0; i < in->n_nodes; i++) {
		const struct placement_node *node = &in->nodes[i];
		const uint32_t us =
			proximity_round_trip_us(node, connection_id);

		if (!proximity_is_open(in, node) || node->is_full ||
		    !tasks_is_reachable(in->tasks, node->id, connection_id))
			continue;
		p.has_zone_node |= proximity_is_in(node, p.zone);
		if (!p.zone && us && (!p.shortest_us || us < p.shortest_us))
			p.shortest_us = us;
	}
	for (size_t i = 0; i < in->n_nodes; i++)
		p.matters |= proximity_rank(&p, &in->nodes[i]) == PROXIMITY_FAR;
	return p;
}
