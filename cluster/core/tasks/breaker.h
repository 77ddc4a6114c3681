/* Which circuit breaker is in force. Its replicated state is struct
 * task_breaker (tasks.h). Pure. */
#ifndef CLUSTER_CORE_TASKS_BREAKER_H
#define CLUSTER_CORE_TASKS_BREAKER_H

#include "cluster/core/delivery/write_gate.h"
#include "proto/definition.pb-c.h"

/* NULL: the sync, which may be NULL, has none. It has none in shadow mode,
 * because a breaker that closes tells the old job that Synod writes again. */
static inline const Synod__Definition__Breaker *
breaker_of(const Synod__Definition__Sync *sync)
{
	return sync && !sync_is_shadow(sync) ? sync->breaker : NULL;
}

#endif
