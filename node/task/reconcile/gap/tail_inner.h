/* Private declarations shared by the files that implement tail.h. */
#ifndef NODE_TASK_RECONCILE_GAP_TAIL_INNER_H
#define NODE_TASK_RECONCILE_GAP_TAIL_INNER_H

#include "base/map.h"
#include "node/task/reconcile/gap/tail.h"

/* Facts about a row, derived from the log. Those under the empty key apply to
 * the whole table. */
enum {
	ROW_LOST = 1,      /* the source lacks a change of its own */
	ROW_WAS_THERE = 2, /* and the first of these found the row */
	ROW_REDONE = 4, /* an older change of another side is written again */
	ROW_TOLD = 8,   /* the source has changed it since, and said so */
	ROW_GONE = 16,  /* the last change deleted it */
	TABLE_LACKS = 32,
	TABLE_NUMBERED = 64 /* capture_healing */
};
struct tail_row {
	uint32_t facts;
	/* Locates in the log the full row that the other sides have. The index
	 * is 0 if there is none, or if it is already being sent to the
	 * source. */
	uint32_t ordinal;
	uint64_t index;
};

enum { TAILS_MAX = 16 }; /* successive failovers */

struct gap_tail {
	const struct task_spec *spec;
	const struct task_ports *ports;
	struct map *rows; /* digest of table and key -> tail_row */
	/* The newest first, and the batches that name them. */
	struct tail_place places[TAILS_MAX];
	uint64_t ends[TAILS_MAX];
	size_t n;
	uint64_t index; /* of the entry that was read last */
	bool is_known;  /* else all rows count as lost */
	bool is_polled; /* its own batches are known without the log */
	bool is_sent;   /* tail_again() has resent the newest tail */
	bool is_seen;   /* and the source has echoed it */
	bool is_cut;    /* the last of them ends within a transaction */
};

struct tail_row tail_row_of(const struct gap_tail *t, uint32_t table_id,
			    struct bytes key);
unsigned tail_table_facts(const struct gap_tail *t, uint32_t table_id);
/* tail_place.is_partial, of the only tail. */
bool tail_is_partial(const struct gap_tail *t);
/* Records a change. `what` is ROW_LOST, ROW_REDONE or ROW_TOLD, or 0 if the row
 * reaches the source in another way. */
void tail_note(struct gap_tail *t, const struct change *c, unsigned what);
void tail_note_echo(struct gap_tail *t, const struct change_txn *txn);
/* Catches up with the log entries that were decided since the last call. */
void tail_follow(struct gap_tail *t);

#endif
