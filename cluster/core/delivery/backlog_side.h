/* The backlog limit for the bidirectional tables of an apply task: which
 * entries each of them skips. The ledger makes up for those
 * (ledger/row/skipped.h). Level 5. Pure. */
#ifndef CLUSTER_CORE_DELIVERY_BACKLOG_SIDE_H
#define CLUSTER_CORE_DELIVERY_BACKLOG_SIDE_H

#include "cluster/core/ledger/ledger.h"

struct control_turn;

/* Does the backlog have changes that no record of a row has: the values of a
 * backfill, or changes under a table's former ID? Takes any kv. */
bool backlog_side_must_hold(const struct kv *kv, const struct catalog *catalog,
			    const struct tasks *tasks, uint32_t task_id);

/* The whole task is skipped, or has got new tables while it is. */
void backlog_side_skip_task(struct control_turn *t, uint32_t task_id);
/* Skips the held tables that are at the limit. False: there are none. */
bool backlog_side_skip_holds(struct control_turn *t,
			     const Synod__Command__Backlog *in);
/* A skipped task has opened its target. The entry may get an outcome. */
void backlog_side_resume(struct control_turn *t,
			 const Synod__Command__Checkpoint *in);
/* A valid request for a release. True: one of its tables was skipped, so they
 * are re-sent instead, and the entry may get an outcome. */
bool backlog_side_release(struct control_turn *t,
			  const Synod__Command__Hold *in);
/* After a checkpoint, which may be what the next re-sent rows wait for. */
void backlog_side_continue(struct control_turn *t, uint32_t task_id);

#endif
