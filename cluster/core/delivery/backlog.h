/* Backlog: how much of the log each target keeps from being deleted, and the
 * targets that were skipped at their limit (docs/internals/design/backlog.md).
 * Quotas differ between nodes, so nodes propose the steps.
 *
 *   OK ◀─CLEAR, WARN─▶ WARNING ─SKIP─▶ SKIPPED ─the task connects─▶ OK
 *
 * Level 5. Pure; readers take any kv. */
#ifndef CLUSTER_CORE_DELIVERY_BACKLOG_H
#define CLUSTER_CORE_DELIVERY_BACKLOG_H

#include "cluster/core/ledger/ledger.h"

struct control_turn;

/* A backlog is measured to within this size. */
enum { BACKLOG_GRAIN_BYTES = 256 << 10 };

enum backlog_state { BACKLOG_OK, BACKLOG_WARNING, BACKLOG_SKIPPED, BACKLOG__N };

/* -- readers --------------------------------------------------------------- */
/* Are its targets skipped at the limit? Otherwise they hold the log. */
bool backlog_may_skip(const Synod__Definition__Sync *sync);
uint64_t backlog_limit(const Synod__Definition__Sync *sync, uint64_t log_quota);
/* The size of the entries after this one; never too high. */
uint64_t backlog_bytes_after(const struct kv *kv, uint64_t index);
enum backlog_state backlog_state_of(const struct kv *kv, uint32_t task_id);
/* The target lacks the table's changes after this entry, until it has been
 * resynchronized; 0: it lacks none. Connection 0: the earliest of all. */
uint64_t backlog_skipped_since(const struct kv *kv, uint32_t table_id,
			       uint32_t connection_id);

/* -- the state machine ----------------------------------------------------- */
/* Before each entry, with the size of its payload. */
void backlog_count(struct control_turn *t, size_t bytes);
void backlog_take(struct control_turn *t, const Synod__Command__Backlog *in);
/* After these commands were accepted. is_rewound: the target has lost writes
 * that the task's previous checkpoint had. */
void backlog_take_checkpoint(struct control_turn *t,
			     const Synod__Command__Checkpoint *in,
			     bool is_rewound);
void backlog_take_resynced(struct control_turn *t,
			   const Synod__Command__Mended *in);
/* This entry has put another definition in force. */
void backlog_follow(struct control_turn *t, int64_t time_us);

#endif
