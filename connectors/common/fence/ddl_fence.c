#include "connectors/common/fence/ddl_fence.h"

#include <inttypes.h>

#include "base/advice.h"
#include "proto/definition.pb-c.h"

static _Thread_local const struct ddl_fence *thread_fence;

void ddl_fence_set(const struct ddl_fence *fence)
{
	thread_fence = fence;
}

static uint32_t find_task_id(const struct connector_target *t)
{
	return task_apply_id(thread_fence->sync_id, t->connection->id);
}

static uint64_t find_epoch(const struct connector_target *t)
{
	return thread_fence->find_epoch(thread_fence->ctx, find_task_id(t));
}

bool ddl_fence_applies(const struct connector_target *t)
{
	return thread_fence && find_epoch(t) != 0;
}

/* A scalar subquery with two rows is an error in every dialect. The guard takes
 * no row lock, so it does not wait for the apply task's transaction. */
void ddl_fence_add_guard(struct sql *sql, const struct connector_target *t,
			 const char *checkpoint_table)
{
	sql_add(sql,
		"SELECT (SELECT 1 FROM %s WHERE cluster = '%s' AND task = %" PRIu32
		" AND epoch > %" PRIu64 " UNION ALL SELECT 1)",
		checkpoint_table, t->cluster, find_task_id(t), find_epoch(t));
}

int ddl_fence_refuse(struct err *e)
{
	return err_set(e, ERR_BUSY,
		       "the target refused the statement, "
		       "because its apply task has a new owner" ADVICE_RETRY);
}
