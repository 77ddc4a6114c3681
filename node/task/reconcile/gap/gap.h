/* A source that cannot resume at the stored position resumes at its current
 * one, and its tables are resynchronized (docs/internals/design/gap.md). The
 * new position lists those tables, so the next owner of the task finds them.
 *
 *   gap.c         Leaves the gap, and tracks the tables that remain.
 *   cause_gap.c   Resynchronizes one table, as a cause of the engine.
 *   turn.c        Orders several sides that resynchronize the same table.
 *   ambiguity.h   Waits for an operator where the winner is not certain.
 *   cause_decision.c  Counts the differences for that, and sends the winner.
 *   takeover.c    Resumes a source in a cluster that started from a backup.
 *   completion.c  Tells the ledger that this side has finished a table.
 *   tail.h        Finds the transactions that a promoted standby lacks.
 *   swap.h        Finds the outdated rows of a table that a copy replaced.
 *
 * For example, a purged binary log had changes to `orders` and `items`. The
 * source resumes at a position that lists both. If the node dies after a
 * position without `orders` is committed, the next owner resynchronizes only
 * `items`.
 *
 * All calls are made on the capture's thread. */
#ifndef NODE_TASK_RECONCILE_GAP_GAP_H
#define NODE_TASK_RECONCILE_GAP_GAP_H

#include "node/task/reconcile/compare/inventory.h"
#include "node/task/reconcile/engine/context.h"

struct reconcile_gap {
	struct capture_healing *list;
	bool *is_finished; /* One for each table of the list. */
	size_t n;
	struct gap_tail *tail; /* NULL unless a standby lacks transactions. */
	struct swap *swaps;    /* NULL unless a copy has replaced a table. */
	uint64_t begun_index;
	int64_t begun_us;
};

/* Sets c->gap if the position of the started source lists any tables. */
void gap_begin(struct reconcile_context *c);
void gap_end(struct reconcile_context *c);
/* Names the tables that are rewound or may hold uncaptured writes. */
void gap_label_batch(const struct reconcile_context *c,
		     Synod__Command__Batch *batch);
/* Reports the finished tables for which the ledger still waits. */
void gap_report_completed(struct reconcile_context *c);
/* Completes the command with the task and the time. It can be lost. */
void gap_propose_recovery(struct reconcile_context *c,
			  Synod__Command__Recovery *body);

/* -- several sides of one table -------------------------------------------- */
/* The caller sets is_peek, and clears both inventories afterward. */
struct gap_turn {
	bool is_peek;   /* No inventory is read. */
	bool is_first;  /* This side has precedence. */
	bool is_behind; /* Other sides have just sent their rows. */
	/* If it is not empty, only this side's changes since then count. */
	struct inventory inventory;

	bool is_takeover;   /* The remaining fields are for a takeover. */
	bool has_followers; /* Other sides resynchronize after this one. */
	bool awaits_past;   /* A source is still reading old changes. */
	struct inventory contested; /* See compare.h. */
};
/* Returns false if another side must go first, or if the state has not reached
 * `index`, at which the gap was known. */
bool gap_turn_take(const struct reconcile_context *c,
		   const struct capture_healing *table, uint64_t index,
		   struct gap_turn *out);
/* Returns false if a takeover makes the table wait. Otherwise *out says whether
 * the table is being taken over. */
bool gap_takeover_turn(const struct reconcile_context *c,
		       const struct catalog_table *t, struct gap_turn *out);
/* Returns true if another side has yet to resynchronize the table too. */
bool gap_turn_is_shared(const struct reconcile_context *c,
			const Synod__Definition__Table *t);
/* Returns true if another side could still be unaware of a gap of its own. */
bool gap_turn_may_be_unnoticed(const struct reconcile_context *c,
			       const Synod__Definition__Table *t,
			       int64_t waited_ms);

enum gap_missing {
	MISSING_DELETED,
	/* Another side may have inserted them during a gap of its own, and
	 * will send them. */
	MISSING_UNDECIDED,
	MISSING_EARLY /* Another side may not have noticed its gap yet. */
};
/* Explains why this side lacks rows of a bidirectional table. */
enum gap_missing gap_turn_missing(const struct reconcile_context *c,
				  const struct gap_turn *turn,
				  const Synod__Definition__Table *t,
				  int64_t waited_ms);

#endif
