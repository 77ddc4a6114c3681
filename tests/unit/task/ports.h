/* The ports of a task at a quiet node: nothing is paused, every table may load,
 * and nobody listens to what the task says. A test adds the ports that it is
 * about. */
#ifndef TESTS_UNIT_TASK_PORTS_H
#define TESTS_UNIT_TASK_PORTS_H

#include "cluster/core/control/command.h"
#include "node/task/task.h"

struct task_ports ports_quiet(void *ctx);
/* What a task has proposed, as the log would read it; free it with protobuf-c.
 */
Synod__Command__Command *ports_unpack(struct bytes proposal);

#endif
