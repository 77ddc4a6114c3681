/* Finds the rows of a table that differ between its sides, in bounded memory. A
 * comparison has four phases:
 *
 * 1. Settle: wait until all changes in flight have arrived.
 * 2. Search: collect candidates. If all sides can seek, the search proceeds by
 *    key range and can be resumed, and sides of the same product compare
 *    checksums first. Otherwise each side is scanned in full.
 * 3. Confirm: re-read a batch of candidates after the changes in flight have
 *    arrived, and drop those that are now equal.
 * 4. Give: the caller takes the rest, and the search continues.
 *
 * With keys_of, it then validates the foreign keys of the targets.
 *
 * For example, a replica has lost row 3, and an application updates row 5
 * during the search. Both rows become candidates. Once the update has arrived,
 * row 5 is equal and is dropped, so compare_take() returns only key 3.
 *
 * It is a step function that runs on one thread and may block for the length of
 * a connector call. Any thread may call compare_interrupt(). Row digests and
 * range checksums have 64 bits.
 *
 * Values are compared in the log's form. A DECIMAL is compared numerically,
 * because each column returns its declared number of digits. Lossy fields are
 * compared only in part; see compare_digest(). */
#ifndef NODE_TASK_RECONCILE_COMPARE_COMPARE_H
#define NODE_TASK_RECONCILE_COMPARE_COMPARE_H

#include "connectors/interface/target.h"
#include "node/task/reconcile/compare/read_budget.h"
#include "node/task/reconcile/compare/referrer_cache.h"

struct reader_row; /* interface/read.h */

enum {
	COMPARE_ROUNDS = 3,
	COMPARE_STILL_ROUNDS = 10, /* with still_us */
	COMPARE_ROWS = 1000        /* read at once */
};

struct cleared_view;
struct inventory;

/* Selects what is compared of a table with `flags`: the parts that Synod
 * writes, all parts, or the others. */
enum compare_scope { COMPARE_ON, COMPARE_ALL, COMPARE_OFF };

struct compare_side {
	const struct connector *connector;
	struct connector_target target;
	const struct connector_table *table;
	enum compare_scope scope;     /* that of the first side counts */
	struct cleared_view *cleared; /* NULL: no excluded column is checked */
};

