/* The entries that begin, release and end holds (hold.h). */
#ifndef CLUSTER_CORE_CONTROL_CONTROL_HOLD_H
#define CLUSTER_CORE_CONTROL_CONTROL_HOLD_H

#include "cluster/core/control/control_internal.h"

void control_take_hold(struct control_turn *t, const Synod__Command__Hold *in);
/* Holds the table for all of its targets. */
void control_hold_paused(struct control_turn *t, uint32_t table_id,
			 int64_t time_us);
/* After a revision: does that for each paused table, and ends the holds of what
 * will not be written any more. */
void control_follow_holds(struct control_turn *t, int64_t time_us);
/* The log lacks the changes of the tables that are paused, because the cluster
 * has only now reached LEVEL_COMPLETE_LOG or was restored. */
void control_upgrade_pauses(struct control_turn *t, int64_t time_us);
/* Has the targets that could not write the table try again at once. */
void control_retry_holds(struct control_turn *t, uint32_t table_id);
/* After a checkpoint: forgets the steps that the task has left behind. */
void control_prune_holds(struct control_turn *t, uint32_t task_id);

#endif
