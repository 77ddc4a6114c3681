/* A transaction that is too large for memory. The task first scans ahead for
 * its end without keeping any rows. It then reads the entries again and sends
 * them in pieces, each of which is the group for a while, within one target
 * transaction. Refills and net batches are written in the same way.
 *
 *   off ─more than a group─▶ scanning ─end found─▶ writing ─commit─▶ off
 *                                                   │   ▲
 *                                     rows rejected ▼   │ they are queued
 *                                       piece undone, or all rolled back
 *
 * If the target rejects a row of piece 3, it undoes that piece and keeps pieces
 * 1 and 2 uncommitted. The row becomes a dead letter, and piece 3 is written
 * again without it. The dead letter may outlive the transaction, in which case
 * the next owner finds it in the ledger and excludes the row too.
 *
 * Some targets cannot undo one piece, and some remedies concern the earlier
 * pieces. Then all are rolled back, and the next pass excludes the dead letters
 * by their places. */
#ifndef NODE_TASK_APPLY_CONTEXT_LARGE_H
#define NODE_TASK_APPLY_CONTEXT_LARGE_H

#include "node/task/apply/context/group.h"

struct apply_rejects; /* interface/apply.h */

struct large {
	/* This changes with every large_clear(). A stage keeps it beside what
	 * it has learned about the transaction, which must outlive the group.
	 */
	uint64_t serial;
	bool is_on;
	uint64_t end;        /* its last entry; 0 while scanning */
	bool has_begun;      /* the target holds uncommitted pieces */
	bool is_rolled_back; /* the target has rolled them back */
	int64_t called_us;   /* when the target last answered a write */
	/* Since when it has been waiting for the next dead letter; or 0. */
	int64_t waiting_us;
	bool is_checked; /* constraints are checked after each piece */
	/* No piece was to blame for a rejected commit, so all rows of the
	 * source transaction become dead letters. If that does not help, so do
	 * the other rows of the same entries. */
	bool is_refused, is_all_refused;
	char why[CONNECTOR_TEXT_MAX];
	/* The pass that looks for uncaptured writes before anything is sent. */
	enum { LARGE_UNCHECKED, LARGE_CHECKING, LARGE_CHECKED } check;

	uint64_t looked; /* keys up to this entry were looked up in the DLQ */

	/* Totals of the pieces that were written. */
	uint64_t n_bytes, n_rows, n_replayed;
	int64_t stamp_us, from_us, reported_us;
};

/* Forgets the transaction, large or not. Reading resumes after apply.upto. */
void large_clear(struct apply *a);
/* Starts writing the entries up to `end` in pieces, however few they are. */
void large_start(struct apply *a, uint64_t end);
/* Gives up the pieces that were written. The next pass begins when the dead
 * letters of the current piece are committed. */
void large_rolled_back(struct apply *a);
/* Arranges for a rejected piece to be written again: alone if the target still
 * has the earlier ones, and otherwise in a new pass. It does nothing for a
 * small transaction. */
void large_retry_piece(struct apply *a, const struct apply_rejects *rejects);
/* Returns true if the target has uncommitted pieces that a rejection of the
 * current one need not cost. */
bool large_may_keep_pieces(const struct apply *a);

/* The following handle a rejected commit that names no row, in this order. Each
 * returns true if the transaction is to be written again. */

/* Has the target check its constraints after each piece. */
bool large_check_pieces(struct apply *a);
/* Turns all rows into dead letters. If they are too many, each piece is instead
 * committed separately, and only the rows that violate a constraint fail. */
bool large_give_up(struct apply *a, const struct err *why);
/* After that, rejects those of the n rows in apply.sent with ERR_DATA. */
int large_reject_rows(struct apply *a, size_t n, struct apply_rejects *rejects);

#endif
