/*
 * Tracks which version of a row in flight is the winner (the head), and which
 * sides have it. Other code may complete the winner's image or timestamp, but
 * only row_life.c replaces the winner or changes these four sets of sides:
 *
 *   has     The side's row is the winner.
 *   sent    The side made the winner or was sent it. Other sides are owed it.
 *   spared  The side had the winner, and then applied an older delete. If that
 *           delete found no row, the side still has the winner.
 *   judged  The row that was read there has been compared with the winner.
 *
 * The sets are independent. A side usually gets ROW_SENT and then ROW_GOT. The
 * table in row_life.c gives each event's effect, and
 * docs/internals/design/versions.md says when it happens. The code is pure.
 */
#ifndef CLUSTER_CORE_LEDGER_ROW_ROW_LIFE_H
#define CLUSTER_CORE_LEDGER_ROW_ROW_LIFE_H

#include "cluster/core/ledger/row/row.h"

struct row_head {
	uint64_t index;
	uint32_t ordinal;
	uint32_t maker; /* its origin; 0: an operator */
	int64_t stamp_us;
	bool is_read;
	enum policy_origin origin;
	bool is_insert, is_key_changed, is_uncaptured;
	struct bytes image; /* borrowed until the row is saved */
};
/*
 * Makes this version the winner. Its origin has it, and all other sides are
 * owed it. Sides stay judged only while one read row replaces another.
 */
void row_crown(struct ledger_row *r, const struct row_head *head);
/* Treats a winner that was only read as a captured change from now on. */
void row_confirm(struct ledger_row *r);

enum row_event {
	ROW_SENT,      /* the head is on its way to them */
	ROW_OWED,      /* it has to be sent to them (again) */
	ROW_GOT,       /* their row is the head */
	ROW_LACKS,     /* their row is another one */
	ROW_AGREES,    /* they have it without being sent it, or need no row */
	ROW_SPARED,    /* a delete of an older version was written there */
	ROW_UNSPARED,  /* something else was written there since */
	ROW_JUDGED,    /* their own row was compared with the head */
	ROW_UNJUDGED,  /* it must be compared again */
	ROW_DEPARTED,  /* they have left the table */
	ROW_ONLY_GOT,  /* they have it, and no other side does */
	ROW_ONLY_SENT, /* they are sent it, and all others are owed it */
	ROW__EVENTS
};
/* Applies the event to these sides. */
void row_note(struct ledger_row *r, enum row_event event, connection_set sides);

/* Asserts the row's invariants. */
void row_check(const struct ledger_row *r);

#endif
