/* Lets a target refuse DDL that was planned before its apply task got a new
 * owner. The connector sends each statement in one request with a *guard*, a
 * query that fails if the task's checkpoint row has a newer epoch (fence.h). A
 * node that freezes therefore cannot separate the check from the statement.
 *
 * The fence belongs to the thread, so that it covers all statements of a job,
 * whichever module writes them. */
#ifndef CONNECTORS_COMMON_FENCE_DDL_FENCE_H
#define CONNECTORS_COMMON_FENCE_DDL_FENCE_H

#include "connectors/common/sql/sql.h"

struct ddl_fence {
	uint32_t sync_id;
	/* Returns the epoch that the job knows, or 0 if there is none. */
	uint64_t (*find_epoch)(const void *ctx, uint32_t task_id);
	const void *ctx;
};

/* The calling thread borrows the fence until the next call. NULL: none. */
void ddl_fence_set(const struct ddl_fence *fence);

/* -- for connectors -------------------------------------------------------- */
/* Does this thread's DDL on the target need a guard? */
bool ddl_fence_applies(const struct connector_target *t);
/* Appends the guard, which fails with SQLSTATE 21000. The name of the
 * checkpoint table is quoted already. */
void ddl_fence_add_guard(struct sql *sql, const struct connector_target *t,
			 const char *checkpoint_table);
/* The error for a failed guard. It is ERR_BUSY, because the statement may be
 * planned again from a newer state. */
int ddl_fence_refuse(struct err *e);

#endif
