/* Reconciliation finds and repairs the differences that no log entry explains
 * (docs/internals/design/reconcile.md). It runs inside a capture task, between
 * two polls. The capture calls this interface, and reconciliation knows the
 * capture only as a struct reconcile_host.
 *
 *   engine/    Runs one job for each cause: compare, decide, look up, wait.
 *   compare/   Compares the sides of a table. Commands use it too.
 *   gap/       Causes: a lost position, a rewound source, a takeover.
 *   drift/     Causes: a diverged replica, a cascade, a stranded dead letter.
 *   verify/    Causes: scheduled and requested verification.
 *   repair/    Causes: a repair, a point-in-time restore, an undo.
 *   snapshot/  Causes that scan keys: snapshots, backfills, key indexes.
 *   export/    Causes: the deletes and the checks of a full export.
 *
 * The context lives as long as the task, and follows the state of its source:
 *
 *   DETACHED ──attach──▶ ATTACHED ──start──▶ STARTED
 *            ◀──detach──          ◀──stop───
 *
 * For example, a source cannot start because its binary log was purged. The
 * capture reopens it and calls reconcile_leave_gap, which proposes a new
 * position that marks the tables for resynchronization. Once the ledger has
 * that position, the capture starts the source and calls reconcile_start.
 * reconcile_step then compares the tables and hands differing keys to the
 * source, whose next polls return those rows among the ordinary changes.
 *
 * All calls are made on the capture's thread. */
#ifndef NODE_TASK_RECONCILE_RECONCILE_H
#define NODE_TASK_RECONCILE_RECONCILE_H

#include "connectors/interface/capture.h"
#include "connectors/interface/connector.h"
#include "node/task/task.h"

struct reconcile_context;
struct translate_capture;

/* The capture lends these for the lifetime of the context. */
struct reconcile_host {
	const enum task_state *state;
	const struct task_tables *tables; /* Constant while attached. */
	/* These are the positions after the last poll and the last batch. */
	const struct value_buf *polled, *proposed;
	struct change_writer *writer; /* The changes of the next batch. */
	uint64_t *last_ticket;        /* Numbers all proposals of the task. */

	void *ctx;
	/* Returns true if the ledger has accepted all batches up to ticket. */
	bool (*is_accepted)(void *ctx, uint64_t ticket);
	/* Proposes the writer's changes as a batch that ends at `to`. Unless
	 * tail is NULL, the batch follows a gap and has it as Batch.tail. */
	void (*reposition)(void *ctx, const struct value_buf *to,
			   const struct bytes *tail);
	/* Shows a problem in the task's status, or clears it if e is NULL. */
	void (*report)(void *ctx, const struct err *e, const char *hint);
	/* As capture_callbacks.pace. NULL: nothing has to wait. */
	enum bulk_pace (*pace)(void *ctx, uint32_t table_id);
};

/* Can a source of this type list its keys and look up their rows? */
static inline bool snapshot_can_read(const struct connector *k)
{
	return k && k->read.open && k->capture.probe;
}

/* -- in any state ---------------------------------------------------------- */
struct reconcile_context *reconcile_new(const struct task_spec *spec,
					const struct task_ports *ports,
					const struct reconcile_host *host);
/* Frees a context that is detached. */
void reconcile_free(struct reconcile_context *c);
/* Borrows the open source until reconcile_detach. translate may be NULL. */
void reconcile_attach(struct reconcile_context *c,
		      struct capture_handle *handle,
		      struct translate_capture *translate);
/* Stops the jobs too. Call it before the source is closed. */
void reconcile_detach(struct reconcile_context *c);
/* Drops all jobs. The next start finds their work in the state again. */
void reconcile_stop(struct reconcile_context *c);
bool reconcile_is_started(const struct reconcile_context *c);

/* Schedules verifications and sends their reports, so that operators get an
 * answer even while the source is down. Returns the microseconds within which
 * it must be called again. */
int64_t reconcile_schedule(struct reconcile_context *c);
/* Notes the index of the latest log entry that is not a batch. */
void reconcile_note_command(struct reconcile_context *c, uint64_t index);
/* The capture passes a barrier, although nobody has asked for one. */
void reconcile_pass_barrier(struct reconcile_context *c);
/* Tells the ledger how to treat the rows of a batch. The batch borrows from the
 * context until the next call. */
void reconcile_label_batch(const struct reconcile_context *c, bool follows_gap,
			   Synod__Command__Batch *batch);
/* Returns true if the next batch may have rows that a job has looked up. */
bool reconcile_has_lookups(const struct reconcile_context *c);
/* Returns true if a job will clear the problem in the task's status. */
bool reconcile_owns_report(const struct reconcile_context *c);

/* Returns false if a gap must pause the source's tables instead. */
bool reconcile_can_resync(const struct reconcile_context *c);
/* Raises the event and the metric for a gap. */
void reconcile_note_gap(struct reconcile_context *c, const struct err *e);
/* Returns true while tables are resynchronized after a gap. */
bool reconcile_has_gap(const struct reconcile_context *c);
/* Adds the progress of that resynchronization to *out. */
void reconcile_figures(const struct reconcile_context *c,
		       struct capture_figures *out);

enum takeover_phase {
	TAKEOVER_DONE,      /* There is nothing left to take over. */
	TAKEOVER_UNKNOWN,   /* The state lacks batches of this task. */
	TAKEOVER_WITH_PAST, /* The position is still the old cluster's. */
	TAKEOVER_FROM_NOW,  /* Likewise, and no table needs the old changes. */
	TAKEOVER_REPLAYING, /* The source is reading the old changes. */
};
/* No batch may be in flight during this call. */
enum takeover_phase reconcile_takeover_phase(const struct reconcile_context *c);

/* -- while attached, with no batch in flight ------------------------------- */
/* Proposes a position to replace that of the old cluster. */
int reconcile_take_over(struct reconcile_context *c, bool wants_past,
			struct err *e);
/* Proposes a position to replace one that the source no longer has. */
int reconcile_leave_gap(struct reconcile_context *c, struct err *e);
/* Creates the jobs for a source that has just started. */
void reconcile_start(struct reconcile_context *c);

/* -- while started --------------------------------------------------------- */
/* Advances the jobs between two polls. An error comes from the source. */
int reconcile_step(struct reconcile_context *c, struct err *e);
/* Lets the jobs edit a poll's changes, once those have the form of the log. */
void reconcile_polled(struct reconcile_context *c);
/* Returns true if the next poll should be short, because work is waiting. */
bool reconcile_is_busy(const struct reconcile_context *c);

#endif
