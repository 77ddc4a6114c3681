/* The schema queue runs the actions that the controller chooses
 * (node/evolution/controller/controller.h). It asks the controller again when
 * the replicated state changes, a task asks for something, or an action ends.
 * The actions block in databases, so they run on workers.
 *
 * Nothing in the queue has to survive a crash or a change of leader. Event loop
 * only, except where it says otherwise. */
#ifndef NODE_RUN_SCHEMA_QUEUE_H
#define NODE_RUN_SCHEMA_QUEUE_H

#include "connectors/interface/shape.h"

struct running;
struct runner_task;

/* Sets run->schema_queue, which must be closed also after an error. */
int schema_queue_open(struct running *run, struct err *e);
/* As worker_stop. */
bool schema_queue_stop(struct running *run, int64_t deadline_us);
/* The tasks have ended. */
void schema_queue_close(struct running *run);
/* changed: the enum control_change bits of the entries decided since the last
 * turn. */
void schema_queue_turn(struct running *run, unsigned changed);
/* The migration records in the durable state may have changed. */
void schema_queue_reload(struct running *run);
/* How far the late steps are that this node is running for an apply task. */
struct schema_build {
	size_t n_done, n_all;
};
struct schema_build schema_queue_build_of(struct running *run,
					  uint32_t task_id);

/* -- any thread ------------------------------------------------------------ */
/* As task_ports.reshape. `side` is as the asking task knows it. */
int schema_queue_report(struct running *run,
			const Synod__Definition__Side *side,
			const struct capture_shape *shape, struct err *e);
/* As task_ports.evolve. `table` is as the asking task knows it. */
int schema_queue_recompile(struct running *run,
			   const Synod__Definition__Table *table,
			   const char *column, struct err *e);
/* As task_ports.await_schema. */
bool schema_queue_await(struct runner_task *task, uint64_t index,
			uint64_t *generation);

#endif
