/* Which of Synod's own transactions are captured for one table. The rows of the
 * table's own sync never are. Those of other syncs count like an application's,
 * unless they could travel in a circle. Pure; any thread. */
#ifndef PROTO_ECHO_FILTER_H
#define PROTO_ECHO_FILTER_H

#include "proto/ids.h"

/* A zeroed one skips all. It lists the tasks to skip, and not those to forward,
 * because a new sync may write before the capture has heard of it. */
struct echo_filter {
	uint32_t sync_id;
	uint32_t *skipped; /* apply tasks */
	size_t n_skipped;
};

static inline bool echo_is_forwarded(const struct echo_filter *f,
				     uint32_t task_id)
{
	if (!f->sync_id || task_sync(task_id) == f->sync_id)
		return false;
	for (size_t i = 0; i < f->n_skipped; i++)
		if (f->skipped[i] == task_id)
			return false;
	return true;
}

#endif
