/* Events: what one log entry did to rows, as the ledger decided it. An apply
 * task sees only what its own target receives (outcome.h); this is the view of
 * all sides at once, with the changes that went nowhere.
 *
 * Pure; any thread. Events lend from the entry. */
#ifndef NODE_TASK_HISTORY_EVENT_H
#define NODE_TASK_HISTORY_EVENT_H

#include "cluster/core/definitions/catalog.h"
#include "node/task/history/log.h"
#include "proto/change.h"

enum history_cause {
	HISTORY_CHANGE,     /* a source's transaction */
	HISTORY_LOAD,       /* a source's row, read for an initial load */
	HISTORY_RESYNC,     /* likewise, for a resynchronization */
	HISTORY_DECISION,   /* the ledger sends the winning version by itself */
	HISTORY_RESOLUTION, /* a person or a script decides a conflict */
	HISTORY_REPAIR,     /* a repair or restore, or the undo of one */
	HISTORY_DEAD_LETTER, /* a target rejected a change */
	HISTORY_REPLAY,      /* of dead letters */
	HISTORY__CAUSES
};

enum history_effect {
	HISTORY_SETS, /* it is the row's version from now on */
	/* It creates a missing row and overwrites nothing. If a side has other
	 * values, a later event says which version wins. */
	HISTORY_OFFERS,
	/* It goes to no side: it has lost a conflict, the table is paused, or
	 * no other side holds the row. The row's earlier events tell which. */
	HISTORY_WITHHELD,
	HISTORY_KEEPS, /* the version stays as it is */
};

struct history_event {
	uint64_t index;
	uint32_t ordinal;
	enum history_cause cause;
	enum history_effect effect;
	uint32_t revision; /* by which it was captured; 0: not recorded */
	/* HISTORY_LOAD: it has values of new columns, and creates no row. */
	bool is_backfill;
	const struct catalog_table *table;
	/* The source, or the target of a dead letter; 0: neither. */
	uint32_t connection_id;
	uint64_t id; /* of the conflict or the repair; otherwise 0 */
	/* When the source wrote it; otherwise the time of the command. */
	int64_t time_us;
	struct change change;
	/* What the ledger sends instead of a source's change, encoded: the
	 * version that wins, a merged or a completed one. Empty: the change. */
	struct bytes result;
	connection_set targets; /* get the change or the result */
	connection_set leavers; /* no longer hold the row, and delete it */
};

/* Did a source report it? */
static inline bool history_is_captured(const struct history_event *event)
{
	return event->cause <= HISTORY_RESYNC;
}

struct log_walk {
	void *ctx;
	/* NULL: its events are not wanted. */
	const struct catalog_table *(*table)(void *ctx, uint32_t table_id);
	/* Before each transaction of a batch, echoes too. May be NULL. */
	void (*txn)(void *ctx, const struct change_txn *txn);
	/* An error ends the walk. */
	int (*visit)(void *ctx, const struct history_event *event,
		     struct err *e);
};

/* The proposer's clock, which is the same on every node. Of a command that has
 * none it is `otherwise`. */
int64_t history_command_time(const struct command_view *v, int64_t otherwise);
/* Visits the events of an entry that history_open_entry has opened, in order.
 * ERR_CORRUPT, or what visit returns. */
int history_walk(const struct log_walk *w, const struct history_entry *entry,
		 const struct command_view *v, struct err *e);

#endif
