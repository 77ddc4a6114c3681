/* Prober: a node that did not get through to a connection has lost its tasks
 * there, and so would never learn that it can again. It logs in now and then,
 * and tells the cluster when that went well. In between, it measures the round
 * trip to each connection for the placement. On a thread of its own: a silent
 * server must hold up no plan. It holds nothing that must survive. Loop. */
#ifndef NODE_RUN_CONNECTION_PROBE_H
#define NODE_RUN_CONNECTION_PROBE_H

#include <stdatomic.h>

#include "node/ground/worker.h"
#include "node/run/round_trip.h"
#include "proto/limits.h"

struct running;

struct probe_pace {
	int64_t due_us;     /* not before */
	unsigned n_failed;  /* in a row */
	unsigned n_reached; /* and lost again soon */
};

struct prober {
	struct worker worker;
	bool is_given;          /* one at a time */
	atomic_bool is_waiting; /* for a system; the worker clears it */
	struct probe_pace paces[LIMIT_CONNECTIONS + 1];       /* by id */
	struct round_trip_probe trips[LIMIT_CONNECTIONS + 1]; /* likewise */
	uint32_t trips_us[LIMIT_CONNECTIONS + 1]; /* as peers are told */
	uint32_t revision; /* of the definition that the trips belong to */
	int64_t scan_us;   /* for a measurement that is due: not before */
};

int prober_open(struct running *run, struct err *e);
void prober_turn(struct running *run);
/* False: a system holds its thread, which uses the runner's ports. Accepts a
 * zeroed one. */
bool prober_close(struct prober *p);

#endif
