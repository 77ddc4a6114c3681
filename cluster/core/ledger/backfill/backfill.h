/*
 * A backfill gives a side that gains a column the values that other sides have
 * in it (docs/internals/design/backfill.md). The definition requests it
 * (Column.backfill), some sources read the column, and the ledger decides each
 * row and writes that column alone.
 *
 * In a bidirectional table, the ledger tracks each row's value as a *cell*:
 *
 *   waiting ─reported or written─▶ decided ─all receivers echo─▶ done
 *
 * For example, paris adds `phone`, which berlin has filled. The revision starts
 * a backfill with berlin as its reader. When berlin reports row 7, the ledger
 * decides the cell and sends paris a PATCH of that column. If paris updates
 * another column before the PATCH arrives, the NULL in its change is replaced
 * by the decided value. The backfill ends when all readers have finished and
 * all values have been echoed.
 *
 * The code is deterministic. Readers accept any kv with a flushed state, and
 * copy their results into the arena.
 */
#ifndef CLUSTER_CORE_LEDGER_BACKFILL_BACKFILL_H
#define CLUSTER_CORE_LEDGER_BACKFILL_BACKFILL_H

#include "cluster/core/ledger/ledger.h"

/* A side has gained a column. */
struct backfill_request {
	uint32_t field, connection_id;
	uint64_t index;   /* of the revision */
	bool is_pristine; /* rows have its initial value, or a captured one */
	bool is_reused;   /* or one meant for an earlier column of its name */
	bool is_read;     /* all readers have finished since */
	bool has_bulk_update, has_replaced; /* see bulk.c */
};

struct backfill_reader {
	uint32_t connection_id;
	/* For each column that it reads: a varint field, and after its length
	 * the encoded value that it need not report, if there is one. */
	struct bytes columns;
	struct bytes cursor; /* the last key that it has reported */
	uint64_t n_scanned, n_estimate;
	bool is_read;
};

/* A table has at most one, for all of its columns. */
struct column_backfill {
	uint64_t id;      /* the entry with which its readers last started */
	uint64_t n_swept; /* grows while it ends, unless a target is behind */
	struct backfill_request *requests;
	struct backfill_reader *readers;
	size_t n_requests, n_readers;
};

/* Returns false if the table has no backfill. */
bool backfill_find(const struct kv *kv, uint32_t table_id, struct arena *arena,
		   struct column_backfill *out);
bool backfill_is_running(const struct kv *kv, uint32_t table_id);
/* The next table with a backfill, also of single rows; 0: there is none. */
uint32_t backfill_next_table(const struct kv *kv, uint32_t after_id);
/* Returns NULL if the connection is not a reader. */
struct backfill_reader *backfill_reader_of(const struct column_backfill *b,
					   uint32_t connection_id);
bool backfill_is_read(const struct column_backfill *b);
/* Column.initial of the side, lent by it; absent if that is unknown. */
struct value backfill_initial(const Synod__Definition__Side *side,
			      uint32_t field);
/* Does it differ from the initial value, or from NULL if that is unknown? */
bool backfill_is_own_value(const struct value *value,
			   const struct value *initial);
/* The early PATCH that writes nothing yet. *values gets its values, one for
 * each field. */
struct change_row backfill_patch(const Synod__Definition__Table *t,
				 struct bytes key, struct arena *arena,
				 struct value **values);

/* Single rows that a source is to look up, with all columns. */
struct backfill_lookup {
	const struct catalog_table *table;
	uint32_t connection_id;
	uint64_t applied_index; /* of its apply task */
	struct value_buf *keys; /* appended, each after its length */
};
/* Appends the keys to q->keys, and returns their number. */
size_t backfill_list_rows(const struct kv *kv, const struct backfill_lookup *q);

/* -- the state machine ----------------------------------------------------- */
/* Starts, restarts or ends backfills after a change of the catalog. */
void ledger_backfill_follow(const struct ledger_world *w,
			    const struct catalog *before);
/*
 * Takes a reader's progress. Returns false if it is from a former owner, or
 * concerns an earlier backfill.
 */
bool ledger_backfill(struct ledger *l, const struct ledger_world *w,
		     const Synod__Command__Backfill *c);

#endif
