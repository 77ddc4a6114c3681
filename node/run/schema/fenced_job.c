#include "node/run/schema/fenced_job.h"

#include "connectors/common/fence/ddl_fence.h"

static uint64_t find_epoch(const void *ctx, uint32_t task_id)
{
	const struct task *task = tasks_find(ctx, task_id);

	return task ? task->epoch : 0;
}

void fenced_job_run(const struct view *view, uint32_t sync_id,
		    void (*run)(struct job *job), struct job *job)
{
	const struct ddl_fence fence = {sync_id, find_epoch, &view->tasks};

	ddl_fence_set(&fence);
	run(job);
	ddl_fence_set(NULL);
}
