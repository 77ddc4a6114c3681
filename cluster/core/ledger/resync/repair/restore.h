/* A point-in-time restore is a repair whose winner is each row's past version
 * (docs/internals/design/reconcile.md). It has two parts:
 *
 *   START with at_us   The capture reads the log and the sources, and journals
 *                      each row as it is (`before`) and as it was (`after`).
 *                      Nothing is written; the record is a plan.
 *   CONFIRM            Each journaled row that still is `before` becomes
 * `after` on all sides. An undo does the opposite.
 *
 * Writing takes rounds over all tables. The first has only the deletes, which
 * free unique values. After the second, another follows as long as some rows
 * fail and others are written, since the former may depend on the latter.
 *
 * In a bidirectional table the ledger sends the rows. In a one-way table the
 * task writes the source and reports the outcome here, and the capture carries
 * the rows to the targets.
 *
 * Pure. The first group of functions takes any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_RESTORE_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_RESTORE_H

#include "cluster/core/ledger/resync/repair/journal.h"

/* What a restore, or its undo, has to do with a row of the plan. */
struct restore_move {
	struct bytes from, to;       /* lent by the row */
	enum repair_outcome outcome; /* so far */
	bool is_pending; /* it should be written, and has not been */
};
struct restore_move restore_move_of(const struct repair_row *row, bool is_undo);

/*
 * Is this version of a bidirectional row still on its way to some side? That is
 * also the case between the replay of a dead letter and its next rejection.
 */
bool restore_is_in_flight(const struct kv *kv, struct bytes image);

/* The packed Side that selects the rows of the table's running plan, lent by
 * the kv. Empty: all rows. */
struct bytes restore_filter(const struct kv *kv, uint32_t table_id);
/* May the restore of this id be confirmed, or continued? */
int restore_check_confirm(const struct kv *kv, uint64_t id,
			  struct repair_record *out, struct err *e);

/* -- for repair.c ---------------------------------------------------------- */
/* Validates a START command whose tables are current. */
int restore_check_plan(const struct ledger_world *w,
		       const Synod__Command__Repair *c, struct err *e);
/* Makes r a plan, and removes the sync's earlier plans that have ended. */
void restore_begin_plan(const struct kv *kv, const Synod__Command__Repair *c,
			struct repair_record *r);
void restore_keep_filters(const struct kv *kv, const Synod__Command__Repair *c);
void restore_forget_filter(const struct kv *kv, uint32_t table_id);
void restore_begin_round(struct repair_record *r, bool is_first);
/* Is another round needed? All tables of the record must have ended. */
bool restore_needs_round(const struct repair_record *r);

#endif
