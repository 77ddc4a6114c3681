/* Topology: how the syncs of a definition connect its databases
 * (docs/internals/design/chains.md). Connections that reach one database count
 * as one, which has the lowest of their IDs. Pure; any thread. */
#ifndef CLUSTER_CORE_DEFINITIONS_TOPOLOGY_H
#define CLUSTER_CORE_DEFINITIONS_TOPOLOGY_H

#include "base/arena.h"
#include "proto/echo_filter.h"

struct catalog;
struct topology;

/* One sync's side of a table. */
struct topology_use {
	size_t sync; /* its place in the definition */
	uint32_t table_id;
	const Synod__Definition__Side *side;
	const struct topology_use *next; /* of the same table */
};

/* Borrows the definition. */
struct topology *topology_new(const Synod__Definition__Definition *d);
void topology_free(struct topology *t); /* NULL is allowed */
/* Each catalog has one, unless it is empty. */
const struct topology *catalog_topology(const struct catalog *c);

/* All uses of the side's table. NULL if no chain passes through its database.
 */
const struct topology_use *topology_uses(const struct topology *t,
					 const Synod__Definition__Side *side);

/* For the tables that the sync captures through the connection. A bidirectional
 * one skips a writer if the effects of its triggers and cascades could return
 * to it. */
struct echo_filter topology_sync_filter(const struct topology *t,
					uint32_t sync_id,
					uint32_t connection_id,
					struct arena *arena);
/* For one of them: the syncs that write this very table are never skipped. */
struct echo_filter topology_table_filter(const struct topology *t,
					 struct echo_filter of_sync,
					 const Synod__Definition__Side *side,
					 struct arena *arena);

/* Lists the other syncs that read a table which the apply task writes, each
 * with its connection as in task_apply_id. Begins after 0, and ends with 0. */
uint32_t topology_next_consumer(const struct topology *t, uint32_t task_id,
				uint32_t after_id);
/* Changes whenever the task has to start again because of another sync. */
uint64_t topology_digest(const struct topology *t, uint32_t task_id);

#endif
