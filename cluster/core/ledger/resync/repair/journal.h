/* The repair journal: each repair or undo that an operator or `repair: auto`
 * started, and every row that it wrote, with the row that it replaced. A row
 * enters the journal in the log entry that sends it, so no write of a repair
 * is missing here; those of a restore enter earlier, with its plan. Loads and
 * resynchronizations have entries too (replaced.h). Keys and retention:
 * docs/internals/format-state.md.
 *
 * Pure. Readers work on any kv with a flushed state, and lend from it. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_REPAIR_JOURNAL_H
#define CLUSTER_CORE_LEDGER_RESYNC_REPAIR_JOURNAL_H

#include "cluster/core/ledger/ledger.h"
#include "cluster/core/ledger/row/image.h"

enum repair_action {
	REPAIR_INSERT,
	REPAIR_UPDATE,
	REPAIR_DELETE,
	REPAIR_RELOAD, /* of a table without a key; it has no images */
	REPAIR__ACTIONS
};

enum repair_cause {
	REPAIR_CAUSE_NONE, /* a repair or a restore */
	REPAIR_CAUSE_LOAD,
	REPAIR_CAUSE_RESYNC,
	REPAIR_CAUSE__N
};

enum { REPAIR_PROBLEM_MAX = 480 };

struct repair_record {
	uint64_t id; /* the index of the entry that started it */
	uint32_t sync_id;
	uint32_t winner_id;  /* `--from`; 0: the default rules */
	uint64_t plan_index; /* it covers differences stored up to here */
	uint64_t undo_id;    /* the repair that it undoes; 0: it is a repair */
	uint64_t undone_by;  /* the latest undo of it; 0: none */
	int64_t started_us, ended_us;
	uint32_t n_pending; /* tables; 0: it has ended */
	uint32_t n_rows;    /* that were journaled */
	uint64_t n_actions[REPAIR__ACTIONS];
	bool is_truncated; /* retention has removed rows of it */
	char author[LIMIT_NAME_BYTES + 1]; /* "": `repair: auto` */
	char problem[REPAIR_PROBLEM_MAX];  /* "": no table failed */

	/* These fields are zero except in a restore or its undo (restore.h). */
	int64_t at_us, earliest_us;
	char where[LEDGER_TEXT_MAX];
	bool is_plan; /* not confirmed, and not counted in the journal's size */
	uint64_t plan_bytes;
	uint64_t n_altered; /* rows that the source stored with other values */
	uint32_t round;
	bool is_deleting; /* this round writes nothing but deletes */
	bool has_written, has_failed; /* in this round */

	/*
	 * These fields are zero except in a load, a resynchronization or their
	 * direct undo. plan_index then identifies the action, and `author` has
	 * allowed it to exceed the journal.
	 */
	enum repair_cause cause;
	uint32_t task_id;
	bool is_direct; /* its undo writes the database, without the sync */
	uint64_t insert_bytes;

	/* Not stored, so they hold for one command. */
	bool is_confirmed; /* by a plan */
	bool has_reserve;  /* only protected entries were left to evict */
};

/* What the latest undo, or a restore, did with a row. */
enum repair_outcome {
	REPAIR_PENDING,
	REPAIR_DONE,
	REPAIR_CHANGED,
	REPAIR_BUSY, /* in flight, in an open conflict, or a dead letter */
	REPAIR_IMPOSSIBLE,
	/* Only in a restore. */
	REPAIR_STARTED,  /* the source may have been written */
	REPAIR_UNNEEDED, /* it had the values already */
	REPAIR_UNEQUAL,  /* the sides have different versions */
	REPAIR_REJECTED, /* by the source */
	REPAIR__OUTCOMES
};

/* One write to one side; in a restore to all sides, with no connection_id. */
struct repair_row {
	uint64_t repair_id;
	uint32_t table_id;
	uint32_t number; /* within the repair, from 1 */
	uint32_t connection_id;
	uint64_t index;             /* of the entry that sent it */
	struct bytes before, after; /* changes: PUT or DELETE */
	/* The digest of `after`, as a comparison of `sides` computes it. */
	uint64_t digest;
	connection_set sides;
	/* A mapping without an inverse cannot reproduce `before`, which holds
	 * the side's own value of that column. */
	bool is_irreversible;
	enum repair_outcome undo;
	uint64_t undone_by; /* the undo that decided so */
	enum repair_outcome restored;
	struct bytes note; /* on the last of the two outcomes, for people */
	uint64_t bytes;    /* that it counts as in the journal */
	uint64_t name;     /* a digest for repair_journal_find_row; or 0 */
};

