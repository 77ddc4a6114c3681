/* The context of an apply task is what flows between its stages: the positions
 * in the log, the open target, and the rows of the current transaction.
 * Everything else belongs to one stage and is opaque here. apply.h describes
 * the whole task.
 *
 * The task's thread owns the context, unless a field says otherwise. */
#ifndef NODE_TASK_APPLY_CONTEXT_CONTEXT_H
#define NODE_TASK_APPLY_CONTEXT_CONTEXT_H

#include <stdatomic.h>

#include "connectors/interface/connector.h"
#include "node/task/apply/context/group.h"
#include "node/task/apply/context/large.h"
#include "node/task/apply/context/proposal.h"
#include "node/task/apply/context/row.h"
#include "node/task/apply/context/stall.h"
#include "node/task/apply/rules.h"
#include "node/task/quality.h"
#include "node/task/translate/translate.h"

struct apply_row; /* interface/apply_row.h */

enum {
	APPLY_LOOK_ENTRIES = 4096,  /* log entries that one step reads */
	APPLY_LOOK_LARGE = 64,      /* the same within a large transaction */
	APPLY_WAIT_US = 10 * 1000,  /* between two polls of the log or state */
	APPLY_BUSY_US = 200 * 1000, /* after a write, another one is likely */
};

struct apply {
	const struct task_spec *spec;
	const struct task_ports *ports;

	/* The session with the target. */
	struct apply_handle *handle;       /* NULL while it is closed */
	struct task_tables tables;         /* lent to the handle */
	struct translate_apply *translate; /* NULL without references */
	struct convert *convert;           /* NULL without expressions */

	/* Positions in the log. */
	uint64_t applied; /* the target's checkpoint */
	uint64_t upto;    /* no entry in (applied, upto] concerns the target */
	uint64_t settled; /* the checkpoint that survives a target's crash */
	/* The cluster has seen this checkpoint. If `applied` is lower, the
	 * target has reverted to an older state. */
	uint64_t lost;
	/* Up to this entry, the segments of a source transaction are committed
	 * separately. */
	uint64_t cut_upto;
	uint64_t span_index; /* a capture waits to hear that this was passed */

	/* The current transaction. */
	struct target_group group;
	struct large large;
	struct apply_row *sent; /* the group's rows as the target gets them */
	size_t *sent_row;       /* for each of them, its place in the group */
	size_t sent_cap;
	int64_t converted_us; /* time spent in its rules and expressions */

	int64_t caught_up_us; /* when the log was last read to its end */
	int64_t written_us;   /* when a group was last committed, or 0 */
	struct stall stall;

	/* The log entry that began this session with the target. Dead letters
	 * and holds name it, and the ledger ignores those of older sessions. */
	struct apply_proposal announcement;
	uint64_t last_ticket;

	/* Private state. Only its owner sees the definition. */
	struct apply_driver *driver;
	struct target_stage *target;
	struct read_stage *read;
	struct check_stage *check;
	struct dlq_stage *dlq;
	struct refill_stage *refill;
	struct gather_stage *gather;
	struct conflict_stage *conflict;
	struct write_stage *write;
	struct dry_run *dry_run;   /* NULL outside shadow mode */
	struct recorder *recorder; /* NULL if the target is not journaled */
};

static inline uint32_t apply_connection(const struct apply *a)
{
	return task_connection(a->spec->id);
}

/* Returns true for an API, which the connection's capture task writes. */
static inline bool apply_uses_adapter(const struct apply *a)
{
	return a->spec->connector->traits.uses_adapter;
}

static inline bool apply_wants_events(const struct apply *a)
{
	return a->spec->connector->traits.wants_events;
}

static inline int64_t apply_now(const struct apply *a)
{
	return a->ports->now_us(a->ports->ctx);
}

static inline uint64_t apply_decided(const struct apply *a)
{
	return a->ports->decided(a->ports->ctx);
}

/* Returns NULL if the sync has been removed from the definition. */
static inline const Synod__Definition__Sync *apply_sync(const struct apply *a)
{
	return catalog_sync(a->spec->catalog, task_sync(a->spec->id));
}

/* Returns the ledger's name for this key at the row's place in the log. */
static inline struct ledger_place apply_place(const struct apply *a,
					      const struct apply_row *row,
					      struct bytes key)
{
	return (struct ledger_place){
		.connection_id = apply_connection(a),
		.table_id = row->change.table_id,
		.key = key,
		.index = apply_row_log_index(row),
		.ordinal = apply_row_log_ordinal(row),
	};
}

/* Records that the task has written something, or has nothing to write. */
static inline void apply_note_progress(struct apply *a)
{
	stall_reset(&a->stall);
}

/* While changes keep arriving, periodic checks of the target run right after a
 * write. Otherwise the change that wakes the task would wait for them. */
static inline bool apply_defers_checks(const struct apply *a)
{
	return a->written_us && a->caught_up_us > a->written_us &&
	       apply_now(a) - a->written_us < APPLY_BUSY_US;
}

/* Returns true if another source has yet to load or resynchronize a table. */
bool apply_is_source_resyncing(const struct apply *a);
/* Makes room for n rows in `sent`. */
void apply_reserve_sent(struct apply *a, size_t n);

#endif
