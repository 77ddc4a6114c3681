/* Inside the tasks: what tasks.c and tasks_obstacle.c share. */
#ifndef CLUSTER_CORE_TASKS_TASKS_INTERNAL_H
#define CLUSTER_CORE_TASKS_TASKS_INTERNAL_H

#include "cluster/core/tasks/tasks.h"

/* Zeros behind it; cut where a character begins. */
void task_text_set(char out[TASK_TEXT_MAX], const char *text);

/* The apply task reads no entry up to index from its next start on. */
void tasks_start_after(struct tasks *t, const struct kv *kv, uint32_t task_id,
		       uint64_t index);

void obstacles_load(struct tasks *t, const struct kv *kv);
/* Those of what is declared no more go. */
void obstacles_follow(struct tasks *t, const struct kv *kv,
		      const struct catalog *catalog);
/* Below LEVEL_COMPLETE_LOG, no source of a paused one-way table was captured.
 * This records that in tasks_pause.blind. */
void obstacles_upgrade(struct tasks *t, const struct kv *kv,
		       const struct catalog *catalog);

/* Does a pause with this code stop only the capture of the table? One-way
 * targets keep a table that its source has dropped. Nobody will resume it, so
 * they must get its backlog during the pause. */
bool holds_drain_in_pause(const struct catalog_table *table, int32_t code);

#endif
