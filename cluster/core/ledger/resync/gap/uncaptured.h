/* Uncaptured writes. A side may hold writes that its capture never reported: a
 * statement-format update, or anything written while its replication position
 * was lost. Until the resynchronization has found them, a change from another
 * side can overwrite them. So the ledger is told what such a change replaces,
 * by the side's own log (TXN_OVERWRITTEN) or by its apply task
 * (Difference.is_overwritten), and compares that row with the version that the
 * side should have had:
 *
 *   equal           nothing was missed
 *   different       the difference is a concurrent change of that side, and is
 *                   merged or resolved by the usual rules
 *   not comparable  the other side's change stays, and the conflict journal
 *                   keeps the replaced row
 *
 * Internal to the ledger; everything here needs LEVEL_UNCAPTURED. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_GAP_UNCAPTURED_H
#define CLUSTER_CORE_LEDGER_RESYNC_GAP_UNCAPTURED_H

#include "cluster/core/ledger/internal.h"

/* A row as a side had it. All of it is borrowed. */
struct uncaptured_row {
	uint32_t connection_id;
	/* A whole row or a delete; or a PATCH with the counters of a row that
	 * our write left unchanged. */
	struct bytes image;
	bool is_logged; /* the side's own log reports it */
	/* Only from an apply task: the change that replaces the row, with the
	 * old values that it carries, and the index of its entry. */
	const struct change *change;
	uint64_t index;
	uint64_t read_index; /* Difference.read_index, or 0 */
};

/* Whether the source of the batch may hold uncaptured writes in the turn's
 * table. */
bool uncaptured_is_possible(const struct ledger_turn *t, uint32_t source_id);

/* The sides for which a row in flight records the version that they have. */
connection_set uncaptured_tracked(const struct ledger_turn *t);
/* Returns the pending deliveries to the side, or NULL if there are none. */
const struct row_side *uncaptured_deliveries(const struct ledger_row *r,
					     uint32_t id);
/* Returns the side's row as far as the ledger knows it, or else nothing. */
struct bytes uncaptured_recorded(const struct ledger_turn *t,
				 const struct ledger_row *r, uint32_t id);
/*
 * Call this before the candidate becomes the winner. `base` is the row from
 * which the candidate was made, or empty.
 */
void uncaptured_track(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c, struct bytes base);

/* Returns true if a change was certainly made before its side's row was read,
 * given that all earlier changes were. The first change after the read starts
 * from the counters that were read. */
bool uncaptured_precedes_read(struct ledger_turn *t, const struct ledger_row *r,
			      const struct ledger_claim *c, struct bytes read);

/* Returns true if the row became a candidate, and was resolved and saved. */
bool uncaptured_take(struct ledger_turn *t, struct ledger_row *r,
		     const struct uncaptured_row *found);
/* For a side whose capture knows of no missed writes. Journals the row if only
 * a write that left no trace in the side's log explains it. Such a write may
 * have been hidden from replication on purpose, so it is not merged. */
void uncaptured_take_untraced(struct ledger_turn *t, const struct ledger_row *r,
			      const struct uncaptured_row *found);
/* A captured update may be made on top of an uncaptured one. Then *out is the
 * same update with both of them as its changed columns, and the result is true.
 * It lives in the arena of the row. */
bool uncaptured_widen(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c, struct change *out);
/* Journals the candidate and the winner when neither descends from the other,
 * yet one is about to replace the other without a conflict rule. */
void uncaptured_journal(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c, bool is_head_winner);
/*
 * Resolves a change against a winner that a resynchronization has read, and
 * that the change's origin had not received.
 */
void uncaptured_resolve(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c);

#endif