/* The current or the last repair of a table. All zero: there was none. */
struct repair_table {
	uint64_t repair_id;
	uint64_t ended_index; /* 0: it is running */
	uint64_t n_rows;      /* that it has written there */
	/* The first undo since the last repair. While a row differs that it or
	 * a later one wrote, `repair: auto` leaves the table to an operator. */
	uint64_t suspended_by;
};

static inline bool repair_table_is_running(const struct repair_table *t)
{
	return t->repair_id && !t->ended_index;
}

/* Returns false if the repair never existed or has been evicted. */
bool repair_journal_get(const struct kv *kv, uint64_t id,
			struct repair_record *out);
/* Finds the first repair with a higher ID. */
bool repair_journal_next(const struct kv *kv, uint64_t after,
			 struct repair_record *out);
/* The row after *row in the same repair, by table and number. To start, set
 * only repair_id, and perhaps table_id. */
bool repair_journal_next_row(const struct kv *kv, struct repair_row *row);
/* Likewise, but only of row->table_id, and it continues with the later undos.
 * To start, set repair_id to an undo. False leaves *row as it is. */
bool repair_journal_next_undone(const struct kv *kv, struct repair_row *row);
struct repair_table repair_journal_table(const struct kv *kv,
					 uint32_t table_id);
/* The packed Repair.Layout of a table in an entry; empty if there is none. */
struct bytes repair_journal_layout(const struct kv *kv, uint64_t id,
				   uint32_t table_id);
uint64_t repair_journal_bytes(const struct kv *kv);
/* The limit of those bytes. A lower one takes effect when rows are added. */
uint64_t repair_journal_limit(const struct kv *kv);
void repair_journal_set_limit(const struct kv *kv, uint64_t bytes);
enum repair_action repair_row_action(const struct repair_row *row);

/* -- for the ledger -------------------------------------------------------- */
/* Adds a repair, evicting old ones if the journal has LIMIT_REPAIRS. */
void repair_journal_add(const struct kv *kv, const struct repair_record *r);
void repair_journal_put(const struct kv *kv, const struct repair_record *r);
/*
 * Numbers the row and counts it in r, which the caller must store. The oldest
 * repairs are evicted to make room. Returns false if all are in use, or too
 * recent for an automatic action to evict. The images must not point into the
 * kv.
 */
bool repair_journal_add_row(const struct kv *kv, struct repair_record *r,
			    struct repair_row *row);
/* The newest row with the repair_id, table_id and name of *row. */
bool repair_journal_find_row(const struct kv *kv, struct repair_row *row);
/* Stores the row with another `after`, and corrects the counts in r. */
void repair_journal_amend_row(const struct kv *kv, struct repair_record *r,
			      struct repair_row *row, struct bytes after);
void repair_journal_put_layout(const struct kv *kv, uint64_t id,
			       uint32_t table_id, struct bytes layout);
/*
 * Adds a row to a plan, which evicts nothing. Returns false if the plan would
 * not fit into an empty journal.
 */
bool repair_journal_plan_row(const struct kv *kv, struct repair_record *r,
			     struct repair_row *row);
void repair_journal_unplan_table(const struct kv *kv, struct repair_record *r,
				 uint32_t table_id);
/* The plan's rows count from now on, which may overfill the journal until
 * repair_journal_trim has been called often enough. The caller stores r. */
void repair_journal_confirm(const struct kv *kv, struct repair_record *r);
void repair_journal_trim(const struct kv *kv);
void repair_journal_put_row(const struct kv *kv, const struct repair_row *row);
void repair_journal_put_table(const struct kv *kv, uint32_t table_id,
			      const struct repair_table *t);
void repair_journal_erase_row(const struct kv *kv,
			      const struct repair_row *row);
/* Removes its first row, or the entry if it has none. Returns the bytes freed.
 */
uint64_t repair_journal_shrink(const struct kv *kv, struct repair_record *r);
/* Removes a repair with all its rows. */
void repair_journal_remove(const struct kv *kv, uint64_t id);
void repair_journal_images(struct bytes record, image_visit visit, void *ctx);

#endif