struct compare_spec {
	const struct compare_side *sides; /* [0]: the one in question */
	size_t n_sides;
	const char *folder;    /* of the spool */
	bool includes_foreign; /* of the other sides: read.include_foreign */
	void *ctx;
	/* watermark() marks the changes that are now in flight between the
	 * sides, and has_arrived() says whether all of them have been
	 * applied. */
	uint64_t (*watermark)(void *ctx);
	bool (*has_arrived)(void *ctx, uint64_t watermark);
	int64_t (*now_us)(void *ctx);
	/* Converts a side's row to canonical form. If NULL, rows are compared
	 * as read. */
	connection_set (*alike)(void *ctx, size_t side, struct reader_row *row);
	/* If 0, the caller re-reads the reported rows, so no difference may be
	 * missed. Otherwise the result is a report, which must not list rows in
	 * flight. There is then no initial wait, and a difference counts only
	 * if it is unchanged for this long while all pending changes arrive.
	 * Rows that keep changing are only counted. */
	int64_t still_us;
	/* A confirmation waits for has_arrived however long that takes, and not
	 * just a few seconds in each round. */
	bool awaits_arrival;
	/* A small batch is confirmed without that wait, because the caller can
	 * re-send a row in flight without harm, and in less time. */
	bool confirms_few_at_once;
	/* Nothing paces it, so it may read more rows at once. */
	bool is_unpaced;
	unsigned n_rounds; /* of a report's confirmation; 0: the default */
	bool skips_rows;   /* only keys_of is checked */
	/* Skip the initial wait, because another table of the same side has
	 * already waited for the changes in flight. */
	bool is_settled;
	/* Return the rows that the first side lacks in separate batches. */
	bool is_parted;
	/* Ignore rows that the first side lacks and, in a bidirectional table,
	 * rows that its `where` excludes. */
	bool spares_others;
	/* The second side is a replica that is being corrected. Rows outside
	 * its filter (Side.holds) then also count as missing from the first
	 * side. */
	bool is_of_copy;
	/* If not NULL, this sync has written the targets in replica mode
	 * (compare_violation). */
	const Synod__Definition__Sync *keys_of;
	struct referrer_cache *referrers; /* is required with keys_of */
	/* If not NULL, flags each foreign key field. Only rows and references
	 * that the first side has lost then count (compare_is_lost). */
	const bool *refers;
	bool lacks_values; /* with refers: any other value is a loss, too */
	/* If not NULL, only the first side's changes since this inventory
	 * count. */
	const struct inventory *inventory;
	/* Ignore rows that only other sides lack, whatever the inventory says,
	 * because each side reports its own missing rows. */
	bool leaves_lacking;
	/* Rows with these keys (ledger_inventory_number) count even where they
	 * are equal. It may be NULL. */
	const struct inventory *contested;
	/* The search resumes at this result of compare_cursor. If it is empty
	 * or not valid for these sides, the search starts at the first row.
	 * compare_new only borrows it. */
	struct bytes cursor;
	/* If not empty, only these rows are compared, and there is no cursor.
	 * Each key is written by value_buf_bytes. */
	struct bytes keys;
	/* Its pauses come back as *wait_us. */
	struct read_share share;
	/* If not 0, a search that can be resumed makes no pauses. It ends early
	 * instead, once its reader's debt has reached this. */
	int64_t debt_us_max;
};

/* A row that differs. The sets hold the catalog_bit of connections. */
struct compare_difference {
	struct bytes key;
	connection_set present;   /* sides that have the row */
	connection_set differing; /* sides that are unlike the first */
	uint64_t digest;          /* changes when any side's version does */
};

struct compare_figures {
	uint64_t n_read, n_estimate; /* rows, of all sides */
	uint64_t n_differing;        /* given out, or waiting to be */
	uint64_t n_moving;           /* with still_us: they did not rest */
	size_t side;                 /* that was read last */
	int64_t read_us;             /* spent in steps since compare_new */
	bool is_stopped; /* by debt_us_max; the cursor has the rest */
};

struct compare;

/* Borrows all of the spec for as long as it lives. Opens nothing yet. */
struct compare *compare_new(const struct compare_spec *spec);
void compare_free(struct compare *c); /* NULL is allowed */
/* Performs one step. Returns 1 if it should be called again after *wait_us, or
 * 0 if only compare_take() remains to be drained. After an error it can be
 * called again and resumes, although a side's full scan restarts. */
int compare_step(struct compare *c, int64_t *wait_us, struct err *e);
/* Returns up to about bytes_max of differing keys, valid until the next step.
 * If it returns 0, call compare_step() for more. */
size_t compare_take(struct compare *c, const struct bytes **keys,
		    size_t bytes_max);
/* One for each key of the last compare_take, lent as long as those. */
const struct compare_difference *compare_differences(const struct compare *c);
/* Appends a small opaque position, with the row counts so far. Every difference
 * before it has been taken; some after it may be given again on resumption. */
void compare_cursor(const struct compare *c, struct value_buf *out);
/* Does the first side lack the rows that were taken last? This is known only
 * with is_parted. */
bool compare_were_missing(const struct compare *c);
void compare_figures_of(const struct compare *c, struct compare_figures *out);
/* Rows of a side that take part, as they were read one after the other. */
uint64_t compare_rows(const struct compare *c, size_t side);
/* After the last step: describes a violated foreign key, or is "". */
const char *compare_violation(const struct compare *c);
/* Make the call that blocks return. */
void compare_interrupt(struct compare *c);

#endif
