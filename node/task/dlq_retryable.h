/* Finds the dead letters that can be tried again without an operator: the
 * answers of the ports `waiting` and `stranded` (task.h). Pure; any thread. */
#ifndef NODE_TASK_DLQ_RETRYABLE_H
#define NODE_TASK_DLQ_RETRYABLE_H

#include "node/task/task.h"

struct waiting_scan {
	const struct task_spec *spec; /* of the task that asks */
	uint64_t from_id;             /* moves on as letters are read */
	int64_t wall_us;
	void (*take_waiting)(void *arg, const struct task_waiting *w);
	bool (*take_stranded)(void *arg, const struct task_stranded *s);
	void *arg;
};

/* Both are readers for ports.state, with a waiting_scan as ctx, and read a
 * limited number of letters. The first sets from_id to 0 after the last one. */
void waiting_read(const struct kv *kv, void *ctx);
void waiting_read_stranded(const struct kv *kv, void *ctx);
/* Returns the ID of the dead letter that would be replayed automatically if the
 * change at this place were queued after it, or 0. */
uint64_t waiting_find_corrected(const struct task_spec *spec,
				const struct kv *kv,
				const struct ledger_place *place,
				struct bytes change);

#endif
