/* Journal entries for the rows that a load or a resynchronization replaces
 * (docs/internals/design/overwrites.md). They use three steps of the Repair
 * command, from LEVEL_JOURNAL on:
 *
 *   BASELINE  An apply task reports whether its tables had rows before a load.
 *   RECORD    It reports rows that it is about to replace. It may repeat them.
 *   PUT_BACK  A node reports what it has written back to the database.
 *
 * The rows have the target's own form, and the entry stores the layout of each
 * table, so that it outlives its sync.
 *
 * Pure. The readers take any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_REPLACED_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_REPLACED_H

#include "cluster/core/ledger/resync/repair/journal.h"

enum baseline_content {
	BASELINE_UNKNOWN,
	BASELINE_EMPTY,
	BASELINE_FOREIGN, /* rows from before the table joined the sync */
	BASELINE_WRITTEN, /* rows, after the sync had written the table */
	BASELINE__N
};

/* What a target's table held when its latest load began. */
struct replaced_baseline {
	enum baseline_content content;
	uint32_t load;  /* as replaced_load_of */
	uint64_t index; /* of the entry that reported it */
	/* The revision that started the latest load or cut-over, which the task
	 * may report much later. 0: a plan of it does not cover this target. */
	uint64_t revision_index;
};
/* The sum of the sources' resend_stamp. */
uint32_t replaced_load_of(const Synod__Definition__Table *t);
/* For repair_journal_find_row. `copy` is 0 in a table with a key. */
uint64_t replaced_row_name(uint32_t table_id, struct bytes key, uint32_t copy);
/* The `copy` with which a row was named. */
struct repair_row;
uint32_t replaced_row_copy(const struct repair_row *row);
struct replaced_baseline replaced_baseline(const struct kv *kv,
					   uint32_t table_id,
					   uint32_t connection_id);

enum receipt_result {
	RECEIPT_STORED,
	RECEIPT_NO_INSERTS, /* stored, but the entry takes no more inserts */
	RECEIPT_OVERFLOW,   /* the journal is full, and the task may proceed */
	RECEIPT_HELD,       /* it is full, and the task must wait */
	RECEIPT_RELEASED,   /* an operator has ended that wait */
	RECEIPT__N
};

/* The result of the last command that was accepted from an apply task. */
struct replaced_receipt {
	uint64_t token, entry_id;
	enum receipt_result result;
};
struct replaced_receipt replaced_receipt(const struct kv *kv, uint32_t task_id);

/* Takes one of the three steps. After an error nothing has changed. */
int replaced_take(const struct ledger_world *w, const Synod__Command__Repair *c,
		  struct err *e);

#endif
