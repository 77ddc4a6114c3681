/* How many sessions of one database do a sync's bulk work at the same time. */
#ifndef NODE_TASK_LOAD_WORKERS_H
#define NODE_TASK_LOAD_WORKERS_H

#include "base/cpus.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"

static inline size_t load_workers_of(const Synod__Definition__Sync *sync)
{
	enum { DEFAULT_MIN = 2, DEFAULT_MAX = 4 };

	if (sync->initial && sync->initial->workers)
		return sync->initial->workers;
	const size_t n = cpus_usable();

	return n < DEFAULT_MIN   ? DEFAULT_MIN
	       : n < DEFAULT_MAX ? n
				 : DEFAULT_MAX;
}

#endif
