/* How far an apply task has come, as far as the log shows. Pure. */
#ifndef CLUSTER_CORE_TASKS_TASK_REACHED_H
#define CLUSTER_CORE_TASKS_TASK_REACHED_H

#include "cluster/core/tasks/tasks.h"

/* The index of its checkpoint, and at least 1. Returns 0 unless it runs. */
static inline uint64_t task_reached(const struct tasks *tasks, uint32_t task_id)
{
	const struct task *task = tasks_find(tasks, task_id);

	if (!task || !task->node_id ||
	    task->state != SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
		return 0;
	return task->upto ? task->upto : 1;
}

#endif
