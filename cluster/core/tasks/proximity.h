/* Proximity: how near each node is to one connection. A declared zone decides;
 * without one, the measured round trips do. Only nodes that could run the task
 * now set the standard, so some usable node is always near.
 *
 *   round trip  |---- near ----|---- between ----|---- far ---->
 *           shortest      + max(2 ms, 25%)  + max(5 ms, 50%)
 *
 * A task moves only from a far node to a near one. The band between them is the
 * hysteresis: no variation smaller than the band moves a task back. Pure. */
#ifndef CLUSTER_CORE_TASKS_PROXIMITY_H
#define CLUSTER_CORE_TASKS_PROXIMITY_H

#include "cluster/core/tasks/placement.h"

enum proximity_rank {
	PROXIMITY_NEAR,
	PROXIMITY_BETWEEN,
	PROXIMITY_UNMEASURED, /* while other nodes are measured */
	PROXIMITY_FAR,
	PROXIMITY__N
};

/* It borrows from the input. */
struct proximity {
	uint32_t connection_id;
	const char *zone;     /* as declared; NULL: none */
	bool has_zone_node;   /* a usable node is in that zone */
	uint32_t shortest_us; /* of the usable nodes; 0: none, or declared */
	bool matters;         /* some node is far */
};

struct proximity proximity_of(const struct placement_input *in,
			      uint32_t connection_id);
enum proximity_rank proximity_rank(const struct proximity *p,
				   const struct placement_node *node);
/* 0: not measured. */
uint32_t proximity_round_trip_us(const struct placement_node *node,
				 uint32_t connection_id);
/* Would a task move from the first round trip to the second? */
bool proximity_is_far(uint32_t round_trip_us, uint32_t shortest_us);
/* False for a node without a zone, and for no zone. */
bool proximity_is_in(const struct placement_node *node, const char *zone);
/* May the node be given tasks at all? */
bool proximity_is_open(const struct placement_input *in,
		       const struct placement_node *node);

#endif
