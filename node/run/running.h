/* Running: what the files of this room share. They give tasks to nodes
 * (assign), run those of this one (runner), tell the others how far they are
 * (figures), and follow what changes in the databases (schema/).
 * None of them knows of a request or of the loop.
 *
 * Loop thread, unless a member's own header says otherwise. */
#ifndef NODE_RUN_RUNNING_H
#define NODE_RUN_RUNNING_H

#include "node/ground/ground.h"
#include "node/run/assign.h"
#include "node/run/conflict_script.h"
#include "node/run/connection_probe.h"
#include "node/run/liveness.h"
#include "node/run/locality.h"
#include "node/run/node_health.h"
#include "node/run/pending.h"
#include "node/run/remote_checks.h"
#include "node/run/runner.h"
#include "node/run/task_metrics.h"
#include "node/run/task_progress.h"

struct running {
	struct ground *ground;
	struct liveness liveness;
	struct assigner assigner;
	struct runner runner;
	struct pending pending;
	struct forget *forgets; /* runner_cleanup.c */
	struct figures figures;
	struct fitness fitness;
	struct locality locality;
	struct remote_checks remote_checks;
	struct prober prober;
	struct notifier *notifier; /* alert_sender.h; NULL until it has work */
	struct pruner
		*pruner; /* definition_pruner.h; NULL until its first turn */
	struct expirer *expirer; /* expirer.h; likewise */
	struct schema_queue *schema_queue;
	struct referee referee;
};

#endif
