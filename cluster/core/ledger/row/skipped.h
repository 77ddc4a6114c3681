/* A side of a bidirectional table whose backlog was skipped
 * (docs/internals/design/backlog.md). The ledger goes on routing changes to it,
 * but the deliveries in the skipped ranges of the log stay pending whatever the
 * side echoes. When it returns, it is sent the winning version of those rows.
 *
 *   away ─skipped_end─▶ rows are queued ─▶ re-sent ─▶ written: no record
 *     ▲──────────────── skipped_begin, at any time
 *
 * Level 5. Pure; readers take any kv. */
#ifndef CLUSTER_CORE_LEDGER_ROW_SKIPPED_H
#define CLUSTER_CORE_LEDGER_ROW_SKIPPED_H

#include "cluster/core/ledger/ledger.h"

struct ledger_turn;
struct ledger_row;
struct row_side;

/* The position of a side that has not reported its checkpoint yet. */
#define SKIPPED_UNKNOWN UINT64_MAX

/* -- readers --------------------------------------------------------------- */
/* Are the table's new changes still being skipped for this side? */
bool skipped_is_away(const struct kv *kv, uint32_t table_id,
		     uint32_t connection_id);
/* The sides that are away, or have yet to write what they missed. */
connection_set skipped_sides(const struct kv *kv, uint32_t table_id);
/* The last entry that sent the side a backfilled value which no pending version
 * of its row has, so that it cannot be re-sent; or 0. */
uint64_t skipped_last_patch(const struct kv *kv, uint32_t table_id,
			    uint32_t connection_id);
/* Does the task have rows to be re-sent, or re-sent rows to write? */
bool skipped_is_resending(const struct kv *kv, uint32_t task_id);

/* -- the state machine. The table is that of the turn. --------------------- */
/* The side writes nothing of the table after this position. */
void skipped_begin(struct ledger_turn *t, uint32_t connection_id,
		   uint64_t position);
/*
 * Ends the skip: the side writes the current entry and all later ones. Its
 * position must be known. Returns false if a skipped backfilled value cannot be
 * re-sent.
 */
bool skipped_end(struct ledger_turn *t, uint32_t connection_id);
/* Queues or re-sends about n_max rows. Returns fewer if no more are due. */
uint64_t skipped_resend(struct ledger_turn *t, uint64_t n_max);
/* The order of the rows has changed, so they are examined again. */
void skipped_reorder(const struct kv *kv);
/* The cluster was restored, so no row is in flight and all are compared. */
void skipped_forget(const struct kv *kv);
bool skipped_has_any(const struct kv *kv);

/* -- a row in flight ------------------------------------------------------- */
/* Up to where the row is written on a side that has echoed `seen`. */
uint64_t skipped_seen(const struct ledger_turn *t, const struct row_side *side,
		      uint64_t seen);
/*
 * Call this before the row is saved. It keeps the record from growing with each
 * skipped change. Returns a side that is away and lacks the row, or 0.
 */
uint32_t skipped_compact(const struct ledger_turn *t, struct ledger_row *r);
/* This entry sends these sides a backfilled value. May save the row. */
void skipped_note_patch(struct ledger_turn *t, struct ledger_row *r,
			connection_set sides);

#endif
